// demo/sim/scenarios/meter.cpp – see meter.hpp.
#include "demo/sim/scenarios/meter.hpp"

#include <algorithm>

namespace geolru::sim {

Meter::Meter(World& world)
    : world_{world},
      pairs_(world.regions().size() * world.regions().size()),
      by_region_(world.regions().size()) {
  world_.watch(*this);
}

void Meter::wrote(NodeId node, const Write& write) {
  ++writes_;
  std::deque<Made>& log = made_[write.stamp.origin];
  log.insert(std::ranges::upper_bound(log, write.stamp.hlc, {}, &Made::stamp),
             {.stamp = write.stamp.hlc, .at = write.made_at, .by = static_cast<std::uint32_t>(node)});
}

Meter::Made* Meter::find(const Stamp& stamp) {
  std::deque<Made>& log = made_[stamp.origin];
  const auto found = std::ranges::lower_bound(log, stamp.hlc, {}, &Made::stamp);
  return found != log.end() && found->stamp == stamp.hlc ? &*found : nullptr;
}

void Meter::delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame& frame) {
  const bool is_inside = world_.region(to) == world_.region(from);
  if (is_inside && to != from) by_region_[world_.region(to)].bytes_inside += frame->size();
  if (!is_inside) by_region_[world_.region(from)].bytes_out += frame->size();
  if (!is_inside && !bad_) crossings_.bytes += frame->size();
  const auto* records = std::get_if<gossip::ReceivedRecords>(received);
  if (!records) return;
  for (const auto& record : records->records) {
    Made* const write = find(record.meta.stamp);
    if (!write || write->by == to || write->at < counted_since_) continue;
    count_crossing(to, from, *write);
    if (world_.version_at(to, record.meta.hash) >= record.meta.version()) continue;
    Pair& pair = pairs_[world_.region(write->by) * by_region_.size() + world_.region(to)];
    const Us took = world_.now() - write->at;
    if (!bad_ && write->at >= good_since_) {
      pair.delays.add(took);
    } else {
      ++pair.late;
      pair.late_max = std::max(pair.late_max, took);
    }
  }
}

void Meter::count_crossing(NodeId to, NodeId from, Made& write) {
  const std::size_t region = world_.region(to);
  if (bad_ || write.at < good_since_ || region == world_.region(from)) return;
  ++crossings_.records;
  if ((write.has_entered & (1U << region)) == 0) ++crossings_.writes;
  write.has_entered |= 1U << region;
}

void Meter::begin_counting() {
  counted_since_ = world_.now();
  good_since_ = std::max(good_since_, counted_since_);
  pairs_.assign(pairs_.size(), {});
  by_region_.assign(by_region_.size(), {});
  crossings_ = {};
  writes_ = 0;
}

void Meter::bad_times(bool begin) {
  bad_ = begin;
  if (!begin) good_since_ = world_.now();
}

void Meter::sample() {
  for (std::size_t i = 0; i < std::min(world_.size(), samples_at_once); ++i) {
    const NodeId node = next_sample_++ % world_.size();
    if (!world_.up(node)) continue;
    RegionReport& region = by_region_[world_.region(node)];
    for (const auto& [other, behind] : world_.engine(node).staleness(world_.now_at(node))) {
      Us& worst = bad_ ? region.staleness_faults : region.staleness_healthy;
      worst = std::max(worst, Us{behind.age});
      region.staleness_by_second.resize(static_cast<std::size_t>(world_.now() / 1s) + 1);
      region.staleness_by_second.back() = std::max(region.staleness_by_second.back(), Us{behind.age});
    }
    store_bytes_max_ = std::max(store_bytes_max_, world_.store(node).stats().bytes);
  }
}

void Meter::healed() {
  crdt::Stamps written;
  for (const NodeId node : world_.members_up()) {
    const Origin self = world_.store(node).self();
    if (!made_[self].empty()) crdt::raise_stamp(written, self, made_[self].back().stamp);
  }
  heals_.push_back({.at = world_.now()});
  known_at_heal_.push_back(std::move(written));
  poll_heal(heals_.size() - 1);
}

void Meter::poll_heal(std::size_t index) {
  HealReport& heal = heals_[index];
  for (const NodeId node : world_.members_up()) {
    const crdt::Stamps& watermarks = world_.engine(node).watermarks();
    for (const auto& [origin, written] : known_at_heal_[index]) {
      if (crdt::find_stamp(watermarks, origin) >= written) continue;
      world_.events().after(1ms, [this, index] { poll_heal(index); });
      return;
    }
  }
  heal.caught_up = true;
  heal.caught_up_after = world_.now() - heal.at;
}

void Meter::fill(Report& report) const {
  const auto& names = world_.regions();
  report.regions = by_region_;
  for (NodeId node = 0; node < world_.size(); ++node) ++report.regions[world_.region(node)].nodes;
  report.writes = writes_;
  for (std::size_t from = 0; from < names.size(); ++from) {
    for (std::size_t to = 0; to < names.size(); ++to) {
      const Pair& pair = pairs_[from * names.size() + to];
      if (pair.delays.empty() && pair.late == 0) continue;
      PairReport out{.from = names[from], .to = names[to]};
      out.one_way = world_.one_way(from, to);
      out.arrived = pair.delays.summarise();
      out.late = pair.late;
      out.late_max = pair.late_max;
      report.pairs.push_back(std::move(out));
    }
  }
  for (const RegionReport& region : by_region_) report.of_geolru.bytes_between_regions += region.bytes_out;
  report.store_bytes_max = store_bytes_max_;
  report.heals = heals_;
  report.crossings = crossings_;
}

}  // namespace geolru::sim
