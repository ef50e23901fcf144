transport_sources = files(
  'connection.cpp',
  'driver.cpp',
  'driver_outputs.cpp',
  'driver_tls.cpp',
  'housekeeper.cpp',
  'listener.cpp',
  'local_driver.cpp',
  'log_thread.cpp',
  'loop.cpp',
  'node_clock.cpp',
  'open_files.cpp',
  'pem_file.cpp',
  'resolver.cpp',
  'secrets.cpp',
  'shared_port.cpp',
  'socket.cpp',
  'text_file.cpp',
  'tls_context.cpp',
  'tls_link.cpp',
  'write_poller.cpp',
)

# libuv's and Linux's headers define the structs of TCP differently, so this source cannot join the unity build.
congestion_lib = static_library('congestion', 'congestion.cpp', include_directories : root_inc,
  implicit_include_directories : false, pic : true, override_options : 'unity=off')

# libuv and OpenSSL end here.
transport_lib = static_library('transport', transport_sources, objects : congestion_lib.extract_objects('congestion.cpp'),
  dependencies : [engine_dep, openssl_dep, threads_dep, uv_dep], include_directories : root_inc,
  implicit_include_directories : false, pic : true, override_options : archive_options[transport_sources.length()])

transport_dep = declare_dependency(link_with : transport_lib, include_directories : root_inc,
  dependencies : [engine_dep, threads_dep])
