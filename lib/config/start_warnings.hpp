// lib/config/start_warnings.hpp – finds settings that are valid, but probably not what the user meant.
// Thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <geolru/options.hpp>

namespace geolru {

/// Returns the lowest memory limit of this process's cgroup and its ancestors, in bytes, for cgroups of version
/// 1 or 2. Returns nullopt if none can be read. `root` holds `proc` and `sys`.
[[nodiscard]] std::optional<std::uint64_t> cgroup_memory_limit(const std::string& root = "");

/// Returns the warnings to log when a cache starts. A follower's `capacity_bytes` is that of its store.
[[nodiscard]] std::vector<std::string> start_warnings(const Options& options, std::uint64_t capacity_bytes,
                                                      std::optional<std::uint64_t> memory_limit);

}  // namespace geolru
