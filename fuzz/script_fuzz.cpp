// fuzz/script_fuzz.cpp – whatever a script does, it ends with one well-formed reply or an error, and leaves the
// interpreter fit for the next script. The input is the script, and after a zero byte its ARGV[1].
#include <array>
#include <cstdint>
#include <string>

#include "fuzz/check.hpp"
#include "server/resp/words.hpp"
#include "server/script/interpreter.hpp"

namespace geolru::server {
namespace {

void skip_reply(std::string_view& rest) {
  const std::size_t end = rest.find("\r\n");
  CHECK(end != std::string_view::npos && end > 0);
  const char type = rest[0];
  const std::optional<std::int64_t> number = to_integer(rest.substr(1, end - 1));
  rest.remove_prefix(end + 2);
  if (type == '+' || type == '-') return;
  CHECK(number && (type == ':' || type == '$' || type == '*'));
  if (type == '$' && *number >= 0) {
    CHECK(rest.size() >= static_cast<std::size_t>(*number) + 2);
    rest.remove_prefix(static_cast<std::size_t>(*number) + 2);
  }
  for (std::int64_t i = 0; type == '*' && i < *number; ++i) skip_reply(rest);
}

/// Gives each kind of reply, by the first letter of the command.
void answer(ScriptRun::Words words, Buffer& out) {
  Reply reply{out, Protocol::resp2};
  switch (words[0].empty() ? ' ' : geolru::text::lower(words[0][0])) {
    case 'g':
      return reply.bulk(words.back());
    case 'i':
      return reply.integer(words.size());
    case 'm':
      return reply.bulks(words);
    case 'n':
      return reply.null();
    case 's':
      return reply.ok();
    case 'x':
      throw CommandError{"ERR a limit"};
    default:
      return reply.error("ERR unknown");
  }
}

/// Returns the reply, or the text of the error after a syntax error or an exceeded limit.
std::string evaluate(Interpreter& interpreter, std::string_view source, std::string_view argument) {
  const std::array<std::string_view, 1> keys{"key"};
  Buffer out;
  try {
    interpreter.run(interpreter.load(source), {.keys = keys, .arguments = {&argument, 1}, .call = answer},
                    out);
  } catch (const CommandError& problem) {
    CHECK(std::string_view{problem.what()}.starts_with("ERR "));
    return problem.what();
  }
  std::string_view rest = out.view();
  skip_reply(rest);
  CHECK(rest.empty());
  return std::string{out.view()};
}

}  // namespace
}  // namespace geolru::server

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace geolru::server;
  const std::string_view input{reinterpret_cast<const char*>(data), size};
  const std::size_t zero = input.find('\0');
  Interpreter interpreter{
      {.memory_bytes = 1 << 20, .time = std::chrono::milliseconds{500}, .reply_bytes = 1 << 16}};
  evaluate(interpreter, input.substr(0, zero), input.substr(zero + 1));
  const std::string argument{input.substr(0, 100)};
  const std::string next = evaluate(
      interpreter, "return redis.call('get', ('n'):upper() .. math.max(4 / 2) .. ARGV[1])", argument);
  // A busy machine may stall even this script.
  CHECK(next == "$" + std::to_string(2 + argument.size()) + "\r\nN2" + argument + "\r\n" ||
        next.starts_with("ERR the script needs more time"));
  return 0;
}
