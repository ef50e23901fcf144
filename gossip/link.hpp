// gossip/link.hpp – one connection to one peer: where its two streams stand and what the peer told of
// itself. Serialised by the engine.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "crdt/store/walk.hpp"
#include "gossip/engine.hpp"
#include "gossip/held_back.hpp"
#include "gossip/knowledge.hpp"
#include "gossip/origins.hpp"
#include "gossip/receipts.hpp"
#include "gossip/skew.hpp"
#include "gossip/transfer.hpp"

namespace geolru::gossip {

/// Messages that a peer is owed as soon as there is room for them: each once, and as things are then.
struct Owed {
  bool close = false;  // how far it is acknowledged
  bool receipt = false;
  bool members = false;                                                 // all of them
  bool stopped = false, asked = false, report = false, digest = false;  // digests, by what they ask
  std::optional<Refused> refused;
  std::vector<crdt::KeyHash> ended_loads;  // Invariant: limits::claims_max at most.
  struct Walk {
    Hlc resync_up_to;
    bool by_anti_entropy = false;
    Mark from;
  };
  std::optional<Walk> walk;  // It asked to be caught up.

  [[nodiscard]] bool any() const {
    return close || receipt || members || stopped || asked || report || digest || refused || walk ||
           !ended_loads.empty();
  }
};

/// A catch-up as the node that is caught up knows it. It may go on over another link with the same sender.
struct CatchUp {
  std::uint32_t stream = 0;
  bool resync = false;
  bool relayed = false;  // Its records were passed on.
  Stamps closes;         // promised when it first began: its end closes them
  Stamps first_floors;   // the sender's then: the end of a resync closes them, too,
  Stamps floors;         // and takes over those of each time that it went on
  Mark mark;             // the sender's, of the last records that were all taken
  SteadyMs lost_at{};    // when it last lost a link by which something had come
};

/// Writes of silent origins beyond what is closed, which no close tells the peer of.
struct Tails {
  std::map<Origin, crdt::Tail> sent;    // by the last catch-up, as they were when it began
  SteadyMs ended_at = SteadyMs::max();  // when its end was sent; max(): it is yet to be
  bool are_taken = false;               // The peer has answered since, and refused none.
};

struct Link {
  Link(LinkId its_id, Origins& origins) : id{its_id}, peer_closed{origins} {}
  [[nodiscard]] bool is_established() const { return phase == Phase::established; }
  /// Bytes of it arrived.
  void heard(SteadyMs now) {
    heard_at = now;
    value_asked_at.reset();
  }
  /// It was asked for a value and did not answer in time. It is asked for nothing more before it was heard from: each fetch
  /// would wait for it. (The fetch itself may have ended meanwhile, by another's answer or by a newer write.)
  [[nodiscard]] bool is_mute(SteadyMs now, Ms patience) const {
    return value_asked_at && now - *value_asked_at >= patience;
  }
  /// The peer resyncs, and the end of that waits for its clock: no other catch-up may take its place.
  [[nodiscard]] bool ends_resync() const { return pending && pending->close.resync; }
  /// The peer has answered the last offer, and no resync is about to end. Until that answer its digests and reports know nothing
  /// of what it was sent: on a slow link there would be no end of offers.
  [[nodiscard]] bool takes_offer() const { return !offered_at && !ends_resync(); }
  /// This node passes its stream on inside the region: that of a member of another region, or of a neighbour that nobody can
  /// dial.
  [[nodiscard]] bool relays() const {
    return peer_role == Role::ingress && (!is_near || peer.address.empty());
  }
  /// Such a neighbour is not sent its own writes again, as others are.
  [[nodiscard]] bool relays_neighbour() const { return is_near && relays(); }

  /// Returns true while the peer sends this node a catch-up.
  [[nodiscard]] bool is_catching_up() const { return promised && promised->stream == begun_stream; }
  [[nodiscard]] bool speaks_receipts() const { return peer.version >= protocol_version_of_receipts; }

