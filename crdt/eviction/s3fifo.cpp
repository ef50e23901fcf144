// crdt/eviction/s3fifo.cpp – S3-FIFO (Yang et al., "FIFO queues are all you need for cache eviction", SOSP
// 2023).
//
// A new entry joins the small queue, which holds a tenth of the entries. At the end of that queue it moves to
// the main queue if it was used. Otherwise it is evicted, and its key becomes a ghost. A key that
// returns while it is a ghost joins the main queue directly. The main queue reinserts an entry once for each
// use, up to three times.
//
// Entries have no list pointers. The small queue is a separate list of their places. The main queue is
// implicit: the hand samples its entries, and those that joined it first are at its end.
#include "crdt/eviction/s3fifo.hpp"

#include <algorithm>
#include <deque>
#include <new>

#include "crdt/eviction/ghosts.hpp"
#include "crdt/eviction/policy.hpp"

namespace geolru::crdt {
namespace {

class S3Fifo final : public EvictionPolicy {
 public:
  explicit S3Fifo(const Index& index) : index_{index} {}

  Use use_of_new(Place place, std::uint32_t tick, bool is_read) noexcept override {
    now_ = s3fifo::time_of(tick);
    if (ghosts_.take(place) || !join_small(place)) return {now_, is_read};
    return {now_ | s3fifo::small_flag, is_read};
  }
  Use use_of_overwritten(std::uint32_t, Use before) const override {
    return {s3fifo::used(before.tick), before.read};
  }
  void meet(const Sample& sample) override {
    now_ = s3fifo::time_of(sample.now);
    if (sample.seeks_unread) unread_.keep_oldest(sample);
    std::size_t count = 0;
    for (const Candidate each : sample.entries) {
      sample.entries[count] = each;
      count += is_in_small(each.use.tick) ? 0 : 1;
    }
    Sample of_main = sample;
    of_main.entries = sample.entries.first(count);
    main_.keep_oldest(of_main);
  }
  Index::Cell choose(MayGo which, const Block* spare, Sampling sampling) override {
    if (which != MayGo::any) return unread_.take(spare);
    Index::Cell victim = end_of_small(spare);
    if (victim) {
      ghosts_.fit(entries() - entries() / small_parts);
      ghosts_.add(small_.front().place());
      leave_small();
    } else if (end_of_main(spare, sampling) != nullptr) {
      victim = main_.take(spare);
    }
    if (victim) spared_ = 0;
    return victim;
  }
  const Block* peek(MayGo which, const Block* spare) override {
    if (which == MayGo::any) {
      if (const Index::Cell cell = end_of_small(spare)) return cell.block();
    }
    const Candidate* const first =
        which == MayGo::any ? end_of_main(spare, Sampling::ended) : unread_.peek(spare);
    return first != nullptr ? first->block : nullptr;
  }
  void prepare(MayGo which) const override {
    if (which != MayGo::any) return unread_.prefetch_first();
    for (std::size_t i = 0; i < std::min(small_.size(), 2 * prefetched); ++i) prefetch_group(small_[i]);
    for (std::size_t i = 0; i < std::min(small_.size(), prefetched); ++i) prefetch_block(small_[i]);
  }
  void forget() override {
    main_.clear();
    unread_.clear();
  }

 private:
  /// An element of the small queue. It is outdated if no entry has this place and time.
  struct Joined {
    std::uint32_t place_high;  // The index needs only the upper half of a place.
    std::uint32_t time;

    [[nodiscard]] Place place() const { return Place{std::uint64_t{place_high} << 32}; }
  };

  static constexpr std::size_t small_parts = 10;
  /// While nothing is evicted, the small queue exceeds its share by at most this many entries. Its oldest
  /// entries then become part of the main queue.
  static constexpr std::size_t small_excess_max = 256;
  /// Maximum number of reinsertions for one eviction. If all entries are popular, one write would otherwise
  /// go round the shard three times.
  static constexpr unsigned spared_max = 256;
  static constexpr std::size_t prefetched = 6;
  /// This much memory counts as a fixed part of the shard, so the smallest capacity still holds an entry.
  static constexpr std::size_t bytes_uncounted = 512;

