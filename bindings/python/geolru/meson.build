# The module uses CPython's limited API, which the suffix tells to Python and to the wheel builder. It links the library
# statically, so that a wheel needs no libgeolru.
python_files += shared_module('_core', core_sources,
  name_prefix : '', name_suffix : 'abi3.so',
  dependencies : [lib_dep, python_dep.partial_dependency(compile_args : true, includes : true)],
  implicit_include_directories : false, override_options : library_options,
  link_args : '-Wl,--version-script=' + core_exports, link_depends : core_exports,
  install : true, install_dir : python.get_install_dir(subdir : 'geolru'), install_tag : 'python-runtime')

modules = ['__init__.py', '__main__.py', '_atomic.py', '_backend.py', '_base.py', '_cache.py', '_codecs.py',
  '_core.pyi', '_decisions.py', '_django_settings.py', '_envelope.py', '_errors.py', '_interpreter.py', '_loading.py',
  '_markers.py', '_member.py', '_methods.py', '_namespaces.py', '_objects.py', '_options.py', '_outage.py',
  '_process.py', '_protocols.py', '_reading.py', '_records.py', '_replica.py', '_servers.py', '_signature.py',
  '_site_snapshot.py', '_sites.py', '_snapshots.py', '_succession.py', '_test_cluster.py', '_unshared.py',
  '_warnings.py', '_watch.py', '_workers.py', 'asgi.py', 'django.py', 'django_sessions.py', 'dogpile.py', 'flask.py',
  'gunicorn.py', 'py.typed']
python.install_sources(modules, subdir : 'geolru')
foreach name : modules
  python_files += fs.copyfile(name)
endforeach
subdir('_decorator')
subdir('_loads')
