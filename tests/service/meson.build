# The service is linked as users link it: with the library itself.
service = executable('service', 'routing.cpp', 'service.cpp', dependencies : [geolru_dep, threads_dep, unoptimized],
  include_directories : root_inc, implicit_include_directories : false)

# Other programs get the routing by LD_PRELOAD.
routing = shared_module('routing', 'routing.cpp', dependencies : unoptimized, override_options : ['b_sanitize=none', 'unity=off'],
  implicit_include_directories : false)

shared_module('turns', 'turns.cpp', dependencies : [unoptimized, cpp.find_library('dl', required : false)],
  override_options : ['b_sanitize=none', 'unity=off'], implicit_include_directories : false)

test('service', find_program('run'), args : [meson.project_build_root(), '--short'], depends : [service, routing],
  env : test_env, is_parallel : false, timeout : 600, suite : ['long', 'alone'])
