modules = ['__init__.py', '_arguments.py', '_cached.py', '_canonical.py', '_closure.py', '_computed.py',
  '_flatten.py', '_functions.py', '_keys.py', '_layers.py', '_memos.py', '_namesakes.py', '_rebuild.py',
  '_receivers.py', '_results.py', '_rows.py', '_rules.py', '_shapes.py', '_shelf.py', '_typed.py']
python.install_sources(modules, subdir : 'geolru/_decorator')
foreach name : modules
  python_files += fs.copyfile(name)
endforeach
