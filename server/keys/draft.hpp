// server/keys/draft.hpp – a key as a command sees it, with the command's uncommitted changes. Use it only on
// the event loop's thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <geolru/entry.hpp>
#include <geolru/options.hpp>

#include "server/keys/fields.hpp"

namespace geolru::server {

using Ms = std::chrono::milliseconds;

/// Returns the time since the Unix epoch.
[[nodiscard]] Ms unix_time();

/// The lifetime that a command gives a key.
struct Lifetime {
  enum class Kind : std::uint8_t {
    standard,    ///< The cache's default TTL.
    limited,     ///< `ttl`. Zero or less erases the key.
    persistent,  ///< As long as the cache allows.
    kept,        ///< That of the replaced value, whose tags stay too.
  };
  Kind kind = Kind::standard;
  Ms ttl{};
  /// The expiry as a time since the Unix epoch, if the client gave an absolute time.
  std::optional<Ms> ends_at = std::nullopt;

  friend bool operator==(const Lifetime&, const Lifetime&) = default;
  [[nodiscard]] bool is_over() const { return kind == Kind::limited && ttl <= Ms::zero(); }
};

struct Expiry {
  Ms at{};  ///< Since the Unix epoch.
  Ms left{};
  bool is_persistent = false;
};

/// The longest TTL that the cache keeps to the millisecond, and the longest window of a count.
inline constexpr Ms exact_ttl_max = std::chrono::days{49};

/// Clients rely on keys without a TTL even under a cap: a rate limiter sends EXPIRE only if TTL answers -1. So an entry
/// that was written with all of `max_ttl` counts as persistent, and the cache keeps a client's TTL below that.
struct ExpiryRules {
  Ms max_ttl{};  ///< See Cache::max_ttl.
  Ms standard_ttl{};

  [[nodiscard]] Expiry expiry_of(const FetchedEntry& entry) const;
  /// `lifetime` must not be `kept`.
  [[nodiscard]] Ms ttl_of(Lifetime lifetime) const;
};

enum class Type : std::uint8_t { none, string, hash };

[[nodiscard]] constexpr std::string_view name_of(Type type) {
  return type == Type::none ? "none" : type == Type::string ? "string" : "hash";
}

inline constexpr std::size_t key_bytes_max = std::size_t{32} << 10;
/// A longer value is large: it travels apart from its write.
inline constexpr std::size_t small_bytes_max = std::size_t{256} << 10;
inline constexpr std::size_t value_bytes_max = std::size_t{8} << 20;

/// The last state of a key that has expired during a transaction. See SeenKeys.
struct Expired {
  Type type = Type::none;
  std::string value;
  Ms at{};  ///< The expiry, since the Unix epoch.
};

/// One key. A command reads and edits drafts only, and the Keyspace then commits the net change. So a command
/// that fails writes nothing, and one whose key has changed meanwhile can run again.
///
/// The commands of a step, a script or a batch share a draft, so an edit must not cost as much as the whole value.
/// A string is therefore copied once and then edited in place, and a hash stays decoded until `value` is called.
class Draft {
 public:
  enum class Change : std::uint8_t {
    none,
    lifetime,  ///< Only the expiry differs from that of `seen()`.
    amended,   ///< The value derives from that of `seen()`, and the tags stay.
    replaced,
    erased,
  };

  /// Each change updates `total_bytes` by the size of the new value, so it must outlive the changes.
  Draft(std::optional<FetchedEntry> seen, ExpiryRules rules, std::size_t& total_bytes)
      : seen_{std::move(seen)}, rules_{rules}, total_bytes_{&total_bytes} {}
  /// Goes on from the changes of another command.
  Draft(const Draft& other, std::size_t& total_bytes) : Draft{other} {
    total_bytes_ = &total_bytes;
    total_bytes += own_bytes();
  }
  /// Makes the draft of an absent key look as if the key were still there. Such a draft commits no change.
  void pretend(const Expired& state);
  [[nodiscard]] bool is_pretended() const { return is_pretended_; }
  /// Returns whether the value still has its expiry, under this key or under a new name.
  [[nodiscard]] bool keeps_expiry() const {
    return (exists() || is_renamed_) && lifetime_.kind == Lifetime::Kind::kept;
  }

  [[nodiscard]] Type type() const { return type_; }
  [[nodiscard]] bool exists() const { return type_ != Type::none; }
  /// Throws WRONGTYPE if the key has another type. The view is valid until the next change.
  [[nodiscard]] std::optional<std::string_view> value(Type wanted) const;
  /// Returns the size of `value`, without encoding a hash. It is 0 for an absent key.
  [[nodiscard]] std::size_t size() const;
  /// Returns the decoded hash, which is empty for an absent key. Throws WRONGTYPE for a string. The result is valid
  /// until the next change.
  [[nodiscard]] const Fields& fields();
  /// Returns the content of one field, under the same rules as `fields`. The first lookups do not decode the hash.
  [[nodiscard]] std::optional<std::string_view> field(std::string_view name);
  /// Returns whether the draft holds a decoded hash that only speeds up reads.
  [[nodiscard]] bool caches_fields() const { return fields_ && !are_fields_newer_ && !fields_->has_edits(); }
  /// Frees the decoded hash if `caches_fields`.
  void drop_cached_fields();
  [[nodiscard]] std::optional<Expiry> expiry() const;
  /// Whether the key has a tag, other than that of its database, whose name this node does not know.
  [[nodiscard]] bool has_unnamed_tags(bool has_database_tag) const {
    return seen_ && !has_new_tags_ && seen_->tags.size() > std::size_t{has_database_tag};
  }

