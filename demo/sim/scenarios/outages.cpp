#include "demo/sim/scenarios/outages.hpp"

#include <algorithm>
#include <string>

#include "demo/sim/scenarios/cluster.hpp"
#include "demo/sim/scenarios/whole_regions.hpp"
#include "gossip/core/timing.hpp"

namespace geolru::sim {
namespace {

constexpr Ms outage_ttl{3'600'000};

/// A cluster whose users write sessions and pages, each on any running member of a region.
class Site {
 public:
  Site(const Faults& faults, std::string check, std::ostream* out)
      : world{world_options(faults)},
        transcript_{world, out},
        callers_{world, std::move(check)},
        random_{faults.seed} {
    for (unsigned i = 0; i < faults.nodes; ++i) world.start(world.add(node_spec(faults, i)));
    await_whole_regions(world);
  }

  [[nodiscard]] static std::string session(unsigned number) { return "session" + std::to_string(number); }

  [[nodiscard]] std::vector<NodeId> members_of(std::size_t region) const {
    std::vector<NodeId> members = world.members_up();
    std::erase_if(members, [&](NodeId node) { return world.region(node) != region; });
    return members;
  }
  [[nodiscard]] NodeId any_member(std::size_t region) {
    const std::vector<NodeId> members = members_of(region);
    return members[random_.below(members.size())];
  }
  void write_sessions(std::size_t region, unsigned count) {
    for (unsigned i = 0; i < count; ++i) write(region, session(i));
  }
  void write_pages(std::size_t region, unsigned count) {
    for (unsigned i = 0; i < count; ++i) write(region, "page" + std::to_string(world.writes()));
  }
  /// Reads the sessions from number `first` up to `end`, and fails unless each `exists` or not. A session is
  /// always read on the same member, as long as the same ones run.
  void expect_sessions(std::size_t region, unsigned first, unsigned end, bool exists = true) {
    const std::vector<NodeId> members = members_of(region);
    for (unsigned i = first; i < end; ++i) {
      const NodeId node = members[i % members.size()];
      world.process(node).read(session(i), {.reach = Reach::region}, [=, this](const crdt::BlockRef& entry) {
        ++checked_;
        if (static_cast<bool>(entry) != exists)
          callers_.fail("Outage", node, session(i) + (exists ? " is lost" : " is back after its erase"));
      });
      world.pass(2ms);
    }
    world.pass(20ms);
  }
  void expect_problem(NodeId node, const std::string& code) {
    const Health health = world.engine(node).health(world.now_at(node));
    if (std::ranges::count(health.problems, code, &Problem::code) == 0)
      callers_.fail("Outage", node, "it does not report " + code);
  }
  void restart(NodeId node) {
    world.happened(world.name(node) + " restarts");
    world.leave(node);
    world.pass(1'001ms);
    world.start(node);
    await_whole_regions(world);
  }
  /// Stops all members of a region at once, and starts them again.
  void restart_region(std::size_t region, bool crashes) {
    world.happened(world.regions()[region] + (crashes ? " crashes" : " stops") + " as a whole");
    const std::vector<NodeId> members = members_of(region);
    for (const NodeId node : members) crashes ? world.crash(node) : world.leave(node);
    world.pass(1'001ms);
    for (const NodeId node : members) world.start(node);
    world.pass(10s);
  }
  [[nodiscard]] CheckOutcome outcome() const { return {transcript_.hash(), checked_}; }

  World world;

 private:
  void write(std::size_t region, const std::string& key) {
    world.set(any_member(region), key, outage_ttl);
    world.pass(2ms);
  }

  Transcript transcript_;
  Callers callers_;
  Random random_;
  std::uint64_t checked_ = 0;
};

}  // namespace

CheckOutcome check_zone_loss(std::uint64_t seed, std::ostream* out) {
  constexpr unsigned entries = 100;
  Random random{seed ^ 0x2035};
  Faults faults = Faults::none(seed);
  faults.zones = random.pick({2U, 3U, 3U});
  faults.nodes = 2 * faults.zones;
  faults.copies = random.pick({2U, 2U, 3U});
  faults.identities = random.chance(500);
  faults.capacities = {{.entries = entries, .stubs = random.pick({entries / 2, 10 * entries})}};
  faults.reserve_bytes = std::size_t{1} << 20;
  faults.max_ttl = outage_ttl;
  const unsigned restarts = random.pick({0U, faults.nodes});
  Site site{faults, "of a lost zone", out};
  World& world = site.world;

  const unsigned room = faults.nodes * entries / faults.copies, sessions = room / 6;
  site.write_pages(0, 2 * room);
  site.write_sessions(0, sessions);
  for (NodeId node = 0; node < restarts; ++node) {
    world.deploy(node, world.spec(node));
    site.expect_sessions(0, 0, sessions);
    site.restart(node);
  }
  // New pages displace the copies on members that do not own a session. The sessions are either still young
  // at the failure, or have stayed in use while all memory was replaced twice. While a member of two zones is
  // restarted, its zone's other member owns every key and overflows, so there they must be in use.
  const bool are_in_use = (restarts != 0 && faults.zones == 2) || random.chance(500);
  for (unsigned i = 0; i < (are_in_use ? 24 : 4); ++i) {
    if (are_in_use) site.expect_sessions(0, 0, sessions);
    site.write_pages(0, room / 12);
  }
  const std::string lost = world.spec(site.any_member(0)).zone;
  const bool peers_learn = random.chance(500);
  world.happened("zone " + lost + " fails");
  for (NodeId node = 0; node < world.size(); ++node) {
    if (world.spec(node).zone == lost) world.crash(node, peers_learn);
  }
  world.pass(4s);
  site.expect_sessions(0, 0, sessions);
  world.pass(500ms);
  return site.outcome();
}

CheckOutcome check_long_cut(std::uint64_t seed, std::ostream* out) {
  constexpr unsigned sessions = 60, erased = 5;
  Random random{seed ^ 0xc07};
  Faults faults = Faults::none(seed);
  faults.regions = 2;
  faults.nodes = random.pick({3U, 5U});
  faults.copies = random.pick({1U, 2U});
  faults.capacities = {{.entries = 20, .stubs = 20}, {.entries = 1'000, .stubs = 1'000}};
  faults.reserve_bytes = std::size_t{1} << 20;
  faults.max_ttl = outage_ttl;
  faults.snapshots = random.pick({0U, faults.nodes});
  Site site{faults, "of a long cut", out};
  World& world = site.world;

  site.write_sessions(1, sessions);
  world.pass(15s);
  world.happened("cut off r0");
  world.cut_off(0);
  world.pass(1s);
  for (unsigned i = 0; i < erased; ++i) world.erase(site.any_member(0), Site::session(i));
  world.pass(gossip::timing::member_lifetime + 10s);
  const bool restarts_together = faults.snapshots != 0 && random.chance(667);
  const bool crashes = restarts_together && random.chance(500);
  // Each new node has only its neighbours as seeds, so no silent seed hints at the other region.
  for (NodeId node = 0; node < world.size(); node += 2) {
    NodeSpec spec = world.spec(node);
    spec.seeds = {world.spec(node == 0 ? 2 : 0).address};
    world.deploy(node, spec);
    if (!restarts_together) site.restart(node);
  }
  if (restarts_together) site.restart_region(0, crashes);
  site.write_pages(0, 300);
  world.pass(3s);
  for (NodeId node = 0; node < world.size(); node += 2) site.expect_problem(node, "region_behind");
  world.happened("heal r0");
  world.reconnect(0);
  world.pass(90s);
  if (!crashes) site.expect_sessions(1, 0, erased, false);  // A crash loses the erases that never left.
  site.expect_sessions(1, erased, sessions);
  return site.outcome();
}

}  // namespace geolru::sim
