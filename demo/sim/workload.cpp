// demo/sim/workload.cpp – see workload.hpp.
#include "demo/sim/workload.hpp"

#include <algorithm>
#include <array>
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

void claim_and_load(World& world, NodeId node, const std::string& key,
                    const std::function<void(std::optional<gossip::ClaimId> lease)>& begin_load) {
  const bool asks = world.claim(node, key, [&world, node, key, begin_load](const gossip::Claimed& claimed) {
    using Answer = gossip::Claimed::Answer;
    if (claimed.answer == Answer::granted) return begin_load(claimed.id);
    if (claimed.answer == Answer::alone) return begin_load(std::nullopt);
    static_cast<void>(world.get(node, key));
  });
  if (!asks) begin_load(std::nullopt);
}

MixedLoad::MixedLoad(World& world, const Faults& faults, std::uint64_t seed)
    : world_{world}, faults_{faults}, random_{seed}, zipf_{faults.keys, 1.0} {}

void MixedLoad::run() {
  running_ = true;
  ++round_;
  for (NodeId node = 0; node < world_.size(); ++node) next(node, round_);
}

void MixedLoad::next(NodeId node, std::uint64_t round) {
  const std::uint64_t mean = 1'000'000 / std::max(1u, faults_.operations_per_s);
  world_.events().after(Us{static_cast<std::int64_t>(1 + random_.below(2 * mean))}, [this, node, round] {
    if (round != round_) return;
    if (world_.up(node) && !world_.paused(node)) operate(node);
    next(node, round);
  });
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
    const bool is_large = f.large_values != 0 && random_.chance(f.large_values);
    const auto bytes = is_large ? Faults::large_value_bytes : random_.below(f.value_bytes_max + 1);
    return static_cast<void>(world_.set(node, k, random_.pick(f.ttls), bytes));
  }
  if (is(f.erases)) return world_.erase(node, k);
  if (is(f.gets)) return read(node, k);
  if (is(f.loads)) return random_.chance(100) ? herd(node, k) : load(node, k);
  if (is(f.races)) return race(k);
  if (random_.chance(100)) world_.clear(node);
}

/// Misses take turns at every purpose of a fetch, so that waiting and background requests for one key meet.
void MixedLoad::read(NodeId node, const std::string& key) {
  using Purpose = gossip::FetchRequest::Purpose;
  constexpr std::array purposes{Purpose::background, Purpose::fetch, Purpose::rewrite, Purpose::load};
  const Purpose purpose = purposes.at(operations_ % purposes.size());
  if (purpose == Purpose::background) return static_cast<void>(world_.get(node, key));
  if (!world_.look_up(node, key) && world_.store(node).may_be_wanted(world_.hash(key), world_.wall(node)))
    world_.fetch(node, key, purpose, faults_.load_max / 2);
}

void MixedLoad::herd(NodeId first, const std::string& key) {
  for (NodeId node = 0; node < world_.size(); ++node) {
    if (world_.region(node) == world_.region(first) && world_.up(node) && !world_.paused(node))
      load(node, key);
  }
}

void MixedLoad::load(NodeId node, const std::string& key) {
  claim_and_load(world_, node, key, [this, node, key](auto lease) { begin_load(node, key, lease); });
}

/// One loader in five finds nothing, and one in ten throws. Writes overtake some of the others.
void MixedLoad::begin_load(NodeId node, const std::string& key, std::optional<gossip::ClaimId> lease) {
  using Kind = gossip::LoadResult::Kind;
  const LoadId load = world_.begin_load(node, key);
  const Ms ttl = random_.pick(faults_.ttls);
  const auto takes = 1 + random_.below(static_cast<std::uint64_t>(faults_.load_max.count()) * 1000);
  const auto draw = random_.below(10);
  const Kind kind = draw < 2 ? Kind::nothing : draw < 3 ? Kind::failed : Kind::value;
  world_.events().after(Us{static_cast<std::int64_t>(takes)}, [this, node, key, load, ttl, lease, kind,
                                                               incarnation = world_.incarnations(node)] {
    gossip::LoadResult result{.kind = kind};
    if (kind != Kind::value) {
      world_.give_up_load(node, load);
    } else {
      result = end_load(node, load, ttl) ? world_.last_loaded() : gossip::LoadResult{.kind = Kind::failed};
    }
    const bool is_there = world_.up(node) && world_.incarnations(node) == incarnation && !world_.paused(node);
    if (lease && is_there) world_.end_claim(node, key, *lease, result);
  });
}

bool MixedLoad::end_load(NodeId node, LoadId load, Ms ttl) {
  if (!running_ || !world_.up(node) || world_.paused(node)) {
    world_.give_up_load(node, load);
    return false;
  }
  if (!world_.finish_load(node, load, ttl)) ++loads_refused_;
  return true;
}

void MixedLoad::race(const std::string& key) {
  const auto write = [this, key] {
    const NodeId node = any_node();
    if (!running_ || !world_.up(node) || world_.paused(node)) return;
    if (random_.chance(500)) return world_.erase(node, key);
    world_.set(node, key, faults_.max_ttl);
  };
  const auto load = [this, key] {
    const NodeId node = any_node();
    if (!running_ || !world_.up(node) || world_.paused(node)) return;
    const LoadId begun = world_.begin_load(node, key);
    soon([this, node, begun] { end_load(node, begun, faults_.max_ttl); });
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

}  // namespace geolru::sim
