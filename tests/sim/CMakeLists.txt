# The whole node in the simulator. Longer runs: ./dev sim --seeds N --base SEED.
add_executable(sim_node sim_node.c sim_drives.c sim_request.c)
target_link_libraries(sim_node PRIVATE node gateway s3 meta storaged kv runtime_sim base)
add_executable(sim_slow sim_slow.c sim_request.c)
target_link_libraries(sim_slow PRIVATE node gateway s3 meta storaged kv runtime_sim base)
add_executable(sim_cluster sim_cluster.c sim_lifecycle.c sim_transitions.c sim_versions.c
               sim_request.c promise.c sim_scenarios.c sim_trial.c sim_admin.c sim_committed.c
               sim_growth.c sim_layouts.c sim_records.c sim_room.c sim_workload.c)
target_link_libraries(sim_cluster PRIVATE node_admin node cluster gateway s3 meta meta_format
                      storaged storaged_format kv runtime_sim base PkgConfig::CRYPTO)
shale_see_private(sim_cluster kv runtime_sim)
add_executable(sim_fencing sim_fencing.c sim_story.c sim_request.c)
target_link_libraries(sim_fencing PRIVATE node cluster gateway s3 meta storaged kv runtime_sim base)
add_executable(sim_backup sim_backup.c sim_story.c sim_request.c)
target_link_libraries(sim_backup PRIVATE node cluster gateway s3 meta storaged kv runtime_sim base)
add_dependencies(seeded sim_backup sim_node sim_slow sim_cluster sim_fencing)

# `./dev test` runs these under the sanitizers, except those labelled `full`, and those labelled
# `quick` in the release build, which the target `quick` builds. `./dev full` runs the rest. They
# run at the lowest priority on a virtual clock, so their limit is processor time.
add_custom_target(quick)
add_dependencies(quick sim_backup sim_node sim_cluster)
function(shale_sim_test name labels program)
    add_test(NAME sim.${name} COMMAND prlimit --cpu=300 $<TARGET_FILE:${program}> ${ARGN})
    set_tests_properties(sim.${name} PROPERTIES TIMEOUT 3600 COST 300 LABELS "sim;seeds;${labels}")
endfunction()

if(SHALE_SANITIZE)
    set(seeds 2)
else()
    set(seeds 15)
endif()
math(EXPR next_base "1 + ${seeds}")
math(EXPR promise_seeds "(${seeds} + 1) / 2")
math(EXPR growth_seeds "(${seeds} + 9) / 6")
shale_sim_test(node_0 quick sim_node --seeds ${seeds} --base 0)
shale_sim_test(node_1 full sim_node --seeds ${seeds} --base ${seeds})
shale_sim_test(cluster_0 quick sim_cluster --seeds ${seeds} --base 1 --faults 3)
shale_sim_test(cluster_1 full sim_cluster --seeds ${seeds} --base ${next_base} --faults 3)
shale_sim_test(cluster_promise quick
    sim_cluster --promise default --seeds ${promise_seeds} --base 1 --faults 3)
shale_sim_test(cluster_growth quick
    sim_cluster --growth --seeds ${growth_seeds} --base 1 --faults 3)
shale_sim_test(cluster_versions "" sim_cluster --seeds ${seeds} --base 1001 --faults 3 --versions)
# Seeds that found faults: a table kept on drives that were closed, drives that were forgotten while
# their host was cut off, and drives refused because their start was tried twice.
foreach(seed 41000371 41000799 51000638)
    shale_sim_test(cluster_${seed} "quick;full" sim_cluster --seeds 1 --base ${seed})
endforeach()
shale_sim_test(fencing "" sim_fencing)
shale_sim_test(backup_reencoded quick sim_backup 1 1 reencoded)
shale_sim_test(backup full sim_backup 1 4)
shale_sim_test(slow_drive "" sim_slow)
