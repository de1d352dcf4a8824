/* The catalog on the drives: the root's rows that objects depend on (meta/backup.h).
 *
 * Every drive has the file `catalog`. It follows the metadata within seconds, and is brought up to
 * date before the drive confirms a shard of a new layout (I118) and before it gives up records that
 * the map has superseded (I63). During a recovery hold it stays as it is, to be merged
 * (meta/catalog.h), and the current catalog is written to `catalog-ID`, named after the
 * recovery. */
#pragma once
#include "meta/backup.h"

/* The newest intact catalog of this cluster on the drives of a host. ERR_NOT_FOUND: there is none.
 * ERR_CORRUPT: there are only damaged or unreadable ones. ERR_UNSUPPORTED.
 * `cluster_id` NULL: of any cluster. */
enum err catalog_load(struct io *io, const char *const *directories, uint32_t count,
                      const uint8_t cluster_id[16], struct meta_catalog *out_catalog);
/* The same among the catalogs of terms below `term_end`. */
enum err catalog_load_before(struct io *io, const char *const *directories, uint32_t count,
                             const uint8_t cluster_id[16], uint64_t term_end,
                             struct meta_catalog *out_catalog);

/* The meta_catalog_flush_fn of a storage that has started. From any reactor. */
enum err catalog_flush(struct io *io, void *storage, uint64_t host);

/* Record that `host` has a catalog with changes that the root lacks and cannot merge. */
enum err catalog_report(struct io *io, struct meta_client *meta, uint64_t host,
                        struct meta_position position);
