schema = custom_target('message.capnp', input : 'message.capnp', output : ['@PLAINNAME@.c++', '@PLAINNAME@.h'],
  command : [capnp_prog, 'compile', '--src-prefix=' + meson.current_source_dir(),
    '-o' + capnpc_cpp.full_path() + ':@OUTDIR@', '@INPUT@'])

wire_sources = files(
  'columns.cpp',
  'decide_fields.cpp',
  'follower_fields.cpp',
  'decode.cpp',
  'decode_records.cpp',
  'encode.cpp',
  'frame.cpp',
  'rows.cpp',
  'schema.cpp',
  'withhold.cpp',
)

# Generated code is included as a system header, which no warning of ours looks into.
wire_lib = static_library('wire', wire_sources, schema[1],
  dependencies : [crdt_dep, capnp_dep, xxhash_dep],
  include_directories : [root_inc, include_directories('.', is_system : true)], implicit_include_directories : false,
  pic : true, override_options : archive_options[wire_sources.length()])

# Nothing above sees Cap'n Proto: headers are plain values.
wire_dep = declare_dependency(link_with : wire_lib, dependencies : crdt_dep, include_directories : root_inc)
