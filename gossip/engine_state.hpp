// gossip/engine_state.hpp – the inside of the engine: its parts, and what concerns several of them. Serialised by the engine's
// owner.
// A part knows of those declared before it, and of nothing else. The functions of the State pass inputs on to parts:
// engine.cpp (timers, links that come and go), window.cpp (messages that wait for room), handshake.cpp, receiver.cpp, roles.cpp
// (who streams to whom), logging.cpp and views.cpp.
#pragma once

#include "gossip/asker.hpp"
#include "gossip/auditor.hpp"
#include "gossip/backlog.hpp"
#include "gossip/connector.hpp"
#include "gossip/departure.hpp"
#include "gossip/engine.hpp"
#include "gossip/fetcher.hpp"
#include "gossip/health.hpp"
#include "gossip/refusals.hpp"
#include "gossip/roster.hpp"
#include "gossip/timing.hpp"
#include "gossip/watermark_requests.hpp"

namespace geolru::gossip {

struct Engine::State {
  State(EngineOptions engine_options, crdt::Store& engine_store, Now now);
  [[nodiscard]] Origin self() const { return store.self(); }

  // -- engine.cpp ------------------------------------------------------------------------------------
  void wake(Now now);
  void upkeep(Now now);
  void check_timeouts(Now now);
  void gossip(Now now);
  void make_room_for(Now now, const Address& remote);
  void hang_up(Now now, LinkId id, const std::string& reason, bool refused = false);
  /// The peer broke the protocol. `offence` counts how.
  using Offence = std::uint64_t EngineStats::*;
  void reject(Now now, LinkId id, Offence offence, const std::string& reason);
  void close_link(Now now, LinkId id, bool refused);
  void forget_link(Now now, LinkId id, bool refused);
  enum class Keep : std::uint8_t { everything, nothing };
  void begin_life(Now now, const std::string& why, Keep keep);
  void check_own_clock(Now now);
  void review_clock(Now now);
  void fall_silent(Now now);
  void end_silence(Now now);
  void leave(Now now, Ms timeout);
  void finish_leaving(Now now);

  // -- window.cpp ------------------------------------------------------------------------------------
  void on_sent(Now now, Link& link, std::size_t bytes);
  void go_on(Now now, Link& link);
  void pay_owed(Now now, Link& link);

  // -- logging.cpp -----------------------------------------------------------------------------------
  void log_start(Now now);
  void log_step(Now now, const ClockStep& step);
  void log_no_connection(Now now, const Link& link, const std::string& reason);

  // -- handshake.cpp ---------------------------------------------------------------------------------
  void greet(Now now, Link& link);
  void on_hello(Now now, Link& link, const Hello& hello);
  void refuse_handshake(Now now, Link& link, const Words& reason);
  [[nodiscard]] std::optional<Words> mismatch(const Hello& hello) const;
  void on_established(Now now, Link& link);
  void learn_greeted(Now now, Link& link);
  [[nodiscard]] bool settle_duplicate(Now now, Link& link);
  void on_goodbye(Now now, Link& link, const Goodbye& goodbye);

  // -- roles.cpp -------------------------------------------------------------------------------------
  void settle(Now now);
  void review_topology(Now now);
  void drop_if_unneeded(Now now, Link& link);
  void take_role(Now now, Link& link, Role role);

  // -- receiver.cpp ----------------------------------------------------------------------------------
  struct Dispatch;
  void receive(Now now, Link& link, std::span<const std::byte> payload);
  void act_on(Now now, Link& link, const Received& message);
  void on_digest(Now now, Link& link, const Digest& digest);
  [[nodiscard]] bool take_rows(Now now, Link& link, const Digest& digest);
  void on_records(Now now, Link& link, const ReceivedRecords& records);
  void on_piece(Now now, Link& link, const ReceivedPiece& piece);
  void on_close(Now now, Link& link, const Close& close);
  void take_closes(Now now, Link& link, const Close& close);
  void take_round_trip(Now now, Link& link, const Close& close, std::uint64_t elapsed);
  void answer_close(Now now, Link& link);
  void refuse(Now now, Link& link, std::uint32_t stream, const Stamp& stamp);
  void refuse_record(Now now, Link& link, const ReceivedRecords& received, const crdt::Meta& meta);
  void send_receipt(Link& link);
  void send_due_receipts();
  void send_refused(Link& link, const Refused& refused);
  [[nodiscard]] static bool skips(const Link& link, std::uint32_t stream);

  // -- views.cpp -------------------------------------------------------------------------------------
  [[nodiscard]] MemberView view_of(Now now, const Member& member) const;

  EngineOptions options;
  crdt::Store& store;
  Random random;
  EngineStats stats;
  std::uint64_t closes_in = 0;
  Timers timers;
  Refusals refusals;

  // The other nodes, and the links with them.
  Dialer dialer;
  Membership membership;
  Knowledge knowledge;
  Links links;

  // Each knows some of the parts before it.
  Outbox outbox;
  ClockWatch clock_watch;
  OriginRoom origin_room;
  Replica replica;
  Keeping keeping;
  Topology topology;
  Roster roster;
  Connector connector;
  Digests digests;
  Backlog backlog;
  Sender sender;
  Asker asker;
  Transfers transfers;
  Rights rights;
  Fetcher fetcher;
  Auditor auditor;
  WatermarkRequests watermark_requests;
  Departure departure;
  Freshness freshness;
  HealthMonitor health;

  bool ever_linked = false;
  bool topology_due = false;  // Links or members have changed.
  SteadyMs topology_reviewed_at{};
  bool relaying_due = false;  // Something arrived that is to be passed on.
};

}  // namespace geolru::gossip
