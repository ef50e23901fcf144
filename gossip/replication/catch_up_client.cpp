// gossip/replication/catch_up_client.cpp – whom this node asks to catch it up, and how far that has come, over however many links. Serialised.
#include "gossip/replication/catch_up_client.hpp"

#include <algorithm>
#include <utility>

#include "gossip/core/timing.hpp"

namespace geolru::gossip {

void CatchUpClient::on_begin(Link& link, const Digest& digest) {
  if (!digest.resumes) {
    requests_[link].current = CatchUp{.resync = resyncs_with(link),
                                      .relayed = link.relays(),
                                      .watermarks = link.progress.watermarks().sorted(),
                                      .first_gc_horizons = link.progress.gc_horizons()};
    if (resyncs_with(link)) forget_confirmed();
  } else if (requests_[link].resumed_from && digest.requests == requests_[link].count) {
    // It closes what it was to close before: what came to the sender since, by other ways than this node is told of, it
    // may have passed by already.
    requests_[link].current = requests_[link].resumed_from;
  } else {
    requests_[link].current = CatchUp{};  // from a mark that was given up: its end closes nothing
  }
  requests_[link].current->stream = digest.begins;
  link.streams.on_announced(digest.begins);
  learn_stamps(requests_[link].current->gc_horizons, link.progress.gc_horizons());
}

/// The link of a catch-up is lost: what was taken of it need not come again.
void CatchUpClient::keep_catch_up(Now now, Link& link) {
  if (!requests_[link].current || requests_[link].current->resume_token.empty()) return;
  // One that does not serve this node is asked for nothing but a resync.
  if (link.roles.peer_role() == Role::none && !requests_[link].current->resync) return;
  // A peer that has sent nothing new is not waited for again.
  const bool has_moved = !requests_[link].resumed_from ||
                         requests_[link].current->resume_token != requests_[link].resumed_from->resume_token;
  if (has_moved) requests_[link].current->lost_at = now.steady;
  cut_off_.insert_or_assign(link.peer().origin, *std::exchange(requests_[link].current, std::nullopt));
  if (cut_off_.size() <= crdt::limits::catch_ups_kept_max) return;
  cut_off_.erase(std::ranges::min_element(cut_off_, {}, [](const auto& one) { return one.second.lost_at; }));
}

void CatchUpClient::note_resume_token(Link& link, const ReceivedRecords& received) {
  const bool is_promised = requests_[link].current && requests_[link].current->stream == received.stream;
  if (!is_promised || received.resume_token.empty() || requests_[link].current->resync != received.resync)
    return;
  requests_[link].current->resume_token = received.resume_token;
  if (received.resync && resyncs_with(link) && !resync_->ending) confirm_up_to_token();
}

void CatchUpClient::complete_catch_up(Now now, Link& link, bool is_relayed) {
  const bool is_served = link.roles.peer_role() != Role::none;
  const bool goes_on = is_served && link.relays() == is_relayed;
  // One that began before the peer's role changed: the peer was asked anew at that, and has yet to answer.
  const bool is_asked_anew = is_served && link.streams.in() == Link::In::requested &&
                             link.relays() == link.streams.is_relay_requested();
  if (goes_on) {
    link.streams.on_caught_up();
  } else if (!is_asked_anew) {
    link.streams.on_inbound_ended();
  }
  requests_[link].progress_at = now.steady;
  ever_caught_up_ = true;
  is_due_ = true;
}

void CatchUpClient::on_stopped(Now now, Link& link, const Digest& digest) {
  if (digest.requests < requests_[link].count) return;  // It was asked anew before it heard of that.
  link.streams.on_inbound_ended();
  // By its floors this node lacks more than a catch-up brings, which this node may not see: by a clock far ahead these
  // floors are over. Or this node refused the end of a resync.
  const bool was_in_vain = link.streams.in_stream() < link.streams.announced_stream() || resyncs_with(link);
  // A peer that forgets writes before it has relayed them loses its stream with each of them.
  const bool stops_again =
      requests_[link].stopped_at && now.steady - *requests_[link].stopped_at < timing::stops_apart;
  if (was_in_vain || stops_again) requests_[link].not_before = now.steady + timing::stopped_wait;
  requests_[link].stopped_at = now.steady;
  if (resyncs_with(link)) suspend_resync(now);
  link.streams.on_announced(0);
}

void CatchUpClient::forget(Now now, Link& link) {
  if (resyncs_with(link)) suspend_resync(now);
  keep_catch_up(now, link);
}

void CatchUpClient::start_over() {
  cut_off_.clear();
  abandon_resync();
}

void CatchUpClient::on_role_changed(Now now, Link& link) {
  if (resyncs_with(link)) return;
  if (link.roles.peer_role() == Role::none) {
    link.streams.on_inbound_ended();
  } else if (link.streams.in() != Link::In::unrequested) {
    // Writes that must now be relayed have to come again: those that came before were only stored.
    request(now, link, Request::catch_up);
  }
}

void CatchUpClient::gossip(Now now) {
  std::vector<Link*> near, far;
  bool is_served = false;
  for (Link& link : links_) {
    if (!link.is_established()) continue;
    (link.is_near() ? near : far).push_back(&link);
    is_served = is_served || link.roles.peer_role() != Role::none;
  }
  // One digest in five goes to another region.
  const std::vector<Link*>& peers = near.empty() || (!far.empty() && random_.below(5) == 0) ? far : near;
  // A node that has never caught up requests its copy from one peer, and invites no others.
  if (peers.empty() || (!ever_caught_up_ && links_.size() > 1 && is_served)) return;
  Link& link = *peers[random_.below(peers.size())];
  digests_.send(now, link, wants_no_push(now, link) ? Request::nothing : Request::push);
}

/// A push would displace a catch-up that is about to be resumed, or repeat what another peer is sending.
bool CatchUpClient::wants_no_push(Now now, const Link& link) const {
  if (requests_[link].deferred_at && now.steady - *requests_[link].deferred_at < timing::defer_max)
    return true;
  const auto kept = cut_off_.find(link.peer().origin);
  return kept != cut_off_.end() && now.steady - kept->second.lost_at < timing::resync_kept;
}

void CatchUpClient::review(Now now) {
  if (std::exchange(is_due_, false)) consider_requests(now);
}

void CatchUpClient::consider_requests(Now now) {
  review_suspended_resync(now);
  // For much that it lacks a node asks one peer at a time, so that it is not sent everything by all; first of all one that
  // has sent a part of it.
  bool is_served = false;
  for (Link& link : links_) {
    const bool is_moving = now.steady - requests_[link].progress_at < timing::catch_up_stall;
    if (link.is_established() && link.streams.in() == Link::In::requested && is_moving) is_served = true;
  }
  Link* least = nullptr;
  Hlc least_behind;
  for (Link& link : links_) {
    if (!link.is_established()) continue;
    const Hlc behind = replica_.behind(link.progress.gc_horizons());
    if (behind.is_zero()) {
      requests_[link].behind_since.reset();
      requests_[link].resyncs = 0;
      if (link.roles.peer_role() == Role::none || link.streams.in() != Link::In::unrequested) continue;
      if (awaits_resync_with(link)) abandon_resync();  // others have told what was missed
      if (now.steady < requests_[link].not_before) continue;
      if (lacks_much(link) && is_deferred(now, link, is_served)) continue;
      requests_[link].deferred_at.reset();
      request(now, link, Request::catch_up);
      is_served = true;
      continue;
    }
    if (awaits_resync_with(link) && link.streams.in() == Link::In::unrequested &&
        !link.progress.is_quarantined() && now.steady >= requests_[link].not_before) {
      resume_resync(now, link);
      is_served = true;
      continue;
    }
    if (!requests_[link].behind_since) requests_[link].behind_since = now.steady;
    // While it resyncs more may be forgotten at the peer, which a stream then tells.
    const bool has_resynced = now.steady - resynced_at_ < 2 * timing::behind_before_resync;
    const bool has_waited = !ever_caught_up_ ||
                            now.steady - *requests_[link].behind_since >= timing::behind_before_resync ||
                            (!has_resynced && !may_hear_from_others(link));
    if (link.streams.in() == Link::In::live || !has_waited || link.progress.is_quarantined() ||
        now.steady < requests_[link].not_before)
      continue;
    if (least == nullptr || behind < least_behind) {
      least = &link;
      least_behind = behind;
    }
  }
  if (least != nullptr && !resync_ && (ever_caught_up_ || !is_served))
    begin_resync(now, *least, least_behind);
}

/// More than a moment's writes, also of others than this peer.
bool CatchUpClient::lacks_much(const Link& link) const {
  return !ever_caught_up_ || std::ranges::any_of(watermarks_.all(), [&](const auto& row) {
    const auto& [origin, closed] = row;
    return origin != store_.self() && origin != link.peer().origin &&
           link.progress.watermarks().find(origin).ms() - closed.ms() > timing::lag_worth_pushing;
  });
}

/// For a while others are not asked for the same. A node that holds nothing yet goes by whether it is sent anything; others
/// would not hear of this peer's writes, so they ask one more from time to time.
bool CatchUpClient::is_deferred(Now now, Link& link, bool is_served) {
  if (is_served || awaits_another(now, link)) {
    if (!requests_[link].deferred_at) requests_[link].deferred_at = now.steady;
    const Ms waited = now.steady - *requests_[link].deferred_at;
    const bool is_next = waited >= timing::defer_max && now.steady - much_asked_at_ >= timing::catch_up_stall;
    if (!ever_caught_up_ || (!is_next && waited < 2 * timing::defer_max)) return true;
  }
  much_asked_at_ = now.steady;
  return false;
}

/// A peer whose catch-up was cut off just now is likely to be linked again soon, and goes on where it was.
bool CatchUpClient::awaits_another(Now now, const Link& link) const {
  return !cut_off_.contains(link.peer().origin) && std::ranges::any_of(cut_off_, [&](const auto& one) {
    return now.steady - one.second.lost_at < timing::cut_off_wait;
  });
}

/// Whether some peer that has forgotten nothing that this node lacks holds all that `forgetful` has forgotten.
bool CatchUpClient::may_hear_from_others(const Link& forgetful) const {
  for (const auto& [origin, other] : links_.established()) {
    if (replica_.behind(other->progress.gc_horizons()).is_zero() &&
        unsafe_up_to(forgetful.progress.gc_horizons(), other->progress.watermarks()).is_zero())
      return true;
  }
  return false;
}

void CatchUpClient::request(Now now, Link& link, Request what) {
  link.streams.on_requested(link.relays());
  requests_[link].progress_at = now.steady;
  if (auto kept = cut_off_.extract(link.peer().origin); kept && !requests_[link].current)
    requests_[link].current = std::move(kept.mapped());
  send_request(now, link, what);
}

void CatchUpClient::request_again(Now now, Link& link) {
  if (link.streams.in() == Link::In::requested)
    send_request(now, link, resyncs_with(link) ? Request::resync : Request::catch_up);
}

/// The digest that asks, from the mark of what was taken before, if it may go on from there.
void CatchUpClient::send_request(Now now, Link& link, Request what) {
  if (!outbox_.can_send(link, Priority::control)) return Digests::defer(link, what);
  // Writes that are to be relayed have to come again, if they were not relayed when they came.
  const bool goes_on = requests_[link].current &&
                       requests_[link].current->resync == (what == Request::resync) &&
                       (requests_[link].current->relayed || !link.streams.is_relay_requested());
  if (!goes_on) requests_[link].current.reset();
  Digest digest = digests_.without_rows(link, what);
  if (what == Request::resync) digest.resync_up_to = resync_->up_to;
  if (goes_on) digest.resume_token = requests_[link].current->resume_token;
  requests_[link].resumed_from = requests_[link].current;
  ++requests_[link].count;
  digests_.complete(now, link, digest);
}

}  // namespace geolru::gossip
