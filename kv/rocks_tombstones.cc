/* See rocks_tombstones.h. The C interface cannot change the collector of an open store. */
#include <memory>
#include <rocksdb/c.h>
#include <rocksdb/options.h>
#include <rocksdb/utilities/table_properties_collectors.h>
extern "C" {
#include "rocks_tombstones.h"
}

/* As RocksDB declares it (db/c.cc). */
struct rocksdb_options_t {
    rocksdb::Options rep;
};

/* A run is dense if this many of this many consecutive entries are tombstones. */
constexpr size_t DENSE_TOMBSTONES = 64;
constexpr size_t WINDOW_ENTRIES = 128;

struct rocks_tombstones {
    std::shared_ptr<rocksdb::CompactOnDeletionCollectorFactory> factory =
        rocksdb::NewCompactOnDeletionCollectorFactory(WINDOW_ENTRIES, DENSE_TOMBSTONES);
};

rocks_tombstones *rocks_tombstones_new(void)
{
    return new rocks_tombstones;
}

void rocks_tombstones_free(rocks_tombstones *tombstones)
{
    delete tombstones;
}

void rocks_tombstones_attach(rocks_tombstones *tombstones, rocksdb_options_t *options)
{
    options->rep.table_properties_collector_factories.push_back(tombstones->factory);
}

void rocks_tombstones_compact(rocks_tombstones *tombstones, bool on)
{
    tombstones->factory->SetWindowSize(on ? WINDOW_ENTRIES : 0);
}
