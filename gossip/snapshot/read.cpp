// gossip/snapshot/read.cpp – checks that a snapshot suits a store, and merges its records in one pass.
#include <algorithm>
#include <array>
#include <limits>
#include <memory>
#include <tuple>
#include <utility>
#include <vector>

#include "crdt/lineage/encoding.hpp"
#include "gossip/snapshot/blocks.hpp"

namespace geolru::gossip::snapshot {
namespace {

/// Number of records whose memory is prefetched together.
constexpr std::size_t restored_together = 16;

template <typename... Parts>
[[noreturn]] void reject_snapshot(const Parts&... parts) {
  throw UnusableFileError{EscapedLogText{parts...}.text()};
}

Stamps take_stamps(FileBlockReader& in, Hlc closed) {
  Stamps stamps;
  for (auto left = in.take<std::uint32_t>(); left != 0; --left) {
    const Origin origin = take_origin(in);
    in.require(stamps.empty() || stamps.back().first < origin, "the origins are not sorted");
    stamps.emplace_back(origin, Hlc{in.take<std::uint64_t>()});
    in.require(stamps.back().second.ms() <= closed.ms() + limits::max_drift_limit,
               "a stamp is later than the close");
  }
  return stamps;
}

/// Returns true if the snapshot is of a node of a cluster.
bool check_settings(FileBlockReader& in, std::string_view cluster, const crdt::StoreOptions& options,
                    const RestartOptions& restart) {
  const std::string_view saved_cluster = take_name(in);
  if (saved_cluster != cluster)
    reject_snapshot("it is of another cluster: ", Quoted{saved_cluster}, " there, ", Quoted{cluster},
                    " here");
  // No peer can confirm the values of a local cache.
  const bool was_replicated = in.take<std::uint8_t>() != 0;
  if (was_replicated ? !options.replicated : options.replicated && !restart.takes_local) {
    reject_snapshot(options.replicated
                        ? EscapedLogText{"it is of a local cache, and this cache is a node of a cluster"}
                        : EscapedLogText{"it is of a node of a cluster, and this cache is local"});
  }
  if (in.version() < 3) std::ignore = in.take<std::uint32_t>();  // The node's `max_ttl`.
  const Ms max_drift{in.take<std::uint32_t>()};
  // Nodes with another max_drift refuse to link, so the saved node has missed the writes of today's cluster.
  if (was_replicated && max_drift != options.max_drift)
    reject_snapshot("it has another max_drift: ", max_drift, " there, ", options.max_drift, " here");
  return was_replicated;
}

/// Kept values outlast the default `snapshot_max_age`, for as long as a logout beats the saves that it has missed.
void check_age(const Restored& restored, const RestartOptions& restart, Ms reach, bool keeps_any) {
  const bool may_miss_logouts = restart.serves_unconfirmed && !restored.state.awaited.empty();
  const bool spares_kept = keeps_any && restart.max_age == RestartOptions{}.max_age && !may_miss_logouts;
  const Ms limit = std::max(restart.max_age, spares_kept ? reach / 16 : Ms{0});
  if (restored.age <= limit) return;
  reject_snapshot(
      "it is too old: it was written ", restored.age, " ago, and snapshot_max_age is ", restart.max_age,
      limit == restart.max_age ? EscapedLogText{} : EscapedLogText{" (", limit, " for kept_keys)"});
}

SavedState take_state(FileBlockReader& in) {
  SavedState state;
  state.identity = in.take<std::uint64_t>();
  state.share = {.owners = in.take<std::uint64_t>(), .up_to = Hlc{in.take<std::uint64_t>()}};
  state.closed = Hlc{in.take<std::uint64_t>()};
  state.down_since = take_time(in);
  if (const WallMs since = take_time(in); since != WallMs{}) state.witness_since = since;
  const auto confirmed = in.take<std::uint8_t>();
  state.was_confirmed = confirmed != 0;
  state.holds_all = confirmed == 2 || confirmed == 4;
  state.has_outrun_peer = confirmed >= 3;
  if (in.version() >= 2) {
    state.doubted_up_to = Hlc{in.take<std::uint64_t>()};
    in.require(state.doubted_up_to <= state.closed, "a stamp is later than the close");
    state.last_down_since = take_time(in);
    const auto doubts = in.take<std::uint8_t>();
    state.continues_downtime = (doubts & 1) != 0;
    state.has_outrun_peer = state.has_outrun_peer || (doubts & 2) != 0;
    state.knew_old_node = (doubts & 4) != 0;
  } else {
    state.doubted_up_to = state.was_confirmed ? Hlc{} : state.closed;
    state.last_down_since = state.down_since;
  }
  if (in.version() < 3) state.knew_old_node = true;
  state.awaited = take_origins(in);
  in.require(std::ranges::is_sorted(state.awaited), "the origins are not sorted");
  state.included = take_origins(in);
  state.watermarks = take_stamps(in, state.closed);
  return state;
}

/// Chooses the most recently used values that fit into a store. It errs on the side of too many, since the
/// store evicts the excess by the restored order of use. A late snapshot yields only kept values.
class RestoreSelection {
 public:
  RestoreSelection(FileBlockReader& in, const crdt::EngineStore& store, bool is_late)
      : rules_{store.options().key_rules}, is_late_{is_late} {
    std::uint64_t bytes = store.unused_bytes();
    std::uint64_t entries = store.options().capacity_entries != 0 ? store.options().capacity_entries : any;
    for (auto left = in.take<std::uint32_t>(); left != 0; --left) {
      const AgeClass each{in.take<std::uint32_t>(), in.take<std::uint64_t>(), in.take<std::uint64_t>()};
      in.require(each.values != 0 && each.bytes >> 48 == 0, "a class of ages is impossible");
      values_ += each.values;
      if (last_quota_ != any) continue;
      if (bytes > store.options().capacity_bytes / 3 * 2) recent_age_ = each.age_max;
      const std::uint64_t bytes_each = each.bytes / each.values + crdt::Block::footprint(0);
      const std::uint64_t fitting = std::min({each.values, entries, bytes / bytes_each});
      bytes -= fitting * bytes_each;
      entries -= fitting;
      if (fitting == each.values) {
        all_below_ = std::uint64_t{each.age_max} + 1;
      } else {
        last_age_max_ = each.age_max;
        last_quota_ = fitting;
      }
    }
  }

