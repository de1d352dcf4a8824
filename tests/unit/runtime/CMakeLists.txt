foreach(name cause fiber scheduler sync task lane metrics sim_file sim_disk sim sim_net
        sim_hardware)
    shale_unit_test(${name} USES base Threads::Threads PRIVATE runtime runtime_sim)
endforeach()
shale_unit_test(budget USES base runtime runtime_sim)
foreach(name file hanging reactor stream)
    shale_unit_test(${name} KERNEL USES base Threads::Threads PRIVATE runtime runtime_sim)
endforeach()

# The same test over the switch for processors without assembly of ours.
add_executable(test_fiber_ucontext test_fiber.c ${PROJECT_SOURCE_DIR}/runtime/fiber.c)
target_compile_definitions(test_fiber_ucontext PRIVATE SHALE_FIBER_UCONTEXT=1)
target_include_directories(test_fiber_ucontext PRIVATE ${PROJECT_SOURCE_DIR}/runtime
    ${PROJECT_SOURCE_DIR}/runtime/include)
target_link_libraries(test_fiber_ucontext PRIVATE base cmocka)
add_test(NAME unit.fiber_ucontext COMMAND test_fiber_ucontext)
set_tests_properties(unit.fiber_ucontext PROPERTIES TIMEOUT 600)
shale_label_test(unit.fiber_ucontext test_fiber_ucontext unit_test)

shale_unit_test(deadline USES base runtime)
foreach(function io_deadline io_now_ns io_set_deadline)
    target_link_options(test_deadline PRIVATE LINKER:--wrap=${function})
endforeach()
