// geolru/write_token.hpp – names a write, so that a caller can wait for it.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <version>
#ifdef __cpp_lib_format
#include <format>
#endif

#include <geolru/export.hpp>
#include <geolru/standard.hpp>

namespace geolru {

/// Names one write of one cache. Of two writes of the same cache the later one has the greater token, and
/// waiting for it waits for the earlier one as well. A default token names no write.
class WriteToken {
 public:
  WriteToken() = default;
  friend auto operator<=>(const WriteToken&, const WriteToken&) = default;

  /// Whether one cache made both writes. The writes of atomic calls are made by their deciders.
  [[nodiscard]] bool has_same_writer(const WriteToken& other) const { return origin_ == other.origin_; }

  /// 33 characters, digits, `a` to `f` and a hyphen, as for a cookie: another node of the cluster can wait
  /// for the write.
  [[nodiscard]] GEOLRU_API std::string to_string() const;
  /// The token that `to_string` wrote; nullopt for any other text. An invented token names no write: waiting
  /// for it takes the whole timeout.
  [[nodiscard]] GEOLRU_API static std::optional<WriteToken> from_string(std::string_view text);

 private:
  friend class Cache;
  std::uint64_t time_ = 0;
  std::uint64_t origin_ = 0;
};

}  // namespace geolru

#ifdef __cpp_lib_format
/// Formats the text of `to_string` like a string.
template <>
struct std::formatter<geolru::WriteToken> : std::formatter<std::string_view> {
  auto format(const geolru::WriteToken& token, auto& context) const {
    return std::formatter<std::string_view>::format(token.to_string(), context);
  }
};
#endif
