// server/handler/client_handler.hpp – one client's conversation: turns request bytes into reply bytes, without I/O.
// Use it only on the event loop's thread.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "server/commands/caller.hpp"
#include "server/handler/commit.hpp"
#include "server/handler/decision.hpp"
#include "server/handler/fetches.hpp"
#include "server/handler/node.hpp"
#include "server/handler/overlapped_commands.hpp"
#include "server/handler/replies.hpp"
#include "server/handler/stopwatch.hpp"
#include "server/handler/transaction_steps.hpp"
#include "server/handler/waits.hpp"
#include "server/resp/buffer.hpp"
#include "server/resp/parser.hpp"
#include "server/resp/reply.hpp"

namespace geolru::server {

/// Serves a client's requests in order. A request that has to wait for another node is not consumed: the
/// handler pauses, and serves it again when the values are there. The steps of a transaction are served
/// one after another, each like a single request.
class ClientHandler final : public Caller {
 public:
  ClientHandler(Node& node, Transport& transport, ClientId id);
  ~ClientHandler();
  ClientHandler(ClientHandler&&) = delete;

  // -- For the connection --------------------------------------------------------------------------------

  /// Serves the requests at the start of `input`, and appends replies and invalidations to `out`. Returns the
  /// number of bytes consumed. The next call must pass the other bytes again.
  [[nodiscard]] std::size_t serve(std::string_view input, Buffer& out);

  /// The last call of `serve` returned early, so that its replies can be sent. It must be called again.
  [[nodiscard]] bool has_more() const { return has_more_ && !is_waiting(); }
  void end_lingering() {
    replies_.end_lingering();
    awaits_catch_up_ = false;
  }
  /// From now on, `serve` begins no further request. It still finishes and answers those that it has begun.
  void stop() { is_stopped_ = true; }
  /// Returns whether a command has been executed, or may have been, and `serve` has yet to pass its reply on.
  [[nodiscard]] bool owes_replies() const { return is_unfinished() || is_committing() || reply_bytes() != 0; }

  /// The connection should be closed once the output is sent.
  [[nodiscard]] bool has_ended() const { return has_ended_ && replies_.size() == 0; }
  /// The violation of the protocol that ended the handler, if any.
  [[nodiscard]] const std::string& violation() const { return violation_; }

  /// The size of the replies that `serve` has not passed on yet.
  [[nodiscard]] std::size_t reply_bytes() const { return replies_.size() + late_reply_.size(); }
  /// Returns whether the handler has locked keys. It must then be served even if its client reads no replies.
  [[nodiscard]] bool owns_keys() const { return node_.locks.is_owner(client.id); }
  /// Returns whether a transaction or commit is running, which must finish even if the client has left.
  [[nodiscard]] bool is_unfinished() const {
    return (is_executing_transaction() && !has_ended_) || is_writing() || holds_.is_asking();
  }
  /// Called when the client has closed its sending side. It may still read its replies.
  void on_input_ended();
  /// Called when the connection has broken. The remaining requests run only for their effects.
  void on_client_gone();
  /// Called when the work of a client that has gone is complete.
  void on_finished() { stopwatch_.finish(std::chrono::steady_clock::now()); }
  /// Wakes the handler if it is paused. Called when the node has joined its cluster, or a key is unlocked.
  void resume() {
    if (std::exchange(is_held_, false)) transport_.wake();
  }

  // -- For the node --------------------------------------------------------------------------------------

  /// Queues an invalidation of `key`, or of all keys, here or in the handler that REDIRECT has named.
  void invalidate(std::optional<std::string_view> key);
  /// Queues a message for each subscription that covers `channel`.
  void publish(std::string_view channel, std::string_view message);

  // -- For commands --------------------------------------------------------------------------------------

  [[nodiscard]] const Transport& transport() const override { return transport_; }
  [[nodiscard]] bool is_executing_transaction() const override { return !executing_.empty(); }
  [[nodiscard]] bool has_input_ended() const override { return has_input_ended_; }
  [[nodiscard]] bool is_waiting() const override {
    return waits_.is_waiting() || replies_.is_blocking() || has_job_ || is_held_ || awaits_catch_up_;
  }
  [[nodiscard]] bool is_blocked() const override {
    return has_job_ || (is_waiting() && client.last_command == "wait");
  }
  [[nodiscard]] std::size_t held_bytes() const override {
    return (transaction ? transaction->requests.size() : 0) + executing_.size() + invalidations_.size();
  }
  void start_job(Job job) override;
  void execute_transaction() override;
  void stop_tracking() override;
  void end() override { has_ended_ = true; }
  void disconnect() override { transport_.close(); }

 private:
  void await_reply(const std::function<void(const Done&)>& begin, LateReply interrupted) override;

  // Each of these serves requests at the start of `input`, and returns the number of bytes consumed.
  std::size_t serve_next(std::string_view input, Buffer& out);
  std::size_t serve_reads(std::string_view input, Buffer& out);
  std::size_t serve_writes(std::string_view input, Buffer& out);

