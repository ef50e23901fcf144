#include "server/script/source.hpp"

#include <algorithm>

namespace geolru::server {
namespace {

/// Returns the size of the long string, such as [==[text]==], that `rest` begins with, or 0.
std::size_t long_string_size(std::string_view rest) {
  const std::size_t second = rest.starts_with('[') ? rest.find_first_not_of('=', 1) : std::string_view::npos;
  if (second == std::string_view::npos || rest[second] != '[') return 0;
  const std::string closing = ']' + std::string(second - 1, '=') + ']';
  const std::size_t end = rest.find(closing, second);
  return end == std::string_view::npos ? rest.size() : end + closing.size();
}

/// Returns the size of the comment, string or run of dots that `rest` begins with, or else 1.
std::size_t token_size(std::string_view rest) {
  if (rest.starts_with("--")) {
    const std::size_t size = long_string_size(rest.substr(2));
    return size != 0 ? size + 2 : rest.find_first_of("\r\n");
  }
  if (rest[0] == '"' || rest[0] == '\'') {
    std::size_t end = 1;
    while (end < rest.size() && rest[end] != rest[0]) end += rest[end] == '\\' ? 2 : 1;
    return end + 1;
  }
  if (rest.starts_with("..")) return rest.starts_with("...") ? 3 : 2;
  return std::max<std::size_t>(long_string_size(rest), 1);
}

/// Lua 5.1 ignores the backslash of an unknown escape, such as "\:", which Lua 5.4 rejects.
void append_quoted(std::string& to, std::string_view quoted) {
  constexpr std::string_view known = "abfnrtv\\\"'\r\n0123456789";
  for (std::size_t i = 0; i < quoted.size(); ++i) {
    const bool is_escape = quoted[i] == '\\' && i + 1 < quoted.size();
    if (is_escape && known.contains(quoted[++i])) to += '\\';
    to += quoted[i];
  }
}

}  // namespace

std::string adapt_source(std::string_view source) {
  std::string adapted;
  while (!source.empty()) {
    const std::string_view token = source.substr(0, token_size(source));
    if (token[0] == '"' || token[0] == '\'') {
      append_quoted(adapted, token);
    } else if (token == "..") {
      adapted.append("&").append(joiner_name).append(">>");
    } else if (token == "%") {
      adapted.append("//").append(joiner_name).append("^");
    } else {
      adapted += token;
    }
    source.remove_prefix(token.size());
  }
  return adapted;
}

}  // namespace geolru::server
