#include "demo/sim/scenarios/slow_link.hpp"

#include <algorithm>
#include <deque>
#include <format>
#include <string>

#include "crdt/shard/lane.hpp"
#include "demo/sim/scenarios/cluster.hpp"
#include "demo/sim/scenarios/whole_regions.hpp"
#include "demo/sim/users/callers.hpp"
#include "demo/sim/world/messages.hpp"

namespace geolru::sim {
namespace {

/// Finds the erases of node 0's first run that have left the change ring of its proxy before the proxy could send
/// them. The proxy is the first neighbour that delivers an erase of that run to region 1 after the run has ended.
class OverrunErases final : Watcher {
 public:
  explicit OverrunErases(World& world) : world_{world} { world.watch(*this); }

  [[nodiscard]] bool contains(const Write& erase) const { return overrun_.contains(erase.version()); }

 private:
  struct Event {
    Version erase;
    std::size_t shard = 0;
    std::uint64_t number = 0;
  };

  void started(NodeId node) override {
    if (node == 0 && writer_ == Origin::none) writer_ = world_.store(0).self();
  }
  void delivering(NodeId to, NodeId from, const gossip::Received* message, const Frame&) override {
    if (message == nullptr || world_.region(from) != 0) return;
    for (const crdt::Incoming& record : records_of(*message)) {
      if (!record.meta.deleted || record.meta.stamp.origin != writer_) continue;
      const bool has_ended = world_.incarnations(0) > 1;
      if (!has_ended && from == 0 && world_.region(to) == 0) note_event(to, record.meta);
      if (has_ended && from != 0 && world_.region(to) == 1) on_proxy_sending(from);
    }
  }

  void note_event(NodeId neighbour, const crdt::Meta& erase) {
    const crdt::Store& store = world_.store(neighbour);
    const crdt::Place place = crdt::Placement{store.options().placement_secret}.place_of(erase.hash);
    const std::size_t shard = static_cast<std::uint64_t>(place) % store.shard_count();
    events_[neighbour].push_back({erase.version(), shard, store.head(shard)});
  }
  void on_proxy_sending(NodeId proxy) {
    const crdt::Store& store = world_.store(proxy);
    const std::size_t ring_events = store.options().ring_events;  // Zero unless the rings are short.
    for (const Event& event : events_[proxy]) {
      if (ring_events != 0 && store.head(event.shard) - event.number > ring_events)
        overrun_.insert(event.erase);
    }
    events_.clear();
  }

  World& world_;
  Origin writer_ = Origin::none;
  std::map<NodeId, std::vector<Event>> events_;  // For each neighbour, until the proxy begins to send.
  std::set<Version> overrun_;
};

/// Region 0 writes, and region 1 is watched.
class SlowLinkCheck final : Watcher {
 public:
  SlowLinkCheck(const SlowLink& shape, std::ostream* out)
      : shape_{shape}, world_{world_options(faults_)}, transcript_{world_, out} {
    world_.watch(*this);
    for (unsigned i = 0; i < faults_.nodes; ++i) {
      NodeSpec spec = node_spec(faults_, i);
      spec.store.key_rules.add("session", crdt::KeyRule::session);
      if (shape.are_pages_rows) spec.store.key_rules.add("page", crdt::KeyRule::database);
      world_.start(world_.add(spec));
      if (world_.region(i) == 1) readers_.push_back(i);
    }
    await_whole_regions(world_);
    for (unsigned i = 0; i < sessions; ++i) save(i);
    if (shape.has_large_session) write(0, large_session, large_bytes);
    world_.pass(8s);
  }

  CheckOutcome run() {
    use_for(3s);
    written_ = crossed_ = 0;
    if (shape_.fault == SlowLink::Fault::detour) {
      check_detour();
    } else {
      check_recovery(strike());
    }
    world_.pass(5s);
    check_values();
    return {transcript_.hash(), timed_};
  }

