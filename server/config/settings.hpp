// server/config/settings.hpp – the settings of a server, and their names and text forms. Plain values.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <geolru/options.hpp>

namespace geolru::server {

/// Nullopt turns a listener off, and 0 picks a free port.
using Port = std::optional<std::uint16_t>;

struct HostPort {
  std::string host;
  std::uint16_t port = 0;
};

/// Parses "host:port" or "[IPv6 address]:port", and drops the brackets. Throws std::invalid_argument.
[[nodiscard]] HostPort parse_host_port(std::string_view text);

/// The table in settings.cpp describes each member.
struct Settings {
  Options cache = {.confirm_writes = true, .serve_followers = true};

  std::vector<std::string> bind = {"localhost"};
  Port port = 6379;
  Port tls_port;
  std::string unix_socket;
  unsigned unix_socket_mode = 0660;
  std::optional<HostPort> http;
  std::string sentinel_name;
  std::optional<HostPort> sentinel_announce;

  std::string password;
  std::string password_file, other_password_file;
  std::string other_password;  ///< Read from its file, and empty for none.
  std::chrono::milliseconds auth_timeout{10'000};
  TlsFiles client_tls;

  std::size_t max_clients = 10'000;
  std::size_t max_request_bytes = std::size_t{32} << 20;
  std::size_t max_buffer_bytes = std::size_t{64} << 20;
  std::size_t max_total_buffer_bytes = 0;  ///< 0: `complete` derives it from the two limits above.
  std::size_t max_tracking_bytes = std::size_t{64} << 20;

  bool allow_flush = true;
  bool allow_conditional = true;
  bool decide_alone = true;
  std::chrono::milliseconds session_slack{0};
  bool allow_scripts = true;
  std::chrono::milliseconds script_timeout{1'000};
  std::size_t max_script_bytes = std::size_t{64} << 20;
  std::chrono::milliseconds slowlog_threshold{10};
  std::chrono::milliseconds drain_timeout{10'000};
  LogLevel log_level = LogLevel::info;
};

struct SettingInfo {
  std::string_view name;  ///< As in the configuration file, such as "max_clients".
  std::string_view type;  ///< "BOOL", "LIST", or another word for the help text.
  std::string_view help;
  bool is_of_cache = false;  ///< The setting is a member of Options.
};

/// Returns the server's own settings, and then all options of the cache.
[[nodiscard]] std::vector<SettingInfo> all_settings();

/// Replaces a setting. Only a list takes any number of values other than one. Throws std::invalid_argument,
/// which names the setting, if it is unknown or a value cannot be parsed.
void assign(Settings& settings, std::string_view name, std::span<const std::string> values);

/// Throws std::invalid_argument if `text`, with which a file begins, is UTF-16 or binary. `file` names it in the error.
void check_encoding(const std::string& file, std::string_view text);

/// Reads `password_file`, and then `other_password_file`. Throws std::invalid_argument at the first unusable
/// file, whose password stays. `skips_pipes` leaves out pipes and devices, where a second read could block.
void read_password_files(Settings& settings, bool skips_pipes = false);

/// Reads the password files, and checks the settings against each other. Throws std::invalid_argument.
void complete(Settings& settings);

}  // namespace geolru::server
