// crdt/eviction/ghosts.hpp – remembers about which keys were evicted last, in two bytes each. Guarded by the
// shard's lock.
//
// Each word of the table is a queue of four fingerprints, so the table as a whole approximates one long
// queue. A false match, about one in 16,000, only lets a key skip its probation.
#pragma once

#include <cstddef>
#include <cstdint>
#include <new>
#include <vector>

#include "crdt/table/placement.hpp"

namespace geolru::crdt {

class Ghosts {
 public:
  /// Sizes the table for about `count` keys, unless it is near that size. Resizing forgets all keys. Keeps
  /// the old table if there is no memory.
  void fit(std::size_t count) noexcept try {
    const std::size_t wanted = count / per_word + 1;
    if (2 * wanted > 3 * words_.size() || 3 * wanted < 2 * words_.size())
      words_ = std::vector<std::uint64_t>(wanted);
  } catch (const std::bad_alloc&) {
    // The next call tries again.
  }

  /// Only the upper 32 bits of a place count.
  void add(Place place) {
    if (words_.empty()) return;
    std::uint64_t& word = words_[word_of(place)];
    word = word << bits | fingerprint_of(place);
  }
  /// Forgets a key. Returns whether it was remembered.
  [[nodiscard]] bool take(Place place) {
    if (words_.empty()) return false;
    std::uint64_t& word = words_[word_of(place)];
    for (unsigned at = 0; at < 64; at += bits) {
      if ((word >> at & 0xffff) != fingerprint_of(place)) continue;
      const std::uint64_t younger = (std::uint64_t{1} << at) - 1;
      word = (word & younger) | (word >> bits & ~younger);
      return true;
    }
    return false;
  }
  [[gnu::always_inline]] void prefetch(Place place) const {
    __builtin_prefetch(words_.data() + word_of(place), 1);
  }

  [[nodiscard]] std::size_t bytes() const { return words_.size() * sizeof(std::uint64_t); }

 private:
  static constexpr unsigned bits = 16;
  static constexpr std::size_t per_word = 64 / bits;

  [[nodiscard]] std::size_t word_of(Place place) const {
    return (static_cast<std::uint64_t>(place) >> 32) * words_.size() >> 32;
  }
  /// Never zero, which marks an empty position.
  [[nodiscard]] static std::uint64_t fingerprint_of(Place place) {
    const std::uint64_t fingerprint = static_cast<std::uint64_t>(place) >> 32 & 0xffff;
    return fingerprint != 0 ? fingerprint : 1;
  }

  std::vector<std::uint64_t> words_;
};

}  // namespace geolru::crdt
