// gossip/fetch/leases_claimed.cpp – before this node loads a key, it asks the key's first owner in the region for the value or for
// the lease. Serialised.
#include <algorithm>
#include <utility>

#include "gossip/fetch/leases.hpp"

namespace geolru::gossip {
namespace limits = crdt::limits;

namespace {

/// Returns the answer for claims that were made before the load with this result began.
Claimed answer_by_result(crdt::KeyHash hash, const LoadResult& result) {
  switch (result.kind) {
    case LoadResult::Kind::value:
    case LoadResult::Kind::nothing:
      return {.hash = hash, .answer = Claimed::Answer::shared, .value = result.value, .was_fetched = true};
    case LoadResult::Kind::failed:
    case LoadResult::Kind::withheld:
      return {.hash = hash, .answer = Claimed::Answer::alone, .was_fetched = true};
    case LoadResult::Kind::none:
      break;
  }
  return {.hash = hash, .answer = Claimed::Answer::found};
}

}  // namespace

void Leases::claim(Now now, crdt::KeyHash hash, ClaimId id) {
  const auto begun = claiming_.find(hash);
  const bool is_first = begun == claiming_.end();
  const bool shares = ownership_.owners() && options_.load_wait != Ms::zero() &&
                      options_.fetch_timeout != Ms::zero() && !replica_.is_quarantined() && !claims_none_;
  // A claim on a key whose lease this node holds follows a write that overtook the holder's load. It does not wait for that
  // load, and it does not prolong the lease.
  const bool may_wait = is_first
                            ? claiming_.size() < limits::claims_max
                            : !begun->second.has_lease() && begun->second.waiters.size() < limits::claims_max;
  if (!shares || !may_wait)
    return outbox_.add(Claimed{.hash = hash, .answer = Claimed::Answer::alone, .id = id});

  Claiming& claim = claiming_[hash];
  try {
    claim.waiters.push_back(
        {.id = id, .ticket = ++last_ticket_, .deadline = now.steady + options_.load_wait});
    if (is_first) {
      for (const Link* link : ownership_.owners_by_rank(hash))
        claim.order.push_back(link == nullptr ? this_node : link->id);
    }
    request_lease(now, hash, claim);
  } catch (...) {
    // No load follows, so other nodes must not wait for one.
    if (is_first) {
      claiming_.erase(hash);
      if (const auto own = leases_.find(hash); own != leases_.end() && own->second.holder == this_node) {
        own->second.is_given_up = true;
        timers_.now(Timer::leases);
      }
    }
    throw;
  }
}

/// Asks the current owner, or the next one that is responsive. If none is left, the waiters load without a lease.
void Leases::request_lease(Now now, crdt::KeyHash hash, Claiming& claim) {
  claim.phase = Claiming::Phase::asks;
  for (; claim.next < claim.order.size(); ++claim.next) {
    const LinkId who = claim.order[claim.next];
    Link* const link = who == this_node ? nullptr : links_.find(who);
    if (who != this_node && (link == nullptr || link->window.unsent() >= limits::link_window_bytes ||
                             link->activity.is_unresponsive(now.steady, options_.fetch_timeout)))
      continue;
    Claim wish = wish_for(now, hash, claim);
    if (std::exchange(claim.owner, who) != who) {
      wish.is_held = claim.is_held;
      claim.round_ticket = 0;
    }
    if (link == nullptr || link->peer().version >= protocol_version_of_rounds) {
      wish.ticket = claim.waiters.back().ticket;
      wish.round_ticket = claim.round_ticket;
    }
    claim.silent_at = now.steady + options_.fetch_timeout;
    timers_.schedule_by(Timer::claims, claim.due());
    if (link == nullptr)
      return take_ask(now, hash, {this_node, wish.above, wish.or_same, wish.is_held, wish.ticket});
    link->activity.on_value_requested(now.steady);
    return outbox_.send(*link, wish);
  }
  answer_and_prune(claim, every_ticket, {.hash = hash, .answer = Claimed::Answer::alone});
}

/// Returns a request that names the newest version known here, so that the owner offers only a value that wins over it.
Claim Leases::wish_for(Now now, crdt::KeyHash hash, const Claiming& claim) {
  Claim wish{.hash = hash, .kind = Claim::Kind::ask};
  if (const auto held = store_.peek(hash)) {
    wish.above = held->meta.version();
    // A stub can take the value of its own version.
    wish.or_same = !held->block && store_.wanted(hash, now.wall).has_value();
  }
  if (const auto clear = store_.peek(crdt::clear_hash); clear && clear->meta.version() > wish.above) {
    wish.above = clear->meta.version();
    wish.or_same = false;
  }
  if (claim.refused >= wish.above) {
    wish.above = claim.refused;
    wish.or_same = claim.may_be_vouched_for;
  }
  return wish;
}

/// Gives `answer` to the waiting claims up to a ticket.
void Leases::answer_waiters(Claiming& claim, Ticket up_to, Claimed answer) {
  for (; !claim.waiters.empty() && claim.waiters.front().ticket <= up_to; claim.waiters.pop_front()) {
    answer.id = claim.waiters.front().id;
    outbox_.add(answer);
  }
}

/// Like answer_waiters(), and destroys `claim` if no waiter is left.
void Leases::answer_and_prune(Claiming& claim, Ticket up_to, const Claimed& answer) {
  answer_waiters(claim, up_to, answer);
  if (claim.waiters.empty()) drop_claiming(answer.hash);
}

void Leases::drop_claiming(crdt::KeyHash hash) {
  claiming_.erase(hash);
  if (claiming_.empty()) timers_.stop(Timer::claims);
}

/// Handles an owner's answer that carries no record.
void Leases::take_answer(Now now, LinkId from, const Claim& answer) {
  const crdt::KeyHash hash = answer.hash;
  const auto it = claiming_.find(hash);
  if (it == claiming_.end() || it->second.owner != from) {
    // This node no longer waits for that owner, so it returns the lease.
    if (answer.kind == Claim::Kind::granted) release_lease(now, hash, from);
    return;
  }
  Claiming& claim = it->second;
  if (claim.has_lease()) return;
  switch (answer.kind) {
    case Claim::Kind::granted:
      return take_grant(now, claim, answer);
    case Claim::Kind::queued:
      if (!std::exchange(claim.is_held, true)) ++stats_.rights_waited;
      claim.phase = Claiming::Phase::waits;
      // Together with the time that the next owner waits for the holder's message, this makes one `fetch_timeout`.
      claim.silent_at = from == this_node ? SteadyMs::max() : now.steady + options_.fetch_timeout * 3 / 4;
      return;
    case Claim::Kind::value:
      // The value is in this node's store, or it is large and can be fetched.
      return answer_and_prune(claim, every_ticket, {.hash = hash, .answer = Claimed::Answer::found});
    case Claim::Kind::result:
      return answer_and_prune(claim, answer.round_ticket, answer_by_result(hash, answer.result));
    default:
      return;
  }
}

/// The oldest claim runs the loader. The other claims of this node wait for its result.
void Leases::take_grant(Now now, Claiming& claim, const Claim& grant) {
  const Claiming::Waiter first = claim.waiters.front();
  // A grant for earlier claims may be of a lease that has ended. The owner answers the current request as well.
  if (grant.ticket != 0 && grant.ticket < first.ticket) return;
  answer_waiters(claim, first.ticket,
                 {.hash = grant.hash,
                  .answer = Claimed::Answer::granted,
                  .was_fetched = grant.result.kind != LoadResult::Kind::none});
  claim.phase = Claiming::Phase::holds;
  claim.holder = first.id;
  claim.lease = grant.lease;
  claim.lease_until = now.steady + options_.load_wait;
}

/// Handles an offered value. If it cannot be stored here, claims in the round of its load return it all the same, and the
/// other claims ask for a later version.
void Leases::take_value(Now now, Link& link, const ReceivedClaim& given) {
  const crdt::KeyHash hash = given.hash;
  const crdt::Incoming& record = given.records.front();
  const auto it = claiming_.find(hash);
  if (it == claiming_.end() || it->second.owner != link.id || it->second.has_lease()) return;
  Claiming& claim = it->second;
  if (take_given(now, link, record, given.is_passed_on))
    return answer_and_prune(claim, every_ticket, {.hash = hash, .answer = Claimed::Answer::found});
  if (given.round_ticket != 0)
    answer_waiters(claim, given.round_ticket, answer_by_result(hash, LoadResult::of(record.value)));
  if (claim.waiters.empty()) return drop_claiming(hash);
  claim.refused = record.meta.version();
  claim.may_be_vouched_for = given.is_passed_on;
  claim.round_ticket = std::max(claim.round_ticket, given.ticket);
  claim.is_held = false;  // The load that produced the value has ended.
  request_lease(now, hash, claim);
}

/// Merges an offered record. Returns true if this node now serves that version or a later one.
bool Leases::take_given(Now now, Link& link, const crdt::Incoming& record, bool is_passed_on) {
  // An owner that only forwards a value has not checked whether it was overwritten, so its watermarks do not count.
  if (store_.wanted(record.meta.hash, now.wall) == record.meta.version()) {
    static_cast<void>(replica_.revive(now, link, record, {.is_missed = true, .is_late = is_passed_on}));
  } else {
    static_cast<void>(replica_.take_news(now, link, record, is_passed_on));
  }
  const auto held = store_.peek(record.meta.hash);
  return held && held->meta.version() >= record.meta.version() && store_.serves(*held, now.wall);
}

void Leases::end_claim(Now now, crdt::KeyHash hash, ClaimId id, const LoadResult& result) {
  const auto it = claiming_.find(hash);
  if (it == claiming_.end()) return;
  Claiming& claim = it->second;
  if (claim.has_lease() && claim.holder == id) return end_lease(now, hash, claim, result);
  // The caller has stopped waiting, or its lease has expired.
  std::erase_if(claim.waiters, [&](const Claiming::Waiter& each) { return each.id == id; });
  if (!claim.has_lease() && claim.waiters.empty()) end_lease(now, hash, claim, {});
}

/// Ends the lease that this node holds or waits for, and destroys `claim`.
void Leases::end_lease(Now now, crdt::KeyHash hash, Claiming& claim, const LoadResult& result) {
  Claiming ended = std::move(claim);
  drop_claiming(hash);
  answer_waiters(ended, every_ticket, answer_by_result(hash, result));
  release_lease(now, hash, ended.owner, ended.lease, result);
}

/// Tells the owner, and also this node itself, where other nodes may have queued after they lost that owner.
void Leases::release_lease(Now now, crdt::KeyHash hash, LinkId owner, std::uint64_t lease,
                           const LoadResult& result) {
  if (Link* const link = links_.find(owner)) tell_end(now, hash, *link, lease, result);
  take_end(now, hash, this_node, owner == this_node ? lease : 0, result);
}

void Leases::send_deferred_end(Now now, crdt::KeyHash hash, Link& owner) {
  // If this node has claimed the key again, the lease goes on. Otherwise the result is gone, as it was not kept.
  if (asked_last(hash) != owner.id) tell_end(now, hash, owner, 0, {.kind = LoadResult::Kind::withheld});
}

/// Sends the end of a lease, or defers it while the send window is full.
void Leases::tell_end(Now now, crdt::KeyHash hash, Link& owner, std::uint64_t lease,
                      const LoadResult& result) {
  if (!outbox_.can_send(owner, Priority::data)) {
    auto& owed = Outbox::defer(owner).ended_leases;
    const bool is_new = std::ranges::find(owed, hash) == owed.end();
    if (is_new && owed.size() < limits::claims_max) owed.push_back(hash);
    return;
  }
  Claim end{.hash = hash, .kind = Claim::Kind::ends};
  if (owner.peer().version >= protocol_version_of_rounds) {
    end.lease = lease;
    end.result = result.for_peers();
  }
  auto held = replica_.show(hash);
  if (held && store_.serves(*held, now.wall)) {
    if (crdt::is_large(*held->block)) {
      sender_.pump(now, owner);  // The record tells the owner that a large value is on its way.
    } else if (end.result.is(*held->block) || end.result.kind == LoadResult::Kind::none ||
               end.result.kind == LoadResult::Kind::withheld) {
      // Any other record would take the place of the result that the round waits for.
      end.result.value = {};
      end.records.push_back(*std::move(held));
    }
  }
  outbox_.send(owner, end);
}

SteadyMs Leases::Claiming::due() const {
  const SteadyMs own = phase == Phase::holds ? lease_until : silent_at;
  return waiters.empty() ? own : std::min(own, waiters.front().deadline);
}

void Leases::review_claimed(Now now) {
  std::vector<crdt::KeyHash> due;
  timers_.stop(Timer::claims);
  for (const auto& [hash, claim] : claiming_) {
    if (claim.due() <= now.steady) {
      due.push_back(hash);
    } else {
      timers_.schedule_by(Timer::claims, claim.due());
    }
  }
  for (const crdt::KeyHash hash : due) review_claim(now, hash);
}

void Leases::review_claim(Now now, crdt::KeyHash hash) {
  const auto it = claiming_.find(hash);
  if (it == claiming_.end()) return;
  Claiming& claim = it->second;
  while (!claim.waiters.empty() && now.steady >= claim.waiters.front().deadline) {
    ++stats_.rights_timed_out;
    answer_waiters(claim, claim.waiters.front().ticket, {.hash = hash, .answer = Claimed::Answer::alone});
  }
  // The holder ends an expired lease itself, because an owner that learnt of the lease late expects it to last longer.
  if (claim.has_lease() ? now.steady >= claim.lease_until : claim.waiters.empty())
    return end_lease(now, hash, claim, {});
  if (claim.phase == Claiming::Phase::grantor_lost) return tell_next_owner(now, hash, claim);
  if (now.steady < claim.due()) return timers_.schedule_by(Timer::claims, claim.due());
  ++claim.next;
  request_lease(now, hash, claim);
}

/// Called when the grantor of this node's lease is lost. Tells the next owner, so that nodes which ask there keep waiting.
void Leases::tell_next_owner(Now now, crdt::KeyHash hash, Claiming& claim) {
  claim.phase = Claiming::Phase::holds;
  claim.lease = 0;
  timers_.schedule_by(Timer::claims, claim.due());
  while (++claim.next < claim.order.size()) {
    claim.owner = claim.order[claim.next];
    if (claim.owner == this_node) return take_holder(now, hash, this_node);
    if (Link* const link = links_.find(claim.owner)) {
      if (outbox_.can_send(*link, Priority::data))
        outbox_.send(*link, Claim{.hash = hash, .kind = Claim::Kind::holds});
      return;
    }
  }
  claim.owner = nobody;
}

void Leases::forget(LinkId gone) {
  for (auto& [hash, claim] : claiming_) {
    if (claim.owner != gone) continue;
    if (claim.has_lease()) claim.phase = Claiming::Phase::grantor_lost;
    claim.silent_at = SteadyMs{};
    timers_.now(Timer::claims);
  }
  for (auto& [hash, held_lease] : leases_) {
    std::erase_if(held_lease.queue, [&](const Lease::Claimant& each) { return each.who == gone; });
    if (held_lease.holder != gone) continue;
    held_lease.is_given_up = true;
    timers_.now(Timer::leases);
  }
}

}  // namespace geolru::gossip
