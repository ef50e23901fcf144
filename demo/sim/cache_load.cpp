// demo/sim/cache_load.cpp – see cache_load.hpp.
#include "demo/sim/cache_load.hpp"

#include <algorithm>
#include <cmath>

namespace geolru::sim {

CacheLoad::CacheLoad(World& world, CacheLoadOptions options, std::uint64_t seed)
    : world_{world},
      options_{options},
      random_{seed},
      zipf_{options.trace ? 1 : options.keys, options.zipf},
      counts_(world.regions().size()),
      pools_(world.regions().size()) {
  world_.watch(*this);
  for (std::size_t region = 0; region < pools_.size(); ++region) resize_pool(region, std::nullopt);
}

void CacheLoad::run() {
  running_ = true;
  if (options_.trace) return next_traced(0, world_.now());
  for (NodeId node = 0; node < world_.size(); ++node) next_drawn(node);
}

void CacheLoad::next_drawn(NodeId node) {
  const auto mean = static_cast<std::uint64_t>(1e6 / options_.operations_per_s);
  world_.events().after(Us{static_cast<std::int64_t>(1 + random_.below(2 * mean))}, [this, node] {
    if (!running_) return;
    request(node, "k" + std::to_string(zipf_.draw(random_)), options_.ttl, options_.value_bytes);
    next_drawn(node);
  });
}

void CacheLoad::next_traced(std::size_t index, Us round_began) {
  const auto& requests = options_.trace->requests;
  const double spacing = 1e6 / (options_.operations_per_s * static_cast<double>(world_.size()));
  if (index == requests.size()) {
    index = 0;
    // Every round has to advance virtual time, or a trace of one request would repeat for ever at one
    // instant.
    const bool keeps_own_pace = options_.trace->timed && world_.now() > round_began;
    round_began =
        world_.now() + (keeps_own_pace ? Us{0} : Us{std::max<std::int64_t>(1, std::llround(spacing))});
  }
  const Request& r = requests[index];
  const double offset = options_.trace->timed ? static_cast<double>(Us{r.at}.count()) / options_.trace_speed
                                              : spacing * static_cast<double>(index);
  world_.events().at(round_began + Us{static_cast<std::int64_t>(offset)}, [this, index, round_began] {
    if (!running_) return;
    const Request& due = options_.trace->requests[index];
    const Ms ttl = due.ttl.count() > 0 ? due.ttl : options_.ttl;
    request(random_.below(world_.size()), options_.trace->keys[due.key], ttl, due.bytes);
    next_traced(index + 1, round_began);
  });
}

void CacheLoad::request(NodeId node, const std::string& key, Ms ttl, std::size_t bytes) {
  if (!world_.up(node) || world_.paused(node)) return;
  ttl = std::min(ttl, world_.spec(node).store.max_ttl);
  if (!random_.chance(options_.writes_per_mille)) return get_or_load(node, key, ttl, bytes);
  ++counts_of(node).sets;
  pools_[world_.region(node)].write(world_.hash(key), world_.now(), ttl);
  world_.set(node, key, ttl, bytes);
}

// -- Reading -----------------------------------------------------------------------------------------

void CacheLoad::get_or_load(NodeId node, const std::string& key, Ms ttl, std::size_t bytes) {
  ReadCounts& counts = counts_of(node);
  ++counts.gets;
  if (pools_[world_.region(node)].read(world_.hash(key), world_.now(), ttl)) ++counts.pooled_hits;
  if (world_.look_up(node, key)) {
    ++counts.by_this_node;
    counts.read_times.emplace_back(0);
    return;
  }
  const auto [flight, begins] = flights_.try_emplace({node, world_.hash(key)});
  flight->second.readers.push_back(world_.now());
  if (!begins) return;
  flight->second.id = ++last_flight_;
  flight->second.key = key;
  flight->second.ttl = ttl;
  flight->second.bytes = bytes;
  flight->second.began = world_.now();
  const auto then = [this, node, hash = flight->first.second, id = flight->second.id](
                        const gossip::Claimed& claimed) { resume(node, hash, id, claimed); };
  if (!world_.claim(node, key, then) && !fetch(node, key)) begin_load(flight);
}

bool CacheLoad::fetch(NodeId node, const std::string& key) {
  const auto load_time =
      has_timed_loader_.contains(node) ? std::optional<Us>{options_.load_time} : std::nullopt;
  return world_.fetch(node, key, gossip::FetchRequest::Purpose::load, load_time);
}

/// Continues with the answer to a claim, as the library does.
void CacheLoad::resume(NodeId node, KeyHash hash, std::uint64_t id, const gossip::Claimed& claimed) {
  const auto flight = find(node, hash, id);
  if (flight == flights_.end()) return;
  using Answer = gossip::Claimed::Answer;
  if (claimed.answer == Answer::granted) flight->second.lease = claimed.id;
  const Flight before = flight->second;
  if (claimed.answer == Answer::found && land(flight)) return note_found(node, before);
  if (claimed.answer == Answer::shared) {
    count_answered(node, before, &ReadCounts::by_neighbour);
    flights_.erase(flight);
    return note_found(node, before);
  }
  if (claimed.was_fetched || !fetch(node, flight->second.key)) begin_load(flight);
}

void CacheLoad::delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame&) {
  if (received == nullptr || flights_.empty()) return;
  if (const auto* claim = std::get_if<gossip::ReceivedClaim>(received)) {
    for (const auto& record : claim->records) note_sender(to, from, record);
  } else if (const auto* fetched = std::get_if<gossip::ReceivedFetched>(received)) {
    for (const auto& record : fetched->records) note_sender(to, from, record);
  } else if (const auto* streamed = std::get_if<gossip::ReceivedRecords>(received)) {
    for (const auto& record : streamed->records) note_sender(to, from, record);
  } else if (const auto* chunk = std::get_if<gossip::ReceivedChunk>(received)) {
    note_sender(to, from, chunk->wanted.hash);
  }
}

