#include "demo/sim/checkers/absence_checker.hpp"

#include <algorithm>
#include <format>

namespace geolru::sim {

void AbsenceChecker::stepped(NodeId node) {
  if (!world_.holds_all_received(node)) return;
  for (const KeyHash hash : checker_.history().keys()) {
    if (!world_.store(node).peek(hash) && !checker_.awaits_repair(node, hash)) check_unknown(node, hash);
  }
}

void AbsenceChecker::check_unknown(NodeId node, KeyHash hash) {
  const History& history = checker_.history();
  const crdt::Stamps& watermarks = world_.engine(node).watermarks();
  const Write* const covered = history.newest(hash, [&](const Write& write) {
    return write.stamp.origin == world_.store(node).self() ||
           write.stamp.hlc <= crdt::find_stamp(watermarks, write.stamp.origin);
  });
  if (covered == nullptr || covered->is_clear()) return;
  ++checks_;
  const WallMs now = std::max(world_.wall(node), world_.store(node).clock().last().ms());
  // The member may have had a later write, even one that died with its writer.
  const auto ends_key = [&](const Write& write) {
    return write.version() >= covered->version() && has_ended(write, now);
  };
  if (history.newest(hash, ends_key) != nullptr || history.any_lost(hash, ends_key)) return;
  checker_.fail("Absent", node,
                std::format("it calls {} absent, although #{} is live", covered->key, covered->id));
}

bool AbsenceChecker::has_ended(const Write& write, WallMs now) const {
  if (write.deleted || write.as_of.ms() + write.ttl <= now) return true;
  const History& history = checker_.history();
  const auto is_erased_by = [&](KeyHash group) {
    const auto is_later = [&](const Write& erase) { return erase.as_of >= write.as_of; };
    return history.newest(group, is_later) != nullptr || history.any_lost(group, is_later);
  };
  return is_erased_by(crdt::clear_hash) ||
         std::ranges::any_of(crdt::Attributes{write.attributes}.tags(),
                             [&](crdt::Tag tag) { return is_erased_by(crdt::tag_hash(tag)); });
}

}  // namespace geolru::sim
