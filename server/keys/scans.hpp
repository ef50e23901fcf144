// server/keys/scans.hpp – the cursors of SCAN. Thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>

#include <geolru/scan.hpp>

namespace geolru::server {

/// A scan passes this node's keys, and then those of all other members if this node lacks some.
struct ScanState {
  Cursor local;
  PeerCursor peers;

  [[nodiscard]] bool asks_peers() const { return local.done() && local.is_partial(); }
  [[nodiscard]] bool is_done() const { return asks_peers() ? peers.done() : local.done(); }
};

/// Maps cursor numbers to scan states, and drops the oldest state when full. A cursor does not encode the
/// scan's position, because each node orders its keys differently. If a client sent such a position to
/// another server, that server would skip keys.
class Scans {
 public:
  /// `seed` picks the first name, so that a cursor of another server or an earlier run is unlikely to be one.
  explicit Scans(std::uint64_t seed) : last_name_{seed} {}

  /// Throws CommandError if the state is forgotten.
  [[nodiscard]] ScanState resume(std::uint64_t cursor);
  /// Returns the cursor for the step after the one that `previous` began.
  [[nodiscard]] std::uint64_t suspend(ScanState state, std::uint64_t previous);

 private:
  struct Suspended {
    ScanState state;
    std::uint64_t previous = 0;
  };

  std::mutex mutex_;
  std::map<std::uint64_t, Suspended> states_;
  std::uint64_t last_name_;
};

}  // namespace geolru::server
