// gossip/engine.cpp – inputs, timers and links coming and going. Serialised.
#include "gossip/engine.hpp"

#include <algorithm>
#include <utility>

#include "gossip/engine_state.hpp"

namespace geolru::gossip {
namespace limits = crdt::limits;

Engine::Engine(EngineOptions options, crdt::Store& store, Now now)
    : state_{std::make_unique<State>(std::move(options), store, now)} {}
Engine::~Engine() = default;

Engine::State::State(EngineOptions engine_options, crdt::Store& engine_store, Now now)
    : options{std::move(engine_options)},
      store{engine_store},
      random{options.seed},
      dialer{options.seeds, random.next()},
      membership{store.options().max_drift},
      outbox{stats},
      clock_watch{store.options().max_drift, links, outbox},
      origin_room{store, knowledge, membership, links},
      replica{store, knowledge, origin_room, clock_watch},
      keeping{options.copies, store, membership, links},
      topology{options, now, store, links, knowledge, membership, clock_watch},
      roster{options, store, links, knowledge, membership, dialer, clock_watch, outbox, stats},
      connector{now, store, links, membership, dialer, topology, origin_room, outbox, random},
      digests{replica, knowledge, membership, clock_watch, outbox},
      backlog{options, now, store, links, knowledge, membership, digests},
      sender{digests, replica, knowledge, clock_watch, links, keeping, outbox, timers, stats},
      asker{digests, replica, knowledge, links, sender, outbox, timers, stats},
      transfers{replica, links, outbox, stats,
                [this](crdt::KeyHash hash) {
                  rights.end_transfer(hash);
                  timers.now(Timer::fetches);  // somebody may wait for it
                }},
      rights{options, replica, links, keeping, transfers, sender, outbox, timers, stats},
      fetcher{options.fetch_timeout, replica, links, keeping, rights, transfers, outbox, timers, stats},
      auditor{now,  options.gossip_interval, random, replica, knowledge, links, transfers, outbox, timers,
              stats},
      watermark_requests{store, knowledge, links, sender, outbox},
      departure{options, store, links, membership, origin_room, dialer, outbox, timers, stats},
      freshness{options, store, links, knowledge, membership},
      health{now, options, links, clock_watch, freshness} {
  replica.close_own(now);
  roster.begin_life(now);
  backlog.review_acknowledged(now);
  backlog.review_streamed(now);
  timers.set(Timer::round, now.steady);
  timers.set(Timer::gossip, now.steady + options.gossip_interval);
  log_start(now);
}

void Engine::resolved(Now now, const std::string& name, const std::vector<Address>& addresses,
                      const std::string& problem) {
  if (addresses.empty()) {
    const bool is_seed = state_->dialer.is_seed(name);
    state_->outbox.log(now, is_seed ? Severity::warning : Severity::info, Topic::name_unresolved, name,
                       is_seed ? Words{"seed "} : Words{"member's address "}, name,
                       " does not resolve, will retry: ", problem);
    if (is_seed) state_->health.on_seed_failed(Words{"seed ", name, " does not resolve: ", problem});
  }
  state_->dialer.resolved(now.steady, name, addresses);
  if (!state_->departure.is_closing()) state_->connector.dial(now);
}

void Engine::connected(Now now, LinkId link) {
  Link* found = state_->links.find(link);
  if (found == nullptr || found->phase != Link::Phase::connecting) return;
  found->phase = Link::Phase::greeting;
  state_->greet(now, *found);
}

void Engine::bound_to(LinkId link, Address local) {
  if (Link* found = state_->links.find(link)) found->local = std::move(local);
}

void Engine::sends_by(LinkId link, std::string congestion) {
  if (Link* found = state_->links.find(link)) found->congestion = std::move(congestion);
}

LinkId Engine::accepted(Now now, const Address& remote) {
  State& s = *state_;
  const LinkId id = s.links.next_id();
  if (!s.departure.is_closing()) s.make_room_for(now, remote);
  if (s.links.size() >= limits::links_max || s.departure.is_closing()) {
    if (!s.departure.is_closing()) {
      s.outbox.log(now, Severity::warning, Topic::turned_away, std::string_view{},
                   "turn away a connection from ", remote, ": there are ", s.links.size(), " connections");
    }
    s.outbox.add(Hangup{id});
    return id;
  }
  Link& link = s.links.add(id);
  link.remote = remote;
  link.phase = Link::Phase::greeting;
  link.opened_at = link.heard_at = link.framed_at = link.taken_at = now.steady;
  return id;
}

void Engine::disconnected(Now now, LinkId link, const std::string& reason) {
  Link* found = state_->links.find(link);
  if (found == nullptr) return;
  if (found->is_established()) {
    state_->outbox.log(now, Severity::info, Topic::lost, *found, "lost ", name_of(*found), ": ", reason);
    ++state_->stats.links_lost;
  } else {
    state_->log_no_connection(now, *found, reason);
  }
  state_->forget_link(now, link, false);
  state_->settle(now);
}

void Engine::heard(Now now, LinkId from) {
  if (Link* link = state_->links.find(from)) link->heard(now.steady);
}

void Engine::receive(Now now, LinkId from, std::span<const std::byte> payload) {
  Link* link = state_->links.find(from);
  if (link == nullptr) return;
  const std::size_t bytes = payload.size() + limits::frame_header_bytes;
  link->heard(now.steady);
  link->framed_at = now.steady;
  link->bytes_in += bytes;
  state_->stats.bytes_in += bytes;
  ++state_->stats.frames_in;
  state_->receive(now, *link, payload);
  state_->settle(now);
}

void Engine::garbled(Now now, LinkId from, const std::string& reason) {
  if (state_->links.find(from) == nullptr) return;
  state_->reject(now, from, &EngineStats::rejected_garbled, reason);
}

void Engine::sent(Now now, LinkId link, std::size_t bytes) {
  Link* found = state_->links.find(link);
  if (found == nullptr) return;
  found->taken_at = now.steady;
  state_->on_sent(now, *found, bytes);
}

void Engine::starved(Now now, const std::string& problem) {
  state_->outbox.log(now, Severity::warning, Topic::not_accepting, std::string_view{},
                     "cannot accept connections: ", problem, "; trying again");
}

void Engine::wake(Now now) { state_->wake(now); }

void Engine::clock_stepped(Now now, const ClockStep& step) {
  State& s = *state_;
  s.log_step(now, step);
  if (step.fate != ClockStep::Fate::followed) return;
  ++s.stats.clock_steps_followed;
  s.check_own_clock(now);
  // Registers of the membership end by the clock.
  s.roster.write_self(now, s.departure.has_begun());
}

std::uint64_t Engine::changes_found() const { return state_->sender.changes_found(); }

std::optional<Output> Engine::poll() { return state_->outbox.poll(); }
void Engine::poll(std::deque<Output>& to) { state_->outbox.poll(to); }

bool Engine::has_output() const { return !state_->outbox.empty(); }

SteadyMs Engine::deadline() const {
  const State& s = *state_;
  // Without links there is nothing to close.
  const SteadyMs next = s.links.empty() ? s.timers.next_but(Timer::round) : s.timers.next();
  return std::min(
      {next, s.outbox.log_due(), s.departure.is_closing() ? SteadyMs::max() : s.dialer.deadline()});
}

void Engine::expedite(Now now) {
  state_->sender.begin_round(now, true);
  state_->sender.pump_all(now);
}

void Engine::fetch(Now now, std::span<const crdt::KeyHash> hashes) { state_->fetcher.fetch(now, hashes); }

void Engine::claim(Now now, crdt::KeyHash hash, ClaimId id) { state_->rights.claim(now, hash, id); }

void Engine::end_claim(Now now, crdt::KeyHash hash, ClaimId id, const LoadResult& result) {
  state_->rights.end_claim(now, hash, id, result);
}

void Engine::request_watermark(const Stamp& write) { state_->watermark_requests.request(write); }

void Engine::leave(Now now, Ms timeout) { state_->leave(now, timeout); }

bool Engine::gone() const { return state_->departure.is_closing() && state_->links.empty(); }

void Engine::cut(Now now, std::set<std::string> regions) {
  state_->topology.cut(std::move(regions));
  for (const Link* link : state_->links.each()) {
    if (link->is_established() && state_->topology.is_cut(link->peer.region)) {
      state_->hang_up(now, link->id, "cut off from region " + link->peer.region);
    }
  }
}

void Engine::State::make_room_for(Now now, const Address& remote) {
  if (const Link* surplus = connector.surplus_for(remote))
    hang_up(now, surplus->id, "there are too many connections, and most are of its host");
  if (const auto stranger = connector.stranger_for(now, remote)) close_link(now, *stranger, false);
}

void Engine::State::wake(Now now) {
  check_own_clock(now);
  const auto is_due = [&](Timer timer) { return timers.is_due(timer, now.steady); };
  if (is_due(Timer::pump)) {
    timers.stop(Timer::pump);
    sender.hasten();
  }
  if (!departure.is_closing()) connector.dial(now);
  if (is_due(Timer::hedge)) {
    timers.stop(Timer::hedge);
    topology_due = true;
    settle(now);
  }
  if (is_due(Timer::round)) upkeep(now);
  if (is_due(Timer::gossip)) gossip(now);
  if (is_due(Timer::fetches)) fetcher.review(now);
  if (is_due(Timer::claims)) rights.review_claimed(now);
  if (is_due(Timer::rights)) rights.review_given(now);
  if (now.steady >= outbox.log_due()) outbox.review_log(now, false);
  if (is_due(Timer::resync)) asker.drop_some_unconfirmed(now);
  if (is_due(Timer::audits)) auditor.go_on(now);
  sender.pump_all(now);
  backlog.release_streamed(now);
  if (departure.has_begun()) finish_leaving(now);
}

void Engine::State::upkeep(Now now) {
  timers.set(Timer::round, now.steady + timing::round_interval);
  check_timeouts(now);
  review_clock(now);
  replica.count_closes(now);
  replica.keep_unclosed(now);
  backlog.review_acknowledged(now);
  roster.spread_news();
  sender.begin_round(now, false);
  send_due_receipts();
  transfers.review(now);
  topology.rank(now);
  if (const SteadyMs overdue = topology.next_overdue(now); overdue < now.steady + timing::round_interval)
    timers.set(Timer::hedge, overdue);
  topology_due = true;
  asker.hasten();
  settle(now);
}

/// In health an admitted stamp lifts the hybrid clock by one drift above the wall time. A clock that runs further ahead,
/// for whatever reason, stamps writes that win over later writes of others, so all of them go.
void Engine::State::check_own_clock(Now now) {
  const Ms ahead = store.clock().ahead_of(now.wall);
  if (ahead <= 2 * store.clock().drift_max()) return;
  begin_life(now, "its hybrid clock is " + std::to_string(ahead.count()) + " ms ahead of its wall time",
             Keep::nothing);
}

void Engine::State::review_clock(Now now) {
  switch (clock_watch.review(now)) {
    case ClockWatch::Change::none:
      return;
    case ClockWatch::Change::found_wrong:
      return fall_silent(now);
    case ClockWatch::Change::right_again:
      return end_silence(now);
  }
}

void Engine::State::fall_silent(Now now) {
  ++stats.clock_outlier_times;
  replica.close_own_written(now);
  for (Link& link : links) {
    if (!link.is_established()) continue;
    link.role = Role::none;
    sender.stop_stream(now, link);
  }
}

/// Writes that a wrong clock stamped ahead have told nobody, and must not win over the writes of others since. A node
/// that was outvoted by wrong clocks has none, and goes on.
void Engine::State::end_silence(Now now) {
  topology_due = true;
  const Ms ahead = store.clock().ahead_of(now.wall);
  if (ahead > store.clock().drift_max()) {
    begin_life(now,
               "the clock is right again, and some writes are stamped " + std::to_string(ahead.count()) +
                   " ms ahead of it",
               Keep::nothing);
    return;
  }
  outbox.log(now, Severity::warning, Topic::own_clock, std::string_view{},
             "this node's clock agrees with the others' again: it sends what it held back");
  roster.write_self(now, false);
}

void Engine::State::check_timeouts(Now now) {
  for (Link* each : links.each()) {
    Link& link = *each;
    const LinkId id = link.id;
    if (link.unsent == 0) link.taken_at = now.steady;
    if (!link.is_established()) {
      if (now.steady - link.opened_at >= options.connect_timeout) hang_up(now, id, "no handshake in time");
    } else if (now.steady - link.heard_at >= timing::link_silence_max) {
      hang_up(now, id, Goodbye::silent);
    } else if (now.steady - link.framed_at >= timing::frame_max) {
      reject(now, id, &EngineStats::rejected_slow, "its message does not end");
    } else if (now.steady - link.taken_at >= timing::unread_max) {
      hang_up(now, id, "it reads nothing");
    } else if (link.resume_at && now.steady >= *link.resume_at) {
      link.resume_at.reset();
      sender.stop_stream(now, link);  // and so be asked again, from a fresh digest
    } else if (link.report_asked_at && now.steady - *link.report_asked_at >= timing::report_wait) {
      link.report_asked_at.reset();  // an answer was lost, or is slow: judge by what is known
    }
  }
}

void Engine::State::gossip(Now now) {
  timers.set(Timer::gossip, now.steady + options.gossip_interval);
  const WallMs horizon = store.clock().now(now.wall) - store.options().retention() - timing::rows_linger;
  replica.close_own(now);
  knowledge.forget_before(horizon);
  for (const auto& [origin, member] : membership.all()) knowledge.note_member(origin);
  freshness.on_members_lost(now, roster.forget_members(now));
  connector.forget_addresses(now);
  replica.review_floors();
  if (!departure.has_begun()) roster.review_self(now);

  std::vector<bool> used(links.origins().end());
  std::vector<LinkId> near;
  std::vector<LinkId> far;
  for (Link& link : links) {
    if (!link.is_established()) continue;
    std::erase_if(link.peer_floors, [&](const auto& row) { return row.second.ms() < horizon; });
    link.peer_closed.forget_before(horizon);
    link.peer_closed.mark_used(used);
    (link.is_near ? near : far).push_back(link.id);
  }
  links.origins().keep_only(used);
  // Usually in its own region, sometimes in another; a node that has yet to catch up asks instead.
  auditor.begin_round(now);
  const bool goes_far = near.empty() || (!far.empty() && random.below(5) == 0);
  const std::vector<LinkId>& peers = goes_far ? far : near;
  const bool is_served = std::ranges::any_of(
      links.established(), [](const auto& entry) { return entry.second->peer_role != Role::none; });
  if (peers.empty() || (!asker.ever_caught_up() && links.size() > 1 && is_served)) return;
  Link& link = *links.find(peers[random.below(peers.size())]);
  // An offer would take the room of a catch-up that goes on from a mark, or repeat what another peer sends.
  digests.send(now, link, asker.wants_no_offer(now, link) ? Ask::nothing : Ask::offer);
}

void Engine::State::hang_up(Now now, LinkId id, const std::string& reason, bool refused) {
  Link* link = links.find(id);
  if (link == nullptr) return;
  const bool was_established = link->is_established();
  if (was_established) {
    outbox.log(now, Severity::warning, Topic::hung_up, *link, "hang up on ", name_of(*link), ": ", reason);
  } else {
    log_no_connection(now, *link, reason);
  }
  if (was_established) ++stats.links_lost;
  if (was_established && !refused) outbox.send(*link, Goodbye{.reason = reason});
  close_link(now, id, refused);
}

/// Its link goes, and each time it takes longer until it is dialled again; the peer does the same when it hears why.
void Engine::State::reject(Now now, LinkId id, Offence offence, const std::string& reason) {
  ++stats.rejected_frames;
  ++(stats.*offence);
  if (const Link* link = links.find(id)) dialer.offended(now.steady, id, link->peer.origin);
  hang_up(now, id, Goodbye::rejected + reason);
}

void Engine::State::close_link(Now now, LinkId id, bool refused) {
  outbox.add(Hangup{id});
  forget_link(now, id, refused);
}

void Engine::State::forget_link(Now now, LinkId id, bool refused) {
  Link* link = links.find(id);
  if (link == nullptr) return;
  sender.forget(now, *link);
  fetcher.forget(id);
  rights.forget(id);
  transfers.forget(*link);
  outbox.forget(*link);
  auditor.forget(id);
  asker.forget(now, *link);
  dialer.ended(now.steady, id, refused);
  topology.failed(link->is_established() ? link->peer.origin : link->expected, now.steady);
  departure.on_link_closed(*link);
  links.erase(id);
  health.on_streams_changed(now);
  topology_due = true;
}

void Engine::State::begin_life(Now now, const std::string& why, Keep keep) {
  const Origin old = self();
  if (const Member* member = membership.find(old); member != nullptr && !clock_watch.is_wrong()) {
    Member last = *member;
    last.stamp = store.clock().tick(now.wall);
    last.left = true;
    if (membership.merge(last, store.clock().now(now.wall))) roster.announce(last);
  }
  for (const Link* link : links.each()) hang_up(now, link->id, "it begins a new life");
  sender.start_over();
  asker.start_over();
  departure.on_new_origin();
  Origin fresh = Origin::none;
  while (fresh == Origin::none) fresh = Origin{random.next()};
  if (keep == Keep::everything) {
    store.begin_life(fresh);
  } else {
    store.begin_from_nothing(fresh, now.wall);
    ++stats.lives_from_nothing;
    knowledge = Knowledge{};
    transfers.clear();
    asker.start_from_nothing();
  }
  outbox.log(now, Severity::warning, Topic::new_life, std::string_view{}, "begin a new life as ", fresh, ": ",
             why);
  replica.close_own(now);
  ++stats.lives;
  roster.begin_life(now);
}

void Engine::State::leave(Now now, Ms timeout) {
  if (departure.has_begun()) return;
  departure.begin(now, timeout * 9 / 10);  // The rest is for the goodbyes.
  auditor.stop();
  rights.stop_claiming();
  sender.leave();
  roster.write_self(now, true);
  sender.begin_round(now, false);
  wake(now);
}

void Engine::State::finish_leaving(Now now) {
  departure.review(now);
  if (!departure.is_closing()) return;
  for (Link* each : links.each()) {
    Link& link = *each;
    const bool streaming = link.out == Link::Out::walking || link.round_due || link.closing || link.pending ||
                           now.steady < link.gives_pieces_until;
    if (link.is_established() && streaming) continue;
    if (link.is_established()) outbox.send(link, Goodbye{.reason = "it leaves", .leaving = true});
    close_link(now, link.id, false);
  }
  if (links.empty()) outbox.review_log(now, true);
}

}  // namespace geolru::gossip
