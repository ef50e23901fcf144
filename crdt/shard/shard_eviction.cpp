// crdt/shard/shard_eviction.cpp – which live entries a shard evicts.
//
// Eviction is bound by cache misses, so it works in batches whose misses overlap. The hand samples entries
// for up to 32 evictions at once, the policy keeps the best victims among them, and their stubs are added
// together.
#include <algorithm>
#include <utility>

#include "crdt/scratch.hpp"
#include "crdt/shard/shard.hpp"

namespace geolru::crdt {
namespace {

/// Number of entries that the hand samples for one eviction.
constexpr std::size_t met_per_eviction = 4;
/// Replaces `met_per_eviction` if keys are shared. Few entries are on probation then, and the hand has to
/// find one for most evictions.
constexpr std::size_t met_per_eviction_shared = 10;
static_assert(met_per_eviction_shared * Sample::victims_max + Index::cells_of(1) <= Sample::entries_max);
static_assert(limits::entries_exact + Index::cells_of(1) <= Sample::entries_max);
/// One sample chooses the victims for at most this fraction of a shard's entries.
constexpr std::size_t victims_share = 64;
/// Number of entries by which a sample prefetches blocks ahead.
constexpr std::size_t blocks_ahead = 24;
/// Maximum number of times that the hand goes round for one eviction. Only S3-FIFO needs more than two
/// rounds, in a small shard whose entries are all popular.
constexpr std::size_t rounds_max = 64;
/// Maximum number of groups to search if only unread entries may be evicted.
constexpr std::size_t groups_for_unread = 64;
/// Entries that this node neither owns nor has read are on probation. They are evicted first while they
/// exceed 1/20 of all entries (Johnson and Shasha, "2Q: a low overhead high performance buffer management
/// replacement algorithm", 1994). A copy that is read again during so short a stay deserves to be kept.
constexpr std::uint32_t probation_parts = 20;
/// The estimated share of unread entries averages over about 2^9 sampled entries.
constexpr unsigned share_memory_bits = 9;
/// An entry that was not used for this long is idle: having been read no longer protects it from new writes.
constexpr Ms idle_after{1'500};
/// A write of this node whose key a neighbour owns outlasts entries that have been idle for this many times
/// the write's age.
constexpr int fresh_write_weight = 8;
/// Each miss of an evicted entry that had been read protects idle entries against this many arriving values.
constexpr std::uint32_t arrivals_per_regret = 64;
constexpr std::uint32_t protection_max = 4 * arrivals_per_regret;

}  // namespace

/// Local caches need no history, since nothing arrives there.
void Shard::note_time(WallMs now) {
  if (options_.ring_events == 0 || !tick_history_.is_due(now)) return;
  tick_history_.record(count_tick(), now);
}

/// Called for each value that is stored. If this node needs a value again that it had read and then evicted,
/// its readers are short of capacity, and arriving values should not take more of it. The protection wears
/// off with each arrival.
void Shard::note_demand(Absence before, bool is_needed_here) {
  if (!is_needed_here) {
    protection_ -= protection_ != 0 ? 1 : 0;
  } else if (before == Absence::evicted) {
    protection_ = std::min(protection_ + arrivals_per_regret, protection_max);
  }
}

bool Shard::has_many_unread() const { return unread_share_ > whole_share / probation_parts; }

/// Returns whether the policy's oldest entry should be evicted before `unread`. A null `unread` stands for an
/// arriving value.
bool Shard::goes_before(const Block& oldest, const Block* unread, WallMs now) const {
  const auto is_idle_for = [&](Ms span) { return tick_history_.is_older(oldest.use().tick, span, now); };
  if (!is_idle_for(idle_after)) return false;
  if (unread == nullptr || !shares_keys() || owns(hash_of(*unread)))
    return protection_ == 0 || !has_many_unread();
  // The region has another copy of the unread entry, and may have none of the oldest.
  return unread->provenance() == Provenance::written &&
         is_idle_for(std::max(idle_after, fresh_write_weight * (now - unread->stamp().ms())));
}

/// Chooses the entry to evict. Arriving values displace unread entries. So do all values if keys are shared
/// and many entries are unread. In both cases an idle entry may be evicted in place of an unread one.
Index::Cell Shard::choose(MayGo which, const Block* spare, Sampling sampling, WallMs now) {
  if (which == MayGo::any && !(shares_keys() && has_many_unread()))
    return policy_->choose(MayGo::any, spare, sampling);
  for (;;) {
    const Block* oldest = policy_->peek(MayGo::any, spare);
    const Block* unread = policy_->peek(MayGo::unread, spare);
    const bool is_spared = oldest != nullptr && oldest != unread && goes_before(*oldest, unread, now);
    if (unread == nullptr && (is_spared || which == MayGo::any)) break;
    if (!is_spared) return policy_->choose(MayGo::unread, spare, sampling);
    if (!shares_keys()) break;
    // The unread entry is a fresh write of this node, or its key is owned here. Neither should shelter the
    // copies behind it. But the other policies lose `oldest` as a candidate with each entry that they pass
    // over.
    if (unread->provenance() != Provenance::written && options_.eviction != Eviction::lru) break;
    static_cast<void>(policy_->choose(MayGo::unread, spare, sampling));
  }
  return policy_->choose(MayGo::any, spare, sampling);
}

/// Advances the hand until it has met `wanted` entries or has gone round, and writes their cells to `cells`.
Shard::Gathered Shard::gather(std::size_t wanted, Index::Cell* cells) {
  Hand hand = hand_;
  for (std::size_t i = 0, group = hand.group(); i < Hand::far_steps; ++i, group = hand.after(group))
    index_.prefetch_group(group);
  Gathered gathered;
  for (const std::size_t round = index_.groups(); gathered.entries < wanted && gathered.groups < round;) {
    index_.prefetch_group(hand.far());
    gathered.entries += index_.gather_group(hand.group(), cells + gathered.entries);
    ++gathered.groups;
    hand.advance();
    gathered.ends_pass = gathered.ends_pass || hand.group() == 0;
  }
  hand_ = hand;
  return gathered;
}

/// Shows the policy a sample for the next few evictions, and removes the dead entries in that sample. Returns
/// the number of groups visited.
[[gnu::noinline]] std::size_t Shard::sample(const Block* spare, bool seeks_unread, WallMs now,
                                            StubBatch& batch) {
  const std::size_t victims = std::clamp<std::size_t>(live() / victims_share, 1, Sample::victims_max);
  const std::size_t met = victims * (shares_keys() ? met_per_eviction_shared : met_per_eviction);
  Scratch<Index::Cell, Sample::entries_max> cells;
  const Gathered gathered = gather(live() <= limits::entries_exact ? live() + 1 : met, cells.data());
  const auto prefetch_block = [&](std::size_t i) { prefetch(cells[i].block(), Block::use_bytes); };
  for (std::size_t i = 0; i < std::min(blocks_ahead, gathered.entries); ++i) prefetch_block(i);

  Scratch<Candidate, Sample::entries_max> candidates;
  std::size_t count = 0;
  const bool may_be_dead = now >= due_;
  std::uint32_t unread_share = unread_share_;
  WallMs due = WallMs::max();
  for (std::size_t i = 0; i < gathered.entries; ++i) {
    if (i + blocks_ahead < gathered.entries) prefetch_block(i + blocks_ahead);
    if (may_be_dead && take_if_dead(cells[i], spare, now, batch)) continue;
    const Block* const block = cells[i].block();
    const Use use = block->use();
    due = std::min(due, may_be_dead && block == spare ? now : block->expires());
    unread_share -= unread_share >> share_memory_bits;
    unread_share += (whole_share >> share_memory_bits) * !use.read;
    candidates[count++] = {cells[i], block, use};
  }
  unread_share_ = unread_share;
  met_due_ = std::min(met_due_, due);
  // A sample in which a pass ends counts for both that pass and the next.
  if (gathered.ends_pass) due_ = std::exchange(met_due_, due);

  policy_->meet({{candidates.data(), count}, ticks_.load(std::memory_order_relaxed), victims, seeks_unread});
  unread_sampled_for_ = seeks_unread ? static_cast<std::uint32_t>(victims) : 0;
  return gathered.groups;
}

/// Removes dead entries, or else evicts one live entry. Returns false if no entry qualifies.
bool Shard::evict_one(const Block* spare, MayGo which, WallMs now, StubBatch& batch) {
  if (now >= due_ && take_dead(spare, now, batch)) return true;
  if (which == MayGo::none) return false;
  // The policy asks for a sample when it runs out of victims. It cannot tell when it lacks unread victims,
  // since there may be none, so the hand looks for those at a steady pace.
  const bool seeks_unread = which == MayGo::unread || shares_keys();
  const bool is_exact = live() <= limits::entries_exact;
  const std::size_t round = index_.groups();
  const std::size_t groups_max =
      which == MayGo::any ? (live() > 1 ? rounds_max : 5) * round : std::min(2 * round, groups_for_unread);
  bool needs_sample = seeks_unread && unread_sampled_for_ == 0;
  for (std::size_t groups = 0;; needs_sample = true) {
    if (needs_sample) {
      const std::size_t before = live();
      groups += sample(spare, seeks_unread, now, batch);
      if (live() != before) return true;
    }
    const Sampling sampling = is_exact || groups >= round ? Sampling::ended : Sampling::continues;
    if (const Index::Cell cell = choose(which, spare, sampling, now)) {
      make_stub(cell, cell.block()->use().read ? Absence::evicted : Absence::evicted_unread, batch);
      unread_sampled_for_ -= unread_sampled_for_ != 0 ? 1 : 0;
      ++evictions;
      return true;
    }
    if (groups >= groups_max) return false;
  }
}

[[gnu::flatten, gnu::noinline]] std::size_t Shard::evict(const Evicting& wanted, WallMs now) {
  note_time(now);
  if (wanted.which != MayGo::none) policy_->prepare(wanted.which);
  const std::size_t bytes_before = block_bytes_;
  const std::size_t live_before = live();
  const auto is_enough = [&] {
    const std::size_t freed = bytes_before - block_bytes_;
    return freed >= wanted.bytes_max || (freed >= wanted.bytes && live_before - live() >= wanted.entries);
  };
  StubBatch batch;
  std::size_t count = 0;
  while (count < wanted.count_max && live() >= wanted.live_min && !is_enough() &&
         evict_one(wanted.spare, wanted.which, now, batch))
    ++count;
  add_stubs(batch);
  return count;
}

}  // namespace geolru::crdt
