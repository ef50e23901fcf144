// gossip/transport/driver.hpp – what runs an engine on the network: carries its outputs out and tells it what
// happens. Loop-bound, but for the members that say otherwise.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "crdt/mutex.hpp"
#include "gossip/transport/connection.hpp"
#include "gossip/transport/listener.hpp"
#include "gossip/transport/log_thread.hpp"
#include "gossip/transport/loop.hpp"
#include "gossip/transport/notice.hpp"
#include "gossip/transport/resolver.hpp"
#include "gossip/transport/silent_closes.hpp"
#include "gossip/transport/tls_context.hpp"
#include "gossip/transport/upkeep.hpp"
#include "gossip/transport/waker.hpp"

namespace geolru::gossip::transport {

class Driver final : private ConnectionOwner {
 public:
  /// Listens. Throws as Loop's constructor does.
  Driver(LoopOptions options, crdt::Store& store, NodeClock& clock);
  /// When run() has returned, or was never called.
  ~Driver();
  Driver(const Driver&) = delete;
  Driver& operator=(const Driver&) = delete;

  /// The life of the loop thread: returns some time after leave().
  void run();

  // Thread-safe, see Loop.
  void wake() { waker_->wake(); }
  void ask(const std::function<void(Engine&, Now)>& question);
  void on_progress(std::function<void()> notice) { progress_notice_.set(std::move(notice)); }
  void expedite() {
    expedite_due_.store(true, std::memory_order_relaxed);
    waker_->wake();
  }
  [[nodiscard]] bool is_alone() const { return is_alone_.load(std::memory_order_relaxed); }
  std::size_t fetch(std::span<const crdt::KeyHash> hashes);
  void on_fetch_ended(std::function<void(crdt::KeyHash, bool)> notice) {
    fetch_notice_.set(std::move(notice));
  }
  void on_claimed(std::function<void(const Claimed&)> notice) { claim_notice_.set(std::move(notice)); }
  void end_claim(crdt::KeyHash hash, ClaimId id, const LoadResult& result) noexcept;
  void leave(Ms flush_for);
  [[nodiscard]] LogThread& log() { return log_thread_; }
  [[nodiscard]] TlsStats tls_stats() const;
  [[nodiscard]] std::uint16_t port() const { return port_; }

 private:
  // Events while outputs were carried out, told to the engine afterwards.
  struct Taken {
    LinkId link;
    std::size_t bytes;
  };
  struct Lost {
    LinkId link;
    std::string reason;
  };
  using Happened = std::variant<Taken, Lost>;

  // A turn of the loop, driver.cpp.
  void turn() noexcept;
  void do_turn(Now now);
  void tell_what_is_due(Now now);
  void review_clock();
  [[nodiscard]] Now clocks() const {
    const SteadyMs steady = steady_now();
    return {.steady = steady, .wall = clock_.at(steady)};
  }
  void arm(SteadyMs now);
  [[nodiscard]] bool is_leaving();
  [[nodiscard]] bool is_done(SteadyMs now);
  void drop_all(const std::string& reason);
  void suit_distances(SteadyMs now);
  void shut_down();
  template <typename Input>
  void input(Input&& input);
  void note_input() REQUIRES(engine_mutex_);
  void drop_outputs() REQUIRES(engine_mutex_);
  template <typename Work>
  void guarded(Work&& work) noexcept;

  // Carrying out, driver_outputs.cpp.
  void carry_out();
  bool take_outputs();
  void tell_what_happened();
  void perform(Resolve& resolve);
  void perform(Dial& dial);
  void perform(Send& send);
  void perform(Disconnect& hangup);
  void perform(Log& log);
  void perform(FetchEnded& ended);
  void perform(Claimed& claimed);
  void flush_touched();
  void disconnect(LinkId link, SteadyMs give_up_at);
  void close_delivered(SteadyMs now);

  // Proving, driver_tls.cpp.
  [[nodiscard]] ByteLink make_bytes(TlsRole role, const Address& remote);
  void shake_hands(Now now);
  void count(TlsFailure failure) {
    tls_failures_[static_cast<std::size_t>(failure)].fetch_add(1, std::memory_order_relaxed);
  }
  void warn(Topic topic, std::string_view subject, const Words& words);
  void tell(std::vector<Log> lines);
  void tell_failure(const Connection& connection, const TlsProblem& problem);
  void note_unfinished(const Connection& connection, const char* reason);
  void note_closed_by_peer(const Connection& connection);
  void check_listening(const std::string& listen, const FileDescriptor& socket) const;

