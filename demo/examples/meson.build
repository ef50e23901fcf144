# Linked as users link it: by the library itself.
examples = {
  'dns_cache' : [],
  'evolving_types' : [],
  'object_cache' : [],
  'rate_limiter' : [],
  'sessions' : [],
}
http_dep = dependency('libmicrohttpd', required : with_demo)
sqlite_dep = dependency('sqlite3', required : with_demo)
if http_dep.found() and sqlite_dep.found()
  examples += {'web_service' : [http_dep, sqlite_dep]}
endif
if has_boost or with_tests.enabled()
  examples += {'beast_service' : [threads_dep]}
endif

example_programs = []
foreach name, needs : examples
  example_programs += executable(name, name + '.cpp', dependencies : [geolru_dep, needs, front_end],
    implicit_include_directories : false)
endforeach

# Meson 1.0 knows C23 only as c2x. tests/install/run also builds this program as C11.
add_languages('c', native : false)
example_programs += executable('from_c', 'from_c.c', dependencies : geolru_dep, c_args : ['-Wconversion', '-Wstrict-prototypes'],
  override_options : ['c_std=c2x', 'unity=off'], implicit_include_directories : false)
