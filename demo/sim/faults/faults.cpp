// demo/sim/faults/faults.cpp – see faults.hpp.
#include "demo/sim/faults/faults.hpp"

#include <algorithm>
#include <array>
#include <format>
#include <stdexcept>
#include <type_traits>

#include "crdt/base/text.hpp"
#include "crdt/base/units.hpp"

namespace geolru::sim {

namespace {

void shape(Faults& f, Random& r) {
  f.nodes = r.pick({2u, 3u, 3u, 4u, 5u, 6u});
  f.regions = std::min(f.nodes, r.pick({1u, 2u, 2u, 3u, 6u}));
  f.dial_only = f.nodes > 2 && r.chance(200) ? 1 : 0;
  f.same_names = r.chance(100);
  f.capacities.clear();
  const bool equal = r.chance(400);
  for (unsigned i = 0; i < (equal ? 1 : f.nodes); ++i) {
    f.capacities.push_back({r.pick({1u, 4u, 30u, 1000u}), r.pick({0u, 2u, 8u, 100u, 1000u})});
  }
  f.capacity_bytes = r.pick({std::size_t{256} << 10, std::size_t{1} << 20, std::size_t{4} << 20});
  f.shards = r.pick({1u, 1u, 2u, 4u});
  f.stub_age_min = Ms{r.pick({0, 0, 0, 1'000, 10'000})};
  f.max_ttl = Ms{r.pick({3'000, 10'000, 60'000, 600'000})};
  f.max_drift = Ms{r.pick({50, 500, 500, 2'000})};
  f.gossip_interval = Ms{r.pick({100, 1'000, 1'000, 5'000})};
}

void use(Faults& f, Random& r) {
  f.keys = r.pick({2u, 6u, 20u, 200u});
  f.operations_per_s = r.pick({2u, 10u, 30u, 100u});
  f.erases = r.pick({0u, 5u, 20u});
  f.loads = r.pick({0u, 10u, 30u});
  f.clears = r.chance(300) ? 1 : 0;
  f.ttls = {f.max_ttl};
  if (r.chance(700)) f.ttls.insert(f.ttls.end(), {Ms{200}, Ms{2'000}, f.max_ttl / 2});
  f.load_max = Ms{r.pick({10, 2'000, 20'000})};
  f.value_bytes_max = r.pick({16u, 16u, 200u, 20'000u});
  f.skewed_keys = r.chance(500);
}

void network(Faults& f, Random& r) {
  f.delay_far = Us{r.pick({1'000, 20'000, 75'000, 150'000})};
  f.jitter_per_mille = r.pick({0u, 100u, 1'000u});
  if (r.chance(200)) f.bytes_per_s = r.pick({20'000u, 200'000u});
  f.buffer_bytes = r.pick({2'000u, 64u * 1024, 256u * 1024});
  if (r.chance(200)) f.resolve_fails = 300;
  if (r.chance(300)) f.wake_lateness = Us{r.pick({2'000, 50'000})};
}

void trouble(Faults& f, Random& r) {
  const auto sometimes = [&r](unsigned per_mille, unsigned often) {
    return r.chance(per_mille) ? 1 + static_cast<unsigned>(r.below(often)) : 0;
  };
  f.link_cuts = sometimes(600, 20);
  f.one_way_cuts = sometimes(300, 10);
  f.region_cuts = sometimes(400, 6);
  f.resets = sometimes(300, 20);
  f.crashes = sometimes(400, 6);
  f.leaves = sometimes(200, 4);
  f.pauses = sometimes(250, 6);
  f.slow_readers = sometimes(250, 6);
  f.clock_changes = sometimes(400, 10);
  f.cut_max = Ms{r.pick({500, 4'000, 15'000, 30'000})};
  f.down_max = Ms{r.pick({500, 5'000, 20'000})};
  f.pause_max = Ms{r.pick({300, 3'000, 12'000})};
  if (r.chance(600)) f.skew_max = f.max_drift * r.pick({1, 2, 4, 8}) / 10;
  if (r.chance(250)) f.jump_max = f.max_drift * r.pick({1, 2, 10});
  if (r.chance(300)) f.drift_ppm_max = r.pick({100, 1'000, 5'000});
  if (r.chance(250)) {
    f.blips = 1 + static_cast<unsigned>(r.below(6));
    f.blip_max = r.pick({f.max_drift, f.max_drift * 3, Ms{15'000}, Ms{60'000}, Ms{3'600'000}});
  }
  f.freezes = sometimes(150, 4);
}

/// Regions large enough to have an ingress that relays, and others to fail over to.
void grow(Faults& f, Random& r) {
  if (!r.chance(200)) return;
  f.nodes = r.pick({8u, 12u});
  f.regions = r.pick({2u, 3u});
  f.operations_per_s = std::min(f.operations_per_s, 20u);
}

/// Sometimes chooses large values: some take longer to send than the link timeout, and some are sent in
/// chunks.
void weigh(Faults& f, Random& r) {
  if (!r.chance(150)) return;
  f.value_bytes_max = r.pick({250'000u, 700'000u});
  f.capacity_bytes = r.pick({std::size_t{1} << 20, std::size_t{8} << 20});
  f.bytes_per_s = r.pick({20'000u, 200'000u});
  f.keys = std::min(f.keys, 6u);
  f.operations_per_s = std::min(f.operations_per_s, 2u);
}

/// Links so slow, and so often lost, that a catch-up seldom comes to its end on the one that it began on.
void struggle(Faults& f, Random& r) {
  if (!r.chance(100)) return;
  f.nodes = std::min(f.nodes, r.pick({2u, 3u}));
  f.dial_only = std::min(f.dial_only, f.nodes - 1);
  f.regions = std::min(f.regions, f.nodes);
  f.shards = 8;
  f.keys = 60;
  f.value_bytes_max = 20'000;
  for (Capacity& capacity : f.capacities) capacity.entries = 1000;
  f.capacity_bytes = std::size_t{4} << 20;
  f.operations_per_s = std::min(f.operations_per_s, 10u);
  f.bytes_per_s = 200'000;
  f.link_bytes = 500'000;
  f.resets = 40;
  f.crashes = std::max(f.crashes, 3u);
}

/// Three seeds in eleven use attributes. The choice goes by the seed's number, so that it can leave
/// the seeds alone which tests name.
void use_attributes(Faults& f, Random& r) {
  const std::uint64_t kind = f.seed % 11;
  if (kind != 0 && kind != 2 && kind != 7) return;
  f.tags = r.pick({1u, 3u, 8u});
  f.is_tag_table_small = f.seed / 11 % 3 != 0;
  if (f.is_tag_table_small) f.tags = 8;
}

/// Members have room for all values but few stubs, so they forget only keys that have ended. In half of these
/// seeds, one member stays as small as it was drawn.
void leave_room(Faults& f) {
  const Capacity drawn = f.capacities.front();
  f.capacities.assign(f.nodes, {.entries = 1'000, .stubs = std::min<std::size_t>(drawn.stubs, 2)});
  if (f.seed % 13 == 9) f.capacities.back() = drawn;
  f.clocks_apart = f.nodes == 3;
  f.erases = std::max(f.erases, 5U);
}

/// Nodes restart from snapshots, one at a time and all together. Sometimes one node has no disk.
void keep_snapshots(Faults& f, Random& r) {
  f.snapshots = f.nodes - r.pick({0u, 0u, 0u, 1u});
  f.leaves = r.pick({2u, 6u, 20u});
  f.shutdowns = r.pick({0u, 2u, 6u});
  f.erases = std::max(f.erases, 5u);
}

/// Keys beside the users': of floods, of links that are short, and of the writes between clocks far apart.
constexpr unsigned further_keys = 300;

/// Gives every seed bystanders, and over half of the seeds followers. The draws have a source of their own, so
/// `followers=0,bystanders=0` is the run of the members alone.
void add_followers(Faults& f) {
  Random r{f.seed ^ 0xf0110e25};
  f.bystanders = 8;
  if (!r.chance(550)) return;
  f.followers = r.pick({1u, 2u, 3u, 4u});
  static_cast<void>(r.below(7));  // Without this draw, the seeds that tests name would be other clusters.
  f.isolations = r.pick({2u, 6u, 12u});
  f.strandings = r.pick({0u, 3u, 10u});
  f.guests = r.pick({0u, 1u, f.followers, f.followers});
  f.hiccups = r.pick({10u, 30u, 60u});
}

/// Gives most seeds with two copies zones, and one seed in six deploys that change `max_ttl`. The draws have
/// a source of their own, so `zones=0,deploys=0` is the run without them.
void add_outages(Faults& f) {
  Random r{f.seed ^ 0x2035e5};
  if (r.chance(f.copies == 2 ? 900 : 250) && f.nodes > f.regions) {
    f.zones = r.pick({2u, 3u});
    f.zone_losses = r.pick({0u, 2u, 4u});
  }
  if (!r.chance(200)) return;
  f.long_ttl = f.max_ttl * r.pick({2, 10});
  f.begins_long = r.chance(500);
  f.deploys = (f.nodes + f.followers) * r.pick({3u, 6u});
}

/// Applies the settings of docs/operations/deployment.md. The capacities stay small, so that members are full.
void configure_for_production(Faults& f) {
  const crdt::StoreOptions defaults;
  f.has_lists = f.identities = f.fetches = true;
  f.same_names = f.are_rings_short = false;
  f.dial_only = 0;
  f.regions = std::min(f.regions, (f.nodes + 1) / 2);
  f.copies = 2;
  f.zones = 3;
  f.snapshots = f.nodes;
  f.reserve_bytes = std::size_t{220} << 20;
  f.stub_age_min = defaults.stub_age_min;
  f.ttls.front() = f.max_ttl = std::chrono::days{14};
  if (f.deploys != 0) f.long_ttl = 2 * f.max_ttl;
  for (Ms* const error : {&f.skew_max, &f.jump_max})
    *error = *error * defaults.max_drift.count() / f.max_drift.count();
  f.max_drift = defaults.max_drift;
  f.gossip_interval = gossip::EngineOptions{}.gossip_interval;
  f.buffer_bytes = Faults{}.buffer_bytes;
  f.wake_lateness = std::min(f.wake_lateness, Us{10ms});
  for (Capacity& each : f.capacities)
    each.entries = std::max(each.entries, std::size_t{2} * (Faults::sessions + f.bystanders));
  f.floods = std::max(f.floods, 2U);
  f.slots_lost = std::max(f.slots_lost, 1U);
}

}  // namespace

Faults Faults::swarm(std::uint64_t seed) {
  Faults f = drawn(seed);
  // Other choices go by the seed modulo 8, and production must meet each of them.
  if ((seed + seed / 8) % 4 == 2) configure_for_production(f);
  f.is_retention_short = seed / 3 % 2 == 0 && f.max_ttl < 1h;
  return f;
}

Faults Faults::quick(std::uint64_t seed) {
  Faults f = swarm(seed);
  f.scripts = Scripts::none;
  f.nodes = std::min(f.nodes, 4U);
  f.regions = std::min(f.regions, f.nodes);
  f.dial_only = std::min(f.dial_only, f.nodes - 1);
  return f;
}

Faults Faults::drawn(std::uint64_t seed) {
  Faults f;
  f.seed = seed;
  std::uint64_t mixed = seed ^ 0x5e0f1a11;  // apart from the world's own draws
  Random r{splitmix(mixed)};
  shape(f, r);
  use(f, r);
  network(f, r);
  trouble(f, r);
  grow(f, r);
  f.fetches = r.chance(600);
  f.races = r.pick({0u, 0u, 5u, 20u});
  if (r.chance(250)) f.detours = 1 + static_cast<unsigned>(r.below(20));
  if (r.chance(150)) f.floods = 1 + static_cast<unsigned>(r.below(10));
  // Where links are so slow that one takes seconds, they would be all that the seed is about.
  const bool is_quick = f.bytes_per_s == 0 && f.buffer_bytes > 2'000;
  const bool are_large = r.chance(150) && is_quick && f.capacity_bytes > small_capacity_bytes;
  if (are_large) f.large_values = r.pick({2u, 20u});
  const bool is_audited = f.max_ttl >= Ms{60'000} && f.gossip_interval <= Ms{1'000};
  if (r.chance(200) && is_audited) f.slots_lost = r.pick({1u, 2u, 3u});
  weigh(f, r);
  if (f.dial_only != 0) f.dial_only = 1 + static_cast<unsigned>(r.below(f.nodes - 1));
  f.by_name = r.chance(150);
  f.balancer = r.chance(150);
  struggle(f, r);
  // Forgetting a stub raises a GC horizon, and watermarks may then be withheld until a resync. So the check
  // with two clocks apart needs a stub budget that covers every key.
  const unsigned stubs = f.keys + further_keys;
  const bool has_stubs =
      std::ranges::all_of(f.capacities, [&](const Capacity& c) { return c.stubs >= stubs; });
  f.clocks_apart = f.nodes == 2 ? has_stubs : f.nodes == 3;
  f.copies = r.pick({0u, 1u, 1u, 2u});
  // Most reserves are too small for a long cut, so that stubs are still forgotten and nodes have to resync.
  f.reserve_bytes = r.pick({0u, 0u, 200u, 2'000u, 100'000u, 64u << 20});
  use_attributes(f, r);
  // These go by the seed's number too, and draw nothing, so that the choices above stay the same.
  if (f.copies != 0 && seed % 3 == 1) f.drains = 1 + static_cast<unsigned>(seed / 3 % 8);
  f.identities = seed % 2 == 1;
  using enum gossip::Reach;
  f.reach = std::array{automatic, everywhere, automatic, region, automatic}.at(seed % 5);
  if (seed % 8 == 1 || seed % 8 == 3) keep_snapshots(f, r);
  add_followers(f);
  add_outages(f);
  if (f.bytes_per_s >= 200'000) f.line_bytes_per_s = f.bytes_per_s;
  f.are_rings_short = seed % 5 == 2;
  if (seed % 13 == 6 || seed % 13 == 9) leave_room(f);
  if (f.delay_far == 150ms && seed % 17 > 8) f.delay_far = 200ms;
  return f;
}

bool Faults::has_room(const crdt::StoreOptions& store) const {
  constexpr std::size_t overhead = 128;
  const std::size_t value = large_values != 0 ? large_value_bytes : value_bytes_max;
  const std::size_t entries = keys + further_keys + (followers != 0 ? further_keys : 0);
  const std::size_t bytes =
      keys * value + shared_keys * shared_value_bytes() + 3 * link_bytes + entries * overhead;
  return entries <= store.capacity_entries && bytes <= store.capacity_bytes / 2;
}

namespace {

template <typename Number>
std::int64_t to_number(Number number) {
  return static_cast<std::int64_t>(number);
}
template <typename Rep, typename Period>
std::int64_t to_number(std::chrono::duration<Rep, Period> time) {
  return static_cast<std::int64_t>(time.count());
}

template <auto Member>
constexpr Knob knob(const char* name, std::int64_t least = 0) {
  return {name, least, [](const Faults& f) { return to_number(f.*Member); },
          [](Faults& f, std::int64_t to) {
            using Number = std::remove_reference_t<decltype(f.*Member)>;
            f.*Member = static_cast<Number>(to);
          }};
}

constexpr std::array all_knobs{
    knob<&Faults::scripts>("scripts"),
    knob<&Faults::has_lists>("lists"),
    knob<&Faults::followers>("followers"),
    knob<&Faults::guests>("guests"),
    knob<&Faults::bystanders>("bystanders"),
    knob<&Faults::deploys>("deploys"),
    knob<&Faults::zone_losses>("zone_losses"),
    knob<&Faults::zones>("zones"),
    knob<&Faults::isolations>("isolations"),
    knob<&Faults::strandings>("strandings"),
    knob<&Faults::hiccups>("hiccups"),
    knob<&Faults::link_cuts>("link_cuts"),
    knob<&Faults::one_way_cuts>("one_way_cuts"),
    knob<&Faults::region_cuts>("region_cuts"),
    knob<&Faults::resets>("resets"),
    knob<&Faults::crashes>("crashes"),
    knob<&Faults::leaves>("leaves"),
    knob<&Faults::shutdowns>("shutdowns"),
    knob<&Faults::snapshots>("snapshots"),
    knob<&Faults::drains>("drains"),
    knob<&Faults::pauses>("pauses"),
    knob<&Faults::slow_readers>("slow_readers"),
    knob<&Faults::clock_changes>("clock_changes"),
    knob<&Faults::blips>("blips"),
    knob<&Faults::freezes>("freezes"),
    knob<&Faults::blip_max>("blip_ms"),
    knob<&Faults::detours>("detours"),
    knob<&Faults::floods>("floods"),
    knob<&Faults::skew_max>("skew_ms"),
    knob<&Faults::jump_max>("jump_ms"),
    knob<&Faults::drift_ppm_max>("drift_ppm"),
    knob<&Faults::active_for>("active_us", 100'000),
    knob<&Faults::nodes>("nodes", 2),
    knob<&Faults::regions>("regions", 1),
    knob<&Faults::keys>("keys", 1),
    knob<&Faults::operations_per_s>("operations_per_s", 1),
    knob<&Faults::stub_age_min>("stub_age_ms"),
    knob<&Faults::erases>("erases"),
    knob<&Faults::loads>("loads"),
    knob<&Faults::races>("races"),
    knob<&Faults::clears>("clears"),
    knob<&Faults::gets>("gets"),
    knob<&Faults::tags>("tags"),
    knob<&Faults::value_bytes_max>("value_bytes", 16),
    knob<&Faults::large_values>("large_values"),
    knob<&Faults::jitter_per_mille>("jitter_per_mille"),
    knob<&Faults::bytes_per_s>("bytes_per_s"),
    knob<&Faults::line_bytes_per_s>("line_bytes_per_s"),
    knob<&Faults::clocks_apart>("clocks_apart"),
    knob<&Faults::link_bytes>("link_bytes"),
    knob<&Faults::resolve_fails>("resolve_fails"),
    knob<&Faults::wake_lateness>("wake_lateness_us"),
    knob<&Faults::dial_only>("dial_only"),
    knob<&Faults::by_name>("by_name"),
    knob<&Faults::balancer>("balancer"),
    knob<&Faults::same_names>("same_names"),
    knob<&Faults::identities>("identities"),
    knob<&Faults::fetches>("fetches"),
    Knob{"reach", 0, [](const Faults& f) { return to_number(f.reach); },
         [](Faults& f, std::int64_t to) {
           if (to > 2) throw std::invalid_argument("reach is 0 (automatic), 1 (region) or 2 (everywhere)");
           f.reach = static_cast<gossip::Reach>(to);
         }},
    knob<&Faults::copies>("copies"),
    knob<&Faults::skewed_keys>("skewed_keys"),
    knob<&Faults::shards>("shards", 1),
    knob<&Faults::reserve_bytes>("reserve_bytes"),
    knob<&Faults::slots_lost>("slots_lost"),
    knob<&Faults::records_lost>("records_lost"),
};

/// A switch for `dial_only=1`. It is not among `all_knobs`, because shrinking would then turn one field
/// twice.
constexpr Knob one_dial_only{"one_dial_only", 0, [](const Faults& f) { return to_number(f.dial_only != 0); },
                             [](Faults& f, std::int64_t to) { f.dial_only = to != 0 ? 1 : 0; }};

const Knob& find_knob(const std::string& name) {
  if (name == one_dial_only.name) return one_dial_only;
  const auto it = std::ranges::find(all_knobs, name, &Knob::name);
  if (it != all_knobs.end()) return *it;
  std::string problem = "there is no '" + name + "' to change; there are";
  for (const Knob& k : all_knobs) problem += std::string{" "} + k.name;
  throw std::invalid_argument(problem);
}

}  // namespace

std::span<const Knob> knobs() { return all_knobs; }

void turn(Faults& faults, const std::string& changes) {
  for (const std::string& change : text::split_list(changes, ",")) {
    const std::size_t equals = std::min(change.find('='), change.size());
    const Knob k = find_knob(std::string{text::trim(change.substr(0, equals))});
    const auto number = equals == change.size()
                            ? -1
                            : static_cast<std::int64_t>(text::parse_count(change.substr(equals + 1),
                                                                          std::string{"value of "} + k.name));
    if (number < k.least) {
      throw std::invalid_argument(std::format("'{}' is not {}=NUMBER, at least {}", change, k.name, k.least));
    }
    k.set(faults, number);
  }
}

std::string difference(const Faults& from, const Faults& to) {
  std::string changes;
  for (const Knob& k : all_knobs) {
    if (k.get(from) == k.get(to)) continue;
    changes += (changes.empty() ? "" : ",") + std::string{k.name} + '=' + std::to_string(k.get(to));
  }
  return changes;
}

std::string Faults::describe() const {
  std::string text = std::format("{} nodes in {} regions, {} keys, {} op/s each; capacity", nodes, regions,
                                 keys, operations_per_s);
  for (const Capacity& c : capacities)
    text += ' ' + std::to_string(c.entries) + '+' + std::to_string(c.stubs);
  text += std::format("; max_ttl {} ms, max_drift {} ms", max_ttl.count(), max_drift.count());
  const auto add = [&text](const char* name, std::int64_t value) {
    if (value != 0) text += std::string{", "} + name + ' ' + std::to_string(value);
  };
  add("lists", has_lists);
  add("fetches", fetches);
  constexpr std::array reaches{"automatic", "region", "everywhere"};
  if (fetches) text += std::string{", reach "} + reaches.at(static_cast<std::size_t>(reach));
  add("copies", copies);
  add("reserve bytes", static_cast<std::int64_t>(reserve_bytes));
  add("loads", loads);
  add("races", races);
  add("clears", clears);
  add("tags", tags);
  add("zones", zones);
  add("zone losses/min", zone_losses);
  add("long max_ttl ms", long_ttl.count());
  add("begins with the long max_ttl", begins_long);
  add("short retention", is_retention_short);
  add("deploys/min", deploys);
  add("followers", followers);
  add("followers with fallback regions", std::min(guests, followers));
  add("isolations/min", isolations);
  add("strandings/min", strandings);
  add("hiccups/min", hiccups);
  add("nodes that only dial", dial_only);
  add("by name", by_name);
  add("identities", identities);
  add("balancer", balancer);
  add("link cuts/min", link_cuts);
  add("one-way cuts/min", one_way_cuts);
  add("region cuts/min", region_cuts);
  add("resets/min", resets);
  add("clocks apart", clocks_apart);
  add("bytes a link lasts for", static_cast<std::int64_t>(link_bytes));
  add("crashes/min", crashes);
  add("leaves/min", leaves);
  add("shutdowns/min", shutdowns);
  add("nodes with snapshots", snapshots);
  add("drains/min", drains);
  add("pauses/min", pauses);
  add("slow readers/min", slow_readers);
  add("clock changes/min", clock_changes);
  add("blips/min", blips);
  add("blip ms", blip_max.count());
  add("freezes/min", freezes);
  add("detours/min", detours);
  add("floods/min", floods);
  add("slots lost", slots_lost);
  add("skew ms", skew_max.count());
  add("jump ms", jump_max.count());
  add("drift ppm", drift_ppm_max);
  add("delay us", delay_far.count());
  add("buffer bytes", static_cast<std::int64_t>(buffer_bytes));
  add("bytes/s", static_cast<std::int64_t>(bytes_per_s));
  return text;
}

}  // namespace geolru::sim
