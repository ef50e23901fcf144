// crdt/store/store_atomic.cpp – executes operations; see operation.hpp. An operation reads the key, prepares
// its write without a lock, and commits it if the key is unchanged. Otherwise it begins again.
#include <algorithm>
#include <string>
#include <utility>

#include "crdt/base/flatten.hpp"
#include "crdt/base/mix.hpp"
#include "crdt/store/operation.hpp"
#include "crdt/store/sighting.hpp"
#include "crdt/store/store_hold.hpp"

namespace geolru::crdt {
namespace {

using Action = Operation::Action;
using Condition = Operation::Condition;

/// Returns the outcome of an operation that must not write, or nullopt.
std::optional<Outcome> rule_out(const Operation& operation, const Block* entry) {
  if (operation.condition == Condition::unchanged && identify_entry(entry) != operation.seen)
    return Outcome::conflict;
  const bool needs_entry = operation.condition == Condition::present || operation.action == Action::expire;
  if (entry != nullptr ? operation.condition == Condition::absent : needs_entry) return Outcome::declined;
  const bool is_take = operation.action == Action::erase && operation.condition == Condition::present;
  if (entry != nullptr && entry->is_hash() && (is_take || operation.action == Action::increment))
    return Outcome::declined;
  if (operation.action == Action::keep) return Outcome::kept;
  return std::nullopt;
}

/// Returns nullopt if the entry is no decimal integer, or if the sum overflows.
std::optional<std::string> sum_of(const Block* entry, std::int64_t amount) {
  const std::optional<std::int64_t> held = entry != nullptr ? parse_decimal(entry->value()) : 0;
  std::int64_t sum = 0;
  if (!held || __builtin_add_overflow(*held, amount, &sum)) return std::nullopt;
  return std::to_string(sum);
}

}  // namespace

std::uint64_t identify_entry(const Block* entry) {
  if (entry == nullptr) return 0;
  // A block does not tell its origin. Two origins may use the same times, but then the value tells them apart.
  const std::uint64_t times = mix(mix(mix(entry->stamp().raw) + entry->as_of().raw) + entry->ttl_ms());
  return std::max<std::uint64_t>(times ^ hash_content(entry->value()), 1);
}

BlockRef copy_entry(const Incoming& record) {
  BlockRef copy{Block::make(record.key, record.value, true, record.attributes, record.lineage)};
  copy.get()->set_write(record.meta.as_of, record.meta.stamp.hlc, record.meta.ttl_ms, 0);
  return copy;
}

/// The shard must be locked.
StoreCore::Sighting StoreCore::sight(Shard& shard, const LookupKey& key, const Block* copy, WallMs now) {
  const Known known = shard.find(key);
  // With no entry or stub here, the key can exist elsewhere only if this node has forgotten stubs early, that
  // is, if any GC horizon is above zero.
  if (!known) return {.meta = {}, .entry = {}, .is_elsewhere = gc_floor_.covers(Hlc{1})};
  const Meta meta = shard.meta_of(key, known);
  const Block* value = meta.deleted ? shard.value_of(key.place, known) : known.block();
  if (shard.may_revive(known, now)) {
    const bool is_copy = copy != nullptr && copy->has_key(key.key) && copy->as_of() == meta.as_of &&
                         copy->stamp() == meta.stamp.hlc;
    if (!is_copy) return {meta, {}, true};
    value = copy;
  }
  if (!shard.serves(meta, value, now) || !value->has_key(key.key)) return {meta, {}};
  if (meta.deleted) return {meta, {}, false, BlockRef::share(value)};
  return {meta, BlockRef::share(Shard::has_fresh_value(*value, now) ? value : nullptr)};
}

/// The shard must be locked.
KeyPast StoreCore::past_of(Shard& shard, const LookupKey& key, KeyRule rule, const Tags& tags,
                           const TagErases& erases, Hlc last_version) const {
  KeyPast past{
      .rule = rule,
      .group_erased = std::max({shard.cleared().as_of, erased_tags_.erased_at(tags), erases.latest}),
      .unknown_up_to = std::max(options_.replicated ? gc_floor_.highest() : Hlc{}, shard.withheld_up_to()),
      .late_news_at = late_news_at_.load(std::memory_order_relaxed)};
  const Known known = shard.find(key);
  if (!known) {
    // The caller's version replaces a forgotten session's record, so that a save does not count as a new login.
    // After an erase of one of its tags, it does count as one, because the copy may never have had that tag.
    const Hlc doubtful_up_to = std::max({past.group_erased, erases.unknown_up_to, shard.withheld_up_to()});
    if (rule == KeyRule::session && last_version > doubtful_up_to && gc_floor_.covers(last_version))
      past.held = Meta{.as_of = last_version, .ttl_ms = encode_ttl(standard_ttl_)};
    return past;
  }
  past.held = shard.meta_of(key, known);
  // A forgotten erase would end the new value on the nodes that remember it, unless an entry has outlived it.
  const bool may_be_erased = past.held->as_of <= erases.unknown_up_to &&
                             !(known.cell && std::ranges::includes(known.block()->attributes().tags(), tags));
  past.is_doubtful = shard.withholds(past.held->as_of) || may_be_erased ||
                     (known.is_stub() && known.absence() == Absence::doubtful);
  if (const Ms delay = known.is_stub() ? known.stub->arrived_after.get() : CoarseMs::max;
      delay < CoarseMs::max)
    past.came_by = past.held->stamp.hlc.ms() + delay + delay / 16;
  return past;
}

GEOLRU_FLATTEN Decision StoreCore::execute(const Operation& operation, const Execution& how, WallMs wall) {
  const LookupKey key = lookup_key(hash(operation.key), operation.key);
  KeyRule rule = options_.key_rules.of(operation.key);
  // An add saves no session that a request has read. It often takes the session's lock, and must not be dropped.
  if (rule == KeyRule::session && operation.condition == Condition::absent) rule = KeyRule::none;
  // A set replaces whatever there was, and the database orders the changes of its rows.
  const bool takes_lineage = options_.replicated && rule != KeyRule::database &&
                             (operation.action != Action::set || operation.condition == Condition::absent);
  for (;;) {
    const WallMs now = clock_.now(wall);
    const TagErases erases = tag_erases_of(operation.entry.tags);
    const TagErases of_copy =
        how.copy != nullptr ? tag_erases_of(how.copy->attributes(), how.copy->as_of()) : TagErases{};
    Shard& shard = shard_for(key.hash);
    std::unique_lock lock{shard.mutex};
    Sighting seen = sight(shard, key, how.copy, now);
    seen.tag_erases = erases;
    if (!seen.meta && how.holds_all_live_keys && !has_lacked_space()) seen.is_elsewhere = false;
    if (how.copy != nullptr && seen.entry.get() == how.copy &&
        is_tag_erased(how.copy->attributes(), how.copy->as_of(), of_copy))
      seen.entry = {};
    seen.takes_lineage = takes_lineage;
    if (takes_lineage && !seen.entry) seen.ended = last_end_of(shard, key, seen, operation);
    const bool is_set = operation.action == Action::set || (operation.action == Action::amend && !seen.entry);
    const bool is_save = operation.action == Action::erase && operation.is_save && rule == KeyRule::session;
    if (is_save || (is_set && rule != KeyRule::none)) {
      // An erase names no tags, so only its entry shows the key's database.
      const Tags tags = is_save && seen.entry ? seen.entry->attributes().tags() : operation.entry.tags;
      seen.past = past_of(shard, key, rule, tags, erases, how.last_version);
    }
    // The caller of an update cannot see a hidden entry, and so expects none.
    const bool is_hidden = seen.past && how.lacks_nothing && operation.condition == Condition::unchanged &&
                           operation.seen == 0 && seen.entry && shard.hides(*seen.entry);
    // Records a read for the eviction policy, even if the operation is then declined.
    if (seen.entry) shard.evictor().note_read(*seen.entry);
    lock.unlock();

    const bool is_lost = operation.lost && (!seen.meta || seen.meta->version() == *operation.lost);
    if (seen.is_elsewhere && !is_lost && !how.lacks_nothing)
      return {.outcome = Outcome::lacks, .meta = seen.meta};
    if (seen.entry && seen.entry->value().size() > how.value_bytes_max &&
        seen.meta->stamp != how.held_by_caller)
      return {.outcome = Outcome::too_large, .entry = seen.entry, .meta = seen.meta};
    if (how.stamp_by && clock_.tick(wall) >= *how.stamp_by) return {.outcome = Outcome::moved};
    if (how.made_at && seen.past && seen.past->group_erased >= *how.made_at)
      return {.outcome = Outcome::kept};
    if (const auto outcome = rule_out(operation, is_hidden ? nullptr : seen.entry.get()))
      return {.outcome = *outcome, .entry = seen.entry, .meta = seen.meta};
    if (auto decision = try_write(operation, how, key, seen, wall)) return *std::move(decision);
  }
}

/// Plans the record that an operation writes if its key has no rule.
Amendment StoreCore::plan_write(const Operation& operation, const Sighting& seen, WallMs wall) {
  const WallMs now = clock_.now(wall);
  const bool is_set = operation.action == Action::set;
  const TtlCap callers = cap(operation.max_ttl);
  const Ms asked = operation.expires ? callers.limited(std::clamp(*operation.expires - now, Ms{1}, no_expiry))
                                     : operation.ttl;
  const Ms ttl = cap(no_expiry).cut(asked);
  if (operation.action == Action::erase || !seen.entry || (is_set && !operation.keeps_expiry)) {
    const EntryPlan plan = operation.action == Action::erase
                               ? EntryPlan{{}, Ms::zero(), standard_ttl_}
                               : EntryPlan{operation.entry, Ms::zero(), ttl, cluster_max_ttl()};
    return {std::nullopt, plan, now + plan.ttl()};
  }
  const bool keeps_expiry = operation.keeps_expiry && operation.action != Action::expire;
  const AmendmentWish wish{
      .changes_value = operation.action != Action::expire,
      .ttl = keeps_expiry ? std::nullopt : std::optional{ttl},
      .renewal = operation.renewal,
      .is_ordinary = is_set || !options_.replicated,
      .is_hash = operation.entry.is_hash,
      .added_tags = operation.action == Action::amend ? operation.entry.tags : Tags{},
      .added_tags_erased_at = std::max(seen.tag_erases.latest, seen.tag_erases.unknown_up_to),
      .is_no_counter = has_rule(operation.key) && !parse_decimal(seen.entry->value())};
  Amendment planned = plan_amendment(
      *seen.meta, seen.entry->attributes(), wish,
      {callers, options_.max_drift, self(), wall, now, first_ttl_at_.load(std::memory_order_relaxed)});
  if (planned.gets_first_ttl) first_ttl_at_.store(wall, std::memory_order_relaxed);
  return planned;
}

[[gnu::noinline]] Amendment StoreCore::plan_by_rule(const EntryPlan& wish, const KeyPast& past,
                                                    const Execution& how, TtlCap cap, WallMs wall) {
  const WallMs now = how.made_at ? how.made_at->ms() : clock_.now(wall);
  const AmendmentRules rules{cap, options_.max_drift, self(), wall, now};
  Amendment planned = past.rule == KeyRule::database
                          ? plan_database_set(wish, past, options_.key_rules.period, rules)
                          : plan_session_set(wish, past, options_.replicated, rules);
  if (!planned.as_of) planned.as_of = how.made_at;
  return planned;
}

/// The erase of a hash's last field leaves an emptied hash, which spares concurrent fields. Where no join is possible, it
/// competes like any tombstone. Beside a node of release 0.9, it is a plain tombstone.
Amendment StoreCore::plan_record(const Operation& operation, const Execution& how, const Sighting& seen,
                                 WallMs wall) {
  Amendment planned = plan_write(operation, seen, wall);
  if (seen.past) planned = plan_by_rule(planned.plan, *seen.past, how, cap(operation.max_ttl), wall);
  if (operation.action != Action::erase) return planned;
  const bool empties_hash = operation.entry.is_hash && seen.entry && seen.entry->is_hash() &&
                            seen.takes_lineage && !is_large(*seen.entry) && !planned.is_dropped &&
                            !has_old_members();
  // Only a tombstone with an even version is a logout.
  if (!planned.as_of && (seen.past || empties_hash)) planned.as_of = load_time_after(clock_.last());
  if (!empties_hash) return planned;
  const EntryOptions emptied{.tags = seen.entry->attributes().tags(), .is_absent = true, .is_hash = true};
  return plan_successor(*planned.as_of, *seen.meta, emptied,
                        {cap(operation.max_ttl), options_.max_drift, self(), wall, clock_.now(wall)});
}

/// Returns nullopt, and changes nothing, if the key has changed since it was seen.
std::optional<Decision> StoreCore::try_write(const Operation& operation, const Execution& how,
                                             const LookupKey& key, const Sighting& seen, WallMs wall) {
  std::optional<std::string> sum;
  if (operation.action == Action::increment && !(sum = sum_of(seen.entry.get(), operation.amount)))
    return Decision{.outcome = Outcome::declined, .entry = seen.entry, .meta = seen.meta};
  Amendment planned = plan_record(operation, how, seen, wall);
  if (how.slack && operation.action == Action::expire) {
    const Ms added = planned.expires - seen.meta->expires();
    const bool is_slight = added >= Ms::zero() && added < std::max(*how.slack, Ms{1});
    // A resync drops an old value unless the peer confirms exactly its version.
    const bool would_be_dropped = added > Ms::zero() && gc_floor_.is_pending_for(seen.meta->as_of);
    if (is_slight || would_be_dropped)
      return Decision{.outcome = Outcome::kept, .entry = seen.entry, .meta = seen.meta};
  }

  const bool deletes = operation.action == Action::erase || planned.is_dropped;
  const bool has_value = !deletes || Attributes{planned.plan.attributes()}.is_emptied_hash();
  const bool is_ordinary = !planned.as_of;
  Incoming record{.has_value = has_value, .key = key.key, .attributes = planned.plan.attributes()};
  if (operation.action != Action::erase)
    record.value = operation.action == Action::expire ? seen.entry->value() : sum ? *sum : operation.value;
  const std::string lineage = has_value && seen.takes_lineage
                                  ? plan_lineage(operation, seen, record.value, planned, wall)
                                  : std::string{};
  record.lineage = lineage;
  BlockRef block;
  if (has_value) block = make_block(key, record.value, planned.as_of.has_value(), record.attributes, lineage);
  Decision decision{.outcome = Outcome::written, .taken = deletes ? seen.entry : BlockRef{}};
  // The result has the value even if the store has no room for it.
  if (!deletes && !block) decision.entry = copy_entry(record);

  // A clear or tag erase of this node is stamped before it takes effect. This write must not come in between,
  // or it could outlive the entry that it was computed from.
  const auto put = [&](Shard& shard) -> std::optional<Stored> {
    const std::uint64_t tag_erases = erased_tags_.count();
    if (is_clearing_.load(std::memory_order_acquire)) return std::nullopt;
    if (!sight(shard, key, seen.entry.get(), clock_.now(wall)).is_same(seen)) return std::nullopt;
    // An erase of a tag may have come since the plan, and the pass may have been here already.
    const std::uint64_t before = seen.tag_erases.count;
    if ((seen.entry &&
         erased_tags_.may_be_erased_since(before, seen.entry->attributes(), seen.entry->as_of())) ||
        (planned.as_of &&
         erased_tags_.may_be_erased_since(before, Attributes{record.attributes}, *planned.as_of)))
      return std::nullopt;
    // A write of the key may have come and been forgotten since the plan.
    if (seen.past && !seen.past->held && planned.as_of && may_lack_keys() && gc_floor_.covers(*planned.as_of))
      return std::nullopt;
    if (planned.as_of) clock_.lift(*planned.as_of);
    const bool holds_load =
        operation.action == Action::expire && is_loaded(seen.meta->as_of, seen.meta->stamp.hlc);
    const Stamp stamp{clock_.tick_backdated(wall, planned.as_of.value_or(Hlc{}), holds_load), self()};
    if (how.stamp_by && stamp.hlc > *how.stamp_by) return std::nullopt;
    // Starts over if a clear or tag erase may have an earlier stamp than this write but not be applied yet.
    // Both set `is_clearing_` before they tick the clock, so the tick above makes the flag visible. A clear
    // cannot reset the flag while this shard is locked. A tag erase can, so the erase count is compared too.
    if (is_clearing_.load(std::memory_order_acquire) || erased_tags_.count() != tag_erases)
      return std::nullopt;
    const Hlc as_of = planned.as_of.value_or(stamp.hlc);
    Ms ttl = planned.plan.ttl();
    if (const TtlCap callers = cap(operation.max_ttl); is_ordinary && !callers.is_unlimited(ttl))
      ttl = callers.limited(std::max(planned.expires - as_of.ms(), Ms{1}));
    const Meta meta{key.hash, stamp, as_of, encode_ttl(as_of.ms(), ttl), deletes};
    Written written;
    const Stored stored = put_own(shard, meta, key, std::move(block), Provenance::written, written);
    if (decision.entry) decision.entry.get()->set_write(meta.as_of, stamp.hlc, meta.ttl_ms, 0);
    if (stored.block != nullptr) {
      shard.evictor().note_read(*stored.block);
      decision.entry = BlockRef::share(stored.block);
    }
    if (planned.is_dropped) session_sets_dropped_.fetch_add(1, std::memory_order_relaxed);
    decision.stamp = stamp;
    decision.meta = meta;
    decision.wake = written.wake;
    return stored;
  };
  if (commit(key, put)) return decision;
  if (!is_clearing_.load(std::memory_order_acquire)) return std::nullopt;
  const Lock clearing{clear_mutex_};
  return commit(key, put) ? std::optional{std::move(decision)} : std::nullopt;
}

}  // namespace geolru::crdt
