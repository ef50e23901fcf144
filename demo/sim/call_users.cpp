#include "demo/sim/call_users.hpp"

#include <algorithm>
#include <utility>

#include "demo/sim/checker.hpp"

namespace geolru::sim {
namespace {

using Action = crdt::Operation::Action;
using Condition = crdt::Operation::Condition;
using CallOutcome = gossip::Decision::Outcome;

constexpr Ms call_ttl{120'000};
constexpr std::size_t counters_per_region = 3, sessions_checked = 6;
/// A swap loses once, and then has its key reserved. Touches and a change of the decider can add to that.
constexpr unsigned conflicts_max = 6;

bool is_answer(const gossip::Decision& decision) { return decision.outcome < CallOutcome::unreachable; }

std::int64_t number_in(const crdt::BlockRef& entry) {
  return entry ? crdt::parse_decimal(entry->value()).value_or(-1) : 0;
}

}  // namespace

CallUsers::CallUsers(World& world, std::uint64_t seed, bool fills)
    : world_{world},
      seed_{seed},
      fills_{fills},
      random_{seed},
      counters_(world.regions().size(), std::vector<CounterRef>(counters_per_region)),
      tokens_(world.regions().size()) {
  world_.watch(*this);
}

void CallUsers::fail(const std::string& rule, NodeId node, const std::string& what) const {
  throw Violation(rule, "violated: " + rule + "\n  at " + std::to_string(world_.now().count()) +
                            " us of the check of atomic calls, node " + world_.name(node) + "\n  " + what +
                            "\n  replay: geolru-sim --seed " + std::to_string(seed_));
}

void CallUsers::run() {
  ++round_;
  for (NodeId node = 0; node < world_.size(); ++node) next(node, round_);
}

void CallUsers::calm_down() {
  is_calm_ = true;
  for (std::vector<CounterRef>& counters : counters_) std::ranges::fill(counters, nullptr);
}

/// Operations come in bursts, so that they often overlap.
void CallUsers::next(NodeId node, std::uint64_t round) {
  const std::int64_t pause_max = random_.chance(600) ? 300 : is_calm_ ? 40'000 : 150'000;
  world_.events().after(Us{random_.between(1, pause_max)}, [this, node, round] {
    if (round != round_) return;
    if (may_call(node)) operate(node);
    next(node, round);
  });
}

bool CallUsers::may_call(NodeId node) {
  return world_.up(node) && !world_.paused(node) && !world_.leaving(node) &&
         !world_.spec(node).is_protocol_5 && world_.engine(node).is_ready(world_.now_at(node));
}

void CallUsers::operate(NodeId node) {
  if (fills_ && random_.chance(400)) world_.set(node, "f" + std::to_string(++last_key_), call_ttl);
  const std::uint64_t draw = random_.below(100);
  if (draw < 40) return increment(node);
  if (draw < 50) return read_counter(node);
  if (draw < 54) return touch(node, draw_counter(node)->key);
  if (draw < 57) return use_token(node);
  if (draw < 80) return use_session(node);
  if (draw < 92) return use_limit(node);
  write_confirmed(node);
}

void CallUsers::call(NodeId node, const crdt::Operation& operation, Then then, gossip::CallId id) {
  if (id == gossip::CallId{}) id = gossip::CallId{++last_id_};
  calls_[id] = [this, node, is_calm = is_calm_, key = std::string{operation.key},
                take = std::move(then)](const gossip::Decision& decision) {
    if (is_calm && !is_answer(decision) && world_.up(node) && !world_.leaving(node))
      fail("Answers", node, "a call on " + key + " got no answer");
    take(decision);
  };
  std::optional<gossip::Decision> decision;
  const gossip::CallRequest request{
      .id = id, .operation = operation, .terms = {.confirms = random_.chance(100)}};
  world_.act(node, [&](gossip::Engine& engine, gossip::Now now) { decision = engine.decide(now, request); });
  if (decision) decided(node, *decision);
}

/// Handling an output must not change the world, so the user goes on in an event of its own.
void CallUsers::decided(NodeId node, const gossip::Output& output) {
  if (const auto* decision = std::get_if<gossip::Decision>(&output)) {
    auto call = calls_.extract(decision->id);
    if (call.empty()) fail("Once", node, "a call ended twice");
    world_.events().after(Us{0}, [then = std::move(call.mapped()), result = *decision] { then(result); });
  } else if (const auto* confirmed = std::get_if<gossip::Confirmed>(&output)) {
    const auto confirming = confirmations_.extract(confirmed->id);
    if (confirmed->is_everywhere) check_confirmed(node, confirming.mapped());
  }
}

void CallUsers::touch(NodeId node, const std::string& key) {
  const crdt::Operation operation{.key = key, .action = Action::expire, .ttl = call_ttl};
  static_cast<void>(
      world_.store(node).execute(operation, {.lacks_nothing = true, .slack = Ms{0}}, world_.wall(node)));
  world_.act(node, [](gossip::Engine& engine, gossip::Now now) { engine.wake(now); });
}

void CallUsers::stepped(NodeId node) {
  const WallMs wall = world_.wall(node);
  for (const Session& session : sessions_) {
    if (!session.erase.hlc.is_zero() && world_.engine(node).has_applied(world_.now_at(node), session.erase) &&
        world_.store(node).ttl(session.key, wall))
      fail("Undo", node, "it serves " + session.key + " after its erase");
  }
  if (!fills_) return;
  for (const CounterRef& counter : counters_[world_.region(node)]) {
    if (counter && counter->is_atomic && may_be_lost(world_.region(node), counter->key))
      counter->is_atomic = false;
  }
  std::erase_if(tokens_[world_.region(node)],
                [&](const std::string& key) { return may_be_lost(world_.region(node), key); });
}

// -- Counters ----------------------------------------------------------------------------------------

/// Returns true if the key's decider has evicted it, which ends the promise: a fetch need not find the copy of
/// another node, and refuses one that a forgotten write may have replaced. Also returns true if neither the
/// decider nor the writer holds the newest value, or if a node has forgotten the key and would not ask for it.
bool CallUsers::may_be_lost(std::size_t region, const std::string& key) {
  Version& newest = newest_[key];  // Nodes may forget the stub together with the value.
  Version newest_held;
  for (NodeId node = 0; node < world_.size(); ++node) {
    if (world_.region(node) != region || !world_.up(node) || world_.leaving(node)) continue;
    crdt::Store& store = world_.store(node);
    const std::optional<crdt::Outgoing> held = store.peek(world_.hash(key));
    if (!held && !store.shares_keys() && store.stats().stubs_dropped != 0) return true;
    const bool lacks_value = held ? !held->block && !held->meta.deleted : newest != Version{};
    if (lacks_value && world_.engine(node).decides(world_.hash(key))) return true;
    if (!held) continue;
    if (store.explain(key, world_.wall(node)).absence == crdt::Absence::doubtful) return true;
    newest = std::max(newest, held->meta.version());
    const bool is_asked = !store.shares_keys() || held->meta.stamp.origin == store.self() ||
                          world_.engine(node).decides(held->meta.hash);
    if (held->meta.deleted || (held->block && is_asked))
      newest_held = std::max(newest_held, held->meta.version());
  }
  return newest_held < newest;
}

CallUsers::CounterRef CallUsers::draw_counter(NodeId node) {
  CounterRef& counter = counters_[world_.region(node)][random_.pick({0U, 0U, 0U, 0U, 0U, 1U, 1U, 2U})];
  if (!counter || counter->is_atomic != is_calm_)
    counter =
        std::make_shared<Counter>(Counter{.key = "c" + std::to_string(++last_key_), .is_atomic = is_calm_});
  return counter;
}

/// Each result must be new, and above all results that were returned before the call began.
void CallUsers::increment(NodeId node) {
  const CounterRef counter = draw_counter(node);
  ++counter->begun;
  const Then check = [this, node, counter, floor = counter->highest](const gossip::Decision& decision) {
    if (decision.outcome != CallOutcome::written) return;
    const std::int64_t result = number_in(decision.entry);
    const std::string what = "an increment of " + counter->key + " returned " + std::to_string(result);
    if (result > counter->begun)
      fail("Once", node, what + " after " + std::to_string(counter->begun) + " calls");
    const bool is_new = counter->results.insert(result).second;
    counter->highest = std::max(counter->highest, result);
    if (!counter->is_atomic) return;
    ++atomic_calls_;
    if (!is_new || result <= floor) fail("Atomic", node, what + " after " + std::to_string(counter->highest));
  };
  if (random_.chance(300))
    return swap(node, counter, world_.store(node).get_unused(counter->key, world_.wall(node)), check, {}, 0);
  call(node,
       {.key = counter->key, .action = Action::increment, .amount = 1, .ttl = call_ttl, .keeps_expiry = true},
       check);
}

/// Increments a counter as Cache::modify would.
void CallUsers::swap(NodeId node, const CounterRef& counter, const crdt::BlockRef& seen, Then then,
                     gossip::CallId id, unsigned conflicts) {
  if (counter->is_atomic && conflicts > conflicts_max)
    fail("Answers", node, "a swap of " + counter->key + " starves");
  const std::string value = std::to_string(number_in(seen) + 1);
  const crdt::Operation operation{.key = counter->key,
                                  .condition = Condition::unchanged,
                                  .action = Action::amend,
                                  .seen = crdt::identify_entry(seen.get()),
                                  .value = value,
                                  .ttl = call_ttl,
                                  .keeps_expiry = true};
  auto repeat = [this, node, counter, conflicts, take = std::move(then)](const gossip::Decision& decision) {
    if (decision.outcome != CallOutcome::conflict) return take(decision);
    if (may_call(node)) swap(node, counter, decision.entry, take, decision.id, conflicts + 1);
  };
  call(node, operation, std::move(repeat), id);
}

void CallUsers::read_counter(NodeId node) {
  const CounterRef counter = draw_counter(node);
  const Action action = random_.chance(500) ? Action::expire : Action::keep;
  call(node, {.key = counter->key, .action = action, .ttl = call_ttl},
       [this, node, counter, floor = counter->highest](const gossip::Decision& decision) {
         if (counter->is_atomic && is_answer(decision) && number_in(decision.entry) < floor)
           fail("Atomic", node, "a call saw " + counter->key + " below " + std::to_string(floor));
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
    if (world_.region(node) != region || !may_call(node)) continue;
    ++race->pending;
    call(node, operation, [race](const gossip::Decision& decision) {
      race->winners += decision.outcome == CallOutcome::written ? 1 : 0;
      if (is_answer(decision) && --race->pending == 0) race->then(race->winners);
    });
  }
}

void CallUsers::use_token(NodeId node) {
  if (!is_calm_) return;
  const std::size_t region = world_.region(node);
  const std::string key = "t" + std::to_string(++last_key_);
  tokens_[region].insert(key);
  const auto check_takers = [this, node, region, key](unsigned takers) {
    ++atomic_calls_;
    if (const bool is_kept = tokens_[region].erase(key) != 0; takers != 1 && is_kept)
      fail("Atomic", node, key + " was taken " + std::to_string(takers) + " times");
  };
  race(region,
       {.key = key, .condition = Condition::absent, .action = Action::set, .value = "t", .ttl = call_ttl},
       [this, node, region, key, check_takers](unsigned adders) {
         if (adders != 1 && tokens_[region].contains(key))
           fail("Atomic", node, key + " was added " + std::to_string(adders) + " times");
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
  if (random_.chance(600)) return touch(node, session.key);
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
  bool& is_promised = limits_.try_emplace(key, true).first->second;
  // A first TTL beats only a few concurrent increments where clocks are far apart.
  for (NodeId each = 0; each < world_.size(); ++each)
    is_promised = is_promised && std::chrono::abs(world_.clock_error(each)) < 5ms;
  const Ms max_ttl = world_.spec(node).store.max_ttl;
  call(node, {.key = key, .action = Action::increment, .amount = 1, .ttl = max_ttl, .keeps_expiry = true},
       [this, node, key](const gossip::Decision& decision) {
         if (is_answer(decision) && number_in(decision.entry) != 1) return;
         if (!is_answer(decision) || !may_call(node)) return static_cast<void>(limits_[key] = false);
         call(node, {.key = key, .action = Action::expire, .ttl = call_ttl},
              [this, key](const gossip::Decision& last) {
                if (last.outcome != CallOutcome::written) limits_[key] = false;
              });
       });
}

void CallUsers::write_confirmed(NodeId node) {
  const std::string key = "w" + std::to_string(random_.below(2));
  const Confirming confirming{world_.hash(key), world_.set(node, key, call_ttl)};
  const gossip::CallId id{++last_id_};
  confirmations_[id] = confirming;
  std::optional<bool> result;
  world_.act(node, [&](gossip::Engine& engine, gossip::Now now) {
    result = engine.confirm(now, id, confirming.write);
  });
  if (result) decided(node, gossip::Confirmed{id, *result});
}

void CallUsers::check_confirmed(NodeId node, const Confirming& confirming) {
  if (!world_.spec(node).dialable)
    return;  // Such a node waits only for the neighbour that relays its writes.
  for (const gossip::Engine::LinkView& link : world_.engine(node).links()) {
    for (NodeId other = 0; other < world_.size(); ++other) {
      if (world_.region(other) != world_.region(node) || !world_.up(other)) continue;
      crdt::Store& store = world_.store(other);
      const auto held = store.self() == link.origin ? store.peek(confirming.hash) : std::nullopt;
      if (held && store.serves(*held, world_.wall(other)) && held->meta.stamp < confirming.write)
        fail("Confirmed", other,
             "it serves a value that a confirmed write of " + world_.name(node) + " replaced");
    }
  }
}

void CallUsers::check_end() {
  for (NodeId node = 0; node < world_.size(); ++node) {
    for (const auto& [key, is_promised] : limits_) {
      const crdt::BlockRef limit = world_.store(node).get_unused(key, world_.wall(node));
      if (is_promised && limit && Ms{limit->ttl_ms()} >= world_.spec(node).store.max_ttl)
        fail("First TTL", node, key + " never expires");
    }
  }
  if (atomic_calls_ == 0) fail("Atomic", 0, "no call was checked");
}

}  // namespace geolru::sim
