// gossip/link/outbox.hpp – queues the engine's outputs in order: messages, log lines and other requests.
// Bounds the unsent bytes, with a send window for each link and a budget that all links share.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "gossip/core/types.hpp"
#include "gossip/link/links.hpp"

namespace geolru::gossip {

/// When the send budget of all links is used up, data must wait, but each link may still send a few control
/// messages, such as heartbeats.
enum class Priority : std::uint8_t { data, control };

[[nodiscard]] EscapedLogText name_of(const Link& link);

[[nodiscard]] std::uint64_t values_in(std::span<const crdt::Outgoing> records);

/// Returns true if the link has room for a request or an answer. Such messages may exceed the send window a
/// little, because a caller waits for each of them and the window is often full for only a moment.
[[nodiscard]] inline bool has_room_for_calls(const Link& link) {
  return link.window.unsent() < limits::link_window_bytes + limits::link_request_bytes / 2;
}

class Outbox {
 public:
  explicit Outbox(EngineStats& stats) : stats_{stats} {}

  /// This bit is set in the id of each request that this node makes on behalf of a follower. add() queues the
  /// result of such a request for take_for_followers(), instead of passing it out of the engine.
  static constexpr std::uint64_t follower_bit = std::uint64_t{1} << 63;
  [[nodiscard]] static bool is_for_follower(auto id) { return (std::to_underlying(id) & follower_bit) != 0; }
  template <typename Result>
  void add(Result output) {
    if constexpr (requires { output.id; }) {
      if (is_for_follower(output.id)) return for_followers_.push_back(std::move(output));
    }
    outputs_.emplace_back(std::move(output));
  }
  [[nodiscard]] bool has_for_followers() const { return !for_followers_.empty(); }
  [[nodiscard]] std::vector<Output> take_for_followers() { return std::exchange(for_followers_, {}); }
  [[nodiscard]] bool empty() const { return outputs_.empty(); }
  [[nodiscard]] std::optional<Output> poll();
  void poll(std::deque<Output>& to) { to.swap(outputs_); }

  // -- Messages --------------------------------------------------------------------------------------

  void send(Link& link, const Message& message) { send(link, encode_for(link, message)); }
  void send(Link& link, Frame frame, bool may_wait = false);
  /// Sends a message that an atomic call or a confirmation waits for. If the send window is full, queues the
  /// message until there is space. The queue is bounded by count and not by bytes, so messages must be small.
  void send_or_defer(Link& link, const Message& message) { send_or_defer(link, encode_for(link, message)); }
  void send_or_defer(Link& link, Frame frame);
  /// Sends a message on a link between a follower and a member. No send window applies, so the caller must
  /// bound the queued bytes itself. Returns the size of the frame. A message with records needs the
  /// `longest_ttl` that its receiver accepts.
  std::size_t send(LinkId link, const Message& message, std::optional<Ms> longest_ttl = std::nullopt);
  /// Encodes a message for one link, without the values and TTLs that its peer would misread or reject.
  [[nodiscard]] Frame encode_for(const Link& link, const Message& whole);
  /// Encodes a message into a frame that can be sent on several links. If it has values with attributes,
  /// every peer must understand them.
  [[nodiscard]] Frame encode_once(const Message& message);

  /// Returns true if the send window has space. Otherwise marks the link as blocked, to be resumed later.
  [[nodiscard]] bool can_send(Link& link, Priority priority);
  /// Called when the network has accepted `bytes` of the link's output.
  void taken(Link& link, std::size_t bytes);
  /// Called when a link closes. Returns the link's unsent bytes to the shared budget.
  void forget(const Link& link) { unsent_ -= link.window.unsent(); }
  /// Calls `resume` for each link that waits for the shared send budget, oldest first, until it is used up.
  void give_turns(const Links& links, const std::function<void(Link&)>& resume);
  /// Returns the link's deferred messages, so that a caller can add a message that can_send() refused.
  [[nodiscard]] static Deferred& defer(Link& link) { return link.window.deferred_; }
  /// Unblocks the link. Removes and returns its deferred messages if they can be sent now.
  [[nodiscard]] Deferred take_deferred(Link& link);

  [[nodiscard]] std::string_view check(const Links& links) const;

  // -- The log ---------------------------------------------------------------------------------------

  /// Logs a line about `subject`, within the rate limits of LogRateLimiter. `parts` are formatted by EscapedLogText.
  template <typename... Parts>
  void log(Now now, Severity severity, Topic topic, std::string_view subject, const Parts&... parts) {
    log_words(now, severity, topic, subject, EscapedLogText{parts...});
  }
  template <typename... Parts>
  void log(Now now, Severity severity, Topic topic, const Link& link, const Parts&... parts) {
    log_words(now, severity, topic, subject_of(link), EscapedLogText{parts...});
  }
  /// Logs the summaries of rate-limited lines that are due, or all summaries if `flush` is set.
  void flush_log_if_due(Now now, bool flush);
  [[nodiscard]] SteadyMs log_due() const { return log_book_.due(); }

 private:
  void log_words(Now now, Severity severity, Topic topic, std::string_view subject,
                 const EscapedLogText& words);
  [[nodiscard]] static std::string subject_of(const Link& link);

  EngineStats& stats_;
  std::deque<Output> outputs_;
  std::vector<Output> for_followers_;
  LogRateLimiter log_book_;
  std::size_t unsent_ = 0;    // Invariant: the sum of the unsent bytes of all links.
  std::deque<LinkId> turns_;  // Invariant: holds all links that wait for the budget, and maybe closed ones.
};

}  // namespace geolru::gossip
