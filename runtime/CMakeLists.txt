# Fibers, synchronization and `struct io`. The two engines below implement it.
shale_library(runtime
    SOURCES boot_clock.c fiber.c inet.c idle.c io.c lane.c metrics.c scheduler.c stream.c sync.c
            budget.c fan_out.c task.c visit.c wall_clock.c watchdog.c bad_sectors.c small_file.c
    HEADERS runtime/histogram.h runtime/io.h runtime/lane.h runtime/metrics.h runtime/stream.h
            runtime/metric_range.h runtime/reactor_roles.h runtime/lane_pool.h runtime/visit.h
            runtime/stream_move.h runtime/stream_loss.h runtime/bad_sectors.h runtime/small_file.h
            runtime/sync.h runtime/task.h runtime/wall_clock.h runtime/boot_clock.h
            runtime/budget.h runtime/deadline.h runtime/fan_out.h runtime/watchdog.h
    USES PkgConfig::CRYPTO Threads::Threads
    EXPORTS base)

add_subdirectory(linux)
add_subdirectory(sim)
