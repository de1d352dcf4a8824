# Models of protocols. They use no product code.
add_library(model STATIC model.c)
target_link_libraries(model PUBLIC seeds cmocka)
shale_optimize(model)

# `./dev soak seeds` also runs NAME_more, which has far more seeds.
function(shale_model_test name)
    shale_unit_test(${name} SEEDED USES model SOURCES ${ARGN})
    if(NOT SHALE_SANITIZE)
        add_test(NAME model.${name}_more COMMAND test_${name})
        set_tests_properties(model.${name}_more PROPERTIES TIMEOUT 3000 LABELS seeds
            ENVIRONMENT SHALE_SEEDS=200000)
    endif()
endfunction()

shale_model_test(split split_check.c split_group.c split_state.c)
shale_model_test(register register_paxos.c)
shale_model_test(replication replication_check.c replication_range.c)
shale_unit_test(register_layouts)
