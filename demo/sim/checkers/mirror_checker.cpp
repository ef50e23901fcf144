#include "demo/sim/checkers/mirror_checker.hpp"

#include <utility>

namespace geolru::sim {
namespace {

constexpr Us mirror_compared_every = 2s;
/// A mirror may keep an entry that reads miss for this many comparisons. A paused node makes none.
constexpr unsigned mirror_misses_max = 3;

}  // namespace

void MirrorChecker::Mirror::on_change(const crdt::Change& change) noexcept {
  if (change.kind == crdt::Change::Kind::cleared || change.kind == crdt::Change::Kind::many) {
    needs_scan = true;
  } else if (change.value != nullptr) {
    entries[change.hash] = {change.value->as_of()};
  } else {
    entries.erase(change.hash);
  }
}

void MirrorChecker::started(NodeId node) {
  Mirror& mirror = mirrors_[node];
  mirror.needs_scan = true;
  world_.store(node).listen(&mirror);
}

void MirrorChecker::stepped(NodeId node) {
  Mirror& mirror = mirrors_[node];
  if (!world_.awake(node)) return;
  if (std::exchange(mirror.needs_scan, false)) mirror.entries = scan(node);
  if (world_.now() - mirror.compared_at < mirror_compared_every) return;
  mirror.compared_at = world_.now();
  compare(node, mirror.entries);
}

MirrorChecker::Entries MirrorChecker::scan(NodeId node) {
  crdt::Store& store = world_.store(node);
  Entries entries;
  // The store's own time is used, so that the scan does not advance its clock.
  const WallMs now = store.clock().last().ms();
  std::uint64_t position = 0;
  do {
    const crdt::Listing listing = store.list(position, 1'024, "", now);
    for (const auto& listed : listing.entries) {
      if (const auto held = store.peek(store.hash(listed.key))) entries[held->meta.hash] = {held->meta.as_of};
    }
    position = listing.next;
  } while (position != 0);
  return entries;
}

void MirrorChecker::compare(NodeId node, Entries& mirrored) {
  const Entries served = scan(node);
  for (const auto& [hash, entry] : served) {
    const auto found = mirrored.find(hash);
    if (found == mirrored.end() || found->second.as_of != entry.as_of)
      checker_.fail("Mirror", node, "it serves a value of which its watch was not told");
  }
  for (auto& [hash, entry] : mirrored) {
    if (!served.contains(hash) && ++entry.times_missed > mirror_misses_max)
      checker_.fail("Mirror", node, "it no longer serves a value, and its watch was not told");
  }
}

}  // namespace geolru::sim
