#include "gossip/fetch/fetcher.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace geolru::gossip {

namespace {

Ms hedge_delay(const Link& link) {
  return std::clamp(2 * link.clock.round_trip(), timing::hedge_after_min, timing::hedge_after_max);
}

}  // namespace

void Fetcher::fetch(Now now, std::span<const crdt::KeyHash> hashes) {
  for (const crdt::KeyHash hash : hashes) {
    if (!begin(now, hash, Fetching::Reach::everywhere)) report_end(hash, false);
  }
  send_requests();
}

/// Starts a fetch, or joins the running one. Returns false if no value is wanted or too many fetches run.
bool Fetcher::begin(Now now, crdt::KeyHash hash, Fetching::Reach reach) {
  const auto found = fetching_.find(hash);
  if (found != fetching_.end() && found->second.reach >= reach) return true;
  const auto version = store_.wanted(hash, now.wall);
  if (!version || (found == fetching_.end() && fetching_.size() >= limits::fetches_max)) return false;
  Fetching& fetching = fetching_[hash];
  if (found == fetching_.end()) {
    ++stats_.fetches;
    fetching.version = *version;
  }
  fetching.reach = reach;
  fetching.order = rank_sources(now, hash, fetching.version, reach);
  fetching.next = 0;
  fetching.give_up_at = now.steady + options_.fetch_timeout;
  if (!fetching.is_awaited()) request_next(now, hash, fetching);
  return true;
}

/// Returns the peers to ask, in order: a draining owner of the key, its owners in this region, the member
/// next in line to own it, the node that wrote `version`, and the nearest node of another region, which asks
/// that region's owners.
std::vector<LinkId> Fetcher::rank_sources(Now now, crdt::KeyHash hash, crdt::Version version,
                                          Fetching::Reach reach) {
  const crdt::Owners* const owners = ownership_.owners();
  if (!owners) return rank_by_distance(now, version);
  std::vector<LinkId> order;
  const auto add = [&](const Link* link) {
    if (link == nullptr || std::ranges::find(order, link->id) != order.end()) return;
    const bool understands = version != crdt::Version{} || link->peer().version >= protocol_version_of_owners;
    if (understands) order.push_back(link->id);
  };
  add(ownership_.draining_owner(hash));
  const std::size_t enough = order.size() + owners->copies() + 1;
  for (const Link* owner : ownership_.owners_by_rank(hash)) {
    if (order.size() == enough) break;
    add(owner);
  }
  const Link* const writer = links_.with(version.origin);
  if (reach == Fetching::Reach::region) {
    if (writer != nullptr && writer->is_near()) add(writer);
    return order;
  }
  add(writer);
  // Without GC horizons, this node has never forgotten a write early, so it knows every key in the cluster.
  // Asking another region for an unknown key is then pointless.
  if (version == crdt::Version{} && replica_.gc_horizons().empty()) return order;
  const Link* nearest = nullptr;
  for (const auto& [origin, link] : links_.established()) {
    if (link->is_near()) continue;
    if (nearest == nullptr || link->clock.round_trip() < nearest->clock.round_trip()) nearest = link;
  }
  add(nearest);
  return order;
}

/// Returns all peers by round trip, except that neighbours come first, led by the writer of the version.
/// Peers that are late with an answer come last.
std::vector<LinkId> Fetcher::rank_by_distance(Now now, crdt::Version version) const {
  std::vector<const Link*> by_cost;
  by_cost.reserve(links_.established().size());
  for (const auto& [origin, link] : links_.established()) by_cost.push_back(link);
  const auto cost = [&](const Link* link) {
    const bool is_writer = link->peer().origin == version.origin;
    const bool is_late = link->activity.is_unresponsive(now.steady, hedge_delay(*link));
    return std::tuple{is_late, !link->is_near(), link->is_near() && !is_writer, link->clock.round_trip(),
                      link->id};
  };
  std::ranges::sort(by_cost, {}, cost);
  std::vector<LinkId> order;
  order.reserve(by_cost.size());
  for (const Link* link : by_cost) order.push_back(link->id);
  return order;
}

/// A send window is often full for only a moment, with the answers to the peer's own fetches. So requests may
/// exceed it a little, until one of them times out.
bool Fetcher::is_congested(const Link& link) const {
  const std::size_t allowance = timed_out_.contains(link.id) ? 0 : limits::link_request_bytes;
  return link.window.unsent() >= limits::link_window_bytes + allowance;
}

Link* Fetcher::next_source(Now now, crdt::KeyHash hash, Fetching& fetching) {
  while (fetching.next < fetching.order.size() && fetching.attempts.size() < limits::fetch_asks_max) {
    Link* const link = links_.find(fetching.order[fetching.next++]);
    if (link == nullptr || is_congested(*link)) continue;
    // A peer that is merely late is still asked, because it may have the only copy.
    if (link->activity.is_unresponsive(now.steady, options_.fetch_timeout)) continue;
    if (link->progress.is_quarantined()) continue;
    // Skip the owner that was asked for the key's lease: it would have offered the value if it had one.
    if (leases_.last_owner(hash) == link->id || fetching.find(link->id) != fetching.attempts.end()) continue;
    // Skip a peer that may have missed an overwrite which this node no longer remembers. This node could not
    // tell whether that peer's value is stale, and would reject it.
    if (fetching.version.as_of <= replica_.unsafe_for(*link) && fetching.version != crdt::Version{}) continue;
    return link;
  }
  return nullptr;
}

