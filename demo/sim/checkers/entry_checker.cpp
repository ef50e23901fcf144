// demo/sim/checkers/entry_checker.cpp – see entry_checker.hpp.
#include "demo/sim/checkers/entry_checker.hpp"

#include <algorithm>
#include <format>
#include <vector>

namespace geolru::sim {

namespace {

constexpr Us entries_checked_every{400'000};

crdt::Tags tags_of(const Write& write) { return crdt::Attributes{write.attributes}.tags(); }

std::string entry_name(const Write& write) { return std::format("write #{} of {}", write.id, write.key); }

}  // namespace

void EntryChecker::wrote(NodeId node, const Write& write) {
  has_attributes_ = has_attributes_ || !write.attributes.empty();
  if (!write.load_began) return;
  for (const crdt::Tag tag : tags_of(write)) {
    const auto held = world_.store(node).peek(crdt::tag_hash(tag));
    const Write* erase = held ? checker_.history().find(held->meta.hash, held->meta.version()) : nullptr;
    if (erase != nullptr && erase->made_at > *write.load_began)
      checker_.fail("Tags: a void load was stored", node,
                    entry_name(write) + " began before " + entry_name(*erase));
  }
}

void EntryChecker::read(NodeId node, const std::string&, const std::optional<std::string>& value) {
  const Write* write = value ? checker_.history().by_id(World::write_id(*value)) : nullptr;
  if (write == nullptr)
    return;  // The Checker rejects a value without a write, such as that of an absent key.
  if (write->fresh_until_max <= world_.wall(node))
    checker_.fail("Freshness", node, "a read returned " + entry_name(*write) + " after its TTL");
  check_tags(node, *write);
}

void EntryChecker::stepped(NodeId node) {
  if (!has_attributes_ || world_.now() - checked_at_[node] < entries_checked_every) return;
  checked_at_[node] = world_.now();
  std::vector<crdt::Outgoing> values;
  world_.store(node).for_each([&](const crdt::Outgoing& slot) {
    if (slot.block) values.push_back(slot);
  });
  for (const crdt::Outgoing& slot : values) check_slot(node, slot);
}

void EntryChecker::check_slot(NodeId node, const crdt::Outgoing& slot) const {
  const Write* write = checker_.history().find(slot.meta.hash, slot.meta.version());
  if (write == nullptr) return;
  if (slot.block->attributes().bytes() != write->attributes)
    checker_.fail("Attributes", node, "its copy of " + entry_name(*write) + " has other attributes");
  if (slot.block->attributes().tag_count() == 0) return;
  if (world_.store(node).serves(slot, world_.wall(node))) return check_tags(node, *write);
  check_spared(node, *write);
}

const Write* EntryChecker::newest_known(NodeId node, KeyHash hash) const {
  const auto held = world_.store(node).peek(hash);
  const crdt::Stamps& watermarks = world_.engine(node).watermarks();
  return checker_.history().newest(hash, [&](const Write& write) {
    return write.hash == hash && ((held && held->meta.version() == write.version()) ||
                                  write.stamp.hlc <= crdt::find_stamp(watermarks, write.stamp.origin));
  });
}

void EntryChecker::check_tags(NodeId node, const Write& served) const {
  for (const crdt::Tag tag : tags_of(served)) {
    const Write* erase = newest_known(node, crdt::tag_hash(tag));
    if (erase != nullptr && erase->as_of >= served.as_of)
      checker_.fail("Tags: an erased entry is served", node,
                    entry_name(served) + " after " + entry_name(*erase));
  }
}

/// Even a table of three rows never folds, so an entry goes only for an erase of its own tags.
void EntryChecker::check_spared(NodeId node, const Write& held) const {
  if (world_.store(node).explain(held.key, world_.wall(node)).state != crdt::Explanation::State::tag_erased)
    return;
  const History& history = checker_.history();
  const auto is_later = [&](const Write& write) { return !write.is_clear() && write.as_of >= held.as_of; };
  for (const crdt::Tag tag : tags_of(held)) {
    const KeyHash key = crdt::tag_hash(tag);
    if (history.newest(key, is_later) != nullptr || history.any_lost(key, is_later)) return;
  }
  checker_.fail("Tags: an entry was removed without an erase", node, entry_name(held));
}

void EntryChecker::check_returned(NodeId node, const std::string& key, const crdt::Block& held) const {
  const auto slot = world_.store(node).peek(world_.hash(key));
  const Write* write = slot ? checker_.history().find(slot->meta.hash, slot->meta.version()) : nullptr;
  if (write == nullptr || slot->block.get() != &held || write->as_of.ms() + write->ttl <= world_.wall(node))
    checker_.fail("Fallback", node, "it returned an entry of " + key + " that has ended");
  if (held.is_absent() && write->fresh_until_max <= world_.wall(node))
    checker_.fail("Freshness", node, "the empty result " + entry_name(*write) + " outlasts its TTL");
  const auto clear = world_.store(node).peek(crdt::clear_hash);
  if (clear && clear->meta.version() > write->version())
    checker_.fail("Fallback", node, "it returned " + entry_name(*write) + " after a clear");
  check_tags(node, *write);
}

}  // namespace geolru::sim
