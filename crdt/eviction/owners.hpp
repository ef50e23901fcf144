// crdt/eviction/owners.hpp – which members of a region own a key, and so hold its value for the other
// members. Immutable, and therefore thread-safe.
//
// Uses rendezvous hashing (Thaler and Ravishankar, "Using name-based mappings to increase hit rates", 1998),
// weighted by the logarithmic method (Schindelhauer and Schomaker, "Weighted distributed hash tables", 2005).
// A member that joins or leaves moves only its own share of the keys.
//
// Zones take turns: each zone's best member comes first, then each zone's second best, and so on. The first
// `copies` members in that order are the owners. So the best member of all is an owner with or without zones.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "crdt/stamp.hpp"

namespace geolru::crdt {

class Owners {
 public:
  struct Member {
    Origin origin{};
    std::uint64_t weight = 1;    ///< A member owns keys in proportion to its weight. 0 counts as 1.
    std::uint64_t identity = 0;  ///< Hashed in place of the origin, unless it is 0.
    std::uint64_t zone = 0;      ///< With 0, the member is a zone of its own.

    friend bool operator==(const Member&, const Member&) = default;
  };

  /// `self` owns nothing unless it is one of `members`. Each key has `copies` owners, and at least one.
  Owners(std::vector<Member> members, Origin self, std::size_t copies);

  /// Returns whether `self` is an owner of the key. Takes about 2 ns per member.
  [[nodiscard]] bool owns(KeyHash hash) const;
  /// Returns the first `count` members by rank: the owners, followed by the others in their order without
  /// zones. Those are the members that owned the key before, or would own it next.
  [[nodiscard]] std::vector<Origin> ranked(KeyHash hash, std::size_t count) const;

  [[nodiscard]] const std::vector<Member>& members() const { return members_; }
  [[nodiscard]] bool is_member() const { return is_member_; }
  [[nodiscard]] std::size_t copies() const { return copies_; }
  /// Returns false if `self` owns every key.
  [[nodiscard]] bool divides_keys() const { return !is_member_ || members_.size() > copies_; }
  /// Returns whether a member other than `self` owns keys.
  [[nodiscard]] bool has_others() const { return members_.size() > (is_member_ ? 1 : 0); }

 private:
  struct WeightClass {
    double exponent = 1;  // of the own draw: the draw that is as good for a member of this weight
    std::vector<std::uint64_t> salts{};  // of the others, one each
  };
  /// Some members other than `self`.
  struct Rivals {
    std::vector<WeightClass> by_weight{};
    std::size_t size = 0;

    /// Returns how many of the members rank above `self`, whose draw is `own`.
    [[nodiscard]] std::size_t count_better(KeyHash hash, std::uint64_t own) const;
  };

  void put_owners_first(std::span<std::pair<double, const Member*>> order) const;

  std::vector<Member> members_;  // by origin
  std::size_t copies_;
  std::uint64_t own_salt_ = 0;
  bool is_member_ = false, has_zones_ = false, has_one_weight_ = false;
  Rivals in_own_zone_, without_zone_;
  std::map<std::uint64_t, Rivals> other_zones_;
};

}  // namespace geolru::crdt
