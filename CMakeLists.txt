# Lets CMake projects use geolru by FetchContent or add_subdirectory, as the target geolru::geolru.
# Meson does the build, with the project's compiler, CMAKE_CXX_FLAGS and build type, and with those of its other options
# that select a standard library or a sanitizer. To work on geolru, use Meson directly.
cmake_minimum_required(VERSION 4.4)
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

if(GEOLRU_STATIC)
  set(kind static)
  set(library lib/libgeolru.a)
else()
  set(kind shared)
  set(library lib/libgeolru.so)
endif()

# Configurations may differ in their flags, so each has its own folder.
get_property(is_multi_config GLOBAL PROPERTY GENERATOR_IS_MULTI_CONFIG)
set(folder "${PROJECT_BINARY_DIR}/meson")
set(build "${folder}")
set(configurations "")
if(is_multi_config)
  set(build "${folder}-$<CONFIG>")
  set(configurations ${CMAKE_CONFIGURATION_TYPES})
endif()

# Only a compiler's command line shows all of the project's options, with their generator expressions evaluated. This
# target inherits those options, and a script takes the compiler's place to record the few that geolru needs.
set(scripts "${PROJECT_SOURCE_DIR}/packaging/cmake")
file(CONFIGURE OUTPUT flags.cpp CONTENT "")
# CMake scans for C++ modules unless this is OFF, which needs clang-scan-deps. An empty value would mean unset.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
add_library(geolru_flags OBJECT EXCLUDE_FROM_ALL "${PROJECT_BINARY_DIR}/flags.cpp")
set_property(TARGET geolru_flags PROPERTY CXX_COMPILER_LAUNCHER sh "${scripts}/record-flags")
foreach(inherited AUTOMOC AUTOUIC CXX_CLANG_TIDY CXX_CPPCHECK CXX_CPPLINT CXX_INCLUDE_WHAT_YOU_USE
    EXPORT_COMPILE_COMMANDS LINK_LIBRARIES RULE_LAUNCH_COMPILE UNITY_BUILD)
  set_property(TARGET geolru_flags PROPERTY ${inherited} "")
endforeach()

string(JOIN " " compiler ${CMAKE_CXX_COMPILER_LAUNCHER} "'${CMAKE_CXX_COMPILER}'" ${CMAKE_CXX_COMPILER_ARG1})
add_custom_target(geolru_meson ALL
  COMMAND "${CMAKE_COMMAND}" -E env "CXX=${compiler}" "CXXFLAGS=${CMAKE_CXX_FLAGS}"
    sh "${scripts}/run-meson" "${GEOLRU_MESON}" "$<TARGET_OBJECTS:geolru_flags>" "${build}" "${PROJECT_SOURCE_DIR}"
    --buildtype=${buildtype} --default-library=${kind} -Dcompression=${compression} ${GEOLRU_MESON_OPTIONS}
  BYPRODUCTS "${build}/${library}"
  COMMENT "Building geolru with Meson"
  USES_TERMINAL VERBATIM)
add_dependencies(geolru_meson geolru_flags)

string(TOUPPER ${kind} type)
add_library(geolru::geolru ${type} IMPORTED GLOBAL)
add_dependencies(geolru::geolru geolru_meson)
set_target_properties(geolru::geolru PROPERTIES
  IMPORTED_LOCATION "${folder}/${library}"
  INTERFACE_INCLUDE_DIRECTORIES "${PROJECT_SOURCE_DIR}/lib/include"
  INTERFACE_COMPILE_FEATURES cxx_std_20)
foreach(configuration IN LISTS configurations)
  string(TOUPPER ${configuration} suffix)
  set_target_properties(geolru::geolru PROPERTIES
    IMPORTED_LOCATION_${suffix} "${folder}-${configuration}/${library}"
    MAP_IMPORTED_CONFIG_${suffix} ${configuration})
endforeach()
if(GEOLRU_STATIC)
  set_target_properties(geolru::geolru PROPERTIES IMPORTED_LINK_INTERFACE_LANGUAGES CXX)
  target_link_libraries(geolru::geolru INTERFACE PkgConfig::GEOLRU_NEEDS ${CMAKE_THREAD_LIBS_INIT})
endif()
