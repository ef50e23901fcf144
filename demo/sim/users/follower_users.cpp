#include "demo/sim/users/follower_users.hpp"

#include <format>

#include "lib/role/follower_operations.hpp"

namespace geolru::sim {
namespace {

namespace forwarded = gossip::forwarded;
/// Only the first few of the shared keys have a tag and are erased, because an erase excuses a loss.
constexpr unsigned shared_keys = Faults::shared_keys, erased_keys = 2, loaded_keys = 4;

std::string shared_key(std::uint64_t number) { return "shared" + std::to_string(number); }

}  // namespace

FollowerUsers::FollowerUsers(World& world, Checker& checker, Callers& callers, FollowerWrites& writes,
                             Bystanders& bystanders, const Faults& faults)
    : world_{world},
      checker_{checker},
      callers_{callers},
      writes_{writes},
      bystanders_{bystanders},
      faults_{faults},
      random_{faults.seed ^ 0xf0110} {
  world_.watch(*this);
}

// -- Calls -------------------------------------------------------------------------------------------

void FollowerUsers::run() {
  timers_.cancel();
  if (world_.size_with_followers() > world_.size()) next();
}

void FollowerUsers::next() {
  // Two calls in three follow the last one closely, so that calls overlap.
  const Us pause = random_.pick({0us, 300us, Us{is_calm_ ? 15ms : 100ms}});
  timers_.after(pause, [this] { next(); });
  const NodeId node = world_.size() + random_.below(world_.size_with_followers() - world_.size());
  if (world_.in_service(node)) act(node);
}

void FollowerUsers::act(NodeId node) {
  ++calls_;
  const auto number = static_cast<unsigned>(random_.below(shared_keys));
  const std::string key = shared_key(number), row = "row" + std::to_string(number % loaded_keys);
  const auto choice = random_.below(100);
  // No follower lists a member's own write, so the next member may lack it.
  if (choice < 10) set_on_member(number);
  if (choice < 4) return update(node);
  if (choice < 44) return fetch(node, key);
  if (choice < 48) return fetch(node, faults_.bystander_key(number));
  if (choice < 62 && number < erased_keys && random_.chance(400))
    return erase(node, key, random_.chance(300));
  if (choice < 62) return set(node, key, number < erased_keys);
  if (choice < 84) return load(node, row);
  if (choice < 90) return commit(node, row);
  if (choice < (is_calm_ ? 95 : 93)) return increment(node);
  if (choice < 99 || faults_.clears == 0 || !random_.chance(100)) return set_new(node);
  write(node, {}, {.hash = crdt::clear_hash, .deleted = true}, {});
}

void FollowerUsers::set_on_member(unsigned number) {
  const NodeId member = random_.below(world_.size());
  if (!callers_.may_call(member)) return;
  const std::string key = shared_key(number);
  if (number >= erased_keys)
    return bystanders_.confirm(member, key, world_.set(member, key, faults_.max_ttl));
  crdt::EntryOptions entry;
  entry.tags.add(world_.store(member).tag(key));
  world_.set_entry(member, key, faults_.max_ttl, 0, entry);
  bystanders_.confirm(member, key, checker_.history().by_id(world_.writes())->stamp);
}

void FollowerUsers::set(NodeId node, const std::string& key, bool is_tagged) {
  const std::uint64_t id = world_.next_write_id();
  std::string value = std::to_string(id);
  // Longer values make a repetition take several parts.
  if (key.starts_with("shared"))
    value.resize(std::max<std::size_t>(value.size(), random_.below(faults_.shared_value_bytes())), '.');
  gossip::CallRequest request{.operation = {.key = key, .value = value, .ttl = faults_.max_ttl}};
  if (is_tagged) request.operation.entry.tags.add(world_.store(node).tag(key));
  const crdt::EntryPlan plan{request.operation.entry, Ms::zero(), faults_.max_ttl, faults_.max_ttl};
  write(node, key, {.hash = world_.hash(key), .id = id, .attributes = std::string{plan.attributes()}},
        request, [=, this](const gossip::Decision& decision) {
          if (world_.in_service(node) && random_.chance(700)) bystanders_.confirm(node, key, decision.stamp);
        });
}

/// New keys fill the stores and the followers' lists.
void FollowerUsers::set_new(NodeId node) {
  const std::string key = "new" + std::to_string(new_keys_++);
  if (is_calm_) kept_.push_back(key);
  set(node, key, false);
}

void FollowerUsers::erase(NodeId node, const std::string& key, bool is_by_tag) {
  const KeyHash hash = is_by_tag ? crdt::tag_hash(world_.store(node).tag(key)) : world_.hash(key);
  write(node, key, {.hash = hash, .deleted = true}, {});
}

const FollowerWrites::Call& FollowerUsers::write(NodeId node, const std::string& key, Write write,
                                                 gossip::CallRequest request, const Callers::Then& then) {
  write.key = crdt::is_tag_hash(write.hash) ? "tag " + key : key;
  write.ttl = faults_.max_ttl;
  if (write.deleted) write.id = world_.next_write_id();
  request.id = world_.process(node).next_id();
  const auto forwarded =
      write.deleted ? gossip::ForwardedCall{forwarded::Erase{{write.hash}}} : forwarded::Set{};
  request.terms.confirms = random_.chance(500);
  const Call& made = writes_.begin(node, request.id, std::move(write));
  const auto check = [=, this, &made, confirms = request.terms.confirms](const gossip::Decision& decision) {
    if (is_calm_ && !made.answer) checker_.fail("Kept", node, "no member has written " + key);
    Hlc& known = processes_[node].known[key];
    if (made.answer) known = std::max(known, decision.stamp.hlc);
    if (is_calm_ && confirms) check_confirmed(node, key, decision.stamp);
    if (!key.empty()) fetch(node, key);
    if (then) then(decision);
  };
  world_.process(node).start<DecisionRequest>(check, request, forwarded);
  return made;
}

void FollowerUsers::fetch(NodeId node, const std::string& key) {
  if (!world_.in_service(node)) return;
  world_.process(node).read(
      key, {.reach = Reach::region},
      [=, this, began = world_.now(), floor = processes_[node].known[key]](const crdt::BlockRef& entry) {
        check_served(node, key, entry, began, floor);
      });
}

void FollowerUsers::load(NodeId node, const std::string& key) {
  LoadCall call{
      .keys = {key}, .options = {.ttl = faults_.max_ttl}, .takes = Us{random_.pick({100, 5'000, 200'000})}};
  if (random_.chance(200)) call.keys.push_back("row" + std::to_string(random_.below(loaded_keys)));
  if (random_.chance(300)) call.options.wait_at_most = 0ms;
  if (random_.chance(300)) call.options.refresh_after = 100ms;
  if (random_.chance(300)) call.options.verify_share = 1;
  call.throws = random_.chance(50);
  call.loader = [this](const std::string& row) { return Loaded{std::to_string(rows_[row].version)}; };
  std::map<std::string, Confirmed> confirmed;
  for (const std::string& row : call.keys) {
    writes_.expect_loads(row);
    confirmed[row] = rows_.contains(row) ? rows_[row].confirmed[world_.region(node)] : Confirmed{};
  }
  call.then = [=, this, began = world_.wall(node)](const std::string& row, const std::optional<Value>& value,
                                                   bool) {
    if (value)
      check_loaded(node, row, crdt::parse_decimal(value->view()).value_or(-1), confirmed.at(row), began);
  };
  get_or_load(world_, node, std::move(call));
}

/// Each process updates and touches a key of its own, one call at a time.
void FollowerUsers::update(NodeId node) {
  if (std::exchange(processes_[node].is_updating, true)) return;
  const auto key = std::make_shared<std::string>("own" + std::to_string(node) + '.' +
                                                 std::to_string(world_.incarnations(node)));
  const std::string value = std::to_string(calls_);
  checker_.leave_to_deciders(world_.hash(*key));
  writes_.leave_out(world_.hash(*key));
  const auto change = [=, this](std::optional<std::string_view> seen) {
    if (is_calm_ && seen && seen != processes_[node].updated)
      checker_.fail("Updated", node, "it sees an older value of " + *key);
    return std::optional{value};
  };
  const auto touched = [=, this](const crdt::BlockRef& entry) {
    processes_[node].is_updating = false;
    if (is_calm_ && entry &&
        (entry->value() != value || entry->fresh_until() < world_.wall(node) + faults_.max_ttl / 2))
      checker_.fail("Updated", node, "a touch has not lengthened the life of " + *key);
  };
  const auto updated = [=, this](const std::optional<Stamp>&) {
    processes_[node].updated = value;
    const crdt::Operation touch{.key = *key, .action = Action::expire, .ttl = faults_.max_ttl * 3 / 4};
    world_.process(node).start<TouchOperation>(touched, touch, 0ms);
  };
  world_.process(node).start<UpdateOperation>(updated, *key, change, SetOptions{.ttl = faults_.max_ttl / 4});
}

void FollowerUsers::commit(NodeId node, const std::string& key) {
  const std::int64_t row = ++rows_[key].version;
  const Call& erase = write(node, key, {.hash = world_.hash(key), .deleted = true}, {},
                            [=, this](const gossip::Decision& decision) {
                              if (!is_calm_) return;
                              callers_.confirm(node, decision.stamp, [=, this](bool is_everywhere) {
                                if (!is_everywhere) return;
                                check_confirmed(node, key, decision.stamp);
                                rows_[key].confirmed[world_.region(node)][row] = decision.stamp.hlc;
                              });
                            });
  rows_[key].erases.push_back(&erase);
}

void FollowerUsers::increment(NodeId node) {
  // During faults each call has its own key, so that a lost increment cannot hide a repeated one.
  const std::string key =
      is_calm_ ? "exact" + std::to_string(world_.region(node)) : "once" + std::to_string(increments_.size());
  ++increments_[key];
  checker_.leave_to_deciders(world_.hash(key));
  const crdt::Operation plus_one{.key = key,
                                 .action = Action::increment,
                                 .amount = 1,
                                 .ttl = faults_.max_ttl * 5 / 6,
                                 .keeps_expiry = true};
  callers_.call(node, plus_one, {.confirms = random_.chance(500)},
                [=, this](const gossip::Decision& decision) {
                  const std::int64_t sum = number_in(decision.entry);
                  if (is_calm_ && !is_answer(decision))
                    checker_.fail("Kept", node, "an increment was not answered");
                  if (sum > increments_[key] || (is_calm_ && !sums_[key].insert(sum).second))
                    checker_.fail("Atomic", node, std::format("{} has reached {}", key, sum));
                });
}

// -- Checks ------------------------------------------------------------------------------------------

/// A follower forgets its stamps if they are far ahead of its new member's clock.
void FollowerUsers::delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame&) {
  if (world_.is_trial(from, to) || world_.is_trial(to, from) || world_.is_on_second_link()) return;
  const auto* call = std::get_if<gossip::FollowerCall>(received);
  if (call != nullptr && is<forwarded::Attach>(call->forwarded)) processes_[from].floor = call->time;
  const auto* update = std::get_if<gossip::FollowerUpdate>(received);
  if (update != nullptr && std::exchange(processes_[to].floor, {}) > update->now &&
      writes_.were_clocks_wrong())
    processes_[to] = {.forgot_at = world_.now()};
}

