// server/config/setting_names.hpp – aliases of settings, and their names in redis-server. Thread-safe.
#pragma once

#include <array>
#include <string>
#include <string_view>

namespace geolru::server {

struct OtherName {
  std::string_view name;
  std::string_view setting;
};

/// These work as flags, variables and keys of the file.
inline constexpr auto aliases =
    std::to_array<OtherName>({{"seed", "seeds"}, {"capacity", "capacity_bytes"}, {"secret", "secrets"}});

/// The settings of redis-server that have a counterpart. They are refused, because their values may differ.
inline constexpr auto redis_names = std::to_array<OtherName>({
    {"requirepass", "password or password_file"},
    {"maxmemory", "capacity_bytes"},
    {"maxmemory_policy", "eviction"},
    {"maxmemory_clients", "max_total_buffer_bytes"},
    {"maxclients", "max_clients"},
    {"proto_max_bulk_len", "max_request_bytes"},
    {"client_query_buffer_limit", "max_buffer_bytes"},
    {"client_output_buffer_limit", "max_buffer_bytes"},
    {"unixsocket", "unix_socket"},
    {"unixsocketperm", "unix_socket_mode"},
    {"lua_time_limit", "script_timeout"},
    {"busy_reply_threshold", "script_timeout"},
    {"slowlog_log_slower_than", "slowlog_threshold"},
    {"loglevel", "log_level"},
    {"dir", "snapshot_dir"},
    {"dbfilename", "snapshot_dir"},
    {"save", "snapshot_dir"},
    {"appendonly", "snapshot_dir"},
    {"replicaof", "seeds"},
    {"slaveof", "seeds"},
    {"masterauth", "secrets or secret_file"},
    {"tls_cert_file", "client_tls_certificate"},
    {"tls_key_file", "client_tls_key"},
    {"tls_ca_cert_file", "client_tls_ca"},
    {"tls_auth_clients", "client_tls_ca"},
});

/// Returns the end of the error for an unknown setting, whose words are joined by underscores.
[[nodiscard]] inline std::string advice_for(std::string_view unknown) {
  for (const OtherName& each : redis_names)
    if (each.name == unknown)
      return "that is redis-server's name, and the setting here is " + std::string{each.setting} +
             " (see --help)";
  return "--help lists the settings";
}

}  // namespace geolru::server
