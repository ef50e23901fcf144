if have_python and with_demo.allowed() and have_demo
  parts = 4
  foreach part : range(1, parts + 1)
    test(f'python_@part@', find_program('run'), args : [meson.project_build_root(), f'--part=@part@/@parts@'],
      depends : [geolru_node, python_files], is_parallel : false, timeout : 900, suite : ['long', 'waits'])
  endforeach
endif
