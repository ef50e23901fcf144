// tests/compat/0.7/additions.cpp – uses the members and calls that version 0.7 added.
// The structs are initialised by position, so a new member compiles and passes only if it comes last.
#include <geolru/cache.hpp>
#include <geolru/config.hpp>
#include <geolru/standard.hpp>
#include <geolru/testing.hpp>

#include <filesystem>
#include <iomanip>
#include <sstream>
#include <stdexcept>

#include "../expect.hpp"

using namespace geolru;
using namespace std::chrono_literals;

namespace {

using Texts = std::vector<std::string>;

void structs() {
  const Options o{1,      2,     3ms,           4ms,  nullptr, "",        "",    "",    "",      "",
                  {},     5ms,   6ms,           7ms,  {},      8ms,       {},    {},    {},      {},
                  9,      10ms,  "file",        11ms, 12ms,    13ms,      0.5,   true,  nullptr, "snapshots",
                  14ms,   false, Reach::region, true, false,   15ms,      0.25,  false, false,   16,
                  "zone", 17,    18ms,          {},   {},      {"lock:"}, {"us"}};
  EXPECT(o.fallback_regions == Texts{"us"} && Options{}.fallback_regions.empty());

  const OptionSources sources{"url", false, [](Options& options) { options.zone = "a"; }};
  EXPECT(sources.url == "url" && !sources.reads_environment && sources.arguments);
  EXPECT(!OptionSources{}.url && OptionSources{}.reads_environment);
  const UrlNames names{"cluster", "fragment"};
  EXPECT(names.cluster == "cluster" && names.fragment == "fragment");
}

void values() {
  Cache cache;
  const std::string bytes{"a\0b", 3};
  cache.set("key", bytes);
  const Value value = cache.get("key").value();
  EXPECT(value.str() == bytes);
  std::ostringstream printed;
  printed << std::setw(4) << value;
  EXPECT(printed.str() == " " + bytes);
}

void urls() {
  const UrlNames names = names_in_url("geolru://127.0.0.1/my%2Dshop?region=eu#web%20pages").value();
  EXPECT(names.cluster == "my-shop" && names.fragment == "web pages");
  const UrlNames none = names_in_url("GEOLRU://127.0.0.1").value();
  EXPECT(none.cluster.empty() && none.fragment.empty());
  EXPECT(!names_in_url("pages") && !names_in_url("redis://127.0.0.1/0"));
  EXPECT(options_from_url("geolru://127.0.0.1/shop?fallback_regions=us,ap").fallback_regions ==
         Texts{"us", "ap"});
}

void merged_options() {
  setenv("GEOLRU_REGION", "variable", 1);
  setenv("GEOLRU_ZONE", "variable", 1);
  setenv("GEOLRU_LISTEN", "127.0.0.1:0", 1);
  setenv("GEOLRU_FALLBACK_REGIONS", "us,ap", 1);
  const auto name_region = [](Options& options) { options.region = "argument"; };
  const char* const url = "geolru://127.0.0.1/shop?region=url&zone=url";

  const Options without_url = merge_options({.arguments = name_region}, {.ttl = 7s});
  EXPECT(without_url.region == "variable" && without_url.listen == "127.0.0.1:0" && without_url.ttl == 7s);
  const Options with_url = merge_options({.url = url, .arguments = name_region});
  EXPECT(with_url.region == "argument" && with_url.zone == "url" && with_url.follow);
  EXPECT(with_url.fallback_regions == Texts{"us", "ap"} && with_url.listen.empty());
  const Options isolated = merge_options({.reads_environment = false, .arguments = name_region});
  EXPECT(isolated.region == "argument" && isolated.fallback_regions.empty());
  EXPECT(
      throws<std::invalid_argument>([] { return merge_options({.url = "geolru://127.0.0.1?unknown=1"}); }));
}

/// The erase of the reserved tag is the server's FLUSHDB in database 0.
void flush() {
  Cache cache;
  cache.set("page", "value");
  cache.set("session", "value", {.tags = {"geolru:db2"}});
  cache.erase_tag("geolru:db0");
  EXPECT(!cache.contains("page") && cache.contains("session"));
}

/// A snapshot that is older than the default `snapshot_max_age` yields only its kept keys.
void long_stop(const std::filesystem::path& folder) {
  const auto clock = std::make_shared<ManualClock>();
  const Options options{.ttl = 10h, .clock = clock, .snapshot_dir = folder, .kept_keys = {"session:"}};
  Cache before{options};
  before.set("page", "value");
  before.set("session:1", "value");
  before.close();
  clock->advance(1h);
  Cache after{options};
  EXPECT(!after.contains("page") && after.contains("session:1"));
}

/// A follower at a site without members uses its fallback region.
void fallback_region() {
  Cache member{{.region = "us", .listen = "127.0.0.1:0", .serve_followers = true}};
  member.set("key", "value", 10min);
  Options options{.region = "edge", .seeds = {member.members().front().address}, .follow = true};
  set_option(options, "fallback_regions", "edge,us");
  set_option(options, "fetch_timeout", "30s");
  Cache guest{options};
  EXPECT(guest.wait_ready(30s) && guest.health().member == member.members().front().name);
  EXPECT(guest.fetch_checked("key", 30s).value.value().str() == "value");
  guest.set("written", "value");
  EXPECT(eventually([&] { return member.contains("written"); }));
}

}  // namespace

int main(int, char** arguments) {
  structs();
  values();
  urls();
  merged_options();
  flush();
  long_stop(std::filesystem::path{arguments[0]}.replace_filename("snapshots"));
  fallback_region();
}
