#include "gossip/replication/watermark_requests.hpp"

#include <utility>

namespace geolru::gossip {

void WatermarkRequests::request(const Stamp& write) {
  Link* const writer = links_.with(write.origin);
  if (writer != nullptr && writer->roles.peer_role() != Role::none) return send(*writer, write);
  // A neighbour's heartbeats name the origins that it relays.
  for (const auto& [origin, link] : links_.established()) {
    if (link->is_near() && !crdt::find_stamp(link->progress.streamed(), write.origin).is_zero())
      send(*link, write);
  }
}

void WatermarkRequests::send(Link& link, const Stamp& write) {
  if (link.speaks_receipts() && outbox_.can_send(link, Priority::control))
    outbox_.send(link, WatermarkRequest{write});
}

void WatermarkRequests::on_request(Now now, Link& link, const WatermarkRequest& request) {
  const auto& [hlc, origin] = request.write;
  if (origin == store_.self()) return answer(link);
  Link* const writer = links_.with(origin);
  if (!link.is_near() || writer == nullptr || !writer->relays()) return;
  if (hlc <= writer->streams.peer_watermark()) return answer(link);
  forward(now, link, *writer, hlc);
}

void WatermarkRequests::forward(Now now, const Link& from, Link& writer, Hlc write) {
  const Forwarded fresh{.answered = writer.streams.peer_watermark()};
  Forwarded& forwarded = forwarded_.try_emplace(writer.peer().origin, fresh).first->second;
  forwarded.waiting.insert(from.id);
  if (write <= forwarded.up_to) return;
  forwarded.up_to = write;
  forwarded.at = now.steady;
  send(writer, {write, writer.peer().origin});
}

void WatermarkRequests::answer(Link& link) {
  sender_.request_watermark(link);
  is_round_due_ = true;
}

void WatermarkRequests::on_peer_leaving(Now now, const Link& link) {
  if (!link.relays()) return;
  for (const auto& [origin, neighbour] : links_.established()) {
    if (neighbour->is_near() && neighbour != &link) answer(*neighbour);
  }
  answer_due(now);
}

void WatermarkRequests::answer_due(Now now) {
  for (auto it = forwarded_.begin(); it != forwarded_.end();) {
    Forwarded& forwarded = it->second;
    const Link* const writer = links_.with(it->first);
    if (writer != nullptr && writer->streams.peer_watermark() != forwarded.answered) {
      forwarded.answered = writer->streams.peer_watermark();
      for (const LinkId id : forwarded.waiting) {
        if (Link* const neighbour = links_.find(id)) answer(*neighbour);
      }
    }
    // Requests also time out, because a caller may pass a bogus stamp that the watermark never reaches.
    const bool is_over = writer == nullptr || writer->streams.peer_watermark() >= forwarded.up_to ||
                         now.steady - forwarded.at >= writer->clock.round_trip() + timing::round_interval;
    it = is_over ? forwarded_.erase(it) : std::next(it);
  }
  if (!std::exchange(is_round_due_, false)) return;
  sender_.begin_round(now, false);
  sender_.pump_all(now);
}

}  // namespace geolru::gossip
