// lib/fetching.cpp – see fetching.hpp.
#include "lib/fetching.hpp"

#include <algorithm>
#include <utility>

namespace geolru {

Fetching::Fetching(Loader& loader, std::span<const Miss> misses, Waker& waker, gossip::SteadyMs deadline)
    : loader_{loader}, waker_{waker}, deadline_{std::min(deadline, deadline_after(loader.fetch_timeout_))} {
  begin_round(misses);
}

/// Requests all values at once, because the answer to one part could fill the peer's send window and leave
/// the next part unanswered.
void Fetching::begin_round(std::span<const Miss> misses) {
  bytes_ = 0;
  all_bytes_at_begin_ = loader_.bytes_fetched_.load(std::memory_order_relaxed);
  std::vector<crdt::KeyHash> hashes;
  for (const Miss& miss : misses) {
    if (!loader_.is_worth_fetching(miss)) continue;
    hashes.push_back(loader_.cache_.store.hash(miss.key));
    requests_.emplace_back(miss, loader_.fetches_, hashes.back(), waker_);
  }
  const std::size_t asked = hashes.empty() ? 0 : loader_.cache_.loop.fetch(hashes);
  for (; requests_.size() > asked; requests_.pop_back()) {
    if (asked != 0) not_asked_.push_back(requests_.back().miss);
  }
  std::ranges::reverse(not_asked_);
}

Poll Fetching::poll() {
  while (!requests_.empty()) {
    const bool has_time = gossip::steady_now() < deadline_;
    const Request& first = requests_.front();
    if (has_time && first.wait.is_pending()) return deadline_;
    if (loader_.take_stored(first.miss)) {
      const std::size_t bytes = *first.miss.value ? (*first.miss.value)->size() : 0;
      bytes_ += bytes;
      loader_.bytes_fetched_.fetch_add(bytes, std::memory_order_relaxed);
    } else {
      not_found_.push_back(first.miss);
    }
    requests_.pop_front();
    if (!requests_.empty() || !has_time) continue;
    std::vector<Miss> again = std::exchange(not_asked_, {});
    if (may_have_filled_a_window()) again.insert(again.end(), not_found_.begin(), not_found_.end());
    not_found_.clear();
    begin_round(again);
  }
  return finished;
}

/// A peer gives no more at a time than its send window holds, and reports the rest as missing. The values of
/// concurrent calls share that window.
bool Fetching::may_have_filled_a_window() const {
  const std::size_t all_bytes = loader_.bytes_fetched_.load(std::memory_order_relaxed) - all_bytes_at_begin_;
  return bytes_ >= crdt::limits::records_frame_bytes_target ||
         all_bytes >= crdt::limits::link_window_bytes / 2;
}

}  // namespace geolru