  [[nodiscard]] std::size_t entries() const { return index_.size() - std::min(index_.size(), passed_over()); }
  /// An entry that has the flag and is older than the whole queue belongs to the main queue. This covers
  /// entries that overflowed the queue, and flags that a concurrent reader wrote back.
  [[nodiscard]] bool is_in_small(std::uint32_t tick) const {
    return (tick & s3fifo::small_flag) != 0 && !small_.empty() &&
           ticks::age_of(s3fifo::time_of(tick), now_) <= ticks::age_of(small_.front().time, now_);
  }
  /// Returns false if there is no memory.
  bool join_small(Place place) noexcept try {
    small_.push_back({static_cast<std::uint32_t>(static_cast<std::uint64_t>(place) >> 32), now_});
    // Two may leave, so that the queue follows a shard that shrinks.
    for (int i = 0; i < 2 && small_.size() > entries() / small_parts + small_excess_max; ++i)
      small_.pop_front();
    count_bytes();
    return true;
  } catch (const std::bad_alloc&) {
    return false;
  }
  void leave_small() {
    small_.pop_front();
    if (small_.size() >= 2 * prefetched) {
      prefetch_group(small_[2 * prefetched - 1]);
      prefetch_block(small_[prefetched - 1]);
    }
    count_bytes();
  }
  void count_bytes() {
    set_bytes(std::max(small_.size() * sizeof(Joined) + ghosts_.bytes(), bytes_uncounted) - bytes_uncounted);
  }
  [[gnu::always_inline]] void prefetch_group(Joined joined) const {
    index_.probe_for(joined.place()).prefetch_groups();
    ghosts_.prefetch(joined.place());
  }
  [[gnu::always_inline]] void prefetch_block(Joined joined) const {
    index_.probe_for(joined.place()).prefetch_block(joined.place(), line_bytes);
  }

  /// While the small queue exceeds its share, moves used entries from its end to the main queue. Returns the
  /// entry at its end if that is to be evicted.
  Index::Cell end_of_small(const Block* spare) {
    while (small_.size() > entries() / small_parts) {
      const Joined last = small_.front();
      const Index::Cell cell = index_.find(last.place(), [&](const Block& block) {
        return (block.use().tick & ~s3fifo::uses_mask) == (last.time | s3fifo::small_flag);
      });
      if (cell) {
        const Use use = cell.block()->use();
        if (cell.block() == spare && small_.size() == 1) break;
        if (cell.block() != spare && s3fifo::uses_of(use.tick) == 0) return cell;
        cell.block()->note_use({now_, use.read});
      }
      leave_small();
    }
    return {};
  }
  /// Reinserts the used entries at the end of the main queue. Returns the first that is to be evicted, or
  /// null if the hand must sample further.
  const Candidate* end_of_main(const Block* spare, Sampling sampling) {
    const std::size_t among = sampling == Sampling::continues ? Pool::surplus + 1 : 1;
    while (const Candidate* const last = main_.peek(spare, among)) {
      const std::uint32_t uses = s3fifo::uses_of(last->use.tick);
      if (uses == 0 || spared_ == spared_max) return last;
      ++spared_;
      last->block->note_use({now_ | (uses - 1), last->use.read});
      main_.remove(*last);
    }
    return nullptr;
  }

  const Index& index_;
  std::uint32_t now_ = 0;     // The latest time seen.
  unsigned spared_ = 0;       // Reinsertions since the last eviction.
  std::deque<Joined> small_;  // Oldest first.
  Ghosts ghosts_;
  Pool main_{Pool::Holds::any};
  Pool unread_{Pool::Holds::unread};
};

}  // namespace

std::unique_ptr<EvictionPolicy> make_s3fifo(const Index& index) { return std::make_unique<S3Fifo>(index); }

}  // namespace geolru::crdt
