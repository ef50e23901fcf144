// gossip/cluster/dns_cache.cpp – see names.hpp.
#include "gossip/cluster/dns_cache.hpp"

#include <algorithm>

#include "crdt/limits.hpp"

namespace geolru::gossip {

using crdt::limits::addresses_per_seed_max;
using crdt::limits::lookups_max;

namespace {

constexpr Ms look_up_again{30'000};
/// An answer that takes longer may never come: some waits of the system's resolver have no limit.
constexpr Ms answer_max{60'000};
/// A name that does not resolve is tried again later than an address that does not answer.
constexpr Backoff lookup_retry{Ms{400}, Ms{3'000}};

}  // namespace

DnsCache::DnsCache(const std::vector<std::string>& seeds) {
  for (const std::string& seed : seeds) seeds_.try_emplace(seed);
}

void DnsCache::resolved(SteadyMs now, const std::string& name, const std::vector<Address>& addresses,
                        Random& random) {
  if (const auto seed = seeds_.find(name); seed != seeds_.end()) {
    Seed& known = seed->second;
    known.failures = addresses.empty() ? known.failures + 1 : 0;
    known.next = now + (addresses.empty() ? lookup_retry.jittered(known.failures, random) : look_up_again);
  }
  if (asked_.erase(name) == 0) return;
  const std::size_t count = std::min(addresses.size(), addresses_per_seed_max);
  untried_[name].assign(addresses.begin(), addresses.begin() + static_cast<std::ptrdiff_t>(count));
}

std::optional<Address> DnsCache::next_place(const std::string& name) {
  if (const auto it = untried_.find(name); it != untried_.end() && !it->second.empty()) {
    Address next = std::move(it->second.front());
    it->second.pop_front();
    return next;
  }
  if (!is_sought(name)) waiting_.push_back(name);
  return std::nullopt;
}

bool DnsCache::is_sought(const std::string& name) const {
  return asked_.contains(name) || std::ranges::find(waiting_, name) != waiting_.end();
}

void DnsCache::forget(const std::string& name) {
  untried_.erase(name);
  std::erase(waiting_, name);
}

std::vector<std::string> DnsCache::take(SteadyMs now) {
  std::vector<std::string> names;
  for (auto& [name, seed] : seeds_) {
    if (seed.next > now) continue;
    seed.next = now + answer_max;
    names.push_back(name);
  }
  std::erase_if(asked_, [&](const auto& asked) { return asked.second <= now; });
  while (!waiting_.empty() && asked_.size() < lookups_max) {
    asked_.emplace(waiting_.front(), now + answer_max);
    names.push_back(std::move(waiting_.front()));
    waiting_.pop_front();
  }
  return names;
}

SteadyMs DnsCache::deadline() const {
  SteadyMs next = SteadyMs::max();
  for (const auto& [name, seed] : seeds_) next = std::min(next, seed.next);
  if (waiting_.empty()) return next;
  if (asked_.size() < lookups_max) return SteadyMs{};
  for (const auto& [name, until] : asked_) next = std::min(next, until);
  return next;
}

}  // namespace geolru::gossip
