#include "demo/sim/users/baselines.hpp"

#include <algorithm>
#include <cstring>

namespace geolru::sim {

namespace {

/// The start of each value. A read before `ready_at` waits for the query that is still running.
struct Held {
  std::uint64_t id = 0;
  Us ready_at{0};
};

Us round_trip_between(const World& world, std::size_t from, std::size_t to) {
  return world.one_way(from, to) + world.one_way(to, from);
}

std::size_t best_centre(const World& world, const std::vector<double>& weights) {
  std::vector<double> costs(weights.size());
  for (std::size_t centre = 0; centre < weights.size(); ++centre) {
    for (std::size_t from = 0; from < weights.size(); ++from)
      costs[centre] += weights[from] * static_cast<double>(round_trip_between(world, from, centre).count());
  }
  return std::ranges::min_element(costs) - costs.begin();
}

}  // namespace

PlainCache::PlainCache(World& world, const Truth& truth, Ms load_time, std::optional<std::size_t> region,
                       Counts& counts)
    : world_{world}, truth_{truth}, load_time_{load_time}, counts_{counts} {
  crdt::StoreOptions options{
      .capacity_bytes = 0, .max_ttl = world.spec(0).store.max_ttl, .replicated = false};
  bool limits_entries = true;
  for (NodeId node = 0; node < world.size(); ++node) {
    if (region && world.region(node) != *region) continue;
    options.capacity_bytes += world.spec(node).store.capacity_bytes;
    options.capacity_entries += world.spec(node).store.capacity_entries;
    limits_entries &= world.spec(node).store.capacity_entries != 0;
  }
  if (!limits_entries) options.capacity_entries = 0;
  store_ = std::make_unique<crdt::Store>(options, Origin{1});
}

void PlainCache::read(const Asked& asked, Us round_trip) {
  Held held;
  if (const crdt::BlockRef hit = store_->get(asked.key, world_.true_wall())) {
    std::memcpy(&held, hit->value().data(), sizeof held);
  } else {
    held = {world_.writes(), world_.now() + load_time_};
    hold(asked, held.id, held.ready_at);
    ++counts_.outcomes.queries;
  }
  counts_.read_times.add(round_trip + std::max(held.ready_at - world_.now(), Us{0}));
  if (const auto age = truth_.age_of(world_.hash(asked.key), held.id, world_.now(), world_.writes()))
    counts_.outcomes.stale.add(*age);
}

void PlainCache::set(const Asked& asked, std::uint64_t id) { hold(asked, id, Us{0}); }

void PlainCache::hold(const Asked& asked, std::uint64_t id, Us ready_at) {
  constexpr std::size_t slots_swept = 2;
  const Held held{id, ready_at};
  std::string value(std::max(asked.bytes, sizeof held), '.');
  std::memcpy(value.data(), &held, sizeof held);
  // As in the library, the TTL of a loaded value counts from the end of its query.
  const Ms ttl = asked.ttl + (ready_at == Us{0} ? Ms{0} : load_time_);
  store_->set(asked.key, value, std::min(ttl, store_->options().max_ttl), world_.true_wall());
  store_->sweep(slots_swept, world_.true_wall());
}

Baselines::Baselines(World& world, const Truth& truth, Ms load_time, const std::vector<double>& weights)
    : world_{world},
      load_time_{load_time},
      centre_{best_centre(world, weights)},
      central_{world, truth, load_time, std::nullopt, of_central_},
      unsent_erases_(weights.size()),
      first_member_(weights.size()) {
  for (std::size_t region = 0; region < weights.size(); ++region)
    separate_.emplace_back(world, truth, load_time, region, of_separate_);
  for (NodeId node = world.size(); node-- > 0;) first_member_[world.region(node)] = node;
}

void Baselines::read(const Asked& asked) {
  separate_[asked.region].read(asked, Us{0});
  if (reaches_centre(asked.region)) {
    central_.read(asked, round_trip_between(world_, asked.region, centre_));
    return count_bytes(asked, true);
  }
  ++of_central_.outcomes.queries;
  of_central_.read_times.add(load_time_);
}

void Baselines::write(const Asked& asked, std::optional<std::uint64_t> id) {
  id ? separate_[asked.region].set(asked, *id) : separate_[asked.region].erase(asked.key);
  const bool is_sent = reaches_centre(asked.region);
  count_bytes(asked, is_sent && id);
  if (!is_sent) return unsent_erases_[asked.region].push_back(asked.key);
  id ? central_.set(asked, *id) : central_.erase(asked.key);
}

bool Baselines::reaches_centre(std::size_t region) {
  for (std::size_t each = 0; each < unsent_erases_.size(); ++each) {
    if (unsent_erases_[each].empty() || is_apart(each)) continue;
    for (const std::string& key : std::exchange(unsent_erases_[each], {})) central_.erase(key);
  }
  return !is_apart(region);
}

bool Baselines::is_apart(std::size_t region) const {
  return world_.network().is_cut(first_member_[region], first_member_[centre_]);
}

/// Counts keys and values, but nothing of a protocol. A miss moves its value too, towards the cache.
void Baselines::count_bytes(const Asked& asked, bool with_value) {
  if (asked.region != centre_)
    of_central_.outcomes.bytes_between_regions += asked.key.size() + (with_value ? asked.bytes : 0);
}

void Baselines::begin_counting() { of_separate_ = of_central_ = {}; }

void Baselines::fill(Report& report) const {
  report.of_separate = of_separate_.outcomes;
  report.of_separate.read_time = of_separate_.read_times.summarise();
  report.of_central = of_central_.outcomes;
  report.of_central.read_time = of_central_.read_times.summarise();
  report.central_region = world_.regions()[centre_];
}

}  // namespace geolru::sim
