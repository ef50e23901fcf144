sanitized = get_option('b_sanitize') != 'none'
# ThreadSanitizer has nothing to find where there is one thread.
for_threads = get_option('b_sanitize') == 'thread'
# README.md explains the tags. Without ~[.], a filter would select the hidden tests too.
test_args = sanitized ? ['~[slow]~[.]'] : []
test_env = environment({'TSAN_OPTIONS' : 'suppressions=' + meson.current_source_dir() / 'support/tsan.supp',
  'UBSAN_OPTIONS' : 'print_stacktrace=1:halt_on_error=1'})

if not archive_dep.found()
  subdir_done()
endif

# Clang takes the __COUNTER__ in Catch2's macros for an extension of C.
for_catch = cpp.get_supported_arguments('-Wno-c2y-extensions')
catch = dependency('catch2-with-main', required : false)
if catch.found()
  catch = declare_dependency(dependencies : catch, compile_args : for_catch)
  catch_dep = catch
else
  catch = dependency('catch2', version : ['>= 2.13', '< 3'], required : with_tests)
  if not catch.found()
    subdir_done()
  endif
  catch = declare_dependency(dependencies : catch, compile_args : for_catch)
  catch_main = static_library('catch_main', 'support/catch_main.cpp', dependencies : [catch, unoptimized])
  catch_dep = declare_dependency(link_whole : catch_main, dependencies : catch)
endif
if for_threads
  tsan_exceptions = static_library('tsan_exceptions', 'support/tsan_exceptions.cpp')
  catch_dep = declare_dependency(link_whole : tsan_exceptions, dependencies : catch_dep)
endif

flags = sanitized ? ['-DGEOLRU_SANITIZED'] : []

# Meson's own unity build would make the helpers of different test files collide. This tool gives each file a namespace.
join_tests = find_program('../tools/join-tests')
files_per_unit = 25
# These sources are compiled by themselves. They define or specialize names of other namespaces, or reuse a name from a
# header that other tests include.
never_joined = [
  'failing_allocations.cpp',
  'failing_system_test.cpp',
  'keeping_test.cpp',
  'members_disk_test.cpp',
  'scenario_runner.cpp',
  'typed_test.cpp',
]

# A library that uses the cache, for a process that loads and unloads it.
plugin = shared_module('unload_plugin', 'lib/plugin.cpp', dependencies : [lib_dep, unoptimized],
  include_directories : root_inc, implicit_include_directories : false, link_depends : 'lib/plugin.map',
  link_args : '-Wl,--version-script=' + meson.current_source_dir() / 'lib/plugin.map')
dl_dep = cpp.find_library('dl', required : false)
exiting_job = executable('exiting_job', 'lib/exiting_job.cpp', dependencies : [lib_dep, openssl_dep, dl_dep, unoptimized],
  include_directories : root_inc, implicit_include_directories : false)

# support/paths.hpp reads this file.
configure_file(output : 'source_folder.txt', command : ['echo', meson.current_source_dir()], capture : true)

crdt_tests = files(
  'crdt/attributes_test.cpp',
  'crdt/audit_test.cpp',
  'crdt/bad_alloc_test.cpp',
  'crdt/eviction/cold_hand_test.cpp',
  'crdt/eviction/cutoff_test.cpp',
  'crdt/eviction/hand_test.cpp',
  'crdt/eviction/keepers_test.cpp',
  'crdt/eviction/policy_test.cpp',
  'crdt/eviction/s3fifo_test.cpp',
  'crdt/explanation_test.cpp',
  'crdt/memory/arena_reuse_test.cpp',
  'crdt/memory/arena_test.cpp',
  'crdt/memory/block_test.cpp',
  'crdt/memory/limbo_test.cpp',
  'crdt/memory/table_pages_test.cpp',
  'crdt/namespaces_test.cpp',
  'crdt/origins_test.cpp',
  'crdt/register_test.cpp',
  'crdt/store_admission_test.cpp',
  'crdt/store_bounds_test.cpp',
  'crdt/read_copies_test.cpp',
  'crdt/key_lists_test.cpp',
  'crdt/store_confirm_test.cpp',
  'crdt/store_copies_test.cpp',
  'crdt/store_drain_test.cpp',
  'crdt/lifetime_test.cpp',
  'crdt/lineage_test.cpp',
  'crdt/amendment_order_test.cpp',
  'crdt/store_aging_test.cpp',
  'crdt/store_atomic_test.cpp',
  'crdt/store_listener_test.cpp',
  'crdt/store_load_test.cpp',
  'crdt/store_memory_test.cpp',
  'crdt/store_replication_test.cpp',
  'crdt/store_reserve_test.cpp',
  'crdt/store_ring_walk_test.cpp',
  'crdt/store_room_test.cpp',
  'crdt/store_soak_test.cpp',
  'crdt/store_stubs_test.cpp',
  'crdt/store_traces_test.cpp',
  'crdt/store_walk_test.cpp',
  'crdt/stubs/stub_table_test.cpp',
  'crdt/swept_tags_test.cpp',
  'crdt/table/index_test.cpp',
  'crdt/table/link_test.cpp',
  'crdt/tags_test.cpp',
  'crdt/trace_test.cpp',
  'crdt/use_order_test.cpp',
  'support/failing_allocations.cpp',
)

