// fuzz/resp_fuzz.cpp – the server's request parser gives the same requests and the same error however a
// client's bytes are split into reads, and keeps to its limits. The glob matcher gets the arguments.
#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "fuzz/check.hpp"
#include "server/resp/parser.hpp"
#include "server/resp/reply.hpp"
#include "server/resp/words.hpp"

namespace geolru::server {
namespace {

using Words = std::vector<std::string>;

struct Outcome {
  std::vector<Words> requests;
  std::size_t consumed = 0;
  std::string error;

  friend bool operator==(const Outcome&, const Outcome&) = default;
};

Outcome parse_in_reads(std::string_view input, std::size_t read_bytes, const RequestLimits& limits) {
  constexpr std::size_t header_bytes_max = 22;
  Outcome outcome;
  Parser parser;
  Request request;
  for (std::size_t received = 0; received < input.size();) {
    received = std::min(received + read_bytes, input.size());
    // Each read moves the bytes to an allocation of their exact size, so that a stale view or an overrun shows.
    const std::vector<char> moved(input.begin() + outcome.consumed, input.begin() + received);
    std::string_view rest{moved.data(), moved.size()};
    Parsed parsed{};
    while ((parsed = parser.parse(rest, limits, request)) == Parsed::complete) {
      CHECK(request.size > 0 && request.size <= std::min(rest.size(), limits.bytes));
      CHECK(request.arguments.size() <= limits.arguments);
      outcome.requests.emplace_back(request.arguments.begin(), request.arguments.end());
      outcome.consumed += request.size;
      rest.remove_prefix(request.size);
    }
    if (parsed == Parsed::malformed) {
      CHECK(!request.error.empty());
      outcome.error = request.error;
      break;
    }
    CHECK(rest.size() <= limits.bytes + header_bytes_max);
  }
  return outcome;
}

/// A transaction queues its requests by encoding them again.
void check_round_trip(const Words& words) {
  Buffer encoded;
  Reply{encoded, Protocol::resp2}.bulks(words);
  const Outcome again = parse_in_reads(encoded.view(), encoded.size(), {encoded.size(), words.size()});
  CHECK(again.requests == std::vector<Words>{words});
}

void check_words(const std::string& pattern, const std::string& text) {
  if (matches_glob(pattern, text)) {
    CHECK(text.starts_with(literal_prefix(pattern)));
    CHECK(matches_glob("*" + pattern, pattern + text));
  }
  std::string escaped;
  for (const char c : text) escaped += {'\\', c};
  CHECK(matches_glob(escaped, text) && !matches_glob(escaped + "?", text));
  if (const auto number = to_integer(text)) CHECK(std::to_string(*number) == text);
}

}  // namespace
}  // namespace geolru::server

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace geolru::server;
  const std::string_view input{reinterpret_cast<const char*>(data), size};
  // A parser that refused everything would pass the checks below.
  check_round_trip({std::string{input.substr(0, size / 2)}, std::string{input.substr(size / 2)}});
  for (const RequestLimits limits : {RequestLimits{40, 3}, RequestLimits{1 << 20, 1 << 20}}) {
    const Outcome whole = parse_in_reads(input, size, limits);
    CHECK(parse_in_reads(input, 1, limits) == whole);
    CHECK(parse_in_reads(input, 7, limits) == whole);
    for (const Words& words : whole.requests) {
      check_round_trip(words);
      if (!words.empty()) check_words(words.front(), words.back());
    }
  }
  return 0;
}
