subdir('wire')

engine_sources = files(
  'address.cpp',
  'asker.cpp',
  'asker_resync.cpp',
  'auditor.cpp',
  'backlog.cpp',
  'clock_watch.cpp',
  'connector.cpp',
  'departure.cpp',
  'dialer.cpp',
  'digests.cpp',
  'engine.cpp',
  'fetcher.cpp',
  'freshness.cpp',
  'handshake.cpp',
  'health.cpp',
  'ingress.cpp',
  'keeping.cpp',
  'knowledge.cpp',
  'log_book.cpp',
  'logging.cpp',
  'mark.cpp',
  'membership.cpp',
  'names.cpp',
  'origin_room.cpp',
  'origins.cpp',
  'outbox.cpp',
  'own_host.cpp',
  'receiver.cpp',
  'replica.cpp',
  'rights_claimed.cpp',
  'rights_given.cpp',
  'roles.cpp',
  'roster.cpp',
  'sender.cpp',
  'sender_closes.cpp',
  'sender_early.cpp',
  'sender_walks.cpp',
  'skew.cpp',
  'step.cpp',
  'topology.cpp',
  'transfers.cpp',
  'views.cpp',
  'wall_time.cpp',
  'watermark_requests.cpp',
  'window.cpp',
)

engine_lib = static_library('engine', engine_sources,
  dependencies : [crdt_dep, wire_dep, xxhash_dep], include_directories : root_inc,
  implicit_include_directories : false, pic : true, override_options : library_options)
engine_dep = declare_dependency(link_with : engine_lib, dependencies : [crdt_dep, wire_dep])

subdir('transport')
gossip_dep = declare_dependency(dependencies : [engine_dep, transport_dep])
gossip_libs = [engine_lib, transport_lib, wire_lib]
