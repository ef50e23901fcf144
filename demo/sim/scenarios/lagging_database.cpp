#include "demo/sim/scenarios/lagging_database.hpp"

#include <algorithm>
#include <format>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "demo/sim/scenarios/cluster.hpp"
#include "demo/sim/users/callers.hpp"
#include "demo/sim/users/load_call.hpp"
#include "demo/sim/world/database.hpp"

namespace geolru::sim {
namespace {

constexpr Ms row_ttl{120'000};
constexpr std::size_t row_count = 12, rows_per_tag = 3;

Faults draw_database_faults(std::uint64_t seed, Random& random) {
  Faults faults = Faults::none(seed);
  faults.regions = random.pick({2U, 2U, 3U});
  faults.nodes = faults.regions * random.pick({1U, 2U});
  faults.copies = random.pick({0U, 1U});
  faults.capacities = {random.chance(500) ? Capacity{.entries = 24, .stubs = 48} : Capacity{}};
  faults.reserve_bytes = random.pick({std::size_t{0}, std::size_t{1} << 20, std::size_t{1} << 20});
  faults.max_ttl = Ms{600'000};
  faults.snapshots = random.pick({0U, 0U, faults.nodes});
  faults.delay_far = Us{random.pick({5'000, 40'000, 150'000})};
  faults.skew_max = Ms{random.pick({0, 2, 100})};
  for (unsigned* const rate : {&faults.link_cuts, &faults.crashes, &faults.leaves, &faults.pauses})
    *rate = random.pick({0U, 0U, 10U});
  faults.cut_max = Ms{4'000};
  faults.down_max = Ms{2'000};
  return faults;
}

std::vector<Us> draw_lags(std::size_t regions, Random& random) {
  std::vector<Us> lags{Us{0}};
  while (lags.size() < regions) lags.emplace_back(random.pick({0, 300'000, 1'000'000, 2'500'000}));
  return lags;
}

class DatabaseCheck final : public Watcher {
 public:
  DatabaseCheck(std::uint64_t seed, std::ostream* out)
      : random_{~seed},
        faults_{draw_database_faults(seed, random_)},
        reports_time_{random_.chance(500)},
        world_{world_options(faults_)},
        transcript_{world_, out},
        database_{draw_lags(faults_.regions, random_)},
        nemesis_{world_, faults_, seed},
        nodes_(faults_.nodes) {
    world_.watch(*this);
    for (unsigned i = 0; i < faults_.nodes; ++i) world_.add(node_spec(faults_, i));
    for (NodeId node = 0; node < world_.size(); ++node) world_.start(node);
  }

  CheckOutcome run() {
    for (NodeId node = 0; node < world_.size(); ++node) use(node);
    nemesis_.run();
    world_.pass(3s);
    const std::size_t far = 1 + random_.below(faults_.regions - 1);
    world_.happened("a region is cut off, and its replica stops");
    database_.stop_replica(far, world_.now());
    world_.cut_off(far);
    world_.pass(Us{random_.between(1'000'000, 12'000'000)});
    nemesis_.heal();
    world_.reconnect(far);
    database_.resume_replica(far);
    // Further erases would hide the old rows.
    are_rows_changing_ = random_.chance(300);
    world_.pass(14s);
    if (!has_stored_) callers_.fail("Database", 0, "no load was stored");
    return {transcript_.hash(), old_rows_};
  }

 private:
  struct Commit {
    Us at{};
    Stamp erase;
  };
  /// A load, with what its node knew when it began.
  struct RowLoad {
    Us began{}, source{}, stored_at{};
    WallMs wall{};
    Hlc floor;
    crdt::Stamps watermarks = {};
    std::vector<Origin> counted = {};  // The running members that the node had known for a while.
    WallMs oldest_watermark{};
    bool is_counted_as_old = false;
  };
  struct Sample {
    crdt::Stamps watermarks;
    std::vector<gossip::MemberView> members;
  };
  /// What a node's engine knows, sampled each second. The store learns of it up to that much later.
  struct NodeView {
    Sample earlier, later;
    Us sampled_at{};
  };

  static std::string key_of(std::size_t row) { return "row" + std::to_string(row); }
  static std::string tag_of(std::size_t row) { return "group" + std::to_string(row / rows_per_tag); }
  [[nodiscard]] bool is_running(NodeId node) const { return world_.up(node) && !world_.leaving(node); }

  // -- Users -----------------------------------------------------------------------------------------

  void use(NodeId node) {
    world_.events().after(Us{random_.between(1, 120'000)}, [this, node] {
      if (is_running(node) && !world_.paused(node)) operate(node);
      use(node);
    });
  }

  void operate(NodeId node) {
    if (random_.chance(400)) world_.set(node, "filler" + std::to_string(world_.writes()), row_ttl);
    const std::size_t row = random_.below(row_count);
    if (!random_.chance(60)) return read_row(node, row);
    if (!are_rows_changing_) return;
    // A writer that cannot reach the primary erases the key all the same, which raises the floor of later loads.
    if (database_.is_stopped(world_.region(node))) return world_.erase(node, key_of(row));
    random_.chance(200) ? world_.erase_tag(node, tag_of(row)) : world_.erase(node, key_of(row));
    commits_[row].push_back({world_.now(), last_stamp_});
  }

  void read_row(NodeId node, std::size_t row) {
    const auto loader = [=, this](const std::string&) {
      const std::uint64_t id = world_.next_write_id();
      const RowLoad& load = values_[id] = describe_load(node, row);
      const WallMs source = world_.true_wall() - std::chrono::ceil<Ms>(world_.now() - load.source);
      Loaded loaded{World::value(id, 0, {})};
      if (reports_time_) loaded.as_of = std::chrono::system_clock::time_point{source.time_since_epoch()};
      return std::optional{loaded};
    };
    check_held(node, row);
    get_or_load(world_, node,
                {.keys = {key_of(row)},
                 .options = {.ttl = row_ttl, .tags = {tag_of(row)}},
                 .loader = loader,
                 .takes = Us{random_.between(100, 50'000)}});
  }

  // -- The checker -----------------------------------------------------------------------------------

  [[nodiscard]] RowLoad describe_load(NodeId node, std::size_t row) {
    crdt::Store& store = world_.store(node);
    Hlc floor =
        std::max({world_.version_at(node, world_.hash(key_of(row))).as_of,
                  world_.engine(node).gauges().withheld_up_to, store.tag_erased_at(store.tag(tag_of(row)))});
    for (const auto& [origin, gc_horizon] : store.gc_horizons()) floor = std::max(floor, gc_horizon);
    RowLoad load{.began = world_.now(),
                 .source = database_.time_of(world_.region(node), world_.now()),
                 .wall = world_.wall(node),
                 .floor = floor,
                 .watermarks = world_.engine(node).watermarks(),
                 .oldest_watermark = world_.wall(node)};
    const Sample& earlier = nodes_[node].earlier;
    for (const auto& [origin, watermark] : earlier.watermarks)
      load.oldest_watermark = std::min(load.oldest_watermark, watermark.ms());
    for (NodeId other = 0; other < world_.size(); ++other) {
      if (!is_running(other)) continue;
      const Origin origin = world_.store(other).self();
      const bool is_known = std::ranges::count(earlier.members, origin, &gossip::MemberView::origin) != 0;
      if (is_known && !crdt::find_stamp(earlier.watermarks, origin).is_zero()) load.counted.push_back(origin);
    }
    return load;
  }

  void wrote(NodeId, const Write& write) override {
    last_stamp_ = write.stamp;
    if (!write.load_began || write.deleted) return;
    values_.at(write.id).stored_at = world_.now();
    has_stored_ = true;
  }

  void started(NodeId node) override { nodes_[node] = {}; }

  void stepped(NodeId node) override {
    NodeView& view = nodes_[node];
    if (world_.now() - view.sampled_at < 1s) return;
    const gossip::Engine& engine = world_.engine(node);
    view = {std::move(view.later), {engine.watermarks(), engine.members(world_.now_at(node))}, world_.now()};
    // Each value is also checked where nobody reads it.
    for (std::size_t row = 0; row < row_count; ++row) check_held(node, row);
  }

  void check_held(NodeId node, std::size_t row) {
    if (const crdt::BlockRef held = world_.store(node).get_unused(key_of(row), world_.wall(node)))
      check(node, row, values_.at(World::write_id(std::string{held->value()})));
  }

  /// Returns how long a value that lacks this commit may be served beside its erase, or nullopt if the promise
  /// does not apply.
  [[nodiscard]] std::optional<Us> life_allowed(const RowLoad& load, const Commit& commit) const {
    const Ms drift = faults_.max_drift;
    const bool is_lifted = load.floor >= commit.erase.hlc;
    if (commit.at > load.began) return is_lifted ? Us{3 * drift} : Us{0};
    if (reports_time_) return is_lifted ? load.began - load.source + drift : Us{0};
    const Hlc watermark = crdt::find_stamp(load.watermarks, commit.erase.origin);
    if (watermark >= commit.erase.hlc || std::ranges::count(load.counted, commit.erase.origin) == 0)
      return std::nullopt;
    if (!is_lifted) return Us{0};
    if (load.wall - watermark.ms() <= crdt::limits::watermark_age_healthy + drift + Ms{1})
      return std::nullopt;
    return load.wall - load.oldest_watermark;
  }

  /// Called for a value that the node serves.
  void check(NodeId node, std::size_t row, RowLoad& load) {
    for (const Commit& commit : commits_[row]) {
      const std::optional<Us> allowed = commit.at > load.source ? life_allowed(load, commit) : std::nullopt;
      if (!allowed) continue;
      old_rows_ += std::exchange(load.is_counted_as_old, true) ? 0 : 1;
      if (!world_.engine(node).has_applied(world_.now_at(node), commit.erase)) continue;
      // Each node judges an expiry by its own clock, and a source's time is compared with the loader's.
      const Us skew = std::max(faults_.skew_max, faults_.max_drift / 10);  // See Nemesis::heal.
      const Us clock_errors = *allowed == Us{0} ? Us{0} : 4 * skew + 3ms;
      if (world_.now() <= load.stored_at + *allowed + clock_errors) continue;
      callers_.fail("Database", node,
                    std::format("it serves {}, loaded at {} us, although it has applied the erase of the "
                                "commit at {} us, which that value lacks",
                                key_of(row), load.began.count(), commit.at.count()));
    }
  }

  Random random_;
  const Faults faults_;
  const bool reports_time_;  // The loaders report the time of their replica.
  World world_;
  Transcript transcript_;
  Callers callers_{world_, "against a database"};
  Database database_;
  Nemesis nemesis_;
  bool are_rows_changing_ = true, has_stored_ = false;
  Stamp last_stamp_;
  std::vector<NodeView> nodes_;
  std::vector<std::vector<Commit>> commits_{row_count};
  std::map<std::uint64_t, RowLoad> values_;  // The loads, by the id of their write.
  std::uint64_t old_rows_ = 0;
};

}  // namespace

CheckOutcome check_database(std::uint64_t seed, std::ostream* out) { return DatabaseCheck{seed, out}.run(); }

}  // namespace geolru::sim
