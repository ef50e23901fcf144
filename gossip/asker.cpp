// gossip/asker.cpp – whom this node asks to catch it up, and how far that has come, over however many links. Serialised.
#include "gossip/asker.hpp"

#include <algorithm>
#include <utility>

#include "gossip/timing.hpp"

namespace geolru::gossip {

void Asker::on_begin(Link& link, const Digest& digest) {
  if (!digest.goes_on) {
    link.promised = CatchUp{.resync = resyncs_with(link),
                            .relayed = link.relays(),
                            .closes = link.peer_closed.sorted(),
                            .first_floors = link.peer_floors};
    if (resyncs_with(link)) forget_confirmed();
  } else if (link.asked_from && digest.asks == link.asks) {
    // It closes what it was to close before: what came to the sender since, by other ways than this node is told of, it
    // may have passed by already.
    link.promised = link.asked_from;
  } else {
    link.promised = CatchUp{};  // from a mark that was given up: its end closes nothing
  }
  link.promised->stream = link.begun_stream = digest.begins;
  learn_stamps(link.promised->floors, link.peer_floors);
}

/// The link of a catch-up is lost: what was taken of it need not come again.
void Asker::keep_catch_up(Now now, Link& link) {
  if (!link.promised || link.promised->mark.empty()) return;
  // One that does not serve this node is asked for nothing but a resync.
  if (link.peer_role == Role::none && !link.promised->resync) return;
  // A peer that has sent nothing new is not waited for again.
  const bool has_moved = !link.asked_from || link.promised->mark != link.asked_from->mark;
  if (has_moved) link.promised->lost_at = now.steady;
  cut_off_.insert_or_assign(link.peer.origin, *std::exchange(link.promised, std::nullopt));
  if (cut_off_.size() <= crdt::limits::catch_ups_kept_max) return;
  cut_off_.erase(std::ranges::min_element(cut_off_, {}, [](const auto& one) { return one.second.lost_at; }));
}

void Asker::note_mark(Link& link, const ReceivedRecords& received) {
  const bool is_promised = link.promised && link.promised->stream == received.stream;
  if (!is_promised || received.mark.empty() || link.promised->resync != received.resync) return;
  link.promised->mark = received.mark;
  if (received.resync && resyncs_with(link) && !resync_->ending) confirm_marked();
}

void Asker::complete_catch_up(Now now, Link& link, bool is_relayed) {
  const bool is_served = link.peer_role != Role::none;
  const bool goes_on = is_served && link.relays() == is_relayed;
  // One that began before the peer's role changed: the peer was asked anew at that, and has yet to answer.
  const bool is_asked_anew = is_served && link.in == Link::In::asked && link.relays() == link.asked_to_relay;
  if (goes_on || !is_asked_anew) link.in = goes_on ? Link::In::live : Link::In::unasked;
  link.asked_at = now.steady;
  ever_caught_up_ = true;
  is_due_ = true;
}

void Asker::on_stopped(Now now, Link& link, const Digest& digest) {
  if (digest.asks < link.asks) return;  // It was asked anew before it heard of that.
  link.in = Link::In::unasked;
  // By its floors this node lacks more than a catch-up brings, which this node may not see: by a clock far ahead these
  // floors are over. Or this node refused the end of a resync.
  const bool was_in_vain = link.in_stream < link.begun_stream || resyncs_with(link);
  // A peer that forgets writes before it has relayed them loses its stream with each of them.
  const bool stops_again = link.stopped_at && now.steady - *link.stopped_at < timing::stops_apart;
  if (was_in_vain || stops_again) link.next_ask = now.steady + timing::stopped_wait;
  link.stopped_at = now.steady;
  if (resyncs_with(link)) suspend_resync(now);
  link.begun_stream = 0;
}

void Asker::forget(Now now, Link& link) {
  if (resyncs_with(link)) suspend_resync(now);
  keep_catch_up(now, link);
}

void Asker::start_over() {
  cut_off_.clear();
  abandon_resync();
}

bool Asker::wants_no_offer(Now now, const Link& link) const {
  if (link.put_off_at && now.steady - *link.put_off_at < timing::put_off_most) return true;
  const auto kept = cut_off_.find(link.peer.origin);
  return kept != cut_off_.end() && now.steady - kept->second.lost_at < timing::resync_kept;
}

void Asker::review(Now now) {
  if (std::exchange(is_due_, false)) consider_asking(now);
}

void Asker::consider_asking(Now now) {
  review_suspended_resync(now);
  // For much that it lacks a node asks one peer at a time, so that it is not sent everything by all; first of all one that
  // has sent a part of it.
  bool is_served = false;
  for (Link& link : links_) {
    const bool is_moving = now.steady - link.asked_at < timing::catch_up_stall;
    if (link.is_established() && link.in == Link::In::asked && is_moving) is_served = true;
  }
  Link* least = nullptr;
  Hlc least_behind;
  for (Link& link : links_) {
    if (!link.is_established()) continue;
    const Hlc behind = replica_.behind(link.peer_floors);
    if (behind.is_zero()) {
      link.behind_since.reset();
      link.resyncs = 0;
      if (link.peer_role == Role::none || link.in != Link::In::unasked) continue;
      if (awaits_resync_with(link)) abandon_resync();  // others have told what was missed
      if (now.steady < link.next_ask) continue;
      if (lacks_much(link) && is_put_off(now, link, is_served)) continue;
      link.put_off_at.reset();
      ask(now, link, Ask::catch_up);
      is_served = true;
      continue;
    }
    if (awaits_resync_with(link) && link.in == Link::In::unasked && !link.peer_silent &&
        now.steady >= link.next_ask) {
      go_on_with_resync(now, link);
      is_served = true;
      continue;
    }
    if (!link.behind_since) link.behind_since = now.steady;
    // While it resyncs more may be forgotten at the peer, which a stream then tells.
    const bool has_resynced = now.steady - resynced_at_ < 2 * timing::behind_before_resync;
    const bool has_waited = !ever_caught_up_ ||
                            now.steady - *link.behind_since >= timing::behind_before_resync ||
                            (!has_resynced && !may_hear_from_others(link));
    if (link.in == Link::In::live || !has_waited || link.peer_silent || now.steady < link.next_ask) continue;
    if (least == nullptr || behind < least_behind) {
      least = &link;
      least_behind = behind;
    }
  }
  if (least != nullptr && !resync_ && (ever_caught_up_ || !is_served))
    begin_resync(now, *least, least_behind);
}

/// More than a moment's writes, also of others than this peer.
bool Asker::lacks_much(const Link& link) const {
  return !ever_caught_up_ || std::ranges::any_of(knowledge_.closed(), [&](const auto& row) {
    const auto& [origin, closed] = row;
    return origin != store_.self() && origin != link.peer.origin &&
           link.peer_closed.find(origin).ms() - closed.ms() > timing::lag_worth_offering;
  });
}

/// For a while others are not asked for the same. A node that holds nothing yet goes by whether it is sent anything; others
/// would not hear of this peer's writes, so they ask one more from time to time.
bool Asker::is_put_off(Now now, Link& link, bool is_served) {
  if (is_served || awaits_another(now, link)) {
    if (!link.put_off_at) link.put_off_at = now.steady;
    const Ms waited = now.steady - *link.put_off_at;
    const bool is_next =
        waited >= timing::put_off_most && now.steady - much_asked_at_ >= timing::catch_up_stall;
    if (!ever_caught_up_ || (!is_next && waited < 2 * timing::put_off_most)) return true;
  }
  much_asked_at_ = now.steady;
  return false;
}

/// A peer whose catch-up was cut off just now is likely to be linked again soon, and goes on where it was.
bool Asker::awaits_another(Now now, const Link& link) const {
  return !cut_off_.contains(link.peer.origin) && std::ranges::any_of(cut_off_, [&](const auto& one) {
    return now.steady - one.second.lost_at < timing::cut_off_wait;
  });
}

/// Whether some peer that has forgotten nothing that this node lacks holds all that `forgetful` has forgotten.
bool Asker::may_hear_from_others(const Link& forgetful) const {
  for (const auto& [origin, other] : links_.established()) {
    if (replica_.behind(other->peer_floors).is_zero() &&
        danger(forgetful.peer_floors, other->peer_closed).is_zero())
      return true;
  }
  return false;
}

void Asker::ask(Now now, Link& link, Ask what) {
  link.in = Link::In::asked;
  link.asked_at = now.steady;
  link.asked_to_relay = link.relays();
  if (auto kept = cut_off_.extract(link.peer.origin); kept && !link.promised)
    link.promised = std::move(kept.mapped());
  send_ask(now, link, what);
}

void Asker::ask_again(Now now, Link& link) {
  if (link.in == Link::In::asked) send_ask(now, link, resyncs_with(link) ? Ask::resync : Ask::catch_up);
}

/// The digest that asks, from the mark of what was taken before, if it may go on from there.
void Asker::send_ask(Now now, Link& link, Ask what) {
  if (!outbox_.has_room(link, Say::control)) return Digests::owe(link, what);
  // Writes that are to be relayed have to come again, if they were not relayed when they came.
  const bool goes_on = link.promised && link.promised->resync == (what == Ask::resync) &&
                       (link.promised->relayed || !link.asked_to_relay);
  if (!goes_on) link.promised.reset();
  Digest digest = digests_.without_rows(link, what);
  if (what == Ask::resync) digest.resync_up_to = resync_->up_to;
  if (goes_on) digest.mark = link.promised->mark;
  link.asked_from = link.promised;
  ++link.asks;
  digests_.complete(now, link, digest);
}

}  // namespace geolru::gossip
