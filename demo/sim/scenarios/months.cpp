#include "demo/sim/scenarios/months.hpp"

#include <optional>
#include <string>
#include <vector>

#include "demo/sim/scenarios/cluster.hpp"
#include "demo/sim/scenarios/whole_regions.hpp"
#include "demo/sim/users/callers.hpp"

namespace geolru::sim {
namespace {

using Days = std::chrono::days;

Faults draw_months_faults(std::uint64_t seed, Random& random) {
  Faults faults = Faults::none(seed);
  faults.regions = random.pick({2U, 2U, 3U});
  faults.nodes = faults.regions * random.pick({1U, 1U, 2U});
  faults.copies = 2;
  faults.identities = true;
  faults.capacities = {{.entries = 2'000, .stubs = 2'000}};
  faults.reserve_bytes = std::size_t{1} << 20;
  faults.max_ttl = crdt::no_expiry;
  faults.snapshots = faults.nodes;
  return faults;
}

class MonthsCheck {
 public:
  MonthsCheck(std::uint64_t seed, std::ostream* out)
      : random_{seed ^ 0x3047},
        faults_{draw_months_faults(seed, random_)},
        world_{world_options(faults_)},
        transcript_{world_, out} {
    for (unsigned i = 0; i < faults_.nodes; ++i) {
      NodeSpec spec = node_spec(faults_, i);
      spec.serves_followers = true;
      spec.store.key_rules.add("kept", crdt::KeyRule::none);
      world_.add(std::move(spec));
    }
    world_.add(follower_of(node_spec(faults_, 1), faults_.nodes));
    for (NodeId node = 0; node < world_.size_with_followers(); ++node) world_.start(node);
    await_whole_regions(world_);
  }

  CheckOutcome run() {
    for (unsigned i = 0; i < keys; ++i)
      write(entries_.emplace_back((i % 2 == 0 ? "kept" : "key") + std::to_string(i)));
    world_.pass(5s);
    const Days cut_after{random_.below(60)}, cut_for{random_.pick({10, 30, 44, 48, 48})};
    live_together(cut_after);
    live_apart(cut_for);
    live_together(Days{120} - cut_after - cut_for);
    return {transcript_.hash(), old_reads_};
  }

 private:
  static constexpr unsigned keys = 60;
  /// A far expiry is rounded down twice, and a check takes a second.
  static constexpr Ms slack{25'000};

  struct Entry {
    std::string key;
    std::int64_t value = 0;
    WallMs written{}, expires{};
    bool is_split = false;  // One side has changed the entry during the partition.
  };

  [[nodiscard]] Ms any_ttl() {
    return random_.pick<Ms>({crdt::no_expiry, crdt::no_expiry, Days{400}, Days{90}, Days{50}, Days{14}});
  }
  [[nodiscard]] NodeId any_node() { return random_.below(world_.size_with_followers()); }

  void write(Entry& entry) {
    const Ms ttl = any_ttl();
    entry.value = static_cast<std::int64_t>(1'000 * world_.next_write_id());
    entry.written = world_.true_wall();
    entry.expires = entry.written + ttl;
    callers_.write(any_node(), {.key = entry.key, .value = std::to_string(entry.value), .ttl = ttl},
                   gossip::forwarded::Set{});
    world_.pass(5ms);
  }

  void change(Entry& entry) {
    const std::uint64_t choice = random_.below(5);
    if (choice == 0 || entry.expires < world_.true_wall() + 1h) return write(entry);
    crdt::Operation operation{.key = entry.key, .action = Action::expire, .renewal = crdt::Renewal::full};
    if (choice == 1) {
      operation.action = Action::erase;
      entry.expires = {};
    } else if (choice == 2) {
      operation = {.key = entry.key, .action = Action::increment, .amount = 1, .keeps_expiry = true};
      ++entry.value;
    } else {
      operation.ttl = choice == 3 ? Ms{1h} : any_ttl();
      entry.expires = world_.true_wall() + operation.ttl;
    }
    const NodeId node = any_node();
    callers_.call(node, operation, {.timeout = Ms{4'000}},
                  [this, node, &entry](const gossip::Decision& decision) {
                    if (decision.outcome != crdt::Outcome::written)
                      callers_.fail("Lasts", node, entry.key + " cannot be changed");
                  });
    world_.pass(500ms);
  }

  /// Sleeps for up to four of the days that are `left`, and lets the nodes recover.
  void sleep(Days& left) {
    const Days days = std::min(left, Days{1 + random_.below(4)});
    left -= days;
    for (NodeId node = 0; node < world_.size_with_followers(); ++node)
      world_.pause(node, world_.now() + days - 1min);
    world_.pass(days - 1min + 25s);
  }

  void live_together(Days left) {
    while (left > Days{0}) {
      sleep(left);
      await_whole_regions(world_);
      check();
      if (random_.chance(200)) replace(random_.below(world_.size()));
      if (random_.chance(500)) change(entries_[random_.below(keys)]);
      world_.pass(3s);
    }
  }

  void live_apart(Days left) {
    world_.happened("cut off r0");
    world_.cut_off(0);
    for (world_.pass(15s); left > Days{0}; check()) {
      for (int i = 0; i < 3; ++i) {
        if (Entry& entry = entries_[random_.below(keys)]; !std::exchange(entry.is_split, true)) change(entry);
      }
      world_.pass(3s);
      sleep(left);
    }
    world_.happened("heal r0");
    world_.reconnect(0);
    world_.pass(90s);
    for (Entry& entry : entries_) entry.is_split = false;
    check();
  }

  void replace(NodeId node) {
    const bool crashes = random_.chance(500);
    world_.happened(world_.name(node) + (crashes ? " crashes" : " restarts"));
    crashes ? world_.crash(node) : world_.leave(node);
    world_.pass(1s + 1ms);
    world_.start(node);
    world_.pass(15s);
  }

  void check() {
    const WallMs now = world_.true_wall();
    for (NodeId node = 0; node < world_.size_with_followers(); ++node) {
      for (const Entry& entry : entries_) {
        if (entry.is_split || std::chrono::abs(entry.expires - now) < slack) continue;
        const bool lives = entry.expires > now;
        old_reads_ += lives && now - entry.written > crdt::limits::ttl_max ? 1 : 0;
        world_.process(node).read(entry.key, {.reach = Reach::region},
                                  [this, node, &entry, lives](const crdt::BlockRef& found) {
                                    if (lives && !found) callers_.fail("Lasts", node, entry.key + " is lost");
                                    if (found && (!lives || number_in(found) != entry.value))
                                      callers_.fail("Ends", node, entry.key + " has an old value");
                                  });
      }
    }
    world_.pass(1s);
  }

  Random random_;
  const Faults faults_;
  World world_;
  Transcript transcript_;
  Callers callers_{world_, "of months"};
  std::vector<Entry> entries_;
  std::uint64_t old_reads_ = 0;
};

}  // namespace

CheckOutcome check_months(std::uint64_t seed, std::ostream* out) { return MonthsCheck{seed, out}.run(); }

}  // namespace geolru::sim
