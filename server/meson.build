server_cli_dep = dependency('CLI11', required : with_server)
server_toml_dep = dependency('tomlplusplus', required : with_server)
server_http_dep = dependency('libmicrohttpd', required : with_server)
# Lua's build as C++ raises its errors as exceptions, which run the destructors of the server's functions.
server_lua_dep = dependency('lua5.4-c++', 'lua++5.4', 'lua++', version : ['>=5.4', '<5.5'], required : with_server)
if not (server_cli_dep.found() and server_toml_dep.found() and server_http_dep.found() and server_lua_dep.found())
  subdir_done()
endif

# CLI11 and toml++ take longer to compile than the rest of the server, and run once at its start.
server_command_line = static_library('server_command_line', 'config/command_line.cpp',
  dependencies : [cpp23, server_cli_dep, server_toml_dep, front_end],
  include_directories : [root_inc, lib_inc], implicit_include_directories : false)

# The interpreter knows neither commands nor the cache. It has its own fuzzer.
server_scripts_dep = declare_dependency(dependencies : [server_lua_dep, openssl_dep],
  link_with : static_library('server_scripts', 'resp/words.cpp', 'script/budget.cpp', 'script/interpreter.cpp',
    'script/patterns.cpp', 'script/sandbox.cpp', 'script/source.cpp', 'script/values.cpp',
    dependencies : [cpp23, server_lua_dep, openssl_dep], include_directories : root_inc,
    implicit_include_directories : false))

server_sources = files(
  'base/log.cpp',
  'base/refused_commands.cpp',
  'commands/client.cpp',
  'commands/cluster.cpp',
  'commands/command_stats.cpp',
  'commands/connection.cpp',
  'commands/edits.cpp',
  'commands/hashes.cpp',
  'commands/info.cpp',
  'commands/keys.cpp',
  'commands/listing.cpp',
  'commands/numbers.cpp',
  'commands/scripts.cpp',
  'commands/sentinel.cpp',
  'commands/strings.cpp',
  'commands/subscription.cpp',
  'commands/table.cpp',
  'config/environment.cpp',
  'config/settings.cpp',
  'keys/draft.cpp',
  'keys/fields.cpp',
  'keys/key_batches.cpp',
  'keys/keyspace.cpp',
  'keys/scans.cpp',
  'keys/seen_keys.cpp',
  'keys/tracking.cpp',
  'loop/connection.cpp',
  'loop/server.cpp',
  'main.cpp',
  'net/socket.cpp',
  'net/tls.cpp',
  'ops/failover.cpp',
  'ops/probes.cpp',
  'ops/status.cpp',
  'ops/systemd.cpp',
  'resp/parser.cpp',
  'handler/commit.cpp',
  'handler/decision.cpp',
  'handler/fetches.cpp',
  'handler/holds.cpp',
  'handler/key_group.cpp',
  'handler/local_rewrites.cpp',
  'handler/node.cpp',
  'handler/overlapped_commands.cpp',
  'handler/pipeline.cpp',
  'handler/replies.cpp',
  'handler/client_handler.cpp',
  'handler/client_handler_batches.cpp',
  'handler/client_handler_pushes.cpp',
  'handler/client_handler_runs.cpp',
  'handler/transaction_steps.cpp',
  'handler/stopwatch.cpp',
)

# The library is linked statically, so that the server is one file. tools/check-conventions keeps the server to
# the public headers, and to the helpers for text and variables.
geolru_server = executable('geolru-server', server_sources, link_with : server_command_line,
  dependencies : [lib_dep, uv_dep, openssl_dep, server_http_dep, server_scripts_dep, threads_dep],
  implicit_include_directories : false, install : true)
