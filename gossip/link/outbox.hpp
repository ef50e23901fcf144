// gossip/link/outbox.hpp – the engine's outputs in the order decided: messages, lines of the log and wishes. Serialised by the
// engine.
// Bounds what links hold that the network has not taken: each has a window, and shares what is left for all.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "gossip/core/types.hpp"
#include "gossip/link/links.hpp"

namespace geolru::gossip {

/// Records may use up all room; digests, closes and the like go on in little.
enum class Priority : std::uint8_t { data, control };

/// A peer by its name and address, for logs.
[[nodiscard]] Words name_of(const Link& link);

/// Of these records, those with a value: for counters.
[[nodiscard]] std::uint64_t values_in(std::span<const crdt::Outgoing> records);

class Outbox {
 public:
  explicit Outbox(EngineStats& stats) : stats_{stats} {}

  void add(Output output) { outputs_.push_back(std::move(output)); }
  [[nodiscard]] bool empty() const { return outputs_.empty(); }
  [[nodiscard]] std::optional<Output> poll();
  void poll(std::deque<Output>& to) { to.swap(outputs_); }

  // -- Messages --------------------------------------------------------------------------------------

  void send(Link& link, const Message& message) { send(link, encode_once(message)); }
  void send(Link& link, Frame frame);
  /// For several links.
  [[nodiscard]] Frame encode_once(const Message& message);

  /// False: the link goes on when there is room.
  [[nodiscard]] bool can_send(Link& link, Priority what);
  /// The network took these bytes.
  void taken(Link& link, std::size_t bytes);
  /// The link is gone, with all that it had yet to send.
  void forget(const Link& link) { unsent_ -= link.window.unsent(); }
  /// Calls `resume` once for each link that waits for space which other links held, longest waiting first, while there is
  /// space.
  void give_turns(const Links& links, const std::function<void(Link&)>& resume);
  /// Returns the link's deferred messages, to which a caller adds the message that can_send() has not allowed.
  [[nodiscard]] static Deferred& defer(Link& link) { return link.window.deferred_; }
  /// Unblocks the link. Removes and returns its deferred messages if they can be sent now.
  [[nodiscard]] Deferred take_deferred(Link& link);

  /// Empty, or the invariant that does not hold for these links, which are all.
  [[nodiscard]] std::string_view check(const Links& links) const;

  // -- The log ---------------------------------------------------------------------------------------

  /// Logs a line about `subject`, unless it repeats itself: see LogBook. `parts` as Words has them.
  template <typename... Parts>
  void log(Now now, Severity severity, Topic topic, std::string_view subject, const Parts&... parts) {
    log_words(now, severity, topic, subject, Words{parts...});
  }
  template <typename... Parts>
  void log(Now now, Severity severity, Topic topic, const Link& link, const Parts&... parts) {
    log_words(now, severity, topic, subject_of(link), Words{parts...});
  }
  /// Tells of folded lines whose time is over; of all, if `ends`.
  void review_log(Now now, bool ends);
  /// When review_log() is next due.
  [[nodiscard]] SteadyMs log_due() const { return log_book_.due(); }

 private:
  void log_words(Now now, Severity severity, Topic topic, std::string_view subject, const Words& words);
  [[nodiscard]] static std::string subject_of(const Link& link);
  void add_lines(std::vector<Log>& lines);

  EngineStats& stats_;
  std::deque<Output> outputs_;
  LogBook log_book_;
  std::size_t unsent_ = 0;    // Invariant: the sum over all links.
  std::deque<LinkId> turns_;  // Invariant: the links that have `has_turn`, and some that are gone.
};

}  // namespace geolru::gossip
