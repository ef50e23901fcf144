# The build folder gets the whole package, so that PYTHONPATH=BUILD/bindings/python can import it.
python = import('python').find_installation(required : get_option('python'), pure : false)
python_dep = python.found() ? python.dependency(version : '>= 3.11', include_type : 'system',
  required : get_option('python')) : dependency('', required : false)
have_python = python_dep.found()
if not have_python
  subdir_done()
endif

core_sources = files(
  'core/atomic.cpp',
  'core/attributes.cpp',
  'core/call.cpp',
  'core/callbacks.cpp',
  'core/convert.cpp',
  'core/interpreter.cpp',
  'core/mailbox.cpp',
  'core/module.cpp',
  'core/node.cpp',
  'core/options.cpp',
  'core/reader.cpp',
  'core/reports.cpp',
  'core/shelf.cpp',
  'core/test_cluster.cpp',
)
core_exports = meson.current_source_dir() / 'core/exports.map'

python_files = []
subdir('geolru')
subdir('lru_cache')
alias_target('python', python_files)
