# An installed geolru needs no recent CMake, and the tests of the Debian packages use Debian's.
cmake_minimum_required(VERSION 3.16)
project(two_regions CXX)
set(CMAKE_CXX_EXTENSIONS OFF)
find_package(geolru 0.1 REQUIRED)
add_executable(two_regions ../two_regions.cpp)
target_link_libraries(two_regions PRIVATE geolru::geolru)
