# Reads of the state, with encodings of their arguments and results.
shale_module(meta_query
    SOURCES query.c query_access.c query_block.c query_bucket.c query_cluster.c query_event.c
            query_object.c query_pack.c query_split.c query_refused.c query_usage.c query_volume.c
            query_bounded.c query_references.c query_witness.c
            query_install.c query_range_work.c query_rename.c query_prefix_rename.c
            query_replication.c query_snapshot.c query_paths.c query_cut.c
    EXPORTS meta_state)
