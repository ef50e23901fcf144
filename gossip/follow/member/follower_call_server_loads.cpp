// gossip/follow/member/follower_call_server_loads.cpp – the part of FollowerCallServer that runs the loads of
// followers. This node claims the key's lease, tries to fetch the value from peers, and registers the load in its own
// store. Only then does it send one follower a grant, which is the permission to run the loader.
#include "gossip/follow/member/follower_call_server.hpp"

#include <utility>

namespace geolru::gossip {

void FollowerCallServer::on_load(Now now, Follower& follower, const FollowerCall& call,
                                 std::uint64_t number) {
  const auto& load = std::get<forwarded::Load>(call.forwarded);
  const std::string_view key = call.operation.key;
  const crdt::KeyHash hash = store_.hash(key);
  Claimant claimant{number, call.operation.seen, std::min(call.time, store_.clock().last()),
                    now.steady + call.terms.timeout, now.steady + options_.load_wait};
  if (follower.is_second) follower.hedged_loads.insert(call.id);
  if (load.mode == forwarded::Load::Mode::again) caller_store_.supersede_loads(hash);
  if (load.mode != forwarded::Load::Mode::shared) return grant(now, key, claimant);
  // Subscribes the follower to the key's invalidations. If the key is written during this load, the follower
  // then stops new callers from joining the load.
  followers_.watch(now, follower, hash);
  const FetchRequest fetch{.hash = hash,
                           .reach = call.terms.reach,
                           .purpose = FetchRequest::Purpose::load,
                           .load_time = load.load_time,
                           .kind = kind_of_key(key)};
  const auto [flight, is_new] = flights_.try_emplace(hash, Flight{std::string{key}, fetch});
  const auto running = grants_.find(flight->second.grant);
  claimant.may_share =
      is_new || (running != grants_.end() && caller_store_.is_current(running->second.load.begun()));
  flight->second.claimants.push_back(claimant);
  if (flight->second.is_loading)
    timers_.schedule_by(Timer::grants, std::min(claimant.patient_until, claimant.alone_at));
  if (serve_claimants(now, flight) && is_new) claim(now, flight);
}

/// Answers the calls that wait for this key's load (the flight), if a fresh value exists. Returns false if it
/// erased the flight, which it does once no call waits and no follower has the grant to run the loader.
bool FollowerCallServer::serve_claimants(Now now, Flights::iterator flight, const crdt::Outgoing& found) {
  const crdt::Outgoing held = store_.give(flight->first, now.wall).value_or(found);
  const bool is_fresh =
      held.block && !held.block->is_hash() && held.block->fresh_until() > store_.clock().now(now.wall);
  std::erase_if(flight->second.claimants, [&](const Claimant& each) {
    const bool is_served =
        is_fresh && (each.seen == 0 || each.seen != crdt::identify_entry(held.block.get()));
    if (is_served) answer_with_value(now, each.call, Outcome::kept, held);
    return is_served || !running_.contains(each.call);
  });
  if (!flight->second.claimants.empty() || flight->second.grant != 0) return true;
  leases_.end_claim(now, flight->first, static_cast<ClaimId>(flight->second.fetch.id), {});
  flights_.erase(flight);
  return false;
}

void FollowerCallServer::claim(Now now, Flights::iterator flight) {
  for (Claimant& each : flight->second.claimants) each.may_share = true;
  flight->second.fetch.id = FetchId{number_of({}, ++last_claim_)};
  leases_.claim(now, flight->first, static_cast<ClaimId>(flight->second.fetch.id), true,
                flight->second.fetch.load_time);
  if (leases_.awaits_owner(flight->first)) fetcher_.ask_ahead(now, flight->first);
}

void FollowerCallServer::take(Now now, const Claimed& claimed) {
  const auto flight = flights_.find(claimed.hash);
  if (flight == flights_.end() || static_cast<ClaimId>(flight->second.fetch.id) != claimed.id) return;
  flight->second.is_loading = claimed.answer == Claimed::Answer::taken;
  if (flight->second.is_loading) return timers_.now(Timer::grants);
  if (!serve_claimants(now, flight)) return;
  if (claimed.answer == Claimed::Answer::shared)
    return land(now, flight,
                {claimed.value ? LoadResult::Kind::value : LoadResult::Kind::nothing, claimed.value});
  if (links_.empty() || options_.fetch_timeout == Ms::zero()) return grant_first(now, flight);
  fetcher_.fetch(now, {&flight->second.fetch, 1});
}

void FollowerCallServer::grant_first(Now now, Flights::iterator flight) {
  auto& [key, fetch, claimants, is_loading, granted, grant_until] = flight->second;
  grant(now, key, claimants.front());
  granted = claimants.front().call;
  grant_until = now.steady + options_.load_wait;
  is_loading = true;
  claimants.erase(claimants.begin());
  for (Claimant& each : claimants) each.may_share = true;
  timers_.schedule_by(Timer::grants, claimants.empty() ? grant_until : now.steady);
}

void FollowerCallServer::grant(Now now, std::string_view key, const Claimant& claimant) {
  Follower* const follower = asker_of(claimant.call);
  if (follower == nullptr) return;
  // The load lifts the clock above its floor. If this node has restarted a wrong clock while the call waited,
  // the floor is a time of that clock.
  const Hlc floor = std::min(claimant.floor, store_.clock().last());
  if (grants_.emplace(claimant.call, Grant{follower->link, caller_store_.begin_load(key, now.wall, floor)})
          .second)
    ++follower->calls;
  // The answer includes the key's old value, if any, which the follower may use as a stale fallback.
  answer_with_value(now, claimant.call, Outcome::granted);
}

void FollowerCallServer::on_loaded(Now now, Follower& follower, const FollowerCall& call) {
  using Action = crdt::Operation::Action;
  const auto [load_id, result_kind, source, is_reported] = std::get<forwarded::Loaded>(call.forwarded);
  crdt::Operation operation = call.operation;
  operation.entry.is_absent =
      result_kind == LoadResult::Kind::nothing && operation.value.empty() && !operation.entry.is_hash;
  const crdt::KeyHash hash = store_.hash(operation.key);
  const std::uint64_t number = number_of(follower.link, std::to_underlying(load_id));
  follower.hedged_loads.erase(load_id);
  auto granted = grants_.extract(number);
  if (!granted.empty()) --follower.calls;
  answer(now, number, Outcome::declined);
  if (granted.empty() || granted.mapped().load.hash() != hash)
    return followers_.send(now, follower, {.id = call.id, .outcome = Outcome::unreachable});
  crdt::Load& load = granted.mapped().load;
  const bool is_stalled =
      source && is_reported && caller_store_.is_far_behind(load.begun(), operation.entry.stale_for, *source);
  if (is_stalled) operation.action = Action::keep;
  const bool is_behind =
      is_stalled || (source && caller_store_.is_behind(load.begun(), operation.entry.tags, *source));
  const bool is_tag_erased = caller_store_.is_tag_erased_since(load.begun(), operation.entry.tags);
  const crdt::OnBehalf on_behalf;
  std::optional<crdt::Loaded> stored;
  if (operation.action == Action::set) {
    stored = caller_store_.finish_load(std::move(load), operation.key, operation.value, operation.ttl,
                                       now.wall, operation.entry, source);
  } else if (operation.action == Action::erase) {
    caller_store_.finish_load_empty(std::move(load), operation.key, now.wall, source);
  }
  timers_.now(Timer::pump);
  // Sends the stored result back for the follower to cache. If the link's send window is full, the answer
  // omits the result, and the follower fetches the value when a caller next reads the key.
  const bool has_row = stored && follower.unsent < limits::link_window_bytes;
  if (has_row) followers_.spare_notice(follower, hash, stored->stamp);
  const Outcome outcome = stored ? Outcome::written : is_behind ? Outcome::conflict : Outcome::declined;
  followers_.send(now, follower, {.id = call.id, .outcome = outcome, .has_row = has_row},
                  has_row ? followers_.watch(now, follower, hash) : std::nullopt);
  const auto flight = flights_.find(hash);
  if (flight == flights_.end() || flight->second.grant != number) return;
  for (Claimant& each : flight->second.claimants) each.may_share = each.may_share && !is_tag_erased;
  LoadResult result{.kind = result_kind};
  if (result.kind == LoadResult::Kind::value)
    result.value = stored && stored->block ? stored->block : LoadResult::of(operation.value).value;
  land(now, flight, result);
}

/// Ends the running load of a key and gives its result to the waiting calls. If the load failed, lets each
/// waiting call run its own loader. If calls remain that cannot use the result, claims the lease again.
void FollowerCallServer::land(Now now, Flights::iterator flight, const LoadResult& result) {
  Flight& landed = flight->second;
  fetcher_.end_ahead(flight->first);
  leases_.end_claim(now, flight->first, static_cast<ClaimId>(landed.fetch.id), result);
  landed.grant = 0;
  landed.grant_until = SteadyMs::max();
  landed.is_loading = false;
  if (!serve_claimants(now, flight)) return;
  std::erase_if(landed.claimants, [&](const Claimant& each) {
    if (result.kind == LoadResult::Kind::failed) grant(now, landed.key, each);
    if (!result.is_answer() || !each.may_share) return false;
    result.value ? answer_with_value(now, each.call, Outcome::kept, {{.hash = flight->first}, result.value})
                 : answer(now, each.call, Outcome::kept);
    return true;
  });
  if (serve_claimants(now, flight)) claim(now, flight);
}

/// Restarts each load whose follower has disconnected or has taken too long to run the loader. Also ends the
/// waits of the calls that have timed out.
void FollowerCallServer::review_flights(Now now) {
  timers_.stop(Timer::grants);
  for (auto each = flights_.begin(); each != flights_.end();) {
    const auto entry = each++;  // Advances first, because the flight may end below.
    Flight& flight = entry->second;
    if (!flight.is_loading) continue;
    if (flight.grant != 0 && (now.steady >= flight.grant_until || !grants_.contains(flight.grant))) {
      land(now, entry, {});
      continue;
    }
    for (const Claimant& claimant : flight.claimants) {
      if (now.steady >= claimant.patient_until) answer_with_value(now, claimant.call, Outcome::declined);
      if (now.steady >= claimant.alone_at) grant(now, flight.key, claimant);
      if (running_.contains(claimant.call))
        timers_.schedule_by(Timer::grants, std::min(claimant.patient_until, claimant.alone_at));
    }
    if (serve_claimants(now, entry)) timers_.schedule_by(Timer::grants, flight.grant_until);
  }
}

}  // namespace geolru::gossip
