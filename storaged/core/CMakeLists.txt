# The state that all parts share, and access to shards on any host.
shale_module(storaged_core
    SOURCES catalog.c client.c pace.c peer.c peer_inventory.c repair_queue.c roster.c space.c
            drive_return.c error_log.c read_only_drives.c unmapped.c
            record_list.c catalog_flush.c storage.c target.c wire.c
            host_files.c network_fault.c shard_probe.c
    USES PkgConfig::CRYPTO Threads::Threads
    EXPORTS storaged_drive)
