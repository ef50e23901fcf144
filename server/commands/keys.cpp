// server/commands/keys.cpp – the commands that erase, expire and list keys.
#include <algorithm>
#include <array>
#include <charconv>

#include "server/commands/table.hpp"
#include "server/databases.hpp"

namespace geolru::server {
namespace {

constexpr std::int64_t seconds_unit = 1000;
constexpr std::int64_t milliseconds_unit = 1;
enum class Base { now, epoch };

/// A key that only other nodes hold counts too.
void del(Call& call) {
  std::size_t count = 0;
  for (std::size_t i = 0; i < call.keys.size(); ++i) {
    Draft& draft = call.draft(i);
    const bool is_untouched = draft.change() == Draft::Change::none;
    const KeyPresence presence = call.node.cache.presence(call.keys[i]);
    const bool is_known = is_untouched && presence != KeyPresence::unknown;
    count += is_known ? presence != KeyPresence::absent : draft.exists();
    draft.erase();
  }
  call.reply.integer(count);
}

void exists(Call& call) {
  std::size_t count = 0;
  for (std::size_t i = 0; i < call.keys.size(); ++i) count += call.draft(i).exists();
  call.reply.integer(count);
}

void type(Call& call) { call.reply.status(call.draft().exists() ? "string" : "none"); }

// -- Expiry --------------------------------------------------------------------------------------------

template <std::int64_t Unit, Base From>
void report_expiry(Call& call) {
  const std::optional<Expiry> expiry = call.draft().expiry();
  if (!expiry) return call.reply.integer(-2);
  if (expiry->is_persistent) return call.reply.integer(-1);
  call.reply.integer(((From == Base::now ? expiry->left : expiry->at).count() + Unit / 2) / Unit);
}

/// The options NX, XX, GT and LT of EXPIRE.
struct ExpireConditions {
  bool is_persistent = false;
  bool is_limited = false;
  bool is_later = false;
  bool is_earlier = false;

