test_asio = executable('test_asio', 'asio_test.cpp', dependencies : [lib_dep, catch_dep, unoptimized],
  include_directories : root_inc, implicit_include_directories : false, cpp_args : flags,
  override_options : 'unity=off')
test('asio', test_asio, env : test_env, is_parallel : false, timeout : 600, suite : ['unit', 'waits'])