void FollowerUsers::check_served(NodeId node, const std::string& key, const crdt::BlockRef& entry, Us began,
                                 Hlc floor) {
  if (!entry) return;
  Knowledge& process = processes_[node];
  if (entry->as_of() < floor && began > process.forgot_at)
    checker_.fail("Returns", node,
                  key + " has the value " + std::string{entry->value().substr(0, 20)} +
                      ", although a later version was known");
  process.known[key] = std::max(process.known[key], entry->as_of());
  if (key.starts_with("shared")) check_order(node, key, *entry, began);
}

/// At the end, `began` is the maximum, and the writes of all followers count.
void FollowerUsers::check_order(NodeId node, const std::string& key, const crdt::Block& entry,
                                Us began) const {
  const std::uint64_t id = World::write_id(std::string{entry.value()});
  const std::vector<Call*>& calls = writes_.calls_of(world_.hash(key));
  const auto found = std::ranges::find(calls, id, [](const Call* call) { return call->write.id; });
  const Call* served = found == calls.end() ? nullptr : *found;
  const Us returned = served != nullptr ? served->returned : checker_.history().by_id(id)->made_at;
  const auto should_win = [&](const Call& later) {
    if (later.write.id <= id || later.returned > began) return false;
    if (began == Us::max() ? !has_survived(later) : later.node != node) return false;
    const auto process = processes_.find(later.node);
    const Us forgot_at = process == processes_.end() ? Us{0} : process->second.forgot_at;
    if (began != Us::max() && later.write.made_at <= forgot_at) return false;
    if (began != Us::max() && later.is_unanswered() && writes_.may_be_dropped(later)) return false;
    if (served != nullptr && served->node == later.node && served->write.made_at > forgot_at) return true;
    // An unanswered set is dated by the follower's estimate of its member's clock, which errs on the low side.
    const bool is_backdated = !later.answer && !later.write.deleted;
    if (is_backdated && !later.lag) return false;
    const Us slack = writes_.clock_spread() + 3ms + (is_backdated ? std::chrono::abs(*later.lag) : 0ms);
    return later.write.made_at - slack > returned;
  };
  for (const KeyHash hash : {world_.hash(key), crdt::tag_hash(world_.store(node).tag(key))}) {
    for (const Call* later : writes_.calls_of(hash)) {
      if (should_win(*later))
        checker_.fail("Order", node,
                      std::format("{} has the value {}, which the write {} should have replaced", key, id,
                                  later->write.id));
    }
  }
}

