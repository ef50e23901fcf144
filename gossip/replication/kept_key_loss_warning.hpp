// gossip/replication/kept_key_loss_warning.hpp – reports that this member has given up values of `kept_keys` because a
// bounded table had overflowed. Evictions are not among these losses. Not thread-safe: the engine serialises all calls.
#pragma once

#include "gossip/link/context.hpp"

namespace geolru::gossip {

class KeptKeyLossWarning : Component {
 public:
  explicit KeptKeyLossWarning(Context& context) : Component{context} {}

  void on_resync(Now now) {
    note(now,
         "a peer had forgotten writes that this member had missed, so this member dropped kept values that "
         "may "
         "have been stale; raise reserve_bytes on all members");
  }
  void on_repetition(Now now) {
    note(now,
         "sets that a follower had queued were not stored, and may have removed kept values; raise "
         "follower_bytes, or shorten the follower's outages");
  }
  void on_origins_dropped(Now now) {
    note(
        now,
        "so many members have started within 49 days that this member dropped the values of the oldest, kept "
        "ones too; let short-lived processes be followers");
  }

  void add_to(Health& health, Now now) const {
    if (now.steady < shown_until_) add_problem(health.problems, "kept_dropped", cause_);
  }

 private:
  static constexpr Ms shown_for{300'000};

  void note(Now now, const char* cause) {
    if (!store_.keeps_any()) return;
    shown_until_ = now.steady + shown_for;
    cause_ = cause;
  }

  SteadyMs shown_until_{};
  const char* cause_ = "";
};

}  // namespace geolru::gossip
