// crdt/eviction/hand.hpp – a position that goes round the groups of an index, and meets each once in a round.
// Values. It strides by about the golden section of the table (Knuth, TAOCP 3, 6.4), so any part of a round
// is spread evenly. A hand that emptied one end of the table would leave the other overfull.
#pragma once

#include <cstddef>
#include <numeric>

namespace geolru::crdt {

class Hand {
 public:
  /// At the first of `groups`, which are more than one and fewer than 2^32.
  explicit Hand(std::size_t groups) : groups_{groups}, stride_{groups * 0x9e3779b9 >> 32} {
    while (std::gcd(stride_, groups_) != 1) ++stride_;
    for (std::size_t i = 0; i < near_steps; ++i) near_ = after(near_);
    for (std::size_t i = 0; i < far_steps; ++i) far_ = after(far_);
  }

  [[nodiscard]] std::size_t group() const { return group_; }
  /// The groups that it comes to in `near_steps` and in `far_steps`, for prefetching.
  [[nodiscard]] std::size_t near() const { return near_; }
  [[nodiscard]] std::size_t far() const { return far_; }
  static constexpr std::size_t near_steps = 5, far_steps = 12;

  void advance() {
    group_ = after(group_);
    near_ = after(near_);
    far_ = after(far_);
  }
  /// The group that it comes to after this one. A division would cost more than the look at a group.
  [[nodiscard]] std::size_t after(std::size_t group) const {
    return group + stride_ - (group + stride_ >= groups_ ? groups_ : 0);
  }

 private:
  std::size_t groups_;
  std::size_t stride_;
  std::size_t group_ = 0, near_ = 0, far_ = 0;
};

}  // namespace geolru::crdt
