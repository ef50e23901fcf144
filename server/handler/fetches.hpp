// server/handler/fetches.hpp – fetches the values that one client's requests need from other nodes. Use it
// only on the event loop's thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/handler/node.hpp"
#include "server/handler/pipeline.hpp"
#include "server/handler/waits.hpp"
#include "server/keys/drafts.hpp"

namespace geolru::server {

/// Returns how many keys to fetch together (in one round), estimated from the sizes of recent values.
[[nodiscard]] std::size_t keys_per_round(const Node& node);

/// When a request has to wait for another node, the keys of the requests behind it are fetched in the same
/// round. The results are kept until those requests are served, because a full node may evict them sooner.
///
/// A result holds for the request that waited for it, unless this node has since seen a newer write. A later
/// request uses it only while it is still the key's latest write, so a client always sees its own writes. A
/// round covers only requests that had arrived when it began, and keeps at most `max_buffer_bytes` for them.
class Fetches final : public EntrySource {
 public:
  using Keys = std::span<const std::string_view>;
  using Strings = std::span<const std::optional<Value>>;

  Fetches(Node& node, Waits& waits) : node_{node}, waits_{waits} {}

  /// Fetches the current request's keys for `entry()`. If this returns false, the handler must wait and then
  /// call `gather` again. Throws TRYAGAIN if the request modifies a value that another node holds, and that
  /// value does not arrive.
  [[nodiscard]] bool gather(Keys keys, Need need, const Pipeline& rest);
  /// Adds `keys` to the next `gather`, because the current request turned out to need them. Throws
  /// CommandError after too many rounds.
  void gather_also(const std::vector<std::string>& keys);
  /// Called when the request waits for something else, so that other clients may write its keys meanwhile.
  void on_waiting() { has_waited_ = true; }
  /// Replaces the entry of a gathered key by that of its decider.
  void correct(std::string_view key, std::optional<FetchedEntry> entry);
  [[nodiscard]] bool knows(std::string_view key) override;
  /// Returns whether an earlier fetch of the key is still current enough for a read-modify-write command.
  [[nodiscard]] bool has_result(std::string_view key) {
    return results_.contains(key) && settle(key, Need::rewrite);
  }
  /// Prefetches the keys of later pipelined requests while the current request waits for its decider. Does
  /// nothing if an earlier prefetch has examined requests that are not served yet.
  void fetch_ahead(const Pipeline& rest) {
    if (!has_round_) look_ahead(rest);
  }
  [[nodiscard]] std::optional<FetchedEntry> entry(std::string_view key) const override;

  // A faster form for reads of strings, which needs no entries.
  [[nodiscard]] bool can_read_strings() const { return !unread_strings().empty() || !has_round_; }
  /// Maximum number of keys for the next `read_strings`, unless one request has more.
  [[nodiscard]] std::size_t strings_max() const;
  /// Returns the values of `keys`, or nullopt if the handler must wait. Until `drop_strings` has dropped them
  /// all, a call returns the remaining values.
  [[nodiscard]] std::optional<Strings> read_strings(Keys keys, const Pipeline& rest);
  /// Called while `read_strings` waits. Its first `count` values are no longer needed.
  void skip_strings(std::size_t count) { strings_skipped_ = count; }
  void drop_strings(std::size_t count = std::numeric_limits<std::size_t>::max());

  /// Whether a value may have been read for a reply that is not written yet.
  [[nodiscard]] bool is_mid_read() const { return has_asked_ || strings_skipped_ != 0 || !strings_.empty(); }

  /// Called when requests are answered that took `input_bytes` of the client's bytes.
  void on_served(std::size_t input_bytes, bool is_executing_transaction);

 private:
  struct Result {
    std::optional<FetchedEntry> entry;
    Need need = Need::nothing;                    ///< The need of the fetch, if there was one.
    KeyPresence presence = KeyPresence::unknown;  ///< When the fetch ended without an entry.
    std::uint64_t request = 0;                    ///< The last request that gathered the key.
    bool is_unused = false;                       ///< No request has used the fetch's hit or miss yet.
    std::uint64_t proven_for = 0;  ///< The last request for which `prove_absences` has examined the key.
  };
  using Results = std::map<std::string, Result, std::less<>>;
  enum class For : std::uint8_t { current_request, later_requests };

  [[nodiscard]] Strings unread_strings() const { return Strings{strings_}.subspan(strings_read_); }
  [[nodiscard]] bool settle(std::string_view key, Need need);
  void catch_up_results();
  [[nodiscard]] bool prove_absences();
  [[nodiscard]] Results::iterator prepare(std::string_view key, Need need);
  void ask(std::vector<Results::iterator> wanted, For whom);
  void take(const std::vector<Results::iterator>& wanted, std::vector<std::optional<FetchedEntry>> entries,
            For whom);
  void look_ahead(const Pipeline& rest);

  Node& node_;
  Waits& waits_;
  Results results_;
  bool has_asked_ = false;     // For the current request.
  bool has_waited_ = false;    // Since the current request's results were last brought up to date.
  std::uint64_t request_ = 1;  // Numbers the current request.
  std::vector<std::string> further_keys_;  // The current request's keys from `gather_also`.
  unsigned further_rounds_ = 0;
  bool is_unavailable_ = false;  // A value that the current request needs exists, but has not arrived.
  bool has_round_ = false;
  std::size_t covered_bytes_ = 0;  // The client's unconsumed bytes that the round has examined.
  // The size of the running transaction's tail that the round has not examined, or npos for all of it.
  std::size_t uncovered_queued_bytes_ = std::string::npos;
  bool has_dropped_values_ = false;  // The round's values exceeded `max_buffer_bytes`.
  Values strings_;
  std::size_t strings_read_ = 0, strings_skipped_ = 0;
};

}  // namespace geolru::server
