// lib/loader.cpp – see loader.hpp. A call first leads the flights that it begins, and only then follows those
// of other callers. So two calls that want each other's keys never wait for each other.
#include "lib/loader.hpp"

#include <algorithm>
#include <stdexcept>
#include <unordered_map>

#include "lib/forking.hpp"

namespace geolru {
namespace {

void check_loaded(std::string_view value) {
  if (value.size() <= crdt::limits::value_bytes_max) return;
  throw std::length_error{"geolru: the loader returned " + std::to_string(value.size()) +
                          " bytes; a value has at most " + std::to_string(crdt::limits::value_bytes_max)};
}

/// Returns the loaded value for each of `keys`, or null where the loader returned none.
std::unordered_map<std::string_view, const std::string*> index_by_key(
    std::span<const std::string_view> keys, std::span<const std::pair<std::string, std::string>> loaded) {
  std::unordered_map<std::string_view, const std::string*> values;
  values.reserve(keys.size());
  for (const std::string_view key : keys) values.emplace(key, nullptr);
  for (const auto& [key, value] : loaded) {
    const auto place = values.find(key);
    if (place == values.end()) {
      throw std::logic_error{"geolru: the loader returned a value for \"" + key.substr(0, 100) +
                             "\", a key that it was not given"};
    }
    check_loaded(value);
    place->second = &value;
  }
  return values;
}

}  // namespace

/// If the loader forked and this is the child, abandons the parent's loads without touching the store.
class Loader::AbandonOnFork {
 public:
  AbandonOnFork(const bool& inherited, std::span<Request> requests)
      : inherited_{inherited}, requests_{requests} {}
  ~AbandonOnFork() {
    if (!inherited_) return;
    for (Request& each : requests_) {
      if (each.seat.load) each.seat.load->abandon();
    }
  }
  AbandonOnFork(const AbandonOnFork&) = delete;
  AbandonOnFork& operator=(const AbandonOnFork&) = delete;

