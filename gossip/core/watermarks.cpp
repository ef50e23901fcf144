#include "gossip/core/watermarks.hpp"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <utility>

#include "gossip/core/timing.hpp"

namespace geolru::gossip {

bool Watermarks::advance(Origin origin, Hlc to, SteadyMs now, Ms quiet) {
  const auto it = std::ranges::lower_bound(stamps_, origin, {}, &Stamps::value_type::first);
  const auto row = rows_.begin() + (it - stamps_.begin());
  if (it != stamps_.end() && it->first == origin) {
    if (to <= it->second) return false;
    it->second = to;
    row->moved_at = now;
    row->revision = ++revision_;
    return true;
  }
  if (is_full() || is_forgotten(origin)) return false;
  known_.reset();
  rows_.insert(row, {now - std::max(quiet, Ms{0}), ++revision_});
  stamps_.insert(it, {origin, to});
  return true;
}

void Watermarks::advance(Origin origin, Hlc to, const Admissible& admissible, SteadyMs now, Ms quiet) {
  if (to > admissible.counts && !is_full()) learn_stamp(ahead_, origin, to);
  if (to <= admissible.trusted) advance(origin, std::min(to, admissible.counts), now, quiet);
}

void Watermarks::count_up_to(const Admissible& admissible, SteadyMs now) {
  for (const auto& [origin, to] : ahead_) {
    if (to <= admissible.trusted) advance(origin, std::min(to, admissible.counts), now);
  }
  std::erase_if(ahead_, [&](const auto& row) { return row.second <= admissible.counts; });
}

std::shared_ptr<const KnownOrigins> Watermarks::known() {
  if (!known_) {
    KnownOrigins known;
    known.origins.reserve(stamps_.size());
    for (const auto& [origin, stamp] : stamps_) known.origins.push_back(origin);
    known.hash = XXH3_64bits(known.origins.data(), known.origins.size() * sizeof(Origin));
    known_ = std::make_shared<const KnownOrigins>(std::move(known));
  }
  return known_;
}

std::optional<std::size_t> Watermarks::index_of(Origin origin) const {
  const auto it = std::ranges::lower_bound(stamps_, origin, {}, &Stamps::value_type::first);
  if (it == stamps_.end() || it->first != origin) return std::nullopt;
  return static_cast<std::size_t>(it - stamps_.begin());
}

Ms Watermarks::stalled_for(Origin origin, SteadyMs now, Ms most_if_streamed) const {
  const auto index = index_of(origin);
  if (!index) return Ms::max();
  const Row& row = rows_[*index];
  return now < row.streamed_until ? std::min(now - row.moved_at, most_if_streamed) : now - row.moved_at;
}

void Watermarks::note_streamed(Origin origin, SteadyMs now) {
  if (const auto index = index_of(origin)) rows_[*index].streamed_until = now + 2 * timing::round_interval;
}

template <typename Stays>
void Watermarks::keep_rows(Stays stays) {
  std::size_t kept = 0;
  for (std::size_t i = 0; i < stamps_.size(); ++i) {
    if (!stays(i)) continue;
    stamps_[kept] = stamps_[i];
    rows_[kept++] = rows_[i];
  }
  if (kept == stamps_.size()) return;
  stamps_.resize(kept);
  rows_.resize(kept);
  known_.reset();
  std::erase_if(ahead_, [&](const auto& row) { return !index_of(row.first); });
}

void Watermarks::note_member(Origin origin, bool is_abroad) {
  const auto index = index_of(origin);
  if (!index) return;
  rows_[*index].was_member = true;
  rows_[*index].was_abroad = is_abroad;
}

bool Watermarks::was_abroad(Origin origin) const {
  const auto index = index_of(origin);
  return index && rows_[*index].was_abroad;
}

bool Watermarks::was_member(Origin origin) const {
  const auto index = index_of(origin);
  return index && rows_[*index].was_member;
}

void Watermarks::drop(std::size_t count, const crdt::PriorityOf& priority_of) {
  std::vector<crdt::Droppable<std::size_t>> rows;
  rows.reserve(stamps_.size());
  for (std::size_t i = 0; i < stamps_.size(); ++i)
    rows.push_back({priority_of(stamps_[i].first), stamps_[i].second, i});
  std::vector<bool> dropped(stamps_.size());
  for (const std::size_t i : crdt::least_of(std::move(rows), count)) dropped[i] = true;
  keep_rows([&](std::size_t i) { return !dropped[i]; });
}

void Watermarks::forget(Origin origin, Hlc ended) {
  learn_stamp(forgotten_, origin, ended);
  if (is_forgotten(origin) && index_of(origin))
    keep_rows([&](std::size_t i) { return stamps_[i].first != origin; });
}

void Watermarks::forget_before(WallMs horizon) {
  std::erase_if(forgotten_, [&](const auto& row) { return row.second.ms() < horizon; });
  keep_rows([&](std::size_t i) { return stamps_[i].second.ms() >= horizon; });
}

}  // namespace geolru::gossip
