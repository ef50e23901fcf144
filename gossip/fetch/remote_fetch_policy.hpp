// gossip/fetch/remote_fetch_policy.hpp – decides whether a miss waits for another region.
// Not thread-safe: the engine serialises all calls.
//
// Waiting pays only if the other region probably has the value. So the policy keeps an exponentially weighted
// moving average of the share of misses that were found there. While callers do not wait, occasional
// background requests (probes) keep the average current.
//
// Keys with a live stub and keys without any record have separate averages, because a stub shows that the
// value existed a moment ago. Each frequent kind of key (keys with the same prefix) also has its own
// averages. For example, futile fetches of "page:" keys then do not stop the fetches of "session:" keys.
#pragma once

#include <map>

#include "gossip/link/link.hpp"

namespace geolru::gossip {

/// The distance of a neighbour. It is below every round trip, so every fetch reaches neighbours.
inline constexpr Ms within_region{-1};
/// A region within this round trip is always asked by Reach::automatic.
inline constexpr Ms nearby_region{5};

/// Returns the round trip to a peer in another region, or `within_region`.
[[nodiscard]] inline Ms distance_of(const Link& link) {
  return link.is_near() ? within_region : link.clock.least_round_trip();
}

/// No route on Earth takes longer than this.
inline constexpr Ms unknown_answer_time{1'000};

/// Returns how long the answer of a peer in another region may take because of its distance. Zero for a neighbour.
[[nodiscard]] inline Ms answer_time(const Link& link) {
  if (link.is_near()) return Ms::zero();
  const Ms distance = distance_of(link);
  return distance == Ms::zero() && !link.clock.is_measured() ? unknown_answer_time : 2 * distance;
}

/// What another region is asked for, and when.
struct Question {
  crdt::Version version;  ///< The version of the key's stub, or zero for a key without one.
  WallMs asked_at{};
  bool has_fingerprint = false;  ///< The key was evicted without a stub, and its fingerprint counts as one.
  KeyKind kind = KeyKind::none;

  [[nodiscard]] bool has_stub() const { return version != crdt::Version{} || has_fingerprint; }
  /// Returns true if `record`, another region's answer, shows that the region had a value at the time of the
  /// miss. A value written later does not count, because the caller's own write can overtake the request. Any
  /// large value counts if the key has a stub, because frequent overwrites often cause such misses.
  [[nodiscard]] bool is_answered_by(const crdt::Incoming& record) const {
    if (record.large_bytes != 0 && has_stub()) return true;
    const bool has_value = record.has_value || record.large_bytes != 0;
    return has_value && (record.meta.version() == version || record.meta.stamp.hlc.ms() < asked_at);
  }
};

class RemoteFetchPolicy {
 public:
  /// Counts a miss of a key of this kind. Called for each miss of a local caller, before radius_of().
  void count(KeyKind kind);
  /// Returns the greatest distance of a peer for which the request waits. `has_large_region` is true if
  /// another region has so much more capacity that it holds keys which this region has forgotten.
  [[nodiscard]] Ms radius_of(const FetchRequest& request, const Question& question, bool has_large_region);

  /// Called for each miss that did not ask a distant region. Returns true if a probe should ask instead.
  [[nodiscard]] bool take_probe(const Question& question);
  /// Called when the distant regions have answered a fetch, or have failed to answer in time.
  void on_fetch_ended(const Question& question, bool found);
  void on_probe_ended(const Question& question, bool found);

 private:
  struct History {
    double share = 0;
    bool has_probe_found = false;
    unsigned misses_until_probe = 0;
  };

  struct Row {
    History with_stub{.share = 1};
    // For keys without a stub, the estimated share of misses found in another region starts low. At first,
    // such a miss therefore waits for a distant region only if its loader is very slow.
    History without_stub{.share = 0.25};
    unsigned misses = 0;
  };

  [[nodiscard]] History& history_of(const Question& question);

  std::map<KeyKind, Row> rows_;  // Statistics for each frequent kind. At most `kinds_max` entries.
  Row shared_;                   // Combined statistics for all other kinds.
  bool has_overflowed_ = false;
};

}  // namespace geolru::gossip
