// crdt/key_rules.hpp – protects applications that only get, set and erase. Plain values and pure functions.
//
// An ordinary set beats every earlier write. That is wrong for a copy of a database's row, which may have
// been read before an erase, and for a session, which may have been read before a logout. So a set of such a
// key competes as of an earlier time. Only the writer applies these rules, and merges know nothing of them.
#pragma once

#include <map>
#include <string>

#include "crdt/amendment.hpp"

namespace geolru::crdt {

enum class KeyRule : std::uint8_t { none, database, session };

/// A write that takes longer to arrive has been held up by a fault.
inline constexpr Ms write_late_after{3'000};
/// A session cannot be set for this long after its erase, which outlasts the requests that had read it.
/// Afterwards it can, because many frameworks reuse the id of a stale cookie.
inline constexpr Ms logout_final_for{10'000};

class KeyRules {
 public:
  /// Returns false if the prefix already has another rule.
  bool add(std::string prefix, KeyRule rule) {
    return prefixes_.emplace(std::move(prefix), rule).first->second == rule;
  }
  [[nodiscard]] bool empty() const { return prefixes_.empty(); }
  /// Returns the rule of the longest prefix that matches.
  [[nodiscard]] KeyRule of(std::string_view key) const { return empty() ? KeyRule::none : find(key); }
  /// Identifies the prefixes and their rules. It is 0 if there are none.
  [[nodiscard]] std::uint64_t fingerprint() const;

  /// By this long after a commit, every replica has it, and every node has its erase.
  Ms period = write_late_after;
  /// Returns for how long the rules need a tombstone after it has arrived.
  [[nodiscard]] Ms memory() const { return empty() ? Ms{0} : std::max(period, logout_final_for); }

 private:
  [[nodiscard]] KeyRule find(std::string_view key) const;

  std::map<std::string, KeyRule, std::less<>> prefixes_;
};

/// What a node knows of a key that is about to be set.
struct KeyPast {
  KeyRule rule = KeyRule::none;
  Hlc group_erased;       ///< The last clear, or erase of one of the set's tags.
  Hlc unknown_up_to;      ///< Writes up to this time may have been forgotten, or missed during a restart.
  WallMs late_news_at{};  ///< When the node last learnt of a late write of any key.
  std::optional<Meta> held = std::nullopt;
  bool is_doubtful = false;        ///< An unknown write may have replaced `held`.
  WallMs came_by = WallMs::max();  ///< `held` arrived at this time or earlier.
};

/// Both plan the record of a set that would be `wish` as an ordinary write at `rules.now`.
[[nodiscard]] Amendment plan_database_set(const EntryPlan& wish, const KeyPast& past, Ms period,
                                          const AmendmentRules& rules);
[[nodiscard]] Amendment plan_session_set(const EntryPlan& wish, const KeyPast& past, bool is_replicated,
                                         const AmendmentRules& rules);

}  // namespace geolru::crdt
