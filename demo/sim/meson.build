# The simulator: as a library for the demo, the tests and the benchmarks. It needs nothing but what the cache needs, zstd and zlib.
zstd_dep = dependency('libzstd', required : with_demo.enabled() or with_tests.enabled())
zlib_dep = dependency('zlib', required : zstd_dep.found())
if not zstd_dep.found()
  subdir_done()
endif

sim_sources = files(
  'agreement.cpp',
  'bystanders.cpp',
  'cache_load.cpp',
  'call_check.cpp',
  'call_users.cpp',
  'checker.cpp',
  'cluster.cpp',
  'cluster_followers.cpp',
  'database_check.cpp',
  'decompress.cpp',
  'drain_check.cpp',
  'entry_checker.cpp',
  'faults.cpp',
  'follower_check.cpp',
  'follower_users.cpp',
  'follower_writes.cpp',
  'freeze_check.cpp',
  'history.cpp',
  'keepers.cpp',
  'late_joiner.cpp',
  'lease_checker.cpp',
  'load_call.cpp',
  'load_checker.cpp',
  'load_users.cpp',
  'meter.cpp',
  'mirror_checker.cpp',
  'mute_checker.cpp',
  'nemesis.cpp',
  'network.cpp',
  'outage_check.cpp',
  'outlier_checker.cpp',
  'plan.cpp',
  'pooled_lru.cpp',
  'process.cpp',
  'recorder.cpp',
  'regions.cpp',
  'repetition_checker.cpp',
  'report.cpp',
  'restore_checker.cpp',
  'room_check.cpp',
  'swarm.cpp',
  'trace.cpp',
  'transcript.cpp',
  'use_check.cpp',
  'wall_checker.cpp',
  'whole_regions.cpp',
  'workload.cpp',
  'world.cpp',
  'world_drive.cpp',
  'world_entries.cpp',
  'world_snapshots.cpp',
)

sim_lib = static_library('sim', sim_sources,
  dependencies : [lib_dep, zlib_dep, zstd_dep], include_directories : root_inc, implicit_include_directories : false)
sim_dep = declare_dependency(link_with : sim_lib, include_directories : root_inc, dependencies : [lib_dep, zlib_dep, zstd_dep])