  // Each group is used by the files that it names. Unless it says more, a field is valid once the link is established.

  // Looked at whenever all links are, and so kept together: engine.cpp, topology.cpp, sender_closes.cpp.
  LinkId id;
  enum class Phase : std::uint8_t { connecting, greeting, established } phase = Phase::connecting;
  bool dialled = false;  // by this node; known from the beginning
  enum class Out : std::uint8_t { idle, walking, live } out = Out::idle;
  enum class In : std::uint8_t { unasked, asked, live } in = In::unasked;
  Role role = Role::none;          // what the peer is to this node
  Role peer_role = Role::none;     // and this node to the peer
  bool is_near = false;            // in the same region
  bool has_room_for_loads = true;  // also for those whose keys others keep
  bool peer_silent = false;        // it streams nothing to anybody
  bool asked_to_relay = false;     // The catch-up that it was asked for is passed on inside this region.
  bool round_due = false;          // A close round waits for the next pass.
  bool answer_due = false;         // The next close asks for acknowledgements at once.

  // Liveness, from the beginning: engine.cpp.
  SteadyMs heard_at{};   // when its last bytes arrived
  SteadyMs framed_at{};  // and its last whole frame
  SteadyMs taken_at{};   // when the network last took bytes, or had none to take

  // The window, from the beginning: outbox.cpp, window.cpp.
  std::size_t unsent = 0;  // handed to the transport, not yet taken by the network
  bool waits = false;      // for room, to say more
  bool has_turn = false;   // It is among those who take turns.
  Owed owed;

  // Closes to the peer: sender_closes.cpp. Needed at all: roles.cpp.
  SteadyMs needed_at{};  // when either streamed to the other
  SteadyMs closed_at{};
  SteadyMs ping_at{};                       // when the last close was sent
  std::uint64_t closed_changes = 0;         // made by the last round that was closed here
  std::optional<SteadyMs> report_asked_at;  // Closes wait for a fresh digest of the peer.
  Hlc acknowledged;                         // How far the peer was told that it is closed here.
  Stamps last_closes;                       // Its last closes: acknowledged with the next close.
  std::uint64_t peer_ping = 0;
  SteadyMs pinged_at{};
  // Of origins relayed here, from where on: closed over only once the peer has closed as far by itself.
  Stamps relayed_from;

  // Refusals by the peer: sender.cpp.
  std::optional<SteadyMs> resume_at;  // The peer refused a stamp: offer it again then.
  unsigned refusals = 0;              // one after another, with nothing acknowledged in between

  // Clocks, of which the peer tells with every close: clock_watch.cpp, receiver.cpp.
  PeerClock clock;
  Ms round_trip{};
  std::optional<SteadyMs> apart_told_at;  // The log was told how far the two clocks are apart.

  // Told by the peer's digests, closes and acknowledgements; and what it was told in digests, so that the next holds only
  // changes: digests.cpp, receiver.cpp.
  StampColumn peer_closed;
  Stamps peer_floors;
  std::uint64_t told_revision = 0;  // of what is known here
  Stamps told_floors;
  // The origins of this side's greeting, until both first digests have passed: while equal to those of the peer's, they
  // are what these name nobody by.
  std::shared_ptr<const KnownOrigins> greeted;
  bool told_digest = false, heard_digest = false;

  // The stream to the peer: sender.cpp. Valid while `out` is walking or live, and after that until what is held back has gone.
  std::uint32_t out_stream = 0;
  crdt::RingCursor cursor;
  std::optional<Stamps> closing;  // Closes the current pass of the live stream.
  HeldBack held;                  // records of this stream that the peer would refuse as yet
  /// A close whose records were sent, but for some that are held back.
  struct Pending {
    Close close;
    HeldBack::Turn turn = 0;  // It waits for the records added before.
  };
  std::optional<Pending> pending;

  // Live changes that overtake a catch-up: sender_early.cpp.
  SteadyMs live_at{};           // When the stream was last live, or not wanted.
  bool sends_early = false;     // `cursor` is drained although the stream is not live.
  bool yields_to_walk = false;  // Early changes took the last free space, so the catch-up gets the next.

