// crdt/shard/origins.hpp – assigns 16-bit numbers to the origins whose writes a shard holds. Entries and
// stubs store the number in place of the origin. Guarded by the shard's lock.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <unordered_map>
#include <vector>

#include "crdt/limits.hpp"
#include "crdt/stamp.hpp"

namespace geolru::crdt {

class Origins {
 public:
  struct alignas(64) Row {
    Origin origin = Origin::none;        ///< None: the number is free.
    Hlc newest;                          ///< The highest stamp received from this origin.
    Hlc newest_stub;                     ///< Upper bound on the stamps of this origin's stubs.
    Hlc oldest_stub{~std::uint64_t{0}};  ///< Lower bound on the stamps of this origin's stubs.
    Hlc gc_horizon;                      ///< The highest stamp whose stub was forgotten for lack of memory.
    Hlc overrun;  ///< Upper bound on the stamps of the events that have left the change ring.
    /// Stubs with a later stamp are kept, whatever the shard's threshold.
    Hlc kept_above{~std::uint64_t{0}};
    /// Number of writes from peers that were stored before a watermark covered them. Wraps around.
    std::uint32_t puts : 31 = 0;
    std::uint32_t is_distant : 1 = 0;  ///< The origin's writes come from another region.

    /// Returns the number of entries and stubs.
    [[nodiscard]] std::uint32_t held() const { return held_; }
    /// Returns whether the origin has no entries or stubs, and no write or GC horizon after `time`.
    [[nodiscard]] bool is_idle_since(WallMs time) const {
      return held_ == 0 && std::max(newest, gc_horizon).ms() <= time;
    }

   private:
    friend class Origins;
    std::uint32_t held_ = 0;
  };

  /// More stamps of an origin. They are not in its Row, which every write uses and which fills a cache line.
  struct Bounds {
    Hlc newest_guarded;  ///< Upper bound on the stamps of the origin's guarded stubs.
    Hlc kept_horizon;    ///< No guarded stub with a later stamp was forgotten. At most the GC horizon.
  };

  [[nodiscard]] const Row& operator[](std::uint16_t number) const { return rows_[number]; }
  [[nodiscard]] Row& operator[](std::uint16_t number) { return rows_[number]; }
  /// Returns the rows, indexed by origin number.
  [[nodiscard]] std::span<Row> rows() { return rows_; }
  [[nodiscard]] std::span<const Row> rows() const { return rows_; }
  [[nodiscard]] const Bounds& bounds(std::uint16_t number) const { return bounds_[number]; }
  [[nodiscard]] Bounds& bounds(std::uint16_t number) { return bounds_[number]; }
  /// Called for each entry or stub of an origin that the shard gains or loses.
  void hold(std::uint16_t number) { ++rows_[number].held_; }
  void release(std::uint16_t number) { --rows_[number].held_; }

  /// Returns an origin's number, and assigns one if needed. If it throws std::bad_alloc, nothing has changed.
  std::uint16_t number_of(Origin origin) {
    if (!rows_.empty() && rows_[number_met_].origin == origin) return number_met_;
    return look_up_or_add(origin);
  }
  [[nodiscard]] std::optional<std::uint16_t> find(Origin origin) const {
    const auto known = numbers_.find(origin);
    return known == numbers_.end() ? std::nullopt : std::optional{known->second};
  }
  [[nodiscard]] bool is_full() const {
    return rows_.size() >= limits::origins_per_shard_max && free_.empty();
  }
  /// Returns whether there are so many origins that their rows cost more than their old stubs are worth.
  [[nodiscard]] bool is_crowded() const { return numbers_.size() > limits::origins_crowded; }
  /// Returns whether the origin has a number, or can be given one.
  [[nodiscard]] bool can_add(Origin origin) const { return !is_full() || find(origin).has_value(); }
  /// Frees the number of an origin that has no entries or stubs.
  void retire(std::uint16_t number) {
    if (rows_[number].origin == Origin::none) return;
    numbers_.erase(rows_[number].origin);
    rows_[number] = {};
    bounds_[number] = {};
    free_.push_back(number);  // Cannot throw: `number_of` reserved the capacity.
  }
  /// Like `retire`, for an origin that is dropped before its retention ends. Remembers its overrun stamp,
  /// because peers may still lack its changes.
  void drop(std::uint16_t number) {
    dropped_overrun_ = std::max(dropped_overrun_, rows_[number].overrun);
    retire(number);
  }
  /// Returns an upper bound on the stamps of dropped origins' events that have left the ring.
  [[nodiscard]] Hlc dropped_overrun() const { return dropped_overrun_; }
  /// Calls `visit(number, row, bounds)` for each origin.
  void for_each(this auto& self, auto visit) {
    for (std::size_t i = 0; i < self.rows_.size(); ++i) {
      if (self.rows_[i].origin != Origin::none)
        visit(static_cast<std::uint16_t>(i), self.rows_[i], self.bounds_[i]);
    }
  }
  /// Retires the origins that are idle since `time`.
  void retire_idle_since(WallMs time) {
    for_each([&](std::uint16_t number, const Row& row, const Bounds&) {
      if (row.is_idle_since(time)) retire(number);
    });
  }
  /// Called when `dropped_overrun()` is past retention.
  void forget_dropped() { dropped_overrun_ = {}; }

 private:
  [[gnu::noinline]] std::uint16_t look_up_or_add(Origin origin) {
    const auto known = numbers_.find(origin);
    if (known != numbers_.end()) return number_met_ = known->second;
    if (free_.empty() && rows_.size() == rows_.capacity()) rows_.reserve(rows_.size() + rows_.size() / 2 + 4);
    if (free_.capacity() < rows_.capacity()) free_.reserve(rows_.capacity());
    bounds_.resize(rows_.capacity());
    const auto number = static_cast<std::uint16_t>(free_.empty() ? rows_.size() : free_.back());
    numbers_.emplace(origin, number);
    if (free_.empty()) {
      rows_.emplace_back();
    } else {
      free_.pop_back();
    }
    rows_[number] = {};
    rows_[number].origin = origin;
    return number;
  }

  std::vector<Row> rows_;
  std::vector<Bounds> bounds_;
  // The last number looked up. Consecutive writes mostly have the same origin. Rows are never removed.
  std::uint16_t number_met_ = 0;
  std::unordered_map<Origin, std::uint16_t> numbers_;  // Never iterated.
  std::vector<std::uint16_t> free_;
  Hlc dropped_overrun_;
};

}  // namespace geolru::crdt
