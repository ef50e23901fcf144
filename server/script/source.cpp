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

}  // namespace

std::string with_joiners(std::string_view source) {
  std::string adapted;
  while (!source.empty()) {
    const std::string_view token = source.substr(0, token_size(source));
    adapted += token;
    if (token == "..") adapted.append(joiner_name).append("..");
    source.remove_prefix(token.size());
  }
  return adapted;
}

}  // namespace geolru::server