/// Returns whether a member has made a record of the call that was not lost in a crash.
bool FollowerUsers::has_survived(const Call& call) const {
  const auto is_of_call = [&](const Write& write) {
    return write.hash == call.write.hash && std::ranges::count(call.records, write.version()) != 0;
  };
  return checker_.history().newest(call.write.hash, is_of_call) != nullptr;
}

void FollowerUsers::check_confirmed(NodeId writer, const std::string& key, const Stamp& write) {
  for (NodeId node = world_.size(); node < world_.size_with_followers(); ++node) {
    if (world_.region(node) != world_.region(writer)) continue;
    if (const crdt::BlockRef entry = held(node, key); entry && entry->as_of() < write.hlc)
      checker_.fail("Confirmed", node, "it holds an older value of " + key);
    processes_[node].known[key] = std::max(processes_[node].known[key], write.hlc);
  }
}

/// `confirmed` has the erases that the node's region had confirmed when the call began.
void FollowerUsers::check_loaded(NodeId node, const std::string& key, std::int64_t version,
                                 const Confirmed& confirmed, WallMs began) {
  const auto missed = confirmed.upper_bound(version);
  if (missed == confirmed.end()) return;
  Hlc seen;  // The highest stamp among the erases of the commits that the loader has seen.
  for (std::int64_t i = 0; i < version; ++i) {
    for (const Version& record : rows_[key].erases.at(static_cast<std::size_t>(i))->records)
      seen = std::max(seen, record.as_of);
  }
  const bool have_lost =
      std::all_of(missed, confirmed.end(), [&](const auto& erase) { return erase.second <= seen; });
  if (!have_lost || began > seen.ms() + world_.spec(0).store.max_drift + writes_.clock_spread())
    checker_.fail("Confirmed", node, "a load has returned an outdated row of " + key);
}

