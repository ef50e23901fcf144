// server/resp/parser.hpp – splits a client's bytes into requests, which are the same in RESP2 and RESP3.
// Not thread-safe.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace geolru::server {

struct RequestLimits {
  std::size_t bytes = 0;      ///< Maximum size of a request as it is sent.
  std::size_t arguments = 0;  ///< Maximum number of arguments, the command's name included.
};

/// The output of a Parser. One Request may serve many parsers in turn.
struct Request {
  /// Views of the input, or of `unquoted` for an inline request. Empty for a blank line or an empty array.
  std::vector<std::string_view> arguments;
  std::size_t size = 0;  ///< Number of input bytes that the request took.
  std::string unquoted;
  std::string error;  ///< Why the input is malformed, in Redis' words where Redis has the same check.
};

enum class Parsed { complete, incomplete, malformed };

/// Parses an array of bulk strings, or an inline request: a line of words that may be quoted. Arrays cannot
/// nest. The total time is linear in the size of a request, however it is split into reads.
class Parser {
 public:
  /// Parses the request at the start of `input`. After `incomplete`, the next call must pass the same bytes
  /// again, with more appended. A request that announces more than a limit is malformed at once.
  [[nodiscard]] Parsed parse(std::string_view input, const RequestLimits& limits, Request& request);

 private:
  Parsed parse_array(std::string_view input, const RequestLimits& limits, Request& request);
  Parsed parse_inline(std::string_view input, const RequestLimits& limits, Request& request);

  // The progress in an incomplete request.
  std::size_t checked_bytes_ = 0;
  std::size_t arguments_left_ = 0;
};

/// Recognises the first frame of a node without TLS, which begins with a small multiple of 8 in 32 bits,
/// little-endian.
[[nodiscard]] inline bool is_from_node(std::string_view first) {
  return first.size() > 3 && first[0] % 8 == 0 && first[2] == '\0' && first[3] == '\0';
}

inline constexpr std::string_view not_for_nodes =
    "this port is for Redis clients; members and followers use that of listen";

}  // namespace geolru::server
