// crdt/eviction/lru.cpp – LRU by samples: of the entries that the hand meets, those not used for longest wait
// in a small sorted pool, as in Redis (Sanfilippo, "Random notes on improving the Redis LRU algorithm",
// 2016).
#include "crdt/eviction/policy.hpp"

#include "crdt/eviction/pool.hpp"

namespace geolru::crdt {
namespace {

class Lru : public EvictionPolicy {
 public:
  Use use_of_new(std::uint32_t tick, Use before) const override { return {tick, before.read}; }
  void meet(const Index::Cell& cell, std::uint32_t now) override {
    const Block* block = cell.block();
    Use use = block->use();
    if (age_of(use.tick, now) > age_max) {
      use.tick = (now - age_max) & tick_mask;
      block->note_use(use);
    }
    push(any_, {cell, block, use.tick}, now);
    if (!use.read) push(unread_, {cell, block, use.tick}, now);
  }
  Index::Cell choose(MayGo which, const Block* spare, Sampling sampling) override {
    const std::size_t among = sampling == Sampling::continues ? sample_min : 1;
    return which == MayGo::any ? any_.take(spare, false, among) : unread_.take(spare, true);
  }
  const Block* peek(MayGo which, const Block* spare) override {
    return which == MayGo::any ? any_.peek(spare, false) : unread_.peek(spare, true);
  }
  void forget() override {
    any_.clear();
    unread_.clear();
  }

 private:
  /// While sampling continues, a victim must be the oldest of at least this many candidates. Candidates that
  /// were since used or evicted have kept others out of the pool, so the oldest of a few remaining ones may
  /// be in active use.
  static constexpr std::size_t sample_min = 12;
  /// Older uses are clamped to this age, or they would seem recent when the ticks wrap around.
  static constexpr std::uint32_t age_max = std::uint32_t{1} << 29;
  /// Readers keep advancing the tick while a shard evicts, and a delayed reader can set it back. So a use
  /// that seems to be up to this many ticks in the future counts as made just now.
  static constexpr std::uint32_t ahead_max = std::uint32_t{1} << 28;

  static std::uint32_t age_of(std::uint32_t tick, std::uint32_t now) {
    const std::uint32_t age = (now - tick) & tick_mask;
    return age > tick_mask - ahead_max ? 0 : age;
  }

  /// Adds a candidate. The pool keeps the oldest candidates, oldest first.
  static void push(Pool& pool, const Candidate& candidate, std::uint32_t now) {
    const auto age = [&](const Candidate& each) { return age_of(each.tick, now); };
    std::size_t at = pool.size();
    if (pool.is_full() && age(candidate) <= age(pool[at - 1])) return;
    while (at > 0 && age(pool[at - 1]) < age(candidate)) --at;
    pool.insert(at, candidate);
  }

  Pool any_;
  Pool unread_;
};

}  // namespace

std::unique_ptr<EvictionPolicy> make_lru() { return std::make_unique<Lru>(); }

}  // namespace geolru::crdt
