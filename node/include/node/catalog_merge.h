/* How far the hosts have merged their catalogs into a recovered or restored root (I119). */
#pragma once
#include "node/node.h"

struct catalog_merge_status {
    /* An online host whose catalogs have yet to be merged for the current recovery and the current
     * key ranges. 0: there is none, as always without a hold. */
    uint64_t pending_host;
    uint64_t generation; /* changes with each merge; compare it only for equality */
};

/* On any host, from the home reactor. Errors: meta/client.h. */
enum err catalog_merge_find(struct io *io, struct node *node,
                            struct catalog_merge_status *out_status);

/* During the hold of a recovered root, take the keys and buckets that only the available key ranges
 * still know (meta/catalog.h). *out_skipped: a range is unavailable. From the home reactor. */
enum err catalog_merge_ranges(struct io *io, struct node *node, bool *out_skipped);
