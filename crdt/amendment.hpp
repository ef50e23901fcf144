// crdt/amendment.hpp – the rules for changing an entry's expiry or value without undoing a concurrent erase.
// Pure functions.
//
// If a touch were an ordinary write, it would beat a logout that is still on its way from another region. So a
// touch or an atomic change is an *amendment*: a record with a new stamp, whose version stays in the millisecond
// of the version that it read. A set, erase or clear of a later millisecond beats the amended value, and
// therefore beats the amendment too. Only writers apply these rules, and the merge knows nothing of them.
//
// The 65,536 ticks of that millisecond order concurrent amendments. A touch moves at most two ticks. A change
// moves to a tick that rises with the value's age, so that it beats earlier changes and many touches. Touches
// cannot do likewise, because they would then undo changes. Instead, a member repeats a touch that has lost to an
// older one; see `time_to_repeat`. That order discards the loser only if it cannot be joined; see lineage/join.hpp.
//
// An entry "has no TTL" if it has no expiry, or exactly the lifetime of a write that names none; see ttl_cap.hpp.
#pragma once

#include <cstdint>
#include <optional>

#include "crdt/attributes.hpp"
#include "crdt/register.hpp"
#include "crdt/ttl_cap.hpp"

namespace geolru::crdt {

/// Unless it is far, an entry expires within the *reach* of its version, which is `max_ttl` or 49 days. An amendment
/// can prolong it further only by raising the version. This says how far the version may rise. A renewed entry beats
/// the erases below its new version.
enum class Renewal : std::uint8_t {
  none,
  half,  ///< Up to half of the reach before now.
  full,  ///< Up to 1/16 of the reach before now. A short-lived entry is lengthened by an ordinary write.
};

/// What the caller asks of an amendment.
struct AmendmentWish {
  bool changes_value = false;            ///< False for a touch, which changes only the expiry.
  std::optional<Ms> ttl = std::nullopt;  ///< Counts from now. Nullopt keeps the expiry.
  Renewal renewal = Renewal::none;
  bool is_ordinary = false;  ///< The record is not backdated, and competes like a set.
  bool is_hash = false;      ///< The new value is one of the server's hashes.
  Tags added_tags = {};
  Hlc added_tags_erased_at =
      {};  ///< An entry that gains a tag must rise above this time, or it would count as erased.
  /// The entry is a session or a row, so its first TTL takes only the step of a touch. A counter's first TTL
  /// takes a larger step, in order to beat concurrent increments.
  bool is_no_counter = false;
};

/// The state of the amending node.
struct AmendmentRules {
  TtlCap cap;  ///< That of the caller.
  Ms max_drift{};
  Origin self{};
  WallMs wall{};
  WallMs now{};           ///< The hybrid clock's time, which is never before `wall`.
  WallMs first_ttl_at{};  ///< When this node last gave an entry its first TTL.
};

/// The plan for the record that an amendment writes.
struct Amendment {
  std::optional<Hlc> as_of;  ///< The time of the version, or nullopt for an ordinary write.
  EntryPlan plan;            ///< The TTL and attributes, counted from `as_of`, or else from now.
  WallMs expires{};          ///< Includes the stale period.
  bool gets_first_ttl = false;
  bool is_dropped = false;  ///< The record is a tombstone instead of the value. See key_rules.hpp.
};

/// Plans the record that follows `held`, which must be fresh. The record keeps the tags, the refresh time and
/// the length of the stale period.
[[nodiscard]] Amendment plan_amendment(const Meta& held, const Attributes& attributes,
                                       const AmendmentWish& wish, const AmendmentRules& rules);

/// Plans a record at `as_of` that ends when `source` does, and has these `options`. An emptied hash lasts for the
/// standard TTL instead.
[[nodiscard]] Amendment plan_successor(Hlc as_of, const Meta& source, const EntryOptions& options,
                                       const AmendmentRules& rules);

/// Returns the lowest version time at which a new record of `self` beats `held`.
[[nodiscard]] Hlc time_of_touch(const Meta& held, Origin self);

/// What a member knows when a peer's record beats the one that it serves.
struct RepeatFacts {
  WallMs now{};
  Ms max_drift{};
  WallMs applied_before{};  ///< The member has applied all other members' writes before this time.
  bool is_own = false;      ///< The member has written the held record.
};

/// Called when `winner` beats `held`, which this member still serves. If `held` is an amendment, and `winner` is
/// an older touch that would end the entry sooner, returns the version time at which the member must write `held`
/// again. That time is in the same millisecond, so the TTL and the attributes stay valid.
[[nodiscard]] std::optional<Hlc> time_to_repeat(const Incoming& held, const Incoming& winner,
                                                const RepeatFacts& facts);

/// Returns the options that yield these attributes in an entry with this whole TTL. Times count from `as_of`.
[[nodiscard]] EntryOptions options_of(const Attributes& attributes, Ms ttl);

}  // namespace geolru::crdt