  // Receipts.
  CatchUpWindow catch_up_window;
  ReceiptWatch receipt_watch;
  bool receipt_due = false;  // Records arrived since the last receipt was sent.

  // The catch-up that this node gives: sender_walks.cpp. Those of `walk` are valid while `out` is walking.
  std::uint32_t asks_heard = 0;  // to catch the peer up
  crdt::Walk walk;
  Stamps walk_closes;  // Own closed as of before the walk began.
  Hlc walk_resync_up_to;
  bool walk_goes_on = false;  // where an earlier one got to
  Mark walk_mark;             // that was last sent
  bool walk_by_anti_entropy = false;
  // When the end of such a walk was sent, until the peer has answered it; max(): it is yet to be sent.
  std::optional<SteadyMs> offered_at;
  Stamps offered;  // The peer holds all of that once it has answered, unless it refuses a record before.
  Tails tails;

  // The stream from the peer: receiver.cpp. Valid while `in` is asked or live.
  std::uint32_t in_stream = 0;
  std::uint32_t begun_stream = 0;  // the last of which a digest said that it begins; 0: it stopped
  std::uint32_t live_stream = 0;   // The end of whose catch-up counted: only its closes do.
  std::optional<std::uint32_t> refused_stream;
  Hlc own_close;  // The peer's own, as its stream told.

  // The catch-up that this node gets: asker.cpp.
  SteadyMs asked_at{};
  SteadyMs next_ask{};                   // not before
  std::optional<SteadyMs> stopped_at;    // when the peer last stopped a stream
  std::optional<SteadyMs> behind_since;  // This node is behind the peer's floors.
  unsigned resyncs = 0;                  // with it since then
  std::optional<SteadyMs> put_off_at;    // Since then another peer is asked first.
  std::uint32_t asks = 0;                // how often the peer was asked to catch this node up
  std::optional<CatchUp> asked_from;     // The last was to go on with this one.
  std::optional<CatchUp> promised;       // The catch-up under way.

  // Values that the peer is asked for, large ones in pieces, and what it asks for: fetcher.cpp, rights_claimed.cpp, transfers.cpp.
  std::optional<SteadyMs> value_asked_at;   // when it was first asked for one since its last bytes
  std::optional<crdt::KeyHash> gives;       // Of the transfer whose pieces it is asked for.
  bool gives_it = false;                    // A piece of that has come.
  std::deque<crdt::KeyHash> large_waiting;  // It holds these, too.
  std::vector<AskedPiece> pieces_asked;     // in that order, and not yet answered
  PieceWindow piece_window;
  std::vector<PieceAsk> pieces_owed;  // in the order of its asking
  SteadyMs gives_pieces_until{};      // The peer was told of a large value just now, or asked for a piece.

  // Audits: auditor.cpp.
  SteadyMs next_audit_taken{};   // earlier ones are ignored
  SteadyMs mends_until{};        // It was asked for what audits found missing, and has yet to answer.
  bool second_look_due = false;  // The peer was sent an audit, and may answer by one of what differs.
  bool versions_due = false;     // It was sent a second look, and may list what it holds.

  // The peer: handshake.cpp, connector.cpp, roster.cpp. `peer` is valid once it has greeted, the rest from the beginning.
  Hello peer;
  Address remote;
  Address local;       // this end of the socket; empty if the driver has not reported it
  Address dialled_as;  // the seed or member address that was dialled, which may be a name
  Hlc told_member;     // the stamp of this node's own register in the greeting
  std::optional<SteadyMs> members_sent_at;  // all of them
  std::string congestion;                   // as the driver says
  Origin expected = Origin::none;           // whom a dial hopes to find
  bool doubtful = false;                    // a dial to a member who seems to be gone
  SteadyMs opened_at{};
  std::uint64_t bytes_in = 0, bytes_out = 0;
};

}  // namespace geolru::gossip
