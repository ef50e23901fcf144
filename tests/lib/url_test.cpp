// A worker's URL, as people write it.
#include <geolru.h>
#include <geolru/config.hpp>

#include "lib/config/start_warnings.hpp"
#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace url_test {

using Catch::Matchers::ContainsSubstring;
using Names = std::vector<std::string>;

TEST_CASE("url: the hosts are the seeds, the path is the cluster, and the query has options", "[url]") {
  const std::string url =
      "geolru://eu-a,eu-b:7401,[fd00::3]/sh%6fp?region=eu+west%21&max_ttl=14d&verify_share=1%";
  const Names spellings{url,       " " + url + "\r\n", '"' + url + '"',
                        url + "&", url + "#name",      "GEOLRU" + url.substr(6)};
  const std::size_t spelling = GENERATE(range(std::size_t{0}, std::size_t{6}));
  const Options given{.capacity_bytes = 123, .region = "given"};
  const Options options = options_from_url(spellings.at(spelling), given);
  CHECK(options.seeds == Names{"eu-a:7400", "eu-b:7401", "[fd00::3]:7400"});
  CHECK(options.cluster == "shop");
  CHECK(options.region == "eu+west!");
  CHECK(options.max_ttl == 14 * 24h);
  CHECK(options.verify_share == 0.01);
  CHECK(options.capacity_bytes == 123);
  CHECK((options.follow && options.confirm_writes && options.log));
}

TEST_CASE("url: the query overrides what a URL implies, and its credentials replace others", "[url]") {
  const Options options =
      options_from_url("geolru://a/?follow=no&confirm_writes=0&secret_file=/run/app@1/secret",
                       {.cluster = "given", .secrets = {"a secret of enough bytes"}});
  CHECK_FALSE((options.follow || options.confirm_writes));
  CHECK(options.cluster == "given");
  CHECK(options.secret_file == "/run/app@1/secret");
  CHECK(options.secrets.empty());
}

TEST_CASE("url: a mistake is named, and a secret is never repeated", "[url]") {
  const auto [url, cause] = GENERATE(table<std::string, std::string>({
      {"redis://:hunter2@a", "must begin with geolru://"},
      {"geolru://:hunter2@a", "password or secret"},
      {"geolru://u:hunter2/?x@a/shop?ttl=1s", "password or secret"},
      {"geolru://a?secret=hunter2", "password or secret"},
      {"geolru://a?%73ecrets=hunter2", "password or secret"},
      {"geolru://a?ttl=1s?secret=hunter2", "password or secret"},
      {"geolru://a/shop&secret=hunter2", "write ? before"},
      {"geolru://a?hunter2", "name=value"},
      {"geolru://a?hunter2==", "name=value"},
      {"geolru://me:1?hunter2=x@a", "name=value"},
      {"geolru://me:1?ttl=hunter2@a", "not shown"},
      {"geolru://a?region=eu;ttl=1s", "write &"},
      {"geolru://a,b:http", "host 2"},
      {"geolru://a?regoin=eu", "\"regoin\" is not an option"},
      {"geolru://a?ttl=1s&ttl=2s", "\"ttl\" twice"},
      {"geolru://a/shop?cluster=shop", "\"cluster\" twice"},
      {"geolru://a?ttl=10", "ttl"},
  }));
  CHECK_THROWS_WITH(options_from_url(url), ContainsSubstring(cause) && !ContainsSubstring("hunter2"));
}

TEST_CASE("options: a password or secret in the wrong option is not repeated", "[url]") {
  const auto [name, value] = GENERATE(table<std::string, std::string>({
      {"seeds", "redis://:hunter2/x@localhost:1"},
      {"seeds", "me:hunter2,x@localhost:1"},
      {"seeds", "localhost:1,password=hunter2"},
      {"listen", "redis://localhost:1?password=hunter2"},
      {"advertise", ":hunter2@localhost:1"},
      {"secret_file", "hunter2"},
      {"secret_file", "/hunter2+0123456789abcdef="},
  }));
  Options options{.listen = "127.0.0.1:0"};
  set_option(options, name, value);
  CHECK_THROWS_WITH(Cache{options}, ContainsSubstring(name) && !ContainsSubstring("hunter2"));
}

TEST_CASE("url: C takes one, and an error changes nothing", "[url]") {
  const std::unique_ptr<geolru_options, void (*)(geolru_options*)> options{geolru_options_new(),
                                                                           geolru_options_free};
  CHECK(geolru_options_from_url(options.get(), "geolru://localhost?max_ttl=1s&ttl=2s&x=1") != GEOLRU_OK);
  CHECK(geolru_options_check(options.get()) == GEOLRU_OK);
  CHECK(geolru_options_from_url(options.get(), "geolru://localhost?max_ttl=1s&ttl=2s") == GEOLRU_OK);
  CHECK(geolru_options_check(options.get()) != GEOLRU_OK);
}

TEST_CASE("options: a seed needs no port, and an IPv4 address may have brackets", "[url]") {
  CHECK_NOTHROW(check_options({.seeds = {"localhost, 127.0.0.1", "[::1]"}}));
  CHECK_THROWS(check_options({.seeds = {"7400"}}));
  Cache cache{{.listen = "127.0.0.1:0", .advertise = "[127.0.0.1]:7400"}};
  CHECK(cache.members().front().address == "127.0.0.1:7400");
}

TEST_CASE("options: a reserve that lacks its unit gets a warning", "[url]") {
  CHECK_THAT(start_warnings({.reserve_bytes = 220}, 1 << 20, {}).at(0), ContainsSubstring("\"220MiB\""));
  CHECK(start_warnings({.reserve_bytes = 0}, 1 << 20, {}).empty());
}

}  // namespace url_test
}  // namespace geolru::test
