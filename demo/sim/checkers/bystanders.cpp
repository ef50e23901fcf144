#include "demo/sim/checkers/bystanders.hpp"

#include <algorithm>
#include <format>

#include "demo/sim/world/messages.hpp"

namespace geolru::sim {
namespace {

constexpr Us bystanders_looked_at_every = 200ms;

std::string bystander_name(const Write& set) {
  return std::format("key {}, whose set #{} at {} ms was confirmed,", set.key, set.id,
                     set.made_at.count() / 1'000);
}

/// Returns the hashes whose records can end a set: its key, its tags and the clear.
std::vector<KeyHash> hashes_that_end(const Write& set) {
  std::vector<KeyHash> hashes{set.hash, crdt::clear_hash};
  for (const crdt::Tag tag : crdt::Attributes{set.attributes}.tags()) hashes.push_back(crdt::tag_hash(tag));
  return hashes;
}

bool beats(const Write& record, const Write& set) {
  return crdt::is_tag_hash(record.hash) ? record.as_of >= set.as_of : record.version() > set.version();
}

}  // namespace

const char* Bystanders::name(std::size_t fate) {
  static constexpr std::array<const char*, fates> names{
      "bystanders served after the heal",
      "bystanders without a holder, untouched after the heal",
      "bystanders that lasted until they expired",
      "bystanders that lasted until they were set again",
      "bystanders excused: a call erased them",
      "bystanders excused: all holders stopped",
      "bystanders excused: a new member's source stopped",
      "bystanders excused: a resync after a full reserve",
      "bystanders excused: a dropped snapshot",
      "bystanders excused: a follower's delayed erase",
      "bystanders excused: a follower's delayed set as a stub",
      "bystanders excused: a wrong clock"};
  return names.at(fate);
}

Bystanders::Bystanders(World& world, const Checker& checker, Callers& callers,
                       const FollowerWrites& followers, const Faults& faults)
    : RuleChecker{world, checker},
      callers_{callers},
      followers_{followers},
      faults_{faults},
      random_{faults.seed ^ 0xb157a2de} {}

// -- Becoming a bystander ----------------------------------------------------------------------------

void Bystanders::run() {
  timers_.cancel();
  if (faults_.bystanders != 0) use();
}

void Bystanders::use() {
  timers_.after(Us{random_.between(1, 500'000)}, [this] { use(); });
  const NodeId node = random_.below(world_.size());
  const std::string key = faults_.bystander_key(random_.below(faults_.bystanders));
  if (!callers_.may_call(node)) return;
  if (watches_.contains(world_.hash(key))) return static_cast<void>(world_.get(node, key));
  confirm(node, key, world_.set(node, key, world_.spec(node).store.max_ttl));
}

void Bystanders::confirm(NodeId node, const std::string& key, const Stamp& set) {
  if (faults_.bystanders == 0) return;
  const bool is_healthy = is_heard_of(set.origin) || is_remembered(node);
  callers_.confirm(node, set, [this, hash = world_.hash(key), set, is_healthy](bool is_confirmed) {
    if (is_confirmed && is_healthy) watch(hash, set);
    if (is_confirmed && !is_healthy) ++unheard_of_;
  });
}

/// Returns whether another running member knows of this one. A member that is merely cut off is known.
bool Bystanders::is_heard_of(Origin member) const {
  const auto is_it = [&](const gossip::MemberView& view) { return view.origin == member && !view.self; };
  return std::ranges::any_of(world_.members_up(), [&](NodeId node) {
    return std::ranges::any_of(world_.engine(node).members(world_.now_at(node)), is_it);
  });
}

/// Returns whether other members run, and each has this one or its region in its file "members". A small reserve would
/// soon be half full, which ends the wait for a neighbour.
bool Bystanders::is_remembered(NodeId node) const {
  const std::optional<gossip::RememberedCluster> own = world_.remembered(node);
  const auto remembers = [&](NodeId other) {
    const std::optional<gossip::RememberedCluster> file = world_.remembered(other);
    return other == node ||
           (file && (file->regions.contains(own->region) || file->neighbours.contains(own->identity)));
  };
  return own && faults_.reserve_bytes >= std::size_t{1} << 20 && world_.members_up().size() > 1 &&
         std::ranges::all_of(world_.members_up(), remembers);
}

void Bystanders::watch(KeyHash hash, const Stamp& stamp) {
  const History& history = checker_.history();
  const Write* made = history.find(hash, {stamp.hlc, stamp.origin});
  // A rule for keys may have backdated the set.
  if (made == nullptr) made = history.newest(hash, [&](const Write& each) { return each.stamp == stamp; });
  if (made == nullptr) return;
  const Write& set = *made;
  const auto is_later = [&](const Write& other) { return beats(other, set); };
  for (const KeyHash other : hashes_that_end(set)) {
    if (history.newest(other, is_later) != nullptr || history.any_lost(other, is_later)) return;
  }
  ++watched_;
  Watch& watch = watches_[hash] = {set};
  for (NodeId node = 0; node < world_.size(); ++node) static_cast<void>(note_holder(node, watch));
}

void Bystanders::end_if(const std::function<bool(Watch&)>& ends) {
  for (auto each = watches_.begin(); each != watches_.end();) {
    const bool is_over = has_expired(each->second.set) ? end(expired) : ends(each->second);
    each = is_over ? watches_.erase(each) : std::next(each);
  }
}

bool Bystanders::has_expired(const Write& set) const { return world_.now() - set.made_at >= set.ttl; }

// -- Newer records -----------------------------------------------------------------------------------

void Bystanders::wrote(NodeId, const Write& write) {
  if (!write.is_clear() && !crdt::is_tag_hash(write.hash) && !watches_.contains(write.hash)) return;
  end_if([&](const Watch& watch) {
    return beats(write, watch.set) && std::ranges::count(hashes_that_end(watch.set), write.hash) != 0 &&
           end(fate_by(write, watch.set));
  });
}

Bystanders::Fate Bystanders::fate_by(const Write& record, const Write& set) const {
  if (!followers_.forwarded()) return record.deleted ? erased : replaced;
  Fate fate = fates;
  for (const FollowerWrites::Call* call : followers_.sources_of(record))
    fate = std::min(fate, fate_by(*call, record, set).value_or(fates));
  if (fate != fates) return fate;
  const char* kind = record.is_clear() ? "a clear" : record.deleted ? "an erase" : "an older set";
  checker_.fail("Bystander: a follower's repetition has destroyed a key", record.made_by,
                std::format("{} is lost to {} of {}, #{}", bystander_name(set), kind,
                            world_.name(followers_.forwarded()->follower), record.id));
}

/// Returns the fate of the set if `call` explains the record that has beaten it.
std::optional<Bystanders::Fate> Bystanders::fate_by(const FollowerWrites::Call& call, const Write& record,
                                                    const Write& set) const {
  const bool is_repetition = followers_.forwarded()->is_repetition;
  if (call.is_unanswered() && (is_repetition ? call.is_erase : call.write.deleted))
    return is_repetition || call.returned != Us::max() ? delayed_erase : erased;
  if (record.deleted)
    return followers_.may_be_too_far_ahead(call) ? std::optional{wrong_clock} : std::nullopt;
  if (call.answer) return std::nullopt;
  if (set.made_at - faults_.max_drift <= call.returned)
    return followers_.is_stub(record.stamp) ? delayed_stub : replaced;
  const bool is_misdated =
      followers_.may_be_misdated(call) && record.as_of.ms() <= followers_.latest_time_of(call);
  return is_misdated ? std::optional{wrong_clock} : std::nullopt;
}

// -- Holders -----------------------------------------------------------------------------------------

Bystanders::View Bystanders::view_of(NodeId node) const {
  const gossip::Engine& engine = world_.engine(node);
  return {world_.now(), engine.stats().values_dropped_by_resync, engine.stats().lives_from_nothing,
          engine.gauges().withheld_up_to, engine.watermarks()};
}

/// Notes where a new member's values come from. A member that is new itself only passes its own source's values on.
void Bystanders::delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame&) {
  const auto* const message = std::get_if<gossip::ReceivedRecords>(received);
  if (message == nullptr) return;
  for (const crdt::Incoming& record : message->records) {
    const auto found = watches_.find(record.meta.hash);
    if (found == watches_.end() || !record.has_value || record.meta.version() != found->second.set.version())
      continue;
    const auto is_new = [&](NodeId node) {
      return crdt::find_stamp(views_.at(node).watermarks, record.meta.stamp.origin).is_zero();
    };
    std::map<NodeId, Run>& sources = found->second.sources;
    if (is_new(to))
      sources[to] =
          is_new(from) && sources.contains(from) ? sources[from] : Run{from, world_.incarnations(from)};
  }
}

/// Looks in the very step of each event that may excuse a loss, so that the event excuses no later loss.
void Bystanders::stepped(NodeId node) {
  if (faults_.bystanders == 0) return;
  note_forgetting(node);
  const View &before = views_[node], now = view_of(node);
  if (now.looked_at - before.looked_at >= bystanders_looked_at_every ||
      now.dropped_by_resync != before.dropped_by_resync ||
      now.lives_from_nothing != before.lives_from_nothing || now.withheld_up_to != before.withheld_up_to)
    look(node);
}

/// A burst can fill the reserve and empty it within one step, so the reserve's size would not show an overflow.
void Bystanders::note_forgetting(NodeId node) {
  const std::size_t refused = world_.store(node).stats().loans_refused;
  if (std::exchange(loans_refused_[node], refused) != refused) reserve_full_at_ = world_.now();
}

void Bystanders::look(NodeId node) {
  const bool has_resynced = view_of(node).dropped_by_resync != views_[node].dropped_by_resync;
  for (NodeId each = 0; each < world_.size(); ++each) {
    if (each == node || (has_resynced && world_.up(each))) note_forgetting(each);
  }
  end_if([&](Watch& watch) {
    return !note_holder(node, watch) && watch.holders.contains(node) &&
           lose_holder(node, watch, reason_for_loss(node, watch));
  });
  views_[node] = view_of(node);
}

/// Returns whether the member is a holder now.
bool Bystanders::note_holder(NodeId node, Watch& watch) {
  const crdt::StoreOptions& store = world_.spec(node).store;
  if (!world_.up(node) || !(faults_.has_room(store) || store.key_rules.keeps(watch.set.key))) return false;
  const auto held = world_.store(node).peek(watch.set.hash);
  if (!held || !held->block || held->meta.version() != watch.set.version()) return false;
  const bool is_withheld = held->meta.as_of <= world_.engine(node).gauges().withheld_up_to;
  if (!is_withheld && !world_.store(node).serves(*held, world_.wall(node))) return false;
  watch.holders[node] = is_withheld;
  if (!std::exchange(watch.was_held, true)) ++held_;
  return true;
}

std::optional<Bystanders::Fate> Bystanders::reason_for_loss(NodeId node, const Watch& watch) const {
  const Write& set = watch.set;
  const View &before = views_.at(node), now = view_of(node);
  if (world_.store(node).clock().now(world_.wall(node)) >= set.as_of.ms() + set.ttl)
    return world_.now() - set.made_at >= set.ttl - 2 * faults_.max_drift ? expired : wrong_clock;
  if (now.lives_from_nothing != before.lives_from_nothing) return wrong_clock;
  if (now.dropped_by_resync != before.dropped_by_resync) {
    // A GC horizon passes the set only after it, by the clock of the forgotten write.
    const Us since = set.made_at - followers_.clock_spread();
    if (reserve_full_at_ >= since) return resynced;
    // The peers keep no stubs for the time before a member's start, which a fast clock puts in the future. A
    // slow clock holds the member's watermarks back, while new peers adopt its GC horizons.
    const Ms error = std::chrono::abs(world_.wall_error(node));
    if (error > faults_.max_drift && followers_.were_clocks_wrong()) return wrong_clock;
    // A slow clock has dated the set before writes that were already forgotten.
    if (world_.true_wall() - set.stamp.hlc.ms() > world_.now() - set.made_at + faults_.max_drift)
      return wrong_clock;
  }
  if (watch.holders.at(node) && world_.now() - started_at_.at(node) + 1ms >= world_.snapshot_max_age())
    return snapshot_lost;
  return std::nullopt;
}

/// A new member has no watermark of the set's writer before its first copy ends, even if it has caught up from a
/// member that is new too. If it continues that copy by a resync with another peer, it cannot keep what only the first
/// peer has.
bool Bystanders::has_resynced_while_new(NodeId node, const Write& set) const {
  const View& before = views_.at(node);
  return crdt::find_stamp(before.watermarks, set.stamp.origin).is_zero() &&
         before.dropped_by_resync != view_of(node).dropped_by_resync;
}

/// A new member's resync is no loss while some member still has the value.
bool Bystanders::has_changed_source(NodeId node, const Write& set) const {
  const auto has_value = [&](NodeId other) {
    const auto held = world_.store(other).peek(set.hash);
    return held && held->block && held->meta.version() == set.version();
  };
  return has_resynced_while_new(node, set) && std::ranges::any_of(world_.members_up(), has_value);
}

/// A new member's resync is excused if the run that sent it the value has stopped, and so cannot end the copy.
bool Bystanders::has_lost_source(NodeId node, const Watch& watch) const {
  if (!watch.sources.contains(node) || !has_resynced_while_new(node, watch.set)) return false;
  const Run& source = watch.sources.at(node);
  return !world_.up(source.node) || world_.incarnations(source.node) != source.incarnation;
}

/// Returns true if the member was the last holder, which ends the watch.
bool Bystanders::lose_holder(NodeId node, Watch& watch, std::optional<Fate> reason) {
  watch.holders.erase(node);
  if (!reason && has_changed_source(node, watch.set)) return false;
  if (!reason && has_lost_source(node, watch)) reason = uncopied;
  if (!reason) {
    const bool is_resync = view_of(node).dropped_by_resync != views_.at(node).dropped_by_resync;
    checker_.fail("Bystander: a member has dropped a key", node,
                  bystander_name(watch.set) + " was dropped" +
                      (is_resync ? " in a resync, although no reserve was full" : "") + ". This node has " +
                      checker_.describe(node, watch.set.hash));
  }
  for (NodeId other = 0; other < world_.size() && watch.holders.empty(); ++other) {
    if (other != node) static_cast<void>(note_holder(other, watch));
  }
  return watch.holders.empty() && end(*reason);
}

/// Returns whether a member's first run has closed without room for a snapshot, while another has all its writes.
bool Bystanders::is_replaceable(NodeId node) const {
  if (!world_.has_failed_to_save(node) || world_.incarnations(node) != 1 || followers_.were_clocks_wrong())
    return false;
  const Origin run = world_.store(node).self();
  const Hlc needed = std::max(world_.store(node).newest(run), Hlc::at(world_.wall(node) - 30s));
  for (NodeId other = 0; other < world_.size(); ++other) {
    if (other == node || (!world_.up(other) && !world_.has_snapshot(other))) continue;
    const crdt::Stamps watermarks =
        world_.up(other) ? world_.engine(other).watermarks() : saved_watermarks_.at(other);
    if (crdt::find_stamp(watermarks, run) >= needed) return true;
  }
  return false;
}

/// A holder that has saved a snapshot stays a holder while it is down.
void Bystanders::crashing(NodeId node) {
  if (faults_.bystanders == 0) return;
  look(node);
  if (standing_in_.erase(node) != 0) has_run_vanished_ = true;
  if (world_.has_snapshot(node)) return;
  if (is_replaceable(node)) {
    standing_in_.insert(node);
  } else {
    has_run_vanished_ = true;
  }
  end_if([&](Watch& watch) { return watch.holders.contains(node) && lose_holder(node, watch, crashed); });
}

void Bystanders::saved(NodeId node, const gossip::SavedState& state) {
  loadable_[node] = {state.closed.ms() - faults_.max_drift, world_.wall(node) + world_.snapshot_max_age()};
  saved_watermarks_[node] = state.watermarks;
}

void Bystanders::lost_snapshot(NodeId node) {
  loadable_[node] = {};
  standing_in_.erase(node);
}

void Bystanders::started(NodeId node) {
  views_[node] = view_of(node);
  loans_refused_[node] = 0;
  started_at_[node] = world_.now();
  const auto [from, until] = loadable_[node];
  const bool must_load = from <= world_.wall(node) && world_.wall(node) <= until;
  const bool stands_in = standing_in_.contains(node) && !followers_.were_clocks_wrong();
  has_run_vanished_ = has_run_vanished_ || (!must_load && !stands_in && world_.incarnations(node) > 1);
  end_if([&](Watch& watch) {
    watch.sources.erase(node);
    if (!watch.holders.contains(node) || note_holder(node, watch)) return false;
    return lose_holder(node, watch, must_load ? reason_for_loss(node, watch) : snapshot_lost);
  });
}

/// The test of the audits removes slots on purpose, after the heal.
void Bystanders::lost_slot(NodeId node) {
  end_if([&](Watch& watch) {
    return watch.holders.contains(node) && !note_holder(node, watch) && end(survived);
  });
}

void Bystanders::check_end() {
  for (NodeId node = 0; node < world_.size() && !watches_.empty(); ++node) look(node);
  end_if([&](const Watch& watch) {
    const bool is_served = std::ranges::any_of(watch.holders, [](const auto& each) { return !each.second; });
    if (!is_served && watch.was_held && !has_run_vanished_ && world_.total_stats().lives_from_nothing == 0)
      checker_.fail("Bystander: a snapshot stays unconfirmed", watch.holders.begin()->first,
                    bystander_name(watch.set) + " is withheld, although all members are back");
    return end(is_served ? survived : watch.was_held ? snapshot_lost : untouched);
  });
}

}  // namespace geolru::sim
