# Micro benchmarks, printed for people: ./dev bench. Never tests.
function(shale_bench name)
    cmake_parse_arguments(PARSE_ARGV 1 B "" "" "USES;SOURCES")
    add_executable(bench_${name} EXCLUDE_FROM_ALL bench_${name}.c ${B_SOURCES})
    target_link_libraries(bench_${name} PRIVATE ${B_USES} runtime_linux Threads::Threads)
endfunction()

shale_bench(runtime USES runtime base)
shale_bench(rpc USES rpc runtime base)
shale_bench(http USES http exchange runtime s3 base)
shale_bench(meta USES meta kv runtime base)
shale_bench(storage USES storaged base SOURCES ../unit/storaged/fake_meta.c)
target_include_directories(bench_storage PRIVATE ../unit/storaged)
shale_bench(volumes USES storaged meta kv runtime base)
shale_bench(crowd USES base) # against a server that runs: crowd.py
add_custom_target(benches DEPENDS bench_crowd bench_runtime bench_rpc bench_http bench_meta
        bench_storage bench_volumes)
add_library(slow_clock MODULE EXCLUDE_FROM_ALL slow_clock.c) # for request_counts.py
