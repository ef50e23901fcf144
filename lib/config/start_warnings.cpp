#include "lib/config/start_warnings.hpp"

#include <algorithm>
#include <format>
#include <fstream>

#include "crdt/base/text.hpp"
#include "lib/config/ranges.hpp"
#include "lib/config/setup.hpp"

namespace geolru {
namespace {

constexpr std::uint64_t bytes_per_mib = std::uint64_t{1} << 20;
/// A smaller capacity is more likely a number of mebibytes, or of entries, that lacks its unit.
constexpr std::uint64_t plausible_capacity_min = std::uint64_t{64} * 1024;
constexpr std::uint64_t plausible_reserve_min = std::uint64_t{16} * 1024;
/// Version 1 of cgroups has no word for "unlimited", and shows a number close to 2^63 instead.
constexpr std::uint64_t unlimited_from = std::uint64_t{1} << 62;

/// The sizing rule of docs/operations/sizing.md: 1.2 × the capacity + the reserve + 64 MiB.
std::uint64_t memory_needed_for(std::uint64_t capacity_bytes, std::uint64_t reserve_bytes) {
  const std::uint64_t capacity = std::min(capacity_bytes, unlimited_from);
  return capacity + capacity / 5 + std::min(reserve_bytes, unlimited_from) + 64 * bytes_per_mib;
}

/// Returns whether an item of a list of keys has the signs of a pattern, of quotes, or of a database in capitals.
bool looks_mistyped(std::string_view item) {
  constexpr std::string_view signs[] = {"^",   "%",   "?",      "\\",     ".*",     ".+",
                                        "[0-", "[a-", "\u2018", "\u2019", "\u201c", "\u201d"};
  const std::size_t slash = item.find_first_not_of("0123456789", 2);
  const bool names_database =
      slash > 2 && slash < item.size() && item[slash] == '/' && text::lower(item).starts_with("db");
  return item.size() > 2 &&
         (item.find_first_of(" *;\"'") < item.size() - 1 || (names_database && !item.starts_with("db")) ||
          std::ranges::any_of(signs, [&](std::string_view sign) { return item.contains(sign); }));
}

}  // namespace

// Paths are plain strings, because std::filesystem::path of libstdc++ 12 crashes after a failed allocation.
std::optional<std::uint64_t> cgroup_memory_limit(const std::string& root) {
  std::uint64_t lowest = unlimited_from;
  std::ifstream groups{root + "/proc/self/cgroup"};
  // Each line is "number:controllers:path". Version 2 lists no controllers; see cgroups(7).
  for (std::string number, controllers, path; std::getline(groups, number, ':') &&
                                              std::getline(groups, controllers, ':') &&
                                              std::getline(groups, path);) {
    const bool is_version_2 = controllers.empty();
    if (!is_version_2 && ("," + controllers + ",").find(",memory,") == std::string::npos) continue;
    const std::string mount = root + (is_version_2 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory");
    // A container may see its own group at the mount point, although the path names it as the host does.
    for (std::string group = path;; group.resize(group.rfind('/'))) {
      std::ifstream file{mount + group + (is_version_2 ? "/memory.max" : "/memory.limit_in_bytes")};
      if (std::uint64_t limit = 0; file >> limit) lowest = std::min(lowest, limit);
      if (!group.contains('/')) break;
    }
  }
  return lowest < unlimited_from ? std::optional{lowest} : std::nullopt;
}

std::vector<std::string> start_warnings(const Options& options, std::uint64_t capacity_bytes,
                                        std::optional<std::uint64_t> memory_limit) {
  std::vector<std::string> lines;
  const std::string capacity = std::to_string(capacity_bytes);
  if (capacity_bytes < plausible_capacity_min) {
    lines.push_back("capacity_bytes is only " + capacity +
                    " bytes, so this cache holds almost nothing; if you meant " + capacity +
                    " MiB, write \"" + capacity + "MiB\" in a setting, or " + capacity + " << 20 in code");
  }
  if (options.reserve_bytes != 0 && options.reserve_bytes < plausible_reserve_min) {
    const std::string reserve = std::to_string(options.reserve_bytes);
    lines.push_back("reserve_bytes is only " + reserve +
                    " bytes, so a short cut can cost the other side its values; if you meant " + reserve +
                    " MiB, write \"" + reserve + "MiB\"");
  }
  const std::size_t reserve_bytes = reserve_for(options, is_replicated(options) ? capacity_bytes : 0);
  if (const std::uint64_t needed = memory_needed_for(capacity_bytes, reserve_bytes);
      memory_limit && needed > *memory_limit) {
    lines.push_back(
        std::format("a cache with a capacity_bytes of {} may need {} MiB (1.2 times the capacity, plus "
                    "reserve_bytes and 64 MiB), but the memory limit of this process's cgroup is {} MiB, so "
                    "the kernel may kill the process; lower the capacity or raise the limit",
                    capacity, (needed + bytes_per_mib - 1) / bytes_per_mib, *memory_limit / bytes_per_mib));
  }
  if (options.other_max_ttl != std::chrono::milliseconds::zero())
    lines.emplace_back("other_max_ttl has no effect, because nodes need not agree on max_ttl; remove it");
  if (!options.zone.empty() && options.copies == 1 && !options.follow) {
    lines.emplace_back(
        "zone is set, but copies is 1, so a full region loses the keys of a zone that fails; "
        "set copies to 2 on all members");
  }
  for (const auto& [name, items] : {std::pair{"database_keys", &options.database_keys},
                                    {"session_keys", &options.session_keys},
                                    {"kept_keys", &options.kept_keys}}) {
    if (options.follow && !items->empty())
      lines.push_back(std::string{name} + " is set on a follower, but only the lists of its member count");
    for (const std::string& item : *items) {
      if (looks_mistyped(item))
        lines.push_back(name + (" has " + text::quote(item)) +
                        ", which is one literal prefix and no pattern, so it may match no key; write it "
                        "without quotes or wildcards, a database as db0/, and commas between the items");
    }
  }
  return lines;
}

}  // namespace geolru