crdt_threads_tests = files(
  'crdt/clock_test.cpp',
  'crdt/memory/arena_threads_test.cpp',
  'crdt/memory/epoch_domain_test.cpp',
  'crdt/memory/epoch_domain_threads_test.cpp',
  'crdt/memory/shared_readers_test.cpp',
  'crdt/memory/thread_number_test.cpp',
  'crdt/store_batching_test.cpp',
  'crdt/store_threads_test.cpp',
  'crdt/store_update_threads_test.cpp',
  'crdt/swept_tags_threads_test.cpp',
)

wire_tests = files(
  'gossip/wire/codec_test.cpp',
  'gossip/wire/frame_test.cpp',
  'gossip/wire/hostile_test.cpp',
  'gossip/wire/recorded_test.cpp',
  'gossip/wire/rows_test.cpp',
)

gossip_tests = files(
  'gossip/acknowledgement_test.cpp',
  'gossip/ended_origins_test.cpp',
  'gossip/repetition_test.cpp',
  'gossip/fallback_test.cpp',
  'gossip/serving_test.cpp',
  'gossip/search_test.cpp',
  'gossip/hedge_test.cpp',
  'gossip/pause_test.cpp',
  'gossip/late_neighbour_test.cpp',
  'gossip/unreachable_test.cpp',
  'gossip/address_test.cpp',
  'gossip/attributes_test.cpp',
  'gossip/audit_test.cpp',
  'gossip/backdating_test.cpp',
  'gossip/backlog_test.cpp',
  'gossip/stopped_region_test.cpp',
  'gossip/max_ttl_test.cpp',
  'gossip/key_rules_test.cpp',
  'gossip/known_absent_test.cpp',
  'gossip/zones_test.cpp',
  'gossip/catch_up_test.cpp',
  'gossip/claim_test.cpp',
  'gossip/compression_test.cpp',
  'gossip/decide_test.cpp',
  'gossip/hold_test.cpp',
  'gossip/dialer_test.cpp',
  'gossip/distant_holder_test.cpp',
  'gossip/known_keys_test.cpp',
  'gossip/engine_test.cpp',
  'gossip/fetch_test.cpp',
  'gossip/first_copy_test.cpp',
  'gossip/floors_test.cpp',
  'gossip/forgetting_test.cpp',
  'gossip/handover_test.cpp',
  'gossip/keys_in_use_test.cpp',
  'gossip/handshake_test.cpp',
  'gossip/health_test.cpp',
  'gossip/hostile_peer_test.cpp',
  'gossip/ingress_test.cpp',
  'gossip/invalidation_test.cpp',
  'gossip/keeping_test.cpp',
  'gossip/knowledge_test.cpp',
  'gossip/log_book_test.cpp',
  'gossip/loops_test.cpp',
  'gossip/membership_test.cpp',
  'gossip/offer_test.cpp',
  'gossip/origin_room_test.cpp',
  'gossip/origins_test.cpp',
  'gossip/own_clock_test.cpp',
  'gossip/own_host_test.cpp',
  'gossip/random_test.cpp',
  'gossip/key_list_test.cpp',
  'gossip/reach_test.cpp',
  'gossip/refusal_test.cpp',
  'gossip/relink_test.cpp',
  'gossip/replay_test.cpp',
  'gossip/resume_test.cpp',
  'gossip/resync_test.cpp',
  'gossip/kept_horizon_test.cpp',
  'gossip/rights_test.cpp',
  'gossip/rounds_test.cpp',
  'gossip/skew_test.cpp',
  'gossip/small_region_test.cpp',
  'gossip/packing_test.cpp',
  'gossip/snapshot_test.cpp',
  'gossip/spares_test.cpp',
  'gossip/stream_test.cpp',
  'gossip/topology_test.cpp',
  'gossip/transfer_test.cpp',
  'gossip/unfit_test.cpp',
  'gossip/versions_test.cpp',
  'gossip/wall_time_test.cpp',
  'gossip/window_test.cpp',
  'gossip/members_file_test.cpp',
)

