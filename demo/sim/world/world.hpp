// demo/sim/world/world.hpp – a cluster in one process and in virtual time: the very calls, Engine and Store that
// run in production, with clocks that lie and a network that fails. Serialised.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "demo/sim/world/process.hpp"

namespace geolru::sim {

using crdt::Hlc;
using crdt::KeyHash;
using crdt::Ms;
using crdt::Origin;
using crdt::Stamp;
using crdt::Version;
using crdt::WallMs;

/// An address that leads to any node that can be dialled and is up, at random.
inline constexpr const char* balancer_address = "10.255.0.1:7400";

/// Options that each simulated process is started with.
struct NodeSpec {
  std::string name, region, address;
  std::string advertise = {};  ///< A name of `address`, told to peers in its place; empty: none.
  bool dialable = true;
  std::vector<std::string> seeds;
  crdt::StoreOptions store;
  std::uint64_t identity = 0;    ///< See gossip::EngineOptions::identity.
  bool saves_snapshots = false;  ///< The node saves a snapshot when it leaves, and starts from it.
  bool serves_followers = false, follows = false;
  std::string preferred_member = {};
  std::string zone = {};
  std::vector<std::string> fallback_regions = {};
};

/// Store options that hold so many entries and so many stubs, whatever they weigh.
[[nodiscard]] crdt::StoreOptions tiny_store(std::size_t entries, std::size_t stubs);

/// A system's wall clock: virtual time since the simulated epoch, wrong by `skew`, and by more as time
/// passes.
struct WallClock {
  Us skew{0};
  int drift_ppm = 0;
  Us set_at{0};  ///< When skew and drift were set.

  [[nodiscard]] Us error(Us now) const { return skew + Us{(now - set_at).count() * drift_ppm / 1'000'000}; }
};

/// One write as it was made.
struct Write {
  std::string key;  ///< Empty for a clear.
  KeyHash hash{};
  Stamp stamp;
  Hlc as_of;
  Ms ttl{};
  bool deleted = false;
  std::uint64_t id = 0;  ///< Unique in a world, and readable from the value.
  Us made_at{};
  std::optional<Us> load_began;  ///< Of a load.
  NodeId made_by = 0;
  std::string attributes = {};
  WallMs fresh_until_max = WallMs::max();  ///< With attributes: the end of the TTL that the writer asked for.

