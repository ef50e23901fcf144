#include "demo/sim/scenarios/key_rules.hpp"

#include <algorithm>
#include <format>
#include <string>
#include <vector>

#include "demo/sim/scenarios/cluster.hpp"
#include "demo/sim/scenarios/whole_regions.hpp"
#include "demo/sim/users/callers.hpp"
#include "demo/sim/world/database.hpp"

namespace geolru::sim {
namespace {

constexpr Ms application_ttl{300'000}, period{4'000};
/// Covers the skew of the clocks, the queries, the wide-area hops and the pace of a sweep.
constexpr Us allowance = 1500ms;
constexpr std::size_t cached_rows = 24;
/// Half of the entries of a full member.
constexpr std::size_t kept_keys_max = 75;

enum class Fault : std::uint8_t { none, cut, outage, freeze, restart, lost_member };

Faults draw_application_faults(std::uint64_t seed, Random& random) {
  Faults faults = Faults::none(seed);
  faults.regions = random.pick({2U, 2U, 3U});
  faults.nodes = faults.regions * random.pick({1U, 2U, 3U});
  faults.copies = 2;
  faults.capacities = {random.chance(500) ? Capacity{.entries = 150, .stubs = 40}
                                          : Capacity{.entries = 4'000, .stubs = 4'000}};
  faults.stub_age_min = crdt::limits::stub_age_min;
  faults.reserve_bytes = std::size_t{1} << 20;
  faults.max_ttl = Ms{600'000};
  faults.delay_far = Us{random.pick({5'000, 40'000, 150'000})};
  faults.skew_max = Ms{random.pick({0, 2, 100})};
  return faults;
}

class RulesCheck {
 public:
  RulesCheck(std::uint64_t seed, std::ostream* out)
      : random_{seed ^ 0x4a1e5},
        faults_{draw_application_faults(seed, random_)},
        world_{world_options(faults_)},
        transcript_{world_, out},
        database_{{0ms, Us{random_.pick({0, 600'000})}, 300ms}} {
    const unsigned followers = random_.pick({0U, faults_.regions});
    for (unsigned i = 0; i < faults_.nodes + followers; ++i) {
      NodeSpec spec = node_spec(faults_, i % faults_.nodes);
      spec.serves_followers = true;
      if (i >= faults_.nodes) spec = follower_of(spec, i);
      spec.store.key_rules.period = period;
      if (i < faults_.nodes) spec.store.key_rules.add("row", crdt::KeyRule::database);
      if (i < faults_.nodes) spec.store.key_rules.add("session", crdt::KeyRule::session);
      if (i < faults_.nodes && has_kept_keys()) spec.store.key_rules.add("idle", crdt::KeyRule::none);
      world_.add(spec);
    }
    for (NodeId node = 0; node < world_.size_with_followers(); ++node) world_.start(node);
    for (NodeId node = 0; node < world_.size(); ++node)
      world_.set_wall(node, Us{random_.between(0, Us{faults_.skew_max}.count())}, 0);
    await_whole_regions(world_);
  }

  CheckOutcome run() {
    use();
    world_.pass(is_full() ? 14s : 5s);
    strike(random_.pick({Fault::none, Fault::cut, Fault::cut, Fault::cut, Fault::outage, Fault::freeze,
                         Fault::restart, Fault::lost_member}));
    await_whole_regions(world_);
    if (!world_.await(60s, 50ms, [this] { return are_regions_linked(); }))
      callers_.fail("Agreement", 0, "the regions do not catch up with each other");
    recovered_at_ = world_.now();
    are_rows_changing_ = random_.chance(300);  // Further erases would hide the old rows.
    world_.pass(2 * period + allowance + 3s);
    is_running_ = false;
    world_.pass(3s);
    check_bystanders();
    check_sessions();
    return {transcript_.hash(), checked_};
  }

 private:
  struct Session {
    std::string key;
    Us began{};
    bool has_ended = false;
  };
  struct Bystander {
    std::string key;
    Us set_at{};
  };
  using Then = std::function<void(const crdt::BlockRef&)>;

  [[nodiscard]] bool is_full() const { return faults_.capacities[0].entries < 1'000; }

  [[nodiscard]] bool has_kept_keys() const { return faults_.seed % 8 != 7; }

  // -- Faults ----------------------------------------------------------------------------------------

  void strike(Fault fault) {
    const std::size_t far = 1 + random_.below(faults_.regions - 1);
    const Us lasts{
        random_.pick({random_.between(1'000'000, 5'000'000), random_.between(5'000'000, 25'000'000)})};
    if (fault == Fault::none) return;
    // A region that wakes up to waiting requests cannot be told from one that was cut off.
    was_cut_ = fault == Fault::cut || (fault == Fault::freeze && random_.chance(500));
    if (fault == Fault::outage || (fault == Fault::freeze && !was_cut_)) {
      closed_region_ = far;  // Its last writes get out before it fails.
      world_.pass(2500ms);
    }
    struck_at_ = world_.now();
    if (fault == Fault::cut) {
      world_.happened("a region is cut off, and its replica stops");
      database_.stop_replica(far, world_.now());
      world_.cut_off(far);
      world_.pass(lasts);
      if (faults_.nodes != faults_.regions && random_.chance(500)) restart_in_turn();
      world_.reconnect(far);
      database_.resume_replica(far);
      return world_.pass(1s);
    }
    const bool strikes_all = fault == Fault::outage || fault == Fault::freeze;
    if (!strikes_all && faults_.nodes == faults_.regions) return;
    std::vector<NodeId> struck;
    for (NodeId node = 0; node < (strikes_all ? world_.size_with_followers() : far + 1); ++node) {
      if (world_.region(node) == far) struck.push_back(node);
    }
    // A member that crashes has only the writes of followers, which repeat them.
    if (fault == Fault::lost_member) closed_member_ = far;
    if (fault == Fault::lost_member) world_.pass(2500ms);
    for (const NodeId node : struck) {
      world_.happened(world_.name(node) + " fails");
      if (fault == Fault::freeze) world_.pause(node, world_.now() + lasts);
      if (fault == Fault::restart) world_.leave(node);
      if (fault == Fault::outage || fault == Fault::lost_member) world_.crash(node, random_.chance(500));
    }
    world_.pass(lasts + 1ms);
    for (const NodeId node : struck) {
      if (!world_.up(node)) world_.start(node);
    }
    if (fault == Fault::freeze && !was_cut_) world_.pass(3s);
    closed_region_ = closed_member_ = std::nullopt;
    world_.pass(1s);
  }

  /// Replaces every member, so that no process is left that saw the cut begin.
  void restart_in_turn() {
    for (NodeId node = 0; node < world_.size(); ++node) {
      world_.leave(node);
      world_.pass(1s + 1ms);
      world_.start(node);
      if (!world_.await(30s, 100ms, [&] { return world_.engine(node).health(world_.now_at(node)).warm; }))
        callers_.fail("Agreement", node, "it does not become warm during a cut");
    }
  }

  [[nodiscard]] bool are_regions_linked() {
    return std::ranges::all_of(world_.members_up(), [&](NodeId node) {
      const auto regions = world_.engine(node).staleness(world_.now_at(node));
      return regions.size() + 1 == faults_.regions &&
             std::ranges::all_of(regions, [](const auto& row) { return row.second.age < 2s; });
    });
  }

  // -- The application -------------------------------------------------------------------------------

  [[nodiscard]] bool is_open(NodeId node) {
    return callers_.may_call(node) && world_.region(node) != closed_region_ && node != closed_member_;
  }

  void use() {
    if (!is_running_) return;
    world_.events().after(Us{random_.between(1, 20'000)}, [this] { use(); });
    const NodeId node = random_.below(world_.size_with_followers());
    if (!is_open(node)) return;
    const std::uint64_t choice = random_.below(100);
    if (choice < 40) return read_row(node, random_.below(cached_rows));
    if (choice < 43) return commit(node, random_.below(cached_rows));
    if (choice < 45) return log_in(node);
    if (choice < 47) return log_out(node);
    if (choice < 75) return view_page(node);
    if (choice < 77) return add_bystander(node);
    set(node, "filler" + std::to_string(world_.next_write_id()), "");
  }

  void set(NodeId node, const std::string& key, const std::string& value) {
    callers_.write(node, {.key = key, .value = value, .ttl = application_ttl}, gossip::forwarded::Set{});
  }
  void erase(NodeId node, const std::string& key) {
    callers_.write(node, {.key = key}, gossip::forwarded::Erase{{world_.hash(key)}});
  }
  void get(NodeId node, const std::string& key, Then then) {
    world_.process(node).read(key, {.reach = Reach::everywhere}, std::move(then));
  }
  /// Sets the key when a request ends, unless its node has stopped or stalled since it `began`.
  void set_after(Us time, Us began, NodeId node, const std::string& key, const std::string& value) {
    world_.while_up(node, time, [=, this] {
      if (world_.in_service(node) && !world_.paused_since(node, began)) set(node, key, value);
    });
  }

  void read_row(NodeId node, std::size_t row) {
    const std::string key = "row" + std::to_string(row);
    get(node, key, [=, this, began = world_.now()](const crdt::BlockRef& entry) {
      const Us replica = database_.time_of(world_.region(node), world_.now());
      if (entry) return check_row(node, row, Us{number_in(entry)}, began);
      set_after(Us{random_.between(100, 50'000)}, began, node, key, std::to_string(replica.count()));
    });
  }

  void commit(NodeId node, std::size_t row) {
    if (!are_rows_changing_) return;
    // A writer that cannot reach the primary erases the key all the same, so its region loads the old row.
    if (!database_.is_stopped(world_.region(node))) commits_[row].push_back(world_.now());
    erase(node, "row" + std::to_string(row));
  }

  void log_in(NodeId node) {
    sessions_.push_back({"session" + std::to_string(sessions_.size()), world_.now()});
    set(node, sessions_.back().key, "in");
  }

  /// Returns one of the latest sessions, or null if the browser cannot have that one yet.
  [[nodiscard]] Session* any_session() {
    const std::size_t back = 1 + random_.below(8);
    Session* const session = back <= sessions_.size() ? &sessions_[sessions_.size() - back] : nullptr;
    return session != nullptr && world_.now() - session->began > 500ms ? session : nullptr;
  }

  void log_out(NodeId node) {
    Session* const session = any_session();
    if (session != nullptr && !std::exchange(session->has_ended, true)) erase(node, session->key);
  }

  /// Some browsers stay on an old session, perhaps one whose logout a cut still hides.
  void view_page(NodeId node) {
    const Session* session = any_session();
    if (session != nullptr && random_.chance(500)) session = &sessions_[random_.below(sessions_.size())];
    if (session == nullptr) return;
    get(node, session->key, [=, this, key = session->key, began = world_.now()](const crdt::BlockRef& entry) {
      if (entry) set_after(Us{random_.pick({1'000, 100'000, 2'000'000})}, began, node, key, "in");
    });
  }

  void add_bystander(NodeId node) {
    std::string key = random_.pick({"row:calm", "other"}) + std::to_string(bystanders_.size());
    if (has_kept_keys() && key.starts_with("other") && kept_keys_++ < kept_keys_max) key = "idle" + key;
    bystanders_.push_back({key, world_.now()});
    set(node, key, "kept");
  }

  // -- The checker -----------------------------------------------------------------------------------

  [[nodiscard]] bool is_recovered(Us time) const { return time - period - allowance > recovered_at_; }

  void check_row(NodeId node, std::size_t row, Us replica, Us read_at) {
    if (read_at >= struck_at_ && !is_recovered(read_at)) return;
    ++checked_;
    const auto lacked = std::ranges::upper_bound(commits_[row], replica);
    if (lacked == commits_[row].end() || read_at <= *lacked + period + allowance) return;
    callers_.fail("Old row", node, std::format("row{} lacks the commit at {} us", row, lacked->count()));
  }

  /// A full member may evict a value that is not kept, but nothing else may take it away.
  void expect_kept(const std::string& key, const char* rule) {
    ++checked_;
    for (NodeId node = 0; node < world_.size(); ++node) {
      const auto held = world_.store(node).peek(world_.hash(key));
      const bool has_ended = held && (held->meta.deleted || held->meta.expires() <= world_.wall(node));
      if (has_ended || ((!is_full() || key.starts_with("idle")) && !world_.look_up(node, key)))
        callers_.fail(rule, node, key + " is lost");
    }
  }

  void check_bystanders() {
    for (const auto& [key, set_at] : bystanders_) {
      // The second scan of a sweep covers one more period.
      const bool may_be_swept = was_cut_ && key.starts_with("row") && set_at > struck_at_ - allowance &&
                                !is_recovered(set_at - period);
      if (!may_be_swept) expect_kept(key, "Bystander");
    }
    // A row that is set more than a period after its erase has no short life.
    are_rows_changing_ = true;
    commit(0, 0);
    world_.pass(period + allowance);
    set(world_.size_with_followers() - 1, "row0", "kept");
    world_.pass(period + allowance);
    expect_kept("row0", "Bystander");
  }

  void check_sessions() {
    for (const Session& session : sessions_) {
      if (!session.has_ended) expect_kept(session.key, "Session");
      for (NodeId node = 0; node < world_.size() && session.has_ended; ++node) {
        if (world_.look_up(node, session.key))
          callers_.fail("Logout", node, session.key + " is logged in again");
      }
    }
    const auto ended = std::ranges::find_if(sessions_, &Session::has_ended);
    if (ended == sessions_.end()) return;
    set(world_.size_with_followers() - 1, ended->key, "again");
    world_.pass(1s);
    expect_kept(ended->key, "Login");
  }

  Random random_;
  const Faults faults_;
  World world_;
  Transcript transcript_;
  Callers callers_{world_, "of the rules for keys"};
  Database database_;
  bool is_running_ = true, are_rows_changing_ = true, was_cut_ = false;
  std::optional<std::size_t> closed_region_;  // These get no requests.
  std::optional<NodeId> closed_member_;
  Us struck_at_ = Us::max(), recovered_at_ = Us::max();
  std::vector<std::vector<Us>> commits_{cached_rows};
  std::vector<Session> sessions_;
  std::vector<Bystander> bystanders_;
  std::size_t kept_keys_ = 0;
  std::uint64_t checked_ = 0;
};

}  // namespace

CheckOutcome check_rules(std::uint64_t seed, std::ostream* out) { return RulesCheck{seed, out}.run(); }

}  // namespace geolru::sim
