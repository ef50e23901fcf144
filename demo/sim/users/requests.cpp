#include "demo/sim/users/requests.hpp"

#include <algorithm>
#include <cmath>
#include <format>
#include <stdexcept>

#include "crdt/base/text.hpp"
#include "demo/sim/users/key_sample.hpp"
#include "demo/sim/world/round_trips.hpp"

namespace geolru::sim {

std::vector<std::size_t> place_regions(const Trace& trace, const std::vector<std::string>& regions) {
  std::vector<std::size_t> places;
  for (const Trace::Region& wanted : trace.regions) {
    const auto found =
        std::ranges::find_if(regions, [&](auto& each) { return is_same_name(each, wanted.name); });
    places.push_back(found - regions.begin());
    if (found != regions.end()) continue;
    std::string known;
    for (const std::string& region : regions) known += (known.empty() ? "" : ", ") + text::quote(region);
    throw std::invalid_argument(
        std::format("line {} of the trace: the region {} is not in this run, which has {}; name it in "
                    "--regions or --round-trips",
                    wanted.first_line, text::quote(wanted.name), known));
  }
  return places;
}

Requests::Requests(World& world, const CacheLoadOptions& options, std::uint64_t seed,
                   std::function<void(const Made&)> make)
    : world_{world},
      options_{options},
      make_{std::move(make)},
      random_{seed},
      zipf_{options.trace ? 1 : options.keys, options.zipf},
      callers_(world.regions().size()) {
  if (options.trace) {
    places_ = place_regions(*options.trace, world.regions());
    for (const std::string& key : options.trace->keys)
      is_sampled_.push_back(is_in_sample(key, options.sample, seed));
  }
  const NodeId first = world.size_with_followers() > world.size() ? world.size() : 0;
  for (NodeId node = first; node < world.size_with_followers(); ++node)
    callers_[world.region(node)].push_back(node);
}

std::vector<double> Requests::weights() const {
  std::vector<double> weights(callers_.size(), places_.empty() ? 1 : 0);
  if (places_.empty()) return weights;
  for (const Request& request : options_.trace->requests) ++weights[places_[request.region]];
  return weights;
}

void Requests::run() {
  world_.is_source_down = false;
  if (options_.trace) return next_traced(0, world_.now());
  for (NodeId member = 0; member < world_.size(); ++member) next_drawn(member);
}

void Requests::next_drawn(NodeId member) {
  const auto mean = static_cast<std::uint64_t>(1e6 / options_.operations_per_s);
  world_.events().after(Us{static_cast<std::int64_t>(1 + random_.below(2 * mean))}, [this, member] {
    if (world_.is_source_down) return;
    const std::string key = "k" + std::to_string(zipf_.draw(random_));
    make(caller_for(member), std::nullopt, key, options_.ttl, options_.value_bytes);
    next_drawn(member);
  });
}

void Requests::next_traced(std::size_t index, Us round_began) {
  const auto& requests = options_.trace->requests;
  const double spacing = options_.spacing(world_.size());
  if (index == requests.size()) {
    if (!options_.repeats_trace) return;
    index = 0;
    // Every round has to advance virtual time, or a trace of one request would repeat for ever at one
    // instant.
    const bool keeps_own_pace = options_.trace->timed && world_.now() > round_began;
    round_began =
        world_.now() + (keeps_own_pace ? Us{0} : Us{std::max<std::int64_t>(1, std::llround(spacing))});
  }
  // Requests outside the sample need no event of their own, and are counted with the next one that has an event.
  const std::size_t first = index;
  while (index + 1 < requests.size() && !is_sampled_[requests[index].key]) ++index;
  const Request& r = requests[index];
  const double offset = options_.trace->timed ? static_cast<double>(Us{r.at}.count()) / options_.trace_speed
                                              : spacing * static_cast<double>(index);
  world_.events().at(round_began + Us{static_cast<std::int64_t>(offset)}, [this, first, index, round_began] {
    if (world_.is_source_down) return;
    for (std::size_t i = first; i <= index; ++i) play(options_.trace->requests[i]);
    next_traced(index + 1, round_began);
  });
}

void Requests::play(const Request& request) {
  const Trace& trace = *options_.trace;
  const NodeId node =
      places_.empty() ? caller_for(random_.below(world_.size())) : caller_in(places_[request.region]);
  make(node, trace.has_ops ? std::optional{request.op} : std::nullopt, trace.keys[request.key],
       request.ttl.count() > 0 ? Ms{request.ttl} : options_.ttl,
       trace.has_sizes ? request.bytes : options_.unsized_bytes, is_sampled_[request.key]);
}

void Requests::make(NodeId node, std::optional<Request::Op> op, const std::string& key, Ms ttl,
                    std::size_t bytes, bool is_sampled) {
  if (!op && world_.awake(node) && random_.chance(options_.writes_per_mille)) op = Request::Op::set;
  make_({node, op.value_or(Request::Op::get), key, std::min(ttl, world_.spec(node).store.max_ttl), bytes,
         is_sampled});
}

NodeId Requests::caller_for(NodeId member) {
  return world_.size_with_followers() > world_.size() ? caller_in(world_.region(member)) : member;
}

NodeId Requests::caller_in(std::size_t region) {
  const std::vector<NodeId>& all = callers_[region];
  const auto is_awake = [this](NodeId node) { return world_.awake(node); };
  const auto awake = static_cast<std::uint64_t>(std::ranges::count_if(all, is_awake));
  std::uint64_t skips = awake == 0 ? 0 : random_.below(awake);
  for (const NodeId node : all) {
    if (is_awake(node) && skips-- == 0) return node;
  }
  return all.front();
}

}  // namespace geolru::sim
