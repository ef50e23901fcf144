#include "gossip/replication/repair/digests.hpp"

#include <span>

namespace geolru::gossip {

Digest DigestExchange::without_rows(const Link& link, Request request) const {
  return {.request = request,
          .members_hash = cluster_.membership.hash(),
          .role = link.roles.role(),
          .quarantined = cluster_.clock_skew.is_wrong(),
          .restore_status = snapshot_confirmation_.summary(link)};
}

void DigestExchange::send_note(Link& link, Request request) {
  if (!outbox_.can_send(link, Priority::control)) return defer(link, request);
  outbox_.send(link, without_rows(link, request));
}

void DigestExchange::send(Now now, Link& link, Request request) {
  if (!outbox_.can_send(link, Priority::control)) return defer(link, request);
  Digest digest = without_rows(link, request);
  complete(now, link, digest);
}

void DigestExchange::complete(Now now, Link& link, Digest& digest) {
  // Advance this node's own watermark first. The store may already have forgotten a local write that is newer
  // than that watermark. The digest would then show a GC horizon above the watermark, so the peer would
  // conclude that this node missed the write, and would treat this node's values as possibly stale.
  replica_.advance_own(now);
  DigestState& state = states_[link];
  // If both hellos hashed the same origins, the first digest lists their watermarks by position.
  std::span<const Origin> unnamed;
  if (state.hello_origins && !state.has_sent) unnamed = state.hello_origins->origins;
  for (const Origin origin : unnamed) digest.known.push_back(cluster_.watermarks.of(origin));
  for (const auto& [origin, watermark] : cluster_.watermarks.since(state.sent_revision)) {
    while (!unnamed.empty() && unnamed.front() < origin) unnamed = unnamed.subspan(1);
    if (unnamed.empty() || unnamed.front() != origin) digest.watermarks.emplace_back(origin, watermark);
  }
  state.sent_revision = cluster_.watermarks.revision();
  if (std::exchange(state.was_pushed_to, false)) {
    // The peer has begun a catch-up that this node did not request (a push). So the digest also lists the
    // origins that this node has forgotten but the peer still tracks. Otherwise the peer would think that
    // this node lacks their writes, and would repeat the push forever.
    for (const auto& [origin, ended] : cluster_.watermarks.forgotten()) {
      if (!link.progress.watermarks().find(origin).is_zero()) learn_stamp(digest.watermarks, origin, ended);
    }
  }
  digest.gc_horizons = replica_.take_unsent_gc_horizons(link);
  digest.absent = cluster_.absent_peers.for_digest();
  if (digest.begins != 0) digest.restore_status = snapshot_confirmation_.full_status(now, link);
  state.has_sent = true;
  if (state.has_heard) state.hello_origins.reset();
  outbox_.send(link, digest);
}

std::uint64_t DigestExchange::on_hello_sent(const Link& link) {
  states_[link].hello_origins = cluster_.watermarks.known();
  return states_[link].hello_origins->hash;
}

bool DigestExchange::on_digest(Now now, Link& link, const Digest& digest) {
  DigestState& state = states_[link];
  if (!digest.known.empty()) {
    // `known` lists watermarks by position, without origin ids. That is valid only in the peer's first
    // digest, and only if the handshake showed that both nodes know the same origins.
    if (!state.hello_origins || state.has_heard || state.hello_origins->origins.size() != digest.known.size())
      return false;
    Stamps reported;
    for (std::size_t i = 0; i < digest.known.size(); ++i)
      reported.emplace_back(state.hello_origins->origins[i], digest.known[i]);
    link.progress.on_watermarks(reported);
  }
  state.has_heard = true;
  if (digest.begins != 0 && link.streams.in() != Link::In::requested) state.was_pushed_to = true;
  if (state.has_sent) state.hello_origins.reset();
  link.progress.on_digest(digest);
  replica_.note_expired_at(now, link);
  cluster_.absent_peers.inherit(digest.absent, AbsentPeers::From::digest);
  snapshot_confirmation_.on_digest(now, link, digest.restore_status);
  return true;
}

void DigestExchange::defer(Link& link, Request request) {
  if (request == Request::push) return;  // A later gossip round invites another push.
  auto& deferred = Outbox::defer(link);
  if (request == Request::nothing) deferred.digest = true;
  if (request == Request::catch_up || request == Request::resync) deferred.request = true;
  if (request == Request::stopped) deferred.stopped = true;
  if (request == Request::report) deferred.report = true;
}

}  // namespace geolru::gossip
