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
  void add(WriteToken token) {
    constexpr std::size_t writers_max = 64;
    if (token == WriteToken{}) return;
    const auto same =
        std::ranges::find_if(tokens_, [&](WriteToken each) { return each.has_same_writer(token); });
    if (same != tokens_.end()) {
      *same = std::max(*same, token);
      return;
    }
    if (tokens_.size() == writers_max) tokens_.erase(tokens_.begin());
    tokens_.push_back(token);
  }

  void clear() { tokens_.clear(); }
  [[nodiscard]] const std::vector<WriteToken>& tokens() const { return tokens_; }

 private:
  std::vector<WriteToken> tokens_;
};

}  // namespace geolru::server