 private:
  const bool& inherited_;
  const std::span<Request> requests_;
};

Loader::Loader(Parts parts, crdt::Ms fetch_timeout, crdt::Ms load_wait)
    : cache_{std::move(parts)},
      fetch_timeout_{fetch_timeout},
      load_wait_{load_wait},
      flights_{cache_.store} {}

void Loader::load(const Miss& miss, const LoadOne& loader, const Call& call) {
  std::optional<std::string> loaded;
  const auto source = [&](std::span<Request> one) {
    loaded = loader(one.front().miss.key);
    if (!loaded) return;
    check_loaded(*loaded);
    one.front().loaded = &*loaded;
  };
  Request request{.miss = miss};
  lead({&request, 1}, std::cref(source), call.ttl, true);
  follow({&request, 1}, call.wait_at_most);
}

void Loader::load_many(std::vector<Miss> misses, const LoadMany& loader, const Call& call) {
  fetch(misses);
  std::vector<Request> requests;
  requests.reserve(misses.size());
  for (const Miss& miss : misses) {
    if (!*miss.value) requests.push_back({.miss = miss});
  }

  std::vector<std::pair<std::string, std::string>> loaded;
  const auto source = [&](std::span<Request> group) {
    std::vector<std::string_view> keys;
    keys.reserve(group.size());
    for (const Request& each : group) {
      if (each.seat.leads) keys.push_back(each.miss.key);
    }
    loaded = loader(keys);
    const auto values = index_by_key(keys, loaded);
    for (Request& each : group) {
      if (each.seat.leads) each.loaded = values.at(each.miss.key);
    }
  };
  for (std::span<Request> rest = requests; !rest.empty();) {
    const auto group = rest.first(std::min(rest.size(), loads_at_once));
    lead(group, std::cref(source), call.ttl, false);
    rest = rest.subspan(group.size());
  }
  follow(requests, call.wait_at_most);
}

/// Joins the flight of each key, and ends the flights that this call has begun. `takes_lease` requires a
/// single request.
void Loader::lead(std::span<Request> requests, const Source& source, crdt::Ms ttl, bool takes_lease) {
  const AbandonOnFork abandon_on_fork{cache_.inherited, requests};
  Lease lease{*this};
  try {
    for (Request& each : requests) {
      each.seat = flights_.join(each.miss.key, each.miss.rejected, cache_.clock.now(), *each.miss.value);
      each.follows = each.seat.flight && !each.seat.leads;
    }
    const bool asks = takes_lease && requests.front().seat.leads && may_fetch();
    if (!asks || !ask_other_nodes(requests.front(), lease)) run_loader(requests, source, ttl, lease);
  } catch (...) {
    lease.end();
    for (Request& each : requests) {
      if (each.seat.leads && !cache_.inherited) flights_.fail(each.miss.key, each.seat);
    }
    throw;
  }
  // The lease ends first. Otherwise the next caller would find it held by this node, and load outside the
  // rounds.
  lease.end();
  for (Request& each : requests) {
    if (each.seat.leads) flights_.complete(each.miss.key, each.seat, *each.miss.value);
  }
}

/// Calls the loader for the requests that lead, and stores its values.
void Loader::run_loader(std::span<Request> requests, const Source& source, crdt::Ms ttl, Lease& lease) {
  using Kind = gossip::LoadResult::Kind;
  Leading leading;
  std::uint64_t unfinished = 0;
  for (Request& each : requests) {
    if (!each.seat.leads) continue;
    leading.add(*each.seat.flight);
    ++unfinished;
  }
  if (unfinished == 0) return;
  loads_ += unfinished;
  lease.set_result({.kind = Kind::failed});
  try {
    source(requests);
    if (cache_.inherited) refuse_inherited();
    for (Request& each : requests) {
      if (!each.seat.leads) continue;
      crdt::BlockRef block = store_result(each, ttl);
      --unfinished;
      if (block) each.miss.value->emplace(*block, block->value());
      const Kind kind = block ? Kind::value : Kind::nothing;
      lease.set_result({kind, std::move(block)});
    }
  } catch (...) {
    loads_failed_ += unfinished;
    throw;
  }
}

/// Tries to store the loader's value. Returns the value whether or not it was stored, or null if there is
/// none.
crdt::BlockRef Loader::store_result(Request& request, crdt::Ms ttl) {
  if (request.loaded == nullptr) {
    ++loads_empty_;
    return {};
  }
  const std::string_view key = request.miss.key;
  const std::string& value = *request.loaded;
  const WriteThrottle::Permit permit{cache_.throttle, key.size() + value.size()};
  auto written = cache_.store.finish_load(*std::move(request.seat.load), key, value, ttl, cache_.clock.now());
  if (written) cache_.on_write(*written);
  if (written && written->block) return std::move(written->block);
  ++loads_not_stored_;
  return crdt::BlockRef{crdt::Block::make({}, value)};
}

/// Takes the outcomes of the flights that other callers lead. After a timeout, takes the stored value
/// instead.
void Loader::follow(std::span<Request> requests, std::optional<crdt::Ms> wait_at_most) {
  std::optional<gossip::SteadyMs> deadline;
  if (wait_at_most) deadline = gossip::steady_now() + std::clamp(*wait_at_most, crdt::Ms::zero(), wait_max);
  for (Request& each : requests) {
    if (!each.follows) continue;
    ++loads_shared_;
    if (each.seat.flight->wait(deadline ? std::optional{*deadline - gossip::steady_now()} : std::nullopt)) {
      *each.miss.value = each.seat.flight->outcome();
    } else {
      take_stored(each.miss);
    }
  }
}

void Loader::close() {
  closed_.store(true, std::memory_order_release);
  fetches_.end_all();
  claims_.end_all();
}

void Loader::note_decode_miss(bool was_hit) {
  ++decode_misses_;
  if (was_hit) ++undecodable_hits_;
}

void Loader::add_counters(Counters& counters) {
  static_cast<LoadCounters&>(counters) = {.loads = loads_,
                                          .loads_empty = loads_empty_,
                                          .loads_failed = loads_failed_,
                                          .loads_shared = loads_shared_,
                                          .decode_misses = decode_misses_,
                                          .loads_not_stored = loads_not_stored_};
  const std::uint64_t undecodable = undecodable_hits_;
  counters.misses += undecodable;
  // A read is a hit until its value has failed to decode. A counter must not fall, so a hit that was reported
  // stays.
  const std::uint64_t hits = counters.hits - std::min(counters.hits, undecodable);
  std::uint64_t reported = hits_reported_;
  while (reported < hits && !hits_reported_.compare_exchange_weak(reported, hits)) {
  }
  counters.hits = std::max(reported, hits);
}

}  // namespace geolru
