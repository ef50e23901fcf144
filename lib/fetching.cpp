// lib/fetching.cpp – see fetching.hpp.
#include "lib/fetching.hpp"

#include <algorithm>
#include <utility>

namespace geolru {

Fetching::Fetching(Loader& loader, std::span<const Miss> misses, Waker& waker, gossip::SteadyMs deadline)
    : loader_{loader}, waker_{waker}, deadline_{std::min(deadline, deadline_after(loader.fetch_timeout_))} {
  begin_round(misses);
}

/// Requests as many values as the loop accepts at once.
void Fetching::begin_round(std::span<const Miss> misses) {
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
    Request& first = requests_.front();
    if (has_time && first.wait.is_pending()) return deadline_;
    if (!loader_.take_stored(first.miss)) {
      if (const auto fetched = first.wait.take_answer()) loader_.take_fetched(first.miss, *fetched);
    }
    requests_.pop_front();
    if (requests_.empty() && has_time) begin_round(std::exchange(not_asked_, {}));
  }
  return finished;
}

}  // namespace geolru
