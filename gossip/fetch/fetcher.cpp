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
    if (!begin(now, hash, Fetching::Reach::everywhere)) outbox_.add(FetchEnded{.hash = hash, .found = false});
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
  fetching.order = rank_sources(hash, fetching.version, reach);
  fetching.next = 0;
  fetching.give_up_at = now.steady + options_.fetch_timeout;
  if (!fetching.is_awaited()) request_next(now, hash, fetching);
  return true;
}

/// Returns the peers to ask, in order: a draining owner of the key, its owners in this region, the member next in line to own it,
/// the node that wrote `version`, and the nearest node of another region, which asks that region's owners.
std::vector<LinkId> Fetcher::rank_sources(crdt::KeyHash hash, crdt::Version version, Fetching::Reach reach) {
  const crdt::Owners* const owners = ownership_.owners();
  if (!owners) return rank_by_distance(version);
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
std::vector<LinkId> Fetcher::rank_by_distance(crdt::Version version) const {
  std::vector<const Link*> by_cost;
  by_cost.reserve(links_.established().size());
  for (const auto& [origin, link] : links_.established()) by_cost.push_back(link);
  const auto cost = [&](const Link* link) {
    const bool is_writer = link->peer().origin == version.origin;
    return std::tuple{!link->is_near(), link->is_near() && !is_writer, link->clock.round_trip(), link->id};
  };
  std::ranges::sort(by_cost, {}, cost);
  std::vector<LinkId> order;
  order.reserve(by_cost.size());
  for (const Link* link : by_cost) order.push_back(link->id);
  return order;
}

Link* Fetcher::next_source(Now now, crdt::KeyHash hash, Fetching& fetching) {
  while (fetching.next < fetching.order.size() && fetching.attempts.size() < limits::fetch_asks_max) {
    Link* const link = links_.find(fetching.order[fetching.next++]);
    if (link == nullptr || link->window.unsent() >= limits::link_window_bytes) continue;
    // If only some nodes store each key, this peer may have the only copy, so tolerate a longer silence.
    const Ms timeout = ownership_.owners() ? options_.fetch_timeout : hedge_delay(*link);
    if (link->activity.is_unresponsive(now.steady, timeout) || link->progress.is_quarantined()) continue;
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
  outbox_.add(FetchEnded{.hash = hash, .found = found});
  for (const Fetching::Requester& requester : ended.mapped().requesters) {
    Link* const link = links_.find(requester.link);
    if (link == nullptr || !outbox_.can_send(*link, Priority::data)) continue;
    Fetched answer;
    if (auto held = value_for(now, requester.wanted, true)) {
      answer.records.push_back(*std::move(held));
    } else {
      answer.missing.push_back(hash);
    }
    stats_.values_out_by_fetch += values_in(answer.records);
    outbox_.send(*link, answer);
  }
}

void Fetcher::on_tick(Now now) {
  timers_.stop(Timer::fetches);
  for (auto it = fetching_.begin(); it != fetching_.end();) {
    auto& [hash, fetching] = *it++;  // Advances first, because the fetch may be erased below.
    if (now.steady >= fetching.give_up_at) {
      end(now, hash, false);
    } else if (now.steady >= fetching.hedge_at || !fetching.is_awaited()) {
      request_next(now, hash, fetching);
    } else {
      timers_.schedule_by(Timer::fetches, fetching.hedge_at);
    }
  }
  send_requests();
}

void Fetcher::forget(LinkId gone) {
  unsent_.erase(gone);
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

// -- Answering the fetches of peers ------------------------------------------------------------------------

std::optional<crdt::Outgoing> Fetcher::value_for(Now now, const KeyVersion& wanted, bool or_newer) {
  auto held = replica_.give(now, wanted.hash);
  if (!held) return std::nullopt;
  const crdt::Version version = held->meta.version();
  if (version != wanted.version && (!or_newer || version < wanted.version)) return std::nullopt;
  return held;
}

/// Returns the record of exactly the wanted version, to repair a peer. Omits a value that reads may not see.
std::optional<crdt::Outgoing> Fetcher::record_for_audit(Now now, const KeyVersion& wanted) {
  auto held = replica_.show(wanted.hash);
  if (!held || held->meta.version() != wanted.version) return std::nullopt;
  if (!store_.serves(*held, now.wall)) held->block = {};
  return held;
}

/// Called when a peer asks for a value that this node lacks. If the peer is in another region, fetches the
/// value from this region, and returns true if the peer will be answered when that fetch ends. A peer in this
/// region can ask the other nodes itself, so the result is false. If this node owns the key, it then still
/// fetches the value, to have it for later requests.
bool Fetcher::fetch_for_peer(Now now, Link& link, const KeyVersion& wanted) {
  const crdt::Owners* const owners = ownership_.owners();
  if (!owners || replica_.is_quarantined()) return false;
  if (link.is_near()) {
    const auto known = store_.wanted(wanted.hash, now.wall);
    if (known && *known != crdt::Version{} && owners->owns(wanted.hash))
      static_cast<void>(begin(now, wanted.hash, Fetching::Reach::region));
    return false;
  }
  if (!begin(now, wanted.hash, Fetching::Reach::region)) return false;
  const auto begun = fetching_.find(wanted.hash);
  if (begun == fetching_.end()) return false;  // The fetch ended at once, for lack of peers.
  auto& waiting = begun->second.requesters;
  if (std::ranges::find(waiting, link.id, &Fetching::Requester::link) != waiting.end()) return false;
  waiting.push_back({.link = link.id, .wanted = wanted});
  return true;
}

void Fetcher::on_fetch(Now now, Link& link, const Fetch& fetch) {
  if (!outbox_.can_send(link, Priority::data)) return;  // A peer with a full send window gets no answer.
  Fetched answer{.whole = fetch.whole};
  std::size_t bytes = 0;
  const auto flush = [&] {
    auto& counter = fetch.whole ? stats_.values_out_by_anti_entropy : stats_.values_out_by_fetch;
    counter += values_in(answer.records);
    outbox_.send(link, answer);
    answer = {.whole = fetch.whole};
    bytes = 0;
  };
  for (const KeyVersion& wanted : fetch.wanted) {
    std::optional<crdt::Outgoing> held;
    // Values that do not fit into the send window are reported as missing.
    const bool has_space = bytes < limits::link_window_bytes && outbox_.can_send(link, Priority::data);
    if (has_space)
      held = fetch.whole ? record_for_audit(now, wanted) : value_for(now, wanted, fetch.or_newer);
    if (!held) {
      if (has_space && fetch.or_newer && fetch_for_peer(now, link, wanted)) continue;
      answer.missing.push_back(wanted.hash);
      continue;
    }
    if (held->block && !crdt::is_large(*held->block)) bytes += held->block->content().size();
    answer.records.push_back(std::move(*held));
    if (bytes >= limits::records_frame_bytes_target) flush();
  }
  if (!answer.missing.empty() || !answer.records.empty()) flush();
  send_requests();
}

}  // namespace geolru::gossip
