// tests/lib/snapshot_test.cpp – warm restarts of a Cache: the directory, its file, and what can go wrong there.
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <system_error>

#include <geolru/cache.hpp>
#include <geolru/config.hpp>

#include "tests/lib/disk.hpp"
#include "tests/support/catch.hpp"

using namespace geolru;
using namespace geolru::test;
namespace fs = std::filesystem;

namespace {

std::string own_address_of(const Cache& cache) {
  const std::vector<Member> members = cache.members();
  return std::ranges::find_if(members, &Member::self)->address;
}

std::error_code error_of_opening(const Options& options) {
  try {
    const Cache cache{options};
  } catch (const std::system_error& error) {
    return error.code();
  }
  return {};
}

}  // namespace

TEST_CASE("snapshot_dir: only a member without seeds may serve the snapshot of a local cache", "[lib][net]") {
  const auto [has_seed, serves_unconfirmed] =
      GENERATE(table<bool, bool>({{false, true}, {true, true}, {false, false}}));
  Disk disk;
  disk.save_one_key();
  const Cache other{{.listen = "127.0.0.1:0"}};
  Options options = disk.options({.listen = "127.0.0.1:0", .serve_unconfirmed_snapshot = serves_unconfirmed});
  if (has_seed) options.seeds = {own_address_of(other)};
  Cache cache{options};
  REQUIRE(cache.wait_ready(30s));
  CHECK(holds(cache, "key", "value") == (serves_unconfirmed && !has_seed));
}

TEST_CASE("snapshot_dir: a local cache serves its entries at once, from a private directory", "[lib]") {
  Disk disk;
  std::string origin;
  {
    Cache cache{disk.options()};
    origin = cache.stats().origin;
    cache.set("key", "value", {.ttl = 1h});
    cache.set("brief", "value", {.ttl = 1ms});
    cache.set("erased", "value");
    cache.erase("erased");
    CHECK_FALSE(fs::exists(disk.file()));
  }
  CHECK(fs::status(disk.dir()).permissions() == fs::perms::owner_all);
  CHECK(fs::status(disk.file()).permissions() == (fs::perms::owner_read | fs::perms::owner_write));
  std::this_thread::sleep_for(5ms);
  Cache cache{disk.options()};
  CHECK(fs::is_empty(disk.dir()));
  CHECK(holds(cache, "key", "value"));
  CHECK(cache.ttl("key") < 1h);
  CHECK(cache.why("key").came == Why::Came::restored);
  CHECK(cache.stats().entries_restored == 1);
  CHECK(cache.stats().origin != origin);
  CHECK(disk.logs("restored 1 of "));
}

TEST_CASE("snapshot_dir: an existing directory is made private, unless it holds other files", "[lib]") {
  const bool is_shared = GENERATE(false, true);
  Disk disk;
  fs::create_directories(disk.dir());
  const fs::perms open = fs::perms::owner_all | fs::perms::group_read | fs::perms::group_exec;
  fs::permissions(disk.dir(), open);
  if (is_shared) std::ofstream{disk.dir() / "notes"} << "text";
  disk.save_one_key();
  CHECK(fs::status(disk.dir()).permissions() == (is_shared ? open : fs::perms::owner_all));
}

TEST_CASE("snapshot_dir: each kind of write after close deletes the snapshot", "[lib]") {
  const auto write = GENERATE(
      as<void (*)(Cache&)>{}, +[](Cache& c) { c.set("key", "new"); }, +[](Cache& c) { c.erase("key"); },
      +[](Cache& c) { c.clear(); }, +[](Cache& c) { c.erase_tag("tag"); },
      +[](Cache& c) { c.erase_many(std::vector<std::string_view>{"key"}); },
      +[](Cache& c) { c.update("key", [](auto) { return std::optional<std::string>{"new"}; }); });
  Disk disk;
  {
    Cache cache{disk.options()};
    cache.set("key", "value");
    cache.close();
    CHECK(holds(cache, "key", "value"));
    REQUIRE(fs::exists(disk.file()));
    write(cache);
    CHECK_FALSE(fs::exists(disk.file()));
  }
  CHECK(fs::is_empty(disk.dir()));
}

TEST_CASE("snapshot_dir: a load that began before close does not cost the snapshot", "[lib]") {
  Disk disk;
  Cache cache{disk.options()};
  const auto loaded = cache.get_or_load("key", [&](std::string_view) {
    cache.close();
    return std::optional<std::string>{"row"};
  });
  CHECK(loaded->view() == "row");
  CHECK(fs::exists(disk.file()));
}

