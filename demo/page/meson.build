# Each page becomes one file, which a browser opens by itself, and a string of pages.hpp.
page_build = find_program('build.py')
page_parts = files('chart.js', 'land.js', 'live.js', 'map.js', 'page.css', 'page.js', 'reads.js', 'run.js')
page_files = []
foreach name : ['live', 'run']
  page_files += custom_target(name + '.html', input : name + '.html', output : name + '.html',
    command : [page_build, '@INPUT@', '@OUTPUT@'], depend_files : page_parts, build_by_default : true)
endforeach
pages_lib = static_library('pages', custom_target('pages.cpp', input : page_files, output : 'pages.cpp',
  command : [page_build, '--embed', '@OUTPUT@', '@INPUT@']), include_directories : root_inc)
