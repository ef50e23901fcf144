// tests/lib/start_warnings_test.cpp – a cache warns of a capacity that is too small, or too large for its cgroup.
#include "lib/config/start_warnings.hpp"

#include <atomic>
#include <filesystem>
#include <fstream>
#include <map>

#include <geolru/cache.hpp>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

using namespace geolru;
using Catch::Matchers::ContainsSubstring;

namespace {

/// Returns the limit that is found in a tree with these files.
std::optional<std::uint64_t> limit_in(const std::map<std::string, std::string>& files) {
  std::string root = (std::filesystem::temp_directory_path() / "geolru-XXXXXX").string();
  REQUIRE(::mkdtemp(root.data()) != nullptr);
  for (const auto& [name, text] : files) {
    const auto path = std::filesystem::path{root} / name;
    std::filesystem::create_directories(path.parent_path());
    std::ofstream{path} << text << '\n';
  }
  const auto limit = cgroup_memory_limit(root);
  std::filesystem::remove_all(root);
  return limit;
}

}  // namespace

TEST_CASE("start: the memory limit is the lowest of the cgroup and its ancestors", "[lib]") {
  CHECK(limit_in({{"proc/self/cgroup", "0::/"}, {"sys/fs/cgroup/memory.max", "1000"}}) == 1000);
  CHECK(limit_in({{"proc/self/cgroup", "0::/pod/app:1"},
                  {"sys/fs/cgroup/pod/app:1/memory.max", "max"},
                  {"sys/fs/cgroup/pod/memory.max", "2000"},
                  {"sys/fs/cgroup/memory.max", "3000"}}) == 2000);
  CHECK(limit_in({{"proc/self/cgroup", "5:cpu:/other\n4:memory,hugetlb:/docker/as-the-host-names-it\n0::/"},
                  {"sys/fs/cgroup/memory/other/memory.limit_in_bytes", "1"},
                  {"sys/fs/cgroup/memory/memory.limit_in_bytes", "4000"}}) == 4000);
  CHECK_FALSE(limit_in({{"proc/self/cgroup", "4:memory:/"},
                        {"sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712"}}));
  CHECK_FALSE(limit_in({{"proc/self/cgroup", "0::/"}, {"sys/fs/cgroup/memory.max", "max"}}));
  CHECK_FALSE(limit_in({}));
}

TEST_CASE("start: a capacity whose sizing rule exceeds the memory limit is a warning", "[lib]") {
  constexpr std::uint64_t mib = std::uint64_t{1} << 20;
  CHECK(start_warnings({}, 100 * mib, 248 * mib).empty());
  CHECK(start_warnings({}, 100 * mib, std::nullopt).empty());
  CHECK_THAT(start_warnings({}, 100 * mib, 247 * mib).at(0),
             ContainsSubstring("may need 248 MiB") && ContainsSubstring("cgroup is 247 MiB"));
  CHECK(start_warnings({}, ~std::uint64_t{0}, 1024 * mib).size() == 1);
}

TEST_CASE("start: a capacity that lacks its unit is logged", "[lib]") {
  CHECK(start_warnings({}, std::uint64_t{64} * 1024, std::nullopt).empty());
  std::atomic<bool> has_warned = false;
  const Cache cache{{.capacity_bytes = 512, .log = [&](LogLevel level, std::string_view line) {
                       if (level == LogLevel::warning && line.find("\"512MiB\"") != std::string_view::npos)
                         has_warned = true;
                     }}};
  CHECK(test::eventually([&] { return has_warned.load(); }));
}

TEST_CASE("start: a member with a zone and one copy is warned", "[lib]") {
  CHECK_THAT(start_warnings({.copies = 1, .zone = "a"}, 1 << 20, std::nullopt).at(0),
             ContainsSubstring("set copies to 2"));
  CHECK(start_warnings({.zone = "a"}, 1 << 20, std::nullopt).empty());
  CHECK(start_warnings({.copies = 1, .follow = true, .zone = "a"}, 1 << 20, std::nullopt).empty());
}
