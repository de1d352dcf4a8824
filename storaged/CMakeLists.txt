shale_headers(storaged_headers
    HEADERS storaged/audit.h storaged/backlog.h storaged/catalog.h storaged/client.h
            storaged/drive_file.h storaged/estimate.h storaged/format.h storaged/locate.h
            storaged/add_drive.h storaged/drive_errors.h storaged/write_state.h
            storaged/host_files.h storaged/impaired_hosts.h
            storaged/peers.h storaged/profiles.h storaged/rebalance.h storaged/removal.h
            storaged/space.h storaged/superblock_rebuild.h
            storaged/server.h storaged/survey.h storaged/tolerance.h storaged/topology.h
            storaged/drive_records.h storaged/writes.h
            storaged/stray_records.h storaged/impact.h storaged/frames.h
    EXPORTS kv meta rpc runtime)

# From the lowest layer to the highest.
add_subdirectory(format)
add_subdirectory(drive)
add_subdirectory(core)
add_subdirectory(placement)
add_subdirectory(plan)
add_subdirectory(block)
add_subdirectory(repair)
add_subdirectory(survey)

# The life cycle of the storage service, and its RPC handlers.
shale_library(storaged
    SOURCES drive_listing.c removal.c serve.c server.c
    USES storaged_repair storaged_survey Threads::Threads
    EXPORTS storaged_headers)
