shale_library(kv
    SOURCES kv.c iterator.c gaps.c rocks.c rocks_open.c rocks_files.cc rocks_log.cc
        rocks_purge.cc rocks_reclaim.c rocks_sizes.cc rocks_steps.cc rocks_threads.cc
        rocks_tombstones.cc memory.c treap.c
    HEADERS kv/kv.h kv/memory.h kv/purge.h kv/read_only.h
    USES rocksdb_c Threads::Threads
    EXPORTS base runtime)
