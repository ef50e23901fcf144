// lib/config/url.cpp – reads a worker's URL, and merges it with arguments and variables. No error repeats the
// whole URL, because a mistaken one may hold a secret.
#include <algorithm>
#include <charconv>
#include <format>
#include <set>
#include <stdexcept>

#include <geolru/config.hpp>

#include "crdt/base/text.hpp"
#include "gossip/core/address.hpp"
#include "lib/config/option_table.hpp"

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
      refuse_url(std::format(
          "has no address as host {}; write geolru://host,host:port,[v6]/cluster?option=value", i + 1));
  }
  return seeds;
}

/// Sets the option of each item in a URL's query, and adds its name to `named`. Throws if the name is already there.
void apply_query(std::string_view query, Options& options, std::set<std::string>& named) {
  while (!query.empty()) {
    std::string_view item = take_until(query, '&');
    if (item.empty()) continue;
    const bool has_value = item.contains('=');
    const std::string name = percent_decoded(take_until(item, '='));
    if (const std::string word = text::lower(name);
        word == "secret" || word == "secrets" || word == "password")
      refuse_secret();
    // An unknown name may be part of a password before the hosts, or a secret with the padding of base64.
    const bool is_known = std::ranges::count(option_table(), name, &OptionSetter::name) != 0;
    const bool may_be_secret = name.size() > shown_name_bytes_max || item.empty() || may_hold_password(item);
    if (!has_value || (!is_known && may_be_secret))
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

/// `docker run --env-file` keeps the quotes around a value.
std::string_view unquoted(std::string_view url) {
  url = text::trim(url);
  const bool is_quoted =
      url.size() > 1 && url.front() == url.back() && (url.front() == '"' || url.front() == '\'');
  return is_quoted ? text::trim(url.substr(1, url.size() - 2)) : url;
}

struct UrlParts {
  std::string_view hosts, path, query, fragment;
};

/// Splits the text that follows the scheme.
UrlParts split_url(std::string_view rest) {
  std::string_view query = take_until(rest, '#'), path = take_until(query, '?');
  const std::string_view hosts = take_until(path, '/');
  if (path.ends_with('/')) path.remove_suffix(1);
  return {hosts, path, query, rest};
}

void apply_implied(Options& options) {
  options.follow = true;
  options.confirm_writes = true;
  if (!options.log) options.log = log_to_stderr;
}

/// Sets the options that a URL names, and not those that it only implies.
void apply_url(std::string_view url, Options& options) {
  url = unquoted(url);
  if (!text::lower(url).starts_with(scheme))
    refuse_url("must begin with geolru://; a server logs the URL for its workers");
  // A password before the hosts may itself contain a slash or a question mark.
  if (url.find('@') < url.find('=', url.find('?'))) refuse_secret();
  const auto [hosts, path, query, fragment] = split_url(url.substr(scheme.size()));
  if (path.find_first_of("/&=") != std::string_view::npos)
    refuse_url(
        "has a path that is no name of a cluster; write ? before the options, and percent-encode the name");

  std::set<std::string> named;
  if (!path.empty()) named.insert("cluster");
  if (!hosts.empty()) named.insert("seeds");
  if (!path.empty()) options.cluster = percent_decoded(path);
  if (!hosts.empty()) options.seeds = seeds_of(hosts);
  apply_query(query, options, named);
  // A node has one kind of credentials, so the URL's kind replaces the others.
  const bool has_secret_file = named.contains("secret_file"), has_tls = named.contains("tls_certificate");
  if (has_secret_file || has_tls) options.secrets.clear();
  if (has_secret_file && !has_tls) options.tls = {};
  if (has_tls && !has_secret_file) options.secret_file.clear();
}

void apply_url_variable(const std::string& url, Options& options) {
  const std::string secret_file = options.secret_file;
  try {
    apply_url(url, options);
  } catch (const std::invalid_argument& error) {
    constexpr std::string_view lead = "geolru: ";
    throw std::invalid_argument{"geolru: GEOLRU_URL: " + std::string{error.what()}.substr(lead.size())};
  }
  // A secret in a variable overrides the URL's file, like any other single variable.
  if (read_variable("secret") || read_variable("secrets")) options.secret_file = secret_file;
}

/// Credentials do not count, because their variables also accompany a worker's URL.
bool is_configured_otherwise(const OptionSources& sources, Options options) {
  sources.arguments(options);
  return sources.url || !options.listen.empty() || !options.seeds.empty() ||
         std::ranges::any_of(option_names(), [](std::string_view name) {
           return !name.starts_with("secret") && !name.starts_with("tls_") && read_variable(name);
         });
}

/// Warns of the variables that are ignored, and returns GEOLRU_URL unless it is among them.
std::optional<std::string> review_environment(const OptionSources& sources, const Options& defaults) {
  std::vector<std::string> warnings = misspelt_variables();
  std::optional<std::string> url = read_variable("url");
  if (url && !names_in_url(*url) && is_configured_otherwise(sources, defaults)) {
    warnings.emplace_back(
        "GEOLRU_URL is ignored, because it does not begin with geolru://; set it to the URL that a server "
        "logs for its workers, or rename the variable");
    url.reset();
  }
  for (const std::string& warning : warnings)
    defaults.log ? defaults.log(LogLevel::warning, warning) : log_to_stderr(LogLevel::warning, warning);
  return url;
}

bool has_secret(const Options& options) { return !options.secrets.empty() || !options.secret_file.empty(); }

void add_missing_credentials(const Options& from, Options& options) {
  if (has_secret(options) || options.insecure) return;
  if (options.tls.certificate.empty()) options.secret_file = from.secret_file;
  if (options.tls.ca.empty() && options.tls.allow.empty()) options.tls.allow = from.tls.allow;
  for (const auto file : {&TlsFiles::certificate, &TlsFiles::key, &TlsFiles::ca})
    if ((options.tls.*file).empty()) options.tls.*file = from.tls.*file;
}

/// Applies the single variables, then the caller's own URL, and then the arguments.
Options with_own_url(std::string_view url, const OptionSources& sources, Options options) {
  apply_implied(options);
  if (sources.reads_environment) {
    apply_variables(options);
    options.listen = options.advertise = "";  // These belong to the member of this host.
  }
  apply_url(url, options);
  Options given;
  sources.arguments(given);
  if (has_secret(given) || !given.tls.certificate.empty() || !given.tls.ca.empty()) {
    options.secrets.clear();
    options.secret_file.clear();
  }
  sources.arguments(options);
  return options;
}

/// Like with_own_url(), with GEOLRU_URL as the weakest source.
Options with_both_urls(const std::string& variable, std::string_view url, const OptionSources& sources,
                       const Options& defaults) {
  Options inherited = defaults;
  if (const auto cluster = read_variable("cluster")) inherited.cluster = text::trim(*cluster);
  apply_url_variable(variable, inherited);
  if (with_own_url(url, {.reads_environment = false, .arguments = sources.arguments}, inherited).cluster ==
      inherited.cluster)
    return with_own_url(url, sources, inherited);
  Options options = with_own_url(url, sources, defaults);
  add_missing_credentials(inherited, options);
  return options;
}

}  // namespace

std::optional<UrlNames> names_in_url(std::string_view text) {
  text = unquoted(text);
  const std::size_t at = text::lower(text).find(scheme);
  if (at == std::string::npos) return std::nullopt;
  const UrlParts parts = split_url(text.substr(at + scheme.size()));
  return UrlNames{percent_decoded(parts.path), percent_decoded(parts.fragment)};
}

Options merge_options(const OptionSources& sources, Options defaults) {
  const auto variable = sources.reads_environment ? review_environment(sources, defaults) : std::nullopt;
  if (sources.url && variable) return with_both_urls(*variable, *sources.url, sources, defaults);
  if (sources.url) return with_own_url(*sources.url, sources, std::move(defaults));
  if (variable) apply_implied(defaults);
  sources.arguments(defaults);
  if (variable) apply_url_variable(*variable, defaults);
  if (sources.reads_environment) apply_variables(defaults);
  return defaults;
}

Options options_from_url(std::string_view url, Options options) {
  return merge_options({.url = url, .reads_environment = false}, std::move(options));
}

Options options_from_env(Options defaults) { return merge_options({}, std::move(defaults)); }

}  // namespace geolru
