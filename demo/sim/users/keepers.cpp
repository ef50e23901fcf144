#include "demo/sim/users/keepers.hpp"

#include <algorithm>
#include <format>
#include <utility>

namespace geolru::sim {
namespace {

constexpr Ms kept_ttl{120'000};
/// The second region counts in this unit, so that a sum shows the share of each region.
constexpr std::int64_t far_unit = 1 << 20;
constexpr const char* confirmed_key = "confirmed";

}  // namespace

Keepers::Keepers(World& world, Callers& callers, std::uint64_t seed, std::size_t keys)
    : world_{world}, callers_{callers}, random_{seed} {
  kept_.push_back({.key = "count", .kind = Kind::count});
  for (std::size_t i = 1; i < keys; ++i) {
    kept_.push_back({.key = "k" + std::to_string(i),
                     .kind = random_.pick({Kind::counter, Kind::lock, Kind::session, Kind::touched_session}),
                     .home = random_.below(world.size())});
  }
  world_.watch(*this);
}

void Keepers::run(Us interval) {
  if (is_stopped_) return;
  world_.set(any_node(random_.below(world_.regions().size())), "new" + std::to_string(step_), kept_ttl);
  use(kept_[step_++ % kept_.size()]);
  if (step_ % kept_.size() == 0) write_confirmed();
  world_.events().after(interval, [this, interval] { run(interval); });
}

NodeId Keepers::serving_node(std::size_t region, NodeId preferred) {
  for (std::size_t i = 0; i < world_.size(); ++i) {
    const NodeId node = (preferred + i) % world_.size();
    if (world_.region(node) == region && callers_.may_call(node)) return node;
  }
  callers_.fail("In use", preferred, "no node of the region is ready");
}

NodeId Keepers::any_node(std::size_t region) { return serving_node(region, random_.below(world_.size())); }

void Keepers::use(Kept& kept) {
  const NodeId home = kept.home = serving_node(0, kept.home);
  if (kept.kind == Kind::counter) return increment(any_node(0), kept);
  if (kept.kind == Kind::count) {
    if (world_.regions().size() > 1) count(any_node(1), far_unit);
    return count(home, 1);
  }
  // A session is seldom asked for on another node, because that would refresh it at its owner.
  if (kept.kind == Kind::lock || !kept.exists || random_.chance(20)) return add(any_node(0), kept);
  look_for(home, kept);
  if (kept.kind == Kind::touched_session && random_.chance(100)) callers_.touch(home, kept.key, kept_ttl);
}

/// The calls of a node that leaves have no user any more.
void Keepers::call(NodeId node, const crdt::Operation& operation, Callers::Then then) {
  callers_.call(node, operation, {.timeout = gossip::patience_for_takeover},
                [this, node, key = std::string{operation.key},
                 take = std::move(then)](const gossip::Decision& decision) {
                  if (is_answer(decision)) return take(decision);
                  if (callers_.may_call(node)) callers_.fail("Answers", node, "no answer for " + key);
                });
}

void Keepers::increment(NodeId node, Kept& counter) {
  ++counter.begun;
  call(node,
       {.key = counter.key, .action = Action::increment, .amount = 1, .ttl = kept_ttl, .keeps_expiry = true},
       [this, node, &counter, floor = counter.done](const gossip::Decision& decision) {
         const std::int64_t sum = number_in(decision.entry);
         if (sum <= floor || sum > counter.begun) {
           callers_.fail("In use", node, std::format("{} is {} after {}", counter.key, sum, floor));
         }
         counter.done = std::max(counter.done, sum);
       });
}

void Keepers::add(NodeId node, Kept& lock) {
  call(node, {.key = lock.key, .condition = Condition::absent, .action = Action::set, .ttl = kept_ttl},
       [this, node, &lock](const gossip::Decision& decision) {
         if (decision.outcome == crdt::Outcome::written && std::exchange(lock.exists, true))
           callers_.fail("In use", node, lock.key + " was added again");
       });
}

void Keepers::look_for(NodeId node, const Kept& kept) {
  world_.process(node).read(kept.key, {.reach = Reach::region},
                            [this, node, &kept](const crdt::BlockRef& entry) {
                              if (!entry && callers_.may_call(node))
                                callers_.fail("In use", node, kept.key + " is missed");
                            });
}

void Keepers::count(NodeId node, std::int64_t amount, bool must_be_exact) {
  const bool is_near = world_.region(node) == 0;
  Kept& own = is_near ? kept_.front() : far_cell_;
  own.begun += amount != 0 ? 1 : 0;
  const auto check = [=, this, &own, floor = own.done + (amount != 0 ? 1 : 0),
                      far_floor = must_be_exact ? far_cell_.done
                                                : far_seen_[node]](const CountOperation::Result& result) {
    if (!result.sum && callers_.may_call(node)) callers_.fail("Answers", node, "no answer for the count");
    if (!result.sum) return;
    const std::int64_t far = *result.sum / far_unit, here = is_near ? *result.sum % far_unit : far;
    if (here < floor || here > own.begun || far > far_cell_.begun ||
        (far < far_floor && callers_.may_call(node)))
      callers_.fail("Count", node,
                    std::format("its region has counted {} and the second {}, but the sum has {} and {}",
                                own.done, far_cell_.done, here, far));
    own.done = std::max(own.done, here);
    far_seen_[node] = std::max(far_seen_[node], far);
  };
  world_.process(node).start<CountOperation>(check, kept_.front().key, amount,
                                             world_.spec(node).store.max_ttl,
                                             AtomicOptions{.timeout = gossip::patience_for_takeover});
}

void Keepers::write_confirmed() {
  const NodeId writer = any_node(0);
  const Stamp write = world_.set(writer, confirmed_key, kept_ttl);
  callers_.confirm(writer, write, [this, writer, write, began = world_.now()](bool is_everywhere) {
    if (is_everywhere) return static_cast<void>(confirmed_ = std::max(confirmed_, write));
    for (NodeId node = 0; node < world_.size(); ++node) {
      if (world_.paused_since(node, began - 1s)) return;
    }
    if (callers_.may_call(writer)) callers_.fail("Confirmed", writer, "a healthy neighbour was skipped");
  });
}

void Keepers::stepped(NodeId node) {
  if (world_.region(node) != 0 || world_.leaving(node)) return;
  crdt::Store& store = world_.store(node);
  if (store.get_unused(confirmed_key, world_.wall(node)) &&
      store.peek(world_.hash(confirmed_key))->meta.stamp < confirmed_)
    callers_.fail("Confirmed", node, "it serves a value that a confirmed write has replaced");
}

void Keepers::check_end() {
  is_stopped_ = true;
  world_.pass(1s);
  for (NodeId node = 0; node < world_.size(); ++node) {
    if (world_.region(node) != 0) continue;
    for (const Kept& kept : kept_) kept.kind == Kind::count ? count(node, 0, true) : look_for(node, kept);
  }
  world_.pass(1s);
}

}  // namespace geolru::sim
