// server/ops/status.hpp – describes the cluster in plain text, from what this node already knows. Thread-safe.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include <geolru/cache.hpp>

#include "server/base/metrics.hpp"

namespace geolru::server {

[[nodiscard]] std::string_view state_name(MemberState state);
[[nodiscard]] bool has_problem(const Health& health, std::string_view code);

/// Returns the text of /status: a verdict, the problems, a table of the members, this node's memory use, and the
/// matches of each listed prefix. The text contains no key and no secret.
[[nodiscard]] std::string status_text(const Cache& cache, const Options& options, const Metrics& metrics);

/// Returns the URL with which a worker of this region follows its members, or nullopt if this node takes none.
[[nodiscard]] std::optional<std::string> worker_url(const Cache& cache, const Options& options);

/// Returns one item of a list, wrapped for a terminal.
[[nodiscard]] std::string bullet(std::string_view words);

}  // namespace geolru::server
