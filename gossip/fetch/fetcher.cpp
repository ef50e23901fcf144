// gossip/fetch/fetcher.cpp – a stub gets its value back from the nearest peer that holds exactly that version; and values that others
// miss are given to them. Serialised.
#include "gossip/fetch/fetcher.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "gossip/core/timing.hpp"

namespace geolru::gossip {
namespace limits = crdt::limits;

namespace {

/// After this another peer is asked beside this one.
Ms hedge_delay(const Link& link) {
  return std::clamp(2 * link.clock.round_trip(), timing::hedge_after_min, timing::hedge_after_max);
}

}  // namespace

void Fetcher::fetch(Now now, std::span<const crdt::KeyHash> hashes) {
  for (const crdt::KeyHash hash : hashes) {
    if (!begin(now, hash, Fetching::Reach::everywhere)) outbox_.add(FetchEnded{.hash = hash, .found = false});
  }
  send_asks();
}

/// False: there is nothing to ask for. One that is under way goes on.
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
  fetching.order = order_of_asking(hash, fetching.version, reach);
  fetching.next = 0;
  fetching.give_up_at = now.steady + options_.fetch_timeout;
  if (!fetching.is_awaited()) ask_next(now, hash, fetching);
  return true;
}

/// Returns the peers to ask, in order: the key's owners in this region and their successor, the writer of the version, and
/// the nearest node of another region, which asks the owners there.
std::vector<LinkId> Fetcher::order_of_asking(crdt::KeyHash hash, crdt::Version version,
                                             Fetching::Reach reach) {
  const crdt::Owners* const owners = ownership_.owners();
  if (!owners) return order_by_distance(version);
  std::vector<LinkId> order;
  const auto add = [&](const Link* link) {
    if (link == nullptr || std::ranges::find(order, link->id) != order.end()) return;
    const bool may_ask = version != crdt::Version{} || link->peer().version >= protocol_version_of_owners;
    if (may_ask) order.push_back(link->id);
  };
  for (const Link* owner : ownership_.owners_by_rank(hash)) {
    if (order.size() > owners->copies()) break;
    add(owner);
  }
  const Link* const writer = links_.with(version.origin);
  if (reach == Fetching::Reach::region) {
    if (writer != nullptr && writer->is_near()) add(writer);
    return order;
  }
  add(writer);
  // While this node has forgotten nothing, it knows of every key that any region holds.
  if (version == crdt::Version{} && replica_.gc_horizons().empty()) return order;
  const Link* nearest = nullptr;
  for (const auto& [origin, link] : links_.established()) {
    if (link->is_near()) continue;
    if (nearest == nullptr || link->clock.round_trip() < nearest->clock.round_trip()) nearest = link;
  }
  add(nearest);
  return order;
}

