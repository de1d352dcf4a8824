# One replica: it drives Raft, the log and the state machine, and reports to its owner.
shale_module(meta_replica
    SOURCES hash_history.c incarnation_file.c offline_log.c server.c server_apply.c server_flush.c
            server_group.c server_open.c server_purge.c server_reclaim.c server_split.c
            replica_path.c log_tail.c log_speed.c identity_file.c server_parity.c
    EXPORTS meta_state meta_log)
