/* Which volumes hold live blocks, and which shards those lack: one read whose cost follows the
 * volumes that are asked about and the incomplete blocks, not the number of objects. */
#pragma once
#include "meta/client.h"

/* Incomplete blocks that are examined per volume. */
enum { META_USAGE_ROWS_MAX = 16384 };

/* Live blocks of one volume that lack the same shards. */
struct block_class {
    uint64_t volume;
    uint32_t missing; /* bit per slot */
    bool more;        /* the volume has further incomplete blocks, which were not examined */
};

struct usage_page {
    struct block_class *classes; /* by volume; one with `missing` 0 comes first for each */
    uint32_t count;
};
/* Accepts NULL. */
void usage_page_free(struct usage_page *page);
DEFINE_AUTO(usage_page, usage_page_free)

/* The `count` volumes with these ascending ids, and all that have incomplete blocks. Volumes
 * without live blocks are left out. Linearizable. Errors: meta/client.h. */
enum err meta_usage_list(struct io *io, struct meta_client *client, const uint64_t *ids,
                         uint32_t count, struct usage_page **out_page);
