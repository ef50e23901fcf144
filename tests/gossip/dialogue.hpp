// tests/gossip/dialogue.hpp – one node, and a peer for which the test speaks message by message. Serialised.
#pragma once

#include "tests/gossip/helpers.hpp"

namespace geolru::gossip {

struct Dialogue {
  static constexpr Origin third{5}, theirs{77};  ///< A node that is not linked, and the peer.

  Wires wires;
  Wires::Node& node;
  Wires::Stranger& peer;

  explicit Dialogue(const Setup& setup = {})
      : node{wires.add(setup)}, peer{greet(hello_of(wires, node, theirs))} {
    wires.run(1s);
    peer.heard.clear();
  }

  /// Links one more peer.
  Wires::Stranger& greet(const Hello& hello) {
    Wires::Stranger& stranger = wires.stranger(node);
    wires.say(stranger, hello);
    return stranger;
  }
  void say(const Message& message) { wires.say(peer, message); }
  [[nodiscard]] Hlc now(Ms ahead = 0ms) const { return Hlc::at(wires.wall(node) + ahead); }

  /// The peer catches the node up, with no records. Its stream 1 is then live.
  void catch_node_up(const Stamps& watermarks = {}) {
    say(Digest{.role = Role::member});
    say(Digest{.role = Role::member, .begins = 1, .requests = 1});
    say(Heartbeat{.stream = 1, .complete = true, .watermarks = watermarks});
    peer.heard.clear();
  }

  /// The messages of one kind that the peer has heard.
  template <typename Kind>
  [[nodiscard]] std::vector<Kind> told() const {
    std::vector<Kind> all;
    for (const Frame& frame : peer.heard) {
      const Received message = decoded(frame);
      if (const auto* one = std::get_if<Kind>(&message)) all.push_back(*one);
    }
    return all;
  }
  /// The highest close of an origin that the peer has heard.
  [[nodiscard]] Hlc told_closed(Origin origin) const {
    Hlc highest;
    for (const Heartbeat& close : told<Heartbeat>())
      highest = std::max(highest, crdt::find_stamp(close.watermarks, origin));
    return highest;
  }
};

}  // namespace geolru::gossip
