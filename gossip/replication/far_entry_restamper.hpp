// gossip/replication/far_entry_restamper.hpp – schedules the daily pass that gives far entries new stamps. Without it,
// an entry's stamp would pass the retention, and no new member would accept the entry. Not thread-safe: the engine
// serialises all calls.
#pragma once

#include <optional>

#include "gossip/link/context.hpp"

namespace geolru::gossip {

class FarEntryRestamper : Component {
 public:
  FarEntryRestamper(Context& context, Now now)
      : Component{context}, next_pass_at_{now.steady + std::min(interval_, first_pass_after)} {}

  /// A resync may drop an entry that was restamped during a partition. So unless this node `is_in_step` with all of
  /// its peers, it restamps only the entries that cannot wait.
  void on_gossip_round(Now now, bool is_in_step) {
    if (!at_ && now.steady < next_pass_at_) return;
    if (!at_) {
      at_.emplace();
      next_pass_at_ = now.steady + interval_;
    }
    if (store_.restamp_far_entries(*at_, !is_in_step, now.wall)) at_.reset();
    timers_.now(Timer::pump);
  }

 private:
  /// The members of a region may all live for much less than a day.
  static constexpr Ms first_pass_after{10'000};

  const Ms interval_ = store_.options().cap().span() / 49;
  SteadyMs next_pass_at_;
  std::optional<crdt::ScanPoint> at_;  // Set while a pass runs.
};

}  // namespace geolru::gossip
