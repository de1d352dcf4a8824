# Encodings of log entries and state rows.
shale_module(meta_format
    SOURCES backup_rows.c census.c chunks.c codec.c entry.c event_rows.c incarnation.c rows.c
            site_rows.c access_history.c bucket_config.c
            cut_rows.c retained_rows.c
            list_details.c storage_class.c
            split_rows.c types.c usage_rows.c
            replaced_rows.c schedule_rows.c
            install_rows.c entry_rename.c rename_rows.c
            entry_control.c entry_object.c entry_protection.c entry_result.c entry_storage.c
            replication_config.c replication_rows.c snapshot_rows.c prefix_cover.c
    EXPORTS meta_headers)
