// gossip/engine.hpp – the protocol as one deterministic state machine: no socket, timer, thread, clock
// or entropy. Drivers: the simulator (virtual time), the fuzzers and transport/ (libuv). Serialised.
// Inputs are time, bytes and link events; outputs are bytes and wishes, taken with poll().
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string_view>

#include "crdt/store/store.hpp"
#include "gossip/core/skew.hpp"
#include "gossip/core/types.hpp"
#include "gossip/core/wall_time.hpp"

namespace geolru::gossip {

class Engine {
 public:
  /// The store outlives the engine and has `store.self()` as this node's origin.
  Engine(EngineOptions options, crdt::Store& store, Now now);
  ~Engine();

  // -- Inputs ----------------------------------------------------------------------------------------

  /// The addresses of a name; none: it did not resolve, and `problem` says why.
  void resolved(Now now, const std::string& name, const std::vector<Address>& addresses,
                const std::string& problem);
  /// The connection of a Dial stands.
  void connected(Now now, LinkId link);
  /// Reports the local address of a connection's socket. Called before the peer's greeting is received.
  void bound_to(LinkId link, Address local);
  /// By which algorithm the system sends on a connection, for people who ask.
  void sends_by(LinkId link, std::string congestion);
  /// Somebody connected from `remote`. The id is this engine's; a full house hangs up at once. Of too many who have yet to
  /// greet, the oldest of the host that has most goes.
  [[nodiscard]] LinkId accepted(Now now, const Address& remote);
  /// The connection is gone or never came to be. Harmless for a link that was hung up.
  void disconnected(Now now, LinkId link, const std::string& reason);
  /// Bytes arrived on the link, whether or not they make a frame whole: its peer is alive.
  void heard(Now now, LinkId from);
  /// One payload (without its frame header), aligned to 8 bytes: hostile bytes.
  void receive(Now now, LinkId from, std::span<const std::byte> payload);
  /// The byte stream of this link made no sense: a frame too long, a checksum that differs.
  void garbled(Now now, LinkId from, const std::string& reason);
  /// The network took this many bytes of what was sent on the link.
  void sent(Now now, LinkId link, std::size_t bytes);
  /// The driver has no descriptors left, and pauses accepting.
  void starved(Now now, const std::string& problem);
  /// Timers are due, or the store has changed. Early or repeated calls are harmless.
  void wake(Now now);
  /// The system's clock took a larger step. Where that was followed, this node's wall time has been moved.
  void clock_stepped(Now now, const ClockStep& step);
  /// How many changes of the store came since it was looked at before.
  [[nodiscard]] std::uint64_t changes_found() const;

  /// Next effect. Drain to nullopt after every input.
  [[nodiscard]] std::optional<Output> poll();
  /// All of them at once. `to` is empty.
  void poll(std::deque<Output>& to);
  /// Whether poll() would give any.
  [[nodiscard]] bool has_output() const;
  /// When wake() is next due. Any input may move it.
  [[nodiscard]] SteadyMs deadline() const;

  // -- Wishes of the owner ---------------------------------------------------------------------------

  /// Closes at once and asks all peers to acknowledge: somebody waits.
  void expedite(Now now);
  /// Readers miss the values of these stubs: asks the nearest peers for them, one after another. Every hash is
  /// answered by a FetchEnded, also one that is no stub.
  void fetch(Now now, std::span<const crdt::KeyHash> hashes);
  /// Asks an owner of a key for its value or for the lease on loading it. A Claimed answers within `load_wait`.
  void claim(Now now, crdt::KeyHash hash, ClaimId id);
  /// Ends the lease of a claim and passes `result` to the claims that wait for it, or withdraws an unanswered claim. A loaded
  /// value must have been offered to the store before. Does nothing for any other claim.
  void end_claim(Now now, crdt::KeyHash hash, ClaimId id, const LoadResult& result);
  /// Asks for a watermark that covers `write`, ahead of the next round: somebody waits for has_applied().
  void request_watermark(const Stamp& write);
  /// Leaves the cluster: delivers this node's last writes, dialling if necessary, and says goodbye. The driver stops
  /// once gone() is true, or after `timeout`.
  void leave(Now now, Ms timeout = Ms{1'000});
  [[nodiscard]] bool gone() const;
  /// Acts as if these regions were unreachable: for demos and tests. Empty: heals.
  void cut(Now now, std::set<std::string> regions);

  // -- Questions -------------------------------------------------------------------------------------

  [[nodiscard]] std::vector<MemberView> members(Now now) const;
  [[nodiscard]] std::map<std::string, RegionStaleness> staleness(Now now) const;
  [[nodiscard]] Health health(Now now) const;
  [[nodiscard]] bool is_ready(Now now) const;
  /// Returns true if this node has applied `write` and all earlier writes of its origin.
  [[nodiscard]] bool has_applied(Now now, const Stamp& write) const;
  /// The nodes that have acknowledged a write and all that its origin wrote before: other regions with at least one of
  /// them, and other members of this region.
  struct Acknowledged {
    std::size_t regions = 0, neighbours = 0;
  };
  [[nodiscard]] Acknowledged acknowledged(const Stamp& written) const;
  /// Changes whenever a peer may have acknowledged something.
  [[nodiscard]] std::uint64_t acknowledgements() const;
  /// The members of this region that share its keys, this node included; none: every node keeps every key.
  [[nodiscard]] std::vector<Origin> owners() const;
  /// closed(o) of every origin known. Valid until the next input.
  [[nodiscard]] const Stamps& watermarks() const;
  /// Rises with every row of them; and those that have risen since then, by origin.
  [[nodiscard]] std::uint64_t watermarks_revision() const;
  [[nodiscard]] Stamps watermarks_since(std::uint64_t revision) const;
  [[nodiscard]] const EngineStats& stats() const;
  /// How far the other nodes' wall clocks are ahead of this one's: the median; negative: behind.
  [[nodiscard]] Ms clock_offset() const;
  /// The same as of now, for WallTime::review.
  [[nodiscard]] PeerMedian peers_clock(Now now) const;
  /// Linked nodes whose clocks are certainly apart from this one's by more than the drift.
  [[nodiscard]] std::size_t clocks_apart() const;
  /// The clock is so far off that nothing is streamed until it is right again.
  [[nodiscard]] bool clock_is_wrong() const;
  /// Bytes sent and received per peer name, for reports.
  struct LinkView {
    LinkId id{};
    std::string peer, region;
    Origin origin{};
    std::uint64_t bytes_in = 0, bytes_out = 0;
    std::size_t unsent = 0;
    bool live_in = false, live_out = false;
  };
  [[nodiscard]] std::vector<LinkView> links() const;
  /// The last write of this key that was refused, if it was one of the last limits::refusals_max.
  [[nodiscard]] std::optional<Refusal> refusal(crdt::KeyHash hash) const;
  /// Empty, or which invariant of the engine or its store does not hold. Looks at everything: for simulations, tests and
  /// fuzzers.
  [[nodiscard]] std::string_view check() const;
  /// True when this link has shaken hands: larger frames may be read from it.
  [[nodiscard]] bool established(LinkId link) const;

 private:
  struct State;  // engine_state.hpp
  std::unique_ptr<State> state_;
};

}  // namespace geolru::gossip
