// TestCluster: what a cut holds back, what `settle` awaits, and what keeps clusters apart.
#include <geolru/test_cluster.hpp>

#include <atomic>
#include <future>

#include <geolru/testing.hpp>
#include <geolru/typed.hpp>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace {

std::string address_in(TestCluster& cluster, std::string_view region) {
  return "127.0.0.1:" + std::to_string(Inspector::loop(cluster[region]).port());
}

TEST_CASE("test cluster: the increments of a partition add up, as text and as typed integers",
          "[lib][net][cluster]") {
  TestCluster cluster{{"eu", "us"}};
  cluster.cut("eu");
  for (const char* const region : {"eu", "us"}) {
    REQUIRE(cluster[region].increment("text", 2));
    REQUIRE(TypedCache<std::int64_t>{cluster[region], "wide:"}.increment("k", -3));
    TypedCache<std::uint16_t> narrow{cluster[region], "narrow:"};
    REQUIRE((narrow.add("k", 0) && narrow.increment("k", 30'000)));
  }
  cluster.heal();
  cluster.settle();
  for (const char* const region : {"eu", "us"}) {
    CHECK(cluster[region].get("text")->view() == "4");
    CHECK(TypedCache<std::int64_t>{cluster[region], "wide:"}.get("k") == -6);
    CHECK(TypedCache<std::uint16_t>{cluster[region], "narrow:"}.get("k") == 60'000);
  }
}

TEST_CASE("test cluster: it starts linked and ready, and leaves no writes of its own",
          "[lib][net][cluster]") {
  const std::vector<std::string> all{"a", "b", "c", "d", "e"};
  const std::vector<std::string> regions{all.begin(), all.begin() + GENERATE(1, 2, 5)};
  TestCluster cluster{regions, {.region = "replaced", .name = "replaced"}};
  for (const std::string& region : regions) {
    CHECK(cluster[region].health().ready);
    CHECK(cluster[region].stats().members_linked == regions.size() - 1);
    for (const Member& member : cluster[region].members()) {
      CHECK(member.self == (member.region == region));
      CHECK(member.name == member.region);
      CHECK(member.address.starts_with("127.0.0.1:"));
    }
  }
  cluster.cut("a");
  cluster.heal();
  for (const std::string& region : regions) {
    const Stats stats = cluster[region].stats();
    CHECK(stats.entries + stats.stubs + stats.records_in + stats.records_out + stats.misses == 0);
  }
}

TEST_CASE("test cluster: a cut stops later writes in both directions, and only those of its region",
          "[lib][net][cluster]") {
  // The first region accepts its links, the last one dials them, and the second does both.
  const auto [apart, one, other] = GENERATE(table<std::string, std::string, std::string>(
      {{"eu", "us", "asia"}, {"us", "eu", "asia"}, {"asia", "eu", "us"}}));
  Options options;
  if (GENERATE(false, true)) options.secrets = {std::string(32, 's')};
  TestCluster cluster{{"eu", "us", "asia"}, options};
  cluster[apart].set("before", "1");
  cluster[one].set("price", "3");

  cluster.cut(apart);
  const WriteToken inside = cluster[apart].set("inside", "2");
  const WriteToken erased = cluster[one].erase("price");
  cluster.settle();
  CHECK(holds(cluster[other], "before", "1"));
  CHECK_FALSE(cluster[other].contains("price"));
  CHECK_FALSE(cluster[apart].wait_applied(erased, 20ms));
  CHECK_FALSE(cluster[one].wait_applied(inside, 20ms));
  CHECK(holds(cluster[apart], "price", "3"));
  CHECK_FALSE(cluster[other].contains("inside"));
  CHECK(cluster[apart].add("lock", "here"));
  CHECK(cluster[one].add("lock", "there"));

  cluster.heal();
  CHECK_FALSE(cluster[apart].contains("price"));
  CHECK(holds(cluster[one], "inside", "2"));
  CHECK(holds(cluster[other], "inside", "2"));
  CHECK(holds(cluster[apart], "lock", cluster[other].get("lock").value().view()));
}

TEST_CASE("test cluster: two regions that are cut do not reach each other", "[lib][net][cluster]") {
  TestCluster cluster{{"eu", "us", "asia"}};
  cluster.cut("eu");
  cluster.cut("us");
  cluster.cut("us");
  CHECK_FALSE(cluster["us"].wait_applied(cluster["eu"].set("k", "v"), 50ms));
  cluster.heal();
  CHECK(holds(cluster["us"], "k", "v"));
}

TEST_CASE("test cluster: a logout just after the cut beats a save on the other side", "[lib][net][cluster]") {
  TestCluster cluster{{"eu", "us"}, {.session_keys = {"session:"}}};
  for (int i = 0; i < 10; ++i) {
    const std::string key = "session:" + std::to_string(i);
    cluster["eu"].set(key, "logged in");
    cluster.cut("eu");
    cluster["us"].erase(key);
    cluster["eu"].set(key, "saved");
    cluster.heal();
    CHECK_FALSE(cluster["us"].contains(key));
  }
}

TEST_CASE("test cluster: settle and heal wait for large values", "[lib][net][cluster]") {
  TestCluster cluster{{"eu", "us", "asia"}};
  const std::string large(4 << 20, 'x');
  cluster.cut("asia");
  for (const char* key : {"a", "b"}) cluster["eu"].set(key, large);
  cluster.settle();
  CHECK(cluster["us"].stats().entries == 2);
  cluster.heal();
  CHECK(cluster["asia"].stats().entries == 2);
  CHECK(holds(cluster["asia"], "b", large));
}

TEST_CASE("test cluster: settle returns while another thread keeps writing", "[lib][net][cluster]") {
  TestCluster cluster{{"eu", "us"}};
  const std::jthread writer{[&](const std::stop_token& stop) {
    for (; !stop.stop_requested(); std::this_thread::sleep_for(100us)) cluster["eu"].set("busy", "v");
  }};
  cluster.cut("eu");
  cluster["eu"].set("k", "v");
  cluster.heal();
  CHECK(holds(cluster["us"], "k", "v"));
}

TEST_CASE("test cluster: a closed cache is left out", "[lib][net][cluster]") {
  TestCluster cluster{{"eu", "us", "asia"}};
  cluster["eu"].close();
  cluster.cut("us");
  cluster["us"].set("k", "v");
  cluster.heal();
  CHECK(holds(cluster["asia"], "k", "v"));
  cluster.close();
  cluster.heal();
  CHECK_FALSE(cluster["us"].wait(cluster["us"].set("k", "later"), 1, 1h));
}

TEST_CASE("test cluster: its end during a cut neither delivers writes nor warns of them",
          "[lib][net][cluster]") {
  std::atomic<int> warnings{0};
  const auto log = [&](LogLevel, std::string_view text) { warnings += text.starts_with("closing with"); };
  TestCluster cluster{{"eu", "us"}, {.log = log}};
  cluster.cut("eu");
  cluster["eu"].set("k", "v");
  cluster.close();
  CHECK_FALSE(cluster["us"].contains("k"));
  CHECK(warnings == 0);
}

TEST_CASE("test cluster: parallel clusters stay apart, and refuse a node with the template's cluster name",
          "[lib][net][cluster]") {
  const auto count_entries = [](const std::string& key) {
    TestCluster cluster{{"eu", "us"}};
    cluster.cut("eu");
    cluster["eu"].set(key, "v");
    cluster.heal();
    return cluster["us"].stats().entries;
  };
  std::vector<std::future<std::size_t>> counts;
  for (const char* key : {"a", "b", "c", "d"})
    counts.push_back(std::async(std::launch::async, count_entries, key));
  for (auto& count : counts) CHECK(count.get() == 1);

  TestCluster cluster{{"eu"}, {.cluster = "shop"}};
  const Cache stranger{{.cluster = "shop", .seeds = {address_in(cluster, "eu")}, .log = [](auto, auto) {}}};
  REQUIRE(
      eventually([&] { return stranger.stats().refused_handshakes + stranger.stats().links_opened != 0; }));
  CHECK(stranger.stats().links_opened == 0);
}

TEST_CASE("test cluster: bad regions, and options of a real cluster, are refused by name", "[lib][cluster]") {
  const auto complaint = [](const std::vector<std::string>& regions, const Options& options) -> std::string {
    try {
      TestCluster{regions, options}.cut("mars");
    } catch (const std::invalid_argument& error) {
      return error.what();
    }
    return {};
  };
  const std::pair<std::string, const char*> cases[] = {
      {complaint({}, {}), "at least one region"},
      {complaint({"eu", ""}, {}), "an empty name"},
      {complaint({"eu", "us", "eu"}, {}), "\"eu\" twice"},
      {complaint({"eu", "u\ns"}, {}), "Options::region has a control character"},
      {complaint({"eu", "us"}, {}), "no region \"mars\"; its regions are \"eu\", \"us\""},
      {complaint({"eu"}, {.listen = "127.0.0.1:0"}), "Options::listen is set, but a TestCluster"},
      {complaint({"eu"}, {.advertise = "127.0.0.1:1"}), "Options::advertise is set, but a TestCluster"},
      {complaint({"eu"}, {.seeds = {"127.0.0.1:1"}}), "Options::seeds is set, but a TestCluster"},
      {complaint({"eu"}, {.follow = true}), "Options::follow is set, but a TestCluster"},
      {complaint({"eu"}, {.snapshot_dir = "unused"}), "Options::snapshot_dir is set, but a TestCluster"},
      {complaint({"eu"}, {.clock = std::make_shared<ManualClock>()}), "TestCluster must follow real time"}};
  for (const auto& [text, part] : cases) {
    INFO(text);
    CHECK(text.find(part) != std::string::npos);
  }
}

TEST_CASE("test cluster: settle throws without progress, and a heal restores links that have timed out",
          "[lib][net][cluster][slow]") {
  TestCluster cluster{{"eu", "us", "asia"}};
  // The cluster does not know of this partition, so it waits for longer than the links last.
  Inspector::loop(cluster["eu"]).hold({address_in(cluster, "us"), address_in(cluster, "asia")});
  for (const char* region : {"us", "asia"})
    Inspector::loop(cluster[region]).hold({address_in(cluster, "eu")});
  cluster["eu"].set("k", "v");
  CHECK_THROWS_WITH(cluster.settle(),
                    "geolru: the TestCluster does not settle: \"us\" still lacks writes of \"eu\", "
                    "and has received none for 15 s; the log of the caches may say why");
  CHECK(eventually([&] { return cluster["eu"].stats().members_linked == 0; }));
  CHECK_FALSE(cluster["asia"].contains("k"));
  cluster.heal();
  CHECK(cluster["eu"].stats().members_linked == 2);
  CHECK(holds(cluster["us"], "k", "v"));
  CHECK(holds(cluster["asia"], "k", "v"));
}

}  // namespace
}  // namespace geolru::test