 private:
  static constexpr Us step = 100ms;
  static constexpr Ms ttl{3'600'000}, lag_max{3'000};
  static constexpr unsigned sessions = 20, articles = 50;
  static constexpr const char* large_session = "session of a large cart";
  static constexpr std::size_t large_bytes = 270'000, steps_per_large_save = 120;
  /// The bytes of a page's record beside its value.
  static constexpr std::size_t record_bytes = 30;
  /// The bandwidth that the sessions, the articles and the heartbeats take.
  static constexpr std::size_t other_bytes_per_s = 14'000;

  Faults draw_faults() {
    Faults faults = Faults::none(shape_.seed);
    faults.regions = shape_.regions;
    faults.nodes = shape_.regions * shape_.members;
    faults.copies = random_.pick({0U, 2U});
    faults.shards = shape_.are_rings_short ? 8 : random_.pick({1U, 4U});
    faults.are_rings_short = shape_.are_rings_short;
    faults.line_bytes_per_s = shape_.bytes_per_s;
    faults.capacities = {{.entries = 1'000'000, .stubs = 1'000'000}};
    faults.capacity_bytes = std::size_t{256} << 20;
    faults.buffer_bytes = std::size_t{4} << 20;
    faults.max_ttl = ttl;
    faults.delay_far = shape_.delay;
    return faults;
  }

  // -- Users -----------------------------------------------------------------------------------------

  bool are_pages_early() const { return shape_.page_bytes <= crdt::Lane::early_value_bytes_max; }
  NodeId member_of(std::size_t region) { return region + shape_.regions * random_.below(shape_.members); }
  void write(NodeId node, const std::string& key, std::size_t bytes) {
    if (!world_.awake(node)) return;
    world_.set(node, key, ttl, bytes);
    if (world_.region(node) == 0) written_ += bytes;
  }
  void save(std::uint64_t session) { write(member_of(0), "session" + std::to_string(session), 400); }
  void write_page(NodeId node) { write(node, "page" + std::to_string(world_.writes()), shape_.page_bytes); }

  /// Articles change their writers and their sizes. Half of the erased ones are set again at once.
  void change_article() {
    // An article that nobody writes again shows whether the erase of a writer that has ended arrives.
    if (shape_.restarts_late) world_.erase(0, "retired" + std::to_string(world_.writes()));
    const std::string key = "article" + std::to_string(random_.below(articles));
    const NodeId node = member_of(0);
    const bool erases = random_.chance(500);
    if (erases) world_.erase(node, key);
    const Version erase = world_.version_at(node, world_.hash(key));
    if (erases && !random_.chance(500)) return;
    const std::size_t bytes = random_.pick({100U, 1'000U});
    if (erases && world_.now() < unsent_until_) unseen_erases_.insert(erase);
    write(node, key, bytes);
  }

  void use_for(Us time) {
    const std::size_t cost = shape_.page_bytes + record_bytes;
    for (const Us end = world_.now() + time; world_.now() < end;) {
      budget_ += (shape_.bytes_per_s * shape_.load_percent / 100 - other_bytes_per_s) / (1s / step);
      if (shape_.has_large_session) {
        budget_ -= large_bytes / steps_per_large_save;
        if (++steps_ % steps_per_large_save == 0) write(member_of(0), large_session, large_bytes);
      }
      for (; budget_ >= cost; budget_ -= cost) {
        write_page(member_of(0));
        if (shape_.is_mutual) write_page(member_of(1));
      }
      save(random_.below(sessions));
      change_article();
      world_.pass(step);
      for (const NodeId node : readers_) check_reader(node);
      check_large_session();
      check_erases();
    }
  }

  void wrote(NodeId node, const Write& write) override {
    if (world_.region(node) != 0) return;
    writes_[write.stamp.origin].push_back(write);
    if (write.deleted && must_erases_overtake_) erases_.push_back(write);
  }
  void delivering(NodeId to, NodeId from, const gossip::Received* message, const Frame&) override {
    if (message == nullptr) return;
    for (const crdt::Incoming& record : records_of(*message)) unseen_erases_.erase(record.meta.version());
    if (world_.region(from) != 0 || world_.region(to) != 1) return;
    for (const crdt::Incoming& record : records_of(*message)) crossed_ += record.value.size();
    if (const auto* chunk = std::get_if<gossip::ReceivedChunk>(message)) crossed_ += chunk->bytes.size();
  }

  // -- Faults ----------------------------------------------------------------------------------------

  /// Returns the time that the whole line needs for the backlog of the fault.
  Us strike() {
    world_.happened("the fault begins");
    // Small pages are early changes themselves, and their backlog fills the line.
    must_erases_overtake_ = !are_pages_early();
    if (shape_.fault == SlowLink::Fault::cut || shape_.fault == SlowLink::Fault::deploy) return cut();
    if (shape_.fault == SlowLink::Fault::outage) return outage();
    if (shape_.fault == SlowLink::Fault::thin) {
      must_erases_overtake_ = false;
      thin_ = member_of(1);
      std::erase(readers_, thin_);
      world_.network().set_read_rate(*thin_, shape_.bytes_per_s / 20);
      return 0s;
    }
    if (shape_.fault == SlowLink::Fault::burst) {
      const NodeId writer = member_of(0);
      const std::size_t bytes = shape_.bytes_per_s * static_cast<std::size_t>(shape_.lasts / 1s);
      for (std::size_t i = 0; i < bytes / (shape_.page_bytes + record_bytes); ++i) write_page(writer);
      return shape_.lasts;
    }
    if (shape_.fault == SlowLink::Fault::dip) {
      world_.network().set_line_rate(0, 1, shape_.bytes_per_s / 5);
      use_for(shape_.lasts);
      world_.network().set_line_rate(0, 1, shape_.bytes_per_s);
      return shape_.lasts * (shape_.load_percent - 20) / 100;
    }
    world_.pause(member_of(1), world_.now() + shape_.lasts);
    use_for(shape_.lasts);
    return shape_.members == 1 ? shape_.lasts * shape_.load_percent / 100 : Us{0};
  }

  Us cut() {
    erases_.clear();
    const bool must_overtake = std::exchange(must_erases_overtake_, false);
    world_.cut_off(1);
    unsent_until_ = world_.now() + shape_.lasts + redial_time;
    use_for(shape_.lasts / 2);
    if (shape_.fault == SlowLink::Fault::deploy && !shape_.restarts_late) restart_writer();
    use_for(shape_.lasts / 2);
    world_.reconnect(1);
    world_.events().after(redial_time, [=, this] { must_erases_overtake_ = must_overtake; });
    if (shape_.restarts_late)
      world_.events().after(10ms * random_.between(1, 400) + 3ms, [this] { restart_writer(); });
    return shape_.lasts * shape_.load_percent / 100;
  }

  void restart_writer() {
    const Origin ended = world_.store(0).self();
    world_.crash(0);
    world_.start(0);
    if (!shape_.restarts_late || are_pages_early()) return;
    // No watermark covers the writes of the last moment, which anti-entropy brings after the backlog.
    world_.events().after(2 * redial_time + 4s, [=, this, covered = world_.now() - 500ms] {
      for (const Write& write : writes_[ended]) {
        if (write.deleted && write.made_at < covered && !is_behind_bulk(write))
          check_arrival(write, "of a writer that has ended has not arrived after 14 s");
      }
    });
  }

  /// Returns true if the proxy knows only the bulk value that has replaced the erase.
  bool is_behind_bulk(const Write& erase) {
    const auto held = world_.store(shape_.regions).peek(erase.hash);
    const bool is_unknown = unseen_erases_.contains(erase.version()) || overrun_erases_.contains(erase);
    return is_unknown && held && held->block &&
           held->block->value().size() > crdt::Lane::early_value_bytes_max;
  }

  Us outage() {
    must_erases_overtake_ = has_sessions_ = false;
    const std::vector<NodeId> stopped = std::exchange(readers_, {});
    for (const NodeId node : stopped) world_.crash(node);
    use_for(shape_.lasts);
    for (const NodeId node : stopped) world_.start(node);
    readers_ = stopped;
    erases_.clear();
    covered_.clear();
    return (shape_.lasts + 3s) * shape_.load_percent / 100;
  }

  /// The longest pause between two attempts to connect, during which a healed line has no link.
  static constexpr Us redial_time = 5s;

  // -- Promises --------------------------------------------------------------------------------------

  /// Returns the longest lag between the two regions.
  Ms lag() {
    Ms longest{};
    for (const NodeId node : world_.members_up()) {
      for (const NodeId writer : world_.members_up()) {
        if (world_.region(node) + world_.region(writer) != 1 || node == thin_ || writer == thin_) continue;
        const Hlc watermark = crdt::find_stamp(world_.engine(node).watermarks(), world_.store(writer).self());
        longest = std::max(longest, world_.true_wall() - watermark.ms());
      }
    }
    // A writer that has ended lags until its writes are as complete abroad as on its neighbour.
    for (const auto& [origin, writes] : writes_) {
      for (const NodeId node : shape_.restarts_late ? readers_ : std::vector<NodeId>{}) {
        const Hlc watermark = crdt::find_stamp(world_.engine(node).watermarks(), origin);
        if (watermark < crdt::find_stamp(world_.engine(shape_.regions).watermarks(), origin))
          longest = std::max(longest, world_.true_wall() - watermark.ms());
      }
    }
    return longest;
  }

  void check_recovery(Us backlog) {
    world_.happened("the fault ends");
    const Us allowed = 2 * backlog * 100 / (100 - shape_.load_percent) + 15s, began = world_.now();
    for (Us lagged_at = began; world_.now() - lagged_at < 8s;) {
      use_for(step);
      if (lag() >= lag_max) lagged_at = world_.now();
      if (lagged_at - began > allowed) {
        callers_.fail("Recovery", 1, std::format("the lag is {} ms after {} s", lag().count(), allowed / 1s));
      }
    }
    if (2 * crossed_ > 3 * written_)
      callers_.fail("Crossings", 1, std::format("{} bytes crossed for {}", crossed_, written_));
  }

  void check_detour() {
    erases_.clear();
    must_erases_overtake_ = false;
    for (NodeId writer = 0; writer < world_.size(); writer += shape_.regions) {
      for (const NodeId reader : readers_) {
        world_.network().cut(writer, reader);
        world_.network().cut(reader, writer);
      }
    }
    use_for(30s);
    must_erases_overtake_ = true;
    for (const Us end = world_.now() + shape_.lasts; world_.now() < end; use_for(step)) {
      if (lag() >= lag_max) callers_.fail("Detour", 1, std::format("the lag is {} ms", lag().count()));
    }
  }

  void check_erases() {
    for (; !erases_.empty() && world_.now() - erases_.front().made_at >= 4s; erases_.pop_front(), ++timed_)
      check_arrival(erases_.front(), "has not arrived after 4 s");
  }
  void check_arrival(const Write& erase, const std::string& complaint) {
    for (const NodeId node : readers_) {
      if (!world_.paused_since(node, erase.made_at) && world_.version_at(node, erase.hash) < erase.version())
        callers_.fail("Overtaking", node, "the erase of " + erase.key + ' ' + complaint);
    }
  }

  void check_reader(NodeId node) {
    for (unsigned i = 0; has_sessions_ && i < sessions; ++i) {
      const std::string key = "session" + std::to_string(i);
      if (!world_.look_up_entry(node, key)) callers_.fail("Sessions", node, key + " is missing");
    }
    for (const auto& [origin, writes] : writes_) {
      const Hlc watermark = crdt::find_stamp(world_.engine(node).watermarks(), origin);
      for (std::size_t& next = covered_[{node, origin}];
           next < writes.size() && writes[next].stamp.hlc <= watermark; ++next) {
        if (world_.version_at(node, writes[next].hash) < writes[next].version())
          callers_.fail("Delivery", node, "a watermark covers a missing write of " + writes[next].key);
      }
    }
  }

  /// A member that catches up with a neighbour pulls a large value, so one holder in the region suffices.
  void check_large_session() {
    const auto holds = [&](NodeId node) {
      return static_cast<bool>(world_.look_up_entry(node, large_session));
    };
    if (shape_.has_large_session && has_sessions_ && std::ranges::none_of(readers_, holds) &&
        !(thin_ && holds(*thin_)))
      callers_.fail("Sessions", 1, "the large session is missing");
  }

  void check_values() {
    for (const NodeId node : readers_) {
      world_.store(node).for_each([&](const crdt::Outgoing& held) {
        if (!held.block && !held.meta.deleted) callers_.fail("Delivery", node, "a stub never got its value");
      });
    }
  }

  const SlowLink shape_;
  Random random_{shape_.seed ^ 0x510};
  const Faults faults_ = draw_faults();
  World world_;
  Transcript transcript_;
  Callers callers_{world_, "of a slow link"};
  OverrunErases overrun_erases_{world_};
  std::vector<NodeId> readers_;
  std::map<Origin, std::vector<Write>> writes_;
  std::map<std::pair<NodeId, Origin>, std::size_t> covered_;  // Number of `writes_` that a watermark covers.
  std::deque<Write> erases_;                                  // The erases that are being timed.
  // Erases that were made without a link to the other region, and replaced before any neighbour had them.
  std::set<Version> unseen_erases_;
  Us unsent_until_{};  // The end of the time without a link.
  std::optional<NodeId> thin_;
  bool must_erases_overtake_ = true, has_sessions_ = true;
  std::size_t steps_ = 0, budget_ = 0, written_ = 0, crossed_ = 0;
  std::uint64_t timed_ = 0;
};

}  // namespace

SlowLink SlowLink::draw(std::uint64_t seed) {
  Random random{seed ^ 0x510e};
  SlowLink shape{.seed = seed};
  shape.fault = random.pick({Fault::burst, Fault::dip, Fault::freeze, Fault::cut, Fault::cut, Fault::deploy,
                             Fault::outage, Fault::thin, Fault::detour});
  shape.lasts = 1s * random.between(4, shape.fault == Fault::burst ? 12 : 30);
  shape.regions = shape.fault == Fault::detour ? 3 : random.pick({2U, 2U, 2U, 3U});
  shape.members = random.pick({1U, 2U, 3U, 3U});
  if (shape.fault == Fault::deploy || shape.fault == Fault::thin) shape.members = 3;
  shape.delay = random.pick({5ms, 40ms, 100ms});
  shape.page_bytes = random.pick({250U, 2'000U, 2'000U, 5'000U, 5'000U});
  shape.bytes_per_s = shape.page_bytes == 250 ? 100'000 : random.pick({200'000U, 400'000U});
  shape.load_percent = static_cast<unsigned>(random.between(30, 70));
  shape.is_mutual = random.chance(300) && shape.fault != Fault::outage && shape.fault != Fault::thin;
  shape.are_rings_short = random.chance(400);
  shape.are_pages_rows = random.chance(300);
  shape.restarts_late = shape.fault == Fault::deploy && random.chance(400);
  // On a detour, the two hops of one large value would themselves take most of the allowed lag.
  shape.has_large_session =
      shape.bytes_per_s == 400'000 && shape.fault != Fault::detour && random.chance(400);
  return shape;
}

CheckOutcome check_slow_link(const SlowLink& shape, std::ostream* out) {
  return SlowLinkCheck{shape, out}.run();
}

}  // namespace geolru::sim
