#include "demo/sim/scenarios/short_pause.hpp"

#include <algorithm>
#include <deque>
#include <set>
#include <string>

#include "demo/sim/scenarios/cluster.hpp"
#include "demo/sim/scenarios/whole_regions.hpp"
#include "demo/sim/users/callers.hpp"

namespace geolru::sim {
namespace {

constexpr unsigned short_pauses = 4, counters_per_pause = 12;
constexpr Ms renewed_ttl{60'000};

class ShortPauses {
 public:
  ShortPauses(const Faults& faults, std::ostream* out)
      : world_{world_options(faults)}, transcript_{world_, out}, random_{~faults.seed} {
    for (unsigned i = 0; i < faults.nodes; ++i) {
      NodeSpec spec = node_spec(faults, i);
      spec.store.key_rules.add("session", crdt::KeyRule::session);
      world_.add(spec);
    }
    for (NodeId node = 0; node < world_.size(); ++node) world_.start(node);
    await_whole_regions(world_);
  }

  CheckOutcome run() {
    for (unsigned i = 0; i < short_pauses; ++i) pause_one();
    return {transcript_.hash(), checked_};
  }

 private:
  struct Counter {
    std::string key;
    std::int64_t highest = 0;
    std::set<std::int64_t> results = {};
    bool has_ttl = false;
  };

  void pause_one() {
    constexpr Us lead = 100ms;
    const bool is_short = random_.chance(600);
    const Us length{is_short ? random_.between(30'000, 190'000) : random_.between(190'000, 600'000)};
    const NodeId paused = random_.below(world_.size());
    world_.events().after(lead, [=, this] {
      world_.happened(world_.name(paused) + " pauses");
      world_.pause(paused, world_.now() + length);
    });
    const auto any_time = [&] {
      return lead + Us{random_.between(is_short ? -5'000 : 1, length.count() + 5'000)};
    };
    const std::size_t first = counters_.size();
    for (unsigned i = 0; i < counters_per_pause; ++i) {
      Counter& counter = counters_.emplace_back(Counter{"session:" + std::to_string(counters_.size())});
      call(counter, Action::increment);
      for (const Action action : {Action::increment, Action::expire, Action::increment})
        world_.events().after(any_time(), [this, &counter, action] { call(counter, action); });
    }
    world_.pass(lead + length + 1s);
    for (std::size_t i = first; i < counters_.size(); ++i) check_end(counters_[i]);
  }

  /// Each result must include all increments that had returned before the call began.
  void call(Counter& counter, Action action) {
    const NodeId node = random_.below(world_.size());
    if (!callers_.may_call(node)) return;
    const bool increments = action == Action::increment;
    const crdt::Operation operation{.key = counter.key,
                                    .action = action,
                                    .amount = 1,
                                    .ttl = increments ? world_.spec(node).store.max_ttl : renewed_ttl,
                                    .keeps_expiry = increments};
    callers_.call(
        node, operation, {.timeout = 2s},
        [=, this, &counter, floor = counter.highest](const gossip::Decision& decision) {
          ++checked_;
          if (!is_answer(decision)) callers_.fail("Answers", node, counter.key + " got no answer");
          const std::int64_t result = number_in(decision.entry);
          if (increments ? result <= floor || !counter.results.insert(result).second : result < floor)
            callers_.fail("Atomic", node, "a call on " + counter.key + " has missed an increment");
          counter.highest = std::max(counter.highest, result);
          counter.has_ttl = counter.has_ttl || (!increments && result != 0);
        });
  }

  void check_end(const Counter& counter) {
    for (NodeId node = 0; node < world_.size(); ++node) {
      crdt::Store& store = world_.store(node);
      if (number_in(store.get_unused(counter.key, world_.wall(node))) != std::ssize(counter.results))
        callers_.fail("Atomic", node, counter.key + " has lost an increment");
      if (counter.has_ttl && store.ttl(counter.key, world_.wall(node)) > renewed_ttl)
        callers_.fail("Atomic", node, counter.key + " has lost its TTL");
    }
  }

  World world_;
  Transcript transcript_;
  Callers callers_{world_, "of short pauses"};
  Random random_;
  std::deque<Counter> counters_;
  std::uint64_t checked_ = 0;
};

}  // namespace

CheckOutcome check_short_pauses(std::uint64_t seed, std::ostream* out) {
  Random random{seed ^ 0x9a05e};
  Faults faults = Faults::none(seed);
  faults.regions = 1;
  faults.nodes = random.pick({2U, 3U, 3U, 4U});
  faults.copies = 2;
  faults.capacities = {{.entries = 1'000, .stubs = 1'000}};
  faults.max_ttl = Ms{600'000};
  faults.delay_near = Us{random.pick({50, 250, 2'000})};
  faults.jitter_per_mille = random.pick({100U, 1'000U});
  faults.wake_lateness = Us{random.pick({0, 500})};
  return ShortPauses{faults, out}.run();
}

}  // namespace geolru::sim
