// The guarantee for keys in use, near its limits: a full region takes in new values while its members are replaced.
#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip::keys_in_use_test {

constexpr std::size_t capacity = 8 << 20;

/// Pages are written once and never read. Rows are the keys in use.
struct Load {
  std::size_t members = 3, copies = 2, shards = 8;
  std::size_t page_bytes = 300'000, row_bytes = 2'000;
  bool has_tiny_pages = false;  ///< Twenty of them follow each large one.
  bool is_written_abroad = false;
  std::size_t follower_bytes = 0;  ///< With 0, the oldest member reads the rows.
  int rounds_drained = 0;          ///< How long a member runs on after its drain.
  unsigned seed = 0;               ///< Decides which members own which keys.
};

class Region {
 public:
  explicit Region(Load load) : load_{load} {
    abroad_ = &wires_.add(setup("abroad"));
    while (members_.size() < load.members) join();
    if (load.follower_bytes != 0) {
      Setup following = setup("home");
      following.engine.follows = true;
      following.store.capacity_bytes = load.follower_bytes;
      follower_ = &wires_.add(following, Wires::Listens::no);
    }
    wires_.run(3s);
    run(15);
    for (; rows_ < room() / 4 / (load.row_bytes * 9 / 8 + 64); ++rows_) {
      wires_.set(*members_[0], row(rows_), std::string(load.row_bytes, 'r'));
      if (rows_ % 8 == 0) wires_.run(1ms);
    }
    wires_.run(round_time);
  }

  /// Replaces three members in turn, after ever longer absences. Returns the rows that no member held when they
  /// were read.
  std::set<std::string> lost_in_replacements() {
    run(20);
    for (const int rounds_absent : {1, 4, 7}) {
      remove_oldest();
      run(rounds_absent);
      join();
      run(12);
    }
    return lost_;
  }

  /// Replaces the members in turn, each as soon as the one before is warm. Returns like `lost_in_replacements`.
  std::set<std::string> lost_in_rolling_restarts(int restarts) {
    run(20);
    for (int i = 0; i < restarts; ++i) {
      remove_oldest();
      join();
      const Wires::Node& fresh = *members_.back();
      for (int left = 10 * steps_per_round; !fresh.engine->health(wires_.now(fresh)).warm; step())
        REQUIRE(left-- != 0);
    }
    run(4);
    return lost_;
  }

  /// Adds a member, and returns the bands in which it offers pages that have long been cold.
  std::set<unsigned> bands_offered_by_joiner() {
    run(20);
    std::set<crdt::KeyHash> cold;
    for (std::size_t i = 0; i < pages_; ++i) cold.insert(abroad_->store->hash("page" + std::to_string(i)));
    run(6);
    join();
    wires_.run(round_time);
    std::set<unsigned> bands;
    for (const Wires::Arrival& arrival : wires_.arrivals) {
      if (arrival.from != members_.back()->index) continue;
      const auto message =
          decode(payload_of(arrival.frame), {.hash_seed = crdt::cluster_seed(std::to_string(load_.seed))});
      const auto* const offer = std::get_if<ReceivedHandover>(&std::get<Received>(message));
      if (offer == nullptr) continue;
      for (const crdt::Incoming& record : offer->records) {
        if (cold.contains(record.meta.hash)) bands.insert(offer->band);
      }
    }
    return bands;
  }

 private:
  static constexpr Ms round_time{600};
  static constexpr int steps_per_round = 12;

  static std::string row(std::size_t number) { return "row:" + std::to_string(number); }
  /// Returns the region's capacity for distinct values while one member is absent.
  [[nodiscard]] std::size_t room() const { return (load_.members - 1) * capacity / load_.copies; }
  [[nodiscard]] std::size_t page_bytes() const {
    return load_.has_tiny_pages && pages_ % 21 != 0 ? 100 : load_.page_bytes;
  }
  [[nodiscard]] Setup setup(const std::string& region) const {
    Setup made = joining({members_.begin(), members_.end()});
    if (abroad_ != nullptr) made.engine.seeds.push_back(abroad_->address());
    made.engine.cluster = std::to_string(load_.seed);
    made.engine.region = region;
    made.engine.copies = load_.copies;
    made.engine.serves_followers = made.engine.saves_store = true;
    made.store.capacity_bytes = made.store.reserve_bytes = capacity;
    made.store.shards = load_.shards;
    return made;
  }

