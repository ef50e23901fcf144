# The whole library would take minutes to compile for this one fuzzer.
url_parser_dep = declare_dependency(include_directories : lib_inc, sources : files(
  '../crdt/base/text.cpp', '../crdt/base/units.cpp', '../gossip/core/address.cpp', '../lib/config/misspelt_variables.cpp',
  '../lib/config/option_table.cpp', '../lib/config/url.cpp'))

# Name (of NAME_fuzz.cpp and of the folder corpus/NAME) and what is fuzzed.
harnesses = [
  ['attributes', crdt_dep],
  ['engine', engine_dep],
  ['frame', wire_dep],
  ['members', engine_dep],
  ['merge', crdt_dep],
  ['message', wire_dep],
  ['peer', engine_dep],
  ['resp', declare_dependency(sources : files('../server/resp/parser.cpp', '../server/resp/words.cpp'))],
  ['snapshot', engine_dep],
  ['store', crdt_dep],
  ['url', url_parser_dep],
]
if is_variable('server_scripts_dep')
  harnesses += [['script', server_scripts_dep]]
endif
fuzzers = []
foreach harness : harnesses
  name = harness[0]
  corpus = meson.current_source_dir() / 'corpus' / name
  if get_option('fuzz')
    fuzzers += executable('fuzz_' + name, name + '_fuzz.cpp', dependencies : [cpp23, harness[1]],
      include_directories : root_inc, implicit_include_directories : false, link_args : '-fsanitize=fuzzer')
  elif not for_threads
    replay = executable('replay_' + name, name + '_fuzz.cpp', 'replay_main.cpp',
      dependencies : [cpp23, harness[1], unoptimized], include_directories : root_inc, implicit_include_directories : false)
    test('replay_' + name, replay, args : fs.is_dir(corpus) ? [corpus] : [], env : test_env, timeout : 300)
  endif
endforeach
if get_option('fuzz')
  alias_target('fuzzers', fuzzers)
endif
