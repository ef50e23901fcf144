// gossip/rights_claimed.cpp – before a key is loaded here, its first keeper in this region is asked for the value or the right to
// load it. Serialised.
#include <algorithm>
#include <utility>

#include "gossip/rights.hpp"

namespace geolru::gossip {
namespace limits = crdt::limits;

Rights::Rights(const EngineOptions& options, Replica& replica, const Links& links, const Keeping& keeping,
               const Transfers& transfers, Sender& sender, Outbox& outbox, Timers& timers, EngineStats& stats)
    : fetch_timeout_{options.fetch_timeout},
      load_wait_{options.load_wait},
      replica_{replica},
      store_{replica.store()},
      links_{links},
      keeping_{keeping},
      transfers_{transfers},
      sender_{sender},
      outbox_{outbox},
      timers_{timers},
      stats_{stats} {}

void Rights::claim(Now now, crdt::KeyHash hash) {
  const auto begun = claiming_.find(hash);
  if (begun != claiming_.end()) {
    // Another load of this node's is under way: the right is this node's, until the last of them has ended.
    if (begun->second.has_right()) outbox_.add(Claimed{hash, Claimed::Answer::granted});
    ++begun->second.loads;
    return;
  }
  const crdt::Keepers* const keepers = keeping_.keepers();
  const bool shares = keepers && load_wait_ != Ms::zero() && fetch_timeout_ != Ms::zero();
  if (!shares || replica_.is_withheld() || claims_none_ || claiming_.size() >= limits::claims_max) {
    outbox_.add(Claimed{hash, Claimed::Answer::alone});
    return;
  }
  Claiming& claim = claiming_[hash];
  claim.over_at = now.steady + load_wait_;
  try {
    for (const Origin origin : keepers->ranked(hash, keepers->copies() + 2)) {
      if (origin == store_.self()) {
        claim.order.push_back(this_node);
      } else if (const Link* link = links_.with(origin)) {
        claim.order.push_back(link->id);
      }
    }
    ask_for_right(now, hash, claim);
  } catch (...) {
    // No load follows, so others would wait in vain.
    claiming_.erase(hash);
    if (const auto own = rights_.find(hash); own != rights_.end() && own->second.holder == this_node) {
      own->second.is_given_up = true;
      timers_.now(Timer::rights);
    }
    throw;
  }
}

/// Asks the next keeper. With none left the load needs no right: nobody else can be asked for it, either.
void Rights::ask_for_right(Now now, crdt::KeyHash hash, Claiming& claim) {
  claim.phase = Claiming::Phase::asks;
  for (; claim.next < claim.order.size(); ++claim.next) {
    const LinkId who = claim.order[claim.next];
    Link* const link = who == this_node ? nullptr : links_.find(who);
    if (who != this_node && (link == nullptr || link->unsent >= limits::link_window_bytes ||
                             link->is_mute(now.steady, fetch_timeout_)))
      continue;
    const Claim wish = wish_for(now, hash, claim);
    claim.keeper = who;
    claim.silent_at = now.steady + fetch_timeout_;
    timers_.hasten(Timer::claims, std::min(claim.silent_at, claim.over_at));
    if (link == nullptr) return take_ask(now, hash, {this_node, wish.above, wish.or_same, wish.is_held});
    if (!link->value_asked_at) link->value_asked_at = now.steady;
    return outbox_.send(*link, wish);
  }
  end_claiming(hash, Claimed::Answer::alone);
}

Claim Rights::wish_for(Now now, crdt::KeyHash hash, const Claiming& claim) {
  Claim wish{.hash = hash, .kind = Claim::Kind::ask, .is_held = claim.is_held};
  if (const auto held = store_.peek(hash)) {
    wish.above = held->meta.version();
    // A stub may get its very value back.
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

void Rights::end_claiming(crdt::KeyHash hash, Claimed::Answer answer) {
  claiming_.erase(hash);
  if (claiming_.empty()) timers_.stop(Timer::claims);
  outbox_.add(Claimed{hash, answer});
}

/// A keeper answers. A value of this node's own keeping lies here already; one that travels apart can be fetched.
void Rights::take_answer(Now now, crdt::KeyHash hash, LinkId from, Claim::Kind kind) {
  const auto it = claiming_.find(hash);
  const bool is_expected = it != claiming_.end() && it->second.keeper == from;
  if (!is_expected || it->second.has_right()) {
    // It was given up, or is held already: by another keeper's word.
    if (kind == Claim::Kind::granted && !is_expected) give_up_right(now, hash, from);
    return;
  }
  Claiming& claim = it->second;
  switch (kind) {
    case Claim::Kind::granted:
      claim.phase = Claiming::Phase::holds;
      claim.over_at = now.steady + load_wait_;
      outbox_.add(Claimed{hash, Claimed::Answer::granted});
      return;
    case Claim::Kind::queued:
      if (!std::exchange(claim.is_held, true)) ++stats_.rights_waited;
      claim.phase = Claiming::Phase::waits;
      // With the time that the next keeper waits for the holder's word, that is one `fetch_timeout`.
      claim.silent_at = from == this_node ? SteadyMs::max() : now.steady + fetch_timeout_ * 3 / 4;
      return;
    case Claim::Kind::value:
      return end_claiming(hash, Claimed::Answer::found);
    default:
      return;
  }
}

/// A value that loses against what is known here is of no use: this node asks again, for something later.
void Rights::take_value(Now now, Link& link, const ReceivedClaim& given) {
  const crdt::Incoming& record = given.records.front();
  const auto it = claiming_.find(given.hash);
  if (it == claiming_.end() || it->second.keeper != link.id || it->second.has_right()) return;
  if (take_given(now, link, record, given.is_passed_on))
    return end_claiming(given.hash, Claimed::Answer::found);
  it->second.refused = record.meta.version();
  it->second.may_be_vouched_for = given.is_passed_on;
  it->second.is_held = false;  // the load that gave it has ended
  ask_for_right(now, given.hash, it->second);
}

/// Takes the value of a stub, or a later version than is known here. True if that is here now, or a later one.
bool Rights::take_given(Now now, Link& link, const crdt::Incoming& record, bool is_passed_on) {
  // A keeper that passes a value on has not looked whether it was overwritten: this node has to know that by itself.
  if (store_.wanted(record.meta.hash, now.wall) == record.meta.version()) {
    static_cast<void>(replica_.revive(now, link, record, {.is_missed = true, .is_late = is_passed_on}));
  } else {
    static_cast<void>(replica_.take_news(now, link, record, is_passed_on));
  }
  const auto held = store_.peek(record.meta.hash);
  return held && held->meta.version() >= record.meta.version() && store_.serves(*held, now.wall);
}

/// A right that the load had no more is another load's.
void Rights::end_claim(Now now, crdt::KeyHash hash) {
  const auto it = claiming_.find(hash);
  if (it == claiming_.end() || !it->second.has_right() || --it->second.loads != 0) return;
  const Claiming ended = claiming_.extract(it).mapped();
  if (claiming_.empty()) timers_.stop(Timer::claims);
  give_up_right(now, hash, ended.keeper);
}

/// At the keeper that gave it, and at this node itself, where others may have come to ask meanwhile.
void Rights::give_up_right(Now now, crdt::KeyHash hash, LinkId keeper) {
  if (Link* const link = links_.find(keeper)) tell_end(now, hash, *link);
  take_end(now, hash, this_node);
}

void Rights::tell_owed_end(Now now, crdt::KeyHash hash, Link& keeper) {
  // Another load of the key has begun meanwhile: the right goes on.
  if (asked_last(hash) != keeper.id) tell_end(now, hash, keeper);
}

/// The keeper is owed it while its link has no room.
void Rights::tell_end(Now now, crdt::KeyHash hash, Link& keeper) {
  if (!outbox_.has_room(keeper, Say::data)) {
    auto& owed = keeper.owed.ended_loads;
    const bool is_new = std::ranges::find(owed, hash) == owed.end();
    if (is_new && owed.size() < limits::claims_max) owed.push_back(hash);
    return;
  }
  Claim word{.hash = hash, .kind = Claim::Kind::ends};
  auto held = replica_.show(hash);
  if (held && store_.serves(*held, now.wall)) {
    if (crdt::is_large(*held->block)) {
      sender_.pump(now, keeper);  // By its register the keeper knows that the value is coming.
    } else {
      word.records.push_back(*std::move(held));
    }
  }
  outbox_.send(keeper, word);
}

void Rights::review_claimed(Now now) {
  std::vector<crdt::KeyHash> due;
  timers_.stop(Timer::claims);
  for (const auto& [hash, claim] : claiming_) {
    const SteadyMs next =
        claim.phase == Claiming::Phase::holds ? claim.over_at : std::min(claim.over_at, claim.silent_at);
    if (next <= now.steady) {
      due.push_back(hash);
    } else {
      timers_.hasten(Timer::claims, next);
    }
  }
  for (const crdt::KeyHash hash : due) review_claim(now, hash);
}

void Rights::review_claim(Now now, crdt::KeyHash hash) {
  const auto it = claiming_.find(hash);
  if (it == claiming_.end()) return;
  Claiming& claim = it->second;
  if (claim.has_right() && now.steady >= claim.over_at) {
    // A keeper that was told of it later takes it to last longer.
    const LinkId keeper = claim.keeper;
    claiming_.erase(it);
    give_up_right(now, hash, keeper);
  } else if (claim.has_right()) {
    tell_next_keeper(now, hash, claim);
  } else if (now.steady >= claim.over_at) {
    ++stats_.rights_timed_out;
    give_up_right(now, hash, claim.keeper);
    end_claiming(hash, Claimed::Answer::alone);
  } else {
    ++claim.next;
    ask_for_right(now, hash, claim);
  }
}

/// The keeper that gave the right is gone: who comes to the next is to wait for this node's load, too.
void Rights::tell_next_keeper(Now now, crdt::KeyHash hash, Claiming& claim) {
  claim.phase = Claiming::Phase::holds;
  timers_.hasten(Timer::claims, claim.over_at);
  while (++claim.next < claim.order.size()) {
    claim.keeper = claim.order[claim.next];
    if (claim.keeper == this_node) return take_holder(now, hash, this_node);
    if (Link* const link = links_.find(claim.keeper)) {
      if (outbox_.has_room(*link, Say::data))
        outbox_.send(*link, Claim{.hash = hash, .kind = Claim::Kind::holds});
      return;
    }
  }
  claim.keeper = nobody;
}

void Rights::forget(LinkId gone) {
  for (auto& [hash, claim] : claiming_) {
    if (claim.keeper != gone) continue;
    if (claim.has_right()) claim.phase = Claiming::Phase::forlorn;
    claim.silent_at = SteadyMs{};
    timers_.now(Timer::claims);
  }
  for (auto& [hash, right] : rights_) {
    std::erase_if(right.queue, [&](const Right::Claimant& each) { return each.who == gone; });
    if (right.holder != gone) continue;
    right.is_given_up = true;
    timers_.now(Timer::rights);
  }
}

}  // namespace geolru::gossip
