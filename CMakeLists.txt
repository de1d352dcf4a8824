cmake_minimum_required(VERSION 3.25...4.4) # Debian 12 builds its package with its own CMake
# 0.FORMAT.PATCH. After a change, run packaging/version.py to update the chart and the manifests.
project(shale VERSION 0.15.0 LANGUAGES C CXX)

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_CXX_STANDARD 23)               # for the C++ interfaces of RocksDB and HighwayHash
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)      # there are none, and ccache cannot cache a scanned source
if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
    set(CMAKE_BUILD_TYPE Release CACHE STRING "Release or Debug" FORCE)
endif()
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
# Assertions stay on in every build, so CMake's -DNDEBUG must not appear (base/err.h refuses it).
set(CMAKE_C_FLAGS_RELEASE "-O2 -g")
set(CMAKE_C_FLAGS_DEBUG "-O1 -g1")       # lines for the stacks of sanitizers; builds a third faster
set(CMAKE_CXX_FLAGS_RELEASE "${CMAKE_C_FLAGS_RELEASE}")
set(CMAKE_CXX_FLAGS_DEBUG "${CMAKE_C_FLAGS_DEBUG}")
set(CMAKE_VERIFY_INTERFACE_HEADER_SETS ON)

# Installing builds nothing: tests are targets, too.
set(CMAKE_SKIP_INSTALL_ALL_DEPENDENCY ON)
set(SHALE_PACKAGE_RELEASE 1 CACHE STRING "Debian revision of the package")

set(SHALE_SANITIZE "" CACHE STRING "address (with undefined), thread, or empty")
option(SHALE_FUZZ "build the libFuzzer targets (clang only)" OFF)
option(SHALE_COVERAGE "count what is executed, for ./dev coverage (clang only)" OFF)

include(cmake/shale.cmake)

add_subdirectory(base)
add_subdirectory(runtime)
add_subdirectory(rpc)
add_subdirectory(cluster)
add_subdirectory(kv)
add_subdirectory(erasure)
add_subdirectory(meta)
add_subdirectory(storaged)
add_subdirectory(gateway)
add_subdirectory(console)
add_subdirectory(node)
add_subdirectory(cli)
if(NOT SHALE_SANITIZE)
    add_subdirectory(packaging)
endif()

enable_testing()
add_subdirectory(tests)
