// demo/sim/world/world_drive.cpp – how a World drives its engines: inputs in, outputs carried out, timers.
#include <algorithm>

#include "demo/sim/world/messages.hpp"
#include "demo/sim/world/world.hpp"
#include "gossip/follower_engine.hpp"
#include "gossip/member_engine.hpp"

namespace geolru::sim {

namespace {

constexpr std::size_t slots_per_sweep = 256;

}  // namespace

std::optional<std::uint32_t> World::incarnation(NodeId id) const {
  if (!up(id)) return std::nullopt;
  return nodes_[id]->incarnation;
}

std::optional<NodeId> World::find(const Address& address) {
  if (address == balancer_address) {
    std::vector<NodeId> behind;
    for (const NodeId id : members_up_) {
      if (spec(id).dialable) behind.push_back(id);
    }
    if (behind.empty()) return std::nullopt;
    return behind[random_.below(behind.size())];
  }
  for (NodeId id = 0; id < size(); ++id) {
    if (nodes_[id]->spec.dialable && nodes_[id]->spec.address == address) return id;
  }
  return std::nullopt;
}

LinkId World::accept(NodeId id, NodeId from) {
  const std::string& address = nodes_[from]->spec.address;
  const Address remote = address.substr(0, address.rfind(':')) + ":50000";
  return as_member(engine(id)).accepted(now_at(id), remote);
}

void World::connected(NodeId id, LinkId link) {
  nodes_[id]->engine->connected(now_at(id), link);
  drain(id);
}

void World::disconnected(NodeId id, LinkId link, const std::string& reason) {
  nodes_[id]->engine->disconnected(now_at(id), link, reason);
  drain(id);
}

void World::heard(NodeId id, LinkId link) {
  if (const auto from = network_.peer(id, link)) {
    for (Watcher* w : watchers_of(id, *from)) w->heard(id, *from);
  }
  nodes_[id]->engine->heard(now_at(id), link);
  if (follows(id) && nodes_[id]->engine->has_output()) drain(id);
}

void World::receive(NodeId id, NodeId from, LinkId link, const Frame& frame) {
  Node& node = *nodes_[id];
  const auto payload = payload_of(frame);
  std::optional<gossip::Decoded> decoded;
  const bool is_read = std::ranges::any_of(watchers_, [](const Watcher* w) { return w->reads_all(); });
  if (is_read || follows(id) || follows(from) || gossip::carries_registers(payload))
    decoded = gossip::decode(payload, {hash_seed_});
  const auto* received = decoded ? std::get_if<gossip::Received>(&*decoded) : nullptr;
  const bool has_records = received && std::holds_alternative<gossip::ReceivedRecords>(*received);
  if (records_lost_ != 0 && has_records && random_.chance(records_lost_)) return;
  is_on_second_link_ = follows(id) && as_follower(*node.engine).second_link() == link;
  const bool is_held =
      follows(from) && received && as_member(*node.engine).holds_back(now_at(id), link, *received);
  if (!is_held) {
    for (Watcher* w : watchers_of(id, from)) w->delivering(id, from, received, frame);
  }
  node.engine->receive(now_at(id), link, payload);
  drain(id);
}

/// A follower's message that has waited for the end of a doubt counts as delivered when it is executed.
void World::release_held(NodeId id, LinkId link, std::span<const std::byte> payload) {
  drain(id);
  auto bytes = std::make_shared<std::vector<std::byte>>(crdt::limits::frame_header_bytes);
  bytes->append_range(payload);
  const Frame frame = std::move(bytes);
  const auto message = message_in(frame, {hash_seed_});
  const NodeId from = network_.peer(id, link).value();
  is_on_second_link_ = false;
  for (Watcher* w : watchers_of(id, from)) w->delivering(id, from, &message.value(), frame);
}

void World::sent(NodeId id, LinkId link, std::size_t bytes) {
  nodes_[id]->engine->sent(now_at(id), link, bytes);
  if (nodes_[id]->engine->has_output()) drain(id);
}

void World::drain(NodeId id) {
  Node& node = *nodes_[id];
  while (auto output = node.engine->poll()) carry_out(id, *output);
  for (Watcher* w : watchers_of(id)) w->stepped(id);
  // A deadline that is past, or has no time before it, is due at once.
  const auto deadline = node.engine->deadline().time_since_epoch();
  constexpr Ms far = std::chrono::hours{24 * 365};
  if (deadline < far) schedule_wake(id, Us{deadline} + frozen_for(id));
}

void World::carry_out(NodeId id, gossip::Output& output) {
  for (Watcher* w : watchers_of(id)) w->decided(id, output);
  if (const auto* message = std::get_if<gossip::Send>(&output)) return send(id, *message);
  if (const auto* wish = std::get_if<gossip::Dial>(&output))
    return network_.dial(id, wish->link, wish->address);
  if (const auto* wish = std::get_if<gossip::Disconnect>(&output)) return network_.disconnect(id, wish->link);
  if (const auto* wish = std::get_if<gossip::Resolve>(&output)) return resolve(id, wish->name);
  process(id).on_output(output);
}

void World::act(NodeId id, const std::function<void(gossip::Engine&, gossip::Now)>& input) {
  input(engine(id), now_at(id));
  drain(id);
}

void World::send(NodeId id, const gossip::Send& message) {
  if (const auto to = network_.peer(id, message.link)) {
    for (Watcher* w : watchers_of(id, *to)) w->sending(id, *to, message.frame);
  }
  network_.send(id, message.link, message.frame);
}

void World::resolve(NodeId id, const std::string& seed) {
  std::vector<Address> found;
  const bool fails = random_.chance(options_.resolve_fails);
  const std::string host = seed.substr(0, seed.rfind(':'));
  for (const auto& node : nodes_) {
    const bool named = host == "all" || host == node->spec.region || host == node->spec.name ||
                       seed == node->spec.address || seed == node->spec.advertise;
    if (named && node->spec.dialable && !fails) found.push_back(node->spec.address);
  }
  const Us delay{random_.between(1'000, 30'000)};
  if (seed == balancer_address && !fails) found = {seed};
  while_up(id, delay, [this, id, seed, found = std::move(found)] {
    nodes_[id]->engine->resolved(now_at(id), seed, found, found.empty() ? "no such name" : "");
    drain(id);
  });
}

void World::schedule_wake(NodeId id, Us when) {
  Node& node = *nodes_[id];
  // A driver's wake-up takes a moment; without one, a deadline that stands still would stop time.
  when = std::max(when, now() + Us{1});
  if (options_.wake_lateness.count() > 0) {
    when += Us{
        static_cast<std::int64_t>(random_.below(static_cast<std::uint64_t>(options_.wake_lateness.count())))};
  }
  if (node.wake_at <= when) return;
  node.wake_at = when;
  while_up(id, when - now(), [this, id] { wake(id); });
}

void World::keep_up(NodeId id) {
  Node& node = *nodes_[id];
  if (!paused(id)) {
    check_clock(id);
    if (node.engine->has_output()) drain(id);
    node.process->store.sweep(slots_per_sweep, wall(id));
    node.process->store.sweep_erased_tags();
    update_members_file(id);
    for (Watcher* w : watchers_of(id)) w->stepped(id);
  }
  // A pause of days would otherwise take millions of events.
  const Us asleep_for = node.paused_until - now();
  while_up(id, asleep_for > 1h ? asleep_for : options_.sweep_every, [this, id] { keep_up(id); });
}

void World::wake(NodeId id) {
  Node& node = *nodes_[id];
  if (node.wake_at > now()) return;  // an earlier wake-up took this one's place
  if (ready_at(id) > now()) {
    node.wake_at = ready_at(id);
    return while_up(id, node.wake_at - now(), [this, id] { wake(id); });
  }
  node.wake_at = Us::max();
  check_clock(id);
  node.engine->wake(now_at(id));
  drain(id);
}

}  // namespace geolru::sim
