# The deterministic simulator: clock, disks and network.
shale_library(runtime_sim
    SOURCES sim.c sim_disk.c sim_file.c sim_net.c sim_operation.c sim_queues.c sim_stream.c
    HEADERS runtime/sim.h runtime/sim_hardware.h runtime/sim_defects.h
    EXPORTS runtime)
target_include_directories(runtime_sim PRIVATE ${PROJECT_SOURCE_DIR}/runtime)
# gcc expands copies of up to a page to `rep movs`, which is slower than the C library's code.
set_source_files_properties(sim_file.c PROPERTIES COMPILE_OPTIONS
    "-fno-builtin-memcpy;-fno-builtin-memset")
