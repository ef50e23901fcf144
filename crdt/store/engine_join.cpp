// crdt/store/engine_join.cpp – writes the successor of a counter or a hash that has met a concurrent record. See
// lineage/join.hpp.
#include <algorithm>

#include "crdt/lineage/join.hpp"
#include "crdt/store/engine_store.hpp"
#include "crdt/store/store_hold.hpp"

namespace geolru::crdt {
namespace {

/// Returns the attributes of a successor: those of the record whose TTL it has, and for a join, the tags of both.
/// Returns nullopt if an entry has no room for so many tags.
std::optional<EntryOptions> options_of_successor(const Successor& successor, const Incoming& winner,
                                                 const Incoming& loser) {
  const Incoming& source = successor.has_losers_ttl ? loser : winner;
  const Incoming& other = successor.has_losers_ttl ? winner : loser;
  EntryOptions options = options_of(Attributes{source.attributes}, source.meta.lifetime());
  options.is_absent = options.is_hash && successor.content.value.empty();
  if (successor.kind != Successor::Kind::join) return options;
  const auto add = [&](Tag tag) { return options.tags.add(tag); };
  return std::ranges::all_of(Attributes{other.attributes}.tags(), add) ? std::optional{options}
                                                                       : std::nullopt;
}

/// Returns the stub of a record. The stub keeps the lineage, which still tells of the key's last end.
Incoming without_value(const Incoming& record) { return {.meta = record.meta, .lineage = record.lineage}; }

}  // namespace

/// Returns the held record, with its value only if that can be trusted. The value may come from the reserve.
///
/// A restored value is withheld, because it may have been erased meanwhile. A peer's live value that descends from the
/// same creation rules that out. Another creation does not, because its member may have started empty.
Incoming EngineStore::trusted_record(const Shard& shard, const LookupKey& key, const Known& known,
                                     const Incoming& came, WallMs now) const {
  const Meta meta = shard.meta_of(key, known);
  const Block* const value = shard.value_of(key.place, known);
  const Incoming record = as_incoming(meta, value);
  const bool is_trusted =
      shard.is_valid(meta, value, now) && !gc_floor_.is_pending_for(meta.as_of) &&
      (!shard.withholds(meta.as_of) || (came.has_value && have_same_birth(record.lineage, came.lineage)));
  return is_trusted ? record : without_value(record);
}

/// Called when a peer's record meets the held record. Writes their successor, unless the winner needs none.
[[gnu::noinline]] std::optional<StoreCore::Stored> EngineStore::put_successor(Shard& shard,
                                                                              const Meeting& meeting,
                                                                              Applied& applied) {
  const auto& [key, known, in, is_servable, wins, provenance, wall, now] = meeting;
  const Incoming came = is_servable ? in : without_value(in);
  const Incoming held = known ? trusted_record(shard, key, known, came, now) : Incoming{};
  const Incoming &winner = wins ? came : held, &loser = wins ? held : came;
  if (!winner.has_value || winner.lineage.empty() || (loser.has_value && loser.key != winner.key))
    return std::nullopt;
  const Hlc group_erased =
      std::max(shard.cleared().as_of, erased_tags_.erased_at(Attributes{winner.attributes}.tags()));
  const std::optional<Successor> successor =
      successor_of(winner, loser, group_erased, plain_record_rules(), now);
  if (!successor) return std::nullopt;
  // Until the snapshot is confirmed, peers would get the successor without its value, and lose their own copy. A
  // successor that only notes an earlier erase is not worth that.
  if (successor->kind == Successor::Kind::reminder && shard.withholds(winner.meta.as_of)) return std::nullopt;

  Meta meta{.hash = key.hash, .as_of = load_time_after(winner.meta.as_of)};
  BlockRef block;
  if (successor->kind == Successor::Kind::erase) {
    meta = {.hash = key.hash,
            .as_of = {(winner.meta.as_of.raw | 1) + 1},
            .ttl_ms = encode_ttl(standard_ttl_),
            .deleted = true};
  } else {
    const auto& [value, lineage] = successor->content;
    const Incoming& source = successor->has_losers_ttl ? loser : winner;
    const std::optional<EntryOptions> options = options_of_successor(*successor, winner, loser);
    if (!options || !may_fit(winner.key.size(), value.size() + lineage.size() + Attributes::bytes_max))
      return std::nullopt;
    const EntryPlan plan =
        plan_successor(meta.as_of, source.meta, *options, {cap(), options_.max_drift, self(), wall, now})
            .plan;
    meta.ttl_ms = encode_ttl(meta.as_of.ms(), plan.ttl());
    meta.deleted = options->is_absent;
    block = BlockRef{Block::make(*arena_, winner.key, value, true, plan.attributes(), lineage)};
  }
  clock_.lift(meta.as_of);
  meta.stamp = {clock_.tick_backdated(wall, meta.as_of, false), self()};
  applied = successor->kind >= Successor::Kind::reminder ? Applied::joined : Applied::outbid;
  const OnBehalf on_behalf;  // Listeners must hear of the peer's change.
  Written written;
  return put_own(shard, meta, key, std::move(block), hides_replicas_ ? provenance : Provenance::written,
                 written, applied == Applied::joined ? Streams::relays : Streams::writers);
}

}  // namespace geolru::crdt
