// crdt/amendment.hpp – the rules for changing an entry's expiry or value without undoing a concurrent write.
// Pure functions.
//
// An amendment is a record with a new stamp, which competes just after the version that it read. Every set,
// erase or clear that beats the amended value therefore beats the amendment too, unless it was stamped in the
// same millisecond as that value. An entry "has no TTL" if it lives for all of either
// value of `max_ttl`; see max_ttls.hpp.
#pragma once

#include <cstdint>
#include <optional>

#include "crdt/attributes.hpp"
#include "crdt/register.hpp"

namespace geolru::crdt {

/// How far an amendment may raise its version, in order to outlive `max_ttl` after the value's write.
enum class Renewal : std::uint8_t {
  none,
  half,  ///< Up to `max_ttl` / 2 before now.
  full,  ///< Up to `max_ttl` / 16 before now. A short-lived entry is lengthened by an ordinary write.
};

struct AmendmentWish {
  bool changes_value = false;
  std::optional<Ms> ttl = std::nullopt;  ///< Counts from now. Nullopt keeps the expiry.
  Renewal renewal = Renewal::none;
  bool is_ordinary = false;  ///< The write competes as of its own stamp.
  bool is_hash = false;      ///< Of the new value, if it changes.
  Tags added_tags = {};
  /// A counter's first TTL must beat concurrent increments. That of a session or row must not compete with a set.
  bool is_no_counter = false;
};

/// The state of the amending node.
struct AmendmentRules {
  Ms max_ttl{}, max_drift{};
  Origin self{};
  WallMs wall{};
  WallMs now{};           ///< The hybrid clock's time, which is never before `wall`.
  WallMs first_ttl_at{};  ///< When this node last gave an entry its first TTL.
  Ms other_max_ttl{};
};

struct Amendment {
  std::optional<Hlc> as_of;  ///< Nullopt for an ordinary write.
  EntryPlan plan;            ///< Its times count from `as_of`, or else from now.
  WallMs expires{};          ///< Includes the stale period.
  bool gets_first_ttl = false;
  bool is_dropped = false;  ///< The record is a tombstone instead of the value. See key_rules.hpp.
};

/// Plans the record that follows `held`, which must be fresh. The record keeps the tags, the refresh time and
/// the length of the stale period.
[[nodiscard]] Amendment plan_amendment(const Meta& held, const Attributes& attributes,
                                       const AmendmentWish& wish, const AmendmentRules& rules);

/// Returns the options that yield these attributes in an entry with this whole TTL. Times count from `as_of`.
[[nodiscard]] EntryOptions options_of(const Attributes& attributes, Ms ttl);

}  // namespace geolru::crdt
