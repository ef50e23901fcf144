// demo/sim/users/cache_load.cpp – see cache_load.hpp.
#include "demo/sim/users/cache_load.hpp"

#include <algorithm>
#include <cmath>

#include "demo/sim/users/load_call.hpp"
#include "demo/sim/world/messages.hpp"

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
  world_.is_source_down = false;
  if (options_.trace) return next_traced(0, world_.now());
  for (NodeId node = 0; node < world_.size(); ++node) next_drawn(node);
}

void CacheLoad::next_drawn(NodeId node) {
  const auto mean = static_cast<std::uint64_t>(1e6 / options_.operations_per_s);
  world_.events().after(Us{static_cast<std::int64_t>(1 + random_.below(2 * mean))}, [this, node] {
    if (world_.is_source_down) return;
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
    if (world_.is_source_down) return;
    const Request& due = options_.trace->requests[index];
    const Ms ttl = due.ttl.count() > 0 ? due.ttl : options_.ttl;
    request(random_.below(world_.size()), options_.trace->keys[due.key], ttl, due.bytes);
    next_traced(index + 1, round_began);
  });
}

void CacheLoad::request(NodeId node, const std::string& key, Ms ttl, std::size_t bytes) {
  if (!world_.awake(node)) return;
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
  const std::pair place{node, world_.hash(key)};
  const bool is_first = !missed_.contains(place);
  const std::shared_ptr<Missed> missed = missed_.try_emplace(place, std::make_shared<Missed>()).first->second;
  LoadCall call{.keys = {key}, .options = {.ttl = ttl}, .takes = options_.load_time};
  call.loader = [=, this](const std::string&) {
    missed->is_loaded = true;
    ++counts_of(node).loads;
    Us& until = loading_until_[{world_.region(node), place.second}];
    if (std::exchange(until, world_.now() + options_.load_time) > world_.now())
      ++counts_of(node).duplicate_loads;
    return Loaded{World::value(world_.next_write_id(), bytes, {})};
  };
  call.then = [=, this, called = world_.now()](const std::string&, const std::optional<Value>&, bool is_hit) {
    if (is_first) missed_.erase(place);
    if (called < counted_since_ || world_.paused_since(node, called)) return;
    counts_of(node).read_times.push_back(world_.now() - called);
    is_hit ? static_cast<void>(++counts_of(node).by_this_node)
           : count_answer(node, called, *missed, is_first);
  };
  sim::get_or_load(world_, node, std::move(call));
}

void CacheLoad::delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame&) {
  if (received == nullptr || missed_.empty()) return;
  if (const auto* chunk = std::get_if<gossip::ReceivedChunk>(received))
    note_sender(to, from, chunk->wanted.hash);
  if (!is_one_of<gossip::ReceivedClaim, gossip::ReceivedFetched, gossip::ReceivedRecords>(*received)) return;
  for (const crdt::Incoming& record : records_of(*received)) {
    if (record.has_value || record.large_bytes != 0) note_sender(to, from, record.meta.hash);
  }
}

void CacheLoad::note_sender(NodeId to, NodeId from, KeyHash hash) {
  const auto missed = missed_.find({to, hash});
  if (missed != missed_.end()) missed->second->is_far = world_.region(to) != world_.region(from);
}

void CacheLoad::crashing(NodeId node) {
  std::erase_if(missed_, [&](const auto& each) { return each.first.first == node; });
  resize_pool(world_.region(node), node);
}

// -- Counting ----------------------------------------------------------------------------------------

void CacheLoad::begin_counting() {
  counted_since_ = world_.now();
  counts_.assign(counts_.size(), {});
}

void CacheLoad::count_answer(NodeId node, Us called, const Missed& missed, bool is_first) {
  ReadCounts& counts = counts_of(node);
  ++(missed.is_loaded ? counts.by_loader : missed.is_far ? counts.by_other_region : counts.by_neighbour);
  if (is_first && !missed.is_loaded)
    (missed.is_far ? counts.fetched_far : counts.fetched_near).push_back(world_.now() - called);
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

void CacheLoad::fill(Report& report) const {
  std::vector<Us> read_times;
  for (std::size_t i = 0; i < counts_.size(); ++i) {
    const ReadCounts& counts = counts_[i];
    RegionReport& region = report.regions[i];
    static_cast<RequestCounts&>(region) = counts;
    region.fetched_near = summarise(counts.fetched_near);
    region.fetched_far = summarise(counts.fetched_far);
    region.read_time = summarise(counts.read_times);
    read_times.insert(read_times.end(), counts.read_times.begin(), counts.read_times.end());
    region.pooled_entries = pools_[i].capacity();
  }
  report.read_time = summarise(std::move(read_times));
}

}  // namespace geolru::sim
