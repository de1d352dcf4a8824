/* The threads for the flushes and compactions of one store.
 *
 * RocksDB's own pools are shared by all stores of a process, so a device that hangs would hold up
 * the stores on the others, unless each store added threads that it seldom uses. Here each job gets
 * a thread for as long as it runs. A store has one flush and one compaction at a time. */
#pragma once
#include <memory>
#include <rocksdb/env.h>

/* `target`, except for its jobs. Destroy it after the store has been closed. */
std::unique_ptr<rocksdb::Env> rocks_threads_env(std::unique_ptr<rocksdb::Env> target);
