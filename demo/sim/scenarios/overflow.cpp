#include "demo/sim/scenarios/overflow.hpp"

#include <optional>
#include <string>
#include <vector>

#include "demo/sim/scenarios/cluster.hpp"
#include "demo/sim/scenarios/whole_regions.hpp"
#include "demo/sim/users/callers.hpp"

namespace geolru::sim {
namespace {

Faults draw_overflow_faults(std::uint64_t seed, Random& random) {
  Faults faults = Faults::none(seed);
  faults.regions = random.pick({2U, 3U});
  faults.nodes = faults.regions * random.pick({1U, 1U, 2U, 3U});
  faults.copies = random.pick({1U, 2U, 2U});
  faults.identities = true;
  faults.capacities = {{.entries = random.pick({200U, 2'000U}), .stubs = 100}};
  faults.reserve_bytes = random.pick({0U, 4'000U});
  faults.stub_age_min = random.pick({Ms{0}, Ms{1'000}});
  faults.max_ttl = Ms{3'600'000};
  faults.snapshots = faults.nodes;
  faults.delay_far = Us{random.pick({5'000, 40'000, 150'000})};
  return faults;
}

class OverflowCheck {
 public:
  OverflowCheck(std::uint64_t seed, std::ostream* out)
      : random_{seed ^ 0x0f10},
        excuse_{random_.pick({Excuse::none, Excuse::none, Excuse::none, Excuse::none, Excuse::many_logouts,
                              Excuse::other_lists})},
        faults_{draw_overflow_faults(seed, random_)},
        world_{world_options(faults_)},
        transcript_{world_, out} {
    const std::size_t odd_one = random_.below(faults_.nodes);
    for (unsigned i = 0; i < faults_.nodes; ++i) {
      NodeSpec spec = node_spec(faults_, i);
      spec.serves_followers = true;
      const bool is_odd = excuse_ == Excuse::other_lists && i == odd_one;
      spec.store.key_rules.add(is_odd ? "lock" : "session", crdt::KeyRule::none);
      world_.add(std::move(spec));
    }
    for (unsigned i = 0; i < faults_.regions; ++i) {
      NodeSpec spec = follower_of(node_spec(faults_, i), faults_.nodes + i);
      spec.store.reserve_bytes = std::size_t{1} << 20;
      world_.add(std::move(spec));
    }
    for (NodeId node = 0; node < world_.size_with_followers(); ++node) world_.start(node);
    await_whole_regions(world_);
  }

  CheckOutcome run() {
    for (unsigned i = 0; i < sessions_per_round; ++i) log_in(any_side());
    world_.pass(12s);
    world_.happened("cut off r0");
    world_.cut_off(0);
    world_.pass(4s);
    for (unsigned i = 0; i < sessions_per_round; ++i) log_in(any_side());
    const std::optional<Side> only = random_.chance(500) ? std::optional{any_side()} : std::nullopt;
    flood(only);
    for (Session& session : sessions_) use(session);
    world_.pass(2s);
    flood(only);
    if (random_.chance(300)) restart(random_.below(world_.size()));
    world_.happened("heal r0");
    world_.reconnect(0);
    if (random_.chance(500)) flood(only);
    world_.pass(45s);
    for (NodeId node = 0; node < world_.size_with_followers(); ++node) check(node);
    return {transcript_.hash(), world_.total_stats().resyncs != 0 ? sessions_.size() : 0};
  }

 private:
  static constexpr unsigned sessions_per_round = 25, keys_per_flood = 600;
  static constexpr Ms brief_ttl{500};

  /// The reason for which sessions may be lost.
  enum class Excuse : std::uint8_t { none, many_logouts, other_lists };
  enum class Side : std::uint8_t { cut_off, rest };
  struct Session {
    std::string key;
    std::optional<std::string> value;  // Nullopt once the session has ended.
  };

  [[nodiscard]] Side any_side() { return random_.chance(500) ? Side::cut_off : Side::rest; }

  [[nodiscard]] NodeId any_of(Side side, std::size_t nodes) {
    for (;;) {
      const NodeId node = random_.below(nodes);
      if ((world_.region(node) == 0) == (side == Side::cut_off)) return node;
    }
  }

  void set(Side side, const std::string& key, const std::string& value, Ms ttl) {
    const NodeId node = any_of(side, world_.size_with_followers());
    crdt::Operation operation{.key = key, .value = value, .ttl = ttl};
    operation.entry.tags.add(world_.store(node).tag(key));
    callers_.write(node, operation, gossip::forwarded::Set{});
    world_.pass(5ms);
  }

  void erase(Side side, const std::string& key) {
    callers_.write(any_of(side, world_.size_with_followers()), {.key = key},
                   gossip::forwarded::Erase::of(key, world_.hash(key)));
    world_.pass(5ms);
  }

  void save(Side side, Session& session) {
    session.value = "user" + std::to_string(world_.next_write_id());
    set(side, session.key, *session.value, faults_.max_ttl);
  }

  void log_in(Side side) { save(side, sessions_.emplace_back("session" + std::to_string(sessions_.size()))); }

  /// Leaves half of the sessions idle. A side may end a session that it has never seen.
  void use(Session& session) {
    const std::uint64_t choice = random_.below(8);
    if (choice == 0) return save(any_side(), session);
    if (choice > 3) return;
    session.value.reset();
    if (choice == 1) return erase(any_side(), session.key);
    if (choice == 2) return set(any_side(), session.key, "guest", brief_ttl);
    world_.erase_tag(any_of(any_side(), world_.size()), session.key);
  }

  /// Leaves more stubs than the reserve holds, on `only` one side or on both.
  void flood(std::optional<Side> only) {
    const std::string prefix = excuse_ == Excuse::many_logouts ? "session of " : "page";
    for (unsigned i = 0; i < keys_per_flood; ++i) {
      const Side side = only ? *only : any_side();
      const std::string key = prefix + std::to_string(world_.next_write_id());
      random_.chance(500) ? erase(side, key) : set(side, key, "page", brief_ttl);
    }
  }

  void restart(NodeId node) {
    world_.pass(2s);
    world_.happened(world_.name(node) + " restarts");
    world_.leave(node);
    world_.pass(1s + 1ms);
    world_.start(node);
    world_.pass(10s);
  }

  void check(NodeId node) {
    for (const Session& session : sessions_) {
      if (excuse_ == Excuse::none && session.value && !world_.follows(node) &&
          !world_.look_up(node, session.key))
        callers_.fail("Kept", node, session.key + " is lost");
      world_.process(node).read(session.key, {.reach = Reach::everywhere},
                                [this, node, &session](const crdt::BlockRef& entry) {
                                  if (entry && entry->value() != session.value)
                                    callers_.fail("Ended", node, session.key + " has an old value");
                                });
    }
    world_.pass(1s);
  }

  Random random_;
  const Excuse excuse_;
  const Faults faults_;
  World world_;
  Transcript transcript_;
  Callers callers_{world_, "of an overflow"};
  std::vector<Session> sessions_;
};

}  // namespace

CheckOutcome check_overflow(std::uint64_t seed, std::ostream* out) { return OverflowCheck{seed, out}.run(); }

}  // namespace geolru::sim
