// server/commands/strings.cpp – the commands that read and write values.
#include <algorithm>
#include <array>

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
  if (options.time->is_absolute) return {Lifetime::Kind::limited, time - now, time};
  return {Lifetime::Kind::limited, time};
}

void reply_value(Call& call, std::optional<std::string_view> value) {
  value ? call.reply.bulk(*value) : call.reply.null();
  call.drafts.count_read(value.has_value());
}

void get(Call& call) { reply_value(call, call.draft().value(Type::string)); }

void mget(Call& call) {
  const auto value_of = [&](std::size_t i) -> std::optional<std::string_view> {
    if (!call.strings)
      return call.draft(i).type() == Type::string ? call.draft(i).value(Type::string) : std::nullopt;
    const std::optional<Value>& value = (*call.strings)[i];
    return value ? std::optional{value->view()} : std::nullopt;
  };
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < call.keys.size(); ++i) bytes += value_of(i).value_or("").size();
  if (bytes > call.server.settings.max_buffer_bytes)
    throw CommandError{"ERR the reply would exceed max_buffer_bytes; ask for fewer keys at a time"};
  call.reply.array(call.keys.size());
  for (std::size_t i = 0; i < call.keys.size(); ++i) reply_value(call, value_of(i));
}

void getex(Call& call) {
  const StringOptions options = parse_options(call, OptionsOf::getex, 2, call.arguments.size());
  Draft& draft = call.draft();
  const bool is_changed = draft.value(Type::string) && options.lifetime != Lifetime::Kind::standard;
  const Lifetime lifetime = is_changed ? lifetime_of(call, options) : Lifetime{};
  get(call);
  if (is_changed) call.server.keyspace.set_lifetime(call.drafts, call.keys[0], lifetime);
}

void getdel(Call& call) {
  require_conditional_writes(call);
  get(call);
  // After a miss, an erase could destroy a value that is on its way from another region.
  if (call.draft().exists()) call.draft().erase();
}

void store(Call& call, std::string_view value, const StringOptions& options,
           std::vector<std::string> tags = {}) {
  const Lifetime lifetime = lifetime_of(call, options);
  if (options.only_if_absent || options.only_if_present || options.returns_old)
    require_conditional_writes(call);
  Draft& draft = call.draft();
  const bool is_refused = draft.exists() ? options.only_if_absent : options.only_if_present;
  if (options.returns_old) {
    get(call);
  } else {
    is_refused ? call.reply.null() : call.reply.ok();
  }
  if (is_refused) return;
  if (options.only_if_absent) draft.mark_as_add();
  const bool amends =
      options.only_if_present && !options.returns_old && tags.empty() && draft.type() == Type::string;
  if (!amends) return draft.replace(Type::string, std::string{value}, lifetime, std::move(tags));
  // Sessions are saved by SET XX, which must not undo a logout in another region.
  draft.amend(std::string{value});
  if (lifetime.kind != Lifetime::Kind::kept) draft.set_lifetime(lifetime);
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

void check_pairs(const Call& call) {
  if (call.arguments.size() % 2 == 0) throw CommandError{wrong_arity(call.command)};
  for (std::size_t i = 2; i < call.arguments.size(); i += 2)
    check_size("value", call.arguments[i].size(), value_bytes_max);
}

void replace_all(Call& call) {
  for (std::size_t i = 0; i < call.keys.size(); ++i)
    call.draft(i).replace(Type::string, std::string{call.arguments[2 * i + 2]}, {});
}

void mset(Call& call) {
  check_pairs(call);
  call.reply.ok();
  const auto is_large = [](std::string_view word) { return word.size() > small_bytes_max; };
  if (call.is_nested || !call.drafts.all().empty() || std::ranges::any_of(call.arguments, is_large))
    return replace_all(call);
  // One call of the cache is faster than drafts, and copies no value.
  std::vector<Entry> entries;
  entries.reserve(call.keys.size());
  for (std::size_t i = 0; i < call.keys.size(); ++i)
    entries.emplace_back(call.keys[i], call.arguments[2 * i + 2]);
  call.server.keyspace.set_many(call.client, entries, {});
}

void msetnx(Call& call) {
  check_pairs(call);
  require_conditional_writes(call);
  for (std::size_t i = 0; i < call.keys.size(); ++i)
    if (call.draft(i).exists()) return call.reply.integer(0);
  replace_all(call);
  for (std::size_t i = 0; i < call.keys.size(); ++i) call.draft(i).mark_as_add();
  call.reply.integer(1);
}

// This limit is far below the one at which a write fails. Other requests take the general path.
constexpr std::int64_t plain_time_max = std::int64_t{1} << 40;

std::optional<Lifetime> plain_lifetime(const TimeOption* time, std::string_view argument) {
  const std::int64_t number = to_integer(argument).value_or(0);
  if (time == nullptr || time->is_absolute || number <= 0 || number > plain_time_max) return std::nullopt;
  return Lifetime{Lifetime::Kind::limited, Ms{number * time->unit_ms}};
}

}  // namespace

std::optional<Lifetime> as_plain_set(const Request& request, std::vector<Entry>& entries) {
  const auto& words = request.arguments;
  const auto is_plain = [&](std::size_t key, std::size_t value) {
    return is_plain_key(words[key]) && words[value].size() <= small_bytes_max;
  };
  if (words.size() >= 3 && words.size() % 2 == 1 && is_word(words[0], "mset")) {
    for (std::size_t i = 1; i < words.size(); i += 2)
      if (!is_plain(i, i + 1)) return std::nullopt;
    for (std::size_t i = 1; i < words.size(); i += 2) entries.emplace_back(words[i], words[i + 1]);
    return Lifetime{};
  }
  const bool is_setex = words.size() == 4 && is_word(words[0], "setex");
  if (!is_setex && !((words.size() == 3 || words.size() == 5) && is_word(words[0], "set")))
    return std::nullopt;
  if (!is_plain(1, is_setex ? 3 : 2)) return std::nullopt;
  const std::optional<Lifetime> lifetime = words.size() == 3 ? Lifetime{}
                                           : is_setex ? plain_lifetime(&in_seconds, words[2])
                                                      : plain_lifetime(find_time_option(words[3]), words[4]);
  if (lifetime) entries.emplace_back(words[1], words[is_setex ? 3 : 2]);
  return lifetime;
}

std::optional<Lifetime> as_plain_expire(Arguments words) {
  if (words.size() != 3) return std::nullopt;
  if (is_word(words[0], "expire")) return plain_lifetime(&in_seconds, words[2]);
  return is_word(words[0], "pexpire") ? plain_lifetime(&in_milliseconds, words[2]) : std::nullopt;
}

std::vector<Command> string_commands() {
  return {
      reading("get", 2, get),
      {"mget", -2, mget, Command::reads | Command::reads_strings, many_keys, Need::read},
      changing("getex", -2, getex, Command::returns_value),
      changing("getdel", 2, getdel, Command::returns_value),
      rewriting("getset", 3, getset, Command::returns_value),
      rewriting("setnx", 3, msetnx),
      {"set", -3, set, Command::writes | Command::has_set_options, one_key, Need::rewrite},
      {"geolru.set", -3, set_with_tags, Command::writes | Command::has_set_options, one_key, Need::rewrite},
      {"setex", 4, setex, Command::writes, one_key},
      {"psetex", 4, psetex, Command::writes, one_key},
      {"mset", -3, mset, Command::writes, key_value_pairs},
      {"msetnx", -3, msetnx, Command::writes, key_value_pairs, Need::rewrite},
  };
}

}  // namespace geolru::server
