// gossip/engine.hpp – the protocol as a deterministic state machine without sockets, threads, clocks or
// entropy. A driver (transport/, the simulator or a fuzzer) feeds it time, bytes and link events, and carries
// out the outputs that poll() returns. Not thread-safe: the driver serialises all calls.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string_view>

#include "crdt/store/store.hpp"
#include "gossip/core/calls.hpp"
#include "gossip/core/listing.hpp"
#include "gossip/core/skew.hpp"
#include "gossip/core/types.hpp"
#include "gossip/core/wall_time.hpp"

namespace geolru::gossip {

/// MemberEngine and FollowerEngine implement this class. A method with a body here concerns only one of them,
/// and does nothing on the other.
class Engine {
 public:
  /// `store` must outlive the engine. `store.self()` is this node's origin.
  [[nodiscard]] static std::unique_ptr<Engine> make(EngineOptions options, crdt::Store& store, Now now);
  virtual ~Engine();

  // -- Inputs ----------------------------------------------------------------------------------------

  /// Answers a Resolve. If the lookup failed, `addresses` is empty and `problem` gives the reason.
  virtual void resolved(Now now, const std::string& name, const std::vector<Address>& addresses,
                        const std::string& problem) = 0;
  /// Called when the connection that a Dial requested is open.
  virtual void connected(Now now, LinkId link) = 0;
  /// Reports the local address of a connection's socket. Called before the peer's hello is received.
  virtual void bound_to(LinkId, const Address& /*local*/) {}
  /// Reports the TCP congestion control of a connection, which members() shows.
  virtual void sends_by(LinkId, const std::string& /*congestion*/) {}
  /// Reports whether the process is short of file descriptors. While it is, a member admits no new follower.
  virtual void lacks_descriptors(bool) {}
  /// Registers an inbound connection and returns its id. At the connection limit, disconnects it at once. If
  /// too many handshakes are pending, closes the oldest one from the host with the most pending handshakes.
  [[nodiscard]] virtual LinkId accepted(Now, const Address&) { return {}; }
  /// Called when a connection is lost or a dial fails. Does nothing if the engine has closed the link.
  virtual void disconnected(Now now, LinkId link, const std::string& reason) = 0;
  /// Called just before disconnected() if the TLS handshake failed for a secret or a certificate.
  virtual void refused_credentials(LinkId link) = 0;
  /// Called when bytes arrive, even if they complete no frame, because they show that the peer is alive.
  virtual void heard(Now now, LinkId from) = 0;
  /// Processes one untrusted payload, which excludes the frame header and must be aligned to 8 bytes.
  virtual void receive(Now now, LinkId from, std::span<const std::byte> payload) = 0;
  /// Called when a link's framing is invalid, for example with an oversized frame or a wrong checksum.
  virtual void garbled(Now now, LinkId from, const std::string& reason) = 0;
  /// Called when the network has accepted `bytes` of the frames sent on the link.
  virtual void sent(Now, LinkId, std::size_t /*bytes*/) {}
  /// Called when the driver has run out of file descriptors and pauses accepting connections.
  void starved(Now now, const std::string& problem);
  /// Called when deadline() has passed or the store has changed. Early or repeated calls are harmless.
  virtual void wake(Now now) = 0;
  /// Reports a jump of the system clock. If the wall time has jumped too, `now` already includes the jump.
  virtual void clock_stepped(Now, const ClockStep&) {}
  /// Called after the application has cleared or flushed the store, so that the engine logs that.
  void cleared(Now now);
  /// Returns true if all known members apply a flush of database 0. Otherwise logs why a clear replaces it.
  [[nodiscard]] virtual bool may_flush(Now) { return false; }
  /// Returns how many new changes the engine found in the store when it last looked for writes to send.
  [[nodiscard]] virtual std::uint64_t changes_found() const { return {}; }

  /// Returns the next output. After every input, the driver must poll until the result is nullopt.
  [[nodiscard]] std::optional<Output> poll();
  /// Moves all outputs into `to`, which must be empty.
  void poll(std::deque<Output>& to);
  [[nodiscard]] bool has_output() const;
  /// Returns the time at which wake() must next be called. Any input may change the deadline.
  [[nodiscard]] virtual SteadyMs deadline() const = 0;

  // -- Requests of the application -------------------------------------------------------------------

