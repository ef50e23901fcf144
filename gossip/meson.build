subdir('wire')

engine_sources = files(
  'core/address.cpp',
  'core/log_book.cpp',
  'core/stamps.cpp',
  'core/wall_time.cpp',
  'link/origins.cpp',
  'link/outbox.cpp',
  'cluster/clock_watch.cpp',
  'cluster/dialer.cpp',
  'cluster/dns_cache.cpp',
  'cluster/freshness.cpp',
  'cluster/ingress.cpp',
  'cluster/membership.cpp',
  'cluster/origin_evictor.cpp',
  'cluster/own_host.cpp',
  'cluster/ownership.cpp',
  'cluster/roster.cpp',
  'cluster/topology.cpp',
  'cluster/watermarks.cpp',
  'replication/auditor.cpp',
  'replication/backlog.cpp',
  'replication/batch.cpp',
  'replication/catch_up_client.cpp',
  'replication/catch_up_resync.cpp',
  'replication/digests.cpp',
  'replication/push_history.cpp',
  'replication/receiver.cpp',
  'replication/replica.cpp',
  'replication/resume_token.cpp',
  'replication/sender.cpp',
  'replication/sender_early.cpp',
  'replication/sender_heartbeats.cpp',
  'replication/sender_scans.cpp',
  'replication/transfers.cpp',
  'replication/watermark_requests.cpp',
  'fetch/fetcher.cpp',
  'fetch/leases_claimed.cpp',
  'fetch/leases_granted.cpp',
  'session/connector.cpp',
  'session/departure.cpp',
  'session/handshake.cpp',
  'session/health.cpp',
  'session/incarnation.cpp',
  'session/roles.cpp',
  'session/sessions.cpp',
  'engine.cpp',
  'views.cpp',
)

engine_lib = static_library('engine', engine_sources,
  dependencies : [crdt_dep, wire_dep, xxhash_dep], include_directories : root_inc,
  implicit_include_directories : false, pic : true, override_options : library_options)
engine_dep = declare_dependency(link_with : engine_lib, dependencies : [crdt_dep, wire_dep])

subdir('transport')
gossip_dep = declare_dependency(dependencies : [engine_dep, transport_dep])
gossip_libs = [engine_lib, transport_lib, wire_lib]
