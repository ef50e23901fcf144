// crdt/eviction/policy.hpp – chooses which live entry of a shard to evict. A hand passes over the index and
// shows samples of entries to the policy, which picks victims among them. Guarded by the shard's lock.
#pragma once

#include <cstdint>
#include <memory>

#include "crdt/eviction/pool.hpp"
#include "crdt/eviction/ticks.hpp"
#include "crdt/table/index.hpp"

namespace geolru::crdt {

/// Which entry is evicted first when the store is full.
enum class Eviction : std::uint8_t {
  lru,     ///< The least recently used entry.
  sieve,   ///< An entry that was not read since it was last considered.
  s3fifo,  ///< A new entry that was not read again, or else one that is seldom read.
};

/// Which entries may be evicted. An entry that this node owns for its region counts as read.
enum class MayGo : std::uint8_t { any, unread, none };

/// Whether a policy may defer its choice until the sample is larger. Sampling has `ended` once the hand has
/// visited every entry.
enum class Sampling : std::uint8_t { continues, ended };

class EvictionPolicy {
 public:
  /// `index` is the shard's, and must outlive the policy.
  [[nodiscard]] static std::unique_ptr<EvictionPolicy> make(Eviction eviction, const Index& index);
  virtual ~EvictionPolicy() = default;

  /// Returns the use of an entry that is being added to the index. `tick` is even, while reads have odd
  /// ticks. `is_read` says whether the entry counts as read.
  [[nodiscard]] virtual Use use_of_new(Place, std::uint32_t tick, bool is_read) noexcept {
    return {tick, is_read};
  }
  /// Returns the use of an entry that overwrites one with the use `before`.
  [[nodiscard]] virtual Use use_of_overwritten(std::uint32_t tick, Use before) const {
    return {tick, before.read};
  }
  /// Called with the entries that the hand has visited. May reorder and change the sample's elements.
  virtual void meet(const Sample& sample) = 0;
  /// Returns a victim among the visited entries: one that `which` allows, that was not used since its visit,
  /// and that is not `spare`. Returns no cell if the hand must sample further.
  [[nodiscard]] virtual Index::Cell choose(MayGo which, const Block* spare, Sampling sampling) = 0;
  /// Returns the entry that `choose` would take from the present sample, or null.
  [[nodiscard]] virtual const Block* peek(MayGo which, const Block* spare) = 0;
  /// Prefetches the next victims.
  virtual void prepare(MayGo which) const = 0;
  /// Drops all candidates. Called when the index has a new table, which invalidates their cells.
  virtual void forget() = 0;

  /// Sets the number of the index's entries that no sample shows, because they are protected.
  void set_passed_over(std::size_t count) { passed_over_ = count; }
  /// Returns the memory that the policy has allocated, which counts against the capacity.
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 protected:
  void set_bytes(std::size_t bytes) { bytes_ = bytes; }
  [[nodiscard]] std::size_t passed_over() const { return passed_over_; }

 private:
  std::size_t bytes_ = 0, passed_over_ = 0;
};

[[nodiscard]] std::unique_ptr<EvictionPolicy> make_lru();
[[nodiscard]] std::unique_ptr<EvictionPolicy> make_sieve();
[[nodiscard]] std::unique_ptr<EvictionPolicy> make_s3fifo(const Index& index);

inline std::unique_ptr<EvictionPolicy> EvictionPolicy::make(Eviction eviction, const Index& index) {
  switch (eviction) {
    case Eviction::lru:
      return make_lru();
    case Eviction::sieve:
      return make_sieve();
    case Eviction::s3fifo:
      return make_s3fifo(index);
  }
  return nullptr;
}

}  // namespace geolru::crdt
