// crdt/key_rules.hpp – protects applications that only get, set and erase. Plain values and pure functions.
//
// An ordinary set beats every earlier write. That is wrong for a copy of a database's row, which may have
// been read before an erase, and for a session, which may have been read before a logout. So a set of such a
// key competes as of an earlier time. Only the writer applies these rules, and merges know nothing of them.
#pragma once

#include <array>
#include <cstring>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "crdt/amendment.hpp"

namespace geolru::crdt {

enum class KeyRule : std::uint8_t { none, database, session };

/// A write that takes longer to arrive has been held up by a fault.
inline constexpr Ms write_late_after{3'000};
/// A session cannot be set for this long after its erase, which outlasts the requests that had read it.
/// Afterwards it can, because many frameworks reuse the id of a stale cookie.
inline constexpr Ms logout_final_for{10'000};

/// The keys that hold the regions' shares of a counter begin with this, and end with a NUL and its name.
inline constexpr std::string_view cell_prefix{"\0count\0", 7};
[[nodiscard]] inline bool is_counter_cell(std::string_view key) { return key.starts_with(cell_prefix); }
/// Returns the counter's name for a cell, and otherwise the key.
[[nodiscard]] inline std::string_view name_for_users(std::string_view key) {
  return is_counter_cell(key) ? key.substr(key.find('\0', cell_prefix.size()) + 1) : key;
}

/// Returns true for a session of Django's engine `cache`, whatever precedes that engine's prefix. The session's id has
/// 32 characters. In a spare key of the Python back end, "@" and 12 digits follow.
[[nodiscard]] inline bool is_django_session(std::string_view key) {
  constexpr std::string_view engine = "django.contrib.sessions.cache";
  constexpr std::size_t size = engine.size() + 32, suffix = 13;
  if (key.size() < size) return false;
  if (key.size() >= size + suffix && key[key.size() - suffix] == '@') key.remove_suffix(suffix);
  return std::memcmp(key.data() + key.size() - size, engine.data(), engine.size()) == 0;
}

/// The three lists of prefixes in one table. A key has the rule of the longest prefix that has one, and is kept
/// if any kept prefix matches. Each row repeats what it inherits from shorter prefixes, so one look-up finds both.
class KeyRules {
 public:
  struct Row {
    std::size_t number = 0;
    KeyRule rule = KeyRule::none;
    std::size_t rule_from = 0;  ///< The size of the prefix that has the rule.
    bool is_kept = false;
  };
  /// A prefix and its rule. An item without a rule is one of the kept prefixes.
  using Item = std::pair<std::string, KeyRule>;

  /// Adds an item. Returns false if the prefix already has another rule.
  bool add(const std::string& prefix, KeyRule rule);
  /// Returns true if no prefix has a rule.
  [[nodiscard]] bool empty() const { return !has_rules_; }
  /// Returns true if a list names kept keys.
  [[nodiscard]] bool keeps_any() const { return has_kept_ || (has_sessions_ && keeps_sessions); }
  [[nodiscard]] const std::vector<Item>& items() const { return items_; }
  [[nodiscard]] const std::map<std::string, Row, std::less<>>& rows() const { return rows_; }

  /// Returns the row of the longest prefix that matches, or null.
  [[nodiscard]] const Row* find(std::string_view key) const { return may_match(key) ? search(key) : nullptr; }
  /// Returns false for most keys that no prefix matches, in a few instructions.
  [[nodiscard]] bool may_match(std::string_view key) const {
    return key.size() < sizeof(Head) || key.front() == cell_prefix.front() || has_head_[slot_of(key.data())];
  }
  [[nodiscard]] KeyRule of(std::string_view key) const;
  [[nodiscard]] bool keeps(std::string_view key) const {
    return keeps(key, keeps_any() ? find(key) : nullptr);
  }
  /// `row` is the result of `find(key)`.
  [[nodiscard]] bool keeps(std::string_view key, const Row* row) const {
    const bool is_listed =
        row != nullptr && (row->is_kept || (row->rule == KeyRule::session && keeps_sessions));
    return is_listed || keeps_unlisted(key);
  }
  [[nodiscard]] bool keeps_unlisted(std::string_view key) const {
    return is_django_session(key) && keeps_sessions;
  }
  /// Returns true if a false miss of the key would end a session or free a lock.
  [[nodiscard]] bool is_precious(std::string_view key) const {
    return keeps(key) || of(key) == KeyRule::session;
  }
  /// Identifies the lists. It is 0 if they are empty.
  [[nodiscard]] std::uint64_t fingerprint() const;

  /// Keeps the keys with the rule for sessions, and Django's sessions. A follower has only copies, and keeps none.
  bool keeps_sessions = false;
  /// By this long after a commit, every replica has it, and every node has its erase.
  Ms period = write_late_after;
  /// Returns for how long the rules need a tombstone after it has arrived.
  [[nodiscard]] Ms memory() const { return empty() ? Ms{0} : std::max(period, logout_final_for); }

 private:
  /// The first bytes of a key, as many as the shortest prefix has.
  using Head = std::uint64_t;
  [[nodiscard]] std::size_t slot_of(const char* key) const {
    Head head = 0;
    std::memcpy(&head, key, sizeof head);
    return (head & head_mask_) * 0x9e3779b97f4a7c15 >> 56;
  }
  [[nodiscard]] const Row* search(std::string_view key) const;
  void index_heads();

  Head head_mask_ = 0;
  std::array<bool, 256> has_head_{};  // By the hash of a prefix's head.
  std::vector<Item> items_;
  std::map<std::string, Row, std::less<>> rows_;
  bool has_rules_ = false, has_kept_ = false, has_sessions_ = false;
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