void CacheLoad::note_sender(NodeId to, NodeId from, const crdt::Incoming& record) {
  if (record.has_value || record.large_bytes != 0) note_sender(to, from, record.meta.hash);
}

void CacheLoad::note_sender(NodeId to, NodeId from, KeyHash hash) {
  const auto flight = flights_.find({to, hash});
  if (flight != flights_.end()) flight->second.is_far = world_.region(to) != world_.region(from);
}

void CacheLoad::fetch_ended(NodeId node, KeyHash hash, bool found) {
  const auto flight = flights_.find({node, hash});
  if (flight == flights_.end() || flight->second.load) return;
  if (found) note_found(node, flight->second);
  // A watcher must not change the world, so the readers resume in an event of their own.
  world_.events().after(Us{0}, [this, node, hash, id = flight->second.id] { look_again(node, hash, id); });
}

void CacheLoad::note_found(NodeId node, const Flight& flight) {
  if (flight.began < counted_since_ || world_.paused_since(node, flight.began)) return;
  ReadCounts& counts = counts_of(node);
  (flight.is_far ? counts.fetched_far : counts.fetched_near).push_back(world_.now() - flight.began);
}

void CacheLoad::look_again(NodeId node, KeyHash hash, std::uint64_t id) {
  const auto flight = find(node, hash, id);
  if (flight == flights_.end() || flight->second.load) return;
  if (!land(flight)) begin_load(flight);
}

bool CacheLoad::land(Flights::iterator flight) {
  const NodeId node = flight->first.first;
  if (!world_.look_up_fetched(node, flight->second.key)) return false;
  count_answered(node, flight->second,
                 flight->second.is_far ? &ReadCounts::by_other_region : &ReadCounts::by_neighbour);
  const Flight landed = std::move(flight->second);
  flights_.erase(flight);
  if (landed.lease) world_.end_claim(node, landed.key, *landed.lease, {});
  return true;
}

CacheLoad::Flights::iterator CacheLoad::find(NodeId node, KeyHash hash, std::uint64_t id) {
  const auto flight = flights_.find({node, hash});
  if (flight == flights_.end() || flight->second.id != id) return flights_.end();
  if (running_ && !world_.paused_since(node, flight->second.began)) return flight;
  drop(flight);
  return flights_.end();
}

