// demo/sim/users/workload.cpp – see workload.hpp.
#include "demo/sim/users/workload.hpp"

#include <algorithm>
#include <cmath>

namespace geolru::sim {

Zipf::Zipf(std::size_t n, double exponent) {
  double sum = 0;
  cumulative_.reserve(n);
  for (std::size_t i = 1; i <= n; ++i) {
    sum += exponent == 1.0 ? 1.0 / static_cast<double>(i) : std::pow(static_cast<double>(i), -exponent);
    cumulative_.push_back(sum);
  }
}

std::size_t Zipf::draw(Random& random) const {
  const double unit = static_cast<double>(random.next() >> 11) * 0x1p-53;
  const auto it = std::upper_bound(cumulative_.begin(), cumulative_.end(), unit * cumulative_.back());
  return std::min<std::size_t>(static_cast<std::size_t>(it - cumulative_.begin()), cumulative_.size() - 1);
}

MixedLoad::MixedLoad(World& world, LoadUsers& loads, const Faults& faults, Random& seeds)
    : world_{world},
      loads_{loads},
      faults_{faults},
      random_{seeds.next()},
      entry_random_{seeds.next()},
      zipf_{faults.keys, 1.0} {}

void MixedLoad::run() {
  running_ = true;
  timers_.cancel();
  const unsigned per_s = std::max(1U, faults_.operations_per_s);
  for (NodeId node = 0; node < world_.size(); ++node) repeat(&MixedLoad::operate, node, per_s, random_);
  for (NodeId node = 0; node < world_.size() && faults_.tags != 0; ++node)
    repeat(&MixedLoad::use_attributes, node, std::min(per_s, 20U), entry_random_);
}

void MixedLoad::repeat(void (MixedLoad::*operation)(NodeId), NodeId node, unsigned per_s, Random& random) {
  const auto pause = [&random, per_s] { return Us{random.between(1, 2 * (1'000'000 / per_s))}; };
  timers_.repeat(pause, [this, operation, node] {
    if (world_.awake(node)) (this->*operation)(node);
  });
}

std::size_t MixedLoad::draw_bytes(Random& random) const {
  const bool is_large = faults_.large_values != 0 && random.chance(faults_.large_values);
  return is_large ? Faults::large_value_bytes : random.below(faults_.value_bytes_max + 1);
}

std::string MixedLoad::key() {
  const std::size_t n = faults_.skewed_keys ? zipf_.draw(random_) : random_.below(faults_.keys);
  return "k" + std::to_string(n);
}

void MixedLoad::operate(NodeId node) {
  ++operations_;
  const Faults& f = faults_;
  std::uint64_t draw = random_.below(f.sets + f.erases + f.gets + f.loads + f.clears + f.races);
  const auto is = [&draw](unsigned weight) {
    if (draw < weight) return true;
    draw -= weight;
    return false;
  };
  const std::string k = key();
  if (is(f.sets)) {
    const std::size_t bytes = draw_bytes(random_);
    const Ms ttl = random_.pick(f.ttls);
    return static_cast<void>(
        world_.set(node, k, ttl == f.max_ttl ? world_.spec(node).store.max_ttl : ttl, bytes));
  }
  if (is(f.erases)) return world_.erase(node, k);
  if (is(f.gets)) return read(node, k);
  if (is(f.loads)) return random_.chance(100) ? herd(node, k) : loads_.load(node, k);
  if (is(f.races)) return race(k);
  if (random_.chance(100)) world_.clear(node);
}

/// Reads take turns, so that waiting and background requests for one key meet.
void MixedLoad::read(NodeId node, const std::string& key) {
  if (operations_ % 3 == 0) return static_cast<void>(world_.get(node, key));
  if (!world_.look_up(node, key))
    world_.process(node).read(key, {.rewrites = operations_ % 3 == 1}, [](const crdt::BlockRef&) {});
}

void MixedLoad::herd(NodeId first, const std::string& key) {
  for (NodeId node = 0; node < world_.size(); ++node) {
    if (world_.region(node) == world_.region(first) && world_.awake(node)) loads_.load(node, key);
  }
}

void MixedLoad::end_load(NodeId node, LoadId load) {
  if (!running_ || !world_.awake(node)) return world_.give_up_load(node, load);
  if (!world_.finish_load(node, load, faults_.max_ttl)) ++loads_refused_;
}

void MixedLoad::race(const std::string& key) {
  const auto write = [this, key] {
    const NodeId node = any_node();
    if (!running_ || !world_.awake(node)) return;
    if (random_.chance(500)) return world_.erase(node, key);
    world_.set(node, key, faults_.max_ttl);
  };
  const auto load = [this, key] {
    const NodeId node = any_node();
    if (!running_ || !world_.awake(node)) return;
    const LoadId begun = world_.begin_load(node, key);
    soon([this, node, begun] { end_load(node, begun); });
  };
  write();
  for (unsigned i = random_.pick({1u, 2u, 4u}); i > 0; --i) soon(load);
  for (unsigned i = random_.pick({1u, 2u}); i > 0; --i) soon(write);
}

void MixedLoad::soon(std::function<void()> what) {
  const auto within = static_cast<std::uint64_t>(Us{faults_.max_drift}.count());
  const Us delay{static_cast<std::int64_t>(1 + random_.below(random_.pick({within, within / 8}) + 1))};
  world_.events().after(delay, std::move(what));
}

// -- Entries with attributes -------------------------------------------------------------------------

void MixedLoad::use_attributes(NodeId node) {
  const std::string key = "k" + std::to_string(entry_random_.below(faults_.keys));
  if (entry_random_.chance(30)) {
    ++tag_erases_;
    world_.erase_tag(node, draw_tag());
  } else if (entry_random_.chance(300)) {
    const std::size_t bytes = draw_bytes(entry_random_);
    const Ms ttl = entry_random_.pick(faults_.ttls);
    world_.set_entry(node, key, ttl, bytes, world_.process(node).policy.for_set(draw_options()).attributes);
  } else {
    loads_.load(node, key, draw_options());
  }
}

std::string MixedLoad::draw_tag() { return "t" + std::to_string(entry_random_.below(faults_.tags)); }

SetOptions MixedLoad::draw_options() {
  SetOptions options;
  for (unsigned i = entry_random_.pick({0U, 1U, 1U, 3U}); i > 0; --i) options.tags.push_back(draw_tag());
  if (entry_random_.chance(500)) options.refresh_after = Ms{entry_random_.pick({20, 150, 1'000})};
  if (entry_random_.chance(400)) options.stale_if_error = entry_random_.pick({Ms{300}, faults_.max_ttl / 2});
  if (entry_random_.chance(500)) options.empty_ttl = entry_random_.pick(faults_.ttls);
  return options;
}

}  // namespace geolru::sim
