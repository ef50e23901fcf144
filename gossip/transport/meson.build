transport_sources = files(
  compression_dep.found() ? 'compression.cpp' : 'no_compression.cpp',
  'descriptor_shares.cpp',
  'exit_registration.cpp',
  'housekeeper.cpp',
  'loop.cpp',
  'node_clock.cpp',
  'close_on_fork_registry.cpp',
  'tls/pem_file.cpp',
  'tls/secrets.cpp',
  'tls/text_file.cpp',
  'tls/tls_context.cpp',
  'tls/tls_link.cpp',
  'net/connection.cpp',
  'net/listener.cpp',
  'net/resolver.cpp',
  'net/siblings.cpp',
  'net/socket.cpp',
  'driver/driver.cpp',
  'driver/driver_outputs.cpp',
  'driver/driver_tls.cpp',
  'driver/local_driver.cpp',
  'driver/log_thread.cpp',
  'driver/shared_port.cpp',
  'driver/wake_or_poll_switch.cpp',
)

# libuv's and Linux's headers define the structs of TCP differently, so this source cannot join the unity build.
congestion_lib = static_library('congestion', 'net/congestion.cpp', dependencies : cpp23, include_directories : root_inc,
  implicit_include_directories : false, pic : true, override_options : 'unity=off')

# libuv, OpenSSL and libzstd end here.
transport_lib = static_library('transport', transport_sources, objects : congestion_lib.extract_objects('net/congestion.cpp'),
  dependencies : [compression_dep, engine_dep, openssl_dep, threads_dep, uv_dep], include_directories : root_inc,
  implicit_include_directories : false, pic : true, override_options : archive_options[transport_sources.length()])

transport_dep = declare_dependency(link_with : transport_lib, include_directories : root_inc,
  dependencies : [engine_dep, threads_dep])
