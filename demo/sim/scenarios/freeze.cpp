#include "demo/sim/scenarios/freeze.hpp"

#include <map>
#include <string>
#include <vector>

#include "demo/sim/scenarios/cluster.hpp"
#include "demo/sim/scenarios/whole_regions.hpp"
#include "demo/sim/users/callers.hpp"

namespace geolru::sim {
namespace {

constexpr Ms lock_ttl{120'000};
constexpr unsigned rounds = 12;

class Freeze {
 public:
  Freeze(const Faults& faults, std::ostream* out)
      : world_{world_options(faults)},
        transcript_{world_, out},
        callers_{world_, "of a frozen node"},
        random_{~faults.seed} {
    for (unsigned i = 0; i < faults.nodes; ++i) world_.add(node_spec(faults, i));
    for (NodeId node = 0; node < world_.size(); ++node) world_.start(node);
    await_whole_regions(world_);
  }

  std::uint64_t run() {
    for (unsigned i = 0; i < 2 * rounds; ++i) world_.set(0, token(i), lock_ttl);
    world_.pass(Us{random_.between(700'000, 1'500'000)});
    const NodeId frozen = random_.below(world_.size());
    // The frozen node has calls under way too, on the keys that others decide.
    for (unsigned i = rounds; i < 2 * rounds; ++i) {
      if (!world_.decides(frozen, world_.hash(token(i)))) take_everywhere(token(i));
    }
    const Us length{random_.pick({1, 3, 4, 5, 12}) * random_.between(700'000, 1'000'000)};
    world_.happened(world_.name(frozen) + " is frozen");
    world_.pause(frozen, world_.now() + length);
    // The call comes before the node has read what waits in its sockets.
    world_.events().after(length, [=, this] { read_logins(frozen, false); });
    for (unsigned i = 0; i < rounds; ++i) {
      log_in(i, frozen);
      take_everywhere(token(i));
      add_locks(i);
      world_.pass(Us{random_.between(0, 400'000)});
    }
    world_.pass(length + 5s);
    for (NodeId node = 0; node < world_.size(); ++node) read_logins(node, true);
    world_.pass(3s);
    for (const std::string& key : given_up_) {
      if (is_held(key)) callers_.fail("Late", frozen, key + " was added after its caller had given up");
    }
    return transcript_.hash();
  }

 private:
  static std::string token(unsigned number) { return "t" + std::to_string(number); }

  bool is_held(const std::string& key) {
    for (NodeId node = 0; node < world_.size(); ++node) {
      if (world_.store(node).peek(world_.hash(key))) return true;
    }
    return false;
  }

  void take_everywhere(const std::string& key) {
    for (NodeId node = 0; node < world_.size(); ++node) {
      if (!callers_.may_call(node)) continue;
      callers_.call(node, {.key = key, .condition = Condition::present, .action = Action::erase},
                    {.timeout = gossip::patience_for_takeover, .alone_if_unreachable = true},
                    [this, node, key](const gossip::Decision& decision) {
                      if (decision.taken && ++takers_[key] > 1)
                        callers_.fail("Atomic", node, key + " was taken twice");
                    });
    }
  }

  void log_in(unsigned round, NodeId frozen) {
    const auto any_other = [=, this] {
      return (frozen + 1 + random_.below(world_.size() - 1)) % world_.size();
    };
    const std::string key = "s" + std::to_string(round);
    const NodeId writer = any_other();
    callers_.confirm(writer, world_.set(writer, key, lock_ttl), [=, this](bool) {
      logins_.push_back(key);
      read_logins(any_other(), false);
    });
  }

  void read_logins(NodeId node, bool has_recovered) {
    const auto expect = [&](const std::string& key, bool exists) {
      world_.process(node).read_checked(key, Ms{2'000}, [=, this](const Checked& found) {
        if (found.is_unreachable ? has_recovered : found.value.has_value() != exists)
          callers_.fail("Checked", node,
                        key + (found.is_unreachable ? " is unreachable" : " has the wrong outcome"));
      });
    };
    for (const std::string& key : logins_) expect(key, true);
    expect("nobody", false);
  }

  void add_locks(unsigned round) {
    for (NodeId node = 0; node < world_.size(); ++node) {
      if (!callers_.may_call(node)) continue;
      const std::string key = "l" + std::to_string(round) + '.' + std::to_string(node);
      callers_.call(
          node, {.key = key, .condition = Condition::absent, .action = Action::set, .ttl = lock_ttl},
          {.timeout = Ms{random_.pick({250, 2'000})}}, [this, key](const gossip::Decision& decision) {
            if (!is_answer(decision) && !is_held(key)) given_up_.push_back(key);
          });
    }
  }

  World world_;
  Transcript transcript_;
  Callers callers_;
  Random random_;
  std::vector<std::string> logins_;  // The sessions whose confirmation has ended.
  std::map<std::string, unsigned> takers_;
  std::vector<std::string> given_up_;  // The locks that no node held when their callers gave up.
};

}  // namespace

std::uint64_t check_freeze(std::uint64_t seed, std::ostream* out) {
  Random random{seed};
  Faults faults = Faults::none(seed);
  faults.regions = 1;
  faults.nodes = random.pick({3U, 3U, 4U});
  faults.copies = random.pick({0U, 1U, 2U});
  faults.capacities = {{.entries = 1'000, .stubs = 1'000}};
  faults.max_ttl = Ms{600'000};
  faults.delay_near = Us{random.pick({50, 250, 2'000})};
  faults.jitter_per_mille = random.pick({100U, 1'000U});
  faults.wake_lateness = Us{random.pick({0, 500})};
  return Freeze{faults, out}.run();
}

}  // namespace geolru::sim
