modules = ['__init__.py', 'lru_cache.py', 'lru_cache_distributed.py', 'py.typed']
python.install_sources(modules, subdir : 'lru_cache')
foreach name : modules
  python_files += fs.copyfile(name)
endforeach
