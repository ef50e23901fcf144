lib_inc = include_directories('include')

lib_sources = files(
  'async/scheduler.cpp',
  'atomic/cache_atomic.cpp',
  'atomic/operations.cpp',
  'c/async.cpp',
  'c/atomic.cpp',
  'c/errors.cpp',
  'c/inspect.cpp',
  'c/observe.cpp',
  'c/options.cpp',
  'c/reads.cpp',
  'c/writes.cpp',
  'cache.cpp',
  'cache_async.cpp',
  'cache_async_writes.cpp',
  'cache_checked.cpp',
  'cache_entries.cpp',
  'cache_impl.cpp',
  'cache_read.cpp',
  'config/credentials.cpp',
  'config/entry_policy.cpp',
  'config/misspelt_variables.cpp',
  'config/option_table.cpp',
  'config/ranges.cpp',
  'config/setup.cpp',
  'config/start_warnings.cpp',
  'config/url.cpp',
  'core.cpp',
  'forking.cpp',
  'load/async_batch.cpp',
  'load/async_calls.cpp',
  'load/batch_load.cpp',
  'load/blocking.cpp',
  'load/failure_log.cpp',
  'load/fetch_operation.cpp',
  'load/flight_leader.cpp',
  'load/flights.cpp',
  'load/follower_load.cpp',
  'load/key_load.cpp',
  'load/member_load.cpp',
  'load/promise.cpp',
  'load/refreshes.cpp',
  'load/verifications.cpp',
  'observe/cache_observe.cpp',
  'observe/log.cpp',
  'observe/metric_table.cpp',
  'observe/labels.cpp',
  'observe/metrics.cpp',
  'observe/samples.cpp',
  'observe/stats.cpp',
  'observe/usage_book.cpp',
  'observe/watchers.cpp',
  'observe/why.cpp',
  'prefix_types.cpp',
  'role/follower_operations.cpp',
  'role/follower_role.cpp',
  'role/member_role.cpp',
  'snapshot_dir.cpp',
  'members_file.cpp',
  'test_cluster.cpp',
  'test_worker.cpp',
  'value.cpp',
  'waiting.cpp',
  'write_throttle.cpp',
  'write_token.cpp',
)

# Hidden names are reachable in this archive, so the tests link it and not the library itself.
lib_internal = static_library('geolru_internal', lib_sources,
  dependencies : [crdt_dep, gossip_dep, threads_dep],
  include_directories : [root_inc, lib_inc], implicit_include_directories : false,
  override_options : archive_options[lib_sources.length()])
lib_dep = declare_dependency(link_with : lib_internal, include_directories : [root_inc, lib_inc],
  dependencies : [crdt_dep, gossip_dep, threads_dep])

if get_option('python_only')
  subdir_done()
endif

# Before 1.0 each minor version has an ABI of its own.
version_parts = meson.project_version().split('.')
abi = version_parts[0] == '0' ? '0.' + version_parts[1] : version_parts[0]
version_hpp = fs.read('include/geolru/version.hpp')
foreach line : ['_MAJOR ' + version_parts[0], '_MINOR ' + version_parts[1], '_PATCH ' + version_parts[2],
    ' "' + meson.project_version() + '"']
  if not version_hpp.contains('#define GEOLRU_VERSION' + line + '\n')
    error('geolru/version.hpp is to say: #define GEOLRU_VERSION' + line)
  endif
endforeach

# Everything of ours goes in whole, so that the static library is one archive that needs nothing else of ours.
lib_map = configure_file(input : 'geolru.map.in', output : 'geolru.map', format : 'cmake@',
  configuration : {'abi' : abi})
geolru_lib = library('geolru',
  link_whole : [lib_internal, gossip_libs, crdt_lib],
  dependencies : [capnp_dep, compression_dep, openssl_dep, threads_dep, uv_dep, xxhash_dep],
  # std::format needs a function that an older libgcc_s lacks, and an older C compiler links against its own.
  link_args : ['-Wl,--version-script=' + meson.current_build_dir() / 'geolru.map', cpp.get_supported_link_arguments('-lgcc')],
  link_depends : lib_map,
  version : meson.project_version(), soversion : abi, install : true)

install_headers('include/geolru.h')
install_subdir('include/geolru', install_dir : get_option('includedir'))
install_data('tsan.supp', install_dir : get_option('datadir') / 'geolru', install_tag : 'devel')
install_data('../monitoring/alerts.yml', '../monitoring/dashboard.json', install_dir : get_option('datadir') / 'geolru',
  install_tag : 'devel')

geolru_dep = declare_dependency(link_with : geolru_lib, include_directories : lib_inc)
meson.override_dependency('geolru', geolru_dep)

# A C compiler does not link the C++ runtime by itself.
cpp_runtime = cpp.get_define('_LIBCPP_VERSION', prefix : '#include <version>') == '' ? 'stdc++' : 'c++'

import('pkgconfig').generate(geolru_lib, name : 'geolru', libraries_private : ['-l' + cpp_runtime, '-lm'],
  description : 'Geo-distributed LRU cache with expiration')

# The path from the CMake files up to the prefix, so that an installed tree may be moved.
to_prefix = '../..'
foreach part : get_option('libdir').split('/')
  to_prefix = to_prefix / '..'
endforeach
cmake_values = {
  'to_prefix' : to_prefix,
  'includedir' : get_option('includedir'),
  'requires' : 'capnp libuv libxxhash openssl' + (compression_dep.found() ? ' libzstd' : ''),
  'cpp_runtime' : cpp_runtime,
  'version' : meson.project_version(),
  'major' : version_parts[0],
}
foreach name : ['geolru-config.cmake', 'geolru-config-version.cmake']
  configure_file(input : name + '.in', output : name, format : 'cmake@', configuration : cmake_values,
    install_dir : get_option('libdir') / 'cmake/geolru')
endforeach
