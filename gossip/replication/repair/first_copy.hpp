// gossip/replication/repair/first_copy.hpp – how far a member has come with its first copy of the cluster's data.
#pragma once

#include <algorithm>
#include <cstdint>

namespace geolru::gossip {

class FirstCopy {
 public:
  /// The senders of a catch-up, by how much it proves. A `joiner` may be empty itself, and the others have joined.
  enum class From : std::uint8_t { joiner, peer, neighbour };

  explicit FirstCopy(bool is_restored) : is_restored_{is_restored} {}

  void on_caught_up(From sender) {
    has_ended_ = true;
    best_ = std::max(best_, sender);
  }
  void on_emptied() { has_ended_ = is_restored_ = false; }

  /// Returns true once any catch-up has completed since the store was last emptied.
  [[nodiscard]] bool has_ended() const { return has_ended_; }
  [[nodiscard]] bool has_come(From at_least) const { return best_ >= at_least; }
  /// Returns true if a resync would cost nothing. `hides_replicas` is the store's.
  [[nodiscard]] bool has_nothing_to_lose(bool hides_replicas) const {
    return !is_restored_ && (!has_ended_ || (hides_replicas && !has_come(From::peer)));
  }

 private:
  bool is_restored_, has_ended_ = false;
  From best_ = From::joiner;
};

}  // namespace geolru::gossip