  /// Returns whether to restore the next value, which has this age.
  [[nodiscard]] bool takes(std::string_view key, std::uint32_t age) {
    // A row may have changed in the database while no member was running to take its erase.
    if (is_late_) return rules_.keeps(key) && rules_.of(key) != crdt::KeyRule::database;
    if (takes_all() || age < all_below_) return true;
    if (age > last_age_max_ || last_quota_ == 0) return rules_.keeps(key);
    --last_quota_;
    return true;
  }
  [[nodiscard]] bool takes_all() const { return !is_late_ && last_quota_ == any; }
  [[nodiscard]] std::uint64_t values() const { return values_; }
  /// Returns the age up to which the values fill a third of the store.
  [[nodiscard]] std::uint32_t recent_age() const { return recent_age_; }

 private:
  static constexpr std::uint64_t any = std::numeric_limits<std::uint64_t>::max();

  const crdt::KeyRules& rules_;
  bool is_late_;
  std::uint64_t values_ = 0;
  std::uint32_t recent_age_ = 0;
  std::uint64_t all_below_ = 0;     // All values below this age fit.
  std::uint32_t last_age_max_ = 0;  // The end of the class that fits in part.
  std::uint64_t last_quota_ = any;  // Number of values of that class that still fit; `any` if all classes do.
};

/// What a snapshot says of the writes that its node had forgotten.
struct SavedHorizons {
  Stamps gc;
  /// Nullopt unless the node had the reader's lists of keys. The marks of the records do not hold then either.
  std::optional<Stamps> kept = std::nullopt;
};

SavedHorizons take_horizons(FileBlockReader& in, const crdt::KeyRules& lists, Hlc closed) {
  SavedHorizons horizons{.gc = take_stamps(in, closed)};
  if (in.version() < 3) return horizons;
  Stamps kept = take_stamps(in, closed);
  if (in.take<std::uint64_t>() == lists.fingerprint()) horizons.kept = std::move(kept);
  return horizons;
}

struct SavedRecord {
  crdt::Incoming incoming;
  crdt::SavedUse use;
};

SavedRecord take_record(FileBlockReader& in, const crdt::EngineStore& store, Hlc closed, bool takes_mark) {
  SavedRecord record;
  crdt::Incoming& to = record.incoming;
  const auto flags = in.take<std::uint8_t>();
  to.has_value = (flags & flag::has_value) != 0;
  to.meta.deleted = (flags & flag::is_deleted) != 0;
  to.meta.is_ordinary = takes_mark && (flags & flag::is_ordinary) != 0;
  to.meta.stamp.origin = take_origin(in);
  to.meta.stamp.hlc = Hlc{in.take<std::uint64_t>()};
  to.meta.as_of = (flags & flag::is_backdated) != 0 ? Hlc{in.take<std::uint64_t>()} : to.meta.stamp.hlc;
  to.meta.ttl_ms = in.take<std::uint32_t>();
  if (in.version() < 3) to.meta.ttl_ms = std::min(to.meta.ttl_ms, crdt::encode_ttl(crdt::exact_ttl_max));
  in.require(flags <= flag::all, "a record has unknown flags");
  in.require(to.meta.as_of <= to.meta.stamp.hlc && to.meta.stamp.hlc <= closed,
             "a record has impossible times");
  if (!to.has_value) {
    to.meta.hash = crdt::KeyHash{in.take<std::uint64_t>()};
    return record;
  }
  record.use = {.age = in.take<std::uint32_t>(), .was_read = (flags & flag::was_read) != 0};
  const std::size_t key_size = in.take<std::uint16_t>();
  const std::size_t value_size = in.take<std::uint32_t>();
  const std::size_t attributes_size = in.take<std::uint8_t>();
  in.require(key_size <= limits::key_bytes_max && value_size <= limits::value_bytes_max,
             "a key or value is too long");
  to.key = in.take_bytes(key_size);
  to.value = in.take_bytes(value_size);
  to.attributes = in.take_bytes(attributes_size);
  in.require(to.attributes.empty() || crdt::are_valid_attributes(to.attributes, value_size),
             "a record has invalid attributes");
  in.require(to.meta.deleted == crdt::Attributes{to.attributes}.is_emptied_hash(),
             "a record has unknown flags");
  if ((flags & flag::has_lineage) != 0) {
    to.lineage = in.take_bytes(in.take<std::uint32_t>());
    in.require(crdt::is_valid_lineage(to.lineage, to.value, crdt::Attributes{to.attributes}.is_hash()),
               "a record has an invalid lineage");
  }
  to.meta.hash = store.hash(to.key);
  return record;
}

/// Files of releases up to 0.9 raise the GC horizon of a flush's writer to that flush. A stub with the stamp zero then has
/// the true horizon in place of its hash.
void correct_gc_horizon(Stamps& gc_horizons, const crdt::Meta& stub) {
  for (auto& [origin, at] : gc_horizons)
    if (origin == stub.stamp.origin) at = std::min(at, Hlc{std::to_underlying(stub.hash)});
  std::erase_if(gc_horizons, [](const auto& row) { return row.second.is_zero(); });
}

void restore_block(FileBlockReader& in, crdt::EngineStore& store, RestoreSelection& selection,
                   SavedHorizons& horizons, Hlc closed, bool was_replicated, WallMs now) {
  std::array<SavedRecord, restored_together> records;
  std::array<crdt::KeyHash, restored_together> hashes;
  while (in.has_more()) {
    std::size_t count = 0;
    while (count < records.size() && in.has_more()) {
      SavedRecord& record = records[count] = take_record(in, store, closed, horizons.kept.has_value());
      crdt::Incoming& incoming = record.incoming;
      if (incoming.meta.stamp.hlc.is_zero()) {
        correct_gc_horizon(horizons.gc, incoming.meta);
        continue;
      }
      // A local cache does not restamp its far entries while it runs.
      if (!was_replicated && incoming.meta.stamp.hlc.ms() + store.options().cap().span() / 2 < now)
        incoming.meta.stamp = {store.clock().tick(now), store.self()};
      // A skipped value leaves a stub, because the watermarks claim that this node knows its version.
      if (incoming.has_value &&
          (incoming.meta.expires() <= now || !selection.takes(incoming.key, record.use.age))) {
        incoming.meta.is_ordinary = !store.options().key_rules.keeps(incoming.key);
        incoming = {.meta = incoming.meta};
      }
      if (incoming.has_value || store.options().replicated) hashes[count++] = incoming.meta.hash;
    }
    store.prepare_writes(std::span{hashes}.first(count));
    for (const SavedRecord& record : std::span{records}.first(count)) {
      const auto admitted = store.clock().admit(record.incoming.meta.stamp.hlc, now);
      const bool is_taken =
          admitted && store.restore(record.incoming, *admitted, record.use, now) != crdt::Applied::refused;
      if (!is_taken) reject_snapshot("it has the writes of more nodes than this cache can tell apart");
    }
  }
}

Restored restore_all(crdt::EngineStore& store, std::string_view cluster, const RestartOptions& restart,
                     WallMs now, const Source& source) {
  FileBlockReader in{source};
  in.require(in.next_block(), "the header is missing");
  const bool was_replicated = check_settings(in, cluster, store.options(), restart);
  const Ms age = now - take_time(in);
  Restored restored{.state = take_state(in), .age = std::max(age, Ms{0})};
  const Hlc closed = restored.state.closed;
  const crdt::StoreOptions& options = store.options();
  check_age(restored, restart, options.cap().reach(), store.keeps_any() || options.key_rules.keeps_sessions);
  restored.is_late = age > restart.max_age;
  // That peer would resync, and drop all the values that a late snapshot skips.
  if (restored.is_late && restored.state.has_outrun_peer)
    reject_snapshot("it is too old: snapshot_max_age has passed, and a cut had outlasted the reserve");
  if (!store.clock().admit(closed, now)) {
    reject_snapshot("it is from the future: its last stamp is ", closed.ms() - now,
                    " ahead of the clock; check the time synchronisation of this host");
  }
  SavedHorizons horizons = take_horizons(in, options.key_rules, closed);
  RestoreSelection selection{in, store, restored.is_late};
  in.require(!in.has_more(), "the header is too long");
  restored.values_saved = selection.values();
  restored.state.holds_all = restored.state.holds_all && selection.takes_all();
  if (restored.is_late) restored.state.share = {};  // The neighbours must offer the skipped values again.
  if (store.options().replicated) {
    // If the stubs do not all fit, those that the watermarks cover must be forgotten first. No peer is known
    // to have acknowledged any, so they may use the reserve, as they did before the close.
    store.keep_uncovered(std::make_shared<Stamps>(restored.state.watermarks));
    store.keep_unacknowledged(std::make_shared<Stamps>());
    if (selection.takes_all()) store.allow_restored_excess();
  }
  while (in.next_block()) restore_block(in, store, selection, horizons, closed, was_replicated, now);
  // Without a list, only the records tell whether the snapshot has kept values.
  check_age(restored, restart, options.cap().reach(), store.keeps_any());
  // The neighbours may take that long to return with their own snapshots.
  store.end_restore(selection.recent_age(), now + restart.max_age);
  if (!horizons.gc.empty()) store.adopt_gc_horizons(horizons.gc, horizons.kept.value_or(horizons.gc));
  return restored;
}

}  // namespace

Restored read(crdt::EngineStore& store, std::string_view cluster, const RestartOptions& restart, WallMs now,
              const Source& source) {
  try {
    return restore_all(store, cluster, restart, now, source);
  } catch (...) {
    store.begin_from_nothing(store.self(), now);
    throw;
  }
}

}  // namespace geolru::gossip::snapshot
