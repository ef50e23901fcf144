#include "gossip/wait/write_confirmations.hpp"

namespace geolru::gossip {

/// Returns true if the peer is a neighbour that has yet to acknowledge the write.
bool WriteConfirmations::is_awaited(const Link& link, Hlc write, LinkId asker) const {
  // A node without an address streams to only one neighbour, and waits only for that one. This is enough,
  // because that neighbour relays a write before acknowledging it. A node with an address waits for every
  // neighbour that is not joining.
  const bool is_exempt =
      options_.advertise.empty() ? link.roles.role() == Role::none : link.roles.is_joining();
  return link.is_near() && !is_exempt && link.id != asker && link.confirmed(store_.self()) < write;
}

std::optional<bool> WriteConfirmations::result_of(Now now, Hlc write, LinkId asker, bool is_overdue) {
  // Early in its joining, this node may not know all its neighbours, so the confirmation waits. Once one such
  // wait has timed out, confirmations stop waiting for the join to end, and report a skipped neighbour.
  bool has_skipped = lifecycle_.holds_callers(now);
  if (has_skipped && !has_missed_joining_ && !is_overdue) return std::nullopt;
  has_missed_joining_ = has_missed_joining_ || has_skipped;
  // Likewise, only one confirmation times out for a neighbour that is being redialled.
  if (relinks_.awaits_any() && !has_missed_relink_ && !is_overdue) return std::nullopt;
  has_missed_relink_ = relinks_.awaits_any();
  has_skipped = has_skipped || has_missed_relink_;
  for (const auto& [origin, link] : links_.established()) {
    if (link->roles.is_joining()) election_.on_decided(write);
    // A joining neighbour that has lost contact with this node soon admits itself, and then serves old values.
    has_skipped =
        has_skipped || (link->is_near() && link->roles.is_joining() && PeerSilence{now, *link}.is_quiet());
    has_skipped = has_skipped || (link->id != asker && link->progress.skips_follower());
    if (!is_awaited(*link, write, asker)) continue;
    // A neighbour that has the missed write, and only waits for its followers, serves again.
    if (link->progress.watermarks().find(store_.self()) >= missed_[*link]) {
      const bool has_timed_out =
          is_silent(*link) && now.steady - *unanswered_since_[*link] >= call_timeout(options_.fetch_timeout);
      if (!is_overdue && !has_timed_out) return std::nullopt;
      if (write > caught_up_[*link]) missed_[*link] = write;
    }
    has_skipped = true;
  }
  if (has_skipped) ++stats_.confirmations_skipped;
  return !has_skipped;
}

void WriteConfirmations::note_late(Now now, Hlc write, LinkId asker) {
  for (const auto& [origin, link] : links_.established()) {
    Lateness& lateness = lateness_[*link];
    if (!is_awaited(*link, write, asker) || link->confirmed(store_.self()) < lateness.write) continue;
    lateness.write = write;
    lateness.were_followers <<= 1;
    lateness.were_followers[0] = link->progress.watermarks().find(store_.self()) >= write;
    lateness.delays.add(now.steady);
  }
}

EscapedLogText WriteConfirmations::cause_of_delays(const Link& link) const {
  if (2 * lateness_[link].were_followers.count() < SlowPeerDetector::times) {
    return EscapedLogText{
        "; the round trip to it is ", link.clock.round_trip(),
        ", so check the network between the two for delay and loss, and then whether it is throttled"};
  }
  const std::string& name = link.progress.slow_follower();
  return EscapedLogText{
      ", because it waited for ",
      name.empty() ? EscapedLogText{"one of its followers"} : EscapedLogText{"its follower ", Quoted{name}},
      "; check that follower's process and its network"};
}

void WriteConfirmations::add_to(Health& health, Now now) const {
  for (const auto& [origin, link] : links_.established()) {
    if (!lateness_[*link].delays.are_frequent(now.steady)) continue;
    return add_problem(health.problems, "neighbour_slow", "the neighbour ", Quoted{link->peer().name},
                       " has delayed confirmed writes by ", (rounds_when_late - 1) * confirmation_retry,
                       " or more, at least ", SlowPeerDetector::times, " times within ",
                       SlowPeerDetector::period, cause_of_delays(*link));
  }
}

}  // namespace geolru::gossip
