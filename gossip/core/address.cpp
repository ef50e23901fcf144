#include "gossip/core/address.hpp"

#include <arpa/inet.h>

#include <algorithm>
#include <charconv>

#include "crdt/base/text.hpp"

namespace geolru::gossip {

namespace {

constexpr std::size_t name_chars_max = 253;
constexpr std::size_t label_chars_max = 63;
constexpr std::size_t scope_chars_max = 15;

// The functions of <cctype> are avoided because they depend on the locale.
bool is_digit(char c) { return c >= '0' && c <= '9'; }
bool is_letter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }
bool is_label_char(char c) { return is_digit(c) || is_letter(c) || c == '-' || c == '_'; }

bool all_digits(std::string_view text) { return !text.empty() && std::ranges::all_of(text, is_digit); }

std::optional<std::uint16_t> parse_port(std::string_view text) {
  std::uint16_t port = 0;
  const bool is_valid = all_digits(text) && text.size() <= 5 &&
                        std::from_chars(text.data(), text.data() + text.size(), port).ec == std::errc{};
  return is_valid ? std::optional{port} : std::nullopt;
}

/// Removes and returns the text before the next `separator`, or the whole text if there is no separator.
std::string_view take_part(std::string_view& text, char separator) {
  const auto at = std::min(text.find(separator), text.size());
  const auto part = text.substr(0, at);
  text.remove_prefix(std::min(at + 1, text.size()));
  return part;
}

bool is_address(int family, std::string_view text) {
  in6_addr parsed{};
  return !text.contains('\0') && inet_pton(family, std::string{text}.c_str(), &parsed) == 1;
}

bool is_ipv4(std::string_view text) { return is_address(AF_INET, text); }

bool is_ipv6(std::string_view text) {
  if (const auto percent = text.find('%'); percent != std::string_view::npos) {
    const auto scope = text.substr(percent + 1);
    const auto fits = [](char c) { return is_label_char(c) || c == '.'; };
    if (scope.empty() || scope.size() > scope_chars_max || !std::ranges::all_of(scope, fits)) return false;
    text = text.substr(0, percent);
  }
  return is_address(AF_INET6, text);
}

bool is_name(std::string_view text) {
  if (text.size() > name_chars_max) return false;
  if (text.ends_with('.')) text.remove_suffix(1);  // A fully qualified name ends with a dot.
  std::string_view label;
  for (bool more = true; more;) {
    more = text.contains('.');
    label = take_part(text, '.');
    if (label.empty() || label.size() > label_chars_max || !std::ranges::all_of(label, is_label_char))
      return false;
    if (label.front() == '-' || label.back() == '-') return false;
  }
  // No top-level domain is numeric, so text that ends in a number is a malformed IPv4 address.
  return !all_digits(label);
}

}  // namespace

std::optional<HostPort> parse_host_port(std::string_view text) {
  const auto colon = text.rfind(':');
  if (colon == std::string_view::npos) return std::nullopt;
  const auto port = parse_port(text.substr(colon + 1));
  if (!port) return std::nullopt;

  auto host = text.substr(0, colon);
  if (host.starts_with('[')) {
    if (!host.ends_with(']')) return std::nullopt;
    host = host.substr(1, host.size() - 2);
    if (!is_ipv6(host)) return std::nullopt;
  } else if (!host.empty() && !is_ipv4(host) && !is_name(host)) {
    return std::nullopt;
  }
  return HostPort{.host = std::string{host}, .port = *port};
}

std::string with_default_port(const std::string& seed) {
  std::string completed = seed + ":7400";
  return !seed.empty() && parse_host_port(completed) ? completed : seed;
}

std::string to_address(std::string_view host, std::uint16_t port) {
  const bool bracketed = host.contains(':');
  return (bracketed ? '[' + std::string{host} + "]:" : std::string{host} + ':') + std::to_string(port);
}

std::string_view host_of(std::string_view text) { return text.substr(0, text.rfind(':')); }

bool is_numeric(std::string_view text) {
  const std::string_view host = host_of(text);
  return is_ipv4(host) ||
         (host.starts_with('[') && host.ends_with(']') && is_ipv6(host.substr(1, host.size() - 2)));
}

bool is_loopback(std::string_view text) {
  const std::string host = text::lower(host_of(text));
  return (is_ipv4(host) && host.starts_with("127.")) || host == "[::1]" || host == "localhost" ||
         host == "localhost.";
}

std::string to_address(const HostPort& host_port) { return to_address(host_port.host, host_port.port); }

}  // namespace geolru::gossip
