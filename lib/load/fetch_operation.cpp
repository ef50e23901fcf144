#include "lib/load/fetch_operation.hpp"

#include <algorithm>
#include <utility>

namespace geolru {
namespace {

/// A round of a checked fetch accepts answers for this long, plus the time of the earlier rounds. So it both
/// finds new sources soon after one has failed, and outlasts any round trip in the end.
constexpr crdt::Ms first_patience{1'000};
constexpr crdt::Ms pause_min{2}, pause_max{50};

}  // namespace

FetchOperation::FetchOperation(Core& core, std::span<const Miss> misses, Then then, Waker& waker,
                               gossip::SteadyMs deadline)
    : core_{core},
      then_{then},
      waker_{waker},
      deadline_{then == Then::insists ? deadline
                                      : std::min(deadline, deadline_after(core.port, core.fetch_timeout))} {
  begin_round(misses);
}

FetchOperation::FetchOperation(Core& core, const Miss& miss, gossip::FetchId id, Waker& waker,
                               gossip::SteadyMs deadline)
    : core_{core}, then_{Then::loads}, waker_{waker}, deadline_{deadline}, has_waited_{true} {
  requests_.emplace_back(miss, core_.fetches, id, waker_);
}

/// Requests as many values as the loop accepts at once.
void FetchOperation::begin_round(std::span<const Miss> misses) {
  std::vector<gossip::FetchRequest> wanted;
  // A member has no better source than its store, so a checked fetch waits until that has caught up.
  const bool awaits_store = then_ == Then::insists && !core_.role().has_member() && core_.doubts_store();
  for (const Miss& miss : misses) {
    if (awaits_store) {
      miss.set_unreachable(true);
      ask_again(miss);
      continue;
    }
    const bool asks = core_.role().is_worth_fetching(miss, then_ == Then::insists) &&
                      (then_ != Then::returns || !core_.knows_absent(miss));
    miss.set_unreachable(asks);
    if (!asks) continue;
    gossip::FetchRequest& request = wanted.emplace_back(core_.fetch_request(miss, then_ == Then::loads));
    if (then_ == Then::insists) {
      request.purpose = gossip::FetchPurpose::fetch;
      request.expects_confirmed = false;
      request.patience = std::min(deadline_ - core_.port.steady(), first_patience + elapsed());
      if (request.reach == gossip::Reach::automatic) request.reach = gossip::Reach::everywhere;
    }
    requests_.emplace_back(miss, core_.fetches, request.id, waker_);
  }
  const std::size_t asked = wanted.empty() ? 0 : core_.port.fetch(wanted);
  for (; requests_.size() > asked; requests_.pop_back())
    asked != 0 ? next_round_.push_back(requests_.back().miss) : ask_again(requests_.back().miss);
  std::ranges::reverse(next_round_);
  has_waited_ = has_waited_ || asked != 0;
}

void FetchOperation::ask_again(const Miss& miss) {
  if (then_ != Then::insists || core_.is_closed()) return;
  next_round_.push_back(miss);
  next_round_at_ = core_.port.steady() + std::clamp(elapsed() / 4, pause_min, pause_max);
}

Poll FetchOperation::poll() {
  for (;;) {
    const gossip::SteadyMs now = core_.port.steady();
    if (requests_.empty()) {
      if (next_round_.empty() || now >= deadline_) break;
      if (now < next_round_at_) return std::min(next_round_at_, deadline_);
      begin_round(std::exchange(next_round_, {}));
      continue;
    }
    Request& first = requests_.front();
    if (first.wait.is_pending()) {
      if (now < deadline_) return deadline_;
      if (then_ == Then::returns && !first.miss.options.rewrites &&
          core_.role().is_chasing(core_.store.hash(first.miss.key)))
        return deadline_after(core_.port, core_.fetch_timeout);
    }
    if (take_result(first)) first.miss.set_unreachable(false);
    requests_.pop_front();
  }
  if (std::exchange(has_waited_, false)) core_.note_wait(began_);
  return finished;
}

/// Gives the caller the value of a request that has ended: from the store if possible, otherwise from the
/// answer. The store may lack the value because the values of one large fetch can evict each other. Returns
/// false if the key is unreachable.
bool FetchOperation::take_result(Request& request) {
  const Miss& miss = request.miss;
  if (!(then_ == Then::insists && core_.is_guest()) && core_.held.take(miss)) return true;
  const std::optional<gossip::FetchEnded> ended = request.wait.take_answer();
  if (!ended || ended->is_unreachable) {
    if (!ended || !ended->is_final) ask_again(miss);
    return false;
  }
  const crdt::Block* const entry = ended->record.block.get();
  if (entry == nullptr || !entry->has_key(miss.key) || !miss.accepts(*entry)) return true;
  if (core_.role().may_return(*ended)) {
    miss.fill(*entry);
    return true;
  }
  if (!core_.held.is_fresh(ended->record)) return true;
  // The key was written again after the answer, so even a call that does not insist asks for the new value.
  then_ != Then::insists ? next_round_.push_back(miss) : ask_again(miss);
  return false;
}

void fetch_blocking(Core& core, std::span<const Miss> misses, std::optional<crdt::Ms> insists_for) {
  if (!core.may_ask()) return;
  Sleeper sleeper{core.role().has_member()};
  FetchOperation fetching{core, misses,
                          insists_for ? FetchOperation::Then::insists : FetchOperation::Then::returns,
                          sleeper, deadline_after(core.port, insists_for)};
  sleeper.block_on([&] { return fetching.poll(); });
}

}  // namespace geolru
