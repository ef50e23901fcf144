// lib/load/verifications.hpp – chooses the hits whose value is checked against its source
// (`Options::verify_share`), and judges the results. Thread-safe.
//
// One difference proves nothing: a writer may have just changed the source, and its erase of the key may not
// have reached this node yet. So the entry only becomes a *suspect*. Once the watermarks show that such an
// erase would have arrived, the entry's next hit checks it again. Only a second difference is a mismatch.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "crdt/base/mutex.hpp"
#include "crdt/store/caller_store.hpp"
#include "gossip/transport/port.hpp"

namespace geolru {

class Verifications {
 public:
  enum class Round : std::uint8_t { first, second };
  struct Check {
    crdt::BlockRef entry;
    Round round = Round::first;
  };

  Verifications(crdt::CallerStore& store, const gossip::CacheToEnginePort& port)
      : store_{store}, port_{port} {}

  /// Called after a read. Returns the check that the caller should make, if any. Most calls neither take a
  /// lock nor look at the store. `found` is the entry that a miss has found on another node, or null.
  [[nodiscard]] std::optional<Check> try_begin(std::string_view key, double share, const crdt::Block* found);
  /// Records whether the source agreed with `entry`. Returns true if the entry has now differed twice.
  [[nodiscard]] bool judge(const crdt::Block& entry, Round round, bool agrees);
  /// Returns whether a mismatch may be logged now. Returns true at most once per `log_interval`.
  [[nodiscard]] bool take_log_turn();

 private:
  static constexpr std::size_t checks_per_second_max = 10;
  /// Minimum time between checks of entries that are not suspects. This leaves a part of
  /// `checks_per_second_max` for rechecking suspects.
  static constexpr crdt::Ms first_check_interval{125};
  /// Time that a writer may take to erase a key after changing the source. A suspect is rechecked no sooner.
  static constexpr crdt::Ms erase_wait{5'000};
  /// After this long without a check, a suspect's slot may be reused.
  static constexpr crdt::Ms suspect_lifetime{60'000};
  static constexpr crdt::Ms log_interval{10'000};

  /// An entry that differed from its source once. Written under `mutex_`; hits read the atomics without it.
  struct Suspect {
    std::atomic<crdt::KeyHash> hash{};  // Zero if the slot is free.
    crdt::Hlc as_of;                    // The entry's version. Accessed only under `mutex_`.
    std::atomic<crdt::WallMs> checked_at{};
  };
  /// The suspects form a set-associative table, in which a key's hash selects one set.
  using Set = std::array<Suspect, 4>;
  /// A counter from which `is_drawn` derives random numbers. Threads are spread over several counters, so
  /// that hits do not contend for one cache line.
  struct alignas(64) Draws {
    std::atomic<std::uint64_t> count{0};
  };

  [[nodiscard]] Set& set_of(crdt::KeyHash hash) { return sets_[std::to_underlying(hash) % sets_.size()]; }
  [[nodiscard]] Suspect* find(crdt::KeyHash hash);
  [[nodiscard]] bool is_ripe(const Suspect& suspect, crdt::WallMs now) const;
  [[nodiscard]] bool is_drawn(double share);
  void count_check(crdt::WallMs now) REQUIRES(mutex_);
  void add_suspect(crdt::KeyHash hash, crdt::Hlc as_of) REQUIRES(mutex_);

  crdt::CallerStore& store_;
  const gossip::CacheToEnginePort& port_;
  std::atomic<crdt::WallMs> next_check_at_{}, next_first_check_at_{};
  std::array<Draws, 8> draws_;
  std::array<Set, 250> sets_;

  crdt::Mutex mutex_;
  // The times of the latest checks, oldest first.
  std::array<crdt::WallMs, checks_per_second_max> checks_ GUARDED_BY(mutex_){};
  crdt::WallMs next_line_at_ GUARDED_BY(mutex_){};
};

}  // namespace geolru
