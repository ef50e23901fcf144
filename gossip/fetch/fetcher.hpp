// gossip/fetch/fetcher.hpp – gets values that readers miss here from the peers that hold them, and gives peers theirs. Serialised by
// the engine.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <vector>

#include "gossip/cluster/ownership.hpp"
#include "gossip/fetch/leases.hpp"
#include "gossip/link/context.hpp"
#include "gossip/replication/replica.hpp"
#include "gossip/replication/transfers.hpp"

namespace geolru::gossip {

class Fetcher : Component {
 public:
  Fetcher(Context& context, Replica& replica, const Ownership& ownership, const Leases& leases,
          Transfers& transfers)
      : Component{context},
        replica_{replica},
        ownership_{ownership},
        leases_{leases},
        transfers_{transfers} {}

  /// Readers miss the values of these keys: each is answered by a FetchEnded.
  void fetch(Now now, std::span<const crdt::KeyHash> hashes);
  void on_fetched(Now now, Link& link, const ReceivedFetched& fetched);
  /// A value that travelled apart is here, or is not to be had.
  void end(Now now, crdt::KeyHash hash, bool found);
  /// Empty, or the invariant that does not hold.
  [[nodiscard]] std::string_view check() const {
    return fetching_.size() <= crdt::limits::fetches_max &&
                   (fetching_.empty() || timers_.runs(Timer::fetches))
               ? std::string_view{}
               : "fetches are bounded, and end";
  }
  void on_tick(Now now);
  /// The link is gone: it answers nothing any more.
  void forget(LinkId gone);

  /// A peer asks for values.
  void on_fetch(Now now, Link& link, const Fetch& fetch);

 private:
  /// One value that peers are asked for.
  struct Fetching {
    /// Whom it may ask.
    enum class Reach : std::uint8_t { region, everywhere };
    struct Asked {
      LinkId link{};
      bool answered = false;
    };
    /// A peer of another region that asked this node for it.
    struct Owed {
      LinkId link{};
      KeyVersion wanted;
    };

    crdt::Version version;  // zero: none is known
    Reach reach = Reach::everywhere;
    std::vector<LinkId> order;  // whom it is going to ask
    std::size_t next = 0;       // in `order`; the peers before it were asked or passed over
    std::vector<Asked> asked;
    SteadyMs next_ask{};  // then one more is asked beside those that have yet to answer
    SteadyMs give_up_at{};
    std::vector<Owed> owed;

    [[nodiscard]] auto find(LinkId link) { return std::ranges::find(asked, link, &Asked::link); }
    [[nodiscard]] bool is_awaited() const {
      return !std::ranges::all_of(asked, [](const Asked& one) { return one.answered; });
    }
  };

  [[nodiscard]] bool begin(Now now, crdt::KeyHash hash, Fetching::Reach reach);
  [[nodiscard]] std::vector<LinkId> order_of_asking(crdt::KeyHash hash, crdt::Version version,
                                                    Fetching::Reach reach);
  [[nodiscard]] std::vector<LinkId> order_by_distance(crdt::Version version) const;
  [[nodiscard]] Link* next_to_ask(Now now, crdt::KeyHash hash, Fetching& fetching);
  void ask_next(Now now, crdt::KeyHash hash, Fetching& fetching);
  void send_asks();
  [[nodiscard]] Fetching* answered(LinkId link, crdt::KeyHash hash);
  void take(Now now, Link& link, const crdt::Incoming& record, Fetching& fetching);
  [[nodiscard]] std::optional<crdt::Outgoing> give(Now now, const KeyVersion& wanted, bool or_newer);
  [[nodiscard]] std::optional<crdt::Outgoing> register_of(Now now, const KeyVersion& wanted);
  [[nodiscard]] bool look_around(Now now, Link& link, const KeyVersion& wanted);

  Replica& replica_;
  const Ownership& ownership_;
  const Leases& leases_;
  Transfers& transfers_;
  std::map<crdt::KeyHash, Fetching> fetching_;      // Invariant: limits::fetches_max at most.
  std::map<LinkId, std::vector<KeyVersion>> asks_;  // chosen and not yet sent
};

}  // namespace geolru::gossip
