// server/commands/listing.cpp – the commands that list and count keys.
#include <algorithm>
#include <set>

#include "server/base/databases.hpp"
#include "server/commands/scan_options.hpp"
#include "server/commands/table.hpp"

namespace geolru::server {
namespace {

using Names = std::vector<std::string>;

constexpr std::size_t pattern_bytes_max = 1024;
constexpr std::size_t job_step_keys = 1024;

/// Lists the keys of one database that match a pattern and a type. It may be used on any thread.
class KeyFilter {
 public:
  KeyFilter(const Call& call, std::string_view pattern, std::optional<std::string_view> type = std::nullopt)
      : cache_{call.server.cache},
        is_database_zero_{call.client.database == 0},
        wants_strings_{!type || is_word(*type, "string")},
        wants_hashes_{!type || is_word(*type, "hash")},
        erased_{call.client.seen.hidden()},
        pattern_{pattern},
        prefix_{database_prefix(call.client.database).append(literal_prefix(pattern))} {
    if (pattern.size() > pattern_bytes_max)
      throw CommandError{"ERR a pattern may have " + std::to_string(pattern_bytes_max) + " bytes"};
  }

  /// Returns the matches among this node's next `count` keys at most.
  [[nodiscard]] Names step(Cursor& cursor, std::size_t count) const {
    return matches(cache_.scan(cursor, count, prefix_));
  }

  /// The same for a scan of the cluster. It blocks if `state.asks_peers()`.
  [[nodiscard]] Names step(ScanState& state, std::size_t count) const {
    // Each step waits for the most distant member, so it should bring more than a few keys.
    constexpr std::size_t peer_keys_min = 250;
    if (!state.asks_peers()) return step(state.local, count);
    Names names = matches(cache_.scan_peers(state.peers, std::max(count, peer_keys_min), prefix_));
    std::ranges::sort(names);
    names.erase(std::unique(names.begin(), names.end()), names.end());
    return names;
  }

 private:
  [[nodiscard]] Names matches(const std::vector<Found>& found) const {
    Names names;
    for (const Found& each : found) {
      const bool is_hidden = (is_database_zero_ && is_reserved(each.key)) || erased_.contains(each.key);
      const std::string_view name = client_key(each.key);
      if (!is_hidden && (each.is_hash ? wants_hashes_ : wants_strings_) && matches_glob(pattern_, name))
        names.emplace_back(name);
    }
    return names;
  }

  Cache& cache_;
  bool is_database_zero_;
  bool wants_strings_;
  bool wants_hashes_;
  SeenKeys::Keys erased_;  // Sessions whose erase the running transaction has put off.
  std::string pattern_;
  std::string prefix_;
};

void keys(Call& call) {
  const KeyFilter filter{call, call.arguments[1]};
  const std::size_t bytes_max = call.server.settings.max_buffer_bytes;
  call.caller.start_job([filter, bytes_max](const std::stop_token& stop, Reply& reply) {
    constexpr std::size_t framing_bytes = 10;
    std::set<std::string> names;
    std::size_t bytes = 0;
    for (ScanState state; !state.is_done() && !stop.stop_requested();) {
      for (const std::string& name : filter.step(state, job_step_keys))
        if (names.insert(name).second) bytes += name.size() + framing_bytes;
      if (bytes > bytes_max) throw CommandError{"ERR the reply would exceed max_buffer_bytes; use SCAN"};
    }
    reply.bulks(names);
  });
}

void dbsize(Call& call) {
  call.caller.start_job([filter = KeyFilter{call, "*"}](const std::stop_token& stop, Reply& reply) {
    std::size_t count = 0;
    for (Cursor cursor; !cursor.done() && !stop.stop_requested();)
      count += filter.step(cursor, job_step_keys).size();
    reply.integer(count);
  });
}

/// Picks one of the keys that follow a random position of a scan.
void randomkey(Call& call) {
  const KeyFilter filter{call, "*"};
  call.caller.start_job([filter, chance = call.server.random()](const std::stop_token& stop, Reply& reply) {
    Names names;
    // Positions are below 2^53, but a small cache uses only the lower ones.
    for (const std::uint64_t start :
         {chance >> 11, chance >> 13, chance >> 15, chance >> 17, std::uint64_t{0}})
      for (Cursor cursor{start}; names.empty() && !cursor.done() && !stop.stop_requested();)
        names = filter.step(cursor, 64);
    names.empty() ? reply.null() : reply.bulk(names[chance % names.size()]);
  });
}

void scan(Call& call) {
  // Other clients wait for a step through this node's keys, so its work is bounded whatever COUNT says.
  constexpr std::size_t count_max = 2'000;
  const std::uint64_t cursor = parse_cursor(call.arguments[1]);
  const ScanOptions options = parse_scan_options(call, 2);
  if (!options.has_values) throw CommandError{syntax_error};
  const ScanState begun = call.server.scans.resume(cursor);
  auto step = [&scans = call.server.scans, filter = KeyFilter{call, options.pattern, options.type}, begun,
               cursor, count = std::min(options.count, count_max)](const std::stop_token&, Reply& reply) {
    ScanState state = begun;
    const Names names = filter.step(state, count);
    reply.array(2);
    reply.bulk(std::to_string(scans.suspend(std::move(state), cursor)));
    reply.bulks(names);
  };
  begun.asks_peers() ? call.caller.start_job(std::move(step)) : step({}, call.reply);
}

}  // namespace

std::uint64_t parse_cursor(std::string_view text) {
  if (const auto position = parse_digits<std::uint64_t>(text)) return *position;
  throw CommandError{"ERR invalid cursor"};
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
  check_size("pattern", options.pattern.size(), pattern_bytes_max);
  return options;
}

std::vector<Command> listing_commands() {
  return {
      {"scan", -2, scan, Command::reads},
      {"keys", 2, keys, Command::reads},
      {"dbsize", 1, dbsize, Command::reads},
      {"randomkey", 1, randomkey, Command::reads},
  };
}

}  // namespace geolru::server
