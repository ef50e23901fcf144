#include "gossip/cluster/own_impairment_monitor.hpp"

#include <algorithm>
#include <utility>

namespace geolru::gossip {

void OwnImpairmentMonitor::on_round(Now now, bool has_caught_up) {
  if (has_caught_up) {
    relinks_by_.reset();
    replication_lag_.on_round(now);
  }
  serves_this_round_ = false;
  misses_neighbour_ = !view_.absent_peers.unlinked_neighbours().empty();
  if (std::exchange(was_aside_, stands_aside(now)) == stands_aside(now)) return;
  was_aside_
      ? outbox_.log(now, Severity::warning, Topic::stands_aside, "begins", describe(now))
      : outbox_.log(now, Severity::info, Topic::stands_aside, "ends", "this member no longer stands aside");
}

OwnImpairmentMonitor::Aside OwnImpairmentMonitor::impairment(Now now) const {
  return relinks_by_                        ? Aside::emptied
         : clock_skew_.is_wrong()           ? Aside::wrong_clock
         : lifecycle_.bootstraps_late(now)  ? Aside::bootstrapping
         : replication_lag_.is_far_behind() ? Aside::far_behind
                                            : Aside::no;
}

/// A member that only lags must not give way to neighbours that are still copying, because load balancers avoid
/// those too.
bool OwnImpairmentMonitor::has_good_neighbour(Now now) const {
  const bool needs_warm = impairment(now) == Aside::far_behind;
  return links_.any_established([&](const Link& link) {
    return is_good_neighbour(now, link) && !(needs_warm && link.roles.is_cold());
  });
}

OwnImpairmentMonitor::Aside OwnImpairmentMonitor::aside(Now now) const {
  const Aside reason = impairment(now);
  return reason == Aside::no || now.steady < relinks_by_ || (!serves_this_round_ && has_good_neighbour(now))
             ? reason
             : Aside::no;
}

EscapedLogText OwnImpairmentMonitor::describe(Now now) const {
  constexpr const char* effect = "this member points its callers to its neighbours, because ";
  switch (aside(now)) {
    case Aside::wrong_clock:
      return EscapedLogText{effect, "its clock is wrong; check the time synchronisation of this host"};
    case Aside::emptied:
      return EscapedLogText{effect,
                            "it has emptied itself after a wrong clock, and is copying the data again"};
    case Aside::bootstrapping:
      return EscapedLogText{effect,
                            "its first copy was interrupted, and is not complete yet; check its network"};
    default:
      return EscapedLogText{effect, "it is far behind their writes; check its CPU limit and its network"};
  }
}

std::vector<Address> OwnImpairmentMonitor::refusing_seeds(Now now) const {
  std::vector<Address> seeds = dialer_.refusing_seeds(now.steady);
  if (seeds.empty()) return seeds;
  // A node that has bootstrapped from a warm neighbour has its region's settings, whatever another region says.
  const auto has_bootstrapped = [](const Link& link) {
    return link.roles.is_warm() && link.streams.in() == Link::In::live;
  };
  const auto is_heard_of = [&](const Member* member) { return view_.peers.is_alive(now, member->origin); };
  const auto heard = std::ranges::count_if(view_.peers.running_members(), is_heard_of);
  if (links_.any_established(has_bootstrapped) || std::cmp_less_equal(seeds.size(), heard)) seeds.clear();
  return seeds;
}

}  // namespace geolru::gossip
