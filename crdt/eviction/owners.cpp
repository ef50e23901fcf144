// crdt/eviction/owners.cpp – each member draws a number u in (0, 1) for each key. Members are
// ranked by -ln(u) / weight, lowest first.
#include "crdt/eviction/owners.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "crdt/mix.hpp"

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
  std::vector<Member> by_weight = members_;
  std::ranges::sort(by_weight, {}, &Member::weight);
  const auto own = std::ranges::find(members_, self, &Member::origin);
  is_member_ = own != members_.end();
  if (!is_member_) return;
  own_salt_ = salt_of(*own);
  const auto own_weight = static_cast<double>(own->weight);
  std::uint64_t weight = 0;
  for (const Member& member : by_weight) {
    if (member.origin == self) continue;
    if (std::exchange(weight, member.weight) != member.weight)
      others_.push_back({.exponent = static_cast<double>(weight) / own_weight});
    others_.back().salts.push_back(salt_of(member));
  }
}

bool Owners::owns(KeyHash hash) const {
  if (!is_member_) return false;
  const std::uint64_t own = draw(hash, own_salt_);
  std::size_t better = 0;
  for (const WeightClass& likes : others_) {
    std::uint64_t limit = own;
    if (likes.exponent != 1) {
      const double as_good = std::pow(unit(own), likes.exponent) * 0x1p64;
      limit = as_good >= 0x1p64 ? ~std::uint64_t{0} : static_cast<std::uint64_t>(as_good);
    }
    for (const std::uint64_t salt : likes.salts) better += draw(hash, salt) > limit ? 1 : 0;
    if (better >= copies_) return false;
  }
  return true;
}

std::vector<Origin> Owners::ranked(KeyHash hash, std::size_t count) const {
  std::vector<std::pair<double, Origin>> order;
  order.reserve(members_.size());
  for (const Member& member : members_) {
    const double cost = -std::log(unit(draw(hash, salt_of(member)))) / static_cast<double>(member.weight);
    order.emplace_back(cost, member.origin);
  }
  count = std::min(count, order.size());
  std::ranges::partial_sort(order, order.begin() + static_cast<std::ptrdiff_t>(count));
  std::vector<Origin> ranked;
  ranked.reserve(count);
  for (std::size_t i = 0; i < count; ++i) ranked.push_back(order[i].second);
  return ranked;
}

}  // namespace geolru::crdt
