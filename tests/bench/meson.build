# Built by tests/bench/run alone: `ninja bench`. A peer whose library is missing is left out.
benchmark_dep = dependency('benchmark', required : with_bench)
if not benchmark_dep.found() or not with_demo.allowed() or not have_demo
  subdir_done()
endif

local_sources = files('local/main.cpp', 'local/subject_geolru.cpp', 'local/subject_limit_batch.cpp',
  'local/subject_textbook.cpp', 'local/resident.cpp', 'local/traces.cpp', 'local/worst.cpp',
  'local/hot_key.cpp', 'local/service.cpp', 'local/subject_dearer.cpp')
local_deps = [benchmark_dep, lib_dep, trace_dep, threads_dep, xxhash_dep]
peer_deps = []
peer_args = []

if cpp.has_header('boost/unordered/unordered_flat_set.hpp')
  local_sources += files('local/subject_limit.cpp')
endif
leveldb_dep = cpp.find_library('leveldb', has_headers : 'leveldb/cache.h', required : false)
if leveldb_dep.found()
  local_sources += files('local/subject_leveldb.cpp')
  peer_deps += leveldb_dep
  peer_args += '-DGEOLRU_HAS_LEVELDB'
endif
# Debian 12 has 7.8, and Debian 13 has 9.10. The interface changed several times in between.
rocksdb_dep = dependency('rocksdb', version : '>= 7.8', required : false)
if rocksdb_dep.found() and (rocksdb_dep.version().version_compare('< 7.10') or rocksdb_dep.version().version_compare('>= 9'))
  local_sources += files('local/subject_rocksdb.cpp')
  peer_deps += rocksdb_dep.partial_dependency(includes : true, compile_args : true)
  peer_deps += cpp.find_library('rocksdb')
  peer_args += '-DGEOLRU_HAS_ROCKSDB'
endif
local_deps += peer_deps
tbb_dep = dependency('tbb', required : false)
if tbb_dep.found()
  local_sources += files('local/subject_tbb.cpp')
  local_deps += tbb_dep
endif

bench_local = executable('bench-local', local_sources, dependencies : local_deps, include_directories : root_inc,
  implicit_include_directories : false, build_by_default : false, override_options : 'unity=off')

hiredis_dep = dependency('hiredis', required : false, include_type : 'system')
bench_peer = executable('bench-peer', 'replication/commands.cpp', 'replication/main.cpp', 'replication/node_target.cpp',
  hiredis_dep.found() ? 'replication/redis_target.cpp' : 'replication/no_redis.cpp',
  dependencies : [cli_dep, json_dep, lib_dep, hiredis_dep, threads_dep, xxhash_dep], include_directories : root_inc,
  implicit_include_directories : false, build_by_default : false)
bench_proxy = executable('bench-proxy', 'replication/proxy_main.cpp', build_by_default : false)

bench_atomic = executable('bench-atomic', 'atomic_main.cpp', dependencies : [lib_dep, threads_dep],
  implicit_include_directories : false, build_by_default : false)

bench_writes = executable('bench-writes', 'writes_main.cpp', dependencies : [lib_dep, threads_dep],
  implicit_include_directories : false, build_by_default : false)

bench_follower = executable('bench-follower', 'follower_main.cpp', dependencies : [lib_dep, threads_dep],
  implicit_include_directories : false, build_by_default : false)

bench_flood = executable('bench-flood', 'flood_main.cpp', dependencies : [lib_dep, threads_dep],
  implicit_include_directories : false, build_by_default : false)

bench_kept = executable('bench-kept', 'kept_main.cpp', dependencies : [lib_dep, threads_dep],
  implicit_include_directories : false, build_by_default : false)

bench_turns = executable('bench-turns', 'turns_main.cpp', dependencies : [lib_dep, threads_dep, xxhash_dep],
  include_directories : root_inc, implicit_include_directories : false, build_by_default : false)

bench_large = executable('bench-large', 'large_main.cpp', cpp_args : peer_args,
  dependencies : [lib_dep, peer_deps, threads_dep, xxhash_dep], include_directories : root_inc,
  implicit_include_directories : false, build_by_default : false)

bench_locality = executable('bench-locality', 'locality/main.cpp', dependencies : sim_dep,
  implicit_include_directories : false, build_by_default : false)

bench_targets = [bench_atomic, bench_follower, bench_kept, bench_local, bench_peer, bench_proxy, bench_turns,
  bench_flood, bench_large, bench_locality, bench_writes]
if cpp.has_header('valgrind/callgrind.h')
  bench_targets += executable('bench-instructions', 'instructions_main.cpp',
    cpp_args : leveldb_dep.found() ? ['-DGEOLRU_HAS_LEVELDB'] : [],
    dependencies : [lib_dep, leveldb_dep, threads_dep, xxhash_dep], include_directories : root_inc,
    implicit_include_directories : false, build_by_default : false)
endif
if hiredis_dep.found()
  bench_targets += executable('bench-clients', 'clients_main.cpp', dependencies : hiredis_dep, build_by_default : false)
endif
if leveldb_dep.found() and hiredis_dep.found()
  bench_targets += executable('bench-wide', 'wide/c_calls.cpp', 'wide/cpp_calls.cpp', 'wide/hiredis_calls.cpp',
    'wide/leveldb_calls.cpp', 'wide/main.cpp', 'wide/serve.cpp',
    dependencies : [lib_dep, leveldb_dep, hiredis_dep, threads_dep], include_directories : root_inc,
    implicit_include_directories : false, build_by_default : false)
endif
nfq_dep = dependency('libnetfilter_queue', required : false)
if nfq_dep.found()
  bench_targets += executable('bench-delay', 'replication/delay_main.cpp', dependencies : nfq_dep,
    build_by_default : false)
endif
bench_targets += shared_module('bench-cubic', 'replication/cubic.cpp',
  dependencies : cpp.find_library('dl', required : false), build_by_default : false)

alias_target('bench', bench_targets)
