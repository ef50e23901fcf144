#include "gossip/link/origin_numbering.hpp"

#include <algorithm>

#include "gossip/core/stamps.hpp"

namespace geolru::gossip {

std::optional<OriginNumbering::Number> OriginNumbering::find(Origin origin) const {
  const auto it = std::ranges::lower_bound(numbers_, origin, {}, &std::pair<Origin, Number>::first);
  if (it == numbers_.end() || it->first != origin) return std::nullopt;
  return it->second;
}

std::string_view OriginNumbering::check() const {
  std::vector<std::uint8_t> uses(end_);
  const auto count = [&](Number number) { return number < end_ && ++uses[number] == 1; };
  const bool are_distinct = std::ranges::all_of(numbers_, count, &std::pair<Origin, Number>::second) &&
                            std::ranges::all_of(free_, count);
  const bool holds =
      are_distinct && numbers_.size() + free_.size() == end_ && std::ranges::is_sorted(numbers_);
  return holds ? std::string_view{} : "each number is an origin's or free";
}

void OriginNumbering::add(const Stamps& updates) {
  const auto known = static_cast<std::ptrdiff_t>(numbers_.size());
  std::vector<Origin> unknown;
  for (const auto& [origin, stamp] : updates) {
    if (!stamp.is_zero() && !find(origin)) unknown.push_back(origin);
  }
  if (unknown.empty()) return;
  std::ranges::sort(unknown);
  unknown.erase(std::unique(unknown.begin(), unknown.end()), unknown.end());
  for (const Origin origin : unknown) {
    if (is_full()) break;
    if (free_.empty()) free_.push_back(end_++);
    numbers_.emplace_back(origin, free_.back());
    free_.pop_back();
  }
  std::inplace_merge(numbers_.begin(), numbers_.begin() + known, numbers_.end());
}

void OriginNumbering::keep_only(const std::vector<bool>& used) {
  std::erase_if(numbers_, [&](const auto& entry) {
    if (used[entry.second]) return false;
    free_.push_back(entry.second);
    return true;
  });
}

Hlc StampsByOrigin::find(Origin origin) const {
  const auto number = origins_->find(origin);
  return number && *number < stamps_.size() ? std::max(stamps_[*number], floor_) : floor_;
}

void StampsByOrigin::learn(const Stamps& updates) {
  // Columns grow by this many rows. Doubling would waste up to half of the memory on each of many links.
  constexpr std::size_t rows_step = 64;
  bool is_complete = true;
  const auto take = [&] {
    for (const auto& [origin, to] : updates) {
      const auto number = origins_->find(origin);
      is_complete = is_complete && (number || to.is_zero());
      if (!number || to.is_zero()) continue;
      if (*number >= stamps_.size()) {
        stamps_.reserve((origins_->end() + rows_step - 1) / rows_step * rows_step);
        stamps_.resize(origins_->end());
      }
      stamps_[*number] = std::max(stamps_[*number], to);
    }
  };
  take();
  if (is_complete) return;
  origins_->add(updates);
  take();
}

void StampsByOrigin::forget_before(WallMs horizon) {
  for (Hlc& stamp : stamps_) {
    if (stamp.ms() < horizon) stamp = {};
  }
}

void StampsByOrigin::forget(const std::vector<bool>& numbers) {
  ++losses_;
  for (std::size_t number = 0; number < stamps_.size(); ++number) {
    if (numbers[number]) stamps_[number] = {};
  }
}

Stamps StampsByOrigin::sorted() const {
  Stamps sorted;
  for (const auto& [origin, number] : origins_->by_origin()) {
    if (number < stamps_.size() && !stamps_[number].is_zero()) sorted.emplace_back(origin, stamps_[number]);
  }
  return sorted;
}

void StampsByOrigin::mark_used(std::vector<bool>& used) const {
  for (std::size_t number = 0; number < stamps_.size(); ++number) {
    if (!stamps_[number].is_zero()) used[number] = true;
  }
}

bool StampsByOrigin::covers(Origin origin, Hlc horizon) const {
  return horizon <= find(origin) || horizon <= find(origin_behind(origin));
}

Hlc unsafe_up_to(const Stamps& gc_horizons, const StampsByOrigin& peer_watermarks) {
  Hlc highest;
  for (const auto& [origin, gc_horizon] : gc_horizons) {
    if (gc_horizon > highest && !peer_watermarks.covers(origin, gc_horizon)) highest = gc_horizon;
  }
  return highest;
}

}  // namespace geolru::gossip
