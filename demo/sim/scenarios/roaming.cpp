#include "demo/sim/scenarios/roaming.hpp"

#include <format>
#include <string>
#include <vector>

#include "demo/sim/scenarios/cluster.hpp"
#include "demo/sim/scenarios/whole_regions.hpp"
#include "demo/sim/users/callers.hpp"
#include "demo/sim/users/load_call.hpp"
#include "lib/role/follower_operations.hpp"

namespace geolru::sim {
namespace {

constexpr std::size_t roaming_users = 30;
constexpr Ms login_ttl{120'000}, long_session_ttl{600'000};

// These times count from the logins.
constexpr Us partition_begins = 5s, first_stay_begins = 6s, second_stay_begins = 32s, stay_lasts = 9s;
constexpr Us partition_ends = 43s;

/// What happens to the cluster besides the partition. The last three may cost sessions.
enum class Trouble : std::uint8_t { none, flood, eviction, overflow, restart };

Faults draw_roaming_faults(std::uint64_t seed, Trouble trouble, Random& random) {
  Faults faults = Faults::none(seed);
  faults.regions = random.pick({2U, 2U, 3U});
  faults.nodes = faults.regions * (trouble == Trouble::restart ? 2 : random.pick({1U, 2U, 3U}));
  faults.copies = 2;
  faults.capacities = {{.entries = 150, .stubs = 40}};
  faults.stub_age_min = crdt::limits::stub_age_min;
  faults.reserve_bytes = trouble == Trouble::overflow ? 0 : std::size_t{1} << 20;
  faults.max_ttl = Ms{3'600'000};
  faults.delay_far = Us{random.pick({5'000, 40'000, 150'000})};
  faults.skew_max = Ms{random.pick({0, 2, 100})};
  return faults;
}

class RoamingCheck {
 public:
  RoamingCheck(std::uint64_t seed, std::ostream* out)
      : random_{seed ^ 0x20a3},
        trouble_{random_.pick({Trouble::none, Trouble::none, Trouble::flood, Trouble::flood,
                               Trouble::eviction, Trouble::overflow, Trouble::restart})},
        faults_{draw_roaming_faults(seed, trouble_, random_)},
        world_{world_options(faults_)},
        transcript_{world_, out} {
    const unsigned followers = random_.pick({0U, faults_.regions});
    for (unsigned i = 0; i < faults_.nodes; ++i) world_.add(member_spec(i));
    for (unsigned i = 0; i < followers; ++i)
      world_.add(follower_of(node_spec(faults_, i), faults_.nodes + i));
    for (NodeId node = 0; node < world_.size_with_followers(); ++node) world_.start(node);
    for (NodeId node = 0; node < world_.size(); ++node)
      world_.set_wall(node, Us{random_.between(0, Us{faults_.skew_max}.count())}, 0);
    await_whole_regions(world_);
  }

  CheckOutcome run() {
    if (trouble_ != Trouble::none) flood();
    world_.pass(14s);  // By then, a flooded member has forgotten its first stubs.
    logins_at_ = world_.now();
    for (std::size_t i = 0; i < sessions_.size(); ++i) plan_user(sessions_[i], i);
    pass_until(partition_begins);
    world_.happened("cut off r0");
    world_.cut_off(0);
    pass_until(first_stay_begins + stay_lasts + 3s);
    if (trouble_ == Trouble::restart) restart(random_.below(world_.size()));
    pass_until(partition_ends);
    world_.happened("heal r0");
    world_.reconnect(0);
    watch_heal();
    world_.pass(12s);
    flood_.cancel();
    await_whole_regions(world_);
    check_sessions();
    return {transcript_.hash(), sessions_.size()};
  }

 private:
  /// What a user has been told, which is all that the checker knows.
  struct Session {
    std::string key, value;
    bool has_ended = false;
    bool was_changed = false;  // During the partition.
    unsigned early_touches = 0;
    std::size_t last_region = 0;
    Us lives_until{};
  };
  /// A user's time in one region.
  struct Stay {
    std::size_t region = 0;
    Us begins{};
    Ms ttl{};
  };
  using Request = void (RoamingCheck::*)(NodeId, Session&, const Stay&, const crdt::Block&);

  [[nodiscard]] NodeSpec member_spec(unsigned number) const {
    NodeSpec spec = node_spec(faults_, number);
    spec.serves_followers = true;
    spec.store.key_rules.add("session", crdt::KeyRule::session);
    if (trouble_ != Trouble::eviction) spec.store.key_rules.add("session", crdt::KeyRule::none);
    return spec;
  }

  void pass_until(Us time) { world_.pass(logins_at_ + time - world_.now()); }

  void flood() {
    flood_.repeat([this] { return Us{random_.between(1, 60'000)}; },
                  [this] {
                    const NodeId node = random_.below(world_.size());
                    if (callers_.may_call(node))
                      world_.set(node, "page" + std::to_string(world_.writes()), 1h);
                  });
  }

  void restart(NodeId node) {
    world_.leave(node);
    world_.pass(1s + 1ms);
    world_.start(node);
  }

  // -- The users -------------------------------------------------------------------------------------

  void plan_user(Session& session, std::size_t number) {
    session.key = "session" + std::to_string(number);
    const std::size_t abroad = 1 + random_.below(faults_.regions - 1);
    const bool begins_cut_off = random_.chance(500);
    const Stay home{.region = random_.below(faults_.regions), .ttl = login_ttl};
    const Stay first{begins_cut_off ? 0 : abroad, first_stay_begins,
                     random_.pick({Ms{12'000}, Ms{12'000}, login_ttl})};
    const Stay second{begins_cut_off ? abroad : 0, second_stay_begins, long_session_ttl};

    session.last_region = second.region;
    write(any_node(home.region), session, home);
    if (random_.chance(300)) plan(session, home, 500ms, &RoamingCheck::save);
    if (random_.chance(500)) plan(session, home, 2s, &RoamingCheck::touch);
    plan_stay(session, first, random_.pick({0U, 0U, 1U, 3U}), random_.pick({0U, 1U, 3U, 20U}));
    plan_stay(session, second, random_.pick({0U, 0U, 1U}), random_.pick({1U, 3U, 20U}));
    for (Us time = partition_ends; time < partition_ends + 4s; time += 200ms) {
      if (number % 2 == 0) plan(session, second, time, &RoamingCheck::touch);
    }
    if (random_.chance(250)) {
      const Stay& stay = random_.chance(500) ? first : second;
      plan(session, stay, stay.begins + stay_lasts, &RoamingCheck::log_out);
    }
  }

  /// Spreads the requests evenly and in a random order, so that each finds the result of the one before.
  void plan_stay(Session& session, const Stay& stay, unsigned changes, unsigned touches) {
    const Us interval = stay_lasts / std::max(changes + touches, 1U);
    for (Us time = stay.begins; changes + touches != 0; time += interval) {
      const bool is_change = random_.below(changes + touches) < changes;
      --(is_change ? changes : touches);
      plan(session, stay, time,
           is_change ? random_.pick({&RoamingCheck::save, &RoamingCheck::modify})
                     : random_.pick({&RoamingCheck::touch, &RoamingCheck::expire}));
    }
  }

  /// Plans a request that reads the session, and goes on only if the user is logged in.
  void plan(Session& session, const Stay& stay, Us time, Request request) {
    world_.events().at(logins_at_ + time + Us{random_.between(0, 50'000)}, [=, this, &session] {
      const NodeId node = any_node(stay.region);
      world_.process(node).read(session.key, {.reach = Reach::region},
                                [=, this, &session](const crdt::BlockRef& entry) {
                                  if (is_logged_in(entry)) (this->*request)(node, session, stay, *entry);
                                });
    });
  }

  [[nodiscard]] NodeId any_node(std::size_t region) {
    for (;;) {
      const NodeId node = random_.below(world_.size_with_followers());
      if (world_.region(node) == region && world_.in_service(node)) return node;
    }
  }

  [[nodiscard]] static bool is_logged_in(const crdt::BlockRef& entry) {
    return entry && entry->value().starts_with("user");
  }

  void write(NodeId node, Session& session, const Stay& stay) {
    const std::string value = "user" + std::to_string(world_.next_write_id());
    crdt::Operation set{.key = session.key, .value = value, .ttl = stay.ttl};
    set.entry.tags.add(world_.store(node).tag(session.key));
    callers_.write(node, set, gossip::forwarded::Set{});
    note_change(session, stay, value);
  }

  void save(NodeId node, Session& session, const Stay& stay, const crdt::Block&) {
    write(node, session, stay);
  }

  void modify(NodeId node, Session& session, const Stay& stay, const crdt::Block& entry) {
    const std::string value = "user" + std::to_string(world_.next_write_id());
    const crdt::Operation swap{.key = session.key,
                               .condition = Condition::unchanged,
                               .action = Action::amend,
                               .seen = crdt::identify_entry(&entry),
                               .value = value,
                               .ttl = stay.ttl};
    callers_.call(node, swap, {}, [=, this, &session](const gossip::Decision& decision) {
      if (decision.outcome == crdt::Outcome::written) note_change(session, stay, value);
    });
  }

  void touch(NodeId node, Session& session, const Stay& stay, const crdt::Block&) {
    const crdt::Operation operation{.key = session.key, .action = Action::expire, .ttl = stay.ttl};
    const auto then = [=, this, &session](const crdt::BlockRef& entry) {
      if (entry) note_touch(session, stay);
    };
    Process& process = world_.process(node);
    if (world_.follows(node)) return process.start<TouchOperation>(then, operation, Ms{0});
    then(process.role().touch(operation, Ms{0}));
  }

  void expire(NodeId node, Session& session, const Stay& stay, const crdt::Block&) {
    const crdt::Operation operation{
        .key = session.key, .action = Action::expire, .ttl = stay.ttl, .renewal = crdt::Renewal::full};
    callers_.call(node, operation, {}, [=, this, &session](const gossip::Decision& decision) {
      if (decision.outcome == crdt::Outcome::written) note_touch(session, stay);
    });
  }

  /// The user's next request may load an anonymous session, which expires before the partition ends.
  void log_out(NodeId node, Session& session, const Stay&, const crdt::Block&) {
    session.has_ended = true;
    if (!world_.follows(node) && random_.chance(500)) {
      world_.erase_tag(node, session.key);
    } else {
      callers_.write(node, {.key = session.key}, gossip::forwarded::Erase{{world_.hash(session.key)}});
    }
    if (random_.chance(500)) return;
    world_.while_up(node, Us{random_.pick({10'000, 1'000'000})}, [this, node, &session] {
      get_or_load(world_, node,
                  {.keys = {session.key}, .options = {.ttl = Ms{1'000}}, .loader = [](const std::string&) {
                     return Loaded{"anonymous"};
                   }});
    });
  }

  // -- The checker -----------------------------------------------------------------------------------

  void note_change(Session& session, const Stay& stay, const std::string& value) {
    session.value = value;
    session.was_changed = stay.begins > partition_begins;
    session.lives_until = world_.now() + stay.ttl;
  }

  /// A touch during the heal competes with the repairs of other touches, so it earns no promise.
  void note_touch(Session& session, const Stay& stay) {
    if (session.was_changed || world_.now() > logins_at_ + partition_ends) return;
    if (stay.begins == first_stay_begins) ++session.early_touches;
    if (stay.begins != second_stay_begins || session.early_touches <= 3)
      session.lives_until = world_.now() + stay.ttl;
  }

  /// Looks at the members after every 200 us, which is shorter than a message takes within a region.
  void watch_heal() {
    std::vector<std::pair<NodeId, const Session*>> held;
    for (const Session& session : sessions_) {
      if (session.has_ended || session.was_changed || session.early_touches > 3) continue;
      for (const NodeId node : world_.members_up()) {
        if (trouble_ < Trouble::eviction && world_.region(node) == session.last_region)
          held.emplace_back(node, &session);
      }
    }
    for (const Us end = world_.now() + 3s; world_.now() < end; world_.pass(200us)) {
      for (const auto& [node, session] : held) {
        if (!world_.store(node).ttl(session->key, world_.wall(node)))
          callers_.fail("Expiry", node, session->key + " is missing while the partition heals");
      }
    }
  }

  void check_sessions() {
    for (NodeId node = 0; node < world_.size_with_followers(); ++node) {
      for (const Session& session : sessions_) {
        world_.process(node).read(
            session.key, {.reach = Reach::everywhere},
            [this, node, &session](const crdt::BlockRef& entry) { check(node, session, entry); });
      }
      world_.pass(1s);
    }
  }

  void check(NodeId node, const Session& session, const crdt::BlockRef& entry) {
    if (session.has_ended) {
      if (is_logged_in(entry)) callers_.fail("Logout", node, session.key + " is logged in again");
      return;
    }
    if (entry && entry->value() != session.value) {
      callers_.fail("Change", node,
                    session.key + " has " + std::string{entry->value()} + " instead of " + session.value);
    }
    if (trouble_ >= Trouble::eviction) return;
    const Us left = entry ? Us{entry->expires() - world_.true_wall()} : Us{0};
    const Us missing = session.lives_until - world_.now() - left;
    if (missing > 500ms) {  // The allowance covers the skew of the clocks, and the time of a call.
      callers_.fail("Expiry", node,
                    std::format("{} ends {} ms too early", session.key, missing.count() / 1'000));
    }
  }

  Random random_;
  const Trouble trouble_;
  const Faults faults_;
  World world_;
  Transcript transcript_;
  Callers callers_{world_, "of roaming users"};
  Timers flood_{world_.events()};
  Us logins_at_{};
  std::vector<Session> sessions_{roaming_users};
};

}  // namespace

CheckOutcome check_roaming(std::uint64_t seed, std::ostream* out) { return RoamingCheck{seed, out}.run(); }

}  // namespace geolru::sim
