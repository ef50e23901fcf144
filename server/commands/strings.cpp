// server/commands/strings.cpp – the commands that read and write values.
//
// All clients are served on one thread, so no other client of this server can write between a command's check
// and its write. Another node can, and the later write then wins.
#include <array>
#include <limits>

#include "server/commands/table.hpp"

namespace geolru::server {
namespace {

/// One of the options EX, PX, EXAT and PXAT.
struct TimeOption {
  std::string_view name;
  std::int64_t unit_ms;
  bool is_absolute;
};

constexpr auto time_options = std::to_array<TimeOption>(
    {{"ex", 1000, false}, {"px", 1, false}, {"exat", 1000, true}, {"pxat", 1, true}});
constexpr const TimeOption& in_seconds = time_options[0];
constexpr const TimeOption& in_milliseconds = time_options[1];

const TimeOption* find_time_option(std::string_view word) {
  for (const TimeOption& option : time_options)
    if (is_word(word, option.name)) return &option;
  return nullptr;
}

/// The options of SET, GETEX and GEOLRU.SET.
struct StringOptions {
  bool only_if_absent = false;
  bool only_if_present = false;
  bool returns_old = false;
  Lifetime::Kind lifetime = Lifetime::Kind::standard;
  const TimeOption* time = nullptr;
  std::size_t time_index = 0;  ///< Of the argument with the number.
};

enum class OptionsOf { set, getex };

/// Parses the arguments from `first` up to `end`. An option may be repeated, but not contradicted.
StringOptions parse_options(const Call& call, OptionsOf command, std::size_t first, std::size_t end) {
  using Kind = Lifetime::Kind;
  const bool is_set = command == OptionsOf::set;
  StringOptions options;
  for (std::size_t i = first; i < end; ++i) {
    const std::string_view word = call.arguments[i];
    const TimeOption* const time = find_time_option(word);
    if (is_set && is_word(word, "nx") && !options.only_if_present) {
      options.only_if_absent = true;
    } else if (is_set && is_word(word, "xx") && !options.only_if_absent) {
      options.only_if_present = true;
    } else if (is_set && is_word(word, "get")) {
      options.returns_old = true;
    } else if (is_word(word, is_set ? "keepttl" : "persist") && options.time == nullptr) {
      options.lifetime = is_set ? Kind::kept : Kind::persistent;
    } else if (time != nullptr && i + 1 < end &&
               (options.lifetime == Kind::standard || options.time == time)) {
      options.lifetime = Kind::limited;
      options.time = time;
      options.time_index = ++i;
    } else {
      throw CommandError{syntax_error};
    }
  }
  return options;
}

Lifetime lifetime_of(const Call& call, const StringOptions& options) {
  if (options.time == nullptr) return {options.lifetime};
  const std::int64_t number = call.integer(options.time_index);
  const Ms now = unix_time();
  const std::int64_t ms_max = (Ms::max() - (options.time->is_absolute ? Ms::zero() : now)).count();
  if (number <= 0 || number > ms_max / options.time->unit_ms)
    throw CommandError{"ERR invalid expire time in '" + std::string{call.command.name} + "' command"};
  const Ms time{number * options.time->unit_ms};
  return {Lifetime::Kind::limited, options.time->is_absolute ? time - now : time};
}

void require_conditional_writes(const Call& call) {
  if (!call.node.settings.allow_conditional)
    throw CommandError{
        "ERR conditional writes and counters are disabled (allow_conditional), because they are atomic on "
        "one server only"};
}

void reply_value(Call& call, const std::optional<Value>& value) {
  value ? call.reply.bulk(value->view()) : call.reply.null();
  (value ? call.node.metrics.hits : call.node.metrics.misses).add();
}

/// Returns the current value after `gather_key`, without asking other nodes again.
std::optional<Value> held_value(Call& call) {
  return call.node.cache.contains(call.keys[0]) ? call.node.cache.get(call.keys[0]) : std::nullopt;
}

void get(Call& call) {
  if (const Values* values = call.session.fetch(call.keys)) reply_value(call, values->front());
}

void mget(Call& call) {
  const Values* const values = call.session.fetch(call.keys);
  if (values == nullptr) return;
  std::size_t bytes = 0;
  for (const std::optional<Value>& value : *values) bytes += value ? value->size() : 0;
  if (bytes > call.node.settings.max_buffer_bytes)
    throw CommandError{"ERR the reply would exceed max_buffer_bytes; ask for fewer keys at a time"};
  call.reply.array(values->size());
  for (const std::optional<Value>& value : *values) reply_value(call, value);
}

void string_length(Call& call) {
  if (const Values* values = call.session.fetch(call.keys))
    call.reply.integer(values->front() ? values->front()->size() : 0);
}

void getex(Call& call) {
  const StringOptions options = parse_options(call, OptionsOf::getex, 2, call.arguments.size());
  if (!call.gather_key()) return;
  const std::optional<Value> value = held_value(call);
  if (value && options.lifetime != Lifetime::Kind::standard)
    call.node.keyspace.change_lifetime(call.client, call.keys[0], lifetime_of(call, options));
  reply_value(call, value);
}

void getdel(Call& call) {
  require_conditional_writes(call);
  if (!call.gather_key()) return;
  reply_value(call, held_value(call));
  call.node.keyspace.erase(call.client, call.keys[0]);
}

void store(Call& call, std::string_view value, const StringOptions& options,
           std::vector<std::string> tags = {}) {
  const Lifetime lifetime = lifetime_of(call, options);
  const bool is_conditional = options.only_if_absent || options.only_if_present || options.returns_old;
  if (is_conditional) require_conditional_writes(call);
  if ((is_conditional || lifetime.kind == Lifetime::Kind::kept) && !call.gather_key()) return;
  const std::optional<Value> old = is_conditional ? held_value(call) : std::nullopt;
  const bool is_refused = old ? options.only_if_absent : options.only_if_present;
  if (!is_refused) call.node.keyspace.set(call.client, {call.keys[0], value}, lifetime, std::move(tags));
  if (options.returns_old) return reply_value(call, old);
  is_refused ? call.reply.null() : call.reply.ok();
}

void set(Call& call) {
  store(call, call.arguments[2], parse_options(call, OptionsOf::set, 3, call.arguments.size()));
}

/// GEOLRU.SET key value [options of SET] [TAGS tag...]
void set_with_tags(Call& call) {
  const Arguments words = call.arguments;
  std::size_t end = 3;
  while (end < words.size() && !is_word(words[end], "tags")) ++end;
  if (end + 1 == words.size()) throw CommandError{"ERR TAGS needs at least one tag"};
  const Arguments tags = words.subspan(std::min(end + 1, words.size()));
  const StringOptions options = parse_options(call, OptionsOf::set, 3, end);
  if (options.lifetime == Lifetime::Kind::kept && !tags.empty())
    throw CommandError{"ERR KEEPTTL keeps the key's tags too, so it cannot be combined with TAGS"};
  if (tags.size() > (call.client.database == 0 ? 8 : 7))
    throw CommandError{"ERR a key may have 8 tags in database 0, and 7 in the others"};
  store(call, words[2], options, {tags.begin(), tags.end()});
}

void setex(Call& call) { store(call, call.arguments[3], {.time = &in_seconds, .time_index = 2}); }
void psetex(Call& call) { store(call, call.arguments[3], {.time = &in_milliseconds, .time_index = 2}); }
void getset(Call& call) { store(call, call.arguments[2], {.returns_old = true}); }

void setnx(Call& call) {
  require_conditional_writes(call);
  if (!call.gather_key()) return;
  const bool is_absent = !call.node.cache.contains(call.keys[0]);
  if (is_absent) call.node.keyspace.set(call.client, {call.keys[0], call.arguments[2]}, {});
  call.reply.integer(is_absent);
}

void mset(Call& call) {
  if (call.arguments.size() % 2 == 0) throw CommandError{wrong_arity(call.command)};
  std::vector<Entry> entries;
  entries.reserve(call.keys.size());
  for (std::size_t i = 0; i < call.keys.size(); ++i)
    entries.emplace_back(call.keys[i], call.arguments[2 * i + 2]);
  call.node.keyspace.set_many(call.client, entries, {});
  call.reply.ok();
}

void add(Call& call, std::int64_t amount) {
  require_conditional_writes(call);
  if (!call.gather_key()) return;
  std::int64_t sum = 0;
  call.node.keyspace.update(call.client, call.keys[0], {Lifetime::Kind::kept},
                            [&](std::optional<std::string_view> old) {
                              const std::optional<std::int64_t> number = to_integer(old.value_or("0"));
                              if (!number) throw CommandError{not_an_integer};
                              if (__builtin_add_overflow(*number, amount, &sum))
                                throw CommandError{"ERR increment or decrement would overflow"};
                              return std::optional{std::to_string(sum)};
                            });
  call.reply.integer(sum);
}

void decrby(Call& call) {
  const std::int64_t amount = call.integer(2);
  if (amount == std::numeric_limits<std::int64_t>::min()) throw CommandError{"ERR decrement would overflow"};
  add(call, -amount);
}

}  // namespace

std::optional<PlainSet> as_plain_set(const Request& request) {
  // The limits are far below those at which a write fails. Other requests take the general path.
  constexpr std::size_t value_bytes_max = std::size_t{64} << 10;
  constexpr std::int64_t time_max = std::int64_t{1} << 40;
  const auto& words = request.arguments;
  const bool is_setex = words.size() == 4 && is_word(words[0], "setex");
  if (!is_setex && !((words.size() == 3 || words.size() == 5) && is_word(words[0], "set")))
    return std::nullopt;
  PlainSet plain{.key = words[1], .value = words[is_setex ? 3 : 2]};
  if (!is_plain_key(plain.key) || plain.value.size() > value_bytes_max) return std::nullopt;
  if (words.size() == 3) return plain;
  const TimeOption* const time = is_setex ? &in_seconds : find_time_option(words[3]);
  const std::int64_t number = to_integer(words[is_setex ? 2 : 4]).value_or(0);
  if (time == nullptr || time->is_absolute || number <= 0 || number > time_max) return std::nullopt;
  plain.lifetime = {Lifetime::Kind::limited, Ms{number * time->unit_ms}};
  return plain;
}

std::span<const Command> string_commands() {
  static constexpr auto commands = std::to_array<Command>({
      {"get", 2, get, Command::reads, 1},
      {"mget", -2, mget, Command::reads | Command::many_keys, 1},
      {"strlen", 2, string_length, Command::reads, 1},
      {"getex", -2, getex, Command::writes, 1},
      {"getdel", 2, getdel, Command::writes, 1},
      {"getset", 3, getset, Command::writes, 1},
      {"set", -3, set, Command::writes, 1},
      {"geolru.set", -3, set_with_tags, Command::writes, 1},
      {"setex", 4, setex, Command::writes, 1},
      {"psetex", 4, psetex, Command::writes, 1},
      {"setnx", 3, setnx, Command::writes, 1},
      {"mset", -3, mset, Command::writes | Command::many_keys, 2},
      {"incr", 2, [](Call& call) { add(call, 1); }, Command::writes, 1},
      {"decr", 2, [](Call& call) { add(call, -1); }, Command::writes, 1},
      {"incrby", 3, [](Call& call) { add(call, call.integer(2)); }, Command::writes, 1},
      {"decrby", 3, decrby, Command::writes, 1},
  });
  return commands;
}

}  // namespace geolru::server
