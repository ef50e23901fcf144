// demo/sim/world/network.cpp – see network.hpp.
#include "demo/sim/world/network.hpp"

#include <utility>

#include "demo/sim/world/messages.hpp"

namespace geolru::sim {

namespace {

/// How long a first packet that met a cut waits before it is tried again; then the dialler gives up.
constexpr std::array<Us, 4> knock_again{1s, 2s, 4s, 8s};
/// How often a reader hears of a frame that takes long to arrive.
constexpr Us hear_every{1s};
/// Slightly less than the timeout of a link that receives no bytes.
constexpr Us long_frame{9s};
/// Maximum number of bytes that a line carries for one connection before it serves the next.
constexpr std::size_t turn_bytes = 3'000;

Us time_for(std::size_t bytes, std::size_t bytes_per_s) {
  return bytes_per_s == 0 ? Us{0} : Us{static_cast<std::int64_t>(bytes * 1'000'000 / bytes_per_s)};
}

/// Returns whether the last frame of a link is a goodbye that reports a timeout.
bool reports_timeout(const Frame& last) {
  const auto message = last ? message_in(last, {}) : std::nullopt;
  const auto* goodbye = message ? std::get_if<gossip::Goodbye>(&*message) : nullptr;
  return goodbye && goodbye->reason == gossip::Goodbye::timed_out;
}

/// Returns how far a message may exceed a full window, because a caller waits for it.
std::size_t allowance_of(const Frame& frame) {
  using namespace gossip;
  const auto message = message_in(frame, {});
  if (!message) return 0;
  if (std::holds_alternative<Fetch>(*message)) return crdt::limits::link_request_bytes;
  const bool is_of_call = is_one_of<ReceivedDecideRequest, ReceivedDecideAnswer, Confirmation>(*message);
  return is_of_call ? crdt::limits::link_request_bytes / 2 : 0;
}

}  // namespace

Network::Network(EventQueue& events, Hosts& hosts, NetworkOptions options, std::uint64_t seed)
    : events_{events}, hosts_{hosts}, options_{std::move(options)}, random_{seed} {}

void Network::add_node(std::size_t region) {
  region_.push_back(region);
  read_rate_.push_back(0);
  intake_.push_back(0);
  links_.emplace_back();
}

std::optional<NodeId> Network::peer(NodeId from, LinkId link) const {
  if (!links_[from].contains(link)) return std::nullopt;
  const auto [id, side] = links_[from].at(link);
  return connections_[id]->ends[1 - side].node;
}

Us Network::delay(NodeId from, NodeId to) {
  const Us base = options_.one_way[region_[from]][region_[to]];
  const auto jitter = static_cast<std::uint64_t>(base.count()) * options_.jitter_per_mille / 1000;
  const auto lag = lag_.find({from, to});
  return base + Us{static_cast<std::int64_t>(random_.below(jitter + 1))} +
         (lag == lag_.end() ? Us{0} : lag->second);
}

void Network::dial(NodeId from, LinkId link, const Address& to) {
  const auto id = static_cast<ConnectionId>(connections_.size());
  auto connection = std::make_unique<Connection>();
  connection->ends[0] = {from, hosts_.incarnation(from).value(), link, true};
  connections_.push_back(std::move(connection));
  links_[from][link] = {id, 0};
  knock(id, to, 0);
}

void Network::knock(ConnectionId id, Address to, unsigned attempt) {
  Connection* connection = connections_[id].get();
  if (!connection || !alive(connection->ends[0])) return;
  const NodeId from = connection->ends[0].node;
  const auto target = hosts_.find(to);
  if (target && (is_cut(from, *target) || is_cut(*target, from))) {
    if (attempt == knock_again.size()) return tell_gone(id, 0, "timed out");
    const Us pause = knock_again[attempt];
    events_.after(pause, [this, id, to = std::move(to), attempt] { knock(id, to, attempt + 1); });
    return;
  }
  if (!target || !hosts_.incarnation(*target)) {
    const Us back = target ? delay(from, *target) * 2 : Us{1'000};
    events_.after(back, [this, id] { tell_gone(id, 0, "connection refused"); });
    return;
  }
  events_.after(delay(from, *target), [this, id, at = *target] { welcome(id, at); });
}

void Network::welcome(ConnectionId id, NodeId at) {
  Connection* connection = connections_[id].get();
  if (!connection || !alive(connection->ends[0])) return;
  if (!hosts_.incarnation(at)) return tell_gone(id, 0, "connection refused");
  if (hosts_.ready_at(at) > events_.now()) {
    events_.at(hosts_.ready_at(at), [this, id, at] { welcome(id, at); });
    return;
  }
  const LinkId link = hosts_.accept(at, connection->ends[0].node);
  connection->ends[1] = {at, hosts_.incarnation(at).value(), link, true};
  links_[at][link] = {id, 1};
  // The accepting side's words must not overtake the news that the connection stands.
  const Us stands = events_.now() + delay(at, connection->ends[0].node);
  connection->pipes[1].last_due = stands;
  events_.at(stands, [this, id] {
    Connection* standing = connections_[id].get();
    if (standing && alive(standing->ends[0]))
      hosts_.connected(standing->ends[0].node, standing->ends[0].link);
  });
  hosts_.drain(at);
}

void Network::send(NodeId from, LinkId link, const Frame& frame) {
  if (!links_[from].contains(link)) return;
  const auto [id, side] = links_[from].at(link);
  Pipe& pipe = connections_[id]->pipes[side];
  constexpr std::size_t window = crdt::limits::link_window_bytes;
  if (pipe.unsent < window) {
    pipe.overfill = 0;
  } else if (pipe.unsent >= window + allowance_of(frame)) {
    pipe.overfill += frame->size();
  }
  pipe.unsent += frame->size();
  unsent_max_ = std::max(unsent_max_, pipe.unsent);
  overfill_max_ = std::max(overfill_max_, pipe.overfill);
  frame_max_ = std::max(frame_max_, frame->size());
  pipe.items.push_back({frame, {}});
  pump(id, side);
}

void Network::disconnect(NodeId from, LinkId link) {
  if (!links_[from].contains(link)) return;
  const auto [id, side] = links_[from].at(link);
  const Pipe& inbound = connections_[id]->pipes[1 - side];
  auto& outbound = connections_[id]->pipes[side].items;
  const Us now = events_.now();
  if (inbound.departed > 0 && now - inbound.items.front().begins >= long_frame &&
      now - inbound.told_at <= 2 * hear_every && !outbound.empty() && reports_timeout(outbound.back().frame))
    ++false_timeouts_;
  outbound.push_back({});
  pump(id, side);
  close_end(id, side);
}

void Network::pump(ConnectionId id, unsigned side) {
  Connection& connection = *connections_[id];
  if (connection.ends[1].incarnation == 0 && !connection.ends[1].open) return;  // not yet accepted
  Pipe& pipe = connection.pipes[side];
  const NodeId from = connection.ends[side].node;
  const NodeId to = connection.ends[1 - side].node;
  const bool has_line = options_.line_bytes_per_s != 0 && region_[from] != region_[to];
  while (pipe.accepted < pipe.items.size() && pipe.buffered < options_.buffer_bytes) {
    const Frame& frame = pipe.items[pipe.accepted++].frame;
    if (!frame) continue;
    pipe.buffered += frame->size();
    (has_line ? pipe.uncarried : pipe.carried) += frame->size();
    Traffic& traffic = traffic_[{from, to}];
    ++traffic.frames;
    traffic.bytes += frame->size();
    if (pipe.taken == 0) events_.after(Us{0}, [this, id, side] { took(id, side); });
    pipe.taken += static_cast<std::uint32_t>(frame->size());
  }
  for (; pipe.departed < pipe.accepted; ++pipe.departed) {
    Item& item = pipe.items[pipe.departed];
    const std::size_t bytes = item.frame ? item.frame->size() : 0;
    if (bytes > pipe.carried) break;
    pipe.carried -= bytes;
    item.begins = std::max(pipe.last_due, events_.now() + delay(from, to));
    item.due = item.begins + time_for(bytes, intake_[to] != 0 ? intake_[to] : options_.bytes_per_s);
    pipe.last_due = item.due;
  }
  if (!pipe.arrival && pipe.departed > 0) schedule_arrival(id, side, pipe.items.front().due);
  if (pipe.uncarried == 0 || is_cut(from, to) || std::exchange(pipe.has_turn, true)) return;
  Line& line = lines_[{region_[from], region_[to]}];
  line.turns.emplace_back(id, side);
  if (line.turns.size() == 1) begin_turn(line);
}

void Network::begin_turn(Line& line) {
  const auto [id, side] = line.turns.front();
  const std::size_t bytes =
      connections_[id] ? std::min(connections_[id]->pipes[side].uncarried, turn_bytes) : 0;
  events_.after(time_for(bytes, line.bytes_per_s.value_or(options_.line_bytes_per_s)), [this, &line, bytes] {
    end_turn(line.turns.front().first, line.turns.front().second, bytes);
    line.turns.pop_front();
    if (!line.turns.empty()) begin_turn(line);
  });
}

void Network::end_turn(ConnectionId id, unsigned side, std::size_t bytes) {
  if (!connections_[id]) return;
  Pipe& pipe = connections_[id]->pipes[side];
  pipe.has_turn = false;
  pipe.uncarried -= bytes;
  pipe.carried += bytes;
  pump(id, side);
  // The reader hears of a frame that takes several turns.
  const End reader = connections_[id]->ends[1 - side];
  if (pipe.departed == 0 && alive(reader) && hosts_.ready_at(reader.node) <= events_.now())
    hosts_.heard(reader.node, reader.link);
}

void Network::took(ConnectionId id, unsigned side) {
  Connection* connection = connections_[id].get();
  if (!connection) return;
  const End& end = connection->ends[side];
  const std::size_t bytes = std::exchange(connection->pipes[side].taken, 0);
  connection->pipes[side].unsent -= bytes;
  if (!alive(end)) return;
  hosts_.sent(end.node, end.link, bytes);
}

void Network::schedule_arrival(ConnectionId id, unsigned side, Us when) {
  Pipe& pipe = connections_[id]->pipes[side];
  when = std::max(when, events_.now());
  pipe.arrival = when;
  events_.at(when, [this, id, side] { arrive(id, side); });
  // A frame that takes long is heard of meanwhile, as bytes of a TCP connection are.
  const Us first = std::max(events_.now(), pipe.items.front().begins) + hear_every;
  if (first < when) events_.at(first, [this, id, side] { hear(id, side); });
}

void Network::hear(ConnectionId id, unsigned side) {
  Connection* connection = connections_[id].get();
  if (!connection) return;
  const Pipe& pipe = connection->pipes[side];
  const Us now = events_.now();
  if (!pipe.arrival || *pipe.arrival <= now || now < pipe.items.front().begins + hear_every) return;
  if (now < pipe.heard_at + hear_every) return;  // after another arrival was scheduled: that one's turn
  connection->pipes[side].heard_at = now;
  events_.at(now + hear_every, [this, id, side] { hear(id, side); });
  const End reader = connection->ends[1 - side];
  const bool is_there = alive(reader) && hosts_.ready_at(reader.node) <= now;
  if (!is_there || is_cut(connection->ends[side].node, reader.node)) return;
  connection->pipes[side].told_at = now;
  hosts_.heard(reader.node, reader.link);
}

void Network::arrive(ConnectionId id, unsigned side) {
  Connection* connection = connections_[id].get();
  if (!connection) return;
  Pipe& pipe = connection->pipes[side];
  if (pipe.arrival != events_.now()) return;  // The arrival was rescheduled.
  pipe.arrival.reset();
  const NodeId from = connection->ends[side].node;
  const End& reader = connection->ends[1 - side];
  if (is_cut(from, reader.node)) return;  // heal() resumes the delivery.
  const Us ready =
      hosts_.incarnation(reader.node) == reader.incarnation ? hosts_.ready_at(reader.node) : events_.now();
  if (ready > events_.now()) return schedule_arrival(id, side, ready);

  const Item item = std::move(pipe.items.front());
  pipe.items.pop_front();
  --pipe.accepted;
  --pipe.departed;
  const std::size_t bytes = item.frame ? item.frame->size() : 0;
  pipe.buffered -= bytes;
  if (pipe.departed > 0) {
    const Us read = events_.now() + time_for(bytes, read_rate_[reader.node]);
    schedule_arrival(id, side, std::max(pipe.items.front().due, read));
  }
  deliver(id, side, item);
  if (!connections_[id]) return;
  const std::size_t delivered = connections_[id]->pipes[side].delivered += bytes;
  if (link_bytes_ != 0 && delivered >= link_bytes_) return reset(id);
  pump(id, side);
}

void Network::deliver(ConnectionId id, unsigned side, const Item& item) {
  Connection& connection = *connections_[id];
  const NodeId from = connection.ends[side].node;
  const End reader = connection.ends[1 - side];
  if (!alive(reader)) {
    // If the reader's process was replaced, the new process answers with a reset. A machine that is down
    // sends nothing. An end that has disconnected has already sent its end of stream, which must not be
    // overtaken.
    const auto incarnation = hosts_.incarnation(reader.node);
    if (item.frame && incarnation && incarnation != reader.incarnation)
      tell_gone(id, side, "connection reset", delay(reader.node, from));
    return;
  }
  if (!item.frame) {
    close_end(id, 1 - side);
    hosts_.disconnected(reader.node, reader.link, "closed by the peer");
    return;
  }
  ++frames_delivered_;
  hosts_.receive(reader.node, from, reader.link, item.frame);
}

void Network::tell_gone(ConnectionId id, unsigned side, const std::string& reason, Us after) {
  Connection* connection = connections_[id].get();
  if (!connection) return;
  const End end = connection->ends[side];
  if (!alive(end)) return;
  if (const Us ready = std::max(events_.now() + after, hosts_.ready_at(end.node)); ready > events_.now()) {
    events_.at(ready, [this, id, side, reason] { tell_gone(id, side, reason); });
    return;
  }
  close_end(id, side);
  hosts_.disconnected(end.node, end.link, reason);
}

void Network::close_end(ConnectionId id, unsigned side) {
  Connection& connection = *connections_[id];
  End& end = connection.ends[side];
  links_[end.node].erase(end.link);
  end.open = false;
  if (!alive(connection.ends[1 - side])) connections_[id].reset();
}

void Network::heal(NodeId from, NodeId to) {
  if (cut_.erase({from, to}) == 0) return;
  for (ConnectionId id = 0; id < connections_.size(); ++id) {
    if (!connections_[id]) continue;
    for (unsigned side : {0u, 1u}) {
      const Connection& connection = *connections_[id];
      if (connection.ends[side].node != from || connection.ends[1 - side].node != to) continue;
      const Pipe& pipe = connection.pipes[side];
      if (!pipe.arrival && pipe.departed > 0) schedule_arrival(id, side, events_.now() + delay(from, to));
      if (pipe.uncarried != 0) pump(id, side);
    }
  }
}

Us Network::set_rate(std::size_t bytes_per_s) {
  options_.bytes_per_s = bytes_per_s;
  Us last = events_.now();
  for (const auto& connection : connections_) {
    if (connection) last = std::max({last, connection->pipes[0].last_due, connection->pipes[1].last_due});
  }
  return last - events_.now();
}

void Network::set_read_rate(NodeId node, std::size_t bytes_per_s) {
  read_rate_[node] = bytes_per_s;
  // Frames that wait for their reader go by the new rate from here on.
  for (ConnectionId id = 0; id < connections_.size(); ++id) {
    for (unsigned side : {0u, 1u}) {
      const Connection* connection = connections_[id].get();
      if (!connection || connection->ends[1 - side].node != node) continue;
      const Pipe& pipe = connection->pipes[side];
      if (!pipe.arrival || is_cut(connection->ends[side].node, node)) continue;
      const Us soonest = std::max(pipe.items.front().due, events_.now());
      if (*pipe.arrival > soonest && bytes_per_s == 0) schedule_arrival(id, side, soonest);
    }
  }
}

void Network::heal_all() {
  lag_.clear();
  while (!cut_.empty()) heal(cut_.begin()->first, cut_.begin()->second);
}

void Network::reset_one(std::uint64_t n) {
  std::vector<ConnectionId> open;
  for (ConnectionId id = 0; id < connections_.size(); ++id) {
    if (connections_[id] && alive(connections_[id]->ends[0]) && alive(connections_[id]->ends[1]))
      open.push_back(id);
  }
  if (!open.empty()) reset(open[n % open.size()]);
}

Us Network::reset_between(NodeId first, NodeId second) {
  const Us later = delay(first, second);
  for (const auto& [link, end] : std::map{links_[first]}) {
    if (peer(first, link) != second) continue;
    tell_gone(end.id, 1U - end.side, "connection reset", later);
    tell_gone(end.id, end.side, "connection reset");
  }
  return events_.now() + later;
}

void Network::reset(ConnectionId id) {
  tell_gone(id, 0, "connection reset");
  tell_gone(id, 1, "connection reset");
}

void Network::host_gone(NodeId node, bool peers_learn) {
  links_[node].clear();
  for (ConnectionId id = 0; id < connections_.size(); ++id) {
    for (unsigned side : {0u, 1u}) {
      Connection* connection = connections_[id].get();
      if (!connection || !connection->ends[side].open || connection->ends[side].node != node) continue;
      connection->ends[side].open = false;
      const NodeId peer = connection->ends[1 - side].node;
      if (!alive(connection->ends[1 - side])) {
        connections_[id].reset();
      } else if (peers_learn && !is_cut(node, peer)) {
        tell_gone(id, 1 - side, "connection reset", delay(node, peer));
      }
    }
  }
}

}  // namespace geolru::sim
