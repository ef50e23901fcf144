#include "crdt/shard/cutoff.hpp"

namespace geolru::crdt {

std::span<Index::Cell> Cutoff::gather(std::size_t met, std::size_t parts, std::uint32_t tick, WallMs now,
                                      Index::Cell* cells) {
  const std::size_t wanted = met * index_.groups() / kept_.unprotected() + 1;
  const Hand hand = hand_;
  for (std::size_t i = 0, group = group_; i < wanted; ++i, group = hand.after(group))
    index_.prefetch_group(group);
  age_ = (tick - cutoff_) & ticks::mask;
  if (groups_left_ == 0 || age_ > ticks::age_max || now > soon_) renew(parts, tick, now);
  std::size_t count = 0, groups = 0, group = group_;
  for (; groups < wanted && count + Index::cells_of(1) < Sample::entries_max;
       ++groups, group = hand.after(group))
    count += index_.gather_due(group, cells + count);
  for (std::size_t i = 0; i < count; ++i) prefetch(cells[i].block(), Block::use_bytes);
  group_ = group;
  groups_met_ += groups;
  groups_left_ -= std::min(groups_left_, groups);
  expected_ = met / parts;
  return {cells, count};
}

[[gnu::noinline]] std::span<Candidate> Cutoff::filter(std::span<Index::Cell> cells, WallMs due,
                                                      Candidate* old) {
  const bool has_protected = kept_.unprotected() != index_.size(), may_expire = due <= soon_;
  const std::uint32_t limit = age_, tick = cutoff_ + age_;
  const std::uint64_t speed = speed_;
  Candidate* end = old;
  for (const Index::Cell cell : cells) {
    const Block* const block = cell.block();
    const Use use = block->use();
    const std::uint32_t age = has_protected && block->is_kept() ? 0 : ticks::age_of(use.tick, tick);
    *end = {cell, block, use};
    end += age > limit ? 1 : 0;
    if (!may_expire || block->due() > soon_) cell.set_skips(skips_for(limit - std::min(age, limit), speed));
  }
  if (std::cmp_less(4 * (end - old), expected_)) groups_left_ = 0;  // The cutoff is outdated.
  return {old, end};
}

[[gnu::noinline]] void Cutoff::renew(std::size_t parts, std::uint32_t tick, WallMs now) {
  constexpr std::size_t size = 128, samples_per_pass = 6;
  Scratch<Index::Cell, size + Index::cells_of(1)> cells;
  for (std::size_t count = 0, group = group_; count < size; group = hand_.after(group))
    count += index_.gather_group(group, cells.data() + count);
  std::array<std::uint32_t, size> ages;
  for (std::size_t i = 0; i < size; ++i) prefetch(cells[i].block(), Block::use_bytes);
  for (std::size_t i = 0; i < size; ++i) {
    ages[i] = kept_.protects(*cells[i].block()) ? 0 : ticks::age_of(cells[i].block()->use().tick, tick);
    cells[i].set_skips(0);  // The hand then finds victims, however wrong the counts were.
  }
  const std::size_t rank = size - 1 - size * kept_.unprotected() / index_.size() / parts;
  std::ranges::nth_element(ages, ages.begin() + rank);
  age_ = std::min(ages[rank], ticks::age_max / 2);
  cutoff_ = (tick - age_) & ticks::mask;
  groups_left_ = std::max(index_.groups() / samples_per_pass, 3 * size * index_.groups() / index_.size());

  constexpr std::uint64_t one_pass = std::uint64_t{1} << 32;
  const std::uint64_t passes =
      std::max<std::uint64_t>(std::exchange(groups_met_, 0), 1) * one_pass / index_.groups();
  const std::uint64_t speed = passes / (ticks::age_of(std::exchange(renewed_tick_, tick), tick) + 1);
  // A large value evicts many entries in one tick, which says little about the next passes.
  speed_ = (3 * speed_ + std::min({speed, 2 * speed_ + one_pass / index_.size(), one_pass})) / 4;
  skips_of_new_ = skips_for(age_, speed_);
  const Ms took = std::clamp<Ms>(now - std::exchange(renewed_at_, now), Ms{1}, std::chrono::days{1});
  soon_ = now + took * static_cast<Ms::rep>((BlockLink::skips_max + 1) * one_pass / passes);
}

}  // namespace geolru::crdt
