// gossip/cluster/dialer.hpp – schedules dials to seeds and members, with exponential back-off and jitter.
// A target is an address to dial. It identifies no node, because a different node may answer the next dial.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "gossip/cluster/dns_cache.hpp"

namespace geolru::gossip {

class Dialer {
 public:
  Dialer(const std::vector<std::string>& seeds, std::uint64_t random_seed);

  void resolved(SteadyMs now, const std::string& name, const std::vector<Address>& addresses);
  [[nodiscard]] bool is_seed(const std::string& name) const { return dns_.is_seed(name); }
  /// Adds a member's "host:port" as a target. `waits` delays the first dial, so the member can dial first.
  void learn(SteadyMs now, const std::string& address, Origin origin, bool waits);
  /// Returns the origin that is expected to answer at the address, or Origin::none.
  [[nodiscard]] Origin expected_at(const std::string& address) const;
  /// Keeps dialling the address of an expired member for an hour, to heal a partition that outlasts the
  /// membership records. Only the latest limits::lost_addresses_max such addresses are kept.
  void note_lost(SteadyMs now, const std::string& address);
  /// Drops the targets not in `members`, except seeds, linked targets and those kept by note_lost().
  void keep_only(SteadyMs now, const std::set<std::string>& members);
  void dialled(const std::string& target, LinkId link);
  /// Called when the handshake of a dialled link has succeeded. Resets the target's back-off.
  void succeeded(LinkId link, Origin origin);
  /// Detaches a link from its target, so that the target is due again at `next` even if the link stays open.
  void release(SteadyMs next, LinkId link);
  /// Called when a dial has reached the wrong node, such as this node itself. Detaches the link from its
  /// target and backs off. Returns the pause, or nullopt if the link has no target.
  std::optional<Ms> misled(SteadyMs now, LinkId link);
  /// Called after a protocol error on any link. Detaches the link, and backs off all addresses of `peer`.
  void offended(SteadyMs now, LinkId link, Origin peer);
  /// Called when a link has closed. If the handshake was `refused`, the next dial waits much longer.
  void ended(SteadyMs now, LinkId link, bool refused);
  /// Returns the seed for which the link was dialled, or an empty string.
  [[nodiscard]] std::string seed_of(LinkId link) const;
  [[nodiscard]] const std::string& seed_at(const std::string& target) const {
    return targets_.at(target).seed;
  }
  [[nodiscard]] std::optional<std::string> target_of(LinkId link) const;

  [[nodiscard]] std::vector<std::string> take_resolutions(SteadyMs now);
  struct Due {
    std::string target;
    Origin origin;  ///< The node that is expected to answer, or Origin::none.
    bool is_seed;
    SteadyMs rests_until;  ///< End of the longer back-off that applies if the member is presumed dead.
    friend bool operator==(const Due&, const Due&) = default;
  };
  [[nodiscard]] std::vector<Due> due(SteadyMs now) const;
  /// Returns a numeric address for the target, or nullopt if the target is postponed until its name resolves.
  [[nodiscard]] std::optional<Address> place_of(SteadyMs now, const std::string& target);
  void postpone(SteadyMs until, const std::string& target);
  /// Makes the target due at once, or as soon as the back-off after its last failure has ended.
  void dial_soon(SteadyMs now, const std::string& target);
  [[nodiscard]] SteadyMs deadline() const;
  [[nodiscard]] std::string_view check() const;

 private:
  struct Target {
    Origin origin = Origin::none;
    std::string seed;               // The seed name that last resolved to this address.
    SteadyMs kept_until{};          // End of the time for which an expired member's address is dialled.
    SteadyMs next{};                // Time of the next dial.
    SteadyMs backoff_until{};       // Earliest time to which dial_soon() may advance the next dial.
    SteadyMs dead_backoff_until{};  // End of the longer back-off for a member that is presumed dead.
    unsigned failures = 0;
    unsigned misled = 0;    // Number of consecutive dials that reached the wrong node.
    unsigned offences = 0;  // Number of recent protocol errors.
    SteadyMs offended_at{};
    std::optional<LinkId> link;
  };

  /// Ends the association between a link and its target. Returns the target, or null if the link has none.
  Target* detach(LinkId link);
  void lower_deadline(SteadyMs due) {
    if (deadline_) deadline_ = std::min(*deadline_, due);
  }

  Random random_;
  DnsCache dns_;
  std::map<std::string, Target> targets_;     // Keyed by numeric address, or by a member's DNS name.
  std::map<LinkId, std::string> dialled_;     // Invariant: lists exactly the targets that have a link.
  mutable std::optional<SteadyMs> deadline_;  // Caches deadline(). It may be too early, but never too late.
};

}  // namespace geolru::gossip
