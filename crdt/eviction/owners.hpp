// crdt/eviction/owners.hpp – which members of a region keep the value of a key for those that do not read it. A value that
// does not change once it is made: thread-safe.
// Rendezvous hashing (Thaler and Ravishankar, "Using name-based mappings to increase hit rates", 1998), weighted by the
// logarithmic method (Schindelhauer and Schomaker, "Weighted distributed hash tables", 2005): a member that comes or goes
// moves its own share of the keys and no other.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "crdt/stamp.hpp"

namespace geolru::crdt {

class Owners {
 public:
  struct Member {
    Origin origin{};
    std::uint64_t weight = 1;  ///< In proportion to which it keeps keys; 0 counts as 1.

    friend bool operator==(const Member&, const Member&) = default;
  };

  /// `self` is one of `members`; each key is kept by `copies` of them, at least 1.
  Owners(std::vector<Member> members, Origin self, std::size_t copies);

  /// Whether `self` is a keeper of the key. About 2 ns for each member.
  [[nodiscard]] bool owns(KeyHash hash) const;
  /// The first `count` members by rank: the keepers, then the members that kept the key before or will keep it next.
  [[nodiscard]] std::vector<Origin> ranked(KeyHash hash, std::size_t count) const;

  [[nodiscard]] const std::vector<Member>& members() const { return members_; }
  [[nodiscard]] std::size_t copies() const { return copies_; }

 private:
  struct WeightClass {
    double exponent = 1;  // of the own draw: the draw that is as good for a member of this weight
    std::vector<std::uint64_t> salts{};  // of the others, one each
  };

  std::vector<Member> members_;  // by origin
  std::size_t copies_;
  std::uint64_t own_salt_ = 0;
  std::vector<WeightClass> others_;  // by weight
};

}  // namespace geolru::crdt