void FollowerUsers::check_holdings(NodeId node) {
  for (const auto& [key, row] : rows_) {
    const crdt::BlockRef entry = held(node, key);
    if (entry && number_in(entry) != row.version && !row.erases.empty() && has_survived(*row.erases.back()) &&
        !writes_.were_clocks_wrong())
      checker_.fail("Arrives", node, "it holds an outdated row of " + key);
  }
  for (unsigned i = 0; i < shared_keys; ++i) {
    const std::string key = shared_key(i);
    const crdt::BlockRef entry = held(node, key);
    check_served(node, key, entry, Us::max(), {});
    for (NodeId member = 0; entry && member < world_.size(); ++member) {
      const auto newest = world_.store(member).peek(world_.hash(key));
      if (newest && newest->meta.as_of > entry->as_of())
        checker_.fail("Arrives", node, "it holds an overtaken value of " + key);
    }
  }
}

void FollowerUsers::check_end() {
  for (NodeId node = 0; node < world_.size_with_followers(); ++node) {
    if (world_.follows(node) && world_.process(node).has_calls())
      checker_.fail("Kept", node, "a call has not ended");
    check_holdings(node);
  }
  for (const std::string& key : kept_) {
    const auto record = world_.store(0).peek(world_.hash(key));
    if (record ? record->meta.deleted : faults_.has_room(world_.spec(0).store))
      checker_.fail("Kept", 0, key + " was set, and is gone");
  }
}

}  // namespace geolru::sim