  /// Fetches the values of missed keys from peers. Each request, except a background one, gets one FetchEnded
  /// output, even if its key is unknown. That takes at most `fetch_timeout`, unless is_chasing() is true.
  virtual void fetch(Now now, std::span<const FetchRequest> requests) = 0;
  /// Returns true while this node fetches a large value whose key is overwritten faster than the value can be
  /// transferred. Such a fetch does not time out while chunks keep arriving. The outdated value is never
  /// stored, so giving up would waste the transfer, and the next reader would have to start again.
  [[nodiscard]] virtual bool is_chasing(Now, crdt::KeyHash) const { return false; }
  /// Returns true if a fetch with `expects_confirmed` would end at once, because the key is known to be absent.
  [[nodiscard]] virtual bool knows_absent(Now, crdt::KeyHash) { return false; }
  /// Called before loading a missed key. Asks the node that holds the key for the region for the value, or
  /// else for the lease: the sole right to load the key. A Claimed output answers within `load_wait`.
  /// With `reports_taken`, an earlier Claimed output tells if the caller would wait for another node's
  /// loader.
  virtual void claim(Now, crdt::KeyHash, ClaimId /*id*/, bool /*reports_taken*/ = false) {}
  /// Ends the claim() call `id`. If it was granted the lease, releases the lease and passes `result` to the
  /// callers that wait for the key. If it has no answer yet, cancels it. Otherwise does nothing.
  /// The caller must offer a loaded value to the store first.
  virtual void end_claim(Now, crdt::KeyHash, ClaimId /*id*/, const LoadResult& /*result*/) {}
  /// Has the key's decider execute an atomic call. Returns the result if there is nothing to wait for.
  /// Otherwise one Decision output follows. The store must be replicated.
  [[nodiscard]] virtual std::optional<Decision> decide(Now now, const CallRequest& request) = 0;
  /// Has a follower's member run an errand, such as a set or a load. One Decision output follows, except for
  /// errand::Loaded.
  virtual void delegate(Now, const CallRequest& /*request*/, const Errand& /*errand*/) {}
  /// Waits until a write has reached the nodes that `wait` specifies. If the wait ends at once, returns
  /// whether all those nodes have the write. Otherwise returns nullopt, and one Confirmed output follows.
  [[nodiscard]] virtual std::optional<bool> wait(Now now, CallId id, const Wait& wait) = 0;
  /// Returns true while the call waits for its write to reach other nodes, or for a follower's member.
  [[nodiscard]] virtual bool is_waiting(CallId id) const = 0;
  /// Returns the other regions that have had a member within the last `max_ttl`, until the next input.
  [[nodiscard]] const std::vector<std::string>& other_regions(Now now);
  /// Asks each peer for a page of its keys. The caller then polls, at least twice a second, until it gets the
  /// result or cancels.
  [[nodiscard]] virtual ListingId begin_listing(Now, std::span<const PeerPosition> /*peers*/,
                                                std::size_t /*count*/, std::string_view /*prefix*/) {
    return {};
  }
  [[nodiscard]] virtual std::optional<PeerPages> poll_listing(Now, ListingId /*id*/) { return {}; }
  virtual void cancel_listing(ListingId /*id*/) {}
  /// Gives up this node's share of the region's keys for good, and begins to hand the values to their new
  /// owners. is_drained() is true while nothing is left to hand over.
  virtual void drain(Now) {}
  [[nodiscard]] virtual bool is_drained() const = 0;
  /// Clears EngineOptions::saves_store, so that the peers do not await this node's return after leave().
  void forgo_snapshot();
  /// Leaves the cluster: drains, delivers this node's last writes, dialling if necessary, and says goodbye.
  /// The driver stops once gone() is true, or after `timeout`.
  virtual void leave(Now now, Ms timeout = Ms{1'000}) = 0;
  [[nodiscard]] virtual bool gone() const = 0;
  /// Closes this node's origin, and returns the state for a snapshot. No input or write may follow.
  [[nodiscard]] virtual SavedState save(Now) { return {}; }
  /// Treats `regions` as unreachable, for demos and tests. An empty set heals the partition.
  virtual void cut(Now, const std::set<std::string>& /*regions*/) {}

  // -- Queries ---------------------------------------------------------------------------------------

  [[nodiscard]] virtual std::vector<MemberView> members(Now now) const = 0;
  [[nodiscard]] std::map<std::string, RegionStaleness> staleness(Now now) const;
  [[nodiscard]] virtual Health health(Now now) const = 0;
  [[nodiscard]] virtual bool is_ready(Now now) const = 0;
  /// Returns Health::joining.
  [[nodiscard]] virtual bool is_joining(Now) const { return false; }
  /// Returns true if this member has stalled, and still expects the writes that its neighbours made meanwhile.
  [[nodiscard]] virtual bool is_behind(Now) const { return false; }
  /// Returns the stamp up to which the values of a snapshot wait for a confirmation, or zero.
  [[nodiscard]] virtual Hlc withheld_up_to() const { return {}; }
  /// Returns true if this node has applied `write` and all earlier writes of its origin.
  [[nodiscard]] bool has_applied(Now now, const Stamp& write) const;
  [[nodiscard]] virtual Acknowledged acknowledged(const Stamp&) const { return {}; }
  /// Returns a counter that changes whenever a peer sends a heartbeat, answers a hand-over or lists keys.
  [[nodiscard]] virtual std::uint64_t acknowledgements() const = 0;
  /// Returns the members that divide this region's keys, including this node. Empty if each holds every key.
  [[nodiscard]] virtual std::vector<Origin> owners() const { return {}; }
  /// Returns true if this node executes the key's atomic calls now.
  [[nodiscard]] virtual bool decides(crdt::KeyHash) const { return false; }
  /// Returns the watermark of every known origin. The reference is valid until the next input.
  [[nodiscard]] const Stamps& watermarks() const;
  /// Returns a counter that rises whenever a watermark rises. watermarks_since() lists the risen watermarks.
  [[nodiscard]] std::uint64_t watermarks_revision() const;
  [[nodiscard]] Stamps watermarks_since(std::uint64_t revision) const;
  [[nodiscard]] const EngineStats& stats() const;
  /// Returns how far the peers' median clock was ahead of this node's at the last check. Negative if behind.
  [[nodiscard]] virtual Ms clock_offset() const { return {}; }
  /// On a follower, returns the wall clock of the member that serves it, as an offset from this node's steady
  /// clock. Returns nullopt if this node is not a follower, or if no member has sent its time yet.
  [[nodiscard]] virtual std::optional<Ms> member_clock() const { return {}; }
  /// Returns the region of a follower's member if that is a fallback region, or else an empty string.
  [[nodiscard]] virtual std::string_view host_region() const { return {}; }
  [[nodiscard]] virtual std::size_t followers() const { return {}; }
  /// Returns Stats::cut_tolerance.
  [[nodiscard]] virtual Ms cut_tolerance() const { return limits::ttl_max; }
  /// Returns the current median of the peers' clock offsets, for WallTime::on_tick().
  [[nodiscard]] virtual PeerMedian peers_clock(Now) const { return {}; }
  /// Returns the number of peers whose clocks certainly differ from this node's by more than max_drift.
  [[nodiscard]] virtual std::size_t clocks_apart() const { return {}; }
  /// Returns true while this node is quarantined: it streams nothing, because its clock is too far off.
  [[nodiscard]] virtual bool clock_is_wrong() const { return false; }
  struct LinkView {
    LinkId id{};
    std::string peer, region;
    Origin origin{};
    std::uint64_t bytes_in = 0, bytes_out = 0;
    std::size_t unsent = 0;
    bool live_in = false, live_out = false;
  };
  [[nodiscard]] virtual std::vector<LinkView> links() const { return {}; }
  /// Returns the key's last write that this node refused as too far in the future, if it still remembers one.
  [[nodiscard]] virtual std::optional<Refusal> refusal(crdt::KeyHash) const { return {}; }
  /// Returns a violated invariant of the engine or its store, or an empty string. Slow; meant for tests.
  [[nodiscard]] virtual std::string_view check() const = 0;
  /// Returns true once the link's handshake is complete. The driver may then accept larger frames.
  [[nodiscard]] virtual bool established(LinkId link) const = 0;
  /// Returns true if the peer compresses all bytes after its hello. The driver must then decompress them.
  [[nodiscard]] virtual bool is_compressed(LinkId) const { return false; }

 protected:
  static constexpr const char* nonsense = "it sends what makes no sense: ";

  Engine(EngineOptions options, crdt::Store& store);
  [[nodiscard]] Decoded decode_counted(std::span<const std::byte> payload);
  /// Counts a bad frame on a link between a follower and a member. Returns `reason`.
  [[nodiscard]] std::string reject(std::uint64_t EngineStats::*counter, std::string reason);
  [[nodiscard]] MemberView view_of(Now now, const Member& member) const;
  /// Lists the membership. If this node has no record there, adds it with these details.
  [[nodiscard]] std::vector<MemberView> list_members(Now now, WallMs began, std::string address) const;

  struct State;  // Defined in engine_state.hpp.
  const std::unique_ptr<State> state_;
};

}  // namespace geolru::gossip
