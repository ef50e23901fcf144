// fuzz/engine_fuzz.cpp – two to four engines under any interleaving of writes, loads, evictions, deliveries,
// cuts and clock moves: none serves an older version than it has served, and once all is healed each serves
// the newest write of a key or nothing. A served value has the bytes of its write. With hostile frames among
// them: none crashes or spins.
#include <algorithm>
#include <cstdio>
#include <cstdlib>

#include "fuzz/input.hpp"
#include "tests/gossip/helpers.hpp"

using namespace geolru::gossip;
using geolru::crdt::KeyHash;
using geolru::crdt::Version;

namespace {

constexpr std::size_t operations_max = 400;
constexpr unsigned keys = 8;

void insist(bool holds, const char* what) {
  if (holds) return;
  std::fprintf(stderr, "engine_fuzz: %s\n", what);
  std::abort();
}

class World {
 public:
  explicit World(Input& input) : input_{input} {
    const std::size_t count = 2 + input_.below(3);
    const std::uint8_t regions = input_.next();
    // One hostile frame ends all checks of consistency, so three inputs of four have none.
    has_strangers_ = regions >> 6 == 3;
    std::vector<const Wires::Node*> seeds;
    for (std::size_t i = 0; i < count; ++i) {
      Setup setup = joining(seeds, small_store());
      setup.engine.region = (regions >> i & 1) != 0 ? "far" : "near";
      region_.push_back(setup.engine.region);
      seeds.push_back(&wires_.add(setup));
    }
    served_.resize(count);
  }

  void run() {
    for (std::size_t i = 0; i < operations_max && !input_.empty(); ++i) {
      operate();
      look();
    }
    check();
    heal();
    settle();
    check();
  }