  void accept(FileDescriptor socket, const Address& remote);
  void connected(Connection& connection) override;
  void handshake_due(Connection& connection) override;
  void received(Connection& connection, std::span<const std::byte> bytes) override;
  void read_enough(Connection& connection) override;
  void taken(Connection& connection, std::size_t bytes) override;
  void lost(Connection& connection, const char* reason) override;
  void failed(Connection& connection, const TlsProblem& problem) override;
  std::span<char> read_buffer() override { return read_buffer_; }
  std::span<std::byte> open_buffer() override { return open_buffer_; }
  [[nodiscard]] std::uint64_t turns() const override { return turns_; }

  LogThread log_thread_;
  NodeClock& clock_;
  const bool may_be_plain_;                // also beyond loopback
  const std::unique_ptr<TlsContext> tls_;  // null: links are plain
  std::uint16_t port_ = 0;
  std::atomic<std::uint64_t> handshakes_{0};  // that succeeded
  std::array<std::atomic<std::uint64_t>, tls_failures> tls_failures_{};
  std::atomic<int> steps_in_turn_{0};  // of handshakes, in the turn that had most

  crdt::Mutex engine_mutex_;
  std::unique_ptr<Engine> engine_ GUARDED_BY(engine_mutex_);
  SteadyMs deadline_ GUARDED_BY(engine_mutex_){};   // the engine's, after the last input
  SteadyMs armed_for_ GUARDED_BY(engine_mutex_){};  // when the loop turns by itself at the latest
  std::optional<SteadyMs> leave_by_ GUARDED_BY(engine_mutex_);
  bool closed_ GUARDED_BY(engine_mutex_) = false;  // no loop any more: the engine speaks to nobody

  Notice<> progress_notice_;
  Notice<crdt::KeyHash, bool> fetch_notice_;
  Notice<const Claimed&> claim_notice_;

  crdt::Mutex fetch_mutex_;
  std::vector<crdt::KeyHash> to_fetch_ GUARDED_BY(fetch_mutex_);
  std::atomic<bool> expedite_due_{false};  // set before the waker, and taken after it
  std::atomic<bool> failed_{false};        // memory ran out somewhere: links may have lost bytes

  // Of the loop thread.
  UvLoop loop_;
  const std::shared_ptr<Waker> waker_;
  Handle<uv_timer_t> timer_;
  Handle<uv_prepare_t> prepare_;
  std::unique_ptr<Listener> listener_;
  std::unique_ptr<Resolver> resolver_;
  Upkeep upkeep_;
  std::map<LinkId, ConnectionPtr> connections_;
  std::atomic<bool> is_alone_{true};  // no connection as of the last turn
  std::deque<Output> doing_;          // of the engine's outputs, those that are carried out
  std::vector<Happened> happened_;
  std::vector<LinkId> touched_;  // something was queued, or could not be written yet
  std::vector<LinkId> paused_;   // were read from often enough
  std::vector<LinkId> disconnected_;
  std::deque<LinkId> shaking_;  // a step of their handshake is due, in this order
  LogBook book_;                // of lines about peers that have not proven themselves
  SilentCloses silent_closes_;
  std::vector<char> read_buffer_ = std::vector<char>(read_buffer_bytes);
  std::vector<std::byte> open_buffer_;  // empty: links are plain
  std::uint64_t turns_ = 0;
  SteadyMs next_suiting_{};  // when connections are looked at for their distance
  bool progressed_ = false;  // a peer may have acknowledged something in this turn
  bool busy_ = false;        // many writes were found in the last turn
  bool parting_ = false;     // the engine is gone; the last links are being delivered
};

template <typename Input>
void Driver::input(Input&& input) {
  const crdt::Lock lock{engine_mutex_};
  input(*engine_, clocks());
  note_input();
}

/// No exception may pass through libuv. There is nothing to throw here but for lack of memory; what is lost then
/// is not known, so all links begin again.
template <typename Work>
void Driver::guarded(Work&& work) noexcept {
  try {
    work();
  } catch (...) {
    failed_ = true;
  }
}

}  // namespace geolru::gossip::transport
