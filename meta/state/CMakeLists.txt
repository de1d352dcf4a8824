# The state machine over the key-value store.
shale_module(meta_state
    SOURCES bucket_cache.c change.c event_feed.c state.c state_backup.c state_block.c state_bucket.c
            state_cluster.c state_event_queue.c state_event_target.c state_expire.c state_import.c
            state_collect.c state_job.c state_pack.c state_replaced.c state_temporary.c
            state_range_work.c state_schedule.c
            state_list.c state_object.c state_range.c state_read.c state_recovery.c state_reencode.c
            state_references.c state_catalog.c state_catalog_volume.c state_witness.c
            state_catalog_access.c state_site.c state_access_history.c state_key_copies.c
            state_access_revision.c state_added_keys.c row_summaries.c
            state_relocate.c state_removal.c state_repair.c state_session.c state_setting.c
            state_upload.c state_usage.c state_usage_count.c state_usage_read.c state_version.c
            state_volume.c state_volume_size.c state_rewrap.c volume_feed.c
            sharing.c split_tables.c state_cleanup.c state_directory.c state_size.c state_split.c
            state_event_split.c state_install.c state_scope.c state_scope_read.c state_usage_share.c
            state_range_recovery.c state_successor.c state_apply.c state_batch.c state_feature.c
            state_append.c state_rename.c state_rename_token.c
            prefix_locks.c state_prefix_rename.c state_prefix_across.c
            state_paths.c state_path_guard.c
            state_snapshot.c state_preserve.c state_snapshot_read.c state_snapshot_recovery.c
            state_retain.c state_cut.c state_cut_marks.c state_cut_read.c state_cut_receive.c
            state_undo_record.c state_undo.c state_cut_buckets.c
            links.c state_replication.c state_replication_pass.c state_replication_read.c
            state_receive.c state_receive_void.c
    USES raft
    EXPORTS meta_format)