  /// Called before a command whose effect or reply may depend on the key's value.
  void note_read() { is_read_ = is_read_ || change_ == Change::none; }
  /// Returns whether such a command has met the entry that was seen.
  [[nodiscard]] bool is_read() const { return is_read_; }

  void replace(Type type, std::string value, Lifetime lifetime, std::vector<std::string> tags = {});
  /// Called by a command that creates a lock or a counter, such as SETNX.
  void mark_as_add() { is_add_ = true; }
  /// Changes the value to a string, and keeps the expiry and tags. Creates a missing key.
  void amend(std::string value);
  /// Like `amend`, for a part of a string. Fills any gap before `offset` with zeros.
  void write_at(std::size_t offset, std::string_view part);
  /// Like `amend`, for alternating names and contents of fields. Returns how many fields are new.
  std::size_t set_fields(std::span<const std::string_view> pairs, Fields::Edit edit = Fields::Edit::written);
  /// Returns how many of the fields existed. Erasing the last field erases the key, as a save.
  std::size_t erase_fields(std::span<const std::string_view> names);
  /// Like `amend`, for a `sum` that is the old value plus `amount`.
  void add(std::int64_t amount, std::int64_t sum);
  /// The key must exist.
  void set_lifetime(Lifetime lifetime);
  /// An erase that `is_save` does not log a session out.
  void erase(bool is_save = false);
  /// Makes the key look absent, without a change to commit. See SeenKeys.
  void hide() {
    erase();
    change_ = Change::none;
    is_hidden_ = true;
  }
  [[nodiscard]] bool is_hidden() const { return is_hidden_ && change_ == Change::none; }
  /// Erases the key after another key has taken over its value and its expiry.
  void erase_renamed() {
    erase();
    is_renamed_ = true;
  }

  // -- For the commit ------------------------------------------------------------------------------------

  [[nodiscard]] Change change() const { return is_pretended_ ? Change::none : change_; }
  [[nodiscard]] bool keeps_tags() const { return !has_new_tags_; }
  [[nodiscard]] bool is_large() const { return own_bytes() > small_bytes_max; }
  [[nodiscard]] bool is_add() const { return is_add_ && exists(); }
  [[nodiscard]] bool is_renamed() const { return is_renamed_; }
  [[nodiscard]] bool is_save() const { return is_save_ && change() == Change::erased; }
  /// Returns whether the change is valid only if the key still has the entry that the command read
  /// (`seen()`). That is so if the change keeps a part of that entry, or relies on the key being absent.
  [[nodiscard]] bool depends_on_seen() const {
    return change() != Change::none && change_ != Change::erased && (!has_new_tags_ || amends_absent_);
  }
  [[nodiscard]] const std::optional<FetchedEntry>& seen() const { return seen_; }
  /// Returns whether the change only removes all fields of the hash that was seen.
  [[nodiscard]] bool is_emptied() const { return is_emptied_ && change() == Change::erased; }
  /// Returns whether the key was absent, and is created by a command that would have kept an existing value, such as
  /// HSET, INCR or SETNX. Concurrent creations of that kind merge, unless a DEL has preceded the command.
  [[nodiscard]] bool creates() const {
    return !seen_ && !has_erased_ && change() == Change::replaced && (amends_absent_ || is_add_);
  }
  /// Returns the sum of the amounts if the string was only added to since it was seen or created.
  [[nodiscard]] std::optional<std::int64_t> all_added() const { return all_added_; }
  /// Returns the value of `EntryChange::edited_fields`, which is valid until the next change or call.
  [[nodiscard]] std::string_view edited_fields() const;
  /// The amount of the last `add`.
  [[nodiscard]] std::int64_t added() const { return added_; }
  [[nodiscard]] Lifetime lifetime() const { return lifetime_; }
  [[nodiscard]] const std::vector<std::string>& tags() const { return tags_; }

 private:
  [[nodiscard]] bool has_seen_value() const {
    return seen_ && (change_ == Change::none || change_ == Change::lifetime);
  }
  /// Returns the size of the new value, which `total_bytes_` includes.
  [[nodiscard]] std::size_t own_bytes() const {
    return are_fields_newer_ ? fields_->encoded_bytes() : value_.size();
  }
  void store(std::string value);
  template <typename Edit>
  std::size_t edit_fields(Edit edit);
  void mark_replaced(Type type, Lifetime lifetime, std::vector<std::string> tags);
  void mark_amended(Type type);

  std::optional<FetchedEntry> seen_;
  ExpiryRules rules_;
  std::size_t* total_bytes_;
  Change change_ = Change::none;
  Type type_ = !seen_ ? Type::none : seen_->is_hash ? Type::hash : Type::string;
  mutable bool are_fields_newer_ = false;  // `fields_` has changes that are not yet encoded in `value_`.
  std::uint8_t scans_ = 0;                 // The number of searches for a field in the encoded hash.
  mutable std::string value_;              // Used unless `has_seen_value`.
  std::shared_ptr<Fields> fields_;  // The decoded hash, or null. Copies of the draft share it until an edit.
  Lifetime lifetime_{Lifetime::Kind::kept};
  std::vector<std::string> tags_;
  bool has_new_tags_ = false;   // `tags_` replaces the tags of `seen_`.
  bool amends_absent_ = false;  // `amend` has created the key, as INCR and HSET do.
  std::int64_t added_ = 0;
  std::optional<std::int64_t> all_added_;
  mutable std::string edited_fields_;
  bool is_emptied_ = false, has_erased_ = false, is_read_ = false;
  bool is_pretended_ = false, is_renamed_ = false, is_add_ = false, is_save_ = false, is_hidden_ = false;
  Ms pretended_expiry_{};
};

using DraftsByKey = std::map<std::string, Draft, std::less<>>;

}  // namespace geolru::server