  [[nodiscard]] Version version() const { return {as_of, stamp.origin}; }
  [[nodiscard]] bool is_clear() const { return hash == crdt::clear_hash; }
};

/// A load that a user has begun on some node.
enum class LoadId : std::uint64_t {};

/// Sees what happens, in the order it happens. May look at the world and must not change it.
class Watcher {
 public:
  virtual ~Watcher() = default;
  virtual void wrote(NodeId, const Write&) {}
  virtual void read(NodeId, const std::string& /*key*/, const std::optional<std::string>& /*value*/) {}
  /// Called for every output of an engine, before it is carried out.
  virtual void decided(NodeId, const gossip::Output&) {}
  virtual void sending(NodeId /*from*/, NodeId /*to*/, const Frame&) {}
  /// Returns whether the watcher needs every message decoded, rather than only those that carry records.
  [[nodiscard]] virtual bool reads_all() const { return false; }
  /// Returns whether the watcher also sees the followers and their links, rather than only the members.
  [[nodiscard]] virtual bool sees_followers() const { return false; }
  /// Before the engine gets it; null: the codec rejects it, or no watcher cares.
  virtual void delivering(NodeId /*to*/, NodeId /*from*/, const gossip::Received*, const Frame&) {}
  /// Some bytes of a message that is not whole yet.
  virtual void heard(NodeId /*to*/, NodeId /*from*/) {}
  /// A node has taken an input and its outputs are carried out.
  virtual void stepped(NodeId) {}
  /// A member has made a stub of a follower's repeated set, and is still in that step. Every watcher is told.
  virtual void stubbed(const crdt::Meta&) {}
  virtual void saved(NodeId, const gossip::SavedState&) {
  }  ///< The node has saved a snapshot, and stops next.
  virtual void crashing(NodeId) {}        ///< Its store is still there.
  virtual void clock_changing(NodeId) {}  ///< It still shows what it showed.
  virtual void wall_set(NodeId) {}        ///< Its wall time begins anew at the system's clock.
  virtual void started(NodeId) {}
  virtual void lost_slot(NodeId) {}      ///< Its store has lost a slot, as by a bug, and has told nobody.
  virtual void lost_snapshot(NodeId) {}  ///< Its disk was replaced while it was down.
  virtual void claims(NodeId, KeyHash, gossip::ClaimId) {}  ///< The node asks for the lease on loading a key.
  virtual void ends_claim(NodeId, KeyHash, gossip::ClaimId, const gossip::LoadResult&) {}
  virtual void delegates(NodeId, gossip::CallId, const gossip::ForwardedCall&) {
  }  ///< The follower's engine gets it next.
  virtual void happened(const std::string& /*what*/) {}  ///< A fault, for people.
};

struct WorldOptions {
  std::uint64_t seed = 0;
  std::vector<std::string> regions;
  NetworkOptions network;
  Ms gossip_interval{1'000};
  Us wake_lateness{0};         ///< Timers and wake-ups come up to this late.
  unsigned resolve_fails = 0;  ///< Per mille.
  Us sweep_every{100'000};     ///< As the owner of a store does.
  bool fetches = true;         ///< A value that was evicted is asked of others when it is missed.
  std::size_t copies = 0;      ///< Members of a region that keep a key for the others; 0: all keep every key.
  gossip::RestartOptions restart = {};              ///< For the nodes that save snapshots.
  gossip::Reach reach = gossip::Reach::everywhere;  ///< Of every get, fetch and load.
  std::size_t watermarks_max = gossip::EngineOptions{}.watermarks_max;
};

class World : private Hosts {
 public:
  explicit World(WorldOptions options);
  ~World() override;

  /// Adds a node, down as yet. Followers must be added after all members.
  NodeId add(NodeSpec spec);
  void watch(Watcher& watcher);

  // -- Time ------------------------------------------------------------------------------------------
  [[nodiscard]] Us now() const { return events_.now(); }
  [[nodiscard]] EventQueue& events() { return events_; }
  [[nodiscard]] Network& network() { return network_; }
  /// Runs all that is due within `time`.
  void pass(Us time) { events_.run_until(now() + time); }
  /// Runs `action` after `delay`, unless the node's present process has stopped by then.
  void while_up(NodeId node, Us delay, EventQueue::Action action);
  /// Lets time pass in `step`s until `holds` returns true. Returns false if that takes longer than `timeout`.
  bool await(Us timeout, Us step, const std::function<bool()>& holds);
  [[nodiscard]] WallMs true_wall() const { return wall_at(Us{0}); }
  /// The node's own wall time, which follows its system's clock. While it is down: that clock.
  [[nodiscard]] WallMs wall(NodeId node) const;
  /// Returns how far the node's wall time is ahead of the true time.
  [[nodiscard]] Ms wall_error(NodeId node) const { return wall(node) - true_wall(); }
  [[nodiscard]] WallMs system_wall(NodeId node) const { return wall_at(clock_error(node)); }
  /// Of the system's clock.
  [[nodiscard]] Us clock_error(NodeId node) const;
  [[nodiscard]] gossip::Now now_at(NodeId node) const;
  /// Returns how long the node's steady clock has stood still since the node started.
  [[nodiscard]] Us frozen_for(NodeId node) const {
    return nodes_[node]->frozen + nodes_[node]->frozen_last(now());
  }

  // -- Faults ----------------------------------------------------------------------------------------
  /// Starts a node with a new origin. Its store is empty, unless it has a snapshot.
  void start(NodeId node);
  /// Gives the node other options from its next start on. Its region, address and role must stay.
  void deploy(NodeId node, NodeSpec spec) { nodes_[node]->next_spec = std::move(spec); }
  [[nodiscard]] bool awaits_deploy(NodeId node) const { return nodes_[node]->next_spec.has_value(); }
  void crash(NodeId node, bool peers_learn = true);
  /// Makes the node give up its share of the keys. It goes on running.
  void begin_drain(NodeId node);
  /// Leaves politely, then stops within a second.
  void leave(NodeId node);
  void lose_slot(NodeId node, KeyHash hash) {
    store(node).lose(hash);
    for (Watcher* watcher : watchers_) watcher->lost_slot(node);
  }
  /// Leaves the node no room for its next snapshot.
  void fill_disk(NodeId node) { nodes_[node]->disk.is_full = true; }
  /// Gives a node that is down an empty disk.
  void lose_disk(NodeId node);
  /// Gives a node that is down a backup of its disk, which was taken just after an earlier run had ended. A backup
  /// has no snapshot.
  void restore_backup(NodeId node, std::uint64_t choice);
  /// Nothing reaches the node, and it does nothing, until then.
  void pause(NodeId node, Us until);
  /// Ends all pauses.
  void resume_all();
  /// The system's clock, which the node's wall time follows as it sees fit.
  void set_clock(NodeId node, Us skew, int drift_ppm);
  /// The same, and the node's wall time with it, as if the node had begun so.
  void set_wall(NodeId node, Us skew, int drift_ppm);
  /// Like pause(), but the machine's clocks stand still as well, as in a suspended virtual machine.
  /// Afterwards the system clock is behind, until set_clock() corrects it.
  void freeze(NodeId node, Us until);
  /// Cuts the ways from a region to all others, and with `both_ways` also the ways back.
  void cut_off(std::size_t which, bool both_ways = true);
  void reconnect(std::size_t which);
  void happened(const std::string& what);
  /// Drops `per_mille` of the messages that carry records, but delivers the heartbeats after them. No real
  /// network does that; it tests that the checker notices.
  void lose_records(unsigned per_mille) { records_lost_ = per_mille; }

  // -- What users do ---------------------------------------------------------------------------------
  /// The value carries the write's id and is padded to `bytes`. `text` replaces it, for scenarios.
  Stamp set(NodeId node, const std::string& key, Ms ttl, std::size_t bytes = 0, const std::string& text = {});
  void erase(NodeId node, const std::string& key);
  void clear(NodeId node);
  [[nodiscard]] LoadId begin_load(NodeId node, const std::string& key);
  /// False if it was not stored. The value is as that of set().
  bool finish_load(NodeId node, LoadId load, Ms ttl, std::size_t bytes = 0, const std::string& text = {});
  /// Like set(), with attributes.
  void set_entry(NodeId node, const std::string& key, Ms ttl, std::size_t bytes,
                 const crdt::EntryOptions& entry);
  void erase_tag(NodeId node, const std::string& tag);
  void give_up_load(NodeId node, LoadId load) { nodes_[node]->loads.erase(load); }
  /// Looks here, and has the value fetched in the background where it is missed.
  std::optional<std::string> get(NodeId node, const std::string& key);
  /// Looks here, and asks nobody.
  std::optional<std::string> look_up(NodeId node, const std::string& key);
  crdt::BlockRef look_up_entry(NodeId node, const std::string& key);
  /// Makes the node's other calls. Only while it is up.
  [[nodiscard]] Process& process(NodeId node) { return *nodes_[node]->process; }
  bool is_source_down = false;  ///< While this is set, the loaders of all processes throw.
  /// Gives a node's engine any other input, and carries out the outputs.
  void act(NodeId node, const std::function<void(gossip::Engine&, gossip::Now)>& input);
  [[nodiscard]] static std::string value(std::uint64_t id, std::size_t bytes, const std::string& text);
  /// Returns the id for a write that a loader or a follower is about to make.
  [[nodiscard]] std::uint64_t next_write_id() { return ++last_write_; }
  /// Tells the watchers of a write that a member's engine or library has made.
  void report_write(const Write& write);
  /// The write that a value was made by, or 0.
  [[nodiscard]] static std::uint64_t write_id(const std::string& value);

  // -- Looking ---------------------------------------------------------------------------------------
  /// Returns the number of members. The followers have the ids from size() up to size_with_followers().
  [[nodiscard]] std::size_t size() const { return members_; }
  [[nodiscard]] std::size_t size_with_followers() const { return nodes_.size(); }
  [[nodiscard]] bool follows(NodeId node) const { return node >= members_; }
  [[nodiscard]] bool up(NodeId node) const { return nodes_[node]->engine != nullptr; }
  /// Returns the members that are up, in ascending order.
  [[nodiscard]] const std::vector<NodeId>& members_up() const { return members_up_; }
  [[nodiscard]] bool awake(NodeId node) const { return up(node) && !paused(node); }
  [[nodiscard]] bool in_service(NodeId node) const { return awake(node) && !leaving(node); }
  [[nodiscard]] bool leaving(NodeId node) const { return nodes_[node]->leaving; }
  [[nodiscard]] bool has_snapshot(NodeId node) const { return !nodes_[node]->disk.snapshot.empty(); }
  /// Returns what the node's file "members" says, unless it has none.
  [[nodiscard]] std::optional<gossip::RememberedCluster> remembered(NodeId node) const;
  /// Returns true if the node's latest run has closed without room for a snapshot.
  [[nodiscard]] bool has_failed_to_save(NodeId node) const { return nodes_[node]->disk.has_failed; }
  [[nodiscard]] bool was_restored(NodeId node) const { return nodes_[node]->was_restored; }
  [[nodiscard]] bool paused(NodeId node) const { return nodes_[node]->paused_until > now(); }
  /// Whether it has been paused at any moment after `since`.
  [[nodiscard]] bool paused_since(NodeId node, Us since) const { return nodes_[node]->paused_until > since; }
  [[nodiscard]] const NodeSpec& spec(NodeId node) const { return nodes_[node]->spec; }
  [[nodiscard]] const std::string& name(NodeId node) const { return nodes_[node]->spec.name; }
  [[nodiscard]] std::size_t region(NodeId node) const { return nodes_[node]->region; }
  [[nodiscard]] Ms snapshot_max_age() const { return options_.restart.max_age; }
  [[nodiscard]] std::uint64_t seed() const { return options_.seed; }
  [[nodiscard]] const std::vector<std::string>& regions() const { return options_.regions; }
  /// The delay between two regions, without jitter.
  [[nodiscard]] Us one_way(std::size_t from, std::size_t to) const {
    return options_.network.one_way[from][to];
  }
  [[nodiscard]] std::uint32_t incarnations(NodeId node) const { return nodes_[node]->incarnation; }
  /// Only while it is up.
  [[nodiscard]] crdt::Store& store(NodeId node) { return process(node).store; }
  [[nodiscard]] gossip::Engine& engine(NodeId node) { return *nodes_[node]->engine; }
  [[nodiscard]] gossip::NodeStatus status(NodeId node) { return engine(node).status(now_at(node)); }
  /// These return what a member's engine answers, and nothing for a follower.
  [[nodiscard]] std::vector<gossip::LinkView> links(NodeId node);
  [[nodiscard]] std::vector<Origin> owners(NodeId node);
  [[nodiscard]] bool decides(NodeId node, KeyHash hash);
  [[nodiscard]] bool holds_all_received(NodeId node);
  /// Returns the version of the node's record of a key, or the least version if the node has none.
  [[nodiscard]] Version version_at(NodeId node, KeyHash hash) {
    const auto held = store(node).peek(hash);
    return held ? held->meta.version() : Version{};
  }
  /// Returns true if the follower is a guest elsewhere, so that it can only be trying this member.
  [[nodiscard]] bool is_trial(NodeId follower, NodeId member) {
    const std::string_view host = up(follower) ? status(follower).host_region : std::string_view{};
    return !host.empty() && host != spec(member).region;
  }
  /// During Watcher::delivering(): returns true if a follower gets the message on its second link.
  [[nodiscard]] bool is_on_second_link() const { return is_on_second_link_; }
  /// Returns the running member that writes under this origin.
  [[nodiscard]] std::optional<NodeId> member_of(Origin origin);
  /// Returns the highest GC horizon of any running member.
  [[nodiscard]] Hlc highest_gc_horizon();
  [[nodiscard]] KeyHash hash(const std::string& key) const { return crdt::hash_key(key, hash_seed_); }
  [[nodiscard]] std::uint64_t writes() const { return last_write_; }
  /// Of all engines that ever ran here.
  [[nodiscard]] gossip::EngineStats total_stats() const;
  [[nodiscard]] StoreCounters total_store_stats() const;
  [[nodiscard]] Counters total_load_counts() const;

 private:
  friend class Process;
  struct UnderWay {
    crdt::Load load;
    std::string key;
    Us began;
  };
  /// The files in a node's `snapshot_dir`. An empty one does not exist.
  struct Disk {
    std::string snapshot, members;
    Us members_due{0};
    std::vector<std::string> backups;  // The file "members" at each start.
    bool is_full = false, has_failed = false;
  };
  struct Node {
    NodeSpec spec;
    std::optional<NodeSpec> next_spec;
    std::size_t region = 0;
    std::uint32_t incarnation = 0;
    bool leaving = false;
    Disk disk;
    bool was_restored = false;
    std::unique_ptr<Process> process;
    std::map<LoadId, UnderWay> loads;  // of the store
    std::unique_ptr<gossip::Engine> engine;
    WallClock clock;
    std::unique_ptr<gossip::DisciplinedWallClock> wall_time;
    Us frozen{0};                        // how long its steady clock stood still before the last time,
    Us frozen_from{0}, frozen_until{0};  // and that one

    /// How long the last time has lasted by now.
    [[nodiscard]] Us frozen_last(Us now) const {
      return std::max(std::min(now, frozen_until) - frozen_from, Us{0});
    }
    Us paused_until{0};
    Us wake_at{Us::max()};  // of the earliest wake-up that is scheduled
  };

  [[nodiscard]] std::optional<std::uint32_t> incarnation(NodeId node) const override;
  [[nodiscard]] Us ready_at(NodeId node) const override {
    return std::max(now(), nodes_[node]->paused_until);
  }
  [[nodiscard]] std::optional<NodeId> find(const Address& address) override;
  [[nodiscard]] LinkId accept(NodeId node, NodeId from) override;
  void drain(NodeId node) override;
  void connected(NodeId node, LinkId link) override;
  void disconnected(NodeId node, LinkId link, const std::string& reason) override;
  void heard(NodeId node, LinkId link) override;
  void receive(NodeId node, NodeId from, LinkId link, const Frame& frame) override;
  void release_held(NodeId node, LinkId link, std::span<const std::byte> payload);
  void sent(NodeId node, LinkId link, std::size_t bytes) override;

  /// Returns the watchers of a node, or of a link between two nodes.
  [[nodiscard]] const std::vector<Watcher*>& watchers_of(NodeId node, NodeId peer = 0) const {
    return follows(node) || follows(peer) ? follower_watchers_ : watchers_;
  }
  [[nodiscard]] WallMs wall_at(Us error) const;
  [[nodiscard]] gossip::SteadyMs steady(NodeId node) const;
  void check_clock(NodeId node);
  void begin_wall(NodeId node);
  void carry_out(NodeId node, gossip::Output& output);
  void resolve(NodeId node, const std::string& seed);
  void send(NodeId node, const gossip::Send& send);
  void schedule_wake(NodeId node, Us when);
  void wake(NodeId node);
  void keep_up(NodeId node);
  void note_write(NodeId node, Write write, const crdt::Written& written);
  void note_erase(NodeId node, const std::string& key, KeyHash erased, const crdt::Written& written);
  void update_members_file(NodeId node);
  void save_snapshot(NodeId node, std::string_view cluster);
  void read_disk(NodeId node, gossip::EngineOptions& options);
  void restore_snapshot(NodeId node, const std::string& snapshot, gossip::EngineOptions& options);

  WorldOptions options_;
  std::uint64_t hash_seed_;
  Random random_;
  EventQueue events_;
  Network network_;
  std::vector<std::unique_ptr<Node>> nodes_;
  std::size_t members_ = 0;
  std::vector<NodeId> members_up_;
  std::vector<Watcher*> watchers_, follower_watchers_;
  std::uint64_t last_write_ = 0;
  std::uint64_t last_load_ = 0;
  std::uint64_t last_process_ = 0;
  unsigned records_lost_ = 0;  // per mille
  bool is_on_second_link_ = false;
  gossip::EngineStats retired_;
  StoreCounters retired_stores_;
  Counters retired_loads_;
};

}  // namespace geolru::sim
