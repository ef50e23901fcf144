#include "demo/sim/users/call_users.hpp"

#include <algorithm>
#include <format>
#include <utility>

namespace geolru::sim {
namespace {

constexpr Ms call_ttl{120'000};
constexpr std::size_t counters_per_region = 3, sessions_checked = 6;
/// A swap loses once, and then has its key reserved. Touches and a change of the decider can add to that.
constexpr unsigned conflicts_max = 6;

}  // namespace

CallUsers::CallUsers(World& world, std::uint64_t seed, std::optional<std::uint64_t> idle_limit)
    : world_{world},
      callers_{world, "of atomic calls"},
      idle_limit_{idle_limit},
      random_{seed},
      counters_(world.regions().size(), std::vector<CounterRef>(counters_per_region)) {
  world_.watch(*this);
}

void CallUsers::run() {
  timers_.cancel();
  // Operations come in bursts, so that they often overlap.
  const auto pause = [this] {
    const std::int64_t pause_max = random_.chance(600) ? 300 : is_calm_ ? 40'000 : 150'000;
    return Us{random_.between(1, pause_max)};
  };
  for (NodeId node = 0; node < world_.size(); ++node) timers_.repeat(pause, [this, node] { operate(node); });
}

void CallUsers::calm_down() {
  is_calm_ = true;
  for (std::vector<CounterRef>& counters : counters_) std::ranges::fill(counters, nullptr);
}

void CallUsers::operate(NodeId node) {
  if (!callers_.may_call(node)) return;
  if (idle_limit_ && random_.chance(400)) world_.set(node, "f" + std::to_string(++last_key_), call_ttl);
  const std::uint64_t draw = random_.below(100);
  if (draw < 40) return increment(node);
  if (draw < 50) return read_counter(node);
  if (draw < 54) return callers_.touch(node, draw_counter(node)->key, call_ttl);
  if (draw < 57) return use_token(node);
  if (draw < 80) return use_session(node);
  if (draw < 92) return use_limit(node);
  write_confirmed(node);
}

void CallUsers::call(NodeId node, const crdt::Operation& operation, Then then) {
  callers_.call(node, operation, {.confirms = random_.chance(100)},
                expecting_answer(node, operation.key, std::move(then)));
}

CallUsers::Then CallUsers::expecting_answer(NodeId node, std::string_view name, Then then) {
  return [this, node, is_calm = is_calm_, began = world_.now(), key = std::string{name},
          take = std::move(then)](const gossip::Decision& decision) {
    const bool may_be_lost = decision.outcome == crdt::Outcome::unknown && last_resets_[node] >= began;
    if (is_calm && !is_answer(decision) && !may_be_lost && world_.up(node) && !world_.leaving(node))
      callers_.fail("Answers", node, "a call on " + key + " got no answer");
    take(decision);
  };
}

void CallUsers::stepped(NodeId node) {
  const WallMs wall = world_.wall(node);
  for (const Session& session : sessions_) {
    if (!session.erase.hlc.is_zero() && world_.engine(node).has_applied(world_.now_at(node), session.erase) &&
        world_.store(node).ttl(session.key, wall))
      callers_.fail("Undo", node, "it serves " + session.key + " after its erase");
  }
}

// -- Counters ----------------------------------------------------------------------------------------

/// A counter that has been idle for too long is no longer in use, so a new one takes its place.
CallUsers::CounterRef CallUsers::draw_counter(NodeId node) {
  CounterRef& counter = counters_[world_.region(node)][random_.pick({0U, 0U, 0U, 0U, 0U, 1U, 1U, 2U})];
  if (!counter || counter->is_atomic != is_calm_ || (is_calm_ && !is_in_use(counter->used_at)))
    counter = std::make_shared<Counter>(
        Counter{.key = "c" + std::to_string(++last_key_), .is_atomic = is_calm_, .used_at = last_key_});
  return counter;
}

/// Each result must be new, and above all results that were returned before the call began.
void CallUsers::increment(NodeId node) {
  const CounterRef counter = draw_counter(node);
  ++counter->begun;
  counter->used_at = last_key_;
  const Then check = [this, node, counter, floor = counter->highest](const gossip::Decision& decision) {
    if (decision.outcome != crdt::Outcome::written) return;
    const std::int64_t result = number_in(decision.entry);
    const std::string what = std::format("an increment of {} returned {}", counter->key, result);
    if (result > counter->begun)
      callers_.fail("Once", node, std::format("{} after {} calls", what, counter->begun));
    const bool is_new = counter->results.insert(result).second;
    counter->highest = std::max(counter->highest, result);
    if (!counter->is_atomic) return;
    ++atomic_calls_;
    if (!is_new || result <= floor)
      callers_.fail("Atomic", node, std::format("{} after {}", what, counter->highest));
  };
  if (random_.chance(300)) return modify(node, counter, check);
  call(node,
       {.key = counter->key, .action = Action::increment, .amount = 1, .ttl = call_ttl, .keeps_expiry = true},
       check);
}

void CallUsers::modify(NodeId node, const CounterRef& counter, Then then) {
  const auto add_one = [this, node, counter, conflicts = 0U](std::optional<std::string_view> seen) mutable {
    // Modifying catches the exceptions of its change, so the result reports this one.
    if (counter->is_atomic && conflicts++ > conflicts_max)
      callers_.fail("Answers", node, "a swap of " + counter->key + " starves");
    return std::optional{std::to_string(crdt::parse_decimal(seen.value_or("0")).value_or(-1) + 1)};
  };
  const auto finish =
      [take = expecting_answer(node, counter->key, std::move(then))](const ModifyOperation::Result& result) {
        result.error ? std::rethrow_exception(result.error) : take(result.decision);
      };
  const AtomicOptions options{.set = {.ttl = call_ttl}, .confirm = random_.chance(100)};
  Process& process = world_.process(node);
  process.start<ModifyOperation>(
      finish, process.prepare({.key = counter->key, .keeps_expiry = true}, options), add_one, options);
}

void CallUsers::read_counter(NodeId node) {
  const CounterRef counter = draw_counter(node);
  counter->used_at = last_key_;
  const Action action = random_.chance(500) ? Action::expire : Action::keep;
  call(node, {.key = counter->key, .action = action, .ttl = call_ttl},
       [this, node, counter, floor = counter->highest](const gossip::Decision& decision) {
         if (counter->is_atomic && is_answer(decision) && number_in(decision.entry) < floor)
           callers_.fail("Atomic", node, std::format("a call saw {} below {}", counter->key, floor));
       });
}

// -- Tokens ------------------------------------------------------------------------------------------

/// Has all nodes of a region call at once. If all get an answer, passes the number of writes to `then`.
void CallUsers::race(std::size_t region, const crdt::Operation& operation,
                     std::function<void(unsigned)> then) {
  struct Race {
    std::function<void(unsigned)> then;
    unsigned pending = 0, winners = 0;
  };
  const auto race = std::make_shared<Race>(Race{std::move(then)});
  for (NodeId node = 0; node < world_.size(); ++node) {
    if (world_.region(node) != region || !callers_.may_call(node)) continue;
    ++race->pending;
    call(node, operation, [race](const gossip::Decision& decision) {
      race->winners += decision.outcome == crdt::Outcome::written ? 1 : 0;
      if (is_answer(decision) && --race->pending == 0) race->then(race->winners);
    });
  }
}

void CallUsers::use_token(NodeId node) {
  if (!is_calm_) return;
  const std::size_t region = world_.region(node);
  const std::string key = "t" + std::to_string(++last_key_);
  const auto check_takers = [this, node, key, added_at = last_key_](unsigned takers) {
    ++atomic_calls_;
    if (takers > 1 || (takers == 0 && is_in_use(added_at)))
      callers_.fail("Atomic", node, std::format("{} was taken {} times", key, takers));
  };
  race(region,
       {.key = key, .condition = Condition::absent, .action = Action::set, .value = "t", .ttl = call_ttl},
       [this, node, region, key, check_takers](unsigned adders) {
         if (adders != 1) callers_.fail("Atomic", node, std::format("{} was added {} times", key, adders));
         race(region, {.key = key, .condition = Condition::present, .action = Action::erase}, check_takers);
       });
}

// -- Sessions ----------------------------------------------------------------------------------------

void CallUsers::use_session(NodeId node) {
  if (sessions_.empty() || (!sessions_.back().erase.hlc.is_zero() && random_.chance(200)) ||
      random_.chance(20)) {
    const std::string key = "s" + std::to_string(++last_key_);
    sessions_.push_back({key, world_.set(node, key, call_ttl / 2)});
    if (sessions_.size() > sessions_checked) sessions_.pop_front();
    return;
  }
  Session& session = sessions_.back();
  crdt::Store& store = world_.store(node);
  // The promise leaves out an erase within a millisecond of the session's write.
  const bool is_later = store.clock().now(world_.wall(node)) > session.set.hlc.ms() + Ms{1};
  if (session.erase.hlc.is_zero() && is_later && random_.chance(100)) {
    session.erase = store.erase(session.key, world_.wall(node)).stamp;
    return world_.act(node, [](gossip::Engine& engine, gossip::Now now) { engine.wake(now); });
  }
  if (random_.chance(600)) return callers_.touch(node, session.key, call_ttl);
  const Action action = random_.chance(500) ? Action::expire : Action::amend;
  call(node,
       {.key = session.key, .condition = Condition::present, .action = action, .value = "s", .ttl = call_ttl},
       [](const gossip::Decision&) {});
}

// -- Rate limits and confirmed writes ----------------------------------------------------------------

/// Increments a key that all regions share for 100 ms, and gives it a TTL if the call created it.
void CallUsers::use_limit(NodeId node) {
  if (!is_calm_) return;
  const std::string key = "l" + std::to_string(world_.now() / Us{100'000});
  limits_.try_emplace(key, true);
  const Ms max_ttl = world_.spec(node).store.max_ttl;
  call(node, {.key = key, .action = Action::increment, .amount = 1, .ttl = max_ttl, .keeps_expiry = true},
       [this, node, key](const gossip::Decision& decision) {
         if (is_answer(decision) && number_in(decision.entry) != 1) return;
         if (!is_answer(decision) || !callers_.may_call(node)) return static_cast<void>(limits_[key] = false);
         call(node, {.key = key, .action = Action::expire, .ttl = call_ttl},
              [this, key](const gossip::Decision& last) {
                if (last.outcome != crdt::Outcome::written) limits_[key] = false;
              });
       });
}

void CallUsers::write_confirmed(NodeId node) {
  const std::string key = "w" + std::to_string(random_.below(2));
  const Stamp write = world_.set(node, key, call_ttl);
  callers_.confirm(node, write, [this, node, key, write](bool is_everywhere) {
    if (is_everywhere) check_confirmed(node, key, write);
  });
}

void CallUsers::check_confirmed(NodeId node, const std::string& key, const Stamp& write) {
  if (!world_.spec(node).dialable)
    return;  // Such a node waits only for the neighbour that relays its writes.
  for (const gossip::LinkView& link : world_.links(node)) {
    const std::optional<NodeId> other = world_.member_of(link.origin);
    if (!other || world_.region(*other) != world_.region(node)) continue;
    crdt::Store& store = world_.store(*other);
    if (store.get_unused(key, world_.wall(*other)) && store.peek(world_.hash(key))->meta.stamp < write)
      callers_.fail("Confirmed", *other,
                    "it serves a value that a confirmed write of " + world_.name(node) + " replaced");
  }
}

void CallUsers::check_end() {
  for (NodeId node = 0; node < world_.size(); ++node) {
    for (const auto& [key, is_promised] : limits_) {
      const crdt::BlockRef limit = world_.store(node).get_unused(key, world_.wall(node));
      if (is_promised && limit && Ms{limit->ttl_ms()} >= world_.spec(node).store.max_ttl)
        callers_.fail("First TTL", node, key + " never expires");
    }
  }
  if (atomic_calls_ == 0) callers_.fail("Atomic", 0, "no call was checked");
}

}  // namespace geolru::sim
