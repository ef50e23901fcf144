#include "gossip/decide/hold.hpp"

#include "crdt/lineage/rebase.hpp"

namespace geolru::gossip {
namespace {

/// Returns whether the write creates the entry again, because the granted one has expired and the write has a new TTL.
bool outlives(const crdt::Operation& write, const crdt::Outgoing& granted, WallMs now) {
  return granted.block && granted.meta.expires() <= now && !write.keeps_expiry &&
         write.action != crdt::Operation::Action::expire;
}

/// A load may have read its source before the commit that the erase announces.
bool erases_load(const crdt::Operation& write, const crdt::Incoming& later) {
  return write.action == crdt::Operation::Action::erase && !write.entry.is_hash && later.has_value &&
         crdt::is_loaded(later.meta.as_of, later.meta.stamp.hlc);
}

}  // namespace

crdt::Decision Hold::execute(crdt::StoreCore& store, crdt::Operation write, crdt::Execution how,
                             WallMs wall) const {
  using Action = crdt::Operation::Action;
  if (!granted.block && !write.lost)
    write.lost = granted.meta.version();  // The key was found absent already.
  if (how.copy == nullptr) how.copy = granted.block.get();
  const crdt::Incoming base = crdt::as_incoming(granted.meta, granted.block.get());
  const bool merges = write.action == Action::amend || (write.action == Action::erase && write.entry.is_hash);
  crdt::Decision result = store.execute(write, how, wall);
  while (result.outcome == crdt::Outcome::conflict) {
    const crdt::Incoming later = crdt::as_incoming(result.meta.value_or(crdt::Meta{}), result.entry.get());
    crdt::Operation moved = write;
    moved.seen = crdt::identify_entry(result.entry.get());
    std::optional<crdt::Rebased> rebased;
    if (later.meta.stamp == base.meta.stamp && outlives(write, granted, store.clock().now(wall))) {
      for (const crdt::Tag tag :
           write.action == Action::amend ? granted.block->attributes().tags() : crdt::Tags{})
        moved.entry.tags.add(tag);
    } else if (!erases_load(write, later) &&
               !crdt::continues(later, base, granted_at, store.plain_record_rules())) {
      result.outcome = crdt::Outcome::declined;
      break;
    } else if (merges && later.value != base.value && write.entry.is_hash == result.entry->is_hash() &&
               write.value.size() <= limits::whole_value_bytes_max) {
      const crdt::LineageChange change{.value = write.value,
                                       .is_hash = write.entry.is_hash,
                                       .spelling = write.spelling,
                                       .amount = write.amount,
                                       .edited_fields = write.edited_fields};
      rebased = crdt::rebase(change, base.has_value ? std::optional{base.value} : std::nullopt, later.value);
    }
    if (rebased) {
      moved.value = rebased->value;
      moved.edited_fields = rebased->edited_fields;
      moved.keeps_expiry = write.keeps_expiry || write.action == Action::erase;
      moved.action = rebased->value.empty() ? Action::erase : Action::amend;
    }
    result = store.execute(moved, how, wall);
  }
  return result;
}

}  // namespace geolru::gossip
