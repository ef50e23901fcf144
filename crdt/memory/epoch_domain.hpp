// crdt/memory/epoch_domain.hpp – lets threads look at memory without a lock: memory that they can no longer
// reach is freed only when all readers that may have reached it are done (epochs: Fraser, "Practical
// lock-freedom", 2004). Thread-safe. A reader writes only to a line of its own and, where the system can
// fence all threads at once, waits for nothing: the memory accesses of one look-up overlap those of the next.
// No call takes a lock, waits for another thread, or fails.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "crdt/base/mix.hpp"
#include "crdt/memory/limbo.hpp"
#include "crdt/memory/retired.hpp"
#include "crdt/memory/shared_readers.hpp"
#include "crdt/memory/thread_number.hpp"

namespace geolru::crdt {

class EpochDomain {
 private:
  struct alignas(64) EpochSlot {
    std::atomic<std::uint64_t> epoch{idle};  // in which its thread began to read
    std::atomic<std::uint64_t> hits{0};      // Times `golden_step`, modulo 2^64.
  };
  /// One thread: its epoch and its retired objects.
  struct Participant {
    EpochSlot slot;
    Limbo limbo;
  };
  /// How a guard began.
  enum class Entered : std::uint8_t { own_slot, nested, shared_0, shared_1 };

 public:
  /// Makes every thread of the process run a full memory fence before it returns. False: the system refuses,
  /// and enough time has passed for all that the threads had written to reach memory.
  using FenceAll = bool (*)();

  /// Without `fence_all`, and from the first time on that it fails, every reader fences itself.
  explicit EpochDomain(const Deleters& deleters, FenceAll fence_all = nullptr) noexcept
      : deleters_{deleters}, fence_all_{fence_all}, readers_fence_{fence_all == nullptr} {
    unnumbered_.slot.epoch.store(shared, std::memory_order_relaxed);
  }
  /// Frees every retired object. No thread may read or retire any more.
  ~EpochDomain();
  EpochDomain(EpochDomain&&) = delete;

  /// While a guard exists, no object that its thread could reach since the guard's construction is freed.
  /// Hold it briefly, because it delays the freeing of all memory that is retired meanwhile. Guards may nest.
  /// A guard must be destroyed on the thread that made it.
  class Guard {
   public:
    explicit Guard(EpochDomain& domain) noexcept : domain_{domain}, slot_{domain.own_participant().slot} {
      if (slot_.epoch.load(std::memory_order_relaxed) != idle) [[unlikely]] {
        entry_ = domain.enter_slowly(slot_);
        return;
      }
      slot_.epoch.store(domain.epoch_.load(std::memory_order_acquire), std::memory_order_release);
      // The other half of the fence in advance(): either advance() sees this line, or this thread sees what
      // was made unreachable before it.
      if (domain.readers_fence_.load(std::memory_order_relaxed)) {
        std::atomic_thread_fence(std::memory_order_seq_cst);
      } else {
        std::atomic_signal_fence(std::memory_order_seq_cst);
      }
    }
    ~Guard() {
      if (entry_ == Entered::own_slot) [[likely]]
        slot_.epoch.store(idle, std::memory_order_release);
      else
        domain_.leave_slowly(entry_);
    }
    Guard(Guard&&) = delete;

    /// Returns true if this guard relies on an earlier guard of its thread, and so protects nothing after that one.
    [[nodiscard]] bool is_nested() const noexcept { return entry_ == Entered::nested; }

    /// Counts a hit of this thread. Returns a number for choosing a sample of the hits; see `golden_step`.
    std::uint32_t count_hit() const noexcept {  // NOLINT(modernize-use-nodiscard): the count is the point.
      if (entry_ != Entered::own_slot) [[unlikely]]
        return static_cast<std::uint32_t>(slot_.hits.fetch_add(golden_step, std::memory_order_relaxed) +
                                          golden_step);
      const std::uint64_t hits = slot_.hits.load(std::memory_order_relaxed) + golden_step;
      slot_.hits.store(hits, std::memory_order_relaxed);
      return static_cast<std::uint32_t>(hits);
    }

   private:
    EpochDomain& domain_;
    EpochSlot& slot_;
    Entered entry_ = Entered::own_slot;
  };

