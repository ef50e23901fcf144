#include "lib/load/fetching.hpp"

#include <algorithm>
#include <utility>

namespace geolru {

Fetching::Fetching(Loader& loader, std::span<const Miss> misses, Then then, Waker& waker,
                   gossip::SteadyMs deadline)
    : loader_{loader},
      then_{then},
      waker_{waker},
      deadline_{std::min(deadline, deadline_after(loader.fetch_timeout_))} {
  begin_round(misses);
}

/// Requests as many values as the loop accepts at once.
void Fetching::begin_round(std::span<const Miss> misses) {
  std::vector<gossip::FetchRequest> wanted;
  for (const Miss& miss : misses) {
    if (!loader_.is_worth_fetching(miss)) continue;
    wanted.push_back(request_for(miss));
    requests_.emplace_back(miss, loader_.fetches_, wanted.back().id, waker_);
  }
  const std::size_t asked = wanted.empty() ? 0 : loader_.cache_.loop.fetch(wanted);
  for (; requests_.size() > asked; requests_.pop_back()) {
    if (asked != 0) not_asked_.push_back(requests_.back().miss);
  }
  std::ranges::reverse(not_asked_);
}

gossip::FetchRequest Fetching::request_for(const Miss& miss) const {
  using Purpose = gossip::FetchRequest::Purpose;
  const Purpose of_fetch = miss.options.rewrites ? Purpose::rewrite : Purpose::fetch;
  return {.hash = loader_.cache_.store.hash(miss.key),
          .id = gossip::FetchId{++loader_.last_fetch_},
          .reach = to_engine(miss.options.reach.value_or(loader_.reach_)),
          .purpose = then_ == Then::loads ? Purpose::load : of_fetch,
          .load_time = loader_.load_time_.average()};
}

Poll Fetching::poll() {
  while (!requests_.empty()) {
    const bool has_time = gossip::steady_now() < deadline_;
    if (has_time && requests_.front().wait.is_pending()) return deadline_;
    take_result(requests_.front());
    requests_.pop_front();
    if (requests_.empty() && has_time) begin_round(std::exchange(not_asked_, {}));
    if (requests_.empty()) loader_.note_wait(began_);
  }
  return finished;
}

/// In a full cache, the values of one large fetch evict each other. So a fetched value counts even if it is no
/// longer stored, as long as its stub is the key's latest write.
void Fetching::take_result(Request& request) {
  const Miss& miss = request.miss;
  if (loader_.take_stored(miss)) return;
  const std::optional<crdt::Outgoing> fetched = request.wait.take_answer();
  if (!fetched || !fetched->block) return;
  const crdt::Block& entry = *fetched->block;
  if (entry.has_key(miss.key) && miss.accepts(entry) && loader_.is_latest(entry)) miss.fill(entry);
}

}  // namespace geolru