  std::size_t serve_leading_hits(Buffer& out);
  std::size_t serve_rewrites(std::string_view input, Buffer& out);
  std::size_t serve_step(Buffer& out);

  // These return false if the request must wait, and be served again.
  bool dispatch(const Request& request, Buffer& out);
  bool run(const Command& command, const Request& request, Buffer& out);
  bool run_when_gathered(const Command& command, const Request& request, Buffer& out);

  bool write_last_keys(Buffer& out);
  bool gather(Call& call, const Pipeline& rest);

  [[nodiscard]] Holds::Progress acquire_holds();
  void yield();
  void want_holds(Arguments keys);
  void commit(Call& call, const Pipeline& rest, std::size_t reply_begin);
  /// Runs the command or the current step on the drafts. Returns false if it must run again.
  [[nodiscard]] bool execute(Call& call);
  [[nodiscard]] bool may_overlap(const Command& command, std::string_view key, std::size_t begin,
                                 std::size_t end);
  [[nodiscard]] bool may_batch_read();
  [[nodiscard]] bool names_locked_key(const Request& request);
  [[nodiscard]] bool may_join_batch(const Call& call) const;
  [[nodiscard]] bool run_in_batch(Call& call);
  [[nodiscard]] bool prefers_batch(const Command& command, std::string_view key,
                                   std::size_t request_end) const;

  /// The fast form of reads has no expiry, which a transaction that names a key twice must remember.
  [[nodiscard]] bool can_read_strings() const {
    return fetches_.can_read_strings() && !client.seen.is_active();
  }
  /// Returns how many bytes of the running transaction have been served.
  [[nodiscard]] std::size_t position() const { return transaction_bytes_ - executing_.size(); }
  [[nodiscard]] bool awaits_answer() const { return waits_.is_waiting() || has_job_; }
  [[nodiscard]] bool is_committing() const { return decision_.is_proposed() || commit_.has_begun(); }
  /// Returns whether a write waits for its decider.
  [[nodiscard]] bool is_writing() const {
    return decision_.is_under_way() || commit_.is_under_way() || overlap_.is_under_way();
  }
  [[nodiscard]] bool is_lone_del(const Call& call, const Pipeline& rest, std::string_view reply) const;
  [[nodiscard]] bool sets_aside_expired(const DraftsByKey& drafts);
  [[nodiscard]] bool is_saved_later(std::string_view key, std::size_t request_end) const;
  [[nodiscard]] bool may_release_lock(const Command& command, const Request& request) const;
  [[nodiscard]] bool holds_back(std::string_view key);
  void reject(const Command* command, const std::string& error, Reply& reply);
  void collect_keys(const Command& command, std::span<const std::string_view> arguments);
  [[nodiscard]] std::string_view stored_key(std::string_view key);
  [[nodiscard]] RequestLimits limits() const;
  [[nodiscard]] bool peek(std::string_view input);
  void queue_invalidation(std::optional<std::string_view> key);
  [[nodiscard]] Pipeline pipeline_behind(std::size_t request_bytes) const;

  Node& node_;
  Transport& transport_;
  Parser parser_;
  Waits waits_;
  Fetches fetches_{node_, waits_};
  Decision decision_{node_, waits_, fetches_, client};
  Holds holds_{node_, waits_, fetches_, client};
  Commit commit_{node_, waits_, holds_, client};
  Replies replies_;
  Stopwatch stopwatch_{node_, transport_, client};
  const Command* late_command_ =
      nullptr;              // The command for which a job or `reply_later` writes `late_reply_`.
  std::string_view input_;  // During `serve`, the client's bytes that are not consumed yet.
  ReadCounts reads_;        // The reads in the last run of the current request.
  bool has_job_ = false;
  bool is_mid_array_ = false;  // The reply of EXEC still lacks elements.
  bool is_held_ = false;
  bool awaits_catch_up_ = false;  // The next command waits, because the cache has stalled.
  bool has_ended_ = false;
  bool has_more_ = false;
  bool is_stopped_ = false;
  bool has_input_ended_ = false, is_client_gone_ = false;
  std::function<void()> interrupt_;  // Ends the wait of `reply_later` early.
  Buffer late_reply_;                // Of a job, or from `reply_later`.
  Buffer executing_;                 // The requests of a transaction that EXEC has started.
  std::unordered_map<std::size_t, std::size_t> last_writes_;  // The last writes of the running transaction.
  std::size_t transaction_bytes_ = 0;                         // The size of `executing_` at its start.
  Buffer invalidations_;                                      // And other messages to a subscriber.
  TransactionSteps steps_{node_, client};
  const Step* step_ = nullptr;  // The current request, if it is a step of several commands.
  OverlappedCommands overlap_{node_, *this, waits_, fetches_, late_reply_};
  std::string violation_;
};

}  // namespace geolru::server
