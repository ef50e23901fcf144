// gossip/window.cpp – messages that found no room are sent as soon as there is some, once and as things are then. Serialised.
#include <utility>

#include "gossip/engine_state.hpp"

namespace geolru::gossip {

void Engine::State::on_sent(Now now, Link& link, std::size_t bytes) {
  outbox.taken(link, bytes);
  if (link.waits || !link.pieces_owed.empty()) go_on(now, link);
  // Each link that waits now gets one turn.
  for (std::size_t left = outbox.turns(); left > 0; --left) {
    const auto next = outbox.take_turn();
    if (!next) return;
    Link* const other = links.find(*next);
    if (other == nullptr) continue;
    other->has_turn = false;
    go_on(now, *other);
  }
}

void Engine::State::go_on(Now now, Link& link) {
  if (!link.is_established()) return;
  link.waits = false;
  pay_owed(now, link);
  transfers.give_pieces(now, link);
  transfers.go_on(now, link);
  sender.pump(now, link);
}

void Engine::State::pay_owed(Now now, Link& link) {
  if (!link.owed.any() || !outbox.has_room(link, Say::control)) return;
  // Whatever finds no room again is owed again.
  Owed owed = std::exchange(link.owed, {});
  if (owed.refused) send_refused(link, *owed.refused);
  // A stream that ended and begins anew has not stopped.
  if (owed.stopped && !owed.walk) sender.send_stopped(now, link);
  if (owed.asked) asker.ask_again(now, link);
  if (owed.report) digests.send_note(link, Ask::report);
  if (owed.digest) digests.send(now, link, Ask::nothing);
  if (owed.receipt) send_receipt(link);
  if (owed.close) answer_close(now, link);
  for (const crdt::KeyHash hash : owed.ended_loads) rights.tell_owed_end(now, hash, link);
  if (owed.members) roster.send_members(now, link);
  if (owed.walk)
    sender.start_catch_up(now, link, owed.walk->resync_up_to, owed.walk->by_anti_entropy, owed.walk->from);
}

}  // namespace geolru::gossip
