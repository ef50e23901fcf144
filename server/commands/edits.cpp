// server/commands/edits.cpp – the commands that read or change a part of a string, or count with it.
#include <algorithm>
#include <limits>

#include "server/commands/numbers.hpp"
#include "server/commands/table.hpp"

namespace geolru::server {
namespace {

std::string_view text_or(Call& call, std::string_view missing) {
  return call.draft().value(Type::string).value_or(missing);
}

void append(Call& call) {
  Draft& draft = call.draft();
  draft.write_at(draft.size(), call.arguments[2]);
  call.reply.integer(draft.size());
}

void getrange(Call& call) {
  std::int64_t first = call.integer(2);
  std::int64_t last = call.integer(3);
  const std::string_view text = text_or(call, "");
  const auto size = static_cast<std::int64_t>(text.size());
  if (first < 0 && last < first) return call.reply.bulk("");
  first = first < 0 ? std::max<std::int64_t>(size + first, 0) : first;
  last = std::min(last < 0 ? std::max<std::int64_t>(size + last, 0) : last, size - 1);
  if (first > last) return call.reply.bulk("");
  call.reply.bulk(text.substr(static_cast<std::size_t>(first), static_cast<std::size_t>(last - first) + 1));
}

void setrange(Call& call) {
  if (call.integer(2) < 0) throw CommandError{"ERR offset is out of range"};
  const auto offset = static_cast<std::size_t>(call.integer(2));
  const std::string_view part = call.arguments[3];
  const std::size_t size = text_or(call, "").size();
  if (part.empty()) return call.reply.integer(size);
  call.draft().write_at(offset, part);
  call.reply.integer(call.draft().size());
}

void add(Call& call, std::int64_t amount) {
  require_conditional_writes(call);
  const std::int64_t sum = checked_sum(checked_integer(text_or(call, "0")), amount);
  call.draft().add(amount, sum);
  call.reply.integer(sum);
}

void decrby(Call& call) {
  const std::int64_t amount = call.integer(2);
  if (amount == std::numeric_limits<std::int64_t>::min()) throw CommandError{"ERR decrement would overflow"};
  add(call, -amount);
}

void incrbyfloat(Call& call) {
  require_conditional_writes(call);
  const long double number = checked_float(text_or(call, "0"));
  std::string text = sum_as_text(number, checked_float(call.arguments[2]));
  call.reply.bulk(text);
  call.draft().amend(std::move(text));
}

constexpr Command counting(std::string_view name, int arity, void (*handler)(Call&)) {
  return {name, arity, handler, Command::writes | Command::increments, one_key, Need::rewrite};
}

}  // namespace

std::vector<Command> edit_commands() {
  return {
      reading("strlen", 2, [](Call& call) { call.reply.integer(text_or(call, "").size()); }),
      reading("getrange", 4, getrange),
      rewriting("append", 3, append),
      rewriting("setrange", 4, setrange),
      counting("incr", 2, [](Call& call) { add(call, 1); }),
      counting("decr", 2, [](Call& call) { add(call, -1); }),
      counting("incrby", 3, [](Call& call) { add(call, call.integer(2)); }),
      counting("decrby", 3, decrby),
      rewriting("incrbyfloat", 3, incrbyfloat, Command::returns_float),
  };
}

}  // namespace geolru::server
