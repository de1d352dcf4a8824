# The whole node in the simulator. Longer runs: ./dev sim --seeds N --base SEED.
add_compile_options(-O1)
add_library(sim_support STATIC linearizability.c sim_admin_call.c sim_encryption.c sim_request.c
            sim_seeds.c sim_segment.c sim_story.c sim_story_ranges.c)
target_include_directories(sim_support PUBLIC .)
target_link_libraries(sim_support PUBLIC node cluster gateway s3 meta storaged kv runtime_sim base
                      PRIVATE node_admin storaged_format)
shale_see_private(sim_support runtime_sim)

foreach(name availability backup backup_check catalog check cluster fencing first_start gateways
        holds load node protocol range_recovery range_repair register rescue scale shutdown slow
        snapshot_recovery sources space maintenance interrupted)
    add_executable(sim_${name} sim_${name}.c)
    target_link_libraries(sim_${name} PRIVATE sim_support)
endforeach()
target_sources(sim_node PRIVATE sim_drives.c)
target_sources(sim_cluster PRIVATE sim_lifecycle.c sim_transitions.c sim_versions.c
               promise.c sim_scenarios.c sim_trial.c
               sim_admin.c sim_committed.c sim_events.c sim_packing.c sim_splits.c
               sim_growth.c sim_layouts.c sim_records.c sim_room.c sim_workload.c
               sim_buckets.c sim_renames.c sim_leaks.c
               sim_snapshots.c sim_snapshot_chains.c sim_slow_installs.c)
target_link_libraries(sim_cluster PRIVATE node_admin meta_format storaged_format PkgConfig::CRYPTO)
shale_see_private(sim_cluster kv runtime_sim meta)
target_link_options(sim_cluster PRIVATE LINKER:--wrap=client_propose_to)
foreach(program sim_cluster sim_range_recovery)
    target_sources(${program} PRIVATE sim_directory_operation.c)
    target_link_options(${program} PRIVATE LINKER:--wrap=op_rename_object)
    shale_see_private(${program} gateway)
endforeach()
target_link_libraries(sim_holds PRIVATE kms)
target_link_libraries(sim_interrupted PRIVATE PkgConfig::JANSSON)
target_link_options(sim_interrupted PRIVATE
                    LINKER:--wrap=meta_group_propose,--wrap=meta_feature_level)
shale_see_private(sim_interrupted meta)
shale_see_private(sim_protocol gateway)
shale_see_private(sim_range_recovery meta)
shale_see_private(sim_register node)
shale_see_private(sim_rescue node)

# The suite is the first command of ./dev that runs the test in the release build: test, check, full
# or soak. Under the sanitizers, `./dev check` repeats those of `test`, and `./dev soak` the others.
function(shale_sim_test name suite program)
    add_test(NAME sim.${name} COMMAND ${PROJECT_SOURCE_DIR}/tests/tools/run_simulation.sh
             $<TARGET_FILE:${program}> ${ARGN})
    set_tests_properties(sim.${name} PROPERTIES TIMEOUT 3600 COST 300)
    shale_label_test(sim.${name} ${program} sim_${suite})
endfunction()

# One seed of a randomized simulation. The stages sim-* of `./dev full` run many.
function(shale_sim_seeds name suite base)
    shale_sim_test(${name}_0 ${suite} ${ARGN} --seeds 1 --base ${base})
    if(SHALE_SANITIZE)
        math(EXPR next_base "${base} + 1")
        shale_sim_test(${name}_1 soak ${ARGN} --seeds 3 --base ${next_base})
    endif()
endfunction()

shale_sim_seeds(node test 0 sim_node)
shale_sim_seeds(cluster test 1 sim_cluster --faults 3)
shale_sim_seeds(cluster_slow check 2 sim_cluster --slow --faults 3)
shale_sim_seeds(cluster_growth test 1 sim_cluster --growth --faults 3)
shale_sim_seeds(cluster_promise check 1 sim_cluster --promise default --faults 3)
shale_sim_seeds(cluster_versions check 1001 sim_cluster --versions --faults 3)
shale_sim_seeds(node_splits full 1 sim_node --splits)
shale_sim_seeds(node_recovery_hold full 13 sim_node --encrypt)
shale_sim_seeds(node_encrypted check 2001 sim_node --encrypt)
shale_sim_seeds(cluster_encrypted check 2001 sim_cluster --encrypt --versions --faults 3)
shale_sim_seeds(growth_encrypted check 2001 sim_cluster --encrypt --growth --faults 3)
shale_sim_seeds(cluster_events check 1 sim_cluster --events --faults 3)
shale_sim_seeds(cluster_roles check 1 sim_cluster --roles --faults 3)
shale_sim_seeds(cluster_gateways check 1 sim_cluster --gateways --faults 3)
shale_sim_test(cluster_pack_0 test sim_cluster --pack --faults 1 --seeds 1 --base 1)
shale_sim_seeds(cluster_pack_versions check 3001
                sim_cluster --pack --encrypt --versions --faults 3)
