// demo/sim/scenarios/cluster.cpp – see cluster.hpp.
#include "demo/sim/scenarios/cluster.hpp"

#include <format>

namespace geolru::sim {

WorldOptions world_options(const Faults& f) {
  WorldOptions options;
  options.seed = f.seed;
  for (unsigned i = 0; i < f.regions; ++i) options.regions.push_back("r" + std::to_string(i));
  options.network.one_way.assign(f.regions, std::vector<Us>(f.regions, f.delay_far));
  for (unsigned i = 0; i < f.regions; ++i) options.network.one_way[i][i] = f.delay_near;
  options.network.jitter_per_mille = f.jitter_per_mille;
  options.network.bytes_per_s = f.bytes_per_s;
  options.network.line_bytes_per_s = f.line_bytes_per_s;
  options.network.buffer_bytes = f.buffer_bytes;
  options.gossip_interval = f.gossip_interval;
  options.wake_lateness = f.wake_lateness;
  options.resolve_fails = f.resolve_fails;
  options.fetches = f.fetches;
  options.reach = f.reach;
  options.copies = f.copies;
  // Short enough that some snapshots are too old, or never confirmed.
  if (!f.has_lists) options.restart.max_age = Ms{40'000};
  return options;
}

NodeSpec node_spec(const Faults& f, unsigned i) {
  NodeSpec spec;
  spec.name = f.same_names ? "node" : "n" + std::to_string(i);
  spec.region = "r" + std::to_string(i % f.regions);
  spec.address = "10.0." + std::to_string(i % f.regions) + '.' + std::to_string(i + 1) + ":7400";
  spec.dialable = i + f.dial_only < f.nodes;
  if (f.identities) spec.identity = crdt::hash_content(spec.name);
  if (f.by_name) spec.advertise = "host" + std::to_string(i) + ":7400";
  spec.seeds = {f.balancer ? balancer_address : "all:7400"};
  const Capacity& capacity = f.capacities[i % f.capacities.size()];
  spec.store = tiny_store(capacity.entries, capacity.stubs);
  const bool is_small = f.large_values != 0 && i % 2 == 1;
  spec.store.capacity_bytes = is_small ? Faults::small_capacity_bytes : f.capacity_bytes;
  spec.store.shards = f.shards;
  if (f.are_rings_short) spec.store.ring_events = crdt::limits::ring_events_min;
  if (f.is_tag_table_small) spec.store.tag_rows = 3;
  spec.store.stub_age_min = f.stub_age_min;
  spec.store.reserve_bytes = f.reserve_bytes;
  spec.store.max_ttl = f.deploys != 0 && f.begins_long ? f.long_ttl : f.max_ttl;
  if (f.is_retention_short) spec.store.retained_for = std::max(f.max_ttl, f.long_ttl);
  spec.store.max_drift = f.max_drift;
  if (f.zones != 0) spec.zone = 'z' + std::to_string(i / f.regions % f.zones);
  if (f.has_lists) spec.store.key_rules = ListUsers::lists();
  spec.saves_snapshots = i < f.snapshots;
  return spec;
}

namespace {

/// A link of which nothing comes is given up within this.
constexpr Us links_last = 12s;

bool has_wide_links(const Faults& f) { return f.bytes_per_s == 0 && f.buffer_bytes >= 64 * 1024; }

/// Nothing waits long for its turn on a link.
bool is_wide(const Faults& f) { return has_wide_links(f) && f.large_values + f.slow_readers == 0; }

/// Nodes of a region hear each other at once, or learn at once that they do not.
bool is_prompt(const Faults& f) {
  const bool is_near = f.delay_near <= 10ms && f.wake_lateness <= 10ms && f.jitter_per_mille <= 1'000;
  const bool holds_much = f.bytes_per_s == 0 && f.buffer_bytes >= 100'000 && f.link_bytes == 0;
  return is_near && holds_much &&
         f.link_cuts + f.one_way_cuts + f.pauses + f.slow_readers + f.freezes + f.detours + f.floods +
                 f.large_values + f.dial_only ==
             0;
}

}  // namespace

Cluster::Cluster(const Faults& faults, std::ostream* out)
    : faults_{faults},
      walls_{world_, checker_, is_wide(faults)},
      leases_{world_, checker_, faults.copies, is_prompt(faults)},
      transcript_{world_, out} {
  world_.lose_records(faults.records_lost);
  for (NodeSpec& spec : node_specs(faults)) world_.add(std::move(spec));
  for (NodeId node = 0; node < world_.size_with_followers(); ++node) world_.start(node);
}

void Cluster::run_for(Us time) {
  world_.is_source_down = false;
  nemesis_.run();
  users_.run();
  bystanders_.run();
  follower_users_.run();
  if (faults_.has_lists) list_users_.run();
  world_.pass(time);
  world_.is_source_down = true;
  users_.stop();
  bystanders_.stop();
  follower_users_.stop();
  list_users_.stop();
}

void Cluster::heal() {
  nemesis_.heal();
  healed_at_ = world_.now();
}

bool Cluster::agrees_within(Us time) {
  const Us deadline = world_.now() + time;
  while (true) {
    const auto why = checker_.disagreement();
    // An outlier whose clock comes to agree sends what it held back: only one that never does stays excused.
    if (!why && (!checker_.is_any_outvoted() || world_.now() >= deadline)) {
      agreed_after_ = world_.now() - healed_at_;
      disagreement_.clear();
      world_.network().set_link_bytes(0);
      return true;
    }
    disagreement_ = why.value_or("a node is outvoted");
    if (world_.now() >= deadline) return false;
    world_.events().run_until(std::min(deadline, world_.now() + 100ms));
  }
}

void Cluster::falls_quiet_for(Us time) {
  // A slow link can hold a minute of large values, and repairs go on until those have arrived.
  const std::uint64_t windows_max = faults_.bytes_per_s != 0 ? 48 : 12;
  const auto count = [&] {
    const gossip::EngineStats stats = world_.total_stats();
    return stats.values_out_by_anti_entropy + stats.resyncs;
  };
  for (std::uint64_t before = count(), window = 0; window < windows_max; ++window) {
    world_.pass(time);
    const std::uint64_t after = count();
    if (after == before) return;
    before = after;
  }
  checker_.fail("Quiet", 0, "nodes that agree go on sending values by anti-entropy, or resync");
}

void Cluster::ends_calls_within(Us time) {
  for (NodeId node = 0; node < world_.size(); ++node) {
    if (!world_.await(time, 1s, [&] { return !world_.up(node) || !world_.process(node).has_calls(); }))
      checker_.fail("Kept", node, "a call has not ended");
  }
}

std::vector<NodeId> Cluster::quarantined() {
  std::vector<NodeId> nodes = world_.members_up();
  std::erase_if(nodes, [this](NodeId node) { return !world_.engine(node).gauges().clock_is_wrong; });
  return nodes;
}

/// Slots that audits look at, and will for as long as that, and that somebody else holds as well. A node that
/// is outvoted neither audits nor is audited.
std::vector<Cluster::Loss> Cluster::slots_to_lose(Us time) {
  const Hlc gc_horizon = world_.highest_gc_horizon();
  std::vector<Loss> losses;
  std::vector<NodeId> auditors = world_.members_up();
  std::erase_if(auditors, [this](NodeId node) { return checker_.is_outvoted(node); });
  for (const NodeId node : auditors) {
    // All nodes may have kept a clock that is ahead, by which their slots expire.
    const WallMs until = std::max(world_.true_wall(), world_.wall(node)) + std::chrono::ceil<Ms>(time);
    world_.store(node).for_each([&](const crdt::Outgoing& slot) {
      const bool is_covered =
          slot.meta.stamp.hlc <= crdt::find_stamp(world_.engine(node).watermarks(), slot.meta.stamp.origin);
      if (is_covered && slot.meta.as_of > gc_horizon && slot.meta.as_of.ms() + faults_.max_ttl > until)
        losses.push_back({node, slot});
    });
  }
  std::erase_if(losses, [&](const Loss& loss) {
    return std::ranges::none_of(auditors, [&](NodeId node) {
      return node != loss.node && world_.version_at(node, loss.slot.meta.hash) == loss.slot.meta.version();
    });
  });
  return losses;
}

void Cluster::loses_and_repairs(unsigned slots) {
  // An audit takes two rounds of gossip to make sure, and any one may meet a peer that cannot compare just
  // now.
  const Us timeout = Us{faults_.gossip_interval} * 600;
  Random random{faults_.seed};
  // Audits skip the slots below a GC horizon, and horizons rise until the last stubs have aged and been acknowledged.
  if (slots != 0) world_.pass(faults_.stub_age_min + 20s);
  // A member with few stubs may have forgotten all earlier writes.
  if (slots != 0 && slots_to_lose(timeout * 2).empty()) {
    world_.set(0, "lock:audited", faults_.max_ttl);
    world_.pass(5s);
  }
  for (unsigned i = 0; i < slots; ++i) {
    const auto losses = slots_to_lose(timeout * 2);
    if (losses.empty()) return;
    const Loss& loss = losses[random.below(losses.size())];
    const crdt::Meta& lost = loss.slot.meta;
    world_.happened(world_.name(loss.node) + " loses a slot");
    checker_.expect_repair(loss.node, lost);
    world_.lose_slot(loss.node, lost.hash);
    const auto is_back = [&] { return world_.version_at(loss.node, lost.hash) >= lost.version(); };
    if (!world_.await(timeout, 1s, is_back) && lost.as_of > world_.highest_gc_horizon())
      checker_.fail("Audit", loss.node, "a slot that was lost is not found");
    slots_repaired_ += is_back() ? 1 : 0;
    // A GC horizon has passed the version meanwhile, but perhaps not the later stamp of a backdated record. No audit
    // can then tell the loss from forgetting, so a new write takes the record's place.
    if (!is_back() && lost.as_of != lost.stamp.hlc)
      world_.erase(loss.node, checker_.history().name(lost.hash));
  }
}

void Cluster::writes_in_real_time() {
  // Skip the check if a node has few stubs and no reserve, because it must resync again and again, or if two
  // regions cannot be dialled, because they exchange writes only by anti-entropy.
  const bool have_enough_stubs =
      faults_.reserve_bytes >= 100'000 ||
      std::ranges::all_of(faults_.capacities, [](const Capacity& each) { return each.stubs >= 100; });
  const bool are_dialable = faults_.nodes - faults_.dial_only >= faults_.regions;
  if (!has_wide_links(faults_) || !have_enough_stubs || !are_dialable ||
      faults_.gossip_interval < Ms{1'000} || checker_.is_any_outvoted())
    return;
  // Into the region of a node that cannot be dialled, by the member there that takes writes in, and on to
  // that node.
  constexpr int hops = 3;
  const Us soon = hops * (faults_.way() + faults_.wake_lateness + 20ms);
  for (NodeId from = 0; from < world_.size(); ++from) {
    if (!world_.up(from)) continue;
    const std::string key = "soon" + std::to_string(from);
    const Stamp made = world_.set(from, key, faults_.max_ttl);
    const auto holds = [&](NodeId node) {
      const auto held = world_.store(node).peek(world_.hash(key));
      return held && held->meta.stamp.hlc >= made.hlc;
    };
    // A node without room for stubs may forget the write in this time, but only after it was seen to hold it.
    std::vector<bool> has_held(world_.size());
    for (const Us end = world_.now() + soon; world_.now() < end;) {
      world_.pass(std::min(end - world_.now(), Us{10ms}));
      for (const NodeId to : world_.members_up()) has_held[to] = has_held[to] || holds(to);
    }
    ++writes_timed_;
    for (const NodeId to : world_.members_up()) {
      const bool has_forgotten =
          has_held[to] && crdt::find_stamp(world_.store(to).gc_horizons(), made.origin) >= made.hlc;
      if (!holds(to) && !has_forgotten)
        checker_.fail(
            "Real time", to,
            std::format("a write of {} is not there after {} ms", world_.name(from), soon.count() / 1'000));
    }
  }
}

void Cluster::loads_in_stampedes() {
  if (faults_.wake_lateness > 10ms || faults_.dial_only != 0) return;
  // Members can also agree while a backlog of expired values is still on its way.
  const auto is_in_step = [this](NodeId node) {
    return std::ranges::all_of(world_.members_up(), [&](NodeId other) {
      const Hlc watermark = crdt::find_stamp(world_.engine(node).watermarks(), world_.store(other).self());
      return world_.wall(other) - watermark.ms() < 3s;
    });
  };
  if (!std::ranges::all_of(world_.members_up(), is_in_step)) return;
  // The lease check assumes delays of at most 20 ms. If one value takes longer, the link's limit is lifted.
  // On other links, it is lifted only until a backlog has drained.
  const bool is_narrow = faults_.bytes_per_s != 0 && faults_.value_bytes_max > faults_.bytes_per_s / 50;
  const Us in_flight = world_.network().set_rate(0);
  const bool has_backlog = in_flight > 2 * faults_.delay_far + 20ms;
  if (is_narrow || has_backlog) world_.pass(in_flight + 5s);
  if (!is_narrow) world_.network().set_rate(faults_.bytes_per_s);
  leases_.expect_promptness(true);
  world_.is_source_down = false;
  for (int round = 0; round < 3; ++round) {
    const LoadCall load{
        .keys = {"stampede" + std::to_string(round)},
        .options = {.ttl = faults_.max_ttl},
        .loader = [this](const std::string&) { return Loaded{World::value(world_.next_write_id(), 0, {})}; },
        .takes = 400ms,
        .throws = round == 0};
    for (const NodeId node : world_.members_up()) get_or_load(world_, node, load);
    world_.pass(300ms);
  }
  ends_calls_within(30s);
  world_.is_source_down = true;
  world_.network().set_rate(faults_.bytes_per_s);
  leases_.expect_promptness(!is_narrow);
}

Tally Cluster::checked() const {
  return {{"writes checked in real time", writes_timed_},
          {"moves to a fallback region checked", guests_.moves()},
          {"answers of second members checked", world_.total_stats().hedges_won},
          {"leases checked in healthy regions", leases_.checked()},
          {"lost slots checked by audits", slots_repaired_},
          {"bystanders checked on their holders", bystanders_.held()},
          {"sets checked against the lists of keys", list_users_.checked()}};
}

void Cluster::resyncs_beside_erasures() {
  if (world_.size() != 2) return;
  constexpr unsigned keys = 40, values = 60, erasures = 200, stalls_at = 10;
  constexpr std::size_t value_bytes = 30'000;  // All of them are more than a link takes at once,
  constexpr std::size_t read_rate = 300'000;   // and this makes it take seconds.
  const auto holds_all = [this](NodeId node) {
    const crdt::StoreOptions& store = world_.spec(node).store;
    return store.capacity_entries >= 2 * (keys + values) && store.capacity_bytes >= 2 * values * value_bytes;
  };
  const auto forgets = [this](NodeId node) {
    const crdt::StoreOptions& store = world_.spec(node).store;
    return store.stub_slots && *store.stub_slots < keys && store.stub_age_min == Ms{0};
  };
  const auto remembers = [this](NodeId node) {
    const std::optional<std::size_t>& stubs = world_.spec(node).store.stub_slots;
    return !stubs || *stubs >= 2 * keys;
  };
  const NodeId from = forgets(0) ? 0 : 1;
  const NodeId to = 1 - from;
  if (!holds_all(0) || !holds_all(1) || !forgets(from)) return;
  world_.happened(world_.name(to) + " begins anew beside erasures");
  world_.crash(to);
  for (unsigned i = 0; i < keys; ++i) world_.set(from, "e" + std::to_string(i), faults_.max_ttl);
  for (unsigned i = 0; i < values; ++i)
    world_.set(from, "v" + std::to_string(i), faults_.max_ttl, value_bytes);
  for (unsigned i = 0; i < keys; ++i) world_.erase(from, "gone" + std::to_string(i));
  world_.network().set_read_rate(to, read_rate);
  world_.network().set_link_bytes(faults_.link_bytes);
  world_.start(to);
  for (unsigned i = 0; i < erasures; ++i) {
    world_.pass(50ms);
    // Its link is full, and nothing else may be said on it meanwhile.
    if (i == stalls_at) world_.pause(to, world_.now() + 6s);
    world_.erase(from, (i % 4 == 0 ? "e" : "gone") + std::to_string(i / 4));
  }
  world_.network().set_read_rate(to, 0);
  world_.pass(5s);
  // Links that each take some hundred kilobytes need a minute or two for all that there is.
  constexpr Us timeout = 300s;
  if (remembers(to) && faults_.max_ttl >= Ms{600'000}) {
    for (unsigned i = 0; i < values; ++i) {
      const std::string key = "v" + std::to_string(i);
      if (!world_.await(timeout, 1s, [&] { return world_.look_up(to, key).has_value(); }))
        checker_.fail("Resync", to,
                      "it does not come to hold \"" + key + "\", which its peer held all along");
    }
  }
  world_.network().set_link_bytes(0);
}

void Cluster::writes_with_clocks_apart() {
  if (world_.size() != 2 || !faults_.clocks_apart) return;
  constexpr unsigned writes = 60;
  constexpr Us pause{100'000};
  const Us lead = Us{faults_.max_drift} * 3 / 2;
  await_up_to_date();
  world_.happened("the clocks are apart from here");
  world_.set_wall(0, world_.clock_error(0) + lead, 0);
  const std::uint64_t before = world_.total_stats().records_out;
  for (unsigned i = 0; i < writes; ++i) {
    const NodeId node = i % 2;
    const Stamp made = world_.set(node, "a" + std::to_string(i), faults_.max_ttl);
    world_.events().after(apart_due(), [this, node, made] { check_covered_in_time(node, made); });
    world_.pass(pause);
  }
  world_.pass(apart_due() + pause);
  const std::uint64_t sent = world_.total_stats().records_out - before;
  // Some writes are sent twice, until the first refusal tells the sender how far the clocks are apart.
  if (sent > 2 * writes)
    checker_.fail("Cost", 0, std::format("{} records were sent for {} writes", sent, writes));
}

void Cluster::loads_between_clocks() {
  if (world_.size() != 3 || !faults_.clocks_apart) return;
  constexpr NodeId ahead = 0, between = 1, behind = 2;
  constexpr unsigned keys = 4;
  const auto cut = [this](NodeId a, NodeId b) {
    world_.network().cut(a, b);
    world_.network().cut(b, a);
  };
  const Us drift = faults_.max_drift;
  world_.happened("the clocks are apart from here, as far as is admitted");
  cut(ahead, behind);
  world_.pass(links_last);  // then neither knows the other's clock
  world_.set_wall(ahead, drift * 9 / 10, 0);
  world_.set_wall(between, Us{0}, 0);
  world_.set_wall(behind, -drift * 9 / 10, 0);
  world_.pass(4 * drift + 100ms);
  // From then on nobody lifts its hybrid clock.
  cut(between, behind);
  world_.pass(2 * drift);
  world_.set(ahead, "lifts", faults_.max_ttl);
  world_.pass(2 * faults_.way() + 100ms);
  for (unsigned i = 0; i < keys; ++i) {
    const std::string key = "b" + std::to_string(i);
    const LoadId load = world_.begin_load(between, key);
    world_.pass(1ms);
    world_.set(behind, key, faults_.max_ttl);
    static_cast<void>(world_.finish_load(between, load, faults_.max_ttl));
  }
  world_.pass(4 * drift);
}

/// Returns the longest time until a write is covered by the watermark of a node whose clock is behind.
Us Cluster::apart_due() const { return Us{faults_.max_drift} / 2 + 4 * faults_.way() + 3s; }

/// Waits until the links have drained. Replicas may agree while slow links are still full of expired values,
/// heartbeats and chunks, and a new write would queue behind those. The links count as drained once each
/// node's watermark of the other has been up to date for `apart_due()`.
void Cluster::await_up_to_date() {
  Us since = world_.now();
  for (const Us deadline = since + drained_within(); world_.now() - since < apart_due();) {
    if (world_.now() >= deadline) checker_.fail("Late", 0, "links do not come to deliver in time");
    world_.pass(100ms);
    if (!is_up_to_date(0) || !is_up_to_date(1)) since = world_.now();
  }
}

bool Cluster::is_up_to_date(NodeId node) {
  const WallMs due = world_.wall(1 - node) - std::chrono::ceil<Ms>(apart_due());
  return crdt::find_stamp(world_.engine(node).watermarks(), world_.store(1 - node).self()).ms() >= due;
}

/// Returns the longest time that a link needs to deliver its buffered bytes, plus one large value per key
/// whose chunks are still to be requested.
Us Cluster::drained_within() const {
  const std::uint64_t bytes = crdt::limits::link_unsent_bytes_max + faults_.buffer_bytes +
                              std::uint64_t{faults_.keys} * faults_.value_bytes_max;
  // A connection takes no more than its buffer until its reader has had that.
  const std::uint64_t a_way = static_cast<std::uint64_t>(faults_.way().count()) + 1;
  const std::uint64_t by_buffer = bytes * a_way / faults_.buffer_bytes;
  const std::uint64_t by_rate = faults_.bytes_per_s != 0 ? bytes * 1'000'000 / faults_.bytes_per_s : 0;
  return Us{static_cast<Us::rep>(by_buffer + by_rate)} + 30s;
}

void Cluster::check_covered_in_time(NodeId from, const Stamp& stamp) {
  const NodeId to = 1 - from;
  if (world_.store(from).self() != stamp.origin) return;
  const Hlc watermark = crdt::find_stamp(world_.engine(to).watermarks(), stamp.origin);
  if (watermark < stamp.hlc)
    checker_.fail("Late", to, "a write is not closed over in time, by a clock that is behind the writer's");
}

}  // namespace geolru::sim
