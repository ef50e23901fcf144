// geolru/scan.hpp – the types of Cache::scan, which lists this node's entries.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>

namespace geolru {

/// The progress of a scan of one cache. It holds no resources, so a scan can be abandoned at any point.
class Cursor {
 public:
  /// The start of a scan.
  Cursor() = default;
  /// Resumes at a `position` of an earlier cursor of the same cache. Any other number is safe, but starts at
  /// an arbitrary point.
  explicit Cursor(std::uint64_t position) : position_{position} {}

  /// True once the scan has passed all entries.
  [[nodiscard]] bool done() const { return done_; }
  /// A number below 2^53, to hand to a client. It is zero at the start and at the end.
  [[nodiscard]] std::uint64_t position() const { return position_; }

 private:
  friend class Cache;
  std::uint64_t position_ = 0;
  bool done_ = false;
};

/// An entry that a scan has found.
struct Found {
  std::string key = {};
  std::chrono::milliseconds ttl{};  ///< The remaining time to live.
  std::size_t size = 0;             ///< The bytes of the value.
};

}  // namespace geolru
