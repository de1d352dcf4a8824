shale_headers(meta_headers
    HEADERS meta/availability.h meta/backup.h meta/chunks.h meta/class_names.h meta/client.h
            meta/events.h meta/expire.h meta/features.h meta/gateways.h meta/group.h
            meta/large_host.h meta/slow_replicas.h
            meta/incarnation.h meta/key_options.h meta/offline.h meta/quota.h meta/recovery.h
            meta/reencode.h meta/relocate.h meta/removal.h meta/server.h meta/settings.h
            meta/bucket_config.h meta/bucket_create.h meta/secrets.h meta/site_fence.h
            meta/storage_class.h meta/types.h meta/usage.h meta/volumes.h meta/rewrap.h
            meta/voters.h meta/bucket_lookup.h meta/pack.h meta/purge.h meta/query_mode.h
            meta/range_recovery.h meta/access_revision.h
            meta/collection.h meta/best_effort_list.h meta/catalog.h meta/replica_holds.h
            meta/lost_found_bucket.h meta/witness.h meta/open_files.h meta/paths.h
            meta/event_streams.h meta/install.h meta/key_copies.h
            meta/lifecycle_schedule.h meta/range_tasks.h meta/range_work.h
            meta/iterators.h meta/list_details.h meta/log_tail.h meta/superseded.h
            meta/current_voters.h meta/planned_stops.h
            meta/append.h meta/prefix_rename.h meta/rename.h meta/unchanged.h
            meta/bucket_snapshots.h meta/replication.h meta/replication_receive.h
    EXPORTS runtime kv)

# From the lowest layer to the highest.
add_subdirectory(register)
add_subdirectory(raft)
add_subdirectory(format)
add_subdirectory(log)
add_subdirectory(state)
add_subdirectory(query)
add_subdirectory(replica)
add_subdirectory(group)

# The client of the metadata service.
shale_library(meta
    SOURCES client.c client_access.c client_backup.c client_snapshot.c
            client_range_recovery.c client_reconcile.c client_adoption.c
            client_bucket_read.c client_cache.c leased_buckets.c
            client_calls.c client_catalog.c client_class_names.c client_replica_holds.c
            client_events.c client_expire.c client_gateways.c client_object.c client_quota.c
            client_recovery.c client_pack.c client_reencode.c client_removal.c client_rewrap.c
            client_repair.c client_setting.c client_volume.c offline.c seal.c
            client_intent.c client_list.c client_route.c range_cache.c client_witness.c
            client_directory.c client_split.c client_range_report.c
            client_range_work.c client_schedule.c
            all_ranges.c client_collection.c client_lease.c references_block.c references_list.c
            references_volume.c client_free_lists.c
            client_available.c client_deletion.c client_event_streams.c client_install.c
            client_propose.c catalog_rows.c client_key_copies.c client_key_refresh.c
            client_superseded.c client_site.c client_planned_stops.c
            client_access_history.c client_access_revision.c
            client_cuts.c client_points.c client_retained.c client_setting_put.c
            client_prefix_rename.c client_rename.c client_rename_settle.c rename_task.c
            client_prefix_across.c iterators.c client_paths.c
            client_bucket_snapshot.c client_replication.c sweep_task.c
    USES meta_group PkgConfig::CRYPTO
    EXPORTS meta_headers)
