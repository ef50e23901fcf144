crdt_sources = files(
  'attributes.cpp',
  'clock.cpp',
  'eviction/owners.cpp',
  'eviction/lru.cpp',
  'eviction/policy.cpp',
  'eviction/sieve.cpp',
  'memory/address_limit.cpp',
  'memory/address_range.cpp',
  'memory/arena.cpp',
  'memory/arena_compaction.cpp',
  'memory/block.cpp',
  'memory/epoch_domain.cpp',
  'memory/limbo.cpp',
  'memory/thread_number.cpp',
  'register.cpp',
  'store/erased_tags.cpp',
  'store/shard.cpp',
  'store/shard_bounds.cpp',
  'store/shard_forgetting.cpp',
  'store/shard_scan.cpp',
  'store/store.cpp',
  'store/store_capacity.cpp',
  'store/store_inspect.cpp',
  'store/store_load.cpp',
  'store/store_replication.cpp',
  'store/unsent_values.cpp',
  'store/use_order.cpp',
  'stubs/stub_bucket.cpp',
  'stubs/stub_table.cpp',
  'table/index.cpp',
  'text.cpp',
  'units.cpp',
)

# `Store::set` has its calls inlined only as long as all sources fit into one unit of the unity build.
crdt_lib = static_library('crdt', crdt_sources,
  dependencies : [xxhash_dep, threads_dep], include_directories : root_inc, implicit_include_directories : false,
  pic : true, override_options : library_options)

# The bottom layer: Cap'n Proto or libuv here is a layering error.
crdt_dep = declare_dependency(link_with : crdt_lib, include_directories : root_inc, dependencies : threads_dep)