void Fetcher::request_next(Now now, crdt::KeyHash hash, Fetching& fetching) {
  // End the fetch if the store no longer wants this version, as after a newer write of the key.
  if (store_.wanted(hash, now.wall) != fetching.version) return end(now, hash, false);
  const Transfers::Turn turn = transfers_.note_miss(hash);
  if (turn == Transfers::Turn::now) {
    fetching.hedge_at = fetching.give_up_at;
  } else if (Link* const link = next_source(now, hash, fetching)) {
    fetching.attempts.push_back({.link = link->id});
    link->activity.on_value_requested(now.steady);
    fetching.hedge_at = std::min(now.steady + hedge_delay(*link), fetching.give_up_at);
    unsent_[link->id].push_back({hash, fetching.version});
    ++stats_.fetch_asks_out;
  } else {
    fetching.hedge_at = fetching.give_up_at;
    if (!fetching.is_awaited() && turn == Transfers::Turn::none) return end(now, hash, false);
  }
  timers_.schedule_by(Timer::fetches, fetching.hedge_at);
}

void Fetcher::send_requests() {
  for (auto& [id, wanted] : std::exchange(unsent_, {})) {
    if (Link* link = links_.find(id))
      outbox_.send(*link, Fetch{.wanted = std::move(wanted), .or_newer = ownership_.owners() != nullptr});
  }
}

void Fetcher::end(Now now, crdt::KeyHash hash, bool found) {
  const auto ended = fetching_.extract(hash);
  if (ended.empty()) return;
  if (found) ++stats_.fetches_found;
  if (fetching_.empty()) timers_.stop(Timer::fetches);
  report_end(hash, found);
  for (const Fetching::Requester& requester : ended.mapped().requesters) {
    if (Link* const link = links_.find(requester.link))
      accept(now, *link, {.fetch = {.wanted = {requester.wanted}, .or_newer = true}, .may_forward = false});
  }
}

/// Even a fetch that found nothing may end with a value in the store, from a write or from another fetch.
void Fetcher::report_end(crdt::KeyHash hash, bool found) {
  outbox_.add(
      FetchEnded{.hash = hash, .found = found, .record = store_.peek(hash).value_or(crdt::Outgoing{})});
}

void Fetcher::on_tick(Now now) {
  timers_.stop(Timer::fetches);
  for (auto it = fetching_.begin(); it != fetching_.end();) {
    auto& [hash, fetching] = *it++;  // Advances first, because the fetch may be erased below.
    if (now.steady >= fetching.give_up_at) {
      for (const Fetching::Attempt& attempt : fetching.attempts) {
        if (!attempt.answered) timed_out_.insert(attempt.link);
      }
      end(now, hash, false);
    } else if (now.steady >= fetching.hedge_at || !fetching.is_awaited()) {
      request_next(now, hash, fetching);
    } else {
      timers_.schedule_by(Timer::fetches, fetching.hedge_at);
    }
  }
  send_requests();
}

std::string_view Fetcher::check() const {
  if (fetching_.size() > limits::fetches_max) return "fetches are bounded";
  if (!fetching_.empty() && !timers_.runs(Timer::fetches)) return "fetches end";
  for (const auto& [id, waiting] : waiting_) {
    const Link* const link = links_.find(id);
    if (link == nullptr || !link->window.is_blocked()) return "a request waits only for a full send window";
  }
  return {};
}

void Fetcher::forget(LinkId gone) {
  unsent_.erase(gone);
  waiting_.erase(gone);
  timed_out_.erase(gone);
  for (auto& [hash, fetching] : fetching_) {
    const auto attempt = fetching.find(gone);
    if (attempt == fetching.attempts.end() || std::exchange(attempt->answered, true)) continue;
    if (!fetching.is_awaited()) timers_.now(Timer::fetches);
  }
}

Fetcher::Fetching* Fetcher::mark_answered(LinkId link, crdt::KeyHash hash) {
  const auto it = fetching_.find(hash);
  if (it == fetching_.end()) return nullptr;
  const auto attempt = it->second.find(link);
  if (attempt == it->second.attempts.end()) return nullptr;
  attempt->answered = true;
  timed_out_.erase(link);
  return &it->second;
}

void Fetcher::on_fetched(Now now, Link& link, const ReceivedFetched& fetched) {
  for (const crdt::Incoming& record : fetched.records) {
    if (Fetching* fetching = mark_answered(link.id, record.meta.hash)) {
      take(now, link, record, *fetching);
    } else if (record.has_value) {
      // On a slow link the value can arrive after the fetch has timed out. Store it for the next reader.
      static_cast<void>(replica_.revive(now, link, record, {.is_missed = true}));
    }
  }
  for (const crdt::KeyHash hash : fetched.missing) {
    if (Fetching* fetching = mark_answered(link.id, hash)) request_next(now, hash, *fetching);
  }
  send_requests();
}

void Fetcher::take(Now now, Link& link, const crdt::Incoming& record, Fetching& fetching) {
  const crdt::KeyHash hash = record.meta.hash;
  const crdt::Version version = record.meta.version();
  bool is_stored = false;
  if (version > fetching.version && ownership_.owners()) {
    is_stored = replica_.take_news(now, link, record);
    if (record.large_bytes != 0 && store_.awaits(hash, version, now.wall)) fetching.version = version;
  } else if (version == fetching.version && record.has_value) {
    is_stored = replica_.revive(now, link, record, {.is_missed = true});
  }
  if (record.large_bytes != 0 && fetching.version == version)
    transfers_.await_value(now, link, record, {.is_missed = true});
  if (is_stored) return end(now, hash, true);
  request_next(now, hash, fetching);
}

}  // namespace geolru::gossip
