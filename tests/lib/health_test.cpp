// tests/lib/health_test.cpp – readiness, reading one's own write elsewhere, and the last writes of a cache that closes.
#include <geolru/test_cluster.hpp>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

using namespace geolru;
using namespace geolru::test;

namespace {

std::string seed_of(const Cache& cache) {
  const std::vector<Member> members = cache.members();
  return std::ranges::find_if(members, &Member::self)->address;
}

bool has_problem(const Cache& cache, std::string_view code) {
  return std::ranges::count(cache.health().problems, code, &Problem::code) == 1;
}

}  // namespace

TEST_CASE("health: a local cache is ready, and has applied only its own writes", "[lib]") {
  Cache cache, other;
  CHECK(cache.wait_ready(0ms));
  CHECK(cache.health().ready);
  CHECK(cache.health().caught_up);
  CHECK(cache.health().problems.empty());
  CHECK(cache.wait_applied(cache.set("key", "v"), 0ms));
  CHECK(cache.wait_applied({}, 0ms));
  CHECK_FALSE(cache.wait_applied(other.set("key", "v"), 1h));
}

TEST_CASE("health: a node that is ready has the cluster's values", "[lib][net]") {
  Cache seed{{.listen = "127.0.0.1:0"}};
  for (int i = 0; i < 2'000; ++i) seed.set(std::to_string(i), std::string(1'000, 'v'));
  Cache node{{.seeds = {seed_of(seed)}, .connect_timeout = 60s}};
  REQUIRE(node.wait_ready(60s));
  CHECK(node.stats().entries == 2'000);
  CHECK(std::ranges::all_of(node.members(), &Member::lag_known));
}

TEST_CASE("health: a wrong secret is a refusal", "[lib][net]") {
  const Cache seed{{.listen = "127.0.0.1:0", .secrets = {std::string(32, 'a')}}};
  Cache node{{.seeds = {seed_of(seed)}, .connect_timeout = 60s, .secrets = {std::string(32, 'b')}}};
  CHECK(eventually([&] { return has_problem(node, "refused"); }));
  CHECK_FALSE(node.wait_ready(10ms));
}

TEST_CASE("health: a seed that has stopped is not blamed on an earlier wrong secret", "[lib][net]") {
  Cache seed{{.listen = "127.0.0.1:0", .secrets = {std::string(32, 'a')}}};
  Cache node{{.seeds = {seed_of(seed)}, .secrets = {std::string(32, 'b')}}};
  REQUIRE(eventually([&] { return has_problem(node, "refused"); }));
  seed.close();
  CHECK(eventually([&] { return !has_problem(node, "refused"); }));
  CHECK(has_problem(node, "seed_unreachable"));
}

TEST_CASE("health: a stranger with a wrong secret does not explain an unreachable seed", "[lib][net]") {
  Cache node{{.listen = "127.0.0.1:0", .seeds = {"127.0.0.1:1"}, .secrets = {std::string(32, 'a')}}};
  Cache stranger{{.seeds = {seed_of(node)}, .secrets = {std::string(32, 'b')}}};
  REQUIRE(eventually(
      [&] { return node.stats().tls_wrong_secret != 0 && has_problem(node, "seed_unreachable"); }));
  CHECK_FALSE(has_problem(node, "refused"));
}

TEST_CASE("wait_applied: a token from another region lets a node read that write", "[lib][net]") {
  TestCluster cluster{{"east", "west"}};
  Cache &east = cluster["east"], &west = cluster["west"];
  WriteToken token;
  for (int i = 0; i < 50; ++i) {
    token = WriteToken::from_string(east.set("key", std::to_string(i)).to_string()).value();
    REQUIRE(west.wait_applied(token, 20s));
    CHECK(holds(west, "key", std::to_string(i)));
  }
  west.close();
  CHECK(west.wait_applied(token, 0ms));
  CHECK_FALSE(west.wait_applied(east.set("key", "later"), 1h));
}

TEST_CASE("close: the erase of a short job arrives, or is counted as unsent", "[lib][net]") {
  Cache service{{.listen = "127.0.0.1:0", .secrets = {std::string(32, 'a')}}};
  std::uint64_t delivered = 0;
  for (int i = 0; i < 5; ++i) {
    service.set("key", "old");
    Cache job{{.seeds = {seed_of(service)}, .secrets = {std::string(32, 'a')}}};
    std::this_thread::sleep_for(2ms);  // The erase must be stamped after the set.
    job.erase("key");
    job.close();
    if (job.stats().writes_unsent_at_close != 0) continue;  // A busy machine may miss the second.
    CHECK_FALSE(service.contains("key"));
    ++delivered;
  }
  CHECK(delivered > 0);
  Cache refused{{.seeds = {seed_of(service)}, .secrets = {std::string(32, 'b')}}};
  refused.erase("key");
  refused.close();
  CHECK(refused.stats().writes_unsent_at_close == 1);
}
