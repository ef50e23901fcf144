// crdt/eviction/owners.cpp – each member draws a number u in (0, 1) for each key. Members are
// ranked by -ln(u) / weight, lowest first.
#include "crdt/eviction/owners.hpp"

#include <algorithm>
#include <cmath>

#include "crdt/base/mix.hpp"

namespace geolru::crdt {
namespace {

std::uint64_t salt_of(const Owners::Member& member) {
  return mix(member.identity != 0 ? member.identity : static_cast<std::uint64_t>(member.origin));
}
std::uint64_t draw(KeyHash hash, std::uint64_t salt) {
  return spread(static_cast<std::uint64_t>(hash) ^ salt);
}
/// Within (0, 1).
double unit(std::uint64_t draw) { return (static_cast<double>(draw >> 11) + 0.5) * 0x1p-53; }

}  // namespace

Owners::Owners(std::vector<Member> members, Origin self, std::size_t copies)
    : members_{std::move(members)}, copies_{std::max<std::size_t>(copies, 1)} {
  std::ranges::sort(members_, {}, &Member::origin);
  for (Member& member : members_) member.weight = std::max<std::uint64_t>(member.weight, 1);
  has_zones_ = std::ranges::any_of(members_, [](const Member& member) { return member.zone != 0; });
  std::vector<Member> by_weight = members_;
  std::ranges::sort(by_weight, {}, &Member::weight);
  has_one_weight_ = by_weight.empty() || by_weight.front().weight == by_weight.back().weight;
  const auto own = std::ranges::find(members_, self, &Member::origin);
  is_member_ = own != members_.end();
  if (!is_member_) return;
  own_salt_ = salt_of(*own);
  for (const Member& member : by_weight) {
    if (member.origin == self) continue;
    Rivals& rivals = member.zone == 0           ? without_zone_
                     : member.zone == own->zone ? in_own_zone_
                                                : other_zones_[member.zone];
    const double exponent = static_cast<double>(member.weight) / static_cast<double>(own->weight);
    if (rivals.size++ == 0 || rivals.by_weight.back().exponent != exponent)
      rivals.by_weight.push_back({.exponent = exponent});
    rivals.by_weight.back().salts.push_back(salt_of(member));
  }
}

std::size_t Owners::Rivals::count_better(KeyHash hash, std::uint64_t own) const {
  std::size_t better = 0;
  for (const WeightClass& likes : by_weight) {
    std::uint64_t limit = own;
    if (likes.exponent != 1) {
      const double as_good = std::pow(unit(own), likes.exponent) * 0x1p64;
      limit = as_good >= 0x1p64 ? ~std::uint64_t{0} : static_cast<std::uint64_t>(as_good);
    }
    for (const std::uint64_t salt : likes.salts) better += draw(hash, salt) > limit ? 1 : 0;
  }
  return better;
}

/// Counts the members before `self`. Each zone has one in every earlier turn, unless it has run out of
/// members, and one in the turn of `self` if that member ranks higher.
bool Owners::owns(KeyHash hash) const {
  if (!is_member_) return false;
  const std::uint64_t own = draw(hash, own_salt_);
  const std::size_t turn = in_own_zone_.count_better(hash, own);
  std::size_t before = turn + (turn == 0 ? without_zone_.count_better(hash, own) : without_zone_.size);
  for (const auto& [zone, rivals] : other_zones_)
    before += std::min(rivals.size, turn) + (rivals.count_better(hash, own) > turn ? 1 : 0);
  return before < copies_;
}

std::vector<Origin> Owners::ranked(KeyHash hash, std::size_t count) const {
  std::vector<std::pair<double, const Member*>> order;
  order.reserve(members_.size());
  for (const Member& member : members_) {
    const double drawn = unit(draw(hash, salt_of(member)));
    order.emplace_back(has_one_weight_ ? -drawn : -std::log(drawn) / static_cast<double>(member.weight),
                       &member);
  }
  count = std::min(count, order.size());
  std::ranges::partial_sort(order,
                            has_zones_ ? order.end() : order.begin() + static_cast<std::ptrdiff_t>(count));
  if (has_zones_) put_owners_first(order);
  std::vector<Origin> ranked;
  ranked.reserve(count);
  for (std::size_t i = 0; i < count; ++i) ranked.push_back(order[i].second->origin);
  return ranked;
}

/// Moves the owners to the front of `order`, which is sorted. The next owner is always the best member among
/// those whose zones have the fewest owners so far.
void Owners::put_owners_first(std::span<std::pair<double, const Member*>> order) const {
  for (auto next = order.begin(); next != order.end() && std::cmp_less(next - order.begin(), copies_);
       ++next) {
    const auto owners_in_zone = [&](const auto& candidate) {
      const std::uint64_t zone = candidate.second->zone;
      return std::count_if(order.begin(), next,
                           [&](const auto& owner) { return zone != 0 && owner.second->zone == zone; });
    };
    const auto best = std::ranges::min_element(next, order.end(), {}, owners_in_zone);
    std::rotate(next, best, best + 1);
  }
}

}  // namespace geolru::crdt
