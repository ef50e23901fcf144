# Lets CMake projects use geolru by FetchContent or add_subdirectory, as the target geolru::geolru.
# Meson does the build, with the project's compiler, flags and build type. To work on geolru, use Meson directly.
cmake_minimum_required(VERSION 3.18...3.31)
project(geolru LANGUAGES CXX)

if(BUILD_SHARED_LIBS)
  option(GEOLRU_STATIC "Link geolru statically" OFF)
else()
  option(GEOLRU_STATIC "Link geolru statically" ON)
endif()
set(GEOLRU_MESON_OPTIONS "" CACHE STRING "A list of further arguments for `meson setup`, such as -Db_sanitize=thread")

find_program(GEOLRU_MESON meson REQUIRED)
find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
# The option `compress` is built if libzstd is found.
pkg_check_modules(GEOLRU_ZSTD QUIET libzstd>=1.4)
set(needs capnp libuv libxxhash openssl)
set(compression disabled)
if(GEOLRU_ZSTD_FOUND)
  list(APPEND needs libzstd)
  set(compression enabled)
endif()
pkg_check_modules(GEOLRU_NEEDS REQUIRED IMPORTED_TARGET GLOBAL ${needs})

# A project without a build type, or with several, gets an optimised library.
if(CMAKE_BUILD_TYPE STREQUAL "Debug")
  set(buildtype debug)
elseif(CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo")
  set(buildtype debugoptimized)
else()
  set(buildtype release)
endif()

set(build "${PROJECT_BINARY_DIR}/meson")
if(GEOLRU_STATIC)
  set(kind static)
  set(library "${build}/lib/libgeolru.a")
else()
  set(kind shared)
  set(library "${build}/lib/libgeolru.so")
endif()

string(JOIN " " compiler ${CMAKE_CXX_COMPILER_LAUNCHER} "'${CMAKE_CXX_COMPILER}'" ${CMAKE_CXX_COMPILER_ARG1})
include(ExternalProject)
ExternalProject_Add(geolru_meson
  SOURCE_DIR "${PROJECT_SOURCE_DIR}"
  BINARY_DIR "${build}"
  # This step runs again when an argument changes. Meson then needs an empty folder to adopt a new compiler.
  CONFIGURE_COMMAND "${CMAKE_COMMAND}" -E rm -rf "${build}/meson-private"
  COMMAND "${CMAKE_COMMAND}" -E env "CXX=${compiler}" "CXXFLAGS=${CMAKE_CXX_FLAGS}"
    "${GEOLRU_MESON}" setup "${build}" "${PROJECT_SOURCE_DIR}" --buildtype=${buildtype} --default-library=${kind}
    -Dcompression=${compression} ${GEOLRU_MESON_OPTIONS}
  BUILD_COMMAND "${GEOLRU_MESON}" compile -C "${build}"
  BUILD_ALWAYS ON
  BUILD_BYPRODUCTS "${library}"
  USES_TERMINAL_BUILD ON
  INSTALL_COMMAND "")

string(TOUPPER ${kind} type)
add_library(geolru::geolru ${type} IMPORTED GLOBAL)
add_dependencies(geolru::geolru geolru_meson)
set_target_properties(geolru::geolru PROPERTIES
  IMPORTED_LOCATION "${library}"
  INTERFACE_INCLUDE_DIRECTORIES "${PROJECT_SOURCE_DIR}/lib/include"
  INTERFACE_COMPILE_FEATURES cxx_std_20)
if(GEOLRU_STATIC)
  set_target_properties(geolru::geolru PROPERTIES IMPORTED_LINK_INTERFACE_LANGUAGES CXX)
  target_link_libraries(geolru::geolru INTERFACE PkgConfig::GEOLRU_NEEDS ${CMAKE_THREAD_LIBS_INIT})
endif()
