// gossip/fetch/fetcher_late.cpp – the part of Fetcher that ends a miss without the answer of one late neighbour. With
// two copies, another owner has denied the value if only one neighbour is silent.
#include "gossip/fetch/fetcher.hpp"

namespace geolru::gossip {

/// Returns the neighbour that has not denied the value, if there is exactly one.
Link* Fetcher::sole_silent_neighbour(crdt::KeyHash hash, Fetching& fetching) const {
  LinkId silent{};
  for (const Source& source : fetching.order) {
    if (source.distance != within_region || source.link == silent) continue;
    const Fetching::Attempt* const attempt = fetching.find(source.link);
    if (attempt != nullptr ? attempt->answered : leases_.last_owner(hash) == source.link) continue;
    if (std::exchange(silent, source.link) != LinkId{}) return nullptr;
  }
  return links_.find(silent);
}

/// Returns when the waiter's fetch may end as a miss without an answer from the neighbour `silent`. Returns
/// SteadyMs::max() if the waiter needs that answer.
SteadyMs Fetcher::passes_at(Now now, const Waiter& waiter, const Fetching& fetching, Link& silent) const {
  const FetchRequest& request = waiter.request;
  const bool loads = request.purpose == FetchRequest::Purpose::load && request.load_time;
  const bool reads = waiter.only_reads() && request.patience <= Ms::zero() && !request.is_precious &&
                     !fetching.question.has_stub();
  if (options_.copies < 2 || request.is_for_call || !(loads || reads)) return SteadyMs::max();
  const SteadyMs late =
      late_at(now, silent, options_.fetch_timeout, loads ? request.load_time : std::nullopt);
  if (now.steady < late) return late;
  const bool do_keys_move =
      may_lack_links(now) || cluster_.lifecycle.is_settling(now) ||
      links_.any_established([](const Link& link) { return link.roles.is_moving_keys(); });
  const bool is_coming = fetching.is_announced || transfers_.source_of(request.hash) != nullptr;
  // After the loss of a neighbour, a key's new owner may still lack its copy.
  const bool may_have_one_copy = reads && cluster_.peers.has_lost_neighbour(now);
  return do_keys_move || is_coming || may_have_one_copy ? SteadyMs::max() : late;
}

bool Fetcher::passes_late_neighbour(Now now, const Waiter& waiter, Fetching& fetching) const {
  Link* const silent = sole_silent_neighbour(waiter.request.hash, fetching);
  return silent != nullptr && now.steady >= passes_at(now, waiter, fetching, *silent);
}

void Fetcher::release_from_late(Now now, crdt::KeyHash hash, Fetching& fetching) {
  Link* const silent = fetching.waiters.empty() ? nullptr : sole_silent_neighbour(hash, fetching);
  if (silent == nullptr) return;
  const Ms nearest = nearest_source(hash, fetching, silent->id);
  std::erase_if(fetching.waiters, [&](const Waiter& waiter) {
    if (nearest != Ms::max() && waiter.radius >= nearest) return false;
    if (const SteadyMs due = passes_at(now, waiter, fetching, *silent); now.steady < due) {
      timers_.schedule_by(Timer::fetches, due);
      return false;
    }
    ++stats_.late_neighbours_passed;
    release(now, waiter, false, &fetching);
    return true;
  });
}

}  // namespace geolru::gossip
