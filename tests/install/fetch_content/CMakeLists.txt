cmake_minimum_required(VERSION 4.4)
project(two_regions C CXX)

add_compile_options(-fno-exceptions -Werror)
add_compile_definitions($<$<CONFIG:Debug>:_GLIBCXX_DEBUG>)

include(FetchContent)
FetchContent_Declare(geolru GIT_REPOSITORY "${URL}" GIT_TAG "${REVISION}")
FetchContent_MakeAvailable(geolru)

add_executable(two_regions ../two_regions.cpp)
target_link_libraries(two_regions PRIVATE geolru::geolru)
add_executable(from_c ../../../demo/examples/from_c.c)
target_link_libraries(from_c PRIVATE geolru::geolru)
