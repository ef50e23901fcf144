// gossip/auditor.hpp – now and then two nodes compare sums over all that both should hold, so that a difference which no rule
// explains is found and mended. Serialised by the engine.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <variant>
#include <vector>

#include "gossip/random.hpp"
#include "gossip/replica.hpp"
#include "gossip/timers.hpp"
#include "gossip/transfers.hpp"

namespace geolru::gossip {

class Auditor {
 public:
  Auditor(Now now, Ms gossip_interval, Random& random, Replica& replica, const Knowledge& knowledge,
          const Links& links, Transfers& transfers, Outbox& outbox, Timers& timers, EngineStats& stats);

  /// A round of gossip: looks once more at parts that differed, and begins an audit if it is time.
  void begin_round(Now now);
  /// Compares some more slots. There may be millions.
  void go_on(Now now);
  /// The link is gone.
  void forget(LinkId gone) { doubts_.erase(gone); }
  /// This node leaves: it audits nobody any more.
  void stop();

  /// Empty, or the invariant that does not hold.
  [[nodiscard]] std::string_view check() const {
    return scans_.empty() || timers_.runs(Timer::audits) ? std::string_view{}
                                                         : "audits that have begun go on";
  }
  void on_audit(Now now, Link& link, const Audit& audit);
  void on_versions(Now now, Link& link, const ReceivedVersions& versions);
  /// The peer gives registers that an audit found missing here.
  void mend(Now now, Link& link, const std::vector<crdt::Incoming>& records);

 private:
  /// Parts that differed in a peer's audit.
  struct Doubt {
    crdt::AuditRange range;
    crdt::Parts parts;
  };
  /// An audit of this node's, or a peer's that is to be answered.
  struct Summing {
    crdt::AuditSums scan;
    Audit audit;
    bool is_peers = false;
  };
  struct Listing {
    crdt::AuditList scan;
    bool answer = false;  // The peer is to list its own.
  };
  /// Goes over all slots, some a turn, and is for this link.
  struct Scan {
    LinkId link{};
    std::variant<Summing, Listing> job;
    SteadyMs begun{};
  };

  [[nodiscard]] std::optional<crdt::AuditRange> settled_with(Now now, const Link& link);
  [[nodiscard]] bool may_compare(Now now, const crdt::AuditRange& range);
  [[nodiscard]] bool is_catching_up() const;
  void audit(Now now);
  void audit_again(Now now);
  void begin(Now now, Scan scan);
  void finish(Now now, Link& link, Summing& summing);
  void finish(Now now, Link& link, Listing& listing);
  void begin_audit(Now now, const Link& link, const crdt::AuditRange& range, crdt::Parts parts, bool again);
  void begin_list(Now now, const Link& link, const crdt::AuditRange& range, const crdt::Parts& parts,
                  bool answer);
  [[nodiscard]] bool lacks(Now now, const crdt::Meta& meta);

  const Ms pause_;  // between two audits
  Random& random_;
  Replica& replica_;
  crdt::Store& store_;
  const Knowledge& knowledge_;
  const Links& links_;
  Transfers& transfers_;
  Outbox& outbox_;
  Timers& timers_;
  EngineStats& stats_;
  SteadyMs next_;
  std::uint32_t next_slice_;
  bool is_over_ = false;
  std::map<LinkId, Doubt> doubts_;  // Invariant: of links.
  std::deque<Scan> scans_;          // Invariant: Timer::audits is due while there is any.
};

}  // namespace geolru::gossip
