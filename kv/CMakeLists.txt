shale_library(kv
    SOURCES kv.c iterator.c gaps.c rocks.c rocks_open.c rocks_files.cc rocks_log.cc
        rocks_purge.cc rocks_reclaim.c rocks_sizes.cc rocks_steps.cc rocks_threads.cc
        rocks_tombstones.cc rocks_parity.cc parity_file.c parity_keeper.c memory.c
        treap.c
    HEADERS kv/kv.h kv/memory.h kv/parity.h kv/parity_keeper.h kv/purge.h kv/read_only.h
    USES rocksdb_c Threads::Threads
    EXPORTS base runtime)