/// Own region first, and there whoever wrote it; then by round trip.
std::vector<LinkId> Fetcher::order_by_distance(crdt::Version version) const {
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

/// Null: nobody is left.
Link* Fetcher::next_to_ask(Now now, crdt::KeyHash hash, Fetching& fetching) {
  while (fetching.next < fetching.order.size() && fetching.asked.size() < limits::fetch_asks_max) {
    Link* const link = links_.find(fetching.order[fetching.next++]);
    if (link == nullptr || link->window.unsent() >= limits::link_window_bytes) continue;
    // Where keys are shared perhaps nobody else has the value: whoever is late is waited for.
    if (link->activity.is_unresponsive(now.steady,
                                       ownership_.owners() ? options_.fetch_timeout : hedge_delay(*link)))
      continue;
    // The owner that was asked for the lease would have offered the value if it had one.
    const bool granted_lease = leases_.asked_last(hash) == link->id;
    if (link->progress.is_quarantined() || granted_lease || fetching.find(link->id) != fetching.asked.end())
      continue;
    // The receiver rule would not let its value in.
    if (fetching.version.as_of <= replica_.unsafe_for(*link) && fetching.version != crdt::Version{}) continue;
    return link;
  }
  return nullptr;
}

/// Asks the next one. With nobody left to ask and nobody to wait for, the fetch ends.
void Fetcher::ask_next(Now now, crdt::KeyHash hash, Fetching& fetching) {
  // A newer write may have taken the stub's place meanwhile.
  if (store_.wanted(hash, now.wall) != fetching.version) return end(now, hash, false);
  const Transfers::Turn turn = transfers_.note_miss(hash);
  if (turn == Transfers::Turn::now) {
    fetching.next_ask = fetching.give_up_at;
  } else if (Link* const link = next_to_ask(now, hash, fetching)) {
    fetching.asked.push_back({.link = link->id});
    link->activity.on_value_requested(now.steady);
    fetching.next_ask = std::min(now.steady + hedge_delay(*link), fetching.give_up_at);
    asks_[link->id].push_back({hash, fetching.version});
    ++stats_.fetch_asks_out;
  } else {
    fetching.next_ask = fetching.give_up_at;
    if (!fetching.is_awaited() && turn == Transfers::Turn::none) return end(now, hash, false);
  }
  timers_.schedule_by(Timer::fetches, fetching.next_ask);
}

void Fetcher::send_asks() {
  for (auto& [id, wanted] : std::exchange(asks_, {})) {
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
  for (const Fetching::Owed& owed : ended.mapped().owed) {
    Link* const link = links_.find(owed.link);
    if (link == nullptr || !outbox_.can_send(*link, Priority::data)) continue;
    Fetched answer;
    if (auto held = give(now, owed.wanted, true)) {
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
    auto& [hash, fetching] = *it++;  // it may end below
    if (now.steady >= fetching.give_up_at) {
      end(now, hash, false);
    } else if (now.steady >= fetching.next_ask || !fetching.is_awaited()) {
      ask_next(now, hash, fetching);
    } else {
      timers_.schedule_by(Timer::fetches, fetching.next_ask);
    }
  }
  send_asks();
}

/// The next peers are asked at the next wake-up.
void Fetcher::forget(LinkId gone) {
  asks_.erase(gone);
  for (auto& [hash, fetching] : fetching_) {
    const auto asked = fetching.find(gone);
    if (asked == fetching.asked.end() || std::exchange(asked->answered, true)) continue;
    if (!fetching.is_awaited()) timers_.now(Timer::fetches);
  }
}

/// The fetch that this peer was asked for; null: it was not, or answers after the fetch was given up.
Fetcher::Fetching* Fetcher::answered(LinkId link, crdt::KeyHash hash) {
  const auto it = fetching_.find(hash);
  if (it == fetching_.end()) return nullptr;
  const auto asked = it->second.find(link);
  if (asked == it->second.asked.end()) return nullptr;
  asked->answered = true;
  return &it->second;
}

void Fetcher::on_fetched(Now now, Link& link, const ReceivedFetched& fetched) {
  for (const crdt::Incoming& record : fetched.records) {
    if (Fetching* fetching = answered(link.id, record.meta.hash)) {
      take(now, link, record, *fetching);
    } else if (record.has_value) {
      // On a slow link it comes after the fetch was given up. The next reader finds it.
      static_cast<void>(replica_.revive(now, link, record, {.is_missed = true}));
    }
  }
  for (const crdt::KeyHash hash : fetched.missing) {
    if (Fetching* fetching = answered(link.id, hash)) ask_next(now, hash, *fetching);
  }
  send_asks();
}

void Fetcher::take(Now now, Link& link, const crdt::Incoming& record, Fetching& fetching) {
  const crdt::KeyHash hash = record.meta.hash;
  const crdt::Version version = record.meta.version();
  bool is_here = false;
  if (version > fetching.version && ownership_.owners()) {
    is_here = replica_.take_news(now, link, record);
    if (record.large_bytes != 0 && store_.awaits(hash, version, now.wall)) fetching.version = version;
  } else if (version == fetching.version && record.has_value) {
    is_here = replica_.revive(now, link, record, {.is_missed = true});
  }
  if (record.large_bytes != 0 && fetching.version == version)
    transfers_.await_value(now, link, record, {.is_missed = true});
  if (is_here) {
    end(now, hash, true);
  } else {
    ask_next(now, hash, fetching);
  }
}

// -- The other side ------------------------------------------------------------------------------------------

/// The version that a peer misses, or a later one, if this node serves it.
std::optional<crdt::Outgoing> Fetcher::give(Now now, const KeyVersion& wanted, bool or_newer) {
  auto held = replica_.give(now, wanted.hash);
  if (!held) return std::nullopt;
  const crdt::Version version = held->meta.version();
  if (version != wanted.version && (!or_newer || version < wanted.version)) return std::nullopt;
  return held;
}

/// The very version that a peer's audit missed, with its value if that is served.
std::optional<crdt::Outgoing> Fetcher::register_of(Now now, const KeyVersion& wanted) {
  auto held = replica_.show(wanted.hash);
  if (!held || held->meta.version() != wanted.version) return std::nullopt;
  if (!store_.serves(*held, now.wall)) held->block = {};
  return held;
}

/// For another region this node looks around in its own, and answers when that is done: true. A neighbour asks around
/// itself; but a key that this node keeps it gets back, for the next time.
bool Fetcher::look_around(Now now, Link& link, const KeyVersion& wanted) {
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
  if (begun == fetching_.end()) return false;  // there was nobody to ask
  auto& owed = begun->second.owed;
  if (std::ranges::find(owed, link.id, &Fetching::Owed::link) != owed.end()) return false;
  owed.push_back({.link = link.id, .wanted = wanted});
  return true;
}

void Fetcher::on_fetch(Now now, Link& link, const Fetch& fetch) {
  if (!outbox_.can_send(link, Priority::data)) return;  // a peer that does not read is not answered, either
  Fetched answer{.whole = fetch.whole};
  std::size_t bytes = 0;
  const auto flush = [&] {
    (fetch.whole ? stats_.values_out_by_anti_entropy : stats_.values_out_by_fetch) +=
        values_in(answer.records);
    outbox_.send(link, answer);
    answer = {.whole = fetch.whole};
    bytes = 0;
  };
  for (const KeyVersion& wanted : fetch.wanted) {
    // Nobody gets more than a window at once.
    std::optional<crdt::Outgoing> held;
    const bool has_more_room = bytes < limits::link_window_bytes && outbox_.can_send(link, Priority::data);
    if (has_more_room) held = fetch.whole ? register_of(now, wanted) : give(now, wanted, fetch.or_newer);
    if (!held) {
      if (has_more_room && fetch.or_newer && look_around(now, link, wanted)) continue;
      answer.missing.push_back(wanted.hash);
      continue;
    }
    if (held->block && !crdt::is_large(*held->block)) bytes += held->block->content().size();
    answer.records.push_back(std::move(*held));
    if (bytes >= limits::records_frame_bytes_target) flush();
  }
  if (!answer.missing.empty() || !answer.records.empty()) flush();
  send_asks();
}

}  // namespace geolru::gossip
