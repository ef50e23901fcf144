// gossip/fetch/leases_granted.cpp – the owner of a key grants its lease to one node of the region at a time, and gives the result of
// the load to the nodes that wait. Serialised.
#include <algorithm>
#include <utility>

#include "gossip/fetch/leases.hpp"

namespace geolru::gossip {
namespace limits = crdt::limits;

void Leases::on_claim(Now now, Link& link, const ReceivedClaim& claim) {
  if (!link.is_near()) return;
  switch (claim.kind) {
    case Claim::Kind::ask:
      return take_ask(now, claim.hash,
                      {link.id, claim.above, claim.or_same, claim.is_held, claim.ticket,
                       std::min(claim.round_ticket, claim.ticket)});
    case Claim::Kind::holds:
      return take_holder(now, claim.hash, link.id);
    case Claim::Kind::ends:
      if (claim.records.empty()) return take_end(now, claim.hash, link.id, claim.lease, claim.copy_result());
      static_cast<void>(take_given(now, link, claim.records.front(), false));
      return pass_on(now, link, claim);
    default:
      if (!claim.records.empty()) return take_value(now, link, claim);
      return take_answer(now, link.id,
                         {.hash = claim.hash,
                          .kind = claim.kind,
                          .ticket = claim.ticket,
                          .round_ticket = claim.round_ticket,
                          .lease = claim.lease,
                          .result = claim.copy_result()});
  }
}

void Leases::take_ask(Now now, crdt::KeyHash hash, Lease::Claimant claimant) {
  if (auto held = value_for(now, hash, claimant)) {
    // The value is not a round's result. If the claimant refuses it, it must not join a round that is running already.
    claimant.round_ticket = 0;
    if (leases_.contains(hash)) claimant.ticket = 0;
    return give_value(now, claimant, *std::move(held), false);
  }
  // This node may hold a lease from an owner that other nodes have lost earlier than it has.
  const auto own = claiming_.find(hash);
  if (own != claiming_.end() && own->second.has_lease()) take_holder(now, hash, this_node);
  const bool is_new = !leases_.contains(hash);
  Claim granted{.hash = hash, .kind = Claim::Kind::granted, .ticket = claimant.ticket};
  // Beyond the limit every claimant loads, and the lease is not tracked.
  if (is_new && leases_.size() >= limits::claims_max) return answer(now, claimant.who, granted);
  Lease& held_lease = leases_[hash];
  if (is_new && !claimant.is_held) return grant(now, hash, held_lease, claimant);
  if (is_new) {
    // The holder has lost the same owner, and is about to report here.
    held_lease.holder = nobody;
    held_lease.until = now.steady + options_.fetch_timeout / 4;
    held_lease.next_word = held_lease.until;
  }
  if (held_lease.holder == claimant.who) {
    if (claimant.ticket != 0) granted.lease = held_lease.lease;
    return answer(now, claimant.who, granted);
  }
  const auto waits = held_lease.find(claimant.who);
  if (waits == held_lease.queue.end()) {
    held_lease.queue.push_back(claimant);
  } else {
    claimant.round_ticket = std::max(claimant.round_ticket, waits->round_ticket);
    *waits = claimant;
  }
  timers_.schedule_by(Timer::leases, std::min(held_lease.until, held_lease.next_word));
  answer(now, claimant.who, {.hash = hash, .kind = Claim::Kind::queued});
}

/// Grants the lease, and makes the claims in the queue its round.
void Leases::grant(Now now, crdt::KeyHash hash, Lease& held_lease, const Lease::Claimant& claimant) {
  ++stats_.rights_given;
  held_lease.holder = claimant.who;
  held_lease.lease = ++last_lease_;
  held_lease.until = now.steady + options_.load_wait;
  held_lease.is_given_up = false;
  for (Lease::Claimant& each : held_lease.queue) each.round_ticket = each.ticket;
  // Nodes that are waiting already keep their schedule of reminders.
  if (held_lease.queue.empty()) held_lease.next_word = now.steady + options_.fetch_timeout / 2;
  timers_.schedule_by(Timer::leases, held_lease.queue.empty() ? held_lease.until : held_lease.next_word);
  Claim granted{.hash = hash, .kind = Claim::Kind::granted, .ticket = claimant.ticket};
  const bool follows_load = std::exchange(held_lease.result, {}).kind != LoadResult::Kind::none;
  if (claimant.ticket != 0) {
    granted.lease = held_lease.lease;
    if (follows_load) granted.result.kind = LoadResult::Kind::withheld;
  }
  answer(now, claimant.who, std::move(granted));
}

/// Records that `who` holds a lease from a lost owner. If another node holds the lease here, that lease stays.
void Leases::take_holder(Now now, crdt::KeyHash hash, LinkId who) {
  const auto held = leases_.find(hash);
  if (held != leases_.end() ? held->second.holder != nobody : leases_.size() >= limits::claims_max) return;
  Lease& held_lease = leases_[hash];
  held_lease.holder = who;
  held_lease.lease = 0;
  held_lease.until = now.steady + options_.load_wait;
  held_lease.next_word = now.steady + options_.fetch_timeout / 2;
  timers_.schedule_by(Timer::leases, held_lease.until);
}

/// Called when the holder ends its lease, or a node stops waiting.
void Leases::take_end(Now now, crdt::KeyHash hash, LinkId who, std::uint64_t lease,
                      const LoadResult& result) {
  const auto held = leases_.find(hash);
  if (held == leases_.end()) return;
  Lease& held_lease = held->second;
  std::erase_if(held_lease.queue, [&](const Lease::Claimant& each) { return each.who == who; });
  if (held_lease.holder != who) return;
  // A load under another lease may have begun before the claims of this round were made.
  const bool is_of_round = lease != 0 && lease == held_lease.lease;
  held_lease.result = is_of_round || !result.is_answer() ? result.for_peers() : LoadResult{};
  if (held_lease.result.is_answer() || !transfers_.contains(hash)) return pass_lease(now, hash);
  held_lease.holder = nobody;  // A large value is on its way. Its last chunk ends the lease.
}

void Leases::end_transfer(crdt::KeyHash hash) {
  const auto held = leases_.find(hash);
  if (held == leases_.end() || held->second.holder != nobody) return;
  held->second.is_given_up = true;
  timers_.now(Timer::leases);
}

/// Ends a lease: serves the nodes that can be served, and grants the next lease to the first of the others.
void Leases::pass_lease(Now now, crdt::KeyHash hash) {
  const auto held = leases_.find(hash);
  Lease& held_lease = held->second;
  std::erase_if(held_lease.queue,
                [&](const Lease::Claimant& each) { return serve(now, hash, each, held_lease.result); });
  if (held_lease.queue.empty()) return static_cast<void>(leases_.erase(held));
  const Lease::Claimant next = held_lease.queue.front();
  held_lease.queue.pop_front();
  grant(now, hash, held_lease, next);
}

/// Gives a waiting node the result of a load, or the value that is stored here. Returns false if it has claims left.
bool Leases::serve(Now now, crdt::KeyHash hash, const Lease::Claimant& claimant, const LoadResult& result) {
  auto held = value_for(now, hash, claimant);
  const bool holds_result = held && result.is(*held->block);
  // A failure releases every claim, since the next round would probably fail as well.
  const Ticket up_to = result.kind == LoadResult::Kind::failed ? claimant.ticket : claimant.round_ticket;
  const bool tells_result =
      held ? result.is_answer() && !holds_result : result.kind != LoadResult::Kind::none;
  if (tells_result && up_to != 0) {
    answer(now, claimant.who,
           {.hash = hash, .kind = Claim::Kind::result, .round_ticket = up_to, .result = result});
    if (up_to >= claimant.ticket) return true;
  }
  if (!held) return false;
  Lease::Claimant offered = claimant;
  if (!holds_result) offered.round_ticket = 0;
  give_value(now, offered, *std::move(held), false);
  return true;
}

/// Forwards the record in the end of a lease to all waiting nodes, whether or not this node stored it. A node that refuses
/// the record asks again.
void Leases::pass_on(Now now, const Link& from, const ReceivedClaim& end) {
  const crdt::KeyHash hash = end.hash;
  const auto held = leases_.find(hash);
  if (held == leases_.end()) return;
  const crdt::Incoming& record = end.records.front();
  const crdt::Outgoing loaded{record.meta, crdt::BlockRef{crdt::Block::make(record.key, record.value)}};
  const bool ends_lease = held->second.holder == from.id;
  const bool is_result = ends_lease && end.result == LoadResult::Kind::value && end.lease != 0 &&
                         end.lease == held->second.lease;
  const auto waiting = std::exchange(held->second.queue, {});
  if (ends_lease) leases_.erase(held);
  for (Lease::Claimant each : waiting) {
    if (each.who == from.id) continue;
    if (each.who == this_node) {
      // The record was merged here already.
      const LoadResult result = is_result ? LoadResult{LoadResult::Kind::value, loaded.block} : LoadResult{};
      if (!serve(now, hash, each, result)) take_ask(now, hash, each);
      continue;
    }
    if (!ends_lease) each.ticket = each.round_ticket;  // Its later claims are too late for the running round.
    if (!is_result) each.round_ticket = 0;
    give_value(now, each, loaded, true);
  }
}

/// Returns the value that is stored here, if it wins over what the claimant knows.
std::optional<crdt::Outgoing> Leases::value_for(Now now, crdt::KeyHash hash,
                                                const Lease::Claimant& claimant) {
  auto held = replica_.give(now, hash);
  if (!held) return std::nullopt;
  const crdt::Version version = held->meta.version();
  if (version < claimant.above || (version == claimant.above && !claimant.or_same)) return std::nullopt;
  return held;
}

/// Offers a value. The tickets of `claimant` go into the message; see Claim for what they promise.
void Leases::give_value(Now now, const Lease::Claimant& claimant, crdt::Outgoing record, bool is_passed_on) {
  Claim offer{.hash = record.meta.hash,
              .kind = Claim::Kind::value,
              .is_passed_on = is_passed_on,
              .ticket = claimant.ticket,
              .round_ticket = claimant.round_ticket};
  if (claimant.who == this_node) return take_answer(now, this_node, offer);
  if (!is_passed_on) ++stats_.values_out_by_fetch;
  Link* const link = links_.find(claimant.who);
  if (link == nullptr || !outbox_.can_send(*link, Priority::data)) return;
  if (!crdt::is_large(*record.block)) offer.records.push_back(std::move(record));
  outbox_.send(*link, offer);
}

void Leases::answer(Now now, LinkId who, Claim message) {
  if (who == this_node) return take_answer(now, this_node, message);
  Link* const link = links_.find(who);
  if (link == nullptr || !outbox_.can_send(*link, Priority::control)) return;
  if (message.result.value && !outbox_.can_send(*link, Priority::data))
    message.result = {.kind = LoadResult::Kind::withheld};
  outbox_.send(*link, message);
}

void Leases::review_granted(Now now) {
  std::vector<crdt::KeyHash> over;
  timers_.stop(Timer::leases);
  for (auto& [hash, held_lease] : leases_) {
    if (held_lease.is_given_up || now.steady >= held_lease.until) {
      over.push_back(hash);
      continue;
    }
    timers_.schedule_by(Timer::leases, held_lease.until);
    if (held_lease.queue.empty()) continue;
    if (now.steady >= held_lease.next_word) {
      held_lease.next_word = now.steady + options_.fetch_timeout / 2;
      const Claim queued{.hash = hash, .kind = Claim::Kind::queued};
      for (const Lease::Claimant& each : held_lease.queue) answer(now, each.who, queued);
    }
    timers_.schedule_by(Timer::leases, held_lease.next_word);
  }
  for (const crdt::KeyHash hash : over) {
    const Lease& held_lease = leases_.at(hash);
    if (!held_lease.is_given_up && held_lease.holder != nobody) ++stats_.rights_timed_out;
    pass_lease(now, hash);
  }
}

}  // namespace geolru::gossip
