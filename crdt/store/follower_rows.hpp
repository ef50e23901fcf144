// crdt/store/follower_rows.hpp – remembers which followers hold which keys, and queues their notices. Thread-safe.
#pragma once

#include <atomic>
#include <map>
#include <utility>
#include <vector>

#include "crdt/mutex.hpp"
#include "crdt/register.hpp"

namespace geolru::crdt {

/// A row outlives the eviction of its key. It goes with the key's next record or when the table is full, and then
/// always leaves a notice. The rows of a follower that has left go gradually.
class FollowerRows {
 public:
  using Holder = std::uint64_t;
  static constexpr Holder everyone = 0;
  struct Notices {
    std::vector<std::pair<Holder, Meta>> stubs;  ///< A stub with a zero stamp names only its key.
    bool drops_all = false;                      ///< Any value may have changed.
  };

  /// One follower may have half of the rows.
  explicit FollowerRows(std::size_t rows_max) : rows_max_{rows_max} {}

  void add_holder(Holder holder);
  void remove_holder(Holder holder);
  /// Called before the key is read for a follower. A repetition of the `held` write causes no notice.
  void add(KeyHash hash, Holder holder, const Stamp& held);
  /// Frees some rows of followers that have left.
  void sweep();

  /// Called for every record of a key, whether or not it wins.
  void record_came(const Meta& meta) noexcept {
    if (has_holders_.load(std::memory_order_relaxed)) [[unlikely]]
      notify(meta);
  }
  void all_keys_came() noexcept;
  [[nodiscard]] bool has_notices() const { return has_notices_; }
  [[nodiscard]] Notices take_notices();

 private:
  using Rows = std::map<std::pair<KeyHash, Holder>, Stamp>;

  [[gnu::noinline]] void notify(const Meta& meta) noexcept;
  void queue(Holder holder, const Meta& stub) noexcept REQUIRES(mutex_);
  Rows::iterator drop(Rows::iterator row, const Meta& stub) noexcept REQUIRES(mutex_);
  Rows::iterator advance_hand() REQUIRES(mutex_);

  const std::size_t rows_max_;
  std::atomic<bool> has_holders_{false}, has_notices_{false};
  Mutex mutex_;  // May be taken under a shard's lock. No other lock is taken under it.
  Rows rows_ GUARDED_BY(mutex_);
  Rows::key_type hand_ GUARDED_BY(mutex_){};
  std::map<Holder, std::size_t> counts_ GUARDED_BY(mutex_);  // Counts the rows of each present follower.
  std::size_t abandoned_ GUARDED_BY(mutex_) = 0;             // Counts the rows of followers that have left.
  Notices notices_ GUARDED_BY(mutex_);
};

}  // namespace geolru::crdt
