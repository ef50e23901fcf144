// crdt/max_ttls.hpp – the two values of `max_ttl` that a cluster has while deploys change it. Plain values.
#pragma once

#include <algorithm>

#include "crdt/stamp.hpp"

namespace geolru::crdt {

class MaxTtls {
 public:
  /// `other` is zero if the cluster has only one value.
  constexpr MaxTtls(Ms own, Ms other) : own_{own}, other_{other == Ms::zero() ? own : other} {}

  [[nodiscard]] constexpr Ms longest() const { return std::max(own_, other_); }
  [[nodiscard]] constexpr Ms shortest() const { return std::min(own_, other_); }
  /// Returns true if each of the two nodes knows the value that limits the other's writes.
  [[nodiscard]] constexpr bool agrees_with(const MaxTtls& peer) const {
    return contains(peer.own_) && peer.contains(own_);
  }
  /// Returns true if an entry with this lifetime counts as having no TTL.
  [[nodiscard]] constexpr bool is_unlimited(Ms lifetime) const {
    return contains(lifetime) || lifetime > longest();
  }
  /// Shortens a lifetime by 1 ms if it would otherwise count as having no TTL.
  [[nodiscard]] constexpr Ms limited(Ms lifetime) const {
    return contains(lifetime) && lifetime > Ms{1} ? lifetime - Ms{1} : lifetime;
  }

 private:
  [[nodiscard]] constexpr bool contains(Ms ttl) const { return ttl == own_ || ttl == other_; }

  Ms own_, other_;
};

}  // namespace geolru::crdt
