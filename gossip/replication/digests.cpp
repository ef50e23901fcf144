// gossip/replication/digests.cpp – see digests.hpp.
#include "gossip/replication/digests.hpp"

#include <span>

namespace geolru::gossip {

Digest Digests::without_rows(const Link& link, Request request) const {
  return {.request = request,
          .members_hash = membership_.hash(),
          .role = link.roles.role(),
          .quarantined = clock_watch_.is_wrong()};
}

void Digests::send_note(Link& link, Request request) {
  if (!outbox_.can_send(link, Priority::control)) return defer(link, request);
  outbox_.send(link, without_rows(link, request));
}

void Digests::send(Now now, Link& link, Request request) {
  if (!outbox_.can_send(link, Priority::control)) return defer(link, request);
  Digest digest = without_rows(link, request);
  complete(now, link, digest);
}

void Digests::complete(Now now, Link& link, Digest& digest) {
  // A floor of this node's own may be younger than its last close: told without one that covers it, it
  // would cast doubt on all that this node sends.
  replica_.advance_own(now);
  tell_rows(link, digest);
  outbox_.send(link, digest);
}

/// Adds the rows that have risen since the last digest on this link.
void Digests::tell_rows(Link& link, Digest& digest) {
  // Origins that both greetings name need no names the first time.
  std::span<const Origin> unnamed;
  if (states_[link].hello_origins && !states_[link].has_sent) {
    unnamed = states_[link].hello_origins->origins;
    for (const Origin origin : unnamed) digest.known.push_back(watermarks_.of(origin));
  }
  watermarks_.for_each_since(states_[link].sent_revision, [&](Origin origin, Hlc closed) {
    while (!unnamed.empty() && unnamed.front() < origin) unnamed = unnamed.subspan(1);
    if (unnamed.empty() || unnamed.front() != origin) digest.watermarks.emplace_back(origin, closed);
  });
  states_[link].sent_revision = watermarks_.revision();
  for (const auto& [origin, gc_horizon] : replica_.gc_horizons()) {
    if (crdt::raise_stamp(states_[link].sent_gc_horizons, origin, gc_horizon))
      digest.gc_horizons.emplace_back(origin, gc_horizon);
  }
  states_[link].has_sent = true;
  if (states_[link].has_heard) states_[link].hello_origins.reset();
}

std::uint64_t Digests::on_hello_sent(const Link& link) {
  states_[link].hello_origins = watermarks_.known();
  return states_[link].hello_origins->hash;
}

void Digests::on_hello(const Link& link, std::uint64_t origins_hash) {
  if (origins_hash != states_[link].hello_origins->hash) states_[link].hello_origins.reset();
}

bool Digests::on_digest(Link& link, const Digest& digest) {
  DigestState& state = states_[link];
  if (!digest.known.empty()) {
    // The two first digests cross on the wire, so the hellos are all that both sides agree on.
    if (!state.hello_origins || state.has_heard || state.hello_origins->origins.size() != digest.known.size())
      return false;
    Stamps reported;
    for (std::size_t i = 0; i < digest.known.size(); ++i)
      reported.emplace_back(state.hello_origins->origins[i], digest.known[i]);
    link.progress.on_watermarks(reported);
  }
  state.has_heard = true;
  if (state.has_sent) state.hello_origins.reset();
  link.progress.on_digest(digest);
  return true;
}

void Digests::defer(Link& link, Request request) {
  switch (request) {
    case Request::nothing:
      Outbox::defer(link).digest = true;
      return;
    case Request::push:
      return;  // it is made again soon
    case Request::catch_up:
    case Request::resync:
      Outbox::defer(link).request = true;
      return;
    case Request::stopped:
      Outbox::defer(link).stopped = true;
      return;
    case Request::report:
      Outbox::defer(link).report = true;
      return;
  }
}

}  // namespace geolru::gossip