void CacheLoad::crashing(NodeId node) {
  auto flight = flights_.lower_bound({node, KeyHash{}});
  while (flight != flights_.end() && flight->first.first == node) flight = drop(flight);
  has_timed_loader_.erase(node);
  resize_pool(world_.region(node), node);
}

CacheLoad::Flights::iterator CacheLoad::drop(Flights::iterator flight) {
  const auto& [node, hash] = flight->first;
  if (const auto load = flight->second.load) {
    world_.give_up_load(node, *load);
    count_load_ended(node, hash);
  }
  return flights_.erase(flight);
}

// -- Counting ----------------------------------------------------------------------------------------

void CacheLoad::begin_counting() {
  counted_since_ = world_.now();
  counts_.assign(counts_.size(), {});
  for (auto& [of, flight] : flights_) flight.readers.clear();
}

void CacheLoad::count_answered(NodeId node, const Flight& flight, std::uint64_t ReadCounts::*by_whom) {
  ReadCounts& counts = counts_of(node);
  counts.*by_whom += flight.readers.size();
  for (const Us called : flight.readers) counts.read_times.push_back(world_.now() - called);
}

/// To what the region's nodes hold together that are up; to nothing where one of them is bounded by bytes
/// alone.
void CacheLoad::resize_pool(std::size_t region, std::optional<NodeId> without) {
  std::size_t entries = 0;
  for (NodeId node = 0; node < world_.size(); ++node) {
    if (world_.region(node) != region || !world_.up(node) || node == without) continue;
    const std::size_t capacity = world_.spec(node).store.capacity_entries;
    if (capacity == 0) return pools_[region].resize(0);
    entries += capacity;
  }
  pools_[region].resize(entries);
}

// -- Loading -----------------------------------------------------------------------------------------

void CacheLoad::begin_load(Flights::iterator flight) {
  const auto [node, hash] = flight->first;
  flight->second.load = world_.begin_load(node, flight->second.key);
  count_load(node, hash);
  const std::uint64_t id = flight->second.id;
  if (options_.load_time == Ms::zero()) return end_load(node, hash, id);
  world_.events().after(options_.load_time,
                        [this, node = node, hash = hash, id] { end_load(node, hash, id); });
}

void CacheLoad::end_load(NodeId node, KeyHash hash, std::uint64_t id) {
  const auto flight = find(node, hash, id);
  if (flight == flights_.end()) return;
  const Flight landed = std::move(flight->second);
  flights_.erase(flight);
  count_load_ended(node, hash);
  count_answered(node, landed, &ReadCounts::by_loader);
  has_timed_loader_.insert(node);
  world_.finish_load(node, *landed.load, landed.ttl, landed.bytes);
  if (landed.lease) world_.end_claim(node, landed.key, *landed.lease, world_.last_loaded(landed.bytes));
}

void CacheLoad::count_load(NodeId node, KeyHash hash) {
  ReadCounts& counts = counts_of(node);
  ++counts.loads;
  if (++loading_[{world_.region(node), hash}] > 1) ++counts.duplicate_loads;
}

void CacheLoad::count_load_ended(NodeId node, KeyHash hash) {
  const auto running = loading_.find({world_.region(node), hash});
  if (--running->second == 0) loading_.erase(running);
}

void CacheLoad::fill(Report& report) const {
  std::vector<Us> read_times;
  for (std::size_t i = 0; i < counts_.size(); ++i) {
    const ReadCounts& counts = counts_[i];
    RegionReport& region = report.regions[i];
    region.gets = counts.gets;
    region.sets = counts.sets;
    region.by_this_node = counts.by_this_node;
    region.by_neighbour = counts.by_neighbour;
    region.by_other_region = counts.by_other_region;
    region.by_loader = counts.by_loader;
    region.fetched_near = summarise(counts.fetched_near);
    region.fetched_far = summarise(counts.fetched_far);
    region.read_time = summarise(counts.read_times);
    read_times.insert(read_times.end(), counts.read_times.begin(), counts.read_times.end());
    region.loads = counts.loads;
    region.duplicate_loads = counts.duplicate_loads;
    region.pooled_entries = pools_[i].capacity();
    region.pooled_hits = counts.pooled_hits;
  }
  report.read_time = summarise(std::move(read_times));
}

}  // namespace geolru::sim
