// tests/lib/members_disk_test.cpp – how a Cache keeps its file "members", also on a disk that fails.
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <fstream>

#include "gossip/member_engine.hpp"
#include "gossip/snapshot/members.hpp"
#include "tests/lib/disk.hpp"

namespace {

enum class Syncs { work, fail, hang };
std::atomic<Syncs> syncs{Syncs::work};
std::atomic<int> syncs_hanging{0};

}  // namespace

/// Only the file "members" is synced in this way.
extern "C" int fdatasync(int file) {
  ++syncs_hanging;
  while (syncs == Syncs::hang) ::usleep(1'000);
  --syncs_hanging;
  if (syncs == Syncs::work) return static_cast<int>(::syscall(SYS_fdatasync, file));
  errno = EIO;
  return -1;
}

namespace geolru::test {
namespace {

namespace fs = std::filesystem;

struct MemberDisk : Disk {
  ~MemberDisk() { syncs = Syncs::work; }

  [[nodiscard]] Options member() { return options({.listen = "127.0.0.1:0"}); }
  [[nodiscard]] std::string bytes() const {
    std::ifstream in{dir() / "members", std::ios::binary};
    return {std::istreambuf_iterator<char>{in}, {}};
  }
  /// Returns true once the file is sound and `is_wanted`.
  bool says(const std::function<bool(const gossip::RememberedCluster&)>& is_wanted) const {
    return eventually([&] {
      try {
        return is_wanted(gossip::snapshot::read_members(bytes()));
      } catch (const gossip::snapshot::UnusableFileError&) {
        return false;
      }
    });
  }
  bool has_run() const { return gossip::snapshot::read_members(bytes()).run.has_value(); }
};

TEST_CASE_METHOD(MemberDisk, "members file: it is private, follows the cluster, and keeps an identity",
                 "[lib][net]") {
  std::uint64_t identity = 0;
  {
    Cache cache{member()};
    const Cache far{
        Options{.region = "far", .seeds = {"127.0.0.1:" + std::to_string(Inspector::loop(cache).port())}}};
    REQUIRE(says([&](const gossip::RememberedCluster& file) {
      identity = file.identity;
      return file.regions.contains("far") && file.run && !file.run->last_write;
    }));
    CHECK(fs::status(dir() / "members").permissions() == (fs::perms::owner_read | fs::perms::owner_write));
    CHECK(logs("members file: there is none yet"));
  }
  fs::remove(file());
  Options impatient = member();
  impatient.connect_timeout = 100ms;
  const Cache cache{impatient};
  CHECK(logs("members file: it was written "));
  CHECK(says([&](const gossip::RememberedCluster& file) { return file.run && file.identity == identity; }));
}

TEST_CASE_METHOD(MemberDisk, "members file: only a run whose save has failed stays in it", "[lib][net]") {
  const std::string end = GENERATE("saves", "forgoes", "fails", "fails and writes", "saves and writes");
  CAPTURE(end);
  {
    Cache cache{member()};
    cache.set("key", "value");
    if (end == "forgoes") cache.forgo_snapshot();
    if (end.starts_with("fails")) std::ofstream{file()} << "in the way";
    cache.close();
    CHECK(has_run() == end.starts_with("fails"));
    if (end.ends_with("writes")) cache.erase("key");
  }
  REQUIRE(has_run() == (end == "fails"));
  if (end == "fails") CHECK_FALSE(gossip::snapshot::read_members(bytes()).run->last_write.value().is_zero());
}

TEST_CASE_METHOD(MemberDisk, "members file: its run is void if the directory has changed since",
                 "[lib][net]") {
  {
    Cache cache{member()};
    std::ofstream{file()} << "in the way";
  }
  fs::remove(file());
  const bool has_run_since = GENERATE(false, true);
  fs::last_write_time(dir(), fs::last_write_time(dir() / "members") + (has_run_since ? 3s : 1s));
  Options patient = member();
  patient.connect_timeout = 10min;  // Until then, the member describes its last run.
  Cache cache{patient};
  Inspector::loop(cache).with_member([&](gossip::MemberEngine& engine, gossip::Now now) {
    CHECK(engine.remember(now, false).run.value_or(gossip::RememberedCluster::Run{}).last_write.has_value() !=
          has_run_since);
  });
  if (has_run_since) CHECK(logs("the directory has changed since"));
}

TEST_CASE_METHOD(MemberDisk, "members file: a foreign one is left alone, and a damaged one replaced",
                 "[lib][net]") {
  const std::string kind = GENERATE("text", "link", "directory", "damaged", "zeros");
  CAPTURE(kind);
  fs::create_directories(dir());
  const std::string content = kind == "damaged" ? "GEOLRUMF\1"
                              : kind == "zeros" ? std::string(99, '\0')
                                                : "Ada\n";
  if (kind == "link") fs::create_symlink("target", dir() / "members");
  if (kind == "directory") fs::create_directory(dir() / "members");
  std::ofstream{dir() / "members"} << content;
  Cache{member()}.set("key", "value");
  CHECK(fs::exists(file()));
  if (kind == "damaged" || kind == "zeros") {
    CHECK(has_logged("members file: ignored, because it is"));
    CHECK_FALSE(has_run());
  } else {
    CHECK(has_logged("is left alone"));
    CHECK((kind == "directory" || bytes() == content));
  }
}

TEST_CASE_METHOD(MemberDisk, "members file: a dead disk holds up no start, call or close", "[lib][net]") {
  syncs = Syncs::hang;
  {
    Cache cache{member()};
    REQUIRE(eventually([] { return syncs_hanging == 1; }));
    cache.set("key", "value");
    CHECK(cache.health().warm);
    if (GENERATE(false, true)) cache.forgo_snapshot();
  }
  CHECK(syncs_hanging == 1);
  syncs = Syncs::work;
  CHECK(says([](const gossip::RememberedCluster& file) { return !file.run; }));
  CHECK(eventually([] { return syncs_hanging == 0; }));
}

TEST_CASE_METHOD(MemberDisk, "members file: a failing disk is logged, and so is its recovery", "[lib][net]") {
  syncs = Syncs::fail;
  const Cache cache{member()};
  CHECK(logs("members file: it cannot be written: Input/output error"));
  syncs = Syncs::work;
  CHECK(logs("members file: it is written again"));
  fs::remove(dir() / "members");
  CHECK(logs("members file: it cannot be written: No such file"));
}

}  // namespace
}  // namespace geolru::test