transport_tests = files(
  'gossip/failing_system_test.cpp',
  'gossip/node_clock_test.cpp',
  'gossip/secrets_test.cpp',
  'gossip/tls_files_test.cpp',
  'gossip/tls_test.cpp',
  'gossip/transport_test.cpp',
  'gossip/write_poller_test.cpp',
)
if compression_dep.found()
  transport_tests += files('gossip/compression_transport_test.cpp')
endif

lib_tests = files(
  'lib/address_space_test.cpp',
  'lib/c_api_test.cpp',
  'lib/c_load_test.cpp',
  'lib/async_test.cpp',
  'lib/atomic_test.cpp',
  'lib/cache_test.cpp',
  'lib/callback_test.cpp',
  'lib/capnp_test.cpp',
  'lib/config_test.cpp',
  'lib/convenience_test.cpp',
  'lib/coroutine_test.cpp',
  'lib/eviction_test.cpp',
  'lib/exit_test.cpp',
  'lib/expiry_test.cpp',
  'lib/fetch_test.cpp',
  'lib/fiber_test.cpp',
  'lib/fork_test.cpp',
  'lib/health_test.cpp',
  'lib/load_many_test.cpp',
  'lib/load_options_test.cpp',
  'lib/load_report_test.cpp',
  'lib/load_test.cpp',
  'lib/local_test.cpp',
  'lib/metrics_test.cpp',
  'lib/manual_clock_test.cpp',
  'lib/observe_bindings_test.cpp',
  'lib/max_ttl_test.cpp',
  'lib/options_test.cpp',
  'lib/hash_entry_test.cpp',
  'lib/reach_test.cpp',
  'lib/read_test.cpp',
  'lib/refresh_test.cpp',
  'lib/region_test.cpp',
  'lib/shared_port_test.cpp',
  'lib/replication_test.cpp',
  'lib/follower_test.cpp',
  'lib/tags_test.cpp',
  'lib/roles_test.cpp',
  'lib/scan_test.cpp',
  'lib/snapshot_test.cpp',
  'lib/source_time_test.cpp',
  'lib/kept_keys_test.cpp',
  'lib/key_rules_test.cpp',
  'lib/url_test.cpp',
  'lib/start_warnings_test.cpp',
  'lib/test_cluster_test.cpp',
  'lib/test_worker_test.cpp',
  'lib/threads_test.cpp',
  'lib/typed_load_test.cpp',
  'lib/typed_test.cpp',
  'lib/unload_test.cpp',
  'lib/update_test.cpp',
  'lib/usage_test.cpp',
  'lib/verify_test.cpp',
  'lib/watch_test.cpp',
  'lib/why_test.cpp',
  'lib/write_throttle_test.cpp',
  'lib/early_answer_test.cpp',
  'lib/members_disk_test.cpp',
)

lib_bad_alloc_tests = files(
  'support/failing_allocations.cpp',
  'lib/bad_alloc_test.cpp',
)

sim_tests = files(
  'demo/bystanders_test.cpp',
  'demo/cache_load_test.cpp',
  'demo/call_check_test.cpp',
  'demo/roaming_check_test.cpp',
  'demo/lifetimes_test.cpp',
  'demo/overflow_check_test.cpp',
  'demo/thaw_check_test.cpp',
  'demo/checker_test.cpp',
  'demo/database_check_test.cpp',
  'demo/pooled_lru_test.cpp',
  'demo/real_logs_test.cpp',
  'demo/restart_test.cpp',
  'demo/rounds_service_test.cpp',
  'demo/scenario_test.cpp',
  'demo/slow_link_test.cpp',
  'demo/swarm_test.cpp',
  'demo/trace_test.cpp',
  'demo/unfit_check_test.cpp',
  'demo/memory_test.cpp',
  'support/scenario_runner.cpp',
)

# tests/run builds what a test depends on, and then runs the test as its labels say:
#   waits     It has real sockets and timers. It runs beside other such tests, in a network of its own.
#   alone     It judges times, so nothing runs beside it.
#   long      It starts first, and the sanitizers run it only in the nightly run.
#   campaign  It is left to `tests/run ci`.
# Name, sources, what is tested, whether it only computes, and whether it has threads.
suites = [
  ['crdt', crdt_tests, [crdt_dep, threads_dep, trace_dep], true, false],
  ['crdt_threads', crdt_threads_tests, [crdt_dep, threads_dep], true, true],
  ['wire', wire_tests, wire_dep, true, false],
  ['gossip', gossip_tests, engine_dep, true, false],
  ['transport', transport_tests, transport_dep, false, true],
  ['lib', lib_tests, [lib_dep, capnp_dep, dl_dep], false, true],
  ['lib_bad_alloc', lib_bad_alloc_tests, lib_dep, true, false],
]

