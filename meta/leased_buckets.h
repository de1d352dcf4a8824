/* The live buckets that one reactor has read under the bucket lease, each with all its
 * configurations. Entries belong to an epoch (bucket_epoch.h), and a later epoch discards them.
 * No function waits. */
#pragma once
#include "meta/bucket_lookup.h"

struct leased_bucket {
    struct bucket bucket;
    struct slice values[BUCKET_CONFIG_KIND_MAX + 1]; /* by kind; empty: not set */
};

struct leased_buckets;
struct leased_buckets *leased_buckets_new(size_t bytes_max);
/* Accepts NULL. */
void leased_buckets_free(struct leased_buckets *cache);

/* NULL on a miss. The result is valid until the next call or wait. */
const struct leased_bucket *leased_buckets_find(struct leased_buckets *cache, uint64_t epoch,
                                                struct slice name);
const struct leased_bucket *leased_buckets_find_id(struct leased_buckets *cache, uint64_t epoch,
                                                   uint64_t id);
/* Copy the result of a read of all kinds that began in `epoch`. */
void leased_buckets_add(struct leased_buckets *cache, uint64_t epoch, const struct bucket *bucket,
                        const struct bytes values[BUCKET_CONFIG_KIND_MAX + 1]);
