transport_sources = files(
  'congestion.cpp',
  'connection.cpp',
  'driver.cpp',
  'driver_outputs.cpp',
  'driver_tls.cpp',
  'listener.cpp',
  'log_thread.cpp',
  'loop.cpp',
  'node_clock.cpp',
  'open_files.cpp',
  'pem_file.cpp',
  'resolver.cpp',
  'secrets.cpp',
  'socket.cpp',
  'text_file.cpp',
  'tls_context.cpp',
  'tls_link.cpp',
)

# libuv and OpenSSL end here. libuv and Linux define the same structs of TCP, each in its own way: no unity build.
transport_lib = static_library('transport', transport_sources,
  dependencies : [engine_dep, openssl_dep, threads_dep, uv_dep], include_directories : root_inc,
  implicit_include_directories : false, pic : true, override_options : 'unity=off')

transport_dep = declare_dependency(link_with : transport_lib, include_directories : root_inc,
  dependencies : [engine_dep, threads_dep])
