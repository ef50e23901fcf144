#include "gossip/replication/streams/backlog.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace geolru::gossip {
namespace {

/// Peers download a large value in chunks after they receive its record. If the value is evicted meanwhile,
/// it stays in memory for between one and two times this duration.
constexpr Ms large_value_hold{2'000};
/// Nodes that start together behind a load balancer form separate groups at first. The groups merge when a node
/// dials the balancer again and happens to reach another group, so this time allows each node several dials.
constexpr Ms forming_time = 3 * timing::shared_dial_first;
/// After a listener's restart, the nodes that only dial are back within this time.
constexpr Ms redialling_time{10'000};
constexpr int tables_waiting_max = 32;

}  // namespace

Backlog::Backlog(Context& context, Now now, const ClusterState& cluster, Digests& digests,
                 const Sender& sender)
    : Component{context},
      cluster_{cluster},
      digests_{digests},
      sender_{sender},
      started_at_{now.steady},
      has_linked_{options_.seeds.empty()},
      search_{options_.seeds.empty() ? std::nullopt : std::optional{Search{now.steady, {}}}},
      streamed_(store_.shard_count()),
      checkpoint_(store_.shard_count()) {}

// -- Stubs -------------------------------------------------------------------------------------------

/// A node that starts behind a partition has heard of none of the members on the other side, although they
/// hold values. Its only sign of them is that their addresses among the seeds do not answer. The same holds
/// for a node that has lost its last link or seen a whole region leave, since new members may start meanwhile.
void Backlog::note_strangers(Now now) {
  const bool is_linked = !links_.established().empty();
  // Nodes that only dial hear of each other through a listener. So after a listener's restart, the members
  // that its first peers name may not be all. Both sides keep every stub until the others have had time to dial.
  const Member* const own = cluster_.membership.find(store_.self());
  // Listeners that have all restarted know no more together than each does alone.
  const bool is_old = now.steady - started_at_ >= redialling_time;
  const bool listens = own == nullptr || !own->address.empty();
  const auto knows_all = [&](const Link& link) {
    if (link.peer().address.empty()) return is_old;
    return now.wall - link.peer().began >= redialling_time || (listens && (is_old || options_.seeds.empty()));
  };
  awaits_diallers_ = is_linked && !links_.any_established(knows_all);
  has_linked_ = has_linked_ || is_linked;
  std::set<std::string_view> regions;
  for (const auto& [origin, member] : cluster_.membership.all()) {
    if (!member.left) regions.insert(member.region);
  }
  const std::size_t regions_before = std::exchange(regions_known_, is_linked ? regions.size() : 0);
  if (regions_before > regions_known_ && !options_.seeds.empty()) {
    const Hlc since = Hlc::at(store_.clock().now(now.wall) - timing::acknowledgement_margin);
    search_ = {now.steady, search_ ? search_->acknowledged : since,
               std::max(regions_before, search_ ? search_->regions : 0)};
  }
  if (!search_) return;
  std::set<std::string_view> addresses;
  Ms cluster_age = now.steady - started_at_;
  for (const auto& [origin, member] : cluster_.membership.all()) {
    if (regions.contains(member.region)) addresses.insert(member.address);
    cluster_age = std::max(cluster_age, now.wall - member.began);
  }
  // A peer's own record arrives with its list of members.
  const bool has_list = links_.any_established(
      [&](const Link& link) { return cluster_.membership.find(link.peer().origin) != nullptr; });
  const Dialer::Seeds seeds = cluster_.dialer.seeds(addresses);
  if (!has_linked_ && seeds == Dialer::Seeds::silent) search_->began = now.steady;
  const bool is_forming = cluster_age < forming_time || regions.size() < search_->regions;
  const bool may_hide_nodes =
      seeds == Dialer::Seeds::silent || (seeds == Dialer::Seeds::shared && is_forming);
  if ((has_list && !may_hide_nodes) || now.steady - search_->began >= timing::member_lifetime)
    search_.reset();
}

void Backlog::on_link_lost(Now now, const Link& link) {
  const Member* const member = cluster_.membership.find(link.peer().origin);
  const bool was_needed = now.steady - link.activity.needed_at() < timing::unneeded_max;
  if (link.is_near() || !digests_.has_heard(link) || !was_needed || member == nullptr || member->left) return;
  if (relinking_.size() < limits::catch_ups_kept_max)
    relinking_[member->origin] = {now.steady, member->region, link.progress.watermarks().sorted()};
}

/// Returns the stamp up to which all peers without a link have every write, or nullopt if all are linked.
std::optional<Hlc> Backlog::acknowledged_by_absent(bool counts_dead) const {
  if (awaits_diallers_) return Hlc{};
  const std::optional<Hlc> least = cluster_.absences.acknowledged(counts_dead);
  return search_ ? std::min(least.value_or(search_->acknowledged), search_->acknowledged) : least;
}

/// Returns each origin's lowest watermark among all peers. Asks peers that are below `needed` for all their
/// watermarks, because a peer's heartbeats acknowledge only the origins that this node streams to it.
Stamps Backlog::acknowledged_by_all(Now now, std::optional<Hlc> by_absent, Hlc needed) {
  // A GC horizon above this node's own watermark is adopted by new peers, with which this node then has to
  // resync. So stubs count as acknowledged above it only while a catch-up is about to raise the watermark,
  // which it may never do while this node's clock and a peer's are apart.
  const bool is_catching_up =
      cluster_.clock_watch.clocks_apart() == 0 && links_.any_established([&](const Link& link) {
        const WallMs peer_time = link.progress.watermarks().find(link.peer().origin).ms();
        return link.streams.in() == Link::In::requested && peer_time <= now.wall + store_.options().max_drift;
      });
  const auto is_indirect = [&](const auto& row) {
    return row.first != options_.region && row.second.acknowledged.is_zero();
  };
  const auto only_dials = [](const Member* member) { return member->address.empty(); };
  const bool has_indirect_peer =
      options_.advertise.empty() && (std::ranges::any_of(cluster_.absences.regions(), is_indirect) ||
                                     std::ranges::any_of(cluster_.peers.running_members(), only_dials));
  const bool has_wrong_clock =
      links_.any_established([](const Link& link) { return link.progress.is_quarantined(); });
  const auto& links = links_.established();
  Stamps all = cluster_.watermarks.all();
  if (!links.empty()) learn_stamps(all, links.front().second->progress.watermarks().sorted());
  std::vector<bool> needs_report(links.size());
  for (auto& [origin, stamp] : all) {
    if (cluster_.watermarks.is_forgotten(origin)) continue;
    const Hlc watermark = cluster_.watermarks.of(origin);
    if (!is_catching_up) stamp = watermark;
    // Skip an origin that all peers had fully acknowledged last time. Most origins ended long ago.
    if (acknowledged_ && !has_wrong_clock && crdt::find_stamp(*acknowledged_, origin) == stamp) continue;
    if (by_absent) stamp = std::min({stamp, watermark, *by_absent});
    // The listener that has acknowledged a write may crash before it has passed the write on.
    if (has_indirect_peer) stamp = std::min(stamp, Hlc::at(now.wall - timing::acknowledgement_margin));
    for (const auto& [peer, lost] : relinking_) {
      if (const Hlc had = crdt::find_stamp(lost.watermarks, origin); !had.is_zero())
        stamp = std::min(stamp, had);
    }
    for (std::size_t i = 0; i < links.size(); ++i) {
      const Link* const link = links[i].second;
      // This node may forget a stub once no peer can still hold the value that the stub replaced. A peer
      // never held values that were replaced before it started, unless it restored a snapshot. So the peer
      // counts as having acknowledged all writes up to its start (`implied`), even if it has not said so.
      //
      // The start time is moved back by a margin, because a new peer copies its first watermarks from another
      // node, and they lag. If this node forgot writes above them, the peer would have to resync.
      //
      // The same limit applies when `origin` is the peer itself. Its writes may arrive here by a faster path
      // than its watermark. If this node forgot them at once, the peer would seem to have missed them.
      //
      // A peer with a wrong clock may have copied values without adopting their watermarks.
      const Hlc began = digests_.may_be_restored(*link) || link->progress.is_quarantined()
                            ? Hlc{}
                            : Hlc::at(link->peer().began - timing::acknowledgement_margin);
      const Hlc implied = std::min(watermark, began);
      const Hlc theirs = std::max(link->progress.watermarks().find(origin), implied);
      stamp = std::min(stamp, theirs);
      if (theirs < std::min(watermark, needed)) needs_report[i] = true;
    }
  }
  for (std::size_t i = 0; i < links.size(); ++i) {
    if (needs_report[i] && digests_.has_heard(*links[i].second))
      digests_.send_note(*links[i].second, Request::report);
  }
  return all;
}

void Backlog::update_acknowledged(Now now) {
  using Level = crdt::StubPressure::Level;
  note_strangers(now);
  std::erase_if(relinking_, [&](const auto& row) {
    const auto region = cluster_.absences.regions().find(row.second.region);
    const bool is_cut_off = region != cluster_.absences.regions().end() && region->second.lacks_link();
    return links_.with(row.first) != nullptr ||
           (!is_cut_off && now.steady - row.second.at >= timing::relink_wait);
  });
  const std::optional<Hlc> by_absent = acknowledged_by_absent();
  const crdt::StubPressure pressure = store_.stub_pressure();
  // The rules for keys need their tombstones even if memory is short, so acknowledgements count only later.
  const Ms delay = store_.options().key_rules.memory();
  const bool is_due =
      pressure.level == Level::waiting ||
      (pressure.level == Level::high && now.steady - acknowledged_at_ >= timing::store_update_interval);
  if (!by_absent && links_.established().empty()) {
    acknowledged_.reset();
    waiting_.clear();
  } else if (is_due && now.steady - acknowledged_at_ >= delay / tables_waiting_max) {
    // `needed` is the middle of the period for which the store has all stubs. Peers that have acknowledged
    // less are asked for their watermarks now, so that they answer before the store has to drop stubs.
    const WallMs oldest = pressure.horizon.ms();
    const Hlc needed = Hlc::at(oldest + (store_.clock().now(now.wall) - oldest) / 2);
    waiting_.emplace_back(now.steady,
                          std::make_shared<const Stamps>(acknowledged_by_all(now, by_absent, needed)));
    acknowledged_at_ = now.steady;
  }
  for (; !waiting_.empty() && waiting_.front().first + delay <= now.steady; waiting_.pop_front())
    acknowledged_ = waiting_.front().second;
  if (!acknowledged_ && (by_absent || !links_.established().empty())) {
    // Start with an empty table, which only makes the store keep more stubs. The real table takes origins ×
    // links steps to compute, so it is built only when memory for stubs runs short.
    acknowledged_ = std::make_shared<const Stamps>();
  }
  store_.keep_unacknowledged(acknowledged_);
}

// -- Values ------------------------------------------------------------------------------------------

void Backlog::update_streamed(Now now) {
  // While a peer is not yet receiving live changes, it may need any value that is still unsent. `is_blocked`
  // then stops the "sent" position from advancing, so that the store keeps those values.
  bool is_blocked =
      !has_linked_ && links_.established().empty() && now.steady - started_at_ < options_.connect_timeout;
  bool serves_chunks = false;
  bool has_neighbours = false;
  std::vector<const Link*> live;
  for (const auto& [origin, link] : links_.established()) {
    has_neighbours = has_neighbours || link->is_near();
    if (link->roles.role() == Role::none) continue;
    serves_chunks = serves_chunks || link->activity.is_serving_chunks(now.steady);
    if (link->streams.out() == Link::Out::live) {
      live.push_back(link);
    } else {
      is_blocked = true;
    }
  }
  const bool is_overdue = now.steady - checkpoint_at_ >= large_value_hold;
  for (std::size_t shard = 0; shard < streamed_.size(); ++shard) {
    crdt::Streamed& streamed = streamed_[shard];
    streamed.has_neighbours = has_neighbours;
    streamed.next = is_blocked ? std::min(streamed.next, store_.head(shard)) : crdt::Streamed::everything;
    for (const Link* link : live) streamed.next = std::min(streamed.next, sender_.cursor(*link).next[shard]);
    if (is_overdue) streamed.next_large = std::max(streamed.next_large, checkpoint_[shard]);
    streamed.next_large = serves_chunks ? std::min(streamed.next_large, streamed.next) : streamed.next;
    if (is_overdue) checkpoint_[shard] = std::min(streamed.next, store_.head(shard));
  }
  if (is_overdue) checkpoint_at_ = now.steady;
  store_.keep_unsent(streamed_);
}

}  // namespace geolru::gossip