  /// Takes an object of `bytes` that new readers cannot reach any more, to free it when no reader can have
  /// reached it. Allocates nothing. Frees by itself only if a thousand were retired without a reclaim().
  void retire(Retired& what, Kind kind, std::size_t bytes) noexcept {
    Participant& own = own_participant();
    own.limbo.add(what, kind, bytes, &own != &unnumbered_);
    if (own.limbo.is_overdue()) [[unlikely]]
      own.limbo.reclaim(*this);
  }
  /// Frees some of this thread's retired objects that no reader can reach. Best called after each change,
  /// without a lock.
  void reclaim() noexcept {
    Limbo& own = own_participant().limbo;
    if (own.is_due()) own.reclaim(*this);
  }
  /// Frees the retired objects of all threads that no reader can reach. For periodic upkeep, since idle and
  /// ended threads free nothing. Skips objects that another thread is freeing at the same time.
  void reclaim_all() noexcept;

  [[nodiscard]] std::uint64_t hits() const noexcept;
  /// Bytes of the retired objects that are not freed yet. Limbos count them by whole batches.
  [[nodiscard]] std::size_t retired_bytes() const noexcept {
    return retired_bytes_.load(std::memory_order_relaxed);
  }
  void count_retired(std::size_t bytes) noexcept {
    retired_bytes_.fetch_add(bytes, std::memory_order_relaxed);
  }
  void count_freed(std::size_t bytes) noexcept { retired_bytes_.fetch_sub(bytes, std::memory_order_relaxed); }

  /// Ends an epoch and returns it: later readers cannot reach what was made unreachable before this call.
  [[nodiscard]] std::uint64_t end_epoch() noexcept { return epoch_.fetch_add(1, std::memory_order_acq_rel); }
  /// No reader is left in the epochs below this one.
  [[nodiscard]] std::uint64_t first_in_use() const noexcept {
    return first_in_use_.load(std::memory_order_acquire);
  }
  /// Scans all readers and advances first_in_use(). Costs about a microsecond.
  void advance() noexcept;

  [[nodiscard]] const Deleters& deleters() const noexcept { return deleters_; }

 private:
  static constexpr std::uint64_t idle = 0;
  /// The constant epoch of the EpochSlot that is shared by all threads without a slot of their own. It
  /// differs from `idle`, so a guard's usual test for `idle` also sends these threads to the slow path. It is
  /// the highest epoch, so it never holds back `advance`.
  static constexpr std::uint64_t shared = ~std::uint64_t{0};

  // Places are found by the number of their thread. The first ones are part of this object; then come chunks,
  // each twice as long as the one before, made when the first thread needs them.
  static constexpr unsigned first_count = 64;
  static constexpr unsigned chunks_max = 10;
  static constexpr unsigned chunk_size(unsigned chunk) { return 2 * first_count << chunk; }
  static constexpr unsigned chunk_begin(unsigned chunk) { return chunk_size(chunk) - first_count; }

  /// The place that only this thread uses; or that of the crowd.
  [[nodiscard]] Participant& own_participant() noexcept {
    const unsigned number = ThreadNumber::known();
    if (number < first_count) [[likely]]
      return first_[number];
    return find_participant();
  }
  [[nodiscard]] Participant& find_participant() noexcept;
  [[nodiscard]] Participant* make_chunk(unsigned chunk) noexcept;
  [[nodiscard]] Entered enter_slowly(const EpochSlot& slot) noexcept;
  void leave_slowly(Entered entry) noexcept;
  /// Either every reader that has begun is seen from now on, or it sees what was made unreachable before.
  void fence_readers() noexcept;

  /// Calls `visit` with each per-thread Participant, and last with the one shared by threads that have none.
  template <typename Self, typename Visit>
  static void for_each_participant(Self& self, Visit visit);

  const ThreadNumber::User user_;  // First: gone when nobody reads or retires any more.
  const Deleters deleters_;
  std::atomic<FenceAll> fence_all_;  // Null: all readers fence themselves.
  alignas(64) std::atomic<std::uint64_t> epoch_{idle + 1};
  std::atomic<bool> readers_fence_;  // those that begin from now on
  std::atomic<std::uint64_t> first_in_use_{idle + 1};
  std::array<std::atomic<Participant*>, chunks_max> chunks_{};
  alignas(64) std::atomic<std::size_t> retired_bytes_{0};  // apart from the epoch, which readers load
  // Of threads that have no number, or no place for want of memory: the line counts their hits alone.
  alignas(64) SharedReaders shared_readers_;
  Participant unnumbered_;
  std::array<Participant, first_count> first_;
};

}  // namespace geolru::crdt
