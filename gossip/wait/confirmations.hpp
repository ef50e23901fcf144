// gossip/wait/confirmations.hpp – decides when a write of this node counts as confirmed, and notices slow
// neighbours. Not thread-safe: the engine serialises all calls.
//
// A neighbour that does not acknowledge a write in time is skipped until it has done so. One that is joining
// is not waited for; see Admission.
#pragma once

#include <array>
#include <optional>

#include "gossip/elect/admission.hpp"

namespace geolru::gossip {

/// The neighbours are asked again at this interval, because a stream that is not live passes no request on.
inline constexpr Ms confirmation_retry{25};
/// A neighbour is late after this many requests for one write. A stall of this node adds only one round.
inline constexpr unsigned rounds_when_late = 3;

class Confirmations : Component {
 public:
  Confirmations(Context& context, Election& election, const Admission& admission)
      : Component{context}, election_{election}, admission_{admission} {}

  /// Returns nullopt while the confirmation must wait, and false if a neighbour was skipped. The neighbour
  /// that has asked for the confirmation, if any, is not waited for.
  [[nodiscard]] std::optional<bool> result_of(Hlc write, LinkId asker, bool is_overdue);
  void note_late(Now now, Hlc write, LinkId asker);
  void add_to(Health& health, Now now) const;

 private:
  /// The times at which a neighbour has held up confirmations.
  struct Lateness {
    static constexpr std::size_t times_reported = 5;
    Hlc write;  // The last delayed write. No further delay is counted until the neighbour acknowledges it.
    std::size_t count = 0;
    std::array<SteadyMs, times_reported> times{};  // The array is used as a ring.
  };

  [[nodiscard]] bool is_awaited(const Link& link, Hlc write, LinkId asker) const;

  Election& election_;
  const Admission& admission_;
  PerLink<Hlc> missed_{links_};  // The last write that the neighbour did not acknowledge in time.
  PerLink<Lateness> lateness_{links_};
  bool has_missed_joining_ = false;
};

}  // namespace geolru::gossip
