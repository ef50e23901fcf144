// gossip/core/log_book.hpp – escapes and rate-limits every line that a node logs. Not thread-safe.
// Network errors repeat, and a peer chooses its own names. Neither may flood the log or forge a line.
#pragma once

#include <array>
#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "crdt/stamp.hpp"

namespace geolru::gossip {

using crdt::Ms;
using crdt::SteadyMs;

enum class Severity : std::uint8_t { debug, info, warning, error };

struct Log {
  Severity severity;
  std::string text;
};

/// The category of a log line. Each topic has its own rate limit, so a noisy topic cannot hide another.
enum class Topic : std::uint8_t {
  started,
  joined,
  connected,
  lost,
  dial_failed,
  disconnected,       // This node closed a link.
  peer_disconnected,  // The peer closed a link.
  node_refused,       // This node refused a peer's hello.
  refused_by,         // A peer refused this node.
  ttl_cut,            // A node of release 0.9 limits all TTLs.
  stamp_refused,      // This node refused a peer's stamp.
  stamp_refused_by,
  turned_away,
  not_accepting,
  name_unresolved,
  seed_unreachable,
  no_member,    // A follower has never had a member.
  led_to_self,  // A dialled address led to this node itself.
  led_astray,   // A dialled address led to another node than expected.
  own_address,
  members_full,
  similar_region,
  duplicate_name,
  large_zone,
  neighbour_far,
  own_clock,
  clock_followed,  // The wall time followed a step of the system clock.
  clock_not_followed,
  clocks_apart,
  stands_aside,
  new_incarnation,
  resync,
  values_dropped,  // A resync dropped values.
  reserve_low,
  key_rules,
  save_dropped,
  rows_swept,
  cleared,
  audit,
  key_list,  // A peer did not list its keys.
  ingress,
  unsent,       // The node closed with unacknowledged writes.
  writes_lost,  // A follower's list of writes overflowed.
  snapshot,
  members_file,
  tls_failed,  // A peer failed to authenticate, or its bytes were altered in transit.
  tls_files,
  insecure,
};
inline constexpr std::size_t topics = static_cast<std::size_t>(Topic::insecure) + 1;

/// A name that is logged in quotation marks, so that text chosen by a peer stands apart from the message.
struct Quoted {
  std::string_view text;
};

/// Builds text that is safe to log. String literals, numbers and durations are appended as they are. Every
/// other string is escaped and truncated, so a peer's bytes cannot reach a log line unescaped.
class EscapedLogText {
 public:
  template <typename... Parts>
  explicit EscapedLogText(const Parts&... parts) {
    (add(parts), ...);
  }

  [[nodiscard]] const std::string& text() const { return text_; }

 private:
  template <std::size_t size>
  void add(const char (&literal)[size]) {
    text_.append(literal, size - 1);
  }
  void add(std::string_view foreign);  // Escapes control characters, invalid UTF-8, backslashes and quotes.
  void add(Quoted name) {
    text_ += '"';
    add(name.text);
    text_ += '"';
  }
  void add(const EscapedLogText& words) { text_ += words.text_; }
  void add(crdt::Origin origin);  // Appends 16 hexadecimal digits.
  void add(Ms time) { text_ += std::to_string(time.count()) + " ms"; }
  template <std::integral Number>
  void add(Number number) {
    text_ += std::to_string(number);
  }

  std::string text_;
};

/// Rate-limits log lines. Lines over the limit are suppressed, and summed up when their time window ends.
class LogRateLimiter {
 public:
  /// Appends the line to `output`, unless its topic or its `subject` has reached the rate limit.
  void add(SteadyMs now, Severity severity, Topic topic, std::string_view subject,
           const EscapedLogText& words, std::vector<Log>& output);

  /// Appends to `output` the summaries of the windows that have ended, or of all windows if `flush` is set.
  void on_tick(SteadyMs now, bool flush, std::vector<Log>& output);
  [[nodiscard]] SteadyMs due() const { return due_; }

  static constexpr Ms window{60'000};
  /// The window doubles up to this length while a condition persists, such as an unreachable seed.
  static constexpr Ms window_max{3'600'000};
  static constexpr unsigned times_max = 3;            ///< Maximum lines about one subject in a window.
  static constexpr std::size_t lines_per_topic = 30;  ///< Maximum lines of one topic in a window.

 private:
  struct Subject {
    std::uint64_t hash;
    unsigned times;
  };
  struct Budget {
    SteadyMs ends{};
    Ms length = window;
    std::vector<Subject> subjects;  // Invariant: holds at most lines_per_topic entries.
    std::size_t lines = 0;          // Number of lines logged in this window.
    std::uint64_t folded = 0;       // Number of lines suppressed in this window.
    Log last{};  // The text of the last suppressed line, and the highest severity that was suppressed.
  };
  void begin_window(SteadyMs now, Topic topic, Budget& budget, std::vector<Log>& output);

  std::array<Budget, topics> budgets_;
  SteadyMs due_ = SteadyMs::max();  // The first end of a window with suppressed lines.
};

}  // namespace geolru::gossip
