#include "gossip/replication/streams/write_retention.hpp"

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
constexpr Ms provisional_for = timing::relink_wait;
constexpr int tables_max = 32;

/// Returns `stamps`, each limited to its origin's stamp in `limits`, and to `most`.
std::shared_ptr<const Stamps> limited_to(const Stamps& limits, Stamps stamps, std::optional<Hlc> most = {}) {
  for (auto& [origin, stamp] : stamps)
    stamp = std::min({stamp, crdt::find_stamp(limits, origin), most.value_or(stamp)});
  return std::make_shared<const Stamps>(std::move(stamps));
}

/// Returns whether the store can keep stubs for absent members of other regions. Those stubs take up to an eighth
/// of the capacity, so in a full store they would displace values.
bool has_room_for_backups(crdt::EngineStore& store) {
  const crdt::StoreStats held = store.stats();
  const crdt::StoreOptions& limits = store.options();
  return held.bytes <= limits.capacity_bytes - limits.capacity_bytes / 4 &&
         (limits.capacity_entries == 0 ||
          held.live <= limits.capacity_entries - limits.capacity_entries / 4) &&
         held.reserve_bytes < limits.reserve_bytes / 2;
}

std::optional<Hlc> earlier(std::optional<Hlc> one, std::optional<Hlc> other) {
  return one && other ? std::min(one, other) : one ? one : other;
}

}  // namespace

WriteRetention::WriteRetention(Context& context, Now now, const ClusterState& cluster,
                               DigestExchange& digests, const LiveStreams& live)
    : Component{context}, cluster_{cluster}, digests_{digests}, live_{live}, started_at_{now.steady} {
  if (!has_linked_) search_ = Search{now.steady, {}};
  streamed_.resize(store_.shard_count());
  checkpoint_.resize(store_.shard_count());
}

// -- Stubs -------------------------------------------------------------------------------------------

/// A node that starts behind a partition has heard of none of the members on the other side, although they
/// hold values. Its only sign of them is that their addresses among the seeds do not answer. The same holds
/// for a node that has lost its last link or seen a whole region leave, since new members may start meanwhile.
void WriteRetention::note_strangers(Now now) {
  const bool is_linked = !links_.established().empty();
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
  const Dialer::Seeds seeds = cluster_.dialer.seeds(addresses);
  if (!has_linked_ && seeds == Dialer::Seeds::silent) search_->began = now.steady;
  const bool is_forming = cluster_age < forming_time || regions.size() < search_->regions;
  const bool may_hide_nodes =
      seeds == Dialer::Seeds::silent || (seeds == Dialer::Seeds::shared && is_forming);
  if ((is_linked && !may_hide_nodes) || now.steady - search_->began >= timing::member_lifetime)
    search_.reset();
}

void WriteRetention::start_from_nothing(Now now) {
  tables_.assign(1, {});
  acknowledged_ = std::make_shared<Stamps>();
  provisional_.reset();
  update_acknowledged(now);
}

void WriteRetention::on_link_lost(Now now, const Link& link) {
  if (link.is_near() || !digests_.has_heard(link)) return;
  if (now.steady - link.activity.needed_at() < timing::unneeded_max) unsettled_at_ = now.steady;
  last_reports_[link.peer().region] = link.progress.watermarks().sorted();
}

/// Returns the stamp up to which all peers without a link have every write, or nullopt if all are linked.
std::optional<Hlc> WriteRetention::acknowledged_by_absent() const {
  const std::optional<Hlc> least = cluster_.absent_peers.acknowledged(/*counts_dead=*/false);
  return search_ ? std::min(least.value_or(search_->acknowledged), search_->acknowledged) : least;
}

/// Returns the stamp up to which the absent members of other regions have every write, or nullopt if there are none.
/// A region with two or more running members is left out, because its stubs survive the crash of one member.
std::optional<Hlc> WriteRetention::acknowledged_by_backed_up(WallMs time) const {
  struct Region {
    int running = 0;
    WallMs absent_since = WallMs::max();
  };
  std::map<std::string_view, Region> regions;
  for (const Member* member : cluster_.peers.members_not_replaced()) {
    if (member->region == options_.region || (member->left && !member->returns)) continue;
    Region& region = regions[member->region];
    const WallMs heard = std::max(member->began, cluster_.watermarks.of(member->origin).ms());
    if (!member->left && !PeerSilence{time - heard}.is_suspect()) {
      ++region.running;
    } else if (heard > backups_ended_at_) {
      region.absent_since = std::min(region.absent_since, heard);
    }
  }
  WallMs earliest = WallMs::max();
  for (const auto& [name, region] : regions) {
    if (region.running <= 1) earliest = std::min(earliest, region.absent_since);
  }
  if (earliest == WallMs::max()) return std::nullopt;
  return Hlc::at(earliest - timing::acknowledgement_margin);
}

