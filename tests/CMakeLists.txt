# Linking the test programs is a quarter of their build with the usual linker.
find_program(MOLD_PROGRAM mold)
if(MOLD_PROGRAM AND NOT (SHALE_FUZZ OR SHALE_COVERAGE OR SHALE_SANITIZE STREQUAL "thread"
                         OR CMAKE_CROSSCOMPILING))
    add_link_options(-fuse-ld=mold)
endif()

add_subdirectory(bench)

# Most tests take longer to compile than to run; shale_optimize names the exceptions. Each program
# would also get a copy of the libraries' debug information, which only the sanitizers need.
add_compile_options(-O0)
option(SHALE_STRIP_TESTS "link the tests of a release build without debug information" ON)
if(CMAKE_BUILD_TYPE STREQUAL Release)
    add_compile_options(-g0)
    if(SHALE_STRIP_TESTS)
        add_link_options(LINKER:--strip-debug)
    endif()
endif()

add_library(seeds STATIC unit/seeds.c)
target_include_directories(seeds PUBLIC unit)

# See shale_label_test.
foreach(label unit_test unit_check fuzz seeds sim_test sim_check sim_full sim_soak)
    add_custom_target(${label}_programs)
endforeach()

foreach(layer base runtime rpc cluster kv erasure meta storaged gateway node cli)
    add_subdirectory(unit/${layer})
endforeach()
add_subdirectory(models)
add_subdirectory(sim)
add_subdirectory(fuzz)
