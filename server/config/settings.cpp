#include "server/config/settings.hpp"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <limits>
#include <stdexcept>

#include <geolru/config.hpp>

#include "crdt/base/text.hpp"
#include "server/base/databases.hpp"
#include "server/base/log.hpp"
#include "server/config/setting_names.hpp"
#include "server/net/socket.hpp"
#include "server/resp/words.hpp"

namespace geolru::server {
namespace {

using Text = std::string_view;

[[noreturn]] void refuse_value(Text text, Text wanted) {
  throw std::invalid_argument{text::quote(text) + " is not " + std::string{wanted}};
}

unsigned read_number(Text text, unsigned least, unsigned most, Text wanted, int base = 10) {
  const std::optional<unsigned> number = parse_digits<unsigned>(text, base);
  if (!number || *number < least || *number > most) refuse_value(text, wanted);
  return *number;
}

Port read_port(Text text) {
  if (text == "0" || is_word(text, "off")) return std::nullopt;
  if (is_word(text, "any")) return std::uint16_t{0};
  return static_cast<std::uint16_t>(read_number(text, 1, 65535, R"(a port from 1 to 65535, "any" or "off")"));
}

std::optional<HostPort> read_http(Text text) {
  const std::size_t colon = text.rfind(':');
  const Port port = read_port(text.substr(colon + 1));
  if (!port) return std::nullopt;
  const Text host = colon == Text::npos ? "127.0.0.1" : colon == 0 ? "*" : text.substr(0, colon);
  check_host(std::string{host});
  return HostPort{std::string{host}, *port};
}

/// Sentinel's messages separate their parts by spaces.
bool is_one_word(Text text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

std::vector<std::string> read_hosts(Text text) {
  std::vector<std::string> hosts = parse_address_list(text);
  if (hosts.empty()) refuse_value(text, "a list of addresses");
  for (const std::string& host : hosts) check_host(host);
  return hosts;
}

std::size_t read_limit(Text text) {
  const std::size_t bytes = parse_size(text);
  if (bytes < (std::size_t{64} << 10)) refuse_value(text, "a size of at least 64KiB");
  return bytes;
}

/// Refuses an empty value, because an unset shell variable must not turn authentication off.
Text read_credential(Text text) {
  if (text.empty()) throw std::invalid_argument{"it is empty; leave the setting out for no password"};
  return text;
}

LogLevel read_level(Text text) {
  if (is_word(text, "warn")) return LogLevel::warning;
  constexpr std::array names{"debug", "info", "warning", "error"};
  for (std::size_t i = 0; i < names.size(); ++i)
    if (is_word(text, names.at(i))) return static_cast<LogLevel>(i);
  refuse_value(text, "debug, info, warning or error");
}

struct OwnSetting {
  SettingInfo info;
  void (*set)(Settings&, Text);
};

constexpr auto own_settings = std::to_array<OwnSetting>({
    {{"bind", "LIST", "Addresses for clients: IP addresses, localhost (the default), or * for all"},
     [](Settings& s, Text t) { s.bind = read_hosts(t); }},
    {{"port", "PORT", "Port for clients without TLS (6379); any picks a free one, and off or 0 opens none"},
     [](Settings& s, Text t) { s.port = read_port(t); }},
    {{"tls_port", "PORT", "Port for clients with TLS (off)"},
     [](Settings& s, Text t) { s.tls_port = read_port(t); }},
    {{"unix_socket", "PATH", "Unix socket for clients"}, [](Settings& s, Text t) { s.unix_socket = t; }},
    {{"unix_socket_mode", "OCTAL", "Permissions of the Unix socket (660)"},
     [](Settings& s, Text t) { s.unix_socket_mode = read_number(t, 0, 0777, "a mode such as 660", 8); }},
    {{"http", "ADDRESS", "PORT on loopback, or HOST:PORT, for /metrics, /healthz, /readyz and /status (off)"},
     [](Settings& s, Text t) { s.http = read_http(t); }},
    {{"sentinel_name", "TEXT", "Act as a Redis Sentinel, with this master name (off)"},
     [](Settings& s, Text t) {
       if (!t.empty() && !is_one_word(t)) refuse_value(t, "a name in ASCII without spaces");
       s.sentinel_name = t;
     }},
    {{"sentinel_announce", "ADDRESS",
      "HOST:PORT that Sentinel reports to a client (the address that the client connected to)"},
     [](Settings& s, Text t) {
       s.sentinel_announce = t.empty() ? std::nullopt : std::optional{parse_host_port(t)};
     }},
    {{"password", "TEXT", "Password for clients; as a flag, it is visible in the process list"},
     [](Settings& s, Text t) { s.password = read_credential(t); }},
    {{"password_file", "PATH",
      "File whose first line is the password of clients; read again when it changes"},
     [](Settings& s, Text t) { s.password_file = read_credential(t); }},
    {{"other_password_file", "PATH",
      "File with a second accepted password, or an empty file; read again when it changes"},
     [](Settings& s, Text t) { s.other_password_file = t; }},
    {{"auth_timeout", "TIME", "Time that a client has to send the password; 0 is no limit (10s)"},
     [](Settings& s, Text t) { s.auth_timeout = parse_duration(t); }},
    {{"client_tls_certificate", "PATH", "Certificate chain that the TLS port presents; SIGHUP reloads it"},
     [](Settings& s, Text t) { s.client_tls.certificate = t; }},
    {{"client_tls_key", "PATH", "Key of that certificate"},
     [](Settings& s, Text t) { s.client_tls.key = t; }},
    {{"client_tls_ca", "PATH", "If set, clients of the TLS port need a certificate from one of these CAs"},
     [](Settings& s, Text t) { s.client_tls.ca = t; }},
    {{"max_clients", "NUMBER", "Maximum number of connected clients (10000)"},
     [](Settings& s, Text t) { s.max_clients = read_number(t, 1, 1'000'000, "a number from 1 to 1000000"); }},
    {{"max_request_bytes", "SIZE", "Maximum size of a request (32MiB)"},
     [](Settings& s, Text t) { s.max_request_bytes = read_limit(t); }},
    {{"max_buffer_bytes", "SIZE", "Maximum size of one client's waiting requests and unread replies (64MiB)"},
     [](Settings& s, Text t) { s.max_buffer_bytes = read_limit(t); }},
    {{"max_total_buffer_bytes", "SIZE",
      "Maximum size of all clients' buffers together (four times the larger of the two limits above)"},
     [](Settings& s, Text t) { s.max_total_buffer_bytes = read_limit(t); }},
    {{"max_tracking_bytes", "SIZE", "Memory for the keys of CLIENT TRACKING (64MiB)"},
     [](Settings& s, Text t) { s.max_tracking_bytes = read_limit(t); }},
    {{"allow_flush", "BOOL", "Allow FLUSHDB and FLUSHALL, which reach the whole cluster (true)"},
     [](Settings& s, Text t) { s.allow_flush = parse_boolean(t); }},
    {{"allow_conditional", "BOOL",
      "Allow INCR and conditional writes, which are atomic within one region only (true)"},
     [](Settings& s, Text t) { s.allow_conditional = parse_boolean(t); }},
    {{"decide_alone", "BOOL",
      "Run an atomic command locally if the responsible server is silent; false replies TRYAGAIN (true)"},
     [](Settings& s, Text t) { s.decide_alone = parse_boolean(t); }},
    {{"session_slack", "TIME",
      "Skip a renewal of a key in session_keys that adds less than this and than 1/16 of its TTL (0)"},
     [](Settings& s, Text t) { s.session_slack = parse_duration(t); }},
    {{"allow_scripts", "BOOL", "Allow Lua scripts, as with EVAL (true)"},
     [](Settings& s, Text t) { s.allow_scripts = parse_boolean(t); }},
    {{"script_timeout", "TIME", "Time that a script may run, while all other clients wait (1s)"},
     [](Settings& s, Text t) {
       s.script_timeout = parse_duration(t);
       if (s.script_timeout.count() == 0) refuse_value(t, "a time of at least 1ms");
     }},
    {{"max_script_bytes", "SIZE", "Memory that a script may use (64MiB)"},
     [](Settings& s, Text t) { s.max_script_bytes = read_limit(t); }},
    {{"slowlog_threshold", "TIME", "Commands that take this long enter the slow log; 0 logs all (10ms)"},
     [](Settings& s, Text t) { s.slowlog_threshold = parse_duration(t); }},
    {{"drain_timeout", "TIME", "Time for moving keys to other servers after SIGTERM (10s)"},
     [](Settings& s, Text t) { s.drain_timeout = parse_duration(t); }},
    {{"log_level", "LEVEL", "debug, info (the default), warning or error"},
     [](Settings& s, Text t) { s.log_level = read_level(t); }},
});

SettingInfo find_setting(Text name) {
  const std::vector<SettingInfo> all = all_settings();
  const auto found = std::ranges::find(all, name, &SettingInfo::name);
  if (found != all.end()) return *found;
  throw std::invalid_argument{"there is no setting " + text::quote(name) + "; " + advice_for(name)};
}

/// People put a secret where the path of its file belongs. So the error shows only a path whose first folder
/// exists, or a short absolute one: in base64, a secret may begin with a slash.
void check_readable(Text setting, const std::string& path) {
  if (path.empty() || access(path.c_str(), R_OK) == 0) return;
  const int cause = errno;
  const std::string first_part = path.substr(0, path.find('/', path.find_first_not_of('/')));
  const bool is_path = access(first_part.c_str(), F_OK) == 0 || (path.starts_with('/') && path.size() < 16);
  throw std::invalid_argument{std::string{setting} + ": cannot read " +
                              (is_path ? text::quote(path) : "the file") + ": " + std::strerror(cause) +
                              (is_path ? "" : " (the file is missing, or the value is not a path)")};
}

std::string read_password(const std::string& setting, const std::string& path, bool may_be_empty) {
  check_readable(setting, path);
  std::ifstream file{path};
  std::string line;
  std::getline(file, line);
  check_encoding(setting + ": " + text::quote(path), line);
  const Text password = text::trim(line);
  const bool is_blank = may_be_empty && !file.bad() && (file >> std::ws).eof();
  if (password.empty() && !is_blank)
    throw std::invalid_argument{setting + ": the first line of " + text::quote(path) +
                                " must be the password"};
  return std::string{password};
}

void check_tls(const Settings& settings) {
  const TlsFiles& files = settings.client_tls;
  if (settings.tls_port && (files.certificate.empty() || files.key.empty()))
    throw std::invalid_argument{"tls_port needs client_tls_certificate and client_tls_key"};
  if (!settings.tls_port && !(files.certificate.empty() && files.key.empty() && files.ca.empty()))
    throw std::invalid_argument{"the client_tls settings have no effect without tls_port; set that too"};
  check_readable("client_tls_key", files.key);
}

void check_exposure(const Settings& settings) {
  const bool is_open =
      settings.password.empty() && (settings.port || (settings.tls_port && settings.client_tls.ca.empty()));
  for (const std::string& host : settings.bind) {
    if (!is_loopback(host) && is_open)
      throw std::invalid_argument{
          "bind: everyone who reaches " + text::quote(host) +
          " could read and write all keys; set password or password_file, or serve only tls_port with "
          "client_tls_ca and port = off"};
  }
}

}  // namespace

HostPort parse_host_port(Text text) {
  const std::size_t colon = text.rfind(':');
  Text host = text.substr(0, colon);
  const bool is_bracketed = host.starts_with('[') && host.ends_with(']');
  if (is_bracketed) host = host.substr(1, host.size() - 2);
  if (colon == Text::npos || !is_one_word(host) ||
      host.find_first_of(is_bracketed ? "/" : ":/") != Text::npos)
    refuse_value(text, "an address such as cache-1.example:6379 or [::1]:6379");
  return {std::string{host}, static_cast<std::uint16_t>(
                                 read_number(text.substr(colon + 1), 1, 65535, "a port from 1 to 65535"))};
}

std::vector<SettingInfo> all_settings() {
  std::vector<SettingInfo> all;
  all.reserve(own_settings.size());
  for (const OwnSetting& each : own_settings) all.push_back(each.info);
  for (const OptionInfo& option : describe_options()) {
    all.push_back({option.name, option.type_name(), option.help, true});
    if (option.name == "serve_followers") all.back().help = "Let followers link to this server (true)";
    if (option.name == "follow") all.back().help = "Must be false, because a server is always a member";
    if (option.name == "confirm_writes")
      all.back().help = "Reply to a write once the neighbours have applied it (true)";
  }
  return all;
}

void assign(Settings& settings, Text name, std::span<const std::string> values) {
  const SettingInfo info = find_setting(name);
  if (info.type != "LIST" && values.size() != 1)
    throw std::invalid_argument{std::string{name} + " takes one value, not a list"};
  if (name == "secrets") {  // A secret may contain the separators of a list.
    if (std::ranges::any_of(values, [](Text secret) { return secret.contains(','); }))
      log(LogLevel::warning,
          "secrets: a value with a comma counts as one secret, unlike in GEOLRU_SECRETS; for several "
          "secrets, repeat the flag or write a TOML array");
    settings.cache.secrets.assign(values.begin(), values.end());
    return;
  }
  std::string lines;
  for (const std::string& value : values) lines += value + '\n';
  if (info.is_of_cache) return set_option(settings.cache, name, text::trim(lines));
  try {
    std::ranges::find(own_settings, name, [](const OwnSetting& each) {
      return each.info.name;
    })->set(settings, text::trim(lines));
  } catch (const std::invalid_argument& problem) {
    throw std::invalid_argument{std::string{name} + ": " + problem.what()};
  }
}

void check_encoding(const std::string& file, std::string_view text) {
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff") || text.contains('\0'))
    throw std::invalid_argument{file + " is UTF-16 or binary; save it as UTF-8"};
}

void read_password_files(Settings& settings, bool skips_pipes) {
  const auto is_due = [&](const std::string& path) {
    std::error_code ignored;
    return !path.empty() && !(skips_pipes && std::filesystem::is_other(path, ignored));
  };
  if (is_due(settings.password_file))
    settings.password = read_password("password_file", settings.password_file, false);
  if (is_due(settings.other_password_file))
    settings.other_password = read_password("other_password_file", settings.other_password_file, true);
}

void complete(Settings& settings) {
  settings.cache.database_keys = stored_prefixes("database_keys", settings.cache.database_keys);
  settings.cache.session_keys = stored_prefixes("session_keys", settings.cache.session_keys);
  settings.cache.kept_keys = stored_prefixes("kept_keys", settings.cache.kept_keys);
  if (!settings.password_file.empty() && !settings.password.empty())
    throw std::invalid_argument{"set password or password_file, not both"};
  read_password_files(settings);
  if (!settings.other_password_file.empty() && settings.password.empty())
    throw std::invalid_argument{"other_password_file needs password or password_file"};
  if (!settings.port && !settings.tls_port && settings.unix_socket.empty())
    throw std::invalid_argument{"no client could connect; set port, tls_port or unix_socket"};
  if (settings.sentinel_announce && settings.sentinel_name.empty())
    throw std::invalid_argument{"sentinel_announce has no effect without sentinel_name; set that too"};
  if (settings.max_total_buffer_bytes == 0) {
    const std::size_t each = std::max(settings.max_buffer_bytes, settings.max_request_bytes);
    settings.max_total_buffer_bytes = 4 * std::min(each, std::numeric_limits<std::size_t>::max() / 4);
  }
  check_readable("secret_file", settings.cache.secret_file);
  check_readable("tls_key", settings.cache.tls.key);
  check_tls(settings);
  check_exposure(settings);
  if (!settings.unix_socket.empty()) check_socket_path(settings.unix_socket);
  if (settings.cache.follow)
    throw std::invalid_argument{
        "follow is set, but a server is always a member; set it only for the workers that follow this "
        "server"};
  check_options(settings.cache);
  if (!settings.cache.seeds.empty() && settings.cache.listen.empty())
    log(LogLevel::warning,
        R"(seeds is set without listen, so no member or follower can dial this server; set listen = ":7400")");
}

}  // namespace geolru::server
