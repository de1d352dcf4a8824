# One drive: appending, reading, its index and its recovery.
shale_module(storaged_drive
    SOURCES appender.c bad_marks.c drive.c drive_file.c drive_health.c drive_identify.c
            drive_index.c drive_index_walk.c drive_invariants.c
            drive_inventory.c drive_segments.c index_rows.c latency.c read_around.c record_check.c
            recovery.c segment_check.c shard.c shard_reader.c block_spans.c index_copy.c
            stale_marks.c
    EXPORTS storaged_format)
