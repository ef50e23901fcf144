# A project with options of its own, for tests/install/parent_flags. The file SETTINGS sets them.
cmake_minimum_required(VERSION 4.4)
project(parent C CXX)
include("${SETTINGS}")

include(FetchContent)
FetchContent_Declare(geolru SOURCE_DIR "${PROJECT_SOURCE_DIR}/../../..")
FetchContent_MakeAvailable(geolru)

add_executable(program program.cpp)
target_link_libraries(program PRIVATE geolru::geolru)
