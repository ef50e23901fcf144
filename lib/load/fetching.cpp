#include "lib/load/fetching.hpp"

#include <algorithm>
#include <utility>

namespace geolru {

Fetching::Fetching(Core& core, std::span<const Miss> misses, Then then, Waker& waker,
                   gossip::SteadyMs deadline)
    : core_{core},
      then_{then},
      waker_{waker},
      deadline_{std::min(deadline, deadline_after(core.port, core.fetch_timeout))} {
  begin_round(misses);
}

/// Requests as many values as the loop accepts at once.
void Fetching::begin_round(std::span<const Miss> misses) {
  std::vector<gossip::FetchRequest> wanted;
  for (const Miss& miss : misses) {
    if (!core_.role().is_worth_fetching(miss)) continue;
    wanted.push_back(core_.fetch_request(miss, then_ == Then::loads));
    requests_.emplace_back(miss, core_.fetches, wanted.back().id, waker_);
  }
  const std::size_t asked = wanted.empty() ? 0 : core_.port.fetch(wanted);
  for (; requests_.size() > asked; requests_.pop_back()) {
    if (asked != 0) not_asked_.push_back(requests_.back().miss);
  }
  std::ranges::reverse(not_asked_);
}

Poll Fetching::poll() {
  while (!requests_.empty()) {
    const bool has_time = core_.port.steady() < deadline_;
    if (const Request& first = requests_.front(); first.wait.is_pending()) {
      if (has_time) return deadline_;
      if (then_ == Then::returns && !first.miss.options.rewrites && is_chasing(first.miss.key))
        return deadline_after(core_.port, core_.fetch_timeout);
    }
    take_result(requests_.front());
    requests_.pop_front();
    if (requests_.empty() && has_time) begin_round(std::exchange(not_asked_, {}));
    if (requests_.empty()) core_.note_wait(began_);
  }
  return finished;
}

/// Gives the caller the value of a request that has ended: from the store if possible, otherwise from the
/// answer. The store may lack the value because the values of one large fetch can evict each other.
void Fetching::take_result(Request& request) {
  const Miss& miss = request.miss;
  if (core_.held.take(miss)) return;
  const std::optional<gossip::FetchEnded> ended = request.wait.take_answer();
  if (!ended || !ended->record.block) return;
  const crdt::Block& entry = *ended->record.block;
  if (!entry.has_key(miss.key) || !miss.accepts(entry)) return;
  if (core_.role().may_return(*ended)) miss.fill(entry);
}

bool Fetching::is_chasing(std::string_view key) {
  bool is_chasing = false;
  core_.port.with_engine([&](gossip::Engine& engine, gossip::Now now) {
    is_chasing = engine.is_chasing(now, core_.store.hash(key));
  });
  return is_chasing;
}

void fetch_blocking(Core& core, std::span<const Miss> misses) {
  if (!core.may_ask()) return;
  Sleeper sleeper{core.role().has_member()};
  Fetching fetching{core, misses, Fetching::Then::returns, sleeper};
  sleeper.block_on([&] { return fetching.poll(); });
}

}  // namespace geolru
