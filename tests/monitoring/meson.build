scrape = executable('scrape', 'scrape.cpp', dependencies : [geolru_dep, unoptimized], implicit_include_directories : false)
test('monitoring', find_program('run'), args : scrape, env : test_env, timeout : 120)