shale_sim_seeds(cluster_pack_roles check 1 sim_cluster --pack --roles --gateways --faults 3)
shale_sim_seeds(growth_pack check 3001 sim_cluster --pack --growth --faults 3)
shale_sim_test(cluster_splits_0 test sim_cluster --splits --faults 2 --seeds 1 --base 1)
shale_sim_seeds(splits_versions check 3011
                sim_cluster --splits --pack --encrypt --versions --faults 3)
shale_sim_seeds(splits_events check 1 sim_cluster --splits --events --faults 3)
shale_sim_seeds(splits_roles check 1 sim_cluster --splits --roles --gateways --faults 3)
shale_sim_seeds(splits_growth check 1 sim_cluster --splits --growth --faults 3)
shale_sim_seeds(splits_renames check 1
                sim_cluster --renames --splits --pack --encrypt --faults 3)
shale_sim_test(cluster_snapshots_0 test
               sim_cluster --snapshots --splits --pack --growth --hosts 3 --faults 2 --seeds 1
               --base 4)
shale_sim_seeds(snapshots_renames check 1
                sim_cluster --snapshots --splits --renames --pack --encrypt --faults 2)
shale_sim_seeds(snapshots_versions full 1 sim_cluster --snapshots --splits --versions --faults 3)
shale_sim_seeds(snapshots_growth full 1
                sim_cluster --snapshots --splits --pack --growth --faults 3)
shale_sim_test(snapshot_recovery_0 check sim_snapshot_recovery 1 1)
shale_sim_test(snapshot_recovery full sim_snapshot_recovery 2 3)
shale_sim_test(fencing check sim_fencing 1 1)
shale_sim_test(register_0 test sim_register 1 1 a_partitioned_majority)
# One test per seed, here and for sim_load: under the sanitizers, several exceed the limit.
foreach(seed 1 2 3)
    shale_sim_test(register_${seed} full sim_register ${seed} 1)
endforeach()
shale_sim_test(availability check sim_availability 1 1)
shale_sim_test(can_stop test sim_maintenance 1 1 verdicts)
shale_sim_test(maintenance full sim_maintenance 2 5)
shale_sim_test(space check sim_space 1 2)
shale_sim_test(protocol check sim_protocol 1 1)
shale_sim_test(gateways full sim_gateways 1 2)
shale_sim_test(backup_reencoded check sim_backup 1 1 reencoded)
shale_sim_test(backup_split check sim_backup 1 1 a_split_cluster)
shale_sim_test(checked check sim_check 1 1)
shale_sim_test(check full sim_check 2 4)
shale_sim_test(rescue check sim_rescue 1 1)
shale_sim_test(first_start check sim_first_start 1 6)
shale_sim_test(interrupted_0 check sim_interrupted 1 1 one_host)
shale_sim_test(interrupted full sim_interrupted 2 2)
shale_sim_test(self_conflicts full sim_interrupted 2 40 no_request)
shale_sim_test(shutdown test sim_shutdown 1 1)
shale_sim_test(range_recovered check sim_range_recovery 1 1 the_last_host)
shale_sim_test(range_recovery full sim_range_recovery 1 4)
shale_sim_test(sources_combined check sim_sources 1 1 logs_that_are_damaged)
shale_sim_test(sources full sim_sources 1 2)
shale_sim_test(range_down check sim_range_repair 1 1 hosts_are_replaced)
shale_sim_test(range_repair full sim_range_repair 1 2)
shale_sim_test(catalog_1 check sim_catalog 1 1)
shale_sim_test(catalog full sim_catalog 2 3)
shale_sim_test(backup full sim_backup 1 4)
shale_sim_test(backup_check check sim_backup_check 1 1)
shale_sim_test(holds_0 test sim_holds 1 1 a_lagging_survivor)
shale_sim_test(holds full sim_holds 1 2)
shale_sim_test(load_0 test sim_load 1 1 four_hosts)
foreach(seed 2 3 4 5)
    shale_sim_test(load_${seed} full sim_load ${seed} 1)
endforeach()
shale_sim_test(slow_drive check sim_slow 1)
shale_sim_test(scale_16_0 check sim_scale 1 1 sixteen)
shale_sim_test(scale_16_1 full sim_scale 2 2 sixteen)
shale_sim_test(scale_50 full sim_scale 1 1 fifty)
shale_sim_test(one_way_link check sim_scale 1 2 a_link_fails)
shale_sim_test(skipped_provisioning check sim_scale 1 1 skipped_among)
shale_sim_test(removal_16 check sim_scale 1 1 removal_of_16)
if(NOT SHALE_SANITIZE) # for the stage large-cluster of `./dev soak`
    shale_sim_test(removal_128 soak sim_scale 1 1 removal_of_128)
endif()

add_subdirectory(costs)
add_subdirectory(disaster)
add_subdirectory(drive_operator)
add_subdirectory(hosts)
add_subdirectory(sites)
