// server/keys/write_set.hpp – a set of writes, stored as the latest WriteToken of each node that made any of
// them. Plain values.
#pragma once

#include <algorithm>
#include <vector>

#include <geolru/write_token.hpp>

namespace geolru::server {

/// A client's atomic commands are written by their deciders, and a token covers only its own node's writes.
class WriteSet {
 public:
  /// The token of a large value stays beside later ones, because only its own confirmation awaits the value.
  void add(WriteToken token, bool is_large = false) {
    constexpr std::size_t writers_max = 64;
    if (token == WriteToken{}) return;
    if (is_large) large_.push_back(token);
    const auto same =
        std::ranges::find_if(tokens_, [&](WriteToken each) { return each.has_same_writer(token); });
    if (same != tokens_.end()) {
      *same = std::max(*same, token);
      return;
    }
    if (tokens_.size() == writers_max) tokens_.erase(tokens_.begin());
    tokens_.push_back(token);
  }

  void clear() {
    tokens_.clear();
    large_.clear();
  }
  [[nodiscard]] const std::vector<WriteToken>& large() const { return large_; }
  [[nodiscard]] const std::vector<WriteToken>& tokens() const { return tokens_; }

 private:
  std::vector<WriteToken> tokens_, large_;
};

}  // namespace geolru::server
