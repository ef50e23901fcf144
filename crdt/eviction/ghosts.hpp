// crdt/eviction/ghosts.hpp – remembers about which keys were evicted last, in two bytes each. Guarded by the
// shard's lock.
//
// Each word of the table is a queue of four fingerprints, so the table as a whole approximates one long
// queue. About one other key in 16,000 matches too.
#pragma once

#include <cstddef>
#include <cstdint>
#include <new>
#include <vector>

#include "crdt/table/placement.hpp"

namespace geolru::crdt {

class Ghosts {
 public:
  static constexpr std::size_t bytes_per_key = 2;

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
  [[nodiscard]] bool contains(Place place) const {
    if (words_.empty()) return false;
    // Tests all four fingerprints at once for a difference of zero.
    const std::uint64_t differing = words_[word_of(place)] ^ each_position * fingerprint_of(place);
    return ((differing - each_position) & ~differing & each_position << (bits - 1)) != 0;
  }
  /// Forgets a key. Returns whether it was remembered.
  [[nodiscard]] bool take(Place place) {
    if (!contains(place)) return false;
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
  static constexpr unsigned bits = 8 * bytes_per_key;
  static constexpr std::size_t per_word = 64 / bits;
  static constexpr std::uint64_t each_position = 0x0001'0001'0001'0001;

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