TEST_CASE("snapshot_dir: an erase that races with close never comes back", "[lib]") {
  for (int round = 0; round < 20; ++round) {
    Disk disk;
    {
      Cache cache{disk.options()};
      for (int i = 0; i < 500; ++i) cache.set(std::to_string(i), "value");
      std::thread closing{[&] { cache.close(); }};
      std::this_thread::sleep_for(round * 200us);
      cache.erase("7");
      closing.join();
    }
    REQUIRE_FALSE(Cache{disk.options()}.contains("7"));
  }
}

TEST_CASE("snapshot_dir: a second cache is refused until the first has closed", "[lib]") {
  Disk disk;
  Cache first{disk.options()};
  first.set("key", "value");
  CHECK(error_of_opening(disk.options()) == std::errc::device_or_resource_busy);
  CHECK_THROWS_WITH(Cache{disk.options()}, Catch::Matchers::ContainsSubstring("in use by another cache"));
  first.close();
  CHECK(Cache{disk.options()}.contains("key"));
}

TEST_CASE("snapshot_dir: a start that fails leaves the snapshot alone", "[lib][net]") {
  Disk disk;
  Cache{disk.options({.listen = "127.0.0.1:0"})}.set("key", "value");
  const Cache other{{.listen = "127.0.0.1:0"}};
  CHECK(error_of_opening(disk.options({.listen = own_address_of(other)})) == std::errc::address_in_use);
  CHECK(Cache{disk.options({.listen = "127.0.0.1:0"})}.contains("key"));
}

TEST_CASE("snapshot_dir: bad settings are errors that name the option", "[lib]") {
  Disk disk;
  disk.save_one_key();
  Options options;
  options.snapshot_dir = disk.file();
  CHECK(error_of_opening(options) == std::errc::not_a_directory);
  options.snapshot_dir = std::string{"a\0b", 3};
  CHECK_THROWS_WITH(Cache{options}, Catch::Matchers::ContainsSubstring("snapshot_dir"));
  options = {};
  set_option(options, "snapshot_dir", "/var/lib/shop");
  set_option(options, "serve_unconfirmed_snapshot", "yes");
  set_option(options, "snapshot_max_age", "0s");
  CHECK(options.snapshot_dir == "/var/lib/shop");
  CHECK(options.serve_unconfirmed_snapshot);
  CHECK_THROWS_WITH(Cache{options}, Catch::Matchers::ContainsSubstring("snapshot_max_age"));
}

TEST_CASE("snapshot_dir: an unusable file is deleted, and the log says why", "[lib]") {
  Disk disk;
  disk.save_one_key();
  Options options = disk.options();
  const std::string why = GENERATE("truncated", "damaged", "later release", "too old", "another cluster");
  const auto overwrite = [&](std::streamoff at) {
    std::fstream{disk.file(), std::ios::in | std::ios::out | std::ios::binary}.seekp(at).put('#');
  };
  if (why == "truncated") fs::resize_file(disk.file(), fs::file_size(disk.file()) - 1);
  if (why == "damaged") overwrite(static_cast<std::streamoff>(fs::file_size(disk.file())) - 22);
  if (why == "later release") overwrite(8);
  if (why == "another cluster") options.cluster = "other";
  if (why == "too old") {
    options.snapshot_max_age = 1ms;
    std::this_thread::sleep_for(10ms);
  }
  {
    Cache cache{options};
    CHECK(disk.logs(why));
    CHECK_FALSE(cache.contains("key"));
    CHECK(cache.stats().entries_restored == 0);
    CHECK(fs::is_empty(disk.dir()));
    cache.set("next", "value");
  }
  options.snapshot_max_age = 1h;
  CHECK(Cache{options}.contains("next"));
}

TEST_CASE("snapshot_dir: what no cache wrote survives the start and the close", "[lib]") {
  Disk disk;
  fs::create_directories(disk.dir());
  const fs::path path = disk.dir() / GENERATE("snapshot", "snapshot.tmp");
  const std::string kind = GENERATE("text", "short", "directory", "link", "pipe");
  INFO(path << ", " << kind);
  if (kind == "text") std::ofstream{path} << "the state of another program";
  if (kind == "short") std::ofstream{path} << "G";
  if (kind == "directory") fs::create_directory(path);
  if (kind == "link") fs::create_symlink("nowhere", path);
  if (kind == "pipe") REQUIRE(::mkfifo(path.c_str(), 0600) == 0);
  struct stat before{}, after{};
  REQUIRE(::lstat(path.c_str(), &before) == 0);
  const fs::perms permissions = fs::status(disk.dir()).permissions();
  {
    Cache cache{disk.options()};
    CHECK(disk.logs("is left alone"));
    cache.set("key", "value");
  }
  REQUIRE(::lstat(path.c_str(), &after) == 0);
  CHECK((after.st_ino == before.st_ino && after.st_size == before.st_size));
  CHECK(std::distance(fs::directory_iterator{disk.dir()}, {}) == 1);
  CHECK(fs::status(disk.dir()).permissions() == permissions);
}

