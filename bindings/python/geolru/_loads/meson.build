modules = ['__init__.py', '_batches.py', '_borrowing.py', '_handovers.py', '_load.py', '_running.py',
  '_task_loads.py', '_terms.py', '_thread_loads.py']
python.install_sources(modules, subdir : 'geolru/_loads')
foreach name : modules
  python_files += fs.copyfile(name)
endforeach
