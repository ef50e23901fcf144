// gossip/fetch/fetcher_joining.cpp – the part of Fetcher that serves the callers of a joining node.
//
// A joining node cannot know that a key is absent, so its callers wait. The node may also hide the values
// that it has copied, because a confirmed write may have replaced them. It then asks a warm neighbour, which
// has all confirmed writes, to "vouch" for the key by sending the current value. Callers never share a
// request, because an earlier request could miss a write that was confirmed before the later call began.
#include <algorithm>
#include <utility>

#include "gossip/fetch/fetcher.hpp"

namespace geolru::gossip {

void Fetcher::wait_for_joining(Now now, const Waiter& waiter) {
  auto& [number, early] = *early_.emplace(++last_early_, Early{waiter}).first;
  timers_.schedule_by(Timer::joining, std::min(now.steady + timing::joining_check, waiter.give_up_at));
  ask_to_vouch(now, number, early);
}

void Fetcher::ask_to_vouch(Now now, std::uint64_t number, Early& early) {
  const crdt::KeyHash hash = early.waiter.request.hash;
  // Sends no request while the key is being fetched, because the two answers could not be told apart.
  if (early.has_asked || !store_.hides_replicas() || early.waiter.request.is_for_call ||
      fetching_.contains(hash))
    return;
  const Link* const voucher = voucher_of(now, hash);
  Link* const link = voucher != nullptr ? sources_.usable(now, voucher->id, {}) : nullptr;
  if (link == nullptr || vouching_[*link].size() >= limits::fetches_max) return;
  vouching_[*link].push_back({hash, number});
  sources_.ask(now, *link, {hash, {}});
  early.has_asked = true;
}

/// Returns a neighbour that has all confirmed writes, preferably an owner of the key, or null.
const Link* Fetcher::voucher_of(Now now, crdt::KeyHash hash) const {
  const auto may_vouch = [&](const Link* link) {
    return link != nullptr && link->roles.is_warm() && is_live_neighbour(now, *link);
  };
  if (ownership_.owners() != nullptr) {
    for (const Link* owner : ownership_.owners_by_rank(hash)) {
      if (may_vouch(owner)) return owner;
    }
  }
  for (const auto& [origin, link] : links_.established()) {
    if (may_vouch(link)) return link;
  }
  return nullptr;
}

/// Handles a neighbour's answer to ask_to_vouch(). Returns false if no such request for the key is pending on
/// the link. `record` is null if the neighbour lacks the value.
bool Fetcher::on_vouched(Now now, Link& link, crdt::KeyHash hash, const crdt::Incoming* record) {
  std::vector<Vouching>& asked = vouching_[link];
  const auto request = std::ranges::find(asked, hash, &Vouching::hash);
  if (request == asked.end()) return false;
  const auto early = early_.find(request->early);
  asked.erase(request);
  if (record == nullptr) return true;
  if (record->has_value) replica_.take_handed(now, link, *record);
  const crdt::Outgoing held = store_.peek(hash).value_or(crdt::Outgoing{});
  if (early == early_.end() || held.meta.version() < record->meta.version() || !store_.serves(held, now.wall))
    return true;
  output(early->second.waiter.request, {.hash = hash, .found = true, .record = held});
  early_.erase(early);
  return true;
}

void Fetcher::on_joining_tick(Now now) {
  timers_.stop(Timer::joining);
  const bool has_joined = !is_joining_(now) && !store_.hides_replicas();
  std::vector<Waiter> due;
  for (auto each = early_.begin(); each != early_.end();) {
    auto& [number, early] = *each;
    if (store_.hides_replicas() && !early.waiter.request.is_for_call &&
        now.steady < early.waiter.give_up_at) {
      timers_.schedule_by(Timer::joining,
                          std::min(now.steady + timing::joining_check, early.waiter.give_up_at));
      ask_to_vouch(now, number, early);
      ++each;
    } else {
      due.push_back(early.waiter);
      each = early_.erase(each);
    }
  }
  for (const Waiter& waiter : due) {
    if (has_joined && now.steady < waiter.give_up_at) {
      serve(now, waiter);
    } else {
      release(now, waiter, false);
    }
  }
  sources_.send_requests(now);
}

}  // namespace geolru::gossip
