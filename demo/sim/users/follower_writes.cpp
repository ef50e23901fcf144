#include "demo/sim/users/follower_writes.hpp"

#include <algorithm>

#include "demo/sim/world/messages.hpp"

namespace geolru::sim {

const FollowerWrites::Call& FollowerWrites::begin(NodeId node, gossip::CallId id, Write write) {
  write.made_at = world_.now();
  names_.try_emplace(write.hash, write.key);
  Call& call = calls_[id] = {node, world_.incarnations(node), std::move(write)};
  if (world_.status(node).member_clock) call.lag = world_.true_wall() - world_.wall(node);
  call.lost_before = world_.engine(node).stats().follower_writes_lost;
  call.frozen_before = frozen_[{node, call.incarnation}];
  call.is_erase = call.write.deleted;
  by_hash_[call.write.hash].push_back(&call);
  return call;
}

const std::vector<FollowerWrites::Call*>& FollowerWrites::calls_of(KeyHash hash) const {
  static const std::vector<Call*> none;
  const auto found = by_hash_.find(hash);
  return found == by_hash_.end() ? none : found->second;
}

std::vector<const FollowerWrites::Call*> FollowerWrites::sources_of(const Write& record) const {
  if (forwarded_->call != nullptr) return {forwarded_->call};
  std::vector<const Call*> sources;
  for (const Call* call : calls_of(record.hash)) {
    if (call->node == forwarded_->follower) sources.push_back(call);
  }
  return sources;
}

WallMs FollowerWrites::latest_time_of(const Call& call) const {
  constexpr Ms rounding{3};
  const Us age = world_.now() - std::min(call.returned, world_.now());
  return world_.true_wall() - std::chrono::floor<Ms>(age) + errors_->second + frozen_since(call) + rounding;
}

Ms FollowerWrites::frozen_since(const Call& call) const {
  return frozen_.at({call.node, call.incarnation}) - call.frozen_before;
}

bool FollowerWrites::may_be_too_far_ahead(const Call& call) const {
  WallMs time = call.answer ? WallMs{} : latest_time_of(call);
  time = std::max(time, call.latest_stamp.ms());
  return may_be_misdated(call) && time > world_.wall(forwarded_->member) + world_.spec(0).store.max_drift;
}

/// The library erases a key by itself if a verification or an update has failed.
void FollowerWrites::delegates(NodeId node, gossip::CallId id, const gossip::ForwardedCall& forwarded) {
  const auto* const erase = std::get_if<gossip::forwarded::Erase>(&forwarded);
  if (erase == nullptr || calls_.contains(id) || !names_.contains(erase->hashes.front())) return;
  const KeyHash hash = erase->hashes.front();
  begin(node, id,
        {.key = names_.at(hash),
         .hash = hash,
         .ttl = world_.spec(node).store.max_ttl,
         .deleted = true,
         .id = world_.next_write_id()});
}

void FollowerWrites::decided(NodeId node, const gossip::Output& output) {
  const auto* decision = std::get_if<gossip::Decision>(&output);
  const auto call = decision != nullptr ? calls_.find(decision->id) : calls_.end();
  if (call == calls_.end()) return;
  Call& ended = call->second;
  ended.returned = world_.now();
  if (decision->stamp.origin != world_.store(node).self()) {
    ended.answer = decision->stamp;
    return;
  }
  ended.stage = std::max(ended.stage, Call::Stage::listed);
  // A write without an answer gets its stamp when the call ends, from the follower's estimate of its member's clock.
  // A move to a more distant member may have changed that estimate since the call began.
  const Ms lag = world_.true_wall() - world_.wall(node);
  if (ended.lag && lag > std::chrono::abs(*ended.lag)) ended.lag = lag;
  ended.is_erase = ended.is_erase || std::ranges::any_of(calls_of(ended.write.hash), [&](const Call* other) {
                     return other->node == node && other->incarnation == ended.incarnation &&
                            other->is_erase && other->is_unanswered() && other->stage != Call::Stage::waiting;
                   });
}

void FollowerWrites::delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame&) {
  if (const auto* message = std::get_if<gossip::FollowerCall>(received)) {
    const auto call = calls_.find(message->id);
    // An erase that no user has called is judged like a repetition.
    const bool is_repetition = call == calls_.end() && is<gossip::forwarded::Erase>(message->forwarded);
    if (call == calls_.end() && !is_repetition && !is<gossip::forwarded::Loaded>(message->forwarded)) return;
    forwarded_ = {from, to, call == calls_.end() ? nullptr : &call->second, is_repetition};
    clock_before_ = world_.store(to).clock().last();
  } else if (std::get_if<gossip::ReceivedRepetition>(received) != nullptr) {
    forwarded_ = {from, to, nullptr, true};
    clock_before_ = world_.store(to).clock().last();
  } else if (const auto* update = std::get_if<gossip::FollowerUpdate>(received)) {
    for (const crdt::Meta& notice : update->notices) {
      if (update->id == gossip::CallId{} || !repetitions_.contains(notice.stamp)) continue;
      for (Call* call : calls_of(notice.hash)) {
        if (call->node == to && !call->records.empty() && call->records.back() == notice.version())
          call->stage = Call::Stage::repeated;
      }
    }
  }
}

