#include "crdt/store/follower_rows.hpp"

#include "crdt/limits.hpp"

namespace geolru::crdt {

void FollowerRows::add_holder(Holder holder) {
  const Lock lock{mutex_};
  counts_.try_emplace(holder);
  has_holders_ = true;
}

void FollowerRows::remove_holder(Holder holder) {
  const Lock lock{mutex_};
  if (const auto count = counts_.extract(holder)) abandoned_ += count.mapped();
  has_holders_ = !counts_.empty();
}

void FollowerRows::add(KeyHash hash, Holder holder, const Stamp& held) {
  const Lock lock{mutex_};
  std::size_t& count = counts_.at(holder);
  if (const auto row = rows_.find({hash, holder}); row != rows_.end()) {
    row->second.version = {};
    return;
  }
  while (rows_.size() >= rows_max_ || count >= rows_max_ / 2) {
    const auto row = advance_hand();
    if (rows_.size() >= rows_max_ || row->first.second == holder) drop(row, {.hash = row->first.first});
  }
  rows_.emplace(std::pair{hash, holder}, Row{held});
  ++count;
}

void FollowerRows::set_version(KeyHash hash, Holder holder, Hlc as_of) {
  const Lock lock{mutex_};
  if (const auto row = rows_.find({hash, holder}); row != rows_.end()) row->second.version = as_of;
}

Hlc FollowerRows::version(KeyHash hash, Holder holder) {
  const Lock lock{mutex_};
  const auto row = rows_.find({hash, holder});
  return row != rows_.end() ? row->second.version : Hlc{};
}

void FollowerRows::withdraw(Holder holder, const Stamp& stamp) {
  const Lock lock{mutex_};
  std::erase_if(notices_.stubs,
                [&](const auto& each) { return each.first == holder && each.second.stamp == stamp; });
  has_notices_ = notices_.drops_all || !notices_.stubs.empty();
}

void FollowerRows::sweep() {
  const Lock lock{mutex_};
  for (std::size_t step = 0; step < limits::slots_per_turn_max && abandoned_ != 0; ++step) {
    if (const auto row = advance_hand(); !counts_.contains(row->first.second)) drop(row, {});
  }
}

FollowerRows::Rows::iterator FollowerRows::advance_hand() {
  auto row = rows_.upper_bound(hand_);
  if (row == rows_.end()) row = rows_.begin();
  hand_ = row->first;
  return row;
}

void FollowerRows::notify(const Meta& meta) noexcept {
  const Lock lock{mutex_};
  if (meta.hash == clear_hash || is_tag_erase(meta)) queue(everyone, meta);
  for (auto row = rows_.lower_bound({meta.hash, everyone});
       row != rows_.end() && row->first.first == meta.hash;)
    row = row->second.held == meta.stamp && !meta.stamp.hlc.is_zero() ? std::next(row) : drop(row, meta);
}

FollowerRows::Rows::iterator FollowerRows::drop(Rows::iterator row, const Meta& stub) noexcept {
  const auto count = counts_.find(row->first.second);
  if (count != counts_.end()) queue(count->first, stub);
  --(count != counts_.end() ? count->second : abandoned_);
  return rows_.erase(row);
}

void FollowerRows::queue(Holder holder, const Meta& stub) noexcept {
  has_notices_ = true;
  const bool dropped_all = std::exchange(notices_.drops_all, true);
  if (notices_.stubs.size() == limits::notices_max) return;
  try {
    notices_.stubs.emplace_back(holder, stub);
    notices_.drops_all = dropped_all;
  } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): `drops_all` stands for the notice.
  }
}

void FollowerRows::all_keys_came() noexcept {
  const Lock lock{mutex_};
  if (has_holders_) has_notices_ = notices_.drops_all = true;
}

FollowerRows::Notices FollowerRows::take_notices() {
  const Lock lock{mutex_};
  has_notices_ = false;
  return std::exchange(notices_, {});
}

}  // namespace geolru::crdt
