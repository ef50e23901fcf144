#include "demo/sim/checkers/repetition_checker.hpp"

#include <algorithm>
#include <format>

#include "gossip/core/stamps.hpp"

namespace geolru::sim {

void RepetitionChecker::wrote(NodeId node, const Write& write) {
  if (!writes_.forwarded() || !writes_.forwarded()->is_repetition) return;
  const auto explains = [&](const Call* call) {
    if (!write.deleted)
      return !call->answer && write.as_of.ms() <= writes_.latest_time_of(*call) + faults_.max_drift;
    // A part may still arrive on a lost link after the next member has repeated the erase. Its deadline must
    // then keep it below that erase, where it removes nothing more. But a member does not wait for a deadline
    // from a clock that is far ahead.
    const bool is_shadowed = !call->answer && std::ranges::any_of(call->records, [&](Version each) {
      return each > write.version() || writes_.were_clocks_wrong();
    });
    return ((call->is_unanswered() || is_shadowed) && call->is_erase) || writes_.may_be_too_far_ahead(*call);
  };
  if (std::ranges::any_of(writes_.sources_of(write), explains)) return;
  checker_.fail(
      "Faithful", node,
      std::format("no call of {} explains the {}{} of {}", world_.name(writes_.forwarded()->follower),
                  write.deleted ? "erase #" : "set #", write.id, write.key));
}

void RepetitionChecker::decided(NodeId node, const gossip::Output& output) {
  const auto* decision = std::get_if<gossip::Decision>(&output);
  const Call* call = decision != nullptr ? writes_.find(decision->id) : nullptr;
  if (call == nullptr) return;
  List& list = lists_[node];
  Row& row = list.rows[call->write.hash];
  if (row.call != nullptr && row.call->write.id > call->write.id) return;
  row = {call, call->answer};
  // A call may return after the follower has repeated it.
  if (!call->answer && call->stage >= Call::Stage::in_part) row.listed_until = list.link;
}

void RepetitionChecker::delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame&) {
  const auto* call = std::get_if<gossip::FollowerCall>(received);
  if (call != nullptr && is<gossip::forwarded::Attach>(call->forwarded)) {
    if (world_.is_trial(from, to)) return;
    List& list = lists_[from];
    for (auto& [hash, row] : list.rows) {
      if (!row.listed_until && row.call->stage >= Call::Stage::in_part) row.listed_until = list.link;
    }
    list.member = to;
    list.attached = {world_.store(to).clock().last(), world_.store(to).self()};
  } else if (const auto* update = std::get_if<gossip::FollowerUpdate>(received)) {
    if (world_.is_trial(to, from) || world_.is_on_second_link()) return;
    List& list = lists_[to];
    // The request of an abandoned attempt to attach may have arrived after that of the present link.
    if (from != list.member) list.rows.clear();
    Hlc& released = list.released[list.attached.origin];
    released = std::max(released, update->released);
  } else if (std::get_if<gossip::ReceivedRepetition>(received) != nullptr) {
    note_gc_horizons(to);
    note_resync(to);
  }
}

/// During a resync, a member already heeds the GC horizons of its peer.
void RepetitionChecker::note_resync(NodeId member) {
  const gossip::Stamps& watermarks = world_.engine(member).watermarks();
  for (const NodeId peer : world_.members_up()) {
    if (peer == member) continue;
    const gossip::Stamps horizons = world_.store(peer).gc_horizons();
    if (gossip::unsafe_up_to(horizons, watermarks, world_.store(member).self()).is_zero()) continue;
    resync_horizons_[member] = std::max(resync_horizons_[member], gossip::unsafe_up_to(horizons, {}));
  }
}

void RepetitionChecker::note_gc_horizons(NodeId member) {
  for (const auto& [origin, gc_horizon] : world_.store(member).gc_horizons())
    gc_horizon_ = std::max(gc_horizon_, gc_horizon);
}

void RepetitionChecker::begin_link(List& list) const {
  list.link = list.attached;
  std::erase_if(list.rows, [&](const auto& each) {
    const std::optional<Stamp>& until = each.second.listed_until;
    return until && until->hlc <= list.released[until->origin];
  });
  for (auto& [hash, row] : list.rows) row = {row.call, list.attached, true};
}

void RepetitionChecker::stepped(NodeId node) {
  if (!world_.follows(node)) return;
  List& list = lists_[node];
  const gossip::Engine& engine = world_.engine(node);
  const gossip::EngineStats& stats = engine.stats();
  if (std::exchange(list.links_opened, stats.links_opened) != stats.links_opened) begin_link(list);
  if (list.rows.empty() || !engine.is_drained()) return;
  const bool is_member_there =
      world_.up(list.member) && world_.store(list.member).self() == list.attached.origin;
  for (const auto& [hash, row] : std::exchange(list.rows, {})) {
    if (writes_.may_be_dropped(*row.call)) continue;
    if (!row.call->answer && row.call->stage < Call::Stage::in_part)
      checker_.fail("Repeated", node, "it has dropped its write of " + row.call->write.key);
    if (row.is_due && is_member_there) check_repeated(list.member, *row.call);
  }
}

/// A follower's estimate of its member's clock errs on the low side. A write whose stamp is too far ahead
/// becomes an erase with an earlier stamp.
WallMs RepetitionChecker::earliest_time_of(const Call& call) const {
  if (call.answer && !writes_.were_clocks_wrong()) return call.answer->hlc.ms();
  if (!call.lag) return WallMs{};
  const Us age = world_.now() - call.write.made_at;
  return world_.true_wall() - std::chrono::ceil<Ms>(age) - std::chrono::abs(*call.lag) -
         writes_.clock_spread() - faults_.max_drift;
}

void RepetitionChecker::check_repeated(NodeId member, const Call& call) {
  crdt::Store& store = world_.store(member);
  const WallMs time = earliest_time_of(call), now = store.clock().now(world_.wall(member));
  note_gc_horizons(member);
  if (time <= gc_horizon_.ms() || time + faults_.max_ttl <= now) return;
  const auto held = store.peek(call.write.hash);
  const std::string what = std::format("write #{} of {}, which {} has listed", call.write.id, call.write.key,
                                       world_.name(call.node));
  if (!held || held->meta.as_of.ms() < time) checker_.fail("Repeated", member, "it lacks the " + what);
  ++found_;
  if (held->meta.deleted || std::ranges::count(call.records, held->meta.version()) == 0) return;
  if (held->block) {
    ++values_found_;
    return;
  }
  const crdt::Explanation why = store.explain(call.write.key, world_.wall(member));
  const bool is_doubted =
      why.absence == crdt::Absence::doubtful && held->meta.as_of <= resync_horizons_[member];
  if (why.state == crdt::Explanation::State::absent && !is_doubted && faults_.has_room(store.options()) &&
      !writes_.were_clocks_wrong())
    checker_.fail("Repeated", member, "it lacks the value of the " + what);
}

}  // namespace geolru::sim
