// server/keys/scans.hpp – the cursors of SCAN. Thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <utility>

#include <geolru/scan.hpp>

#include "server/base/error.hpp"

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
  [[nodiscard]] ScanState resume(std::uint64_t cursor) {
    if (cursor == 0) return {};
    const std::lock_guard lock{mutex_};
    const auto found = states_.find(cursor);
    if (found == states_.end())
      throw CommandError{"ERR invalid cursor: it is of another server, or too old; begin again with 0"};
    // A client may repeat its last step if the reply was lost, but has no use for the one before.
    states_.erase(found->second.previous);
    return found->second.state;
  }
  /// Returns the cursor for the step after the one that `previous` began.
  [[nodiscard]] std::uint64_t suspend(ScanState state, std::uint64_t previous) {
    if (state.is_done()) return 0;
    const std::lock_guard lock{mutex_};
    last_name_ = last_name_ % scan_name_max + 1;
    if (states_.size() == suspended_scans_max) {
      const auto oldest = states_.lower_bound(last_name_);  // Names wrap around.
      states_.erase(oldest != states_.end() ? oldest : states_.begin());
    }
    states_.insert_or_assign(last_name_, Suspended{std::move(state), previous});
    return last_name_;
  }

 private:
  /// The largest cursor number. Some clients keep a cursor in 32 bits.
  static constexpr std::uint64_t scan_name_max = (std::uint64_t{1} << 31) - 1;
  static constexpr std::size_t suspended_scans_max = 8192;

  struct Suspended {
    ScanState state;
    std::uint64_t previous = 0;
  };

  std::mutex mutex_;
  std::map<std::uint64_t, Suspended> states_;
  std::uint64_t last_name_;
};

}  // namespace geolru::server
