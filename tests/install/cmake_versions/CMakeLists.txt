# Fails unless a request for the version REQUESTED finds geolru (EXPECT_FOUND=1) or does not find it (0).
cmake_minimum_required(VERSION 4.4)
project(versions NONE)
find_package(geolru ${REQUESTED} QUIET NO_CMAKE_SYSTEM_PATH NO_SYSTEM_ENVIRONMENT_PATH)
if(NOT geolru_FOUND EQUAL EXPECT_FOUND)
  message(FATAL_ERROR "find_package(geolru ${REQUESTED}) gave geolru_FOUND=${geolru_FOUND}.")
endif()
