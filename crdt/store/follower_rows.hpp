// crdt/store/follower_rows.hpp – tracks the keys that followers hold, and queues invalidations. Thread-safe.
#pragma once

#include <atomic>
#include <map>
#include <utility>
#include <vector>

#include "crdt/base/mutex.hpp"
#include "crdt/register.hpp"

namespace geolru::crdt {

/// A *row* records that one follower (a *holder*) has one key. The row stays if this node evicts the key. It
/// is removed when the key is next written, or to make room in a full table. Each removal queues a *notice*
/// (an invalidation) for the follower. The rows of departed followers are freed gradually.
class FollowerRows {
 public:
  using Holder = std::uint64_t;
  static constexpr Holder everyone = 0;
  struct Notices {
    /// The queued notices, each with its recipient and the write that caused it. A zero stamp means that the
    /// notice describes no write, and only tells the follower to drop the key.
    std::vector<std::pair<Holder, Meta>> stubs;
    /// If set, every follower must drop all its values, for example because the queue overflowed.
    bool drops_all = false;
  };

  /// Tracks up to `rows_max` (key, follower) pairs, of which one follower may use at most half.
  explicit FollowerRows(std::size_t rows_max) : rows_max_{rows_max} {}

  void add_holder(Holder holder);
  void remove_holder(Holder holder);
  /// Records that `holder` has the key. Must be called before the key is read for that follower. `held` is
  /// the stamp of the key's current write, whose duplicate does not invalidate the follower's value.
  void add(KeyHash hash, Holder holder, const Stamp& held);
  /// Notes the version of the value that `holder` gets after `add`. Does nothing if the row is gone by now.
  void set_version(KeyHash hash, Holder holder, Hlc as_of);
  /// Returns that version, or zero if the key has been written since, or `holder` has read it again without a value.
  [[nodiscard]] Hlc version(KeyHash hash, Holder holder);
  /// Withdraws the queued notice that tells `holder` of the write `stamp`, which an answer will carry.
  void withdraw(Holder holder, const Stamp& stamp);
  /// Frees some rows of followers that have left.
  void sweep();

  /// Queues invalidations for the followers that have the key. Called for every write, even a losing one.
  void record_came(const Meta& meta) noexcept {
    if (has_holders_.load(std::memory_order_relaxed)) [[unlikely]]
      notify(Meta{meta});  // The copy lets the caller's record stay in registers.
  }
  void all_keys_came() noexcept;
  [[nodiscard]] bool has_notices() const { return has_notices_; }
  [[nodiscard]] Notices take_notices();

 private:
  struct Row {
    Stamp held;
    Hlc version = {};
  };
  using Rows = std::map<std::pair<KeyHash, Holder>, Row>;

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
