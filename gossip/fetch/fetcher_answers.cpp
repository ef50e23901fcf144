// gossip/fetch/fetcher_answers.cpp – the half of Fetcher that answers the fetches of peers.
#include <algorithm>
#include <utility>

#include "gossip/fetch/fetcher.hpp"

namespace geolru::gossip {

void Fetcher::on_fetch(Now now, Link& link, const Fetch& fetch) {
  accept(now, link, {.fetch = fetch});
  sources_.send_requests(now);
}

/// Answers a request as far as the send window allows, and queues the rest. A correct peer waits for at most
/// `fetches_max` keys, so it has given up the oldest requests of a longer queue, and these are dropped.
void Fetcher::accept(Now now, Link& link, PeerRequest request) {
  request.expires_at = now.steady + options_.fetch_timeout;
  if (!waiting_.contains(link.id)) answer(now, link, request);
  if (request.is_answered()) return;
  Waiting& waiting = waiting_[link.id];
  waiting.keys += request.fetch.wanted.size();
  waiting.requests.push_back(std::move(request));
  while (waiting.keys > limits::fetches_max && waiting.requests.size() > 1) waiting.pop();
}

void Fetcher::resume(Now now, Link& link) {
  const auto found = waiting_.find(link.id);
  if (found == waiting_.end()) return;
  Waiting& waiting = found->second;
  for (; !waiting.requests.empty(); waiting.pop()) {
    answer(now, link, waiting.requests.front());
    if (!waiting.requests.front().is_answered()) break;
  }
  if (waiting.requests.empty()) waiting_.erase(found);
  sources_.send_requests(now);
}

/// Answers the keys of a request until the send window is full. An expired request gets no values, since its
/// reader has probably stopped waiting and the link is congested.
void Fetcher::answer(Now now, Link& link, PeerRequest& request) {
  const Fetch& fetch = request.fetch;
  const bool is_expired = now.steady > request.expires_at;
  const bool may_forward = request.may_forward && fetch.or_newer && !is_expired;
  while (!request.is_answered() && outbox_.can_send(link, Priority::data)) {
    Fetched frame{.whole = fetch.whole};
    for (std::size_t bytes = 0; !request.is_answered() && bytes < limits::records_frame_bytes_target;) {
      const KeyVersion& wanted = fetch.wanted[request.next++];
      std::optional<crdt::Outgoing> held;
      if (!is_expired)
        held = fetch.whole ? record_for_audit(now, wanted) : value_for(now, wanted, fetch.or_newer);
      if (held) {
        if (held->block && !crdt::is_large(*held->block)) bytes += held->block->content().size();
        if (held->block && crdt::is_large(*held->block)) transfers_.pin(now, link, *held);
        frame.records.push_back(*std::move(held));
      } else if (!may_forward || !fetch_for_peer(now, link, wanted)) {
        frame.missing.push_back(wanted.hash);
      }
    }
    auto& counter = fetch.whole ? stats_.values_out_by_anti_entropy : stats_.values_out_by_fetch;
    counter += values_in(frame.records);
    if (!frame.missing.empty() || !frame.records.empty()) outbox_.send(link, frame);
  }
}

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

/// Called when a neighbour asks for a value that this node lacks. If this node owns the key and has had it,
/// fetches the value for later requests. It does so once per key and heartbeat round. Otherwise two owners of
/// a lost value would ask each other for ever, because each request starts the other's next fetch.
void Fetcher::regain(Now now, crdt::KeyHash hash) {
  const crdt::Owners* const owners = ownership_.owners();
  if (!owners || regaining_.size() >= limits::fetches_max) return;
  const auto known = store_.wanted(hash, now.wall);
  const bool was_here = known && (*known != crdt::Version{} || store_.has_trace(hash));
  if (was_here && owners->owns(hash) && regaining_.insert(hash).second)
    static_cast<void>(fetch_in_region(now, hash));
}

/// Called when a peer asks for a value that this node lacks. Returns false if the peer is to be told so now,
/// as a neighbour always is: it can ask the other nodes itself. For a peer in another region, fetches the
/// value from this region, and answers when that fetch ends.
bool Fetcher::fetch_for_peer(Now now, Link& link, const KeyVersion& wanted) {
  if (options_.copies == 0 || replica_.is_quarantined()) return false;
  if (link.is_near()) {
    regain(now, wanted.hash);
    return false;
  }
  const bool has_neighbours = links_.any_established([](const Link& each) { return each.is_near(); });
  Fetching* const fetching = has_neighbours ? fetch_in_region(now, wanted.hash) : nullptr;
  if (fetching == nullptr || nearest_source(wanted.hash, *fetching) != within_region) {
    const bool is_open = may_lack_links(now) || sources_.has_stalled_neighbour(now);
    if (is_open) withhold_denial(link);
    return is_open;
  }
  std::erase_if(fetching->requesters, [&](const Fetching::Requester& each) { return each.link == link.id; });
  fetching->requesters.push_back({.link = link.id, .wanted = wanted});
  return true;
}

/// Starts or joins the fetch of a key. Returns null if it has ended at once, for lack of peers.
Fetcher::Fetching* Fetcher::fetch_in_region(Now now, crdt::KeyHash hash) {
  if (Fetching* const fetching = find_or_add(now, hash))
    extend(now, hash, *fetching, within_region, now.steady + options_.fetch_timeout);
  const auto running = fetching_.find(hash);
  return running == fetching_.end() ? nullptr : &running->second;
}

void Fetcher::answer_requesters(Now now, crdt::KeyHash hash, Fetching& fetching) {
  for (const Fetching::Requester& requester : std::exchange(fetching.requesters, {})) {
    Link* const link = links_.find(requester.link);
    if (link == nullptr) continue;
    const std::optional<crdt::Version> lacked = store_.wanted(hash, now.wall);
    if (lacked && (may_lack_links(now) || has_open_source(now, hash, fetching, within_region, *lacked))) {
      withhold_denial(*link);
    } else {
      accept(now, *link, {.fetch = {.wanted = {requester.wanted}, .or_newer = true}, .may_forward = false});
    }
  }
}

/// Sends an empty message instead of telling a distant peer that this region lacks a value. Used when a
/// silent neighbour may hold the value, because a denial would make the peer's atomic calls treat the key as
/// absent. The empty message shows that this node is responsive, so the peer still asks it for other keys.
void Fetcher::withhold_denial(Link& link) {
  if (outbox_.can_send(link, Priority::data)) outbox_.send(link, Fetched{});
}

}  // namespace geolru::gossip
