// lib/config/url.cpp – implements options_from_url of <geolru/config.hpp>. No error repeats the whole URL, because
// a mistaken one may hold a secret.
#include <charconv>
#include <set>
#include <stdexcept>

#include <geolru/config.hpp>

#include "crdt/text.hpp"
#include "gossip/core/address.hpp"

namespace geolru {
namespace {

constexpr std::string_view scheme = "geolru://";
/// No option has a longer name, and a longer word may be a secret.
constexpr std::size_t shown_name_bytes_max = 32;

[[noreturn]] void refuse_url(const std::string& why) {
  throw std::invalid_argument{"geolru: the URL " + why};
}

[[noreturn]] void refuse_secret() {
  refuse_url(
      "holds a password or secret, but URLs get logged; remove it, and set secret_file or GEOLRU_SECRET");
}

/// Removes and returns the text up to `separator`, and drops the separator.
std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return part;
}

/// As in browsers, a percent sign without two hexadecimal digits stands for itself, so "0.1%" needs no encoding.
std::string percent_decoded(std::string_view text) {
  std::string decoded;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char* const at = text.data() + i;
    unsigned char byte = 0;
    const bool is_escape =
        *at == '%' && i + 2 < text.size() && std::from_chars(at + 1, at + 3, byte, 16).ptr == at + 3;
    decoded += is_escape ? static_cast<char>(byte) : *at;
    if (is_escape) i += 2;
  }
  return decoded;
}

std::vector<std::string> seeds_of(std::string_view hosts) {
  std::vector<std::string> seeds = text::split_list(percent_decoded(hosts));
  for (std::size_t i = 0; i < seeds.size(); ++i) {
    seeds[i] = gossip::with_default_port(seeds[i]);
    if (!gossip::parse_host_port(seeds[i]))
      refuse_url("has no address as host " + std::to_string(i + 1) +
                 "; write geolru://host,host:port,[v6]/cluster?option=value");
  }
  return seeds;
}

/// Sets the option of each item in a URL's query, and adds its name to `named`. Throws if the name is already there.
void apply_query(std::string_view query, Options& options, std::set<std::string>& named) {
  while (!query.empty()) {
    std::string_view item = take_until(query, '&');
    if (item.empty()) continue;
    const bool has_value = item.find('=') != std::string_view::npos;
    const std::string name = percent_decoded(take_until(item, '='));
    if (const std::string word = text::lower(name);
        word == "secret" || word == "secrets" || word == "password")
      refuse_secret();
    if (!has_value || name.size() > shown_name_bytes_max)
      refuse_url("has an item in its query that is no option; write name=value, and & between the items");
    if (!named.insert(name).second) refuse_url("sets " + text::quote(name) + " twice; remove one");
    // A mistaken separator makes the later items part of this value, which an error would repeat.
    const std::string value = percent_decoded(item);
    for (const std::string_view word : {"secret=", "secrets=", "password="})
      if (text::lower(value).find(word) != std::string::npos) refuse_secret();
    if (const std::size_t next = item.find_first_of("?;");
        next != item.npos && item.find('=', next) != item.npos)
      refuse_url("has ? or ; between the items of its query; write &");
    set_option(options, name, value);
  }
}

}  // namespace

Options options_from_url(std::string_view url, Options options) {
  url = text::trim(url);
  // `docker run --env-file` keeps the quotes around a value.
  if (url.size() > 1 && url.front() == url.back() && (url.front() == '"' || url.front() == '\''))
    url = url.substr(1, url.size() - 2);
  if (text::lower(url.substr(0, scheme.size())) != scheme)
    refuse_url("must begin with geolru://; a server logs the URL for its workers");
  url.remove_prefix(scheme.size());
  // A password before the hosts may itself contain a slash or a question mark.
  if (url.find('@') < url.find('=', url.find('?'))) refuse_secret();

  std::string_view query = take_until(url, '#'), path = take_until(query, '?');
  const std::string_view hosts = take_until(path, '/');
  if (path.ends_with('/')) path.remove_suffix(1);
  if (path.find_first_of("/&=") != std::string_view::npos)
    refuse_url(
        "has a path that is no name of a cluster; write ? before the options, and percent-encode the name");

  std::set<std::string> named;
  if (!path.empty()) named.insert("cluster");
  if (!hosts.empty()) named.insert("seeds");
  options.follow = options.confirm_writes = true;
  apply_query(query, options, named);
  if (!path.empty()) options.cluster = percent_decoded(path);
  if (!hosts.empty()) options.seeds = seeds_of(hosts);
  // A node has one kind of credentials, so the URL's kind replaces the others.
  const bool has_secret_file = named.contains("secret_file"), has_tls = named.contains("tls_certificate");
  if (has_secret_file || has_tls) options.secrets.clear();
  if (has_secret_file && !has_tls) options.tls = {};
  if (has_tls && !has_secret_file) options.secret_file.clear();
  if (!options.log) options.log = log_to_stderr;
  return options;
}

}  // namespace geolru
