// gossip/transport/loop.hpp – runs one engine over TCP, with a libuv loop on a background thread.
// Engines of unreplicated stores share one thread instead. Thread-safe: a mutex guards the engine.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "gossip/engine.hpp"
#include "gossip/transport/node_clock.hpp"
#include "gossip/transport/security.hpp"

namespace geolru::gossip {

struct LoopOptions {
  /// On a listening node, an empty `advertise` becomes ":port", and port 0 in it becomes the bound port.
  EngineOptions engine;
  /// "host:port", "[v6]:port", or ":port" for all interfaces. Port 0 picks a free port. Empty: do not listen.
  std::string listen;
  /// Optional log function. It has its own thread, and may throw, block and use the Loop, but not destroy it.
  std::function<void(Severity, std::string_view)> log;
  /// How peers are authenticated. Plain links beyond loopback are refused unless `security.insecure` is set.
  Security security;
};

class Loop {
 public:
  /// Starts listening, if configured, and starts the thread. `clock` must outlive the Loop, which updates it.
  /// Throws std::system_error if the address cannot be bound, and std::invalid_argument if `listen` is
  /// malformed, a file of `security` is unusable, or plain links would leave the machine.
  Loop(LoopOptions options, crdt::Store& store, NodeClock& clock);
  /// Calls close() with a timeout of one second.
  ~Loop();
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;

  /// Wakes the loop to stream new changes of the store. Cheap if a wake-up is already pending.
  void wake();

  /// Runs `call` on the calling thread under the engine's mutex. The loop thread then performs the outputs.
  void with_engine(const std::function<void(Engine&, Now)>& call);

  /// Sets the callback that the loop thread runs, without the engine's mutex, after each turn in which a peer
  /// may have acknowledged a write. Set it before any thread waits for acknowledgements.
  void on_progress(std::function<void()> notice);

  /// Asks all peers for acknowledgements (Engine::expedite), without blocking. Calls in one turn are merged.
  void expedite();

  /// Returns true if the node has no connections. Does not block.
  [[nodiscard]] bool is_alone() const;
  /// Queues fetches of the values of stubs (Engine::fetch), without blocking. Returns how many leading hashes
  /// were accepted: none if there are no connections, and fewer than all if the queue is full.
  std::size_t fetch(std::span<const crdt::KeyHash> hashes);

  /// Sets the loop thread's callback for the end of a fetch. Set it before fetching. It must not throw.
  void on_fetch_ended(std::function<void(crdt::KeyHash, bool found)> notice);

  /// Request and end the lease on loading a key. See Engine::claim and Engine::end_claim.
  void claim(crdt::KeyHash hash, ClaimId id);
  void end_claim(crdt::KeyHash hash, ClaimId id, const LoadResult& result) noexcept;
  /// Sets the loop thread's callback for the answer to a claim. Set it before claiming. It must not throw.
  void on_claimed(std::function<void(const Claimed&)> notice);

  /// Leaves the cluster, flushes output for at most `flush_for`, and joins the thread. Idempotent.
  void close(Ms flush_for);
  /// Waits up to `timeout` for queued log lines, and drops the rest. Call it after close(). Returns at once
  /// when called from the log function.
  void finish_log(Ms timeout);

  [[nodiscard]] TlsStats tls_stats() const;

  /// Returns the listening port, or 0 if the node does not listen.
  [[nodiscard]] int port() const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace geolru::gossip
