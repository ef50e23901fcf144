// server/commands/keys.cpp – the commands that erase, expire and copy keys of any type.
#include <algorithm>

#include "crdt/base/text.hpp"
#include "server/base/databases.hpp"
#include "server/commands/table.hpp"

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
    const bool is_untouched = draft.change() == Draft::Change::none && !draft.is_hidden() && !draft.is_read();
    const KeyPresence presence = call.server.cache.presence(call.keys[i]);
    const bool is_known = is_untouched && (call.is_nested ? presence == KeyPresence::elsewhere
                                                          : presence != KeyPresence::unknown);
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

void type(Call& call) { call.reply.status(name_of(call.draft().type())); }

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
  // Under a cap, no new TTL is later than that of another node's longer entry.
  const bool is_allowed = old && conditions.allow(*old, Ms{at}) &&
                          !(conditions.is_later && old->left > call.server.cache.max_ttl());
  const std::optional<Ms> ends_at = From == Base::epoch ? std::optional{Ms{at}} : std::nullopt;
  const Lifetime lifetime{Lifetime::Kind::limited, std::max(Ms{at}, now) - now, ends_at};
  if (is_allowed) call.server.keyspace.set_lifetime(call.drafts, call.keys[0], lifetime);
  call.reply.integer(is_allowed);
}

void persist(Call& call) {
  const std::optional<Expiry> old = call.draft().expiry();
  const bool has_ttl = old && !old->is_persistent;
  if (has_ttl) call.draft().set_lifetime({Lifetime::Kind::persistent});
  call.reply.integer(has_ttl);
}

// -- Copying -------------------------------------------------------------------------------------------

/// Gives `to` the value, type and expiry of the command's first key.
void copy_first_key(Call& call, Draft& to) {
  const Draft& from = call.draft();
  if (from.has_unnamed_tags(call.client.database != 0))
    throw CommandError{"ERR the key has tags, which another key cannot take over; use GEOLRU.SET"};
  const Expiry expiry = *from.expiry();
  const Lifetime lifetime = expiry.is_persistent ? Lifetime{Lifetime::Kind::persistent}
                                                 : Lifetime{Lifetime::Kind::limited, expiry.left, expiry.at};
  to.replace(from.type(), std::string{*from.value(from.type())}, lifetime, from.tags());
}

/// Returns false if nothing was renamed.
bool rename_key(Call& call, bool may_replace) {
  if (!call.draft().exists()) throw CommandError{"ERR no such key"};
  if (call.keys[0] == call.keys[1] || (!may_replace && call.draft(1).exists())) return false;
  copy_first_key(call, call.draft(1));
  call.draft().erase_renamed();
  return true;
}

void rename(Call& call) {
  rename_key(call, true);
  call.reply.ok();
}

void renamenx(Call& call) {
  require_conditional_writes(call);
  call.reply.integer(rename_key(call, false));
}

/// COPY source destination [DB number] [REPLACE]
void copy(Call& call) {
  const Arguments words = call.arguments;
  std::int64_t database = call.client.database;
  bool may_replace = false;
  for (std::size_t i = 3; i < words.size(); ++i) {
    if (is_word(words[i], "replace")) {
      may_replace = true;
    } else if (is_word(words[i], "db") && i + 1 < words.size()) {
      database = call.integer(++i);
      if (database < 0 || database >= database_count) throw CommandError{"ERR DB index is out of range"};
    } else {
      throw CommandError{syntax_error};
    }
  }
  check_not_reserved(words[2], static_cast<unsigned>(database));
  const std::string key = database_prefix(static_cast<unsigned>(database)).append(words[2]);
  if (key == call.keys[0]) throw CommandError{"ERR source and destination objects are the same"};
  Draft& to = call.drafts.at(key, !may_replace);
  if (!may_replace) to.note_read();
  const bool is_copied = call.draft().exists() && (may_replace || !to.exists());
  if (is_copied) copy_first_key(call, to);
  call.reply.integer(is_copied);
}

// -- Others --------------------------------------------------------------------------------------------

/// MEMORY USAGE key [SAMPLES count]
void memory_usage(Call& call) {
  constexpr std::size_t entry_overhead_bytes = 64;
  const Arguments words = call.arguments;
  if (words.size() != 3 && (words.size() != 5 || !is_word(words[3], "samples") || call.integer(4) < 0))
    throw CommandError{syntax_error};
  const Draft& draft = call.draft();
  draft.exists() ? call.reply.integer(call.keys[0].size() + draft.size() + entry_overhead_bytes)
                 : call.reply.null();
}

void flush(Call& call, std::string_view name, std::optional<unsigned> database) {
  const Arguments words = call.arguments;
  if (words.size() > 2 || (words.size() == 2 && !is_word(words[1], "sync") && !is_word(words[1], "async")))
    throw CommandError{syntax_error};
  if (!call.server.settings.allow_flush)
    refuse_disabled(call,
                    "ERR FLUSHDB and FLUSHALL are disabled (allow_flush), because they reach every region");
  call.server.keyspace.flush(call.client, database);
  const Client& client = call.client;
  call.server.flush_log.add(std::string{name} + " by client " + std::to_string(client.id) + " (" +
                            call.caller.transport().info().peer +
                            (client.name.empty() ? "" : ", " + text::quote(client.name)) + ") empties " +
                            (database ? "database " + std::to_string(*database) : "all databases") +
                            " in every region");
  call.reply.ok();
}

}  // namespace

std::vector<Command> key_commands() {
  return {
      {"del", -2, del, Command::writes, many_keys, Need::presence},
      {"unlink", -2, del, Command::writes, many_keys, Need::presence},
      {"exists", -2, exists, Command::reads, many_keys, Need::look},
      {"touch", -2, exists, Command::reads, many_keys, Need::read},
      {"type", 2, type, Command::reads, one_key, Need::look},
      {"ttl", 2, report_expiry<seconds_unit, Base::now>, Command::reads, one_key, Need::look},
      {"pttl", 2, report_expiry<milliseconds_unit, Base::now>, Command::reads, one_key, Need::look},
      {"expiretime", 2, report_expiry<seconds_unit, Base::epoch>, Command::reads, one_key, Need::look},
      {"pexpiretime", 2, report_expiry<milliseconds_unit, Base::epoch>, Command::reads, one_key, Need::look},
      changing("expire", -3, expire<seconds_unit, Base::now>),
      changing("pexpire", -3, expire<milliseconds_unit, Base::now>),
      changing("expireat", -3, expire<seconds_unit, Base::epoch>),
      changing("pexpireat", -3, expire<milliseconds_unit, Base::epoch>),
      changing("persist", 2, persist),
      {"rename", 3, rename, Command::writes, two_keys, Need::rewrite},
      {"renamenx", 3, renamenx, Command::writes, two_keys, Need::rewrite},
      {"copy", -3, copy, Command::writes, two_keys, Need::rewrite},
      {"memory", -2},
      {"memory|help", 2, list_subcommands},
      {"memory|usage", -3, memory_usage, Command::reads, {2, 2, 1}, Need::look},
      {"flushdb", -1, [](Call& call) { flush(call, "FLUSHDB", call.client.database); }, Command::writes},
      {"flushall", -1, [](Call& call) { flush(call, "FLUSHALL", std::nullopt); }, Command::writes},
  };
}

}  // namespace geolru::server
