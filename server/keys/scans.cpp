#include "server/keys/scans.hpp"

#include <utility>

#include "server/base/error.hpp"

namespace geolru::server {
namespace {

/// The largest cursor number. Some clients keep a cursor in 32 bits.
constexpr std::uint64_t scan_name_max = (std::uint64_t{1} << 31) - 1;
constexpr std::size_t suspended_scans_max = 8192;

}  // namespace

ScanState Scans::resume(std::uint64_t cursor) {
  if (cursor == 0) return {};
  const std::lock_guard lock{mutex_};
  const auto found = states_.find(cursor);
  if (found == states_.end())
    throw CommandError{"ERR invalid cursor: it is of another server, or too old; begin again with 0"};
  // A client may repeat its last step if the reply was lost, but has no use for the one before.
  states_.erase(found->second.previous);
  return found->second.state;
}

std::uint64_t Scans::suspend(ScanState state, std::uint64_t previous) {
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

}  // namespace geolru::server
