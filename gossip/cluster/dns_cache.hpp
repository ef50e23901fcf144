// gossip/cluster/dns_cache.hpp – names that stand for addresses: the seeds', looked up over and over, and those of members, looked up
// whenever one is to be dialled. Serialised.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gossip/core/backoff.hpp"
#include "gossip/core/types.hpp"

namespace geolru::gossip {

class DnsCache {
 public:
  explicit DnsCache(const std::vector<std::string>& seeds);

  [[nodiscard]] bool is_seed(const std::string& name) const { return seeds_.contains(name); }
  /// An answer; no addresses: it did not resolve.
  void resolved(SteadyMs now, const std::string& name, const std::vector<Address>& addresses, Random& random);
  /// Where to dial for a member of this name: the next address of the last answer. Nothing once all were tried: then the
  /// name waits to be looked up again.
  [[nodiscard]] std::optional<Address> next_place(const std::string& name);
  /// A member's name that was looked up, or is about to be, and has yet to be answered.
  [[nodiscard]] bool is_sought(const std::string& name) const;
  void forget(const std::string& name);

  /// Names to look up now: seeds as they are due, and of the others no more than limits::lookups_max at a time. One that is
  /// not answered within a minute may be looked up again.
  [[nodiscard]] std::vector<std::string> take(SteadyMs now);
  [[nodiscard]] SteadyMs deadline() const;

 private:
  struct Seed {
    SteadyMs next{};  // when it is looked up again, also if no answer comes
    unsigned failures = 0;
  };
  std::map<std::string, Seed> seeds_;
  std::map<std::string, std::deque<Address>> untried_;  // of members' names
  std::deque<std::string> waiting_;                     // Invariant: each once, none of them in `asked_`.
  std::map<std::string, SteadyMs> asked_;               // members' names, and when each may be asked again
};

}  // namespace geolru::gossip
