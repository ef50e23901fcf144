# These tests have no threads, and the library's users may lack their dependencies.
codec_deps = [dependency('nlohmann_json', required : with_tests),
  dependency('protobuf', include_type : 'system', required : with_tests)]
if codec_deps[0].found() and codec_deps[1].found() and not for_threads
  test_codecs = executable('test_codecs', 'codecs.cpp', dependencies : [geolru_dep, codec_deps, catch_dep, unoptimized],
    include_directories : root_inc, implicit_include_directories : false)
  test('codecs', test_codecs, env : test_env)
endif

if not sanitized
  test('mistakes', find_program('mistakes'), args : cpp.cmd_array(), timeout : 120)
endif
