#include "lib/load/fetching.hpp"

#include <algorithm>
#include <utility>

namespace geolru {

Fetching::Fetching(Peers& peers, std::span<const Miss> misses, Then then, Waker& waker,
                   gossip::SteadyMs deadline)
    : peers_{peers},
      then_{then},
      waker_{waker},
      deadline_{std::min(deadline, deadline_after(peers.limits().fetch_timeout))} {
  begin_round(misses);
}

/// Requests as many values as the loop accepts at once.
void Fetching::begin_round(std::span<const Miss> misses) {
  std::vector<gossip::FetchRequest> wanted;
  for (const Miss& miss : misses) {
    if (!peers_.is_worth_fetching(miss)) continue;
    wanted.push_back(peers_.request_for(miss, then_ == Then::loads));
    requests_.emplace_back(miss, peers_.fetch_waits(), wanted.back().id, waker_);
  }
  const std::size_t asked = wanted.empty() ? 0 : peers_.fetch(wanted);
  for (; requests_.size() > asked; requests_.pop_back()) {
    if (asked != 0) not_asked_.push_back(requests_.back().miss);
  }
  std::ranges::reverse(not_asked_);
}

Poll Fetching::poll() {
  while (!requests_.empty()) {
    const bool has_time = gossip::steady_now() < deadline_;
    if (const Request& first = requests_.front(); first.wait.is_pending()) {
      if (has_time) return deadline_;
      if (then_ == Then::returns && !first.miss.options.rewrites && peers_.is_chasing(first.miss.key))
        return deadline_after(peers_.limits().fetch_timeout);
    }
    take_result(requests_.front());
    requests_.pop_front();
    if (requests_.empty() && has_time) begin_round(std::exchange(not_asked_, {}));
    if (requests_.empty()) peers_.note_wait(began_);
  }
  return finished;
}

/// Gives the caller the value of a request that has ended: from the store if possible, otherwise from the
/// answer. The store may lack the value because the values of one large fetch can evict each other.
void Fetching::take_result(Request& request) {
  const Miss& miss = request.miss;
  if (peers_.held().take(miss)) return;
  const std::optional<gossip::FetchEnded> ended = request.wait.take_answer();
  if (!ended || !ended->record.block) return;
  const crdt::Block& entry = *ended->record.block;
  if (!entry.has_key(miss.key) || !miss.accepts(entry)) return;
  const HeldValues held = peers_.held();
  // The value is refused if this node knows a later write of the key. That test is skipped on a follower and
  // for a value overwritten in transit, because the engine has already checked those versions.
  const bool is_valid = peers_.follows()      ? held.is_unexpired(entry)
                        : ended->is_overtaken ? held.is_fresh(ended->record)
                                              : held.may_return(ended->record);
  if (is_valid) miss.fill(entry);
}

}  // namespace geolru
