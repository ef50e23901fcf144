// crdt/eviction/sieve.cpp – SIEVE (Zhang et al., NSDI 2024) in the order of the table: the hand takes away
// that an entry was read, and one that was not read since goes. A scan does not flush what is read.
#include "crdt/eviction/policy.hpp"

#include "crdt/eviction/pool.hpp"

namespace geolru::crdt {
namespace {

class Sieve : public EvictionPolicy {
 public:
  Use use_of_new(std::uint32_t tick, Use before) const override {
    return {tick | (before.tick & visited), before.read};
  }
  void meet(const Index::Cell& cell, std::uint32_t) override {
    const Block* block = cell.block();
    const Use use = block->use();
    const std::uint32_t unvisited = use.tick & ~visited;
    block->note_use({unvisited, use.read});
    if (use.tick != unvisited && ++spared_ < spared_max) return;
    spared_ = 0;
    push(unvisited_, {cell, block, unvisited});
    if (!use.read) push(unread_, {cell, block, unvisited});
  }
  Index::Cell choose(MayGo which, const Block* spare, Sampling) override {
    const Index::Cell first = unvisited_.take(spare, false);
    // If the first was passed over, it waits for the hand's next round, so that it does not hide the others
    // from `peek`.
    return which == MayGo::any ? first : unread_.take(spare, true);
  }
  const Block* peek(MayGo which, const Block* spare) override {
    return which == MayGo::any ? unvisited_.peek(spare, false) : unread_.peek(spare, true);
  }
  void forget() override {
    unvisited_.clear();
    unread_.clear();
  }

 private:
  /// Reads have odd ticks. The hand clears only this bit, so the tick still tells how long the entry has been
  /// idle.
  static constexpr std::uint32_t visited = 1;
  /// Entries in a row that are spared, at most. Where all were read, one write would otherwise go round the
  /// shard.
  static constexpr unsigned spared_max = 1'024;

  /// The first that the hand met goes first.
  static void push(Pool& pool, const Candidate& candidate) {
    if (pool.is_full()) return;
    for (std::size_t i = 0; i < pool.size(); ++i) {
      if (pool[i].block == candidate.block && pool[i].tick == candidate.tick) return;
    }
    pool.insert(pool.size(), candidate);
  }

  Pool unvisited_;
  Pool unread_;
  unsigned spared_ = 0;
};

}  // namespace

std::unique_ptr<EvictionPolicy> make_sieve() { return std::make_unique<Sieve>(); }

}  // namespace geolru::crdt
