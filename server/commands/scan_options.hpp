// server/commands/scan_options.hpp – the arguments that SCAN and HSCAN share. Loop-bound.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "server/commands/table.hpp"

namespace geolru::server {

struct ScanOptions {
  std::string_view pattern = "*";
  std::size_t count = 10;
  std::optional<std::string_view> type;
  bool has_values = true;  ///< False after NOVALUES.
};

// These throw CommandError.
[[nodiscard]] std::uint64_t parse_cursor(std::string_view text);
[[nodiscard]] ScanOptions parse_scan_options(const Call& call, std::size_t first);

}  // namespace geolru::server