void FollowerWrites::sending(NodeId from, NodeId to, const Frame& frame) {
  if (!world_.follows(from) && (!forwarded_ || from != forwarded_->member || to != forwarded_->follower))
    return;
  const crdt::StoreOptions& options = world_.store(from).options();
  const auto sent = message_in(frame, {options.hash_seed});
  if (!sent) return;
  if (world_.follows(from)) return note_sent(from, &*sent);
  // A small store may forget a record at once, so the answer is the only sure sign of it.
  const auto* update = std::get_if<gossip::FollowerUpdate>(&*sent);
  if (update == nullptr) return;
  for (const crdt::Meta& notice : update->notices) note_record(notice);
  if (update->record) note_record(update->record->meta);
}

void FollowerWrites::note_sent(NodeId follower, const gossip::Received* sent) {
  const auto repeat = [&](KeyHash hash) {
    for (Call* call : calls_of(hash)) {
      if (call->node == follower && call->incarnation == world_.incarnations(follower) &&
          call->stage == Call::Stage::listed)
        call->stage = Call::Stage::in_part;
    }
  };
  if (const auto* part = std::get_if<gossip::ReceivedRepetition>(sent)) {
    for (const crdt::Incoming& record : part->records) repeat(record.meta.hash);
  } else if (const auto* message = std::get_if<gossip::FollowerCall>(sent)) {
    if (const auto call = calls_.find(message->id); call != calls_.end()) {
      call->second.stage = Call::Stage::listed;
    } else if (const auto* erase = std::get_if<gossip::forwarded::Erase>(&message->forwarded)) {
      std::ranges::for_each(erase->hashes, repeat);
    }
  }
}

void FollowerWrites::note_record(const crdt::Meta& meta) {
  const bool is_new =
      meta.stamp.origin == world_.store(forwarded_->member).self() && meta.stamp.hlc > clock_before_;
  if (is_new && (forwarded_->is_repetition ? !left_out_.contains(meta.hash) : names_.contains(meta.hash)))
    found_[meta.stamp] = meta;
}

void FollowerWrites::stubbed(const crdt::Meta& stub) {
  stubs_.insert(stub.stamp);
  note_record(stub);
}

void FollowerWrites::stepped(NodeId node) {
  if (world_.follows(node)) {
    frozen_[{node, world_.incarnations(node)}] = std::chrono::floor<Ms>(world_.frozen_for(node));
    return;
  }
  const Ms error = world_.wall_error(node);
  errors_ = errors_ ? std::pair{std::min(errors_->first, error), std::max(errors_->second, error)}
                    : std::pair{error, error};
  if (!forwarded_) return;
  for (const auto& [hash, name] : names_) {
    if (forwarded_->call != nullptr) break;
    if (const auto held = world_.store(node).peek(hash)) note_record(held->meta);
  }
  for (const auto& [stamp, meta] : std::exchange(found_, {})) report(meta);
  forwarded_.reset();
}

void FollowerWrites::report(const crdt::Meta& meta) {
  const std::vector<Call*>& calls = calls_of(meta.hash);
  // All sets of a key have the same attributes. Those of a load depend on its version.
  const crdt::BlockRef held =
      world_.store(forwarded_->member).peek(meta.hash).value_or(crdt::Outgoing{}).block;
  const auto set = std::ranges::find_if(calls, [](const Call* call) { return !call->write.deleted; });
  if (forwarded_->is_repetition) repetitions_.insert(meta.stamp);
  world_.report_write(
      {.key = names_[meta.hash],
       .hash = meta.hash,
       .stamp = meta.stamp,
       .as_of = meta.as_of,
       .ttl = meta.lifetime(),
       .deleted = meta.deleted,
       .id = forwarded_->call != nullptr ? forwarded_->call->write.id : world_.next_write_id(),
       .made_at = world_.now(),
       .made_by = forwarded_->member,
       .attributes = meta.deleted         ? ""
                     : set != calls.end() ? (*set)->write.attributes
                                          : std::string{held ? held->attributes().bytes() : ""}});
  for (Call* call : calls) {
    if (call->node == forwarded_->follower) call->latest_stamp = std::max(call->latest_stamp, meta.stamp.hlc);
    const bool is_repeated = forwarded_->is_repetition && call->node == forwarded_->follower &&
                             call->stage == Call::Stage::in_part && !call->answer;
    if (call == forwarded_->call || is_repeated) call->records.push_back(meta.version());
  }
}

}  // namespace geolru::sim
