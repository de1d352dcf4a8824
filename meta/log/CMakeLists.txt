# The write-ahead log of a replica.
shale_module(meta_log
    SOURCES log.c log_files.c log_format.c log_reader.c log_scan.c log_spares.c log_state.c
    EXPORTS meta_format raft)
