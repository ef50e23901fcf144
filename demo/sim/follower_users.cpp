#include "demo/sim/follower_users.hpp"

namespace geolru::sim {
namespace {

using Kind = gossip::Errand::Kind;
constexpr Ms copy_ttl{500'000};
constexpr unsigned followed_keys = 6;

}  // namespace

void FollowerUsers::act(NodeId node) {
  const std::string number = std::to_string(random_.below(followed_keys));
  const auto choice = random_.below(100);
  // No follower lists a member's own write, so the next member may lack it.
  const NodeId member = random_.below(3);
  const std::string of_member = 'm' + std::to_string(member);
  if (choice < 8 && callers_.may_call(member)) world_.set(member, of_member, copy_ttl);
  if (choice < 18) return read(node, of_member);
  if (choice < 40) return read(node, 'k' + number);
  if (choice < 52) return write(node, 'k' + number, random_.chance(700), random_.chance(300));
  if (choice < 72) return load(node, 'r' + number);
  if (choice < 78) return commit(node, 'r' + number);
  if (choice < 88) return increment(node);
  // New keys fill the stores, so that all nodes forget stubs.
  const std::string key = 'n' + std::to_string(writes_.size());
  if (is_calm_) kept_.push_back(key);
  write(node, key, true);
}

void FollowerUsers::write(NodeId node, const std::string& key, bool is_set, bool is_by_tag) {
  const std::size_t index = writes_.size();
  const std::string value = std::to_string(index);
  const crdt::Tag tag = world_.store(node).tag(key);
  writes_.push_back({key, node, world_.now(), Us::max(), is_set});
  gossip::CallRequest request = erasing(is_by_tag ? crdt::tag_hash(tag) : world_.hash(key));
  if (is_set)
    request = {.operation = {.key = key, .value = value, .ttl = copy_ttl}, .errand = {.kind = Kind::set}};
  request.operation.entry.tags.add(tag);
  request.terms.confirms = random_.chance(500);
  const Origin follower = world_.store(node).self();
  callers_.call(node, request,
                [=, this, confirms = request.terms.confirms](const gossip::Decision& decision) {
                  writes_[index].returned = world_.now();
                  if (is_calm_ && decision.stamp.origin == follower)
                    callers_.fail("Kept", node, "no member has written " + key);
                  if (decision.stamp.origin != follower)
                    known_[{node, key}] = std::max(known_[{node, key}], decision.stamp.hlc);
                  if (is_calm_ && confirms) check_confirmed(node, key, decision.stamp, 0);
                  read(node, key);
                });
}

void FollowerUsers::read(NodeId node, const std::string& key) {
  if (world_.paused(node)) return;
  callers_.fetch(node, key, gossip::Reach::region,
                 [=, this, began = world_.now(), floor = known_[{node, key}]](const crdt::BlockRef& entry) {
                   check_served(node, key, entry, began, floor);
                 });
}

void FollowerUsers::check_served(NodeId node, const std::string& key, const crdt::BlockRef& entry, Us began,
                                 Hlc floor) {
  if (!entry) return;
  const std::string what = key + " has the value " + std::string{entry->value()};
  if (entry->as_of() < floor) callers_.fail("Returns", node, what + ", although a later version was known");
  known_[{node, key}] = std::max(known_[{node, key}], entry->as_of());
  if (key.starts_with('m')) return;
  const auto index = static_cast<std::size_t>(number_in(entry));
  const Made& served = writes_.at(index);
  for (const Made& later : std::span{writes_}.subspan(index + 1)) {
    // At the end, `began` is the maximum, and every write counts.
    if (later.key != key || later.returned > began || (later.node != node && began != Us::max())) continue;
    if (later.node == served.node || later.began - skew_ > served.returned)
      callers_.fail(
          "Order", node,
          what + ", which the write " + std::to_string(&later - writes_.data()) + " should have replaced");
  }
}

void FollowerUsers::check_confirmed(NodeId writer, const std::string& key, const Stamp& write,
                                    std::int64_t row) {
  for (NodeId node = 0; node < world_.size(); ++node) {
    if (!world_.spec(node).follows || world_.region(node) != world_.region(writer)) continue;
    if (const crdt::BlockRef entry = held(node, key); entry && entry->as_of() < write.hlc)
      callers_.fail("Confirmed", node, "it holds an older value of " + key);
    known_[{node, key}] = std::max(known_[{node, key}], write.hlc);
  }
  for (const auto& [id, flight] : flights_) {
    if (flight.key == key && flight.row < row && world_.region(flight.node) == world_.region(writer) &&
        world_.store(flight.node).is_current(flight.load.begun()))
      callers_.fail("Confirmed", flight.node, "callers could join an older load of " + key);
  }
}

void FollowerUsers::load(NodeId node, const std::string& key) {
  if (world_.store(node).get(key, world_.wall(node))) return;
  const gossip::CallId id = callers_.next_id();
  flights_.emplace(id, Flight{node, key, world_.store(node).begin_load(key, world_.wall(node)), INT64_MAX});
  const gossip::CallRequest claim{
      .id = id,
      .operation = {.key = key},
      .terms = {.timeout = Ms{random_.pick({0, 5'000})}},
      .errand = {.kind = random_.pick({Kind::load, Kind::load, Kind::load_alone})}};
  callers_.call(node, claim, [=, this](const gossip::Decision& answer) {
    if (answer.outcome != crdt::Outcome::granted) return static_cast<void>(flights_.erase(id));
    const std::string value = std::to_string(flights_.at(id).row = rows_[key]);
    world_.events().after(Us{random_.pick({100, 5'000, 200'000})}, [=, this] {
      flights_.erase(id);
      if (world_.paused(node)) return;
      const gossip::CallRequest result{
          .id = callers_.next_id(),
          .operation = {.key = key, .action = crdt::Operation::Action::set, .value = value, .ttl = copy_ttl},
          .errand = {.kind = Kind::loaded,
                     .number = static_cast<std::uint64_t>(id),
                     .detail = static_cast<std::uint8_t>(gossip::LoadResult::Kind::value)}};
      world_.act(node, [&](gossip::Engine& engine, gossip::Now now) {
        static_cast<void>(engine.decide(now, result));
      });
    });
  });
}

void FollowerUsers::commit(NodeId node, const std::string& key) {
  callers_.call(node, erasing(world_.hash(key)),
                [=, this, row = ++rows_[key]](const gossip::Decision& decision) {
                  if (!is_calm_) return;
                  callers_.confirm(node, decision.stamp, [=, this](bool is_everywhere) {
                    if (is_everywhere) check_confirmed(node, key, decision.stamp, row);
                  });
                });
}

void FollowerUsers::increment(NodeId node) {
  // During faults each call has its own key, so that a lost increment cannot hide a repeated one.
  const std::string key =
      is_calm_ ? "exact" + std::to_string(world_.region(node)) : "once" + std::to_string(increments_.size());
  ++increments_[key];
  const crdt::Operation plus_one{.key = key,
                                 .action = crdt::Operation::Action::increment,
                                 .amount = 1,
                                 .ttl = copy_ttl,
                                 .keeps_expiry = true};
  callers_.call(node, plus_one, {.confirms = random_.chance(500)},
                [=, this](const gossip::Decision& decision) {
                  const std::int64_t sum = number_in(decision.entry);
                  if (is_calm_ && !is_answer(decision))
                    callers_.fail("Kept", node, "an increment was not answered");
                  if (sum > increments_[key] || (is_calm_ && !sums_[key].insert(sum).second))
                    callers_.fail("Atomic", node, key + " has reached " + std::to_string(sum));
                });
}

void FollowerUsers::check_end(bool may_evict) {
  if (callers_.has_open_calls()) callers_.fail("Kept", 0, "a call has not ended");
  for (NodeId node = 0; node < world_.size(); ++node) {
    for (const auto& [key, row] : rows_) {
      if (const crdt::BlockRef entry = held(node, key); entry && number_in(entry) != row)
        callers_.fail("Arrives", node, "it holds an outdated row of " + key);
    }
    for (unsigned i = 0; i < followed_keys; ++i) {
      const std::string key = 'k' + std::to_string(i);
      const crdt::BlockRef entry = held(node, key);
      check_served(node, key, entry, Us::max(), {});
      for (NodeId member = 0; entry && !world_.spec(member).follows; ++member) {
        const auto newest = world_.store(member).peek(world_.hash(key));
        if (newest && newest->meta.as_of > entry->as_of())
          callers_.fail("Arrives", node, "it holds an overtaken value of " + key);
      }
    }
  }
  for (const std::string& key : kept_) {
    const auto record = world_.store(0).peek(world_.hash(key));
    if (record ? record->meta.deleted : !may_evict) callers_.fail("Kept", 0, key + " was set, and is gone");
  }
}

}  // namespace geolru::sim