  [[nodiscard]] bool allow(const Expiry& old, Ms at) const {
    if (old.is_persistent) return !is_limited && !is_later;
    return !is_persistent && (!is_later || at > old.at) && (!is_earlier || at < old.at);
  }
};

ExpireConditions parse_conditions(Arguments words) {
  ExpireConditions conditions;
  for (const std::string_view word : words) {
    bool* const condition = is_word(word, "nx")   ? &conditions.is_persistent
                            : is_word(word, "xx") ? &conditions.is_limited
                            : is_word(word, "gt") ? &conditions.is_later
                            : is_word(word, "lt") ? &conditions.is_earlier
                                                  : nullptr;
    if (condition == nullptr) throw CommandError{"ERR Unsupported option " + excerpt(word)};
    *condition = true;
  }
  if (conditions.is_persistent && (conditions.is_limited || conditions.is_later || conditions.is_earlier))
    throw CommandError{"ERR NX and XX, GT or LT options at the same time are not compatible"};
  if (conditions.is_later && conditions.is_earlier)
    throw CommandError{"ERR GT and LT options at the same time are not compatible"};
  return conditions;
}

template <std::int64_t Unit, Base From>
void expire(Call& call) {
  const ExpireConditions conditions = parse_conditions(call.arguments.subspan(3));
  const Ms now = unix_time();
  std::int64_t at = 0;
  if (__builtin_mul_overflow(call.integer(2), Unit, &at) ||
      __builtin_add_overflow(at, From == Base::now ? now.count() : 0, &at))
    throw CommandError{"ERR invalid expire time in '" + std::string{call.command.name} + "' command"};
  const std::optional<Expiry> old = call.draft().expiry();
  const bool is_allowed = old && conditions.allow(*old, Ms{at});
  if (is_allowed) call.draft().set_lifetime({Lifetime::Kind::limited, std::max(Ms{at}, now) - now});
  call.reply.integer(is_allowed);
}

void persist(Call& call) {
  const std::optional<Expiry> old = call.draft().expiry();
  const bool has_ttl = old && !old->is_persistent;
  if (has_ttl) call.draft().set_lifetime({Lifetime::Kind::persistent});
  call.reply.integer(has_ttl);
}

// -- Listing -------------------------------------------------------------------------------------------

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

Cursor parse_cursor(std::string_view text) {
  std::uint64_t position = 0;
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, position);
  if (error != std::errc{} || stop != end) throw CommandError{"ERR invalid cursor"};
  return Cursor{position};
}

void scan(Call& call) {
  // Other clients wait for a SCAN, so its work is bounded whatever COUNT says.
  constexpr std::int64_t count_max = 10'000;
  constexpr int steps_max = 128;
  Cursor cursor = parse_cursor(call.arguments[1]);
  std::string_view pattern = "*";
  std::size_t count = 10;
  bool wants_strings = true;
  for (std::size_t i = 2; i < call.arguments.size(); i += 2) {
    const std::string_view option = i + 1 < call.arguments.size() ? call.arguments[i] : "";
    if (is_word(option, "match")) {
      pattern = call.arguments[i + 1];
    } else if (is_word(option, "type")) {
      wants_strings = is_word(call.arguments[i + 1], "string");
    } else if (is_word(option, "count") && call.integer(i + 1) >= 1) {
      count = static_cast<std::size_t>(std::min(call.integer(i + 1), count_max));
    } else {
      throw CommandError{syntax_error};
    }
  }
  const KeyFilter filter{call.node.cache, call.client.database, pattern};
  std::vector<std::string> names;
  std::size_t tested = 0;
  for (int steps = 0; wants_strings && !cursor.done() && tested < count && steps < steps_max; ++steps)
    tested += filter.step(cursor, count - tested, [&](std::string_view name) { names.emplace_back(name); });
  call.reply.array(2);
  call.reply.bulk(std::to_string(wants_strings ? cursor.position() : 0));
  call.reply.bulks(names);
}

void flush(Call& call, unsigned database) {
  const Arguments words = call.arguments;
  if (words.size() > 2 || (words.size() == 2 && !is_word(words[1], "sync") && !is_word(words[1], "async")))
    throw CommandError{syntax_error};
  if (!call.node.settings.allow_flush)
    throw CommandError{
        "ERR FLUSHDB and FLUSHALL are disabled (allow_flush), because they reach every region"};
  call.node.keyspace.flush(call.client, database);
  call.reply.ok();
}

}  // namespace

std::span<const Command> key_commands() {
  static constexpr auto commands = std::to_array<Command>({
      {"del", -2, del, Command::writes, many_keys, Need::presence},
      {"unlink", -2, del, Command::writes, many_keys, Need::presence},
      {"exists", -2, exists, Command::reads, many_keys, Need::look},
      {"touch", -2, exists, Command::reads, many_keys, Need::read},
      {"type", 2, type, Command::reads, one_key, Need::look},
      {"ttl", 2, report_expiry<seconds_unit, Base::now>, Command::reads, one_key, Need::look},
      {"pttl", 2, report_expiry<milliseconds_unit, Base::now>, Command::reads, one_key, Need::look},
      {"expiretime", 2, report_expiry<seconds_unit, Base::epoch>, Command::reads, one_key, Need::look},
      {"pexpiretime", 2, report_expiry<milliseconds_unit, Base::epoch>, Command::reads, one_key, Need::look},
      {"expire", -3, expire<seconds_unit, Base::now>, Command::writes, one_key, Need::rewrite},
      {"pexpire", -3, expire<milliseconds_unit, Base::now>, Command::writes, one_key, Need::rewrite},
      {"expireat", -3, expire<seconds_unit, Base::epoch>, Command::writes, one_key, Need::rewrite},
      {"pexpireat", -3, expire<milliseconds_unit, Base::epoch>, Command::writes, one_key, Need::rewrite},
      {"persist", 2, persist, Command::writes, one_key, Need::rewrite},
      {"scan", -2, scan, Command::reads},
      {"keys", 2, keys, Command::reads},
      {"dbsize", 1, dbsize, Command::reads},
      {"flushdb", -1, [](Call& call) { flush(call, call.client.database); }, Command::writes},
      {"flushall", -1, [](Call& call) { flush(call, 0); }, Command::writes},
  });
  return commands;
}

}  // namespace geolru::server