TEST_CASE("snapshot_dir: a file that appears while the cache runs is not overwritten", "[lib]") {
  Disk disk;
  Cache cache{disk.options()};
  std::ofstream{disk.file()} << "theirs";
  cache.close();
  CHECK(fs::file_size(disk.file()) == 6);
}

TEST_CASE("snapshot_dir: what a killed close has left is deleted", "[lib]") {
  Disk disk;
  fs::create_directories(disk.dir());
  std::ofstream{disk.dir() / "snapshot.tmp"}
      << GENERATE(std::string{}, std::string(100, '\0'), "GEOLRUSN and more");
  disk.save_one_key();
  CHECK(Cache{disk.options()}.contains("key"));
}

TEST_CASE("snapshot_dir: a directory that cannot be written is reported at the start", "[lib]") {
  Disk disk;
  Options options = disk.options();
  fs::create_directories(disk.dir());
  fs::permissions(disk.dir(), fs::perms::owner_read | fs::perms::owner_exec);
  if (::geteuid() == 0) options.snapshot_dir = "/proc/self/fdinfo";  // Permissions do not stop root.
  const Cache cache{options};
  CHECK(disk.logs("cannot be written"));
}

TEST_CASE("snapshot_dir: a disk without room is logged, also by the next start, and leaves no data",
          "[lib]") {
  Disk disk;
  rlimit before{};
  REQUIRE(::getrlimit(RLIMIT_FSIZE, &before) == 0);
  const rlimit low{.rlim_cur = 50'000, .rlim_max = before.rlim_max};
  // `close` drops its log lines if the log's thread is held up for a second. The test then tries again.
  const bool is_logged = eventually([&] {
    Cache cache{disk.options()};
    cache.set("key", std::string(100'000, 'v'));
    REQUIRE(::setrlimit(RLIMIT_FSIZE, &low) == 0);
    cache.close();
    REQUIRE(::setrlimit(RLIMIT_FSIZE, &before) == 0);
    return disk.has_logged("cannot save the snapshot");
  });
  CHECK(is_logged);
  CHECK_FALSE(fs::exists(disk.file()));
  CHECK(fs::is_empty(disk.dir() / "snapshot.tmp"));
  const Cache next{disk.options()};
  CHECK(disk.logs("the last save failed or was interrupted"));
  CHECK(fs::is_empty(disk.dir()));
}

TEST_CASE("snapshot_dir: a node serves its snapshot only after a peer has confirmed it", "[lib][net]") {
  Disk disk_a, disk_b;
  Options a_options = disk_a.options({.listen = "127.0.0.1:0"});
  Options b_options = disk_b.options({.listen = "127.0.0.1:0"});
  {
    Cache a{a_options};
    b_options.seeds = {own_address_of(a)};
    Cache b{b_options};
    a.set("kept", "value");
    REQUIRE(b.wait_applied(a.set("erased", "value"), 20s));
    REQUIRE(eventually([&] { return a.stats().members == 2; }));
    a.close();
    b.erase("erased");
  }
  Cache a{a_options};
  CHECK(a.stats().entries_restored == 2);
  CHECK_FALSE(a.get("kept"));
  CHECK_FALSE(a.contains("kept"));
  CHECK(a.why("kept").state == Why::State::doubtful);
  CHECK(a.health().problems.at(0).code == "snapshot_unconfirmed");
  CHECK_FALSE(a.health().warm);
  CHECK(eventually([&] { return a.health().warm; }));  // The missing member does not keep it out of service.
  CHECK_FALSE(a.get("kept"));
  a.set("new", "value");
  CHECK(holds(a, "new", "value"));

  b_options.seeds = {own_address_of(a)};
  Cache b{b_options};
  CHECK(eventually([&] { return holds(a, "kept", "value") && holds(b, "kept", "value"); }));
  CHECK_FALSE(a.get("erased"));
}
