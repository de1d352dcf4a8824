# Stories that count messages, reads and written bytes (cost.h). All are in one program.
add_executable(sim_costs
               main.c
               cost.c
               requests.c
               status.c
               ../sim_encryption.c ../sim_request.c ../sim_story.c ../sim_story_ranges.c)
set_target_properties(sim_costs PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/sim)
target_include_directories(sim_costs PRIVATE ..)
target_link_libraries(sim_costs PRIVATE node cluster gateway s3 meta storaged kv runtime_sim base)

shale_sim_test(costs_audit "quick;full" sim_costs 1 1 only_the_coordinator_asks)
shale_sim_test(costs_idle_objects full sim_costs 1 1 idle_minute_costs_the_same_with_more_objects)
shale_sim_test(costs_idle_hosts full sim_costs 1 1 an_idle_host_costs_the_same_with_more_hosts)
