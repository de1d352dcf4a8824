# Volumes, leases and the choice of drives.
shale_module(storaged_placement
    SOURCES drives.c drives_add.c drives_show.c drives_watch.c
            expected_drives.c fitness.c footprint.c former_layouts.c host_load.c
            hosts.c indexing.c ladder.c leases.c metadata_drives.c mount_counters.c open_set.c
            overflow.c placement.c policy.c profile_settings.c provision.c room.c
            saturation.c spread.c stalls.c superblock_rebuild.c tolerance.c write_speed.c
            topology.c upkeep.c volume_map.c volume_sizes.c volumes.c
    USES PkgConfig::CRYPTO
    EXPORTS storaged_core)
