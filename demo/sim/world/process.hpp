// demo/sim/world/process.hpp – the library's Core on a simulated node, whose Port is the engine and virtual time.
// It polls the library's operations, as a Sleeper or the Scheduler does in a Cache. Not thread-safe.
#pragma once

#include <map>
#include <set>

#include "demo/sim/world/network.hpp"
#include "lib/core.hpp"

namespace geolru::sim {

class World;

class Process final : gossip::CombinedCacheToEnginePort, public Core {
 public:
  using Step = std::function<Poll(Waker&)>;

  /// The ids of the calls begin above `first_id`. Without `sends_fetches`, no fetch reaches the engine.
  Process(World& world, NodeId node, const Options& options, crdt::Origin origin, std::uint64_t first_id,
          bool sends_fetches);

  /// Polls `step` now, and then whenever it is woken or due and the node runs, until it has finished.
  void run(Step step);
  /// Runs an operation, and passes its result to `then`.
  template <typename Operation, typename Then, typename... Arguments>
  void start(Then then, Arguments&&... arguments) {
    Core& core = *this;
    run([this, then = std::move(then),
         call = std::make_shared<Operation>(core, std::forward<Arguments>(arguments)...)](Waker& waker) {
      const Poll until = call->poll(waker);
      if (!until) later([then, result = call->result()] { then(result); });
      return until;
    });
  }
  /// Has a step polled at a time of the world. `waker` must be that of a step.
  static void wake_at(Waker& waker, Us when);
  /// Runs `action` in an event of its own, which may change the world, unless this process has stopped.
  void later(std::function<void()> action);
  /// Reads a key like Cache::fetch. `then` gets null for a miss.
  void read(const std::string& key, FetchOptions options, std::function<void(const crdt::BlockRef&)> then);
  /// Reads a key like Cache::fetch_checked.
  void read_checked(const std::string& key, crdt::Ms timeout, std::function<void(const Checked&)> then);

  void on_output(const gossip::Output& output);
  /// Closes the cache during its calls. Throws a Violation if one of them still waits for another node.
  void close();
  /// Drops all calls, as a crash does.
  void stop() { tasks_.clear(); }
  [[nodiscard]] bool has_calls() const { return !tasks_.empty(); }

  /// If set, gets the writes of the running step, and must report them to the world.
  std::function<void(const crdt::Written&)> on_stored;
  /// The running step sets this if it waits for a loader of this process.
  bool awaits_loader = false;

 private:
  struct Task;
  void poll(const std::shared_ptr<Task>& task);

  void on_write(const crdt::Written& written) override;
  [[nodiscard]] std::string explain(std::string_view) override { return {}; }
  [[nodiscard]] Us uptime() const override;
  [[nodiscard]] crdt::WallMs wall() const override;
  [[nodiscard]] crdt::WallMs coarse_wall() const override { return wall(); }
  [[nodiscard]] bool is_trusted() const override { return steady() <= engine().trusted_until(); }
  [[nodiscard]] bool doubts_copies() const override { return role().has_member() && !is_trusted(); }
  [[nodiscard]] bool is_joining() const override { return engine().status(now()).is_joining; }
  [[nodiscard]] bool is_guest() const override { return !engine().status(now()).host_region.empty(); }
  [[nodiscard]] bool is_alone() const override;
  void with_engine(const std::function<void(gossip::Engine&, gossip::Now)>& call) override {
    call(engine(), now());
  }
  void with_member(const std::function<void(gossip::MemberEngine&, gossip::Now)>& call) override;
  void log(gossip::Log) override {}
  std::size_t fetch(std::span<const gossip::FetchRequest> requests) override;
  void claim(crdt::KeyHash hash, gossip::ClaimId id, gossip::LoaderTime load_time,
             std::optional<gossip::FetchRequest> fetch) override;
  void end_claim(crdt::KeyHash hash, gossip::ClaimId id, const gossip::LoadResult& result) noexcept override;
  [[nodiscard]] std::optional<gossip::Decision> decide(const gossip::CallRequest& request) override;
  std::optional<gossip::Decision> delegate(const gossip::CallRequest& request,
                                           const gossip::ForwardedCall& forwarded) override;
  [[nodiscard]] std::optional<bool> wait(gossip::CallId id, const gossip::Wait& wait) override {
    return engine().wait(now(), id, wait);
  }

  [[nodiscard]] gossip::Engine& engine() const;
  [[nodiscard]] gossip::Now now() const { return {steady(), wall()}; }

  World& world_;
  const NodeId node_;
  const bool sends_fetches_;
  std::set<gossip::CallId> undecided_;
  std::uint64_t last_task_ = 0;
  std::map<std::uint64_t, std::shared_ptr<Task>> tasks_;
};

}  // namespace geolru::sim
