// demo/sim/checkers/mute_checker.cpp – see mute_checker.hpp.
#include "demo/sim/checkers/mute_checker.hpp"

#include <format>

#include "demo/sim/world/messages.hpp"

namespace geolru::sim {

void MuteChecker::sending(NodeId from, NodeId to, const Frame& frame) {
  // Most messages are none, and decoding them all takes long.
  if (frame->size() > frame_bytes_max || asks_of(from) == asks_[from]) return;
  const auto received = message_in(frame, {});
  if (!received || !std::holds_alternative<gossip::Fetch>(*received)) return;
  const auto [it, is_first] = unanswered_.try_emplace({from, to}, Unanswered{.since = world_.now()});
  Unanswered& asked = it->second;
  if (is_first || world_.now() - asked.since <= due_after) return;
  if (asked.late != 0 && world_.now() - asked.counted_at <= mute_after) return;
  asked.counted_at = world_.now();
  if (++asked.late <= late_max) return;
  checker_.fail("Mute: a peer that does not answer is asked again", from,
                std::format("node {} has said nothing for {} ms since it was asked", world_.name(to),
                            (world_.now() - asked.since).count() / 1'000));
}

void MuteChecker::started(NodeId node) {
  asks_[node] = 0;
  std::erase_if(unanswered_,
                [&](const auto& one) { return one.first.first == node || one.first.second == node; });
}

}  // namespace geolru::sim