sim_test_deps = [sim_dep]
if with_demo.allowed() and have_demo
  sim_tests += files('demo/answer_test.cpp', 'demo/report_test.cpp')
  sim_test_deps += report_dep
endif
suites += [['sim', sim_tests, sim_test_deps, true, false]]

# Of several copies of a template, the linker keeps the first. These suites link their libraries before their cases, so
# that the optimized copies run.
linked_first = {'wire' : [wire_lib], 'gossip' : [engine_lib, wire_lib, crdt_lib], 'crdt' : [crdt_lib]}

# The suites that have cases with the tag [campaign].
with_campaigns = ['crdt', 'wire', 'gossip', 'sim']

programs = {}
foreach suite : suites
  if for_threads and not suite[4]
    continue
  endif
  sources = []
  units = {}
  joined = 0
  foreach source : suite[1]
    if not unity or fs.name(source) in never_joined
      sources += source
    else
      unit = 'joined_@0@_@1@.cpp'.format(suite[0], joined / files_per_unit)
      units += {unit : units.get(unit, []) + [source]}
      joined += 1
    endif
  endforeach
  foreach unit, parts : units
    sources += custom_target(unit, input : parts, output : unit, command : [join_tests, '@OUTPUT@', '@INPUT@'])
  endforeach
  cases = static_library('cases_' + suite[0], sources, dependencies : [suite[2], catch, unoptimized],
    include_directories : root_inc, implicit_include_directories : false, cpp_args : flags, override_options : 'unity=off')
  program = executable('test_' + suite[0], link_whole : [linked_first.get(suite[0], []), cases],
    dependencies : [suite[2], catch_dep])
  programs += {suite[0] : program}
  labels = ['unit'] + (suite[3] ? [] : ['waits']) + (suite[0] == 'sim' ? ['long'] : [])
  is_divided = not sanitized and suite[0] in with_campaigns
  test(suite[0], program, args : is_divided ? '~[campaign]~[.]' : test_args, env : test_env, is_parallel : suite[3],
    timeout : 1800, depends : suite[0] == 'lib' ? [plugin, exiting_job] : [],
    workdir : meson.project_build_root(), suite : labels)
  if is_divided
    test(suite[0] + '_campaigns', program, args : '[campaign]~[.]', env : test_env, is_parallel : suite[3],
      timeout : 1800, workdir : meson.project_build_root(), suite : labels + 'campaign')
  endif
endforeach

if with_demo.allowed() and have_demo
  foreach name, how : {'e2e' : ['together', 'waits'], 'e2e_alone' : ['alone', 'alone']}
    test(name, find_program('e2e/run'), args : [meson.project_build_root(), '--only', how[0]],
      depends : [geolru_node, example_programs], env : test_env, is_parallel : false, timeout : 600, suite : how[1])
  endforeach
endif

if has_boost or with_tests.enabled()
  test_asio = executable('test_asio', 'asio/asio_test.cpp', dependencies : [threads_dep, lib_dep, catch_dep, unoptimized],
    include_directories : root_inc, implicit_include_directories : false, cpp_args : flags,
    override_options : 'unity=off')
  test('asio', test_asio, env : test_env, is_parallel : false, timeout : 600, suite : ['unit', 'waits'])
endif
subdir('codecs')
subdir('monitoring')
subdir('service')

if with_demo.allowed()
  test('examples', find_program('examples'), args : meson.project_build_root(), depends : example_programs,
    env : test_env, timeout : 300, suite : 'waits')
endif

if with_demo.allowed() and have_demo and hardened
  test('hardened', find_program('hardened'), args : meson.project_build_root(), depends : [geolru_node, geolru_lib])
endif

# Programs of the documentation are linked as a user links them: without a sanitizer.
if with_demo.allowed() and have_demo and not sanitized
  test('docs', find_program('docs/run'), args : meson.project_build_root(), env : test_env,
    depends : [geolru_node, geolru_sim, geolru_lib, programs['sim'], get_variable('geolru_server', [])],
    is_parallel : false, timeout : 900, suite : 'waits')
  test('docs_campaigns', find_program('docs/run'), args : [meson.project_build_root(), '--campaigns'],
    depends : geolru_sim, timeout : 900, suite : 'campaign')
endif
