// server/commands/hashes.cpp – the commands on hashes. A hash is one value, so each commit writes all of it.
#include <algorithm>
#include <array>
#include <cmath>
#include <unordered_set>

#include "server/commands/numbers.hpp"
#include "server/commands/scan_options.hpp"
#include "server/commands/table.hpp"

namespace geolru::server {
namespace {

/// Returns the content of the field that the command names first.
std::optional<std::string_view> named_field(Call& call) { return call.draft().field(call.arguments[2]); }

void count_rewrite(Call& call) {
  call.server.hash_rewrites.add(call.server.keyspace, call.keys[0], call.draft().size(), call.server.now);
}

void count_read(Call& call) { call.drafts.count_read(call.draft().exists()); }

const Fields& read_fields(Call& call) {
  const Fields& fields = call.draft().fields();
  count_read(call);
  return fields;
}

std::size_t store_fields(Call& call, Arguments pairs, Fields::Edit edit = Fields::Edit::written) {
  const bool existed = call.draft().exists();
  const std::size_t added = call.draft().set_fields(pairs, edit);
  if (existed) count_rewrite(call);
  return added;
}

std::size_t set_fields(Call& call) {
  if (call.arguments.size() % 2 != 0) throw CommandError{wrong_arity(call.command)};
  return store_fields(call, call.arguments.subspan(2));
}

void set_named_field(Call& call, std::string_view content, Fields::Edit edit) {
  store_fields(call, std::array{call.arguments[2], content}, edit);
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
  const std::size_t erased = call.draft().erase_fields(call.arguments.subspan(2));
  if (erased != 0) count_rewrite(call);
  call.reply.integer(erased);
}

void hincrby(Call& call) {
  require_conditional_writes(call);
  const std::int64_t amount = call.integer(3);
  const std::string_view old = call.draft().fields().get(call.arguments[2]).value_or("0");
  const std::int64_t sum = checked_sum(checked_integer(old, "ERR hash value is not an integer"), amount);
  set_named_field(call, std::to_string(sum), Fields::Edit::added);
  call.reply.integer(sum);
}

void hincrbyfloat(Call& call) {
  require_conditional_writes(call);
  const long double amount = checked_float(call.arguments[3]);
  if (std::isinf(amount)) throw CommandError{"ERR value is NaN or Infinity"};
  const std::string_view old = call.draft().fields().get(call.arguments[2]).value_or("0");
  const std::string text = sum_as_text(checked_float(old, "ERR hash value is not a float"), amount);
  set_named_field(call, text, Fields::Edit::written);
  call.reply.bulk(text);
}

void hget(Call& call) {
  const std::optional<std::string_view> content = named_field(call);
  count_read(call);
  content ? call.reply.bulk(*content) : call.reply.null();
}

void hmget(Call& call) {
  const Fields& fields = read_fields(call);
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
  const Fields& fields = read_fields(call);
  HasNames&& HasContents ? call.reply.map(fields.count()) : call.reply.array(fields.count());
  fields.for_each([&](const Fields::Field& field) {
    if (HasNames) call.reply.bulk(field.name);
    if (HasContents) call.reply.bulk(field.content);
  });
}

/// Returns all matches at once, as Redis does for a small hash.
void hscan(Call& call) {
  static_cast<void>(parse_cursor(call.arguments[2]));
  const Fields& fields = call.draft().fields();
  const ScanOptions options = call.draft().exists() ? parse_scan_options(call, 3) : ScanOptions{};
  if (options.type) throw CommandError{syntax_error};
  std::vector<std::string_view> words;
  fields.for_each([&](const Fields::Field& field) {
    if (!matches_glob(options.pattern, field.name)) return;
    words.push_back(field.name);
    if (options.has_values) words.push_back(field.content);
  });
  call.reply.array(2);
  call.reply.bulk("0");
  call.reply.bulks(words);
}

/// Returns `count` distinct fields in random order, in time proportional to `count`.
std::vector<Fields::Field> sample(Call& call, const Fields& fields, std::size_t count) {
  std::vector<Fields::Field> chosen;
  if (count > fields.count() / 4) {
    fields.for_each([&](const Fields::Field& field) { chosen.push_back(field); });
    std::ranges::shuffle(chosen, call.server.random);
    chosen.resize(count);
  }
  for (std::unordered_set<const char*> names; chosen.size() < count;) {
    const Fields::Field field = fields.pick(call.server.random);
    if (names.insert(field.name.data()).second) chosen.push_back(field);
  }
  return chosen;
}

/// HRANDFIELD key [count [WITHVALUES]]. A negative count allows repetitions.
void hrandfield(Call& call) {
  constexpr std::int64_t repetitions_max = 1 << 20;
  const Arguments words = call.arguments;
  const std::int64_t count = words.size() > 2 ? call.integer(2) : 1;
  const bool has_contents = words.size() == 4 && is_word(words[3], "withvalues");
  if (words.size() > 3 && !has_contents) throw CommandError{syntax_error};
  if (count < -repetitions_max) throw CommandError{"ERR value is out of range"};
  const Fields& fields = read_fields(call);
  const bool is_empty = fields.count() == 0;
  if (words.size() == 2)
    return is_empty ? call.reply.null() : call.reply.bulk(fields.pick(call.server.random).name);

  const auto wanted = static_cast<std::size_t>(std::abs(count));
  const std::size_t size = count < 0 && !is_empty ? wanted : std::min(wanted, fields.count());
  const std::vector<Fields::Field> distinct = sample(call, fields, count < 0 ? 0 : size);
  const bool has_pairs = has_contents && call.reply.is_resp3();
  const std::size_t size_before = call.out.size();
  call.reply.array(has_contents && !has_pairs ? 2 * size : size);
  for (std::size_t i = 0; i < size; ++i) {
    if (call.out.size() - size_before > call.server.settings.max_buffer_bytes)
      throw CommandError{"ERR the reply would exceed max_buffer_bytes; ask for fewer fields at a time"};
    const Fields::Field field = count < 0 ? fields.pick(call.server.random) : distinct[i];
    if (has_pairs) call.reply.array(2);
    call.reply.bulk(field.name);
    if (has_contents) call.reply.bulk(field.content);
  }
}

void hexists(Call& call) { call.reply.integer(named_field(call).has_value()); }
void hstrlen(Call& call) { call.reply.integer(named_field(call).value_or("").size()); }
void hlen(Call& call) { call.reply.integer(call.draft().fields().count()); }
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
      rewriting("hincrbyfloat", 4, hincrbyfloat, Command::returns_float),
  };
}

}  // namespace geolru::server
