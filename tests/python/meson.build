if have_python and with_demo.allowed() and have_demo
  test('python', find_program('run'), args : meson.project_build_root(), depends : [geolru_node, python_files],
    is_parallel : false, timeout : 900, suite : ['long', 'waits'])
endif
