// geolru/scan.hpp – the types of Cache::scan, which lists this node's entries.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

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
  /// True once this cursor has passed signs that other nodes hold entries which this node lacks, as when it
  /// has evicted some. `Cache::scan_peers` finds those.
  [[nodiscard]] bool is_partial() const { return is_partial_; }

 private:
  friend class Cache;
  std::uint64_t position_ = 0;
  bool done_ = false;
  bool is_partial_ = false;
};

/// The progress of a scan of all other members of the cluster. Like a Cursor, it holds no resources.
class PeerCursor {
 public:
  /// True once each member that was known at the start has been scanned or left out.
  [[nodiscard]] bool done() const { return has_begun_ && members_.empty(); }
  /// The number of members that did not answer, and whose keys may therefore be missing.
  [[nodiscard]] std::size_t left_out() const { return left_out_; }

 private:
  friend class Cache;
  struct Progress {
    std::uint64_t origin = 0;
    std::string name;
    std::uint64_t position = 0;
  };
  std::vector<Progress> members_;
  std::size_t left_out_ = 0;
  bool has_begun_ = false;
};

/// An entry that a scan has found.
struct Found {
  std::string key = {};
  std::chrono::milliseconds ttl{};  ///< The remaining time to live.
  std::size_t size = 0;             ///< The bytes of the value.
  bool is_hash = false;             ///< See `SetOptions::is_hash`.
};

}  // namespace geolru
