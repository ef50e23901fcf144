// crdt/shard/change_ring.hpp – the recent changes of one shard, in order, for the links that stream them.
// Guarded by the shard's lock, except that any thread may call `head`.
//
// Each link is a cursor into the same ring, so the cost of a write does not depend on the number of links. A
// slow link delays nobody: the ring overruns its cursor, and the peer catches up from its digest instead.
#pragma once

#include <atomic>
#include <cstdint>
#include <vector>

#include "crdt/stamp.hpp"
#include "crdt/table/placement.hpp"

namespace geolru::crdt {

/// Which links stream a change.
enum class Streams : std::uint8_t {
  nobody,   ///< A peer's write that is not relayed. Catch-ups still need the event.
  relays,   ///< A peer's write that this node relays.
  writers,  ///< A write of this node, or a record that it forwards for a follower.
};

class ChangeRing {
 public:
  struct Event {
    std::uint64_t place;
    std::uint64_t ms : 45;  // The stamp's milliseconds. 45 bits last for another 1,000 years.
    std::uint64_t is_erase : 1;
    std::uint64_t origin : 16;
    std::uint64_t streams : 2;

    [[nodiscard]] Place where() const { return Place{place}; }
    [[nodiscard]] Streams who() const { return Streams{static_cast<std::uint8_t>(streams)}; }
    /// Returns an upper bound on the write's stamp: the end of its millisecond.
    [[nodiscard]] Hlc stamped_by() const { return Hlc::end_of(WallMs{Ms{static_cast<std::int64_t>(ms)}}); }
  };
  static_assert(sizeof(Event) == 16);

  /// `events` is a power of two, or 0 for a ring that keeps nothing.
  explicit ChangeRing(std::size_t events) : events_(events), size_{events} {}

  /// Returns whether the next event will overwrite `oldest()`.
  [[nodiscard]] bool is_full() const { return size_ != 0 && head() > size_; }
  [[nodiscard]] const Event& oldest() const { return at(head()); }
  /// Appends an event. Returns the low 32 bits of its sequence number.
  std::uint32_t push(Place place, Hlc stamp, std::uint16_t origin, Streams who, bool is_erase = false) {
    if (size_ == 0) return 0;
    const std::uint64_t number = head_.load(std::memory_order_relaxed);
    Event& event = events_[number & (size_ - 1)];
    event.place = static_cast<std::uint64_t>(place);
    event.ms = (stamp.raw >> 16) & ((std::uint64_t{1} << 45) - 1);
    event.is_erase = is_erase;
    event.origin = origin;
    event.streams = static_cast<std::uint64_t>(who) & 3;
    __builtin_prefetch(&at(number + events_per_line), 1);
    head_.store(number + 1, std::memory_order_release);
    return static_cast<std::uint32_t>(number);
  }

  [[nodiscard]] std::uint64_t head() const { return head_.load(std::memory_order_acquire); }
  /// Returns the sequence number of the oldest event that is still in the ring.
  [[nodiscard]] std::uint64_t tail() const { return head() > size_ ? head() - size_ : 1; }
  [[nodiscard]] bool overran(std::uint64_t cursor) const { return cursor < tail(); }
  [[nodiscard]] const Event& at(std::uint64_t number) const { return events_[number & (size_ - 1)]; }

 private:
  static constexpr std::uint64_t events_per_line = 64 / sizeof(Event);

  std::vector<Event> events_;
  std::size_t size_;  // Of `events_`, whose own `size` takes a subtraction and a shift at each use.
  std::atomic<std::uint64_t> head_{1};
};

}  // namespace geolru::crdt
