// gossip/transport/loop.hpp – runs an Engine, the protocol's state machine, in the background. Thread-safe.
// A replicated cache gets its own thread with a libuv loop. Caches without peers all share one thread.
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
  /// If the node listens and `engine.advertise` is empty or has port 0, the Loop fills in the bound port.
  EngineOptions engine;
  /// "host:port", "[v6]:port", or ":port" for all interfaces. Port 0 picks a free port. Empty: do not listen.
  std::string listen;
  /// Optional log function. It has its own thread, and may throw, block and use the Loop, but not destroy it.
  std::function<void(Severity, std::string_view)> log;
  /// How peers are authenticated. Plain links beyond loopback are refused unless `security.insecure` is set.
  Security security;
  /// If the port of `listen` is in use, share it as shared_port.hpp describes, instead of throwing.
  bool share_port = false;
  /// Optional. Called by the Loop's constructor once the port is bound, and before the engine exists. May
  /// fill the store and change the engine's options.
  std::function<void(EngineOptions&)> before_start = nullptr;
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

  /// Wakes the loop thread to send the store's new writes to peers. Cheap if a wake-up is already pending.
  void wake();

  /// Runs `call` on this thread with the engine locked. Any resulting I/O happens later, on the loop thread.
  void with_engine(const std::function<void(Engine&, Now)>& call);

  /// Sets a callback for when Engine::acknowledgements() has changed. The loop thread calls it without
  /// holding the engine's mutex. Set the callback before any thread waits for acknowledgements.
  void on_progress(std::function<void()> notice);

  /// Returns Health::joining as of the loop's last iteration. Does not block.
  [[nodiscard]] bool is_joining() const;
  /// Returns true if the node has no connections, and is not joining. Does not block.
  [[nodiscard]] bool is_alone() const;
  /// Queues requests to fetch the values of these keys from peers, without blocking. Returns how many keys,
  /// from the front of `requests`, were queued: none if the node is alone, and not all if the queue fills up.
  std::size_t fetch(std::span<const FetchRequest> requests);

  /// Sets the callback that the loop thread calls when a fetch ends. Set it first. It must not throw.
  void on_fetch_ended(std::function<void(const FetchEnded&)> notice);

  /// Asks the node responsible for a key for its value, or else for the lease (the permission) to load it.
  void claim(crdt::KeyHash hash, ClaimId id, bool reports_taken = false);
  /// Releases the lease that claim() obtained, or withdraws the request if it is still unanswered.
  void end_claim(crdt::KeyHash hash, ClaimId id, const LoadResult& result) noexcept;
  /// Sets the callback that gets claim()'s answers on the loop thread. Set it first. It must not throw.
  void on_claimed(std::function<void(const Claimed&)> notice);

  /// decide() runs an atomic call, and wait() waits for a write to reach other nodes, like the Engine methods
  /// of the same names. The store must be replicated. After close(), both fail at once and do nothing.
  [[nodiscard]] std::optional<Decision> decide(const CallRequest& request);
  [[nodiscard]] std::optional<Decision> delegate(const CallRequest& request, const Errand& errand);
  [[nodiscard]] std::optional<bool> wait(CallId id, const Wait& wait);
  /// Set the callbacks that get their later results on the loop thread. Set them first. They must not throw.
  void on_decision(std::function<void(const Decision&)> notice);
  void on_confirmed(std::function<void(const Confirmed&)> notice);

  /// Leaves the cluster, flushes output for at most `flush_for`, and joins the thread. Idempotent.
  void close(Ms flush_for);
  /// Queues a line for the log function, without blocking. The caller escapes it and limits its rate.
  void log(Log line);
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
