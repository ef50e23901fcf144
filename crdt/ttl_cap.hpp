// crdt/ttl_cap.hpp – the limits that follow from a caller's `max_ttl`, which may be unset. Plain values.
#pragma once

#include <algorithm>

#include "crdt/lifetime.hpp"

namespace geolru::crdt {

class TtlCap {
 public:
  /// `max_ttl` is `no_expiry` if it is unset. Every node remembers a write for at least `span`.
  constexpr explicit TtlCap(Ms max_ttl, Ms span = exact_ttl_max)
      : longest_{max_ttl == no_expiry ? no_expiry : std::min(max_ttl, span)}, span_{span} {}

  [[nodiscard]] constexpr bool is_set() const { return longest_ != no_expiry; }
  /// Returns the longest TTL that the caller gets.
  [[nodiscard]] constexpr Ms longest() const { return longest_; }
  /// Returns the TTL of a write that names none.
  [[nodiscard]] constexpr Ms standard() const {
    return is_set() ? longest_ : std::min<Ms>(std::chrono::hours{24}, span_);
  }
  /// Returns the longest lifetime of an entry that every tombstone outlives. An entry with a longer one is *far*: it
  /// needs a new stamp from time to time, and a partition that outlasts the span can undo its erase.
  [[nodiscard]] constexpr Ms span() const { return span_; }
  /// Returns the longest lifetime that the caller can give an entry which is not far.
  [[nodiscard]] constexpr Ms reach() const { return std::min(longest_, span_); }

  /// Returns true if an entry with this lifetime counts as having no TTL.
  [[nodiscard]] constexpr bool is_unlimited(Ms lifetime) const {
    return lifetime == standard() || lifetime == no_expiry;
  }
  /// Shortens a lifetime by 1 ms if it would otherwise pass for the standard one.
  [[nodiscard]] constexpr Ms limited(Ms lifetime) const {
    return lifetime == standard() && lifetime > Ms{1} ? lifetime - Ms{1} : lifetime;
  }
  /// Returns `ttl`, or the cap if that is shorter. Only `no_expiry` becomes a lifetime without a TTL.
  [[nodiscard]] constexpr Ms cut(Ms ttl) const {
    return ttl <= longest_ ? ttl : ttl > coarse_ttl_max ? longest_ : limited(longest_);
  }

 private:
  Ms longest_, span_;
};

}  // namespace geolru::crdt
