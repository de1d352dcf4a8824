shale_unit_test(raft USES base PRIVATE raft)
shale_unit_test(raft_script SOURCES group.c USES raft base)
target_compile_definitions(test_raft_script PRIVATE
    RAFT_SCRIPT_DIRECTORY="${PROJECT_SOURCE_DIR}/tests/data/raft")
shale_unit_test(raft_seeds LONG SEEDED SOURCES group.c USES raft base)

# The core with one deliberate bug each (core.h), and the tests that must notice it. Not part of a
# default build: tests/tools/raft_mutants.sh builds and runs them. clang-tidy would check these
# files once more for each.
set(CMAKE_EXPORT_COMPILE_COMMANDS OFF)
get_target_property(raft_directory raft SOURCE_DIR)
get_target_property(raft_sources raft SOURCES)
list(FILTER raft_sources INCLUDE REGEX "\\.c$")
list(TRANSFORM raft_sources PREPEND ${raft_directory}/)
foreach(mutant RANGE 1 15)
    add_library(raft_mutant_${mutant} STATIC EXCLUDE_FROM_ALL ${raft_sources})
    target_include_directories(raft_mutant_${mutant} PUBLIC ${raft_directory}/include)
    target_compile_definitions(raft_mutant_${mutant} PRIVATE RAFT_MUTANT=${mutant})
    target_link_libraries(raft_mutant_${mutant} PUBLIC base)
    foreach(kind script seeds)
        add_executable(raft_mutant_${mutant}_${kind} EXCLUDE_FROM_ALL test_raft_${kind}.c group.c)
        target_link_libraries(raft_mutant_${mutant}_${kind} PRIVATE
            raft_mutant_${mutant} seeds cmocka)
        shale_optimize(raft_mutant_${mutant} raft_mutant_${mutant}_${kind})
        target_compile_options(raft_mutant_${mutant}_${kind} PRIVATE -Wno-missing-prototypes)
        target_compile_definitions(raft_mutant_${mutant}_${kind} PRIVATE
            RAFT_SCRIPT_DIRECTORY="${PROJECT_SOURCE_DIR}/tests/data/raft")
    endforeach()
    list(APPEND raft_mutant_targets raft_mutant_${mutant}_script raft_mutant_${mutant}_seeds)
endforeach()
add_custom_target(raft_mutants DEPENDS ${raft_mutant_targets})
