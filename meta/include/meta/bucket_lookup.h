/* A bucket together with some of its configuration. On a host without a replica, this takes one
 * round trip instead of one for each value. */
#pragma once
#include "base/bytes.h"
#include "meta/client.h"
#include "meta/read_point.h"

#define BUCKET_CONFIG_BIT(kind) (UINT32_C(1) << (kind))

struct bucket_lookup {
    struct bucket bucket;
    uint32_t kinds;                                  /* BUCKET_CONFIG_BIT of those that were read */
    struct bytes values[BUCKET_CONFIG_KIND_MAX + 1]; /* by kind; empty: not set */
    struct meta_read_point point; /* at which they were read; not set if cached */
};

static inline void bucket_lookup_deinit(struct bucket_lookup *lookup)
{
    for (unsigned kind = 0; lookup->kinds >> kind != 0; kind++)
        bytes_deinit(&lookup->values[kind]);
}

/* From now on, the client keeps on each reactor what requests need of the root: the names of
 * storage classes, and the buckets while this host is busy. Reads stay linearizable
 * (meta/group/bucket_lease.h). The buckets of all reactors take at most `bytes_max`. Call it before
 * the client is shared. */
void meta_client_enable_caches(struct io *io, struct meta_client *client, size_t bytes_max);

/* Like meta_bucket_find, and reads the values of `kinds` too. The caller will look up `key` next.
 * `lookup` starts zeroed. Its `kinds` can have more, or lack some, which the caller then reads with
 * meta_bucket_config_find. */
enum err meta_bucket_lookup(struct io *io, struct meta_client *client, struct slice name,
                            struct slice key, uint32_t kinds, struct bucket_lookup *lookup);
/* Like meta_version_find, but the result may be as old as `point`, which is set if it was not. */
enum err meta_version_find_since(struct io *io, struct meta_client *client,
                                 struct meta_read_point *point, uint64_t bucket_id,
                                 struct slice key, const struct version_ref *ref, bool inline_too,
                                 struct object **out_object);
