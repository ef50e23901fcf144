// demo/sim/world/world.cpp – see world.hpp.
#include "demo/sim/world/world.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include "gossip/make_engine.hpp"
#include "gossip/member_engine.hpp"

namespace geolru::sim {

namespace {

constexpr const char* cluster_name = "default";
/// Where virtual time begins on the simulated calendar: 2024-01-01, so that stamps look like stamps.
constexpr WallMs epoch{Ms{1'704'067'200'000}};

/// Of structs whose members are all counters of 64 bits: the two are added as arrays.
template <typename Counters>
void add_counters(Counters& sum, const std::type_identity_t<Counters>& more) {
  static_assert(sizeof(Counters) % sizeof(std::uint64_t) == 0);
  auto* to = reinterpret_cast<std::uint64_t*>(&sum);
  const auto* from = reinterpret_cast<const std::uint64_t*>(&more);
  for (std::size_t i = 0; i < sizeof(Counters) / sizeof(std::uint64_t); ++i) to[i] += from[i];
}

}  // namespace

crdt::StoreOptions tiny_store(std::size_t entries, std::size_t stubs) {
  crdt::StoreOptions options;
  options.capacity_bytes = std::size_t{16} << 20;  // never what binds
  options.capacity_entries = entries;
  options.stub_slots = stubs;
  options.stub_age_min = Ms{0};
  options.shards = 1;
  return options;
}

World::World(WorldOptions options)
    : options_{std::move(options)},
      hash_seed_{crdt::cluster_seed(cluster_name)},
      random_{options_.seed},
      network_{events_, *this, options_.network, random_.next()} {
  retired_.lives = 0;
}

World::~World() {
  for (const auto& node : nodes_) {
    if (node->process) node->process->stop();
  }
}

NodeId World::add(NodeSpec spec) {
  auto node = std::make_unique<Node>();
  for (std::size_t i = 0; i < options_.regions.size(); ++i) {
    if (options_.regions[i] == spec.region) node->region = i;
  }
  spec.store.hash_seed = hash_seed_;
  if (!spec.follows) ++members_;
  node->spec = std::move(spec);
  network_.add_node(node->region);
  nodes_.push_back(std::move(node));
  return nodes_.size() - 1;
}

void World::watch(Watcher& watcher) {
  watchers_.push_back(&watcher);
  if (watcher.sees_followers()) follower_watchers_.push_back(&watcher);
}

void World::while_up(NodeId id, Us delay, EventQueue::Action action) {
  events_.after(delay, [this, id, life = incarnations(id), then = std::move(action)] {
    if (incarnation(id) == life) then();
  });
}

bool World::await(Us timeout, Us step, const std::function<bool()>& holds) {
  for (const Us deadline = now() + timeout; !holds(); pass(step)) {
    if (now() >= deadline) return false;
  }
  return true;
}

WallMs World::wall_at(Us error) const { return epoch + std::chrono::floor<Ms>(now() + error); }

WallMs World::wall(NodeId id) const {
  const Node& node = *nodes_[id];
  if (node.spec.follows && node.engine) {
    const auto offset = node.engine->status({.steady = steady(id), .wall = {}}).member_clock;
    if (offset) return WallMs{steady(id).time_since_epoch() + *offset};
  }
  return node.wall_time ? node.wall_time->at(steady(id)) : system_wall(id);
}

gossip::SteadyMs World::steady(NodeId id) const {
  return gossip::SteadyMs{std::chrono::floor<Ms>(now() - frozen_for(id))};
}

Us World::clock_error(NodeId id) const {
  const Node& node = *nodes_[id];
  const bool was_set_since = node.clock.set_at > node.frozen_from;
  return node.clock.error(now()) - (was_set_since ? Us{0} : node.frozen_last(now()));
}

gossip::Now World::now_at(NodeId node) const { return {steady(node), wall(node)}; }

/// As a driver does before each turn.
void World::check_clock(NodeId id) {
  Node& node = *nodes_[id];
  const auto step =
      node.wall_time->on_tick(steady(id), system_wall(id), node.engine->peers_clock(now_at(id)));
  if (step) node.engine->clock_stepped(now_at(id), *step);
}

// -- Faults ------------------------------------------------------------------------------------------

void World::start(NodeId id) {
  Node& node = *nodes_[id];
  if (node.next_spec) node.spec = *std::exchange(node.next_spec, std::nullopt);
  const auto origin = static_cast<Origin>(random_.next() | 1);
  node.spec.store.placement_secret = std::to_underlying(origin);
  Options of_calls{.max_ttl = node.spec.store.max_ttl, .region = node.spec.region};
  of_calls.reach = static_cast<Reach>(options_.reach);
  of_calls.follow = node.spec.follows;
  of_calls.copies = options_.copies;
  of_calls.serve_followers = node.spec.serves_followers;
  node.process = std::make_unique<Process>(*this, id, of_calls, origin, ++last_process_ << 32,
                                           options_.fetches || node.spec.follows);
  gossip::EngineOptions options;
  options.cluster = cluster_name;
  options.region = node.spec.region;
  options.zone = node.spec.zone;
  options.name = node.spec.name;
  if (node.spec.dialable)
    options.advertise = node.spec.advertise.empty() ? node.spec.address : node.spec.advertise;
  options.seeds = node.spec.seeds;
  options.gossip_interval = options_.gossip_interval;
  options.copies = options_.copies;
  options.watermarks_max = options_.watermarks_max;
  options.identity = node.spec.identity;
  options.serves_followers = node.spec.serves_followers;
  options.follows = node.spec.follows;
  options.preferred_member = node.spec.preferred_member;
  options.fallback_regions = node.spec.fallback_regions;
  options.on_repeated_stub = [this](const crdt::Meta& stub) {
    for (Watcher* w : watchers_) w->stubbed(stub);
  };
  options.on_held_message = std::bind_front(&World::release_held, this, id);
  options.seed = random_.next();
  ++node.incarnation;
  node.frozen = node.frozen_from = node.frozen_until = Us{0};
  begin_wall(id);
  node.wake_at = Us::max();
  node.leaving = false;
  read_disk(id, options);
  if (!follows(id) && !up(id)) members_up_.insert(std::ranges::lower_bound(members_up_, id), id);
  node.engine = gossip::make_engine(options, node.process->store, now_at(id));
  update_members_file(id);
  for (Watcher* w : watchers_of(id)) w->started(id);
  while_up(id, options_.sweep_every, [this, id] { keep_up(id); });
  drain(id);
}

void World::crash(NodeId id, bool peers_learn) {
  for (Watcher* w : watchers_of(id)) w->crashing(id);
  if (leaving(id) && !paused(id)) process(id).close();
  Node& node = *nodes_[id];
  add_counters(retired_, node.engine->stats());
  add_counters(retired_stores_, node.process->store.stats());
  node.process->loads.add_to(retired_loads_);
  node.process->stop();
  node.engine.reset();
  node.loads.clear();
  node.process.reset();
  node.wall_time.reset();
  std::erase(members_up_, id);
  network_.host_gone(id, peers_learn);
}

void World::begin_drain(NodeId id) {
  happened(name(id) + " drains");
  if (!follows(id)) as_member(engine(id)).drain(now_at(id));
  drain(id);
}

void World::leave(NodeId id) {
  nodes_[id]->leaving = true;
  nodes_[id]->engine->leave(now_at(id));
  drain(id);
  while_up(id, 1s, [this, id] {
    save_snapshot(id, cluster_name);
    crash(id);
  });
}

/// A pause does not end a freeze: the node would run while its steady clock stands still.
void World::pause(NodeId id, Us until) {
  nodes_[id]->paused_until = std::max(until, nodes_[id]->frozen_until);
}

void World::freeze(NodeId id, Us until) {
  if (until <= now() || paused(id)) return;
  Node& node = *nodes_[id];
  pause(id, until);
  set_clock(id, clock_error(id), node.clock.drift_ppm);
  node.frozen += node.frozen_last(now());
  node.frozen_from = now();
  node.frozen_until = until;
}

void World::resume_all() {
  for (auto& node : nodes_) node->frozen_until = std::min(node->frozen_until, now());
  for (auto& node : nodes_) node->paused_until = std::min(node->paused_until, now());
}

void World::set_clock(NodeId id, Us skew, int drift_ppm) {
  if (up(id)) {
    for (Watcher* w : watchers_of(id)) w->clock_changing(id);
  }
  nodes_[id]->clock = {skew, drift_ppm, now()};
}

void World::begin_wall(NodeId id) {
  Node& node = *nodes_[id];
  node.wall_time =
      std::make_unique<gossip::DisciplinedWallClock>(gossip::DisciplinedWallClock::Follows::the_system_clock,
                                                     node.spec.store.max_drift, steady(id), system_wall(id));
}

void World::set_wall(NodeId id, Us skew, int drift_ppm) {
  set_clock(id, skew, drift_ppm);
  if (!up(id)) return;
  begin_wall(id);
  for (Watcher* w : watchers_of(id)) w->wall_set(id);
}

void World::cut_off(std::size_t which, bool both_ways) {
  for (NodeId x = 0; x < nodes_.size(); ++x) {
    for (NodeId y = 0; y < nodes_.size(); ++y) {
      if (region(x) != which || region(y) == which) continue;
      network_.cut(x, y);
      if (both_ways) network_.cut(y, x);
    }
  }
}

void World::reconnect(std::size_t which) {
  for (std::size_t other = 0; other < regions().size(); ++other) {
    for (NodeId x = 0; x < nodes_.size(); ++x) {
      for (NodeId y = 0; y < nodes_.size(); ++y) {
        if (other == which || region(x) != which || region(y) != other) continue;
        network_.heal(x, y);
        network_.heal(y, x);
      }
    }
  }
}

void World::happened(const std::string& what) {
  for (Watcher* w : watchers_) w->happened(what);
}

// -- What users do -----------------------------------------------------------------------------------

std::string World::value(std::uint64_t id, std::size_t bytes, const std::string& text) {
  std::string value = std::to_string(id) + ':' + text;
  if (value.size() < bytes) value.resize(bytes, '.');
  return value;
}

std::uint64_t World::write_id(const std::string& value) {
  std::uint64_t id = 0;
  std::from_chars(value.data(), value.data() + value.size(), id);
  return id;
}

void World::report_write(const Write& write) {
  for (Watcher* w : watchers_) w->wrote(write.made_by, write);
}

void World::note_write(NodeId id, Write write, const crdt::Written& written) {
  write.stamp = written.stamp;
  if (write.as_of.is_zero()) write.as_of = written.stamp.hlc;
  write.made_at = now();
  write.made_by = id;
  report_write(write);
  for (Watcher* w : watchers_of(id)) w->stepped(id);
  if (written.wake) schedule_wake(id, now());
}

Stamp World::set(NodeId id, const std::string& key, Ms ttl, std::size_t bytes, const std::string& text) {
  const std::uint64_t write = ++last_write_;
  const auto written = store(id).set(key, value(write, bytes, text), ttl, wall(id));
  // A rule for keys may have backdated, shortened or dropped the set.
  note_write(id,
             {.key = key,
              .hash = hash(key),
              .as_of = written.as_of,
              .ttl = written.expires - written.as_of.ms(),
              .deleted = written.is_erase,
              .id = write},
             written);
  return written.stamp;
}

void World::note_erase(NodeId id, const std::string& key, KeyHash erased, const crdt::Written& written) {
  const Ms ttl = spec(id).store.cap().standard();
  note_write(id, {.key = key, .hash = erased, .ttl = ttl, .deleted = true, .id = ++last_write_}, written);
}

void World::erase(NodeId id, const std::string& key) {
  note_erase(id, key, hash(key), store(id).erase(key, wall(id)));
}

void World::clear(NodeId id) { note_erase(id, {}, crdt::clear_hash, store(id).clear(wall(id))); }

LoadId World::begin_load(NodeId id, const std::string& key) {
  const LoadId load{++last_load_};
  nodes_[id]->loads.emplace(load, UnderWay{store(id).begin_load(key, wall(id)), key, now()});
  for (Watcher* w : watchers_of(id)) w->stepped(id);
  return load;
}

bool World::finish_load(NodeId id, LoadId ended, Ms ttl, std::size_t bytes, const std::string& text) {
  auto node = nodes_[id]->loads.extract(ended);
  if (node.empty()) return false;  // it ended with the process
  auto& [load, key, began] = node.mapped();
  const Hlc as_of = load.as_of();
  const std::uint64_t write = ++last_write_;
  const auto written = store(id).finish_load(std::move(load), key, value(write, bytes, text), ttl, wall(id));
  if (!written) {
    for (Watcher* w : watchers_of(id)) w->stepped(id);
    return false;
  }
  note_write(id,
             {.key = key,
              .hash = hash(key),
              .as_of = as_of,
              .ttl = written->expires - as_of.ms(),
              .id = write,
              .load_began = began},
             *written);
  return true;
}

std::optional<std::string> World::get(NodeId id, const std::string& key) {
  std::optional<std::string> value = look_up(id, key);
  if (value) return value;
  process(id).role().fetch_in_background(key);
  drain(id);
  return value;
}

std::optional<std::string> World::look_up(NodeId id, const std::string& key) {
  const crdt::BlockRef entry = look_up_entry(id, key);
  return entry ? std::optional<std::string>{entry->value()} : std::nullopt;
}

crdt::BlockRef World::look_up_entry(NodeId id, const std::string& key) {
  crdt::BlockRef entry = store(id).get(key, wall(id));
  const auto value = entry ? std::optional<std::string>{entry->value()} : std::nullopt;
  for (Watcher* w : watchers_of(id)) w->read(id, key, value);
  for (Watcher* w : watchers_of(id)) w->stepped(id);
  return entry;
}

std::optional<NodeId> World::member_of(Origin origin) {
  const auto found = std::ranges::find(members_up_, origin, [this](NodeId id) { return store(id).self(); });
  return found == members_up_.end() ? std::nullopt : std::optional{*found};
}

Hlc World::highest_gc_horizon() {
  Hlc highest;
  for (const NodeId id : members_up_) {
    for (const auto& [origin, gc_horizon] : store(id).gc_horizons()) highest = std::max(highest, gc_horizon);
  }
  return highest;
}

Counters World::total_load_counts() const {
  Counters sum = retired_loads_;
  for (const auto& node : nodes_) {
    if (node->process) node->process->loads.add_to(sum);
  }
  return sum;
}

std::vector<gossip::LinkView> World::links(NodeId id) {
  return follows(id) ? std::vector<gossip::LinkView>{} : as_member(engine(id)).links();
}

std::vector<Origin> World::owners(NodeId id) {
  return follows(id) ? std::vector<Origin>{} : as_member(engine(id)).owners();
}

bool World::decides(NodeId id, KeyHash hash) { return !follows(id) && as_member(engine(id)).decides(hash); }

bool World::holds_all_received(NodeId id) {
  return !follows(id) && as_member(engine(id)).holds_all_received(now_at(id));
}

gossip::EngineStats World::total_stats() const {
  gossip::EngineStats sum = retired_;
  for (const auto& node : nodes_) {
    if (node->engine) add_counters(sum, node->engine->stats());
  }
  return sum;
}

StoreCounters World::total_store_stats() const {
  StoreCounters sum = retired_stores_;
  for (const auto& node : nodes_) {
    if (node->process) add_counters(sum, node->process->store.stats());
  }
  return sum;
}

}  // namespace geolru::sim
