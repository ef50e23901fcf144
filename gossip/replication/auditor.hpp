// gossip/replication/auditor.hpp – now and then two nodes compare sums over all that both should hold, so that a difference which no rule
// explains is found and mended. Serialised by the engine.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <variant>
#include <vector>

#include "gossip/link/context.hpp"
#include "gossip/replication/catch_up_client.hpp"
#include "gossip/replication/transfers.hpp"

namespace geolru::gossip {

class Auditor : Component {
 public:
  Auditor(Context& context, Now now, Replica& replica, const Watermarks& watermarks,
          const CatchUpClient& catch_up_client, Transfers& transfers)
      : Component{context},
        replica_{replica},
        watermarks_{watermarks},
        catch_up_client_{catch_up_client},
        transfers_{transfers},
        next_{now.steady + static_cast<int>(random_.below(timing::audit_rounds)) * options_.gossip_interval},
        next_slice_{static_cast<std::uint32_t>(random_.next())} {}

  /// A round of gossip: looks once more at parts that differed, and begins an audit if it is time.
  void begin_round(Now now);
  /// Compares some more slots. There may be millions.
  void resume(Now now);
  /// The link is gone.
  void forget(LinkId gone) { mismatches_.erase(gone); }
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
  void repair(Now now, Link& link, const std::vector<crdt::Incoming>& records);

 private:
  /// The exchange of audits with one peer.
  struct AuditState {
    SteadyMs next_accepted{};      // The peer's audits are ignored before this time.
    SteadyMs repairs_until{};      // Until this time the peer may still answer a request for missing writes.
    bool second_look_due = false;  // The peer was sent an audit, and may answer with the parts that differ.
    bool versions_due = false;     // The peer was sent such an answer, and may list its versions.
  };
  /// Parts that differed in a peer's audit.
  struct Mismatch {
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

  Replica& replica_;
  const Watermarks& watermarks_;
  const CatchUpClient& catch_up_client_;
  Transfers& transfers_;
  SteadyMs next_;
  std::uint32_t next_slice_;
  bool is_over_ = false;
  std::map<LinkId, Mismatch> mismatches_;  // Invariant: of links.
  std::deque<Scan> scans_;                 // Invariant: Timer::audits is due while there is any.
  PerLink<AuditState> states_{links_};
};

}  // namespace geolru::gossip
