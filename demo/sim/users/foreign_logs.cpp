// demo/sim/users/foreign_logs.cpp – see foreign_logs.hpp.
#include "demo/sim/users/foreign_logs.hpp"

#include <algorithm>

#include "demo/sim/users/table_file.hpp"

namespace geolru::sim {

std::optional<std::string_view> foreign_log_of(std::string_view line) {
  const auto has = [line](std::string_view part) { return line.contains(part); };
  if (has("] \"")) {
    // 1700000000.107412 [0 127.0.0.1:60866] "get" "user:1"
    if (is_numeral(line.substr(0, line.find(" [")))) return "the output of Redis' MONITOR";
    // 127.0.0.1 - - [14/Nov/2023:22:13:20 +0000] "GET /a HTTP/1.1" 200 512
    if (has(" HTTP/")) return "an access log of nginx or Apache";
  }
  // Time, key, key size, value size, client, operation and TTL.
  const Fields fields = split_fields(line, {","});
  const auto is_number = [&](std::size_t field) { return is_numeral(fields[field]); };
  if (fields.size() == 7 && std::ranges::all_of(std::initializer_list<std::size_t>{0, 2, 3, 6}, is_number) &&
      !is_number(5))
    return "a log of Twitter's cache";
  return std::nullopt;
}

}  // namespace geolru::sim
