/* RocksDB's estimate of a span of keys. C and C++ include it. */
#pragma once
#include <rocksdb/c.h>

/* The bytes of the keys in [from, to), in table files and memtables; 0 if RocksDB cannot tell. */
uint64_t rocks_estimate_bytes(rocksdb_t *db, const char *from, size_t from_bytes, const char *to,
                              size_t to_bytes);