 private:
  Setup small_store() {
    Setup setup;
    const std::uint8_t shape = input_.next();
    setup.store.capacity_bytes = 64 << 10;
    setup.store.max_ttl = setup.store.retained_for = Ms{120'000};
    if ((shape & 1) != 0) setup.store.capacity_entries = 3;
    if ((shape & 2) != 0) setup.store.stub_slots = shape >> 6;
    if ((shape & 4) != 0) setup.store.stub_age_min = Ms{0};
    setup.store.shards = (shape & 8) != 0 ? 2 : 1;
    return setup;
  }

  Wires::Node& node() { return *wires_.nodes()[input_.below(wires_.nodes().size())]; }
  std::string key() { return "k" + std::to_string(input_.below(keys)); }
  Ms ttl() {
    constexpr std::array ttls{Ms{50}, Ms{5'000}, Ms{120'000}};
    return ttls[input_.below(ttls.size())];
  }

  void operate() {
    switch (input_.below(16)) {
      case 0:
      case 1:
      case 2:
        return set();
      case 3:
        return erase();
      case 4:
        return clear();
      case 5:
        return begin_load();
      case 6:
        return finish_load();
      case 7:
        return wires_.run(Ms{input_.next()});
      case 8:
        return wires_.run(Ms{20} * input_.next());
      case 9:
        return cut();
      case 10:
        return wires_.heal();
      case 11:
        return stall();
      case 12:
        return pour();
      case 13:
        return move_clock();
      case 14:
        return read();
      case 15:
        return has_strangers_ ? be_hostile() : read();
    }
  }

  void set() {
    Wires::Node& at = node();
    const std::string name = key();
    const Ms incarnation = ttl();
    const std::string value(1 + input_.next(), 'v');
    const auto stamp = wires_.set(at, name, value, incarnation);
    note(at.store->hash(name), {stamp.hlc, stamp.origin}, value);
  }
  void erase() {
    Wires::Node& at = node();
    const std::string name = key();
    const auto stamp = wires_.erase(at, name);
    note(at.store->hash(name), {stamp.hlc, stamp.origin});
  }
  void clear() {
    const auto stamp = wires_.clear(node());
    cleared_ = std::max(cleared_, Version{stamp.hlc, stamp.origin});
  }
  void begin_load() {
    Wires::Node& at = node();
    const std::string name = key();
    loads_.push_back({at.index, name, at.store->begin_load(name, wires_.wall(at))});
  }
  void finish_load() {
    if (loads_.empty()) return;
    UnderWay ended = std::move(loads_.front());
    loads_.erase(loads_.begin());
    Wires::Node& at = *wires_.nodes()[ended.node];
    const Hlc as_of = ended.load.as_of();
    const Ms incarnation = ttl();
    const auto written =
        at.store->finish_load(std::move(ended.load), ended.key, "loaded", incarnation, wires_.wall(at));
    if (!written) return;
    note(at.store->hash(ended.key), {as_of, written->stamp.origin}, "loaded");
    wires_.act(at, [](Engine& engine, Now now) { engine.wake(now); });
  }
  void cut() {
    const Wires::Node& a = node();
    const Wires::Node& b = node();
    if (input_.below(2) == 0) {
      wires_.cut(a, b);
    } else {
      wires_.snap(a, b);
    }
  }
  void stall() {
    const Wires::Node& a = node();
    const Wires::Node& b = node();
    wires_.stall(a, b, input_.below(2) == 0);
    wires_.latency = Ms{static_cast<Ms::rep>(1 + input_.below(100))};
  }
  /// More changes of one node at once than its rings hold.
  void pour() {
    Wires::Node& at = node();
    for (unsigned i = 0; i < 150; ++i) {
      const std::string name = "k" + std::to_string(i % keys);
      const auto written = at.store->set(name, "poured", Ms{120'000}, wires_.wall(at));
      note(at.store->hash(name), {written.stamp.hlc, written.stamp.origin}, "poured");
    }
    wires_.act(at, [](Engine& engine, Now now) { engine.wake(now); });
  }
  void move_clock() {
    Wires::Node& at = node();
    at.wall_offset = Ms{4} * (static_cast<int>(input_.next()) - 128);  // beyond the drift at the ends
  }
  void read() {
    Wires::Node& at = node();
    const std::string name = key();
    if (wires_.get(at, name) == "-") wires_.fetch(at, name);
    at.store->sweep(64, wires_.wall(at));
  }

  /// A stranger says something that a node said, with some bytes changed and a true checksum.
  void be_hostile() {
    Wires::Node& victim = *wires_.nodes()[0];
    if (stranger_ == nullptr || stranger_->hung_up) {
      if (++strangers_ > 8) return;
      stranger_ = &wires_.stranger(victim);
      Hello hello = hello_of(wires_, victim);
      hello.max_ttl = Ms{120'000};
      wires_.say(*stranger_, hello);
    }
    hostile_ = true;
    if (wires_.arrivals.empty()) return;
    const std::size_t back = std::min<std::size_t>(input_.next(), wires_.arrivals.size() - 1);
    const Frame frame = wires_.arrivals[wires_.arrivals.size() - 1 - back].frame;
    const auto said = payload_of(frame);
    std::vector<std::byte> payload{said.begin(), said.end()};
    for (std::size_t changes = input_.below(8); changes > 0; --changes) {
      const std::size_t at = input_.next() * std::size_t{256} + input_.next();
      payload[at % payload.size()] = std::byte{input_.next()};
    }
    wires_.say_bytes(*stranger_, payload);
  }

  void note(KeyHash hash, Version version, std::string_view value = "") {
    values_[{hash, version}] = value;
    Version& newest = newest_[hash];
    newest = std::max(newest, version);
  }

  /// A node whose clock was wrong and is right again has begun from nothing: what it wrote meanwhile is gone.
  void notice_beginnings(const Wires::Node& at) {
    const std::uint64_t times = at.stats().lives_from_nothing;
    if (std::exchange(begun_[at.index], times) == times) return;
    served_[at.index].clear();
    forgotten_ = true;
  }

  void note_held(const Wires::Node& at) {
    held_.clear();
    at.store->for_each([&](const geolru::crdt::Outgoing& slot) { held_.push_back(slot); });
  }

  /// No node goes back behind what it has served.
  void look() {
    for (const auto& at : wires_.nodes()) {
      notice_beginnings(*at);
      note_held(*at);
      for (const auto& slot : held_) {
        if (hostile_ || !at->store->serves(slot, wires_.wall(*at))) continue;
        insist(slot.block->value() == values_[{slot.meta.hash, slot.meta.version()}],
               "a value is served that its version never had");
        Version& last = served_[at->index][slot.meta.hash];
        insist(slot.meta.version() >= last, "an older version is served than was before");
        last = slot.meta.version();
      }
    }
  }

  void heal() {
    wires_.heal();
    wires_.latency = Ms{1};
    for (const auto& a : wires_.nodes()) {
      a->wall_offset = Ms{0};
      for (const auto& b : wires_.nodes()) wires_.stall(*a, *b, false);
    }
  }

  /// In seconds: they have to agree at some time, and to go on agreeing.
  void check() {
    for (const auto& node : wires_.nodes())
      insist(node->engine->check().empty(), "an invariant does not hold");
  }
  void settle() {
    constexpr int patience = 45, lasting = 3;
    for (int i = 0, agreed_for = 0; agreed_for < lasting; ++i) {
      wires_.run(Ms{1'000});
      look();
      const char* const why = hostile_ ? nullptr : disagreement();
      agreed_for = why == nullptr ? agreed_for + 1 : 0;
      insist(why == nullptr || i < patience, why);
    }
  }

  /// Why the nodes do not agree after all was healed, or null.
  [[nodiscard]] const char* disagreement() {
    std::map<KeyHash, Version> agreed;
    for (const auto& at : wires_.nodes()) {
      note_held(*at);
      for (const auto& slot : held_) {
        if (!at->store->serves(slot, wires_.wall(*at))) continue;
        const Version served = slot.meta.version();
        if (agreed.try_emplace(slot.meta.hash, served).first->second != served)
          return "after all was healed two nodes serve different versions";
        if (forgotten_) continue;
        if (served != newest_[slot.meta.hash]) return "after all was healed an overwritten version is served";
        if (served <= cleared_) return "after all was healed a cleared version is served";
      }
    }
    for (const auto& at : wires_.nodes()) {
      if (const char* const why = misstreams(*at)) return why;
    }
    return nullptr;
  }

  /// A node streams to all of its region, and to one member of each other region.
  [[nodiscard]] const char* misstreams(const Wires::Node& at) {
    std::map<std::string, unsigned> streamed_to;  // members of other regions, by region
    for (const auto& other : wires_.nodes()) {
      if (at.index == other->index) continue;
      const std::string& region = region_[other->index];
      if (region != region_[at.index]) {
        streamed_to[region] += streams_to(at, *other) ? 1 : 0;
      } else if (!streams(at, *other)) {
        return "after all was healed two nodes of a region do not stream";
      }
    }
    const bool is_one = std::ranges::all_of(streamed_to, [](const auto& to) { return to.second == 1; });
    return is_one ? nullptr : "after all was healed a node streams not to one member of another region";
  }

  struct UnderWay {
    std::size_t node;
    std::string key;
    geolru::crdt::Load load;
  };

  Input& input_;
  Wires wires_;
  std::vector<std::map<KeyHash, Version>> served_;  // by node
  std::map<std::size_t, std::uint64_t> begun_;      // from nothing, by node
  bool forgotten_ = false;
  std::vector<std::string> region_;  // by node
  std::map<KeyHash, Version> newest_;
  std::map<std::pair<KeyHash, Version>, std::string> values_;
  Version cleared_;
  std::vector<UnderWay> loads_;
  std::vector<geolru::crdt::Outgoing> held_;
  Wires::Stranger* stranger_ = nullptr;
  unsigned strangers_ = 0;
  bool has_strangers_ = false;
  bool hostile_ = false;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  Input input{{data, size}};
  World world{input};
  world.run();
  return 0;
}