/// Returns each origin's lowest watermark among all peers. Asks peers that are below `needed` for all their
/// watermarks, because a peer's heartbeats acknowledge only the origins that this node streams to it.
Stamps WriteRetention::acknowledged_by_all(Hlc needed) {
  const std::optional<Hlc> by_absent = acknowledged_by_absent();
  // A new peer with a wrong clock may have copied values without adopting their watermarks.
  const bool has_wrong_clock =
      links_.any_established([](const Link& link) { return link.progress.is_quarantined(); });
  const auto& links = links_.established();
  Stamps all = cluster_.watermarks.all();
  if (!links.empty()) learn_stamps(all, links.front().second->progress.watermarks().sorted());
  std::set<const Link*> behind;
  for (auto& [origin, stamp] : all) {
    if (cluster_.watermarks.is_forgotten(origin)) continue;
    const Hlc watermark = cluster_.watermarks.of(origin);
    // Skip an origin that all peers had fully acknowledged last time. Most origins ended long ago.
    if (!has_wrong_clock && crdt::find_stamp(*acknowledged_, origin) == stamp) continue;
    if (by_absent) stamp = std::min({stamp, watermark, *by_absent});
    // A region may have lost its last link in a backlog, and so be further behind with some writers.
    for (const auto& [region, report] : last_reports_) {
      if (cluster_.absent_peers.regions().at(region).lacks_link())
        stamp = std::min(stamp, crdt::find_stamp(report, origin));
    }
    for (const auto& [peer, link] : links) {
      const Hlc theirs = link->progress.watermarks().find(origin);
      stamp = std::min(stamp, theirs);
      if (theirs < std::min(watermark, needed)) behind.insert(link);
    }
  }
  for (const auto& [peer, link] : links) {
    if (behind.contains(link) && digests_.has_heard(*link)) digests_.send_note(*link, Request::report);
  }
  return all;
}

void WriteRetention::update_acknowledged(Now now) {
  using Level = crdt::StubPressure::Level;
  note_strangers(now);
  std::erase_if(last_reports_,
                [&](const auto& row) { return !cluster_.absent_peers.regions().contains(row.first); });
  const crdt::StubPressure pressure = store_.stub_pressure();
  // In a flood, the delay would turn half of the capacity into stubs. A member that any peer can dial overlooks
  // none of them once its links have settled, so it does without the delay then.
  const bool is_hurried = pressure.level == Level::flooded && !options_.advertise.empty() &&
                          now.steady - unsettled_at_ >= provisional_for;
  // This limit ends without a delay, since dead neighbours and stopped regions may not fill the reserve.
  const std::optional<Hlc> by_any_absent = cluster_.absent_peers.acknowledged(/*counts_dead=*/true);
  if (is_hurried && links_.established().empty() && !by_any_absent && !search_)
    return store_.keep_unacknowledged(nullptr);
  // A table takes origins × links steps to compute, so it is built only when memory for stubs runs short, or once
  // the reserve has held unmerged values, which wait for acknowledgements too.
  const bool is_due = now.steady - acknowledged_at_ >= timing::store_update_interval;
  if (pressure.level >= (is_due ? Level::high : Level::waiting) || (is_due && store_.has_had_unmerged())) {
    acknowledged_at_ = now.steady;
    // Peers that have acknowledged less than half of the period for which the store has all stubs are asked for
    // their watermarks now, so that they answer before the store has to drop stubs.
    const WallMs oldest = pressure.horizon.ms(), time = store_.clock().now(now.wall);
    const Table latest = std::make_shared<Stamps>(acknowledged_by_all(Hlc::at(oldest + (time - oldest) / 2)));
    const Ms delay = std::max(provisional_for, store_.options().key_rules.memory());
    if (now.steady - tables_.back().first >= delay / tables_max) tables_.emplace_back(now.steady, *latest);
    while (tables_.size() > 1 && now.steady - tables_[1].first >= delay) tables_.pop_front();
    const Table lasting = limited_to(tables_.front().second, *latest);
    // The rules for keys need their tombstones even if memory is short.
    provisional_ = store_.options().key_rules.empty() ? latest : lasting;
    if (!has_room_for_backups(store_)) backups_ended_at_ = time;
    // New peers would adopt a GC horizon above this node's own watermark, and this node would resync with them.
    acknowledged_ = limited_to(cluster_.watermarks.all(), is_hurried ? *provisional_ : *lasting,
                               earlier(by_any_absent, acknowledged_by_backed_up(time)));
  }
  store_.keep_unacknowledged(acknowledged_, provisional_);
}

// -- Values ------------------------------------------------------------------------------------------

void WriteRetention::update_streamed(Now now) {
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
    for (const Link* link : live) streamed.next = std::min(streamed.next, live_.cursor(*link).next[shard]);
    if (is_overdue) streamed.next_large = std::max(streamed.next_large, checkpoint_[shard]);
    streamed.next_large = serves_chunks ? std::min(streamed.next_large, streamed.next) : streamed.next;
    if (is_overdue) checkpoint_[shard] = std::min(streamed.next, store_.head(shard));
  }
  if (is_overdue) checkpoint_at_ = now.steady;
  store_.keep_unsent(streamed_);
}

}  // namespace geolru::gossip
