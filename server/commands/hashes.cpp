// server/commands/hashes.cpp – the commands on hashes. A change decodes the whole hash, and writes it all.
#include <algorithm>
#include <cmath>

#include "server/commands/fields.hpp"
#include "server/commands/numbers.hpp"
#include "server/commands/scan_options.hpp"
#include "server/commands/table.hpp"

namespace geolru::server {
namespace {

Fields fields_of(Call& call) { return Fields{call.draft().value(Type::hash).value_or("")}; }

/// Returns the content of the field that the command names first.
std::optional<std::string_view> named_field(Call& call) {
  return Fields::look_up(call.draft().value(Type::hash).value_or(""), call.arguments[2]);
}

void store_fields(Call& call, const Fields& fields) {
  std::string encoded = fields.encode();
  if (call.draft().exists())
    call.server.hash_rewrites.add(call.server.keyspace, call.keys[0], encoded.size(), call.server.now);
  encoded.empty() ? call.draft().erase(true) : call.draft().amend(Type::hash, std::move(encoded));
}

void count_read(Call& call) { call.drafts.count_read(call.draft().exists()); }

Fields read_fields(Call& call) {
  Fields fields = fields_of(call);
  count_read(call);
  return fields;
}

std::size_t set_fields(Call& call) {
  if (call.arguments.size() % 2 != 0) throw CommandError{wrong_arity(call.command)};
  Fields fields = fields_of(call);
  std::size_t added = 0;
  for (std::size_t i = 2; i < call.arguments.size(); i += 2)
    added += !fields.set(call.arguments[i], call.arguments[i + 1]);
  store_fields(call, fields);
  return added;
}

void hmset(Call& call) {
  set_fields(call);
  call.reply.ok();
}

void hsetnx(Call& call) {
  require_conditional_writes(call);
  const bool is_absent = !named_field(call);
  call.reply.integer(is_absent ? set_fields(call) : 0);
}

void hdel(Call& call) {
  Fields fields = fields_of(call);
  std::size_t erased = 0;
  for (const std::string_view name : call.arguments.subspan(2)) erased += fields.set(name, std::nullopt);
  if (erased != 0) store_fields(call, fields);
  call.reply.integer(erased);
}

void hincrby(Call& call) {
  require_conditional_writes(call);
  const std::int64_t amount = call.integer(3);
  Fields fields = fields_of(call);
  const std::string_view old = fields.get(call.arguments[2]).value_or("0");
  const std::int64_t sum = checked_sum(checked_integer(old, "ERR hash value is not an integer"), amount);
  const std::string text = std::to_string(sum);
  fields.set(call.arguments[2], text);
  store_fields(call, fields);
  call.reply.integer(sum);
}

void hincrbyfloat(Call& call) {
  require_conditional_writes(call);
  const long double amount = checked_float(call.arguments[3]);
  if (std::isinf(amount)) throw CommandError{"ERR value is NaN or Infinity"};
  Fields fields = fields_of(call);
  const std::string_view old = fields.get(call.arguments[2]).value_or("0");
  const std::string text = sum_as_text(checked_float(old, "ERR hash value is not a float"), amount);
  fields.set(call.arguments[2], text);
  store_fields(call, fields);
  call.reply.bulk(text);
}

void hget(Call& call) {
  const std::optional<std::string_view> content = named_field(call);
  count_read(call);
  content ? call.reply.bulk(*content) : call.reply.null();
}

void hmget(Call& call) {
  Fields fields = read_fields(call);
  call.reply.array(call.arguments.size() - 2);
  std::size_t bytes = 0;
  for (const std::string_view name : call.arguments.subspan(2)) {
    const std::optional<std::string_view> content = fields.get(name);
    if (bytes > call.server.settings.max_buffer_bytes)
      throw CommandError{"ERR the reply would exceed max_buffer_bytes; ask for fewer fields at a time"};
    bytes += content.value_or("").size();
    content ? call.reply.bulk(*content) : call.reply.null();
  }
}

template <bool HasNames, bool HasContents>
void list_fields(Call& call) {
  const Fields fields = read_fields(call);
  HasNames&& HasContents ? call.reply.map(fields.all().size()) : call.reply.array(fields.all().size());
  for (const auto& [name, content] : fields.all()) {
    if (HasNames) call.reply.bulk(name);
    if (HasContents) call.reply.bulk(*content);
  }
}

/// Returns all matches at once, as Redis does for a small hash.
void hscan(Call& call) {
  static_cast<void>(parse_cursor(call.arguments[2]));
  const Fields fields = fields_of(call);
  const ScanOptions options = call.draft().exists() ? parse_scan_options(call, 3) : ScanOptions{};
  if (options.type) throw CommandError{syntax_error};
  std::vector<std::string_view> words;
  for (const auto& [name, content] : fields.all()) {
    if (!matches_glob(options.pattern, name)) continue;
    words.push_back(name);
    if (options.has_values) words.push_back(*content);
  }
  call.reply.array(2);
  call.reply.bulk("0");
  call.reply.bulks(words);
}

/// HRANDFIELD key [count [WITHVALUES]]. A negative count allows repetitions.
void hrandfield(Call& call) {
  constexpr std::int64_t repetitions_max = 1 << 20;
  const Arguments words = call.arguments;
  const std::int64_t count = words.size() > 2 ? call.integer(2) : 1;
  const bool has_contents = words.size() == 4 && is_word(words[3], "withvalues");
  if (words.size() > 3 && !has_contents) throw CommandError{syntax_error};
  if (count < -repetitions_max) throw CommandError{"ERR value is out of range"};
  std::vector<Fields::Field> fields = read_fields(call).all();
  std::ranges::shuffle(fields, call.server.random);
  if (words.size() == 2) return fields.empty() ? call.reply.null() : call.reply.bulk(fields[0].name);

  const auto wanted = static_cast<std::size_t>(std::abs(count));
  const std::size_t size = count < 0 && !fields.empty() ? wanted : std::min(wanted, fields.size());
  const bool has_pairs = has_contents && call.reply.is_resp3();
  const std::size_t size_before = call.out.size();
  call.reply.array(has_contents && !has_pairs ? 2 * size : size);
  for (std::size_t i = 0; i < size; ++i) {
    if (call.out.size() - size_before > call.server.settings.max_buffer_bytes)
      throw CommandError{"ERR the reply would exceed max_buffer_bytes; ask for fewer fields at a time"};
    const Fields::Field& field = fields[count < 0 ? call.server.random() % fields.size() : i];
    if (has_pairs) call.reply.array(2);
    call.reply.bulk(field.name);
    if (has_contents) call.reply.bulk(*field.content);
  }
}

void hexists(Call& call) { call.reply.integer(named_field(call).has_value()); }
void hstrlen(Call& call) { call.reply.integer(named_field(call).value_or("").size()); }
void hlen(Call& call) { call.reply.integer(fields_of(call).all().size()); }
void hset(Call& call) { call.reply.integer(set_fields(call)); }

}  // namespace

std::vector<Command> hash_commands() {
  return {
      reading("hget", 3, hget),
      reading("hmget", -3, hmget),
      reading("hgetall", 2, list_fields<true, true>),
      reading("hkeys", 2, list_fields<true, false>),
      reading("hvals", 2, list_fields<false, true>),
      reading("hexists", 3, hexists),
      reading("hstrlen", 3, hstrlen),
      reading("hlen", 2, hlen),
      reading("hscan", -3, hscan),
      reading("hrandfield", -2, hrandfield),
      rewriting("hset", -4, hset),
      rewriting("hmset", -4, hmset),
      rewriting("hsetnx", 4, hsetnx),
      changing("hdel", -3, hdel),
      rewriting("hincrby", 4, hincrby),
      rewriting("hincrbyfloat", 4, hincrbyfloat),
  };
}

}  // namespace geolru::server