  void join() {
    Setup made = setup("home");
    made.engine.identity = (members_.size() + gone_.size()) % load_.members + 1;
    members_.push_back(&wires_.add(made));
    for (const Wires::Node* node : gone_) wires_.cut(*members_.back(), *node);
  }
  void remove_oldest() {
    Wires::Node& old = *members_.front();
    wires_.act(old, [](Engine& engine, Now at) { as_member(engine).drain(at); });
    REQUIRE(wires_.run_until([&] { return old.engine->is_drained(); }));
    members_.erase(members_.begin());
    run(load_.rounds_drained);
    wires_.act(old, [](Engine& engine, Now at) { engine.leave(at); });
    run(1);
    for (const auto& node : wires_.nodes()) wires_.cut(old, *node);
    gone_.push_back(&old);
  }
  /// In each round, every row is read once, and new pages take an eleventh of the room.
  void run(int rounds) {
    for (int i = 0; i < rounds * steps_per_round; ++i) step();
  }
  void step() {
    for (due_ += room() / 11 / steps_per_round; due_ >= page_bytes(); due_ -= page_bytes(), ++pages_) {
      Wires::Node& writer = load_.is_written_abroad ? *abroad_ : *members_[pages_ % members_.size()];
      wires_.set(writer, "page" + std::to_string(pages_), std::string(page_bytes(), 'p'));
    }
    for (std::size_t i = steps_++ % steps_per_round; i < rows_; i += steps_per_round) read(row(i));
    wires_.run(round_time / steps_per_round);
    wires_.arrivals.clear();
    // A row that was on its way to a new owner has arrived by now.
    for (const std::string& key : std::exchange(missing_, {})) {
      if (!is_held(key)) lost_.insert(key);
    }
    for (const Wires::Node* member : members_) member->store->sweep(1'000, wires_.wall(*member));
  }
  [[nodiscard]] bool is_held(const std::string& key) const {
    return std::ranges::any_of(members_, [&](const Wires::Node* node) {
      return node->store->ttl(key, wires_.wall(*node)).has_value();
    });
  }
  void read(const std::string& key) {
    if (!is_held(key)) missing_.insert(key);
    Wires::Node& reader = follower_ != nullptr ? *follower_ : *members_.front();
    if (!reader.store->get(key, wires_.wall(reader)))
      wires_.fetch(reader, key, {.id = FetchId{++reader.claims}});
  }

  const Load load_;
  Wires wires_;
  std::vector<Wires::Node*> members_, gone_;
  Wires::Node *abroad_ = nullptr, *follower_ = nullptr;
  std::set<std::string> missing_, lost_;
  std::size_t rows_ = 0, pages_ = 0, due_ = 0, steps_ = 0;
};

TEST_CASE("keys in use: they outlast a hand-over of large values") {
  Region region{{.page_bytes = 500'000, .is_written_abroad = true, .follower_bytes = capacity, .seed = 2}};
  CHECK(region.lost_in_replacements().empty());
}

TEST_CASE("keys in use: they outlast rolling restarts without a pause") {
  Region region{{.follower_bytes = capacity, .seed = 1}};
  CHECK(region.lost_in_rolling_restarts(12).empty());
}

TEST_CASE("keys in use: they outlast rolling restarts with only one copy") {
  Region region{{.copies = 1, .seed = 1}};
  CHECK(region.lost_in_rolling_restarts(12).empty());
}

TEST_CASE("keys in use: they outlast rolling restarts among values of their own size") {
  Region region{{.page_bytes = 30'000, .row_bytes = 30'000, .follower_bytes = capacity, .seed = 1}};
  CHECK(region.lost_in_rolling_restarts(12).empty());
}

TEST_CASE("keys in use: a new member does not offer its first copy as recently used") {
  Region region{{.seed = 1}};
  CHECK(region.bands_offered_by_joiner() == std::set{crdt::UseOrder::bands - 1});
}

TEST_CASE("keys in use: they stay if a follower is too small to hold them") {
  Region region{{.page_bytes = 300'000,
                 .row_bytes = 30'000,
                 .is_written_abroad = true,
                 .follower_bytes = 1 << 20,
                 .seed = 2}};
  CHECK(region.lost_in_replacements().empty());
}

TEST_CASE("keys in use: they stay if a hand-over leaves no cold entry") {
  Region region{{.copies = 1,
                 .shards = 32,
                 .page_bytes = 500'000,
                 .row_bytes = 30'000,
                 .follower_bytes = 1 << 20,
                 .seed = 1}};
  CHECK(region.lost_in_replacements().empty());
}

TEST_CASE("keys in use: the last member keeps those that it reads itself") {
  Region region{{.members = 2, .copies = 1, .seed = 1}};
  CHECK(region.lost_in_replacements().empty());
}

TEST_CASE("keys in use: large ones stay") {
  Region region{
      {.members = 2, .copies = 1, .shards = 1, .row_bytes = 280'000, .follower_bytes = 1 << 20, .seed = 1}};
  CHECK(region.lost_in_replacements().empty());
}

TEST_CASE("keys in use: a drained member still reports its follower's hits") {
  Region region{{.members = 2,
                 .copies = 1,
                 .page_bytes = 8'000,
                 .row_bytes = 30'000,
                 .follower_bytes = capacity,
                 .rounds_drained = 12,
                 .seed = 1}};
  CHECK(region.lost_in_replacements().empty());
}

}  // namespace geolru::gossip::keys_in_use_test
