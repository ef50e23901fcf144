// gossip/replication/refusals.hpp – the last writes that this node refused, so that it can say why a key is not here. Serialised.
#pragma once

#include <algorithm>
#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "crdt/limits.hpp"
#include "gossip/core/types.hpp"

namespace geolru::gossip {

class Refusals {
 public:
  /// Remembers the last of each key, and limits::refusals_max of them.
  void note(Refusal refusal) {
    std::erase_if(last_, [&](const Refusal& one) { return one.hash == refusal.hash; });
    if (last_.size() >= crdt::limits::refusals_max) last_.pop_front();
    last_.push_back(std::move(refusal));
  }
  [[nodiscard]] std::optional<Refusal> find(crdt::KeyHash hash) const {
    const auto it = std::ranges::find(last_, hash, &Refusal::hash);
    return it == last_.end() ? std::nullopt : std::optional{*it};
  }

 private:
  std::deque<Refusal> last_;  // Invariant: limits::refusals_max at most, each key once.
};

}  // namespace geolru::gossip
