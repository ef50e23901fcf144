// crdt/eviction/sieve.cpp – SIEVE (Zhang et al., NSDI 2024) in the order of the table. The hand clears the
// mark that a read left on an entry, and evicts entries without the mark. A scan does not flush what is read.
#include "crdt/eviction/policy.hpp"

namespace geolru::crdt {
namespace {

class Sieve final : public EvictionPolicy {
 public:
  Use use_of_overwritten(std::uint32_t tick, Use before) const override {
    return {tick | (before.tick & visited), before.read};
  }
  void meet(const Sample& sample) override {
    std::size_t count = 0;
    for (Candidate each : sample.entries) {
      const bool was_visited = (each.use.tick & visited) != 0;
      each.use.tick &= ~visited;
      if (was_visited) each.block->note_use(each.use);
      if (was_visited && ++spared_ < spared_max) continue;
      spared_ = 0;
      sample.entries[count++] = each;
    }
    Sample unvisited = sample;
    unvisited.entries = sample.entries.first(count);
    if (sample.seeks_unread) unread_.keep_first(unvisited);
    const auto is_older = [&](const Candidate& each) {
      return ticks::age_of(each.use.tick, sample.now) > newest_ticks;
    };
    const auto begin = unvisited.entries.begin(), end = unvisited.entries.end();
    const auto newest = std::partition(begin, end, is_older);
    if (newest != end) newest_.keep_oldest({{newest, end}, sample.now});
    unvisited.entries = {begin, newest};
    unvisited_.keep_first(unvisited);
  }
  Index::Cell choose(MayGo which, const Block* spare, Sampling sampling) override {
    const Index::Cell first = unvisited_.take(spare);
    if (!first && which == MayGo::any && sampling == Sampling::ended) return newest_.take(spare);
    // If the first was passed over, it waits for the hand's next round, so that it does not hide the others
    // from `peek`.
    return which == MayGo::any ? first : unread_.take(spare);
  }
  const Block* peek(MayGo which, const Block* spare) override {
    const Candidate* const first = (which == MayGo::any ? unvisited_ : unread_).peek(spare);
    return first != nullptr ? first->block : nullptr;
  }
  void prepare(MayGo which) const override { (which == MayGo::any ? unvisited_ : unread_).prefetch_first(); }
  void forget() override {
    unvisited_.clear();
    newest_.clear();
    unread_.clear();
  }

 private:
  /// Reads have odd ticks. The hand clears only this bit, so the tick still tells the entry's idle time.
  static constexpr std::uint32_t visited = 1;
  /// Maximum number of entries spared in a row. It keeps a write from circling a shard where all were read.
  static constexpr unsigned spared_max = 1'024;
  /// The hand may meet an entry before anybody could read it. So the shard's last writes go after all others.
  static constexpr std::uint32_t newest_ticks = 32;

  Pool unvisited_{Pool::Holds::any}, newest_{Pool::Holds::any};
  Pool unread_{Pool::Holds::unread};
  unsigned spared_ = 0;
};

}  // namespace

std::unique_ptr<EvictionPolicy> make_sieve() { return std::make_unique<Sieve>(); }

}  // namespace geolru::crdt
