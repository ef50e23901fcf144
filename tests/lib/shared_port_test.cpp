// Options::share_port: several nodes with one `listen` address, as the workers of a pre-fork server have.
#include <geolru/cache.hpp>
#include <geolru/config.hpp>

#include <system_error>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace {

std::string address_of_node(const geolru::Cache& cache) {
  for (const geolru::Member& member : cache.members()) {
    if (member.self) return member.address;
  }
  return {};
}

}  // namespace

TEST_CASE("shared port: a second node joins through the port, and takes it over", "[lib]") {
  using namespace geolru;
  Cache first{{.listen = "127.0.0.1:0"}};
  const std::string shared = address_of_node(first);
  first.set("key", "value");
  CHECK_THROWS_AS(Cache{{.listen = shared}}, std::system_error);

  Cache second{{.listen = shared, .advertise = shared, .share_port = true}};
  CHECK(address_of_node(second) != shared);
  REQUIRE(test::eventually([&] { return test::holds(second, "key", "value"); }));

  first.close();
  Cache stranger{{.region = "far", .seeds = {shared}}};
  CHECK(test::eventually([&] { return test::holds(stranger, "key", "value"); }));
}

TEST_CASE("shared port: a new node that gets the port is ready only with its siblings' entries", "[lib]") {
  using namespace geolru;
  Cache first{{.listen = "127.0.0.1:0"}};
  const Options shared{
      .listen = address_of_node(first), .connect_timeout = std::chrono::minutes{1}, .share_port = true};
  Cache sibling{shared};
  REQUIRE(sibling.wait_ready(std::chrono::minutes{1}));
  sibling.set("key", "value");
  first.close();
  Cache replacement{shared};
  REQUIRE(replacement.wait_ready(std::chrono::minutes{1}));
  CHECK(test::holds(replacement, "key", "value"));
}

TEST_CASE("shared port: check_options refuses what the constructor would, and opens nothing", "[lib]") {
  using namespace geolru;
  const Cache holder{{.listen = "127.0.0.1:0"}};
  CHECK_NOTHROW(check_options({.listen = address_of_node(holder)}));
  CHECK_THROWS_AS(check_options({.listen = "no port"}), std::invalid_argument);
}
