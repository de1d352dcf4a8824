shale_unit_test(clock_agreement USES cluster base)
shale_unit_test(cluster SEEDED USES cluster base PRIVATE cluster)
shale_unit_test(connections SEEDED USES cluster base)
shale_unit_test(founding SEEDED USES cluster base)
shale_unit_test(hello USES cluster base PRIVATE cluster)
shale_unit_test(host_list USES cluster base)
shale_unit_test(members USES cluster base)
shale_unit_test(metadata_peers USES cluster_metadata base)
shale_unit_test(metadata_hosts SEEDED TIMEOUT 300
                USES cluster_metadata meta raft kv runtime base PRIVATE meta)
target_include_directories(test_metadata_hosts PRIVATE ${PROJECT_SOURCE_DIR}/tests/unit/meta)
shale_unit_test(replica_cap SEEDED SOURCES host_world.c
                USES meta raft kv runtime base PRIVATE meta)
shale_unit_test(range_groups SEEDED SOURCES host_world.c
                USES meta raft kv runtime base PRIVATE meta)
shale_unit_test(range_buckets SEEDED SOURCES host_world.c
                USES meta raft kv runtime base PRIVATE meta)

# Founding with one deliberate bug each (founding.c), which the same test must notice; that takes
# many seeds.
if(SHALE_SANITIZE)
    return()
endif()
get_target_property(cluster_directory cluster SOURCE_DIR)
foreach(mutant RANGE 1 4)
    add_executable(test_founding_mutant_${mutant} test_founding.c ${cluster_directory}/founding.c)
    target_compile_definitions(test_founding_mutant_${mutant} PRIVATE FOUNDING_MUTANT=${mutant})
    target_compile_options(test_founding_mutant_${mutant} PRIVATE -Wno-missing-prototypes)
    target_link_libraries(test_founding_mutant_${mutant} PRIVATE cluster base cmocka)
    target_include_directories(test_founding_mutant_${mutant} PRIVATE
        ${PROJECT_SOURCE_DIR}/tests/unit)
    add_dependencies(seeded test_founding_mutant_${mutant})
    add_test(NAME unit.founding_mutant_${mutant} COMMAND test_founding_mutant_${mutant})
    set_tests_properties(unit.founding_mutant_${mutant} PROPERTIES TIMEOUT 600 LABELS "unit;seeds"
        WILL_FAIL TRUE)
endforeach()
shale_unit_test(key_wrap USES base PRIVATE cluster)
