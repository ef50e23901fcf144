// crdt/store/store_lineage.cpp – decides which operations write a lineage, and from what it descends. See
// lineage/lineage.hpp.
#include <algorithm>
#include <optional>
#include <string>

#include "crdt/lineage/encoding.hpp"
#include "crdt/store/sighting.hpp"
#include "crdt/store/store_hold.hpp"

namespace geolru::crdt {
namespace {

/// Returns how an operation changes the entry, or nullopt if concurrent changes cannot be merged with it. That is so for
/// a change of the type, and for any change of a number but an addition.
std::optional<LineageChange> mergeable_change(const Operation& operation, const Block* entry,
                                              std::string_view value, bool is_hash) {
  using enum Operation::Action;
  LineageChange change{.value = value,
                       .is_hash = is_hash,
                       .spelling = operation.action == increment ? Spelling::decimal : operation.spelling,
                       .edited_fields = operation.edited_fields};
  if (change.spelling != Spelling::none) change.amount = operation.amount;
  if (entry == nullptr || operation.action == expire) {
    const bool is_known =
        is_hash || change.spelling != Spelling::none || (entry != nullptr && entry->has_lineage());
    return is_known || looks_like_number(value) ? std::optional{change} : std::nullopt;
  }
  if (entry->is_hash() != is_hash) return std::nullopt;
  if (is_hash || operation.action == increment) return change;
  const std::optional<std::int64_t> before = parse_number(entry->value(), change.spelling);
  const std::optional<std::int64_t> sum = parse_number(value, change.spelling);
  if (!before || !sum) return std::nullopt;
  change.amount = wrapping_difference(*sum, *before);
  return change;
}

/// Returns whether a lineage goes back to this time. An erase of a tag at that time would end it.
bool was_born_by(std::string_view lineage, Hlc time) {
  return !time.is_zero() && LineageReader{lineage}.head().value_or(LineageHead{}).born <= time;
}

/// Returns whether a creation counts from zero: it only adds to its counter, or it adds to a field of its hash.
bool is_addition(const Operation& creation) {
  if (creation.action == Operation::Action::increment) return true;
  if (!creation.entry.is_hash) return parse_number(creation.value, creation.spelling) == creation.amount;
  for (HashReader edits{creation.edited_fields}; const auto edit = edits.next();) {
    if (edit->content == mark_of_addition) return true;
  }
  return false;
}

}  // namespace

/// Returns the last time at which a key without an entry is known to have ended. The shard must be locked.
///
/// Once all members have a record, none of them holds anything older. An emptied hash then ends nothing. Nor does an
/// eviction, if the creation is an addition. Any other creation may refill the key from a database, and must replace the
/// evicted value.
[[gnu::noinline]] Hlc StoreCore::last_end_of(Shard& shard, const LookupKey& key, const Sighting& seen,
                                             const Operation& creation) const {
  Hlc own_end = seen.meta ? seen.meta->as_of : gc_floor_.highest();
  if (seen.meta && shard.stubs().is_acknowledged(seen.meta->stamp, false)) {
    const bool is_evicted = seen.is_elsewhere && shard.find(key).absence() != Absence::doubtful;
    if (seen.meta->deleted ? !is_outright_erase(*seen.meta) : is_evicted && is_addition(creation))
      own_end = {};
  }
  return std::max({own_end, shard.cleared().as_of, erased_tags_.erased_at(creation.entry.tags),
                   seen.tag_erases.latest, seen.tag_erases.unknown_up_to});
}

/// Returns the lineage of the planned record, or nothing. A new lineage must name its record's version, so this sets
/// `planned.as_of`. That also tells the stub of such a record from that of a set.
[[gnu::noinline]] std::string StoreCore::plan_lineage(const Operation& operation, const Sighting& seen,
                                                      std::string_view value, Amendment& planned,
                                                      WallMs wall) {
  const Attributes attributes{planned.plan.attributes()};
  std::optional<LineageChange> change =
      mergeable_change(operation, seen.entry.get(), value, attributes.is_hash());
  if (!change) return {};
  if (planned.as_of) clock_.lift(*planned.as_of);
  change->stamp = {clock_.tick(wall), self()};
  const Hlc version = planned.as_of.value_or(change->stamp.hlc);
  const auto versioned = [&](std::string lineage) {
    if (!lineage.empty()) planned.as_of = version;
    return lineage;
  };
  const Hlc tags_erased = std::max(seen.tag_erases.latest, seen.tag_erases.unknown_up_to);

  if (const Block* const entry = seen.entry.get()) {
    const std::string root = entry->has_lineage()
                                 ? std::string{}
                                 : root_lineage(as_incoming(*seen.meta, entry), plain_record_rules());
    const std::string_view lineage = entry->has_lineage() ? entry->lineage() : root;
    if (operation.action == Operation::Action::expire)
      return versioned(touched_lineage(lineage, value, change->stamp.hlc));
    if (attributes.tag_count() > entry->attributes().tag_count() && was_born_by(lineage, tags_erased))
      return {};
    change->gives_ttl = !operation.keeps_expiry;
    return versioned(changed_lineage(lineage, entry->value(), *change));
  }
  // A write to an emptied hash extends the old lineage, so that a later join does not bring the removed fields back.
  if (seen.emptied && change->is_hash && !was_born_by(seen.emptied->lineage(), tags_erased)) {
    change->gives_ttl = true;
    return versioned(changed_lineage(seen.emptied->lineage(), {}, *change));
  }
  change->gives_ttl = !cap(operation.max_ttl).is_unlimited(planned.plan.ttl());
  return versioned(created_lineage(*change, version, std::min(seen.ended, Hlc{version.raw - 1})));
}

}  // namespace geolru::crdt
