#include "demo/sim/scenarios/unfit.hpp"

#include <algorithm>
#include <array>
#include <format>
#include <map>
#include <set>
#include <string>

#include "demo/sim/scenarios/cluster.hpp"
#include "demo/sim/scenarios/whole_regions.hpp"
#include "demo/sim/users/callers.hpp"

namespace geolru::sim {
namespace {

constexpr Ms unfit_ttl{3'600'000};
constexpr unsigned stored_sessions = 100, stored_locks = 10, ended_sessions = 10;
constexpr std::size_t session_bytes = 2'000;
constexpr Us probe_interval = 250ms;
/// A member that stands aside notices the loss of its last good neighbour within this time.
constexpr Us unserved_max = 4s;

Faults draw_unfit_cluster(std::uint64_t seed, Random& random) {
  Faults faults = Faults::none(seed);
  faults.regions = 2;
  faults.nodes = 6;
  faults.copies = 2;
  faults.capacities = {random.chance(500) ? Capacity{.entries = 400, .stubs = 50}
                                          : Capacity{.entries = 4'000, .stubs = 4'000}};
  faults.capacity_bytes = std::size_t{16} << 20;
  faults.reserve_bytes = std::size_t{1} << 20;
  faults.max_ttl = unfit_ttl;
  faults.identities = random.chance(500);
  faults.delay_far = Us{random.pick({5'000, 40'000, 150'000})};
  faults.buffer_bytes = 16 * 1024;
  return faults;
}

class UnfitCheck {
 public:
  UnfitCheck(std::uint64_t seed, std::ostream* out)
      : random_{seed ^ 0x0f17},
        faults_{draw_unfit_cluster(seed, random_)},
        world_{world_options(faults_)},
        transcript_{world_, out} {
    std::rotate(region_.begin(), region_.begin() + static_cast<std::ptrdiff_t>(random_.below(region_.size())),
                region_.end());
    for (unsigned i = 0; i <= faults_.nodes; ++i) {
      NodeSpec spec = node_spec(faults_, i < faults_.nodes ? i : static_cast<unsigned>(sick()));
      spec.serves_followers = i < faults_.nodes;
      if (i == faults_.nodes) {
        spec.name = "follower";
        spec.follows = true;
        spec.dialable = false;
        spec.identity = 0;
        spec.preferred_member = std::exchange(spec.address, "10.0.0.200:7400");
      }
      world_.add(spec);
    }
    for (NodeId node = 0; node < world_.size_with_followers(); ++node) world_.start(node);
    await_whole_regions(world_);
    fill();
    for (const NodeId node : region_) served_at_[node] = world_.now();
  }

  CheckOutcome run(Unfit fault) {
    constexpr std::array strikes{
        &UnfitCheck::cut_pair,     &UnfitCheck::lose_one_way, &UnfitCheck::isolate,
        &UnfitCheck::slow_down,    &UnfitCheck::delay_sender, &UnfitCheck::copy_slowly,
        &UnfitCheck::empty_region, &UnfitCheck::mistype,      &UnfitCheck::boot_fast};
    (this->*strikes.at(static_cast<std::size_t>(fault)))();
    world_.happened("the fault ends");
    world_.network().heal_all();
    for (const NodeId node : region_) world_.network().set_intake(node, 0);
    const auto all_serve = [this] {
      return std::ranges::all_of(region_, [this](NodeId node) { return serves(node); });
    };
    if (!world_.await(60s, probe_interval, all_serve))
      callers_.fail("Keeps", sick(), "not all members serve again");
    await_whole_regions(world_);
    world_.pass(5s);
    for (NodeId node = 0; node < world_.size(); ++node) {
      for (unsigned i = 0; i < stored_sessions; ++i) read_session(node, i, true);
      world_.pass(100ms);
    }
    world_.pass(3s);
    return {transcript_.hash(), checked_};
  }

 private:
  [[nodiscard]] NodeId sick() const { return region_[0]; }
  [[nodiscard]] static std::string numbered(const char* kind, std::uint64_t number) {
    return kind + std::to_string(number);
  }

  /// Ages the cluster with pages, which fill the smaller members, and then stores the keys that must stay.
  void fill() {
    const auto write = [this](const std::string& key, std::size_t bytes) {
      world_.set(region_[random_.below(region_.size())], key, unfit_ttl, bytes);
      world_.pass(2ms);
    };
    for (unsigned i = 0; i < 700; ++i) write(numbered("page", i), 0);
    for (unsigned i = 0; i < stored_sessions; ++i) write(numbered("session", i), session_bytes);
    for (unsigned i = 0; i < stored_locks; ++i) write(numbered("lock", i), 0);
    world_.pass(12s);
  }

  // -- Faults ----------------------------------------------------------------------------------------

  void cut(NodeId one, NodeId other) {
    world_.network().cut(one, other);
    world_.network().cut(other, one);
  }

  void cut_pair() {
    cut(sick(), region_[1]);
    watch(15s);
    take_locks();
  }

  void lose_one_way() {
    random_.chance(500) ? world_.network().cut(sick(), region_[1]) : world_.network().cut(region_[1], sick());
    watch(25s);
    take_locks();
  }

  /// In half of the seeds, the member stands aside for its clock when it is cut off, and must then return.
  void isolate() {
    if (random_.chance(500)) restart_with_clock(2s);
    const bool has_right_clock = impaired_.empty();
    const bool keeps_other_region = random_.chance(500);
    for (NodeId node = 0; node < world_.size(); ++node) {
      if (node != sick() && (world_.region(node) == 0 || !keeps_other_region)) cut(sick(), node);
    }
    watch(20s);
    expect_follower_elsewhere();
    if (!has_right_clock) world_.set_clock(sick(), Us{0}, 0);
  }

  /// A member with too little CPU reads a third of what its neighbour writes.
  void slow_down() {
    impaired_.insert(sick());
    world_.network().set_intake(sick(), 10'000);
    // In half of the seeds, the witness writes too, so that its reports arrive late.
    const bool do_both_write = random_.chance(500);
    watch(30s, [&] {
      overwrite_pages(region_[1]);
      if (do_both_write) overwrite_pages(region_[2]);
    });
    expect_aside();
  }

  void delay_sender() {
    for (NodeId node = 0; node < world_.size(); ++node) world_.network().set_lag(sick(), node, 7s);
    watch(30s, [this] { overwrite_pages(sick()); });
    for (NodeId node = 0; node < world_.size(); ++node) world_.network().set_lag(sick(), node, Us{0});
  }

  void copy_slowly() { restart_slowly(std::span{region_}.first(1)); }
  void empty_region() { restart_slowly(region_); }

  /// The copy takes about half a minute, which outlasts every timeout.
  void restart_slowly(std::span<const NodeId> nodes) {
    for (const NodeId node : nodes) world_.crash(node, random_.chance(500));
    world_.pass(Us{random_.between(0, 5'000'000)});
    for (const NodeId node : nodes) {
      impaired_.insert(node);
      world_.network().set_intake(node, 8'000);
      world_.start(node);
    }
    watch(45s, [&] {
      for (const NodeId node : nodes) probe(node);
    });
  }

  void mistype() {
    const NodeSpec right = world_.spec(sick());
    NodeSpec wrong = right;
    wrong.store.max_drift /= 2;
    redeploy(wrong);
    watch(40s, [this] {
      if (health_of(sick()).warm)
        callers_.fail("Points", sick(), "it is warm, although all its seeds refuse it");
      probe(region_[1]);
    });
    if (!health_of(sick()).ready)
      callers_.fail("Points", sick(), "it is refused, and so never becomes ready");
    redeploy(right);
  }

  void boot_fast() {
    restart_with_clock(Us{random_.between(1'000'000, 9'000'000)});
    expect_aside();
    // These callers have stayed with the member.
    for (; logouts_ < ended_sessions; ++logouts_) world_.erase(sick(), numbered("session", logouts_));
    world_.set_clock(sick(), Us{0}, 0);
    watch(15s);
  }

  void restart_with_clock(Us lead) {
    impaired_.insert(sick());
    world_.crash(sick());
    world_.set_clock(sick(), lead, 0);
    world_.start(sick());
    watch(10s);
  }

  void redeploy(const NodeSpec& spec) {
    world_.leave(sick());
    world_.pass(1'001ms);
    world_.deploy(sick(), spec);
    world_.start(sick());
  }

  void overwrite_pages(NodeId writer) {
    for (unsigned i = 0; i < 4; ++i)
      world_.set(writer, numbered("page", 699 - world_.writes() % 100), unfit_ttl, session_bytes);
  }

  // -- Checks ----------------------------------------------------------------------------------------

  [[nodiscard]] Health health_of(NodeId node) { return world_.engine(node).health(world_.now_at(node)); }
  [[nodiscard]] bool stands_aside(NodeId node) {
    return std::ranges::count(health_of(node).problems, "stands_aside", &Problem::code) != 0;
  }
  [[nodiscard]] bool serves(NodeId node) { return health_of(node).warm && !stands_aside(node); }

  void watch(Us time, const std::function<void()>& step = [] {}) {
    for (const Us end = world_.now() + time; world_.now() < end; world_.pass(probe_interval)) {
      step();
      for (const NodeId node : region_) check_side_of(node);
    }
  }

  void check_side_of(NodeId node) {
    const auto serves_it = [&](NodeId other) {
      return !world_.network().is_cut(node, other) && !world_.network().is_cut(other, node) && serves(other);
    };
    if (stands_aside(node) && !impaired_.contains(node))
      callers_.fail("Serves", node, "it is healthy, and stands aside");
    if (!health_of(node).warm || std::ranges::any_of(region_, serves_it)) served_at_[node] = world_.now();
    if (world_.now() - served_at_[node] > unserved_max)
      callers_.fail("Serves", node, "no member on its side serves");
  }

  void expect_aside() {
    if (!stands_aside(sick())) callers_.fail("Points", sick(), "it does not stand aside");
    expect_follower_elsewhere();
  }

  void expect_follower_elsewhere() {
    const std::string member = health_of(world_.size()).member;
    if (member.empty() || member == world_.name(sick()))
      callers_.fail("Points", sick(), "its follower has not moved to a neighbour");
  }

  void read_session(NodeId node, std::uint64_t number, bool has_recovered) {
    const std::string key = numbered("session", number);
    world_.process(node).read_checked(key, Ms{2'000}, [=, this](const Checked& found) {
      ++checked_;
      if (found.is_unreachable ? has_recovered : found.value.has_value() != (number >= logouts_))
        callers_.fail(has_recovered ? "Keeps" : "Knows", node,
                      key + (found.value            ? " is back"
                             : found.is_unreachable ? " is unreachable"
                                                    : " is absent"));
    });
  }

  void add(NodeId node, const std::string& key, const Callers::Then& then) {
    callers_.call(node, {.key = key, .condition = Condition::absent, .action = Action::set, .ttl = unfit_ttl},
                  {.timeout = Ms{2'000}, .reach = gossip::Reach::everywhere}, then);
  }

  void probe(NodeId node) {
    read_session(node, random_.below(stored_sessions), false);
    const std::string key = numbered("lock", random_.below(stored_locks));
    add(node, key, [=, this](const gossip::Decision& decision) {
      ++checked_;
      // A warm member that has forgotten a key's stub waits only `fetch_timeout` for answers behind its narrow intake.
      const bool may_time_out = faults_.capacities[0].stubs < stored_sessions &&
                                world_.network().has_narrow_intake(node) && health_of(node).warm;
      if (decision.outcome == crdt::Outcome::written && !may_time_out)
        callers_.fail("Knows", node, key + " is granted again");
    });
  }

  void take_locks() {
    for (unsigned i = 0; i < 20; ++i) {
      const std::string key = numbered("job", i);
      holders_[key] = 0;
      for (const NodeId node : region_) {
        add(node, key, [=, this](const gossip::Decision& decision) {
          ++checked_;
          if (!is_answer(decision)) callers_.fail("Single", node, key + " has no decider");
          if (decision.outcome == crdt::Outcome::written) ++holders_[key];
        });
      }
      watch(500ms);
    }
    watch(3s);
    for (const auto& [key, holders] : holders_) {
      if (holders != 1) callers_.fail("Single", sick(), std::format("{} has {} holders", key, holders));
    }
  }

  Random random_;
  const Faults faults_;
  World world_;
  Transcript transcript_;
  Callers callers_{world_, "of an unfit member"};
  std::array<NodeId, 3> region_{0, 2, 4};  // The members of the first region. The fault strikes the first.
  std::map<NodeId, Us> served_at_;
  std::map<std::string, unsigned> holders_;
  unsigned logouts_ = 0;
  std::set<NodeId> impaired_;  // The members with a narrow intake or a wrong clock.
  std::uint64_t checked_ = 0;
};

}  // namespace

CheckOutcome check_unfit(Unfit fault, std::uint64_t seed, std::ostream* out) {
  return UnfitCheck{seed, out}.run(fault);
}

}  // namespace geolru::sim
