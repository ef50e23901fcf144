// demo/sim/checkers/checker.cpp – safety: what must hold after every step.
#include "demo/sim/checkers/checker.hpp"

#include <algorithm>
#include <format>
#include <utility>

#include "demo/sim/world/messages.hpp"
#include "gossip/core/stamps.hpp"

namespace geolru::sim {

namespace {

namespace limits = crdt::limits;

/// A link whose window is full may still be given a goodbye. A few seconds of heartbeats and digests would
/// exceed this bound.
constexpr std::size_t overfill_most = 1'024;
/// A shard with too many stubs forgets the oldest eighth of them.
constexpr std::size_t stubs_sifted_share = 8;
/// What a stub beyond `StoreOptions::stub_slots` is charged to the reserve.
constexpr std::size_t reserve_bytes_per_stub = 24;
/// The largest frame: records up to their target size, the same again for their metadata, and one value that
/// is not sent in chunks.
constexpr std::size_t frame_most =
    limits::records_frame_bytes_target * 2 + limits::whole_value_bytes_max + limits::key_bytes_max;

/// With each of the other nodes.
constexpr std::uint64_t catch_ups_per_second_max = 40;

std::string hex(Origin origin) { return std::format("{:04x}", std::to_underlying(origin) >> 48); }

std::string when(Hlc hlc) {
  const auto ms = hlc.ms().time_since_epoch().count() % 10'000'000;
  return std::to_string(ms) + '.' + std::to_string(hlc.raw & 0xffff);
}

}  // namespace

Checker::Checker(World& world, CheckerOptions options) : world_{world}, options_{std::move(options)} {
  if (options_.replay.empty()) options_.replay = "geolru-sim --seed " + std::to_string(options_.seed);
  world_.watch(*this);
}

void Checker::fail(const std::string& rule, NodeId node, const std::string& what) const {
  const double time = std::chrono::duration<double>{world_.now()}.count();
  throw Violation(
      rule, std::format("seed {}, at {:.6f} s, node {}, whose wall time is off by {} ms\n  {}\n  replay: {}",
                        options_.seed, time, world_.name(node), world_.wall_error(node).count(), what,
                        options_.replay));
}

std::string Checker::text(const Write& w) const {
  const std::string_view kind = w.is_clear() ? "clear" : w.deleted ? "erase" : "set";
  return std::format("{} #{} as of {} stamp {} by {}", kind, w.id, when(w.as_of), when(w.stamp.hlc),
                     hex(w.stamp.origin));
}

std::string Checker::describe(NodeId node, KeyHash key) const {
  auto& store = world_.store(node);
  const auto held = store.peek(key);
  if (!held) return "nothing";
  const bool serves = store.serves(*held, world_.wall(node));
  const std::string state = serves               ? "serves"
                            : held->block        ? "holds, not served"
                            : held->meta.deleted ? "erased"
                                                 : "stub";
  return state + ": as of " + when(held->meta.as_of) + " stamp " + when(held->meta.stamp.hlc) + " by " +
         hex(held->meta.stamp.origin);
}

void Checker::started(NodeId node) {
  if (views_.size() <= node) views_.resize(node + 1);
  views_[node] = NodeView{};
  views_[node].own.push_back(world_.store(node).self());
}

void Checker::wrote(NodeId node, const Write& write) {
  if (!is_checked(write.hash)) return;
  history_.add(write);
  if (world_.spec(node).store.key_rules.of(write.key) == crdt::KeyRule::database) rows_.insert(write.hash);
  note_clock_faults();
  check_true_time(node, write);
  views_[node].touched.push_back(write.hash);
}

void Checker::delivering(NodeId to, NodeId, const gossip::Received* received, const Frame&) {
  if (!received) return;
  if (const auto* chunk = std::get_if<gossip::ReceivedChunk>(received))
    views_[to].touched.push_back(chunk->wanted.hash);
  if (!is_one_of<gossip::ReceivedRecords, gossip::ReceivedFetched, gossip::ReceivedClaim,
                 gossip::ReceivedHandover>(*received))
    return;
  for (const crdt::Incoming& record : records_of(*received)) views_[to].touched.push_back(record.meta.hash);
}

void Checker::read(NodeId node, const std::string& key, const std::optional<std::string>& value) {
  if (!value || !is_checked(world_.hash(key))) return;
  const Write* write = history_.by_id(World::write_id(*value));
  if (!write) fail("a value that was never written", node, "key " + key + ": " + *value);
  if (write->key != key) fail("a value of another key", node, "key " + key + " serves " + text(*write));
  if (write->as_of.ms() + write->ttl <= world_.wall(node)) {
    fail("Bounded: served beyond its expiry", node, "key " + key + " serves " + text(*write));
  }
}

void Checker::stepped(NodeId node) {
  NodeView& view = views_[node];
  ++checks_;
  note_swept_rows(node);
  note_clock_faults();
  const crdt::StoreStats stats = world_.store(node).stats();
  check_evictions(node, view, stats);
  check_pace(node, view);
  // It looks at the wall time now and then, and may have come as far with that since.
  const WallMs clock_before = view.clock.ms() + std::chrono::floor<Ms>(world_.now() - view.clock_moved_at);
  check_clock(node, view);
  check_incarnation(node, view, clock_before);
  check_audits(node, view);
  if (world_.engine(node).stats().rejected_frames != 0) fail("Accepted", node, "it has rejected a message");
  std::sort(view.touched.begin(), view.touched.end());
  view.touched.erase(std::unique(view.touched.begin(), view.touched.end()), view.touched.end());
  for (KeyHash hash : view.touched) check_key(node, view, hash);
  // A clear, or its loss, affects every key. A rising watermark affects the keys whose writes it covers.
  const bool cleared = !view.touched.empty() && view.touched.front() == crdt::clear_hash;
  view.touched.clear();
  check_watermarks(node, view);
  check_bounds(node, stats);
  if (world_.now() - view.invariants_at >= options_.invariants_every) check_invariants(node, view);
  if (cleared || world_.now() - view.looked_at_everything >= options_.everything_every)
    check_all_keys(node, view);
}

/// No user calls the erases of the sweep after a partition, so they are learnt from the store that has made them.
void Checker::note_swept_rows(NodeId node) {
  for (const KeyHash row : rows_) {
    const crdt::Meta held = world_.store(node).peek(row).value_or(crdt::Outgoing{}).meta;
    if (!held.deleted || history_.find(row, held.version()) != nullptr) continue;
    const auto is_swept = [&](const Write& set) {
      return !set.deleted && crdt::load_time_after(set.as_of) == held.as_of;
    };
    if (history_.newest(row, is_swept) == nullptr && !history_.any_lost(row, is_swept))
      fail("Sweep: an erase could beat a later set", node, history_.name(row) + ' ' + describe(node, row));
    world_.report_write({.key = history_.name(row),
                         .hash = row,
                         .stamp = held.stamp,
                         .as_of = held.as_of,
                         .ttl = held.lifetime(),
                         .deleted = true,
                         .id = world_.next_write_id(),
                         .made_at = world_.now(),
                         .made_by = node});
  }
}

/// Of all nodes that run, also those that are paused: their faults last. That of a node that is down ended
/// with it.
void Checker::note_clock_faults() {
  for (const NodeId node : world_.members_up()) {
    const Ms tolerance = world_.store(node).options().max_drift / 2;
    if (std::chrono::abs(world_.wall_error(node)) > tolerance || waits_out_lead(node))
      clock_fault_ = world_.now();
  }
}

/// The limit of 10 s comes from docs/reference/guarantees.md, and not from the engine under test.
bool Checker::waits_out_lead(NodeId node) const {
  const Ms lead = world_.store(node).clock().ahead_of(world_.wall(node));
  return lead > world_.store(node).options().max_drift && lead <= 10s &&
         world_.engine(node).gauges().clock_is_wrong;
}

/// A node whose stamps lead its wall time by more than 2 × `max_drift` restarts or waits the lead out. So once
/// all wall times are correct to within `max_drift` / 2, a write beats every write made 3 × `max_drift`
/// before it.
void Checker::check_true_time(NodeId node, const Write& write) const {
  const Us grace = 3 * Us{world_.store(node).options().max_drift};
  const bool is_load = write.as_of != write.stamp.hlc;
  if (is_load || world_.now() - clock_fault_ <= grace) return;
  const Write* newest = history_.newest(write.hash);
  if (newest->version() <= write.version() || newest->made_at + grace >= write.made_at) return;
  fail("True time", node,
       std::format("{} is hidden by {}, which was made {} ms before", text(write), text(*newest),
                   (write.made_at - newest->made_at).count() / 1000));
}

/// Looked at before the clock that the step before left is forgotten: whatever had expired by then was there
/// to go.
void Checker::check_evictions(NodeId node, NodeView& view, const crdt::StoreStats& stats) {
  const std::uint64_t evicted = stats.evictions - std::exchange(view.evictions, stats.evictions);
  const std::uint64_t expired = stats.expirations - std::exchange(view.expirations, stats.expirations);
  const std::size_t live_before = std::exchange(view.live, stats.live);
  if (evicted == 0) return;
  // Larger stores look at samples. The step may have begun with one, and ended with less.
  crdt::Store& store = world_.store(node);
  const std::size_t live_most = std::max(live_before, stats.live + evicted + expired);
  if (store.shard_count() > 1 || live_most > crdt::limits::entries_exact) return;
  store.for_each([&](const crdt::Outgoing& held) {
    if (held.block && held.meta.expires() <= view.clock.ms())
      fail("Expired first", node,
           "a live value was evicted while one as of " + when(held.meta.as_of) + " had expired");
  });
}

/// Every retry has a pause, however quick the network: what ends as soon as it began is not begun again at
/// once.
void Checker::check_pace(NodeId node, NodeView& view) {
  const std::uint64_t begun = world_.engine(node).stats().catch_ups;
  if (world_.now() - view.pace_from >= 1s) {
    view.pace_from = world_.now();
    view.catch_ups_before = begun;
  } else if (begun - view.catch_ups_before > catch_ups_per_second_max * (world_.size() - 1)) {
    fail("Pace", node, std::format("it began {} catch-ups within a second", begun - view.catch_ups_before));
  }
}

void Checker::check_clock(NodeId node, NodeView& view) {
  auto& store = world_.store(node);
  const Hlc last = store.clock().last();
  // Within a step the wall time may have been slowed, after something was admitted by what it was before.
  const Ms lead = world_.wall_error(node);
  const WallMs wall = world_.true_wall() + std::max(lead, std::exchange(view.wall_lead, lead));
  const WallMs bound = std::max(wall + store.options().max_drift, view.clock.ms() + Ms{1});
  if (last.ms() > bound) {
    fail("Clock: lifted too far ahead", node,
         "from " + when(view.clock) + " to " + when(last) + ", wall clock " +
             when(Hlc::at(world_.wall(node))));
  }
  if (last != view.clock) view.clock_moved_at = world_.now();
  view.clock = last;
}

void Checker::check_incarnation(NodeId node, NodeView& view, WallMs clock_before) {
  const Origin self = world_.store(node).self();
  if (self == view.own.back()) return;
  view.own.push_back(self);
  const std::uint64_t from_nothing = world_.engine(node).stats().lives_from_nothing;
  if (std::exchange(view.lives_from_nothing, from_nothing) != from_nothing) {
    check_emptied(node, clock_before);
    // The node restarted empty after a wrong clock. An incarnation that starts for another reason keeps its
    // data.
    view = {.clock = view.clock,
            .wall_lead = view.wall_lead,
            .own = view.own,
            .repairs_expected = view.repairs_expected,
            .lives_from_nothing = from_nothing,
            .evictions = view.evictions,
            .expirations = view.expirations,
            .live = view.live};
  }
  write_off(std::nullopt);
}

/// A node may empty itself only if its hybrid clock was more than `max_drift` ahead of its wall time. The
/// check fails only at half that distance or less, where the restart was certainly wrong.
void Checker::check_emptied(NodeId node, WallMs clock_before) const {
  const Ms ahead = clock_before - world_.wall(node);
  if (ahead > world_.store(node).options().max_drift / 2) return;
  fail("Life: a node emptied itself for no reason", node,
       std::format("its hybrid clock was {} ms ahead of its wall time", ahead.count()));
}

/// An audit repair means that a watermark covered a write which the node did not hold. Only slots that the
/// test removed on purpose may cause one.
void Checker::check_audits(NodeId node, const NodeView& view) const {
  const std::uint64_t repairs = world_.engine(node).stats().audit_repairs;
  if (repairs > view.repairs_expected)
    fail("Audit", node, std::format("it found {} slots missing for no reason", repairs));
}

void Checker::check_watermarks(NodeId node, NodeView& view) {
  const gossip::Engine& engine = world_.engine(node);
  const std::uint64_t revision = engine.watermarks_revision();
  if (revision == view.revision) return;
  // A node that has begun anew counts from the beginning.
  if (revision < view.revision) {
    view.watermarks = {};
    view.revision = 0;
  }
  for (const auto& [origin, up_to] : engine.watermarks_since(view.revision)) {
    const Hlc after = crdt::find_stamp(view.watermarks, origin);
    if (up_to <= after) continue;
    history_.between(origin, after, up_to, [&](KeyHash key) { view.touched.push_back(key); });
    crdt::raise_stamp(view.watermarks, origin, up_to);
  }
  view.revision = revision;
  bool cleared = false;
  for (KeyHash hash : view.touched) {
    cleared |= hash == crdt::clear_hash;
    check_key(node, view, hash);
  }
  view.touched.clear();
  if (cleared) check_all_keys(node, view);
}

void Checker::check_key(NodeId node, NodeView& view, KeyHash hash) {
  if (!is_checked(hash)) return;
  auto& store = world_.store(node);
  const auto held = store.peek(hash);
  if (!held) return;
  const Version version = held->meta.version();
  const WallMs wall = world_.wall(node);
  Version& newest = view.newest[hash];
  if (!history_.contains(hash) && decided_.contains(hash)) return;
  if (!history_.find(hash, version)) {
    fail("a version that was never written", node, "as of " + when(held->meta.as_of));
  }
  history_.seen(hash, version);
  if (version > newest) {
    const Origin origin = held->meta.stamp.origin;
    const bool own = std::find(view.own.begin(), view.own.end(), origin) != view.own.end();
    if (!own && held->meta.stamp.hlc.ms() > wall + store.options().max_drift) {
      fail("Clock: admitted a stamp too far ahead", node,
           "key " + history_.name(hash) + ": " + describe(node, hash));
    }
    newest = version;
  }
  if (const auto lost = view.lost.find(hash); lost != view.lost.end()) {
    if (version < lost->second) return;
    view.lost.erase(lost);
  }
  if (!store.serves(*held, wall)) return;
  if (version < newest) {
    fail("No resurrection", node,
         "key " + history_.name(hash) + " " + describe(node, hash) + "; it held as of " + when(newest.as_of) +
             " by " + hex(newest.origin));
  }
  check_served(node, view, *held, wall);
}

void Checker::check_served(NodeId node, const NodeView& view, const crdt::Outgoing& held, WallMs wall) const {
  const KeyHash key = held.meta.hash;
  if (held.meta.expires() <= wall)
    fail("Bounded: served beyond its expiry", node, "key " + history_.name(key));
  const Write* newest = history_.newest(key);
  if (!newest || newest->version() <= held.meta.version()) return;
  const Hlc watermark = crdt::find_stamp(view.watermarks, newest->stamp.origin);
  if (newest->stamp.hlc > watermark) return;
  fail("No stale read below closed", node,
       "key " + history_.name(key) + " " + describe(node, key) + "; newest is " + text(*newest) +
           ", closed up to " + when(watermark));
}

void Checker::check_bounds(NodeId node, const crdt::StoreStats& stats) const {
  const auto& store = world_.store(node);
  const auto& options = store.options();
  const std::size_t shards = store.shard_count();
  const auto check = [&](const char* rule, std::uint64_t value, std::uint64_t limit) {
    if (value > limit) fail(rule, node, std::to_string(value));
  };
  if (options.capacity_entries != 0) check("Bounded: too many entries", stats.live, options.capacity_entries);
  if (stats.reserve_bytes > options.reserve_bytes) {
    fail("Bounded: the reserve exceeds its limit", node,
         std::format("{} of {}", stats.reserve_bytes, options.reserve_bytes));
  }
  const bool old_stubs_go = options.stub_age_min == Ms{0};
  // A shard forgets a part of its stubs at once. It takes these out of a few buckets with each call that
  // makes new ones, which are at most as many before it is through.
  const std::size_t stubs_max = options.stub_slots.value_or(0) + stats.reserve_bytes / reserve_bytes_per_stub;
  if (options.stub_slots && old_stubs_go)
    check("Bounded: too many stubs", stats.stubs, stubs_max + stubs_max / stubs_sifted_share + shards);
  if (old_stubs_go && stats.bytes > options.capacity_bytes) {
    fail("Bounded: too many bytes", node, std::format("{} of {}", stats.bytes, options.capacity_bytes));
  }
  const Network& network = world_.network();
  check("Bounded: a link was given more than its window", network.unsent_max(),
        limits::link_unsent_bytes_max + options_.unchunked_bytes);
  check("Bounded: a link was given more though its window was full", network.overfill_max(), overfill_most);
  check("Liveness: links were given up over which bytes came", network.false_timeouts(), 0);
  check("Bounded: a message keeps others waiting for long", network.frame_max(),
        frame_most + options_.unchunked_bytes);
}

void Checker::check_invariants(NodeId node, NodeView& view) {
  view.invariants_at = world_.now();
  if (const std::string_view wrong = world_.engine(node).check(); !wrong.empty())
    fail("Invariant", node, std::string{wrong});
}

void Checker::check_all_keys(NodeId node, NodeView& view) {
  view.looked_at_everything = world_.now();
  for (const KeyHash key : history_.keys()) check_key(node, view, key);
}

void Checker::check_everything() {
  for (const NodeId node : world_.members_up()) {
    check_all_keys(node, views_[node]);
    check_invariants(node, views_[node]);
  }
}

void Checker::expect_repair(NodeId node, const crdt::Meta& lost) {
  NodeView& view = views_[node];
  view.repairs_expected += 2 * (world_.size() - 1);
  view.lost.insert_or_assign(lost.hash, lost.version());
}

void Checker::crashing(NodeId node) {
  note_clock_faults();
  write_off(node);
}

/// Whether a node holds a write or what superseded it, or has forgotten that.
bool Checker::knows(NodeId node, const Write& write) const {
  if (world_.version_at(node, write.hash) >= write.version()) return true;
  const crdt::Stamps horizons = world_.store(node).gc_horizons();
  const crdt::Origin origin = write.stamp.origin;
  return std::max(crdt::find_stamp(horizons, origin), crdt::find_stamp(horizons, gossip::alias_of(origin))) >=
         write.stamp.hlc;
}

bool Checker::is_known(const Write& write, std::optional<NodeId> without) const {
  return std::ranges::any_of(world_.members_up(),
                             [&](NodeId node) { return node != without && knows(node, write); });
}

void Checker::write_off(std::optional<NodeId> without) {
  history_.write_off([&](const Write& write) { return is_known(write, without); });
}

}  // namespace geolru::sim
