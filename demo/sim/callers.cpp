#include "demo/sim/callers.hpp"

#include <utility>

#include "demo/sim/checker.hpp"

namespace geolru::sim {

Callers::Callers(World& world, std::uint64_t seed, std::string check)
    : world_{world}, seed_{seed}, check_{std::move(check)} {
  world_.watch(*this);
}

void Callers::fail(const std::string& rule, NodeId node, const std::string& what) const {
  throw Violation(rule, "violated: " + rule + "\n  at " + std::to_string(world_.now().count()) +
                            " us of the check of " + check_ + ", node " + world_.name(node) + "\n  " + what +
                            "\n  replay: geolru-sim --seed " + std::to_string(seed_));
}

bool Callers::may_call(NodeId node) {
  return world_.up(node) && !world_.paused(node) && !world_.leaving(node) &&
         !world_.spec(node).is_protocol_5 && world_.engine(node).is_ready(world_.now_at(node));
}

void Callers::call(NodeId node, const crdt::Operation& operation, const gossip::CallTerms& terms, Then then,
                   gossip::CallId id) {
  call(node, {.id = id, .operation = operation, .terms = terms}, std::move(then));
}

void Callers::call(NodeId node, const gossip::CallRequest& request, Then then, const gossip::Errand& errand) {
  gossip::CallRequest numbered = request;
  if (numbered.id == gossip::CallId{}) numbered.id = next_id();
  calls_[numbered.id] = std::move(then);
  open_[static_cast<std::uint64_t>(numbered.id)] = node;
  std::optional<gossip::Decision> decision;
  world_.act(node, [&](gossip::Engine& engine, gossip::Now now) {
    if (!is<gossip::errand::Decide>(errand)) return engine.delegate(now, numbered, errand);
    decision = engine.decide(now, numbered);
  });
  if (decision) decided(node, *decision);
}

void Callers::confirm(NodeId node, const Stamp& write, std::function<void(bool)> then) {
  const gossip::CallId id{++last_id_};
  confirmations_[id] = std::move(then);
  open_[last_id_] = node;
  std::optional<bool> result;
  world_.act(node, [&](gossip::Engine& engine, gossip::Now now) { result = engine.wait(now, id, {write}); });
  if (result) decided(node, gossip::Confirmed{id, *result});
}

void Callers::fetch(NodeId node, const std::string& key, gossip::Reach reach,
                    std::function<void(const crdt::BlockRef&)> then) {
  if (const crdt::BlockRef hit = world_.store(node).get(key, world_.wall(node))) return then(hit);
  const gossip::FetchRequest request{
      .hash = world_.hash(key), .id = gossip::FetchId{++last_id_}, .reach = reach};
  fetches_[request.id] = std::move(then);
  open_[last_id_] = node;
  world_.act(node, [&](gossip::Engine& engine, gossip::Now now) { engine.fetch(now, {&request, 1}); });
}

void Callers::touch(NodeId node, const std::string& key, Ms ttl) {
  const crdt::Operation operation{.key = key, .action = crdt::Operation::Action::expire, .ttl = ttl};
  static_cast<void>(
      world_.store(node).execute(operation, {.lacks_nothing = true, .slack = Ms{0}}, world_.wall(node)));
  world_.act(node, [](gossip::Engine& engine, gossip::Now now) { engine.wake(now); });
}

void Callers::abandon(NodeId node) {
  std::erase_if(open_, [&](const auto& each) {
    if (each.second != node) return false;
    calls_.erase(gossip::CallId{each.first});
    confirmations_.erase(gossip::CallId{each.first});
    fetches_.erase(gossip::FetchId{each.first});
    return true;
  });
}

void Callers::decided(NodeId node, const gossip::Output& output) {
  if (const auto* decision = std::get_if<gossip::Decision>(&output)) {
    auto call = calls_.extract(decision->id);
    if (call.empty()) fail("Once", node, "a call ended twice");
    open_.erase(static_cast<std::uint64_t>(decision->id));
    world_.events().after(Us{0}, [then = std::move(call.mapped()), result = *decision] { then(result); });
  } else if (const auto* confirmed = std::get_if<gossip::Confirmed>(&output)) {
    open_.erase(static_cast<std::uint64_t>(confirmed->id));
    confirmations_.extract(confirmed->id).mapped()(confirmed->is_everywhere);
  } else if (const auto* ended = std::get_if<gossip::FetchEnded>(&output)) {
    if (ended->id == gossip::FetchId{}) return;  // World::fetch() has begun it.
    open_.erase(static_cast<std::uint64_t>(ended->id));
    const bool is_served =
        world_.spec(node).follows || world_.store(node).serves(ended->record, world_.wall(node));
    fetches_.extract(ended->id).mapped()(is_served ? ended->record.block : crdt::BlockRef{});
  }
}

}  // namespace geolru::sim
