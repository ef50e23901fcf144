// server/resp/reply.hpp – writes replies in RESP2 or RESP3. Not thread-safe.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <string>
#include <string_view>

#include "server/resp/buffer.hpp"

namespace geolru::server {

/// The version of Redis whose commands these are. Clients choose their features by it.
inline constexpr std::string_view redis_version = "7.4.0";
inline constexpr int redis_version_number = 0x070400;

enum class Protocol : std::uint8_t { resp2 = 2, resp3 = 3 };

/// Appends to a buffer. Types that RESP2 lacks are written as Redis writes them for RESP2 clients.
class Reply {
 public:
  Reply(Buffer& out, Protocol protocol) : out_{out}, is_resp3_{protocol == Protocol::resp3} {}

  [[nodiscard]] bool is_resp3() const { return is_resp3_; }

  void ok() { out_.append("+OK\r\n"); }
  void status(std::string_view text) { line('+', text); }
  /// `text` begins with the error's code, such as "ERR". Line ends in it become spaces.
  void error(std::string_view text) { line('-', text); }
  void null_array() { out_.append(is_resp3_ ? "_\r\n" : "*-1\r\n"); }
  void null() { out_.append(is_resp3_ ? "_\r\n" : "$-1\r\n"); }

  template <typename Integer>
  void integer(Integer number) {
    header(':', static_cast<std::int64_t>(number));
  }

  void boolean(bool is_true) {
    if (!is_resp3_) return integer(is_true);
    out_.append(is_true ? "#t\r\n" : "#f\r\n");
  }

  void bulk(std::string_view bytes) { blob('$', bytes); }

  /// `digits` is a floating-point number.
  void real(std::string_view digits) { is_resp3_ ? line(',', digits) : bulk(digits); }

  /// Text for people, which redis-cli prints without quotes.
  void text(const std::string& text) { is_resp3_ ? blob('=', "txt:" + text) : bulk(text); }

  // The caller writes the elements after each of these.
  void array(std::size_t size) { header('*', size); }
  void set(std::size_t size) { header(is_resp3_ ? '~' : '*', size); }
  void map(std::size_t pairs) { is_resp3_ ? header('%', pairs) : array(2 * pairs); }
  void push(std::size_t size) { header(is_resp3_ ? '>' : '*', size); }

  /// Writes the key of a map's pair. The caller writes the value to the result.
  Reply& field(std::string_view name) {
    bulk(name);
    return *this;
  }

  template <typename Strings>
  void bulks(const Strings& strings) {
    array(strings.size());
    for (const auto& each : strings) bulk(each);
  }

 private:
  static constexpr std::size_t digits_max = 20;
  static constexpr std::size_t header_bytes_max = digits_max + 3;

  static char* end_line(char* at) {
    at[0] = '\r';
    at[1] = '\n';
    return at + 2;
  }

  template <typename Integer>
  static char* put_header(char* at, char type, Integer number) {
    *at++ = type;
    return end_line(std::to_chars(at, at + digits_max, number).ptr);
  }

  template <typename Integer>
  void header(char type, Integer number) {
    out_.commit(put_header(out_.prepare(header_bytes_max), type, number));
  }

  void blob(char type, std::string_view bytes) {
    char* const at = put_header(out_.prepare(header_bytes_max + bytes.size() + 2), type, bytes.size());
    out_.commit(end_line(std::copy(bytes.begin(), bytes.end(), at)));
  }

  void line(char type, std::string_view text) {
    char* at = out_.prepare(text.size() + 3);
    *at++ = type;
    const auto is_line_end = [](char c) { return c == '\r' || c == '\n'; };
    out_.commit(end_line(std::replace_copy_if(text.begin(), text.end(), at, is_line_end, ' ')));
  }

  Buffer& out_;
  bool is_resp3_;
};

}  // namespace geolru::server
