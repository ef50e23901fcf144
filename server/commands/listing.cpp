// server/commands/listing.cpp – the commands that list and count keys.
#include <algorithm>
#include <array>
#include <charconv>

#include "server/commands/scan_options.hpp"
#include "server/commands/table.hpp"
#include "server/databases.hpp"

namespace geolru::server {
namespace {

/// Lists the keys of one database that match a pattern. It may be used on any thread.
class KeyFilter {
 public:
  KeyFilter(Cache& cache, unsigned database, std::string_view pattern)
      : cache_{cache},
        is_database_zero_{database == 0},
        pattern_{pattern},
        prefix_{database_prefix(database).append(literal_prefix(pattern))} {
    constexpr std::size_t pattern_bytes_max = 1024;
    if (pattern.size() > pattern_bytes_max)
      throw CommandError{"ERR a pattern may have " + std::to_string(pattern_bytes_max) + " bytes"};
  }

  /// Calls `visit(name)` for the matches among the next `count` keys at most. Returns the number of keys
  /// tested.
  template <typename Visit>
  std::size_t step(Cursor& cursor, std::size_t count, Visit visit) const {
    const std::vector<Found> found = cache_.scan(cursor, count, prefix_);
    for (const Found& each : found) {
      if (is_database_zero_ && is_reserved(each.key)) continue;
      if (const std::string_view name = client_key(each.key); matches_glob(pattern_, name)) visit(name);
    }
    return found.size();
  }

  template <typename Visit>
  void visit_all(const std::stop_token& stop, Visit visit) const {
    for (Cursor cursor; !cursor.done() && !stop.stop_requested();) step(cursor, 1024, visit);
  }

 private:
  Cache& cache_;
  bool is_database_zero_;
  std::string pattern_;
  std::string prefix_;
};

void keys(Call& call) {
  const KeyFilter filter{call.node.cache, call.client.database, call.arguments[1]};
  const std::size_t bytes_max = call.node.settings.max_buffer_bytes;
  call.session.start_job([filter, bytes_max](const std::stop_token& stop, Reply& reply) {
    constexpr std::size_t framing_bytes = 10;
    std::vector<std::string> names;
    std::size_t bytes = 0;
    filter.visit_all(stop, [&](std::string_view name) {
      bytes += name.size() + framing_bytes;
      if (bytes > bytes_max) throw CommandError{"ERR the reply would exceed max_buffer_bytes; use SCAN"};
      names.emplace_back(name);
    });
    // A scan may meet a key twice if it is written meanwhile.
    std::ranges::sort(names);
    names.erase(std::unique(names.begin(), names.end()), names.end());
    reply.bulks(names);
  });
}

void dbsize(Call& call) {
  const KeyFilter filter{call.node.cache, call.client.database, "*"};
  call.session.start_job([filter](const std::stop_token& stop, Reply& reply) {
    std::size_t count = 0;
    filter.visit_all(stop, [&](std::string_view) { ++count; });
    reply.integer(count);
  });
}

/// Picks one of the keys that follow a random position of a scan.
void randomkey(Call& call) {
  const KeyFilter filter{call.node.cache, call.client.database, "*"};
  call.session.start_job([filter, chance = call.node.random()](const std::stop_token& stop, Reply& reply) {
    std::vector<std::string> names;
    // Positions are below 2^53, but a small cache uses only the lower ones.
    for (const std::uint64_t start :
         {chance >> 11, chance >> 13, chance >> 15, chance >> 17, std::uint64_t{0}})
      for (Cursor cursor{start}; names.empty() && !cursor.done() && !stop.stop_requested();)
        filter.step(cursor, 64, [&](std::string_view name) { names.emplace_back(name); });
    names.empty() ? reply.null() : reply.bulk(names[chance % names.size()]);
  });
}

void scan(Call& call) {
  // Other clients wait for a SCAN, so its work is bounded whatever COUNT says.
  constexpr std::size_t count_max = 2'000;
  Cursor cursor{parse_cursor(call.arguments[1])};
  const ScanOptions options = parse_scan_options(call, 2);
  if (!options.has_values) throw CommandError{syntax_error};
  const bool wants_strings = !options.type || is_word(*options.type, "string");
  const KeyFilter filter{call.node.cache, call.client.database, options.pattern};
  std::vector<std::string> names;
  if (wants_strings)
    filter.step(cursor, std::min(options.count, count_max),
                [&](std::string_view name) { names.emplace_back(name); });
  call.reply.array(2);
  call.reply.bulk(std::to_string(wants_strings ? cursor.position() : 0));
  call.reply.bulks(names);
}

}  // namespace

std::uint64_t parse_cursor(std::string_view text) {
  std::uint64_t position = 0;
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, position);
  if (error != std::errc{} || stop != end) throw CommandError{"ERR invalid cursor"};
  return position;
}

ScanOptions parse_scan_options(const Call& call, std::size_t first) {
  const Arguments words = call.arguments;
  ScanOptions options;
  for (std::size_t i = first; i < words.size(); ++i) {
    const std::string_view option = i + 1 < words.size() ? words[i] : "";
    if (is_word(words[i], "novalues")) {
      options.has_values = false;
    } else if (is_word(option, "match")) {
      options.pattern = words[++i];
    } else if (is_word(option, "type")) {
      options.type = words[++i];
    } else if (is_word(option, "count") && call.integer(i + 1) >= 1) {
      options.count = static_cast<std::size_t>(call.integer(++i));
    } else {
      throw CommandError{syntax_error};
    }
  }
  constexpr std::size_t pattern_bytes_max = 1024;
  check_size("pattern", options.pattern.size(), pattern_bytes_max);
  return options;
}

std::span<const Command> listing_commands() {
  static constexpr auto commands = std::to_array<Command>({
      {"scan", -2, scan, Command::reads},
      {"keys", 2, keys, Command::reads},
      {"dbsize", 1, dbsize, Command::reads},
      {"randomkey", 1, randomkey, Command::reads},
  });
  return commands;
}

}  // namespace geolru::server
