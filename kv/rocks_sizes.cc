/* The C interface leaves out the memtables, which hold all of a young store. */
#include <rocksdb/c.h>
#include <rocksdb/db.h>
extern "C" {
#include "rocks_sizes.h"
}

/* As RocksDB declares it (db/c.cc). */
struct rocksdb_t {
    rocksdb::DB *rep;
};

uint64_t rocks_estimate_bytes(rocksdb_t *db, const char *from, size_t from_bytes, const char *to,
                              size_t to_bytes)
{
    rocksdb::SizeApproximationOptions options;
    options.include_memtables = true;
    const rocksdb::Range range({from, from_bytes}, {to, to_bytes});
    uint64_t bytes = 0;
    const rocksdb::Status status =
        db->rep->GetApproximateSizes(options, db->rep->DefaultColumnFamily(), &range, 1, &bytes);
    return status.ok() ? bytes : 0;
}
