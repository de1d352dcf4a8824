/* Reading a bucket: from the cache while this host has a bucket lease (meta/group/bucket_lease.h),
 * and otherwise from the root. */
#include "client_core.h"

#include "install_calls.h"
#include "meta/features.h"
#include "query_bucket.h"

#define ALL_KINDS (BUCKET_CONFIG_BIT(BUCKET_CONFIG_KIND_MAX + 1) - BUCKET_CONFIG_BIT(1))

/* Earlier kinds are within the floor. */
enum { FIRST_CHECKED_KIND = BUCKET_CONFIG_LIMITS + 1 };

enum err client_require_config(struct io *io, struct meta_client *client,
                               enum bucket_config_kind kind)
{
    return client_require_level(io, client, bucket_setting_of(kind)->level);
}

/* Those of `kinds` that a query may name at that level. No bucket has the others yet. */
static uint32_t kinds_at_level(uint32_t kinds, uint32_t level)
{
    for (unsigned kind = FIRST_CHECKED_KIND; kinds >> kind != 0; kind++) {
        if (level < bucket_setting_of(kind)->level)
            kinds &= ~BUCKET_CONFIG_BIT(kind);
    }
    return kinds;
}

/* --- from the root --- */

/* A half-done deletion is finished first, since the object role may refuse the bucket already;
 * one that is being created is not there yet: nobody was told. */
static enum err find_in_root(struct io *io, struct meta_client *client, struct slice name,
                             struct bucket *out_bucket)
{
    for (unsigned i = 0; i < BUCKET_ATTEMPTS; i++) {
        struct bucket_find_query find = {.name = name};
        TRY(client_query(io, client, &bucket_find_query, &find));
        switch (find.row.state) {
        case BUCKET_CREATING:
            return FAIL(ERR_NOT_FOUND, "bucket is being created");
        case BUCKET_LIVE:
            *out_bucket = find.row.bucket;
            return OK;
        case BUCKET_DELETING:
            TRY(client_resume_deletion(io, client, &find.row));
            break;
        }
    }
    return FAIL(ERR_BUSY, "bucket is being created and deleted concurrently");
}

static enum err look_up_in_root(struct io *io, struct meta_client *client, struct slice name,
                                uint32_t kinds, struct bucket_lookup *lookup)
{
    uint32_t level = atomic_load(client_known_level(client));
    if (kinds_at_level(kinds, level) != kinds)
        TRY(meta_feature_level(io, client, &level));
    struct bucket_lookup_query query = {
        .kinds = kinds_at_level(kinds, level), .find = {.name = name}, .point = &lookup->point};
    TRY(client_query(io, client, &bucket_lookup_query, &query));
    if (query.find.row.state != BUCKET_LIVE) {
        bucket_lookup_query.release(&query);
        return find_in_root(io, client, name, &lookup->bucket);
    }
    lookup->bucket = query.find.row.bucket;
    lookup->kinds = kinds;
    memcpy(lookup->values, query.values, sizeof lookup->values);
    return OK;
}

/* --- under the lease --- */

/* *out_epoch is 0 without a lease. Otherwise this reactor has its `buckets`. */
static enum err get_epoch(struct io *io, struct meta_client *client, uint64_t *out_epoch)
{
    *out_epoch = 0;
    if (client->caches == NULL)
        return OK;
    TRY(client->caches->get_epoch(io, client->root, out_epoch));
    struct client_cache *cache = client_cache_of(io, client);
    if (*out_epoch != 0 && cache->buckets == NULL)
        cache->buckets = leased_buckets_new(client->caches->bucket_bytes_max);
    return OK;
}

static void note_demand(struct io *io, struct meta_client *client)
{
    if (client->caches != NULL)
        client->caches->note_demand(io, client->root);
}

static enum err look_up_leased(struct io *io, struct meta_client *client, uint64_t epoch,
                               struct slice name, uint32_t kinds, struct bucket_lookup *lookup)
{
    struct leased_buckets *cache = client_cache_of(io, client)->buckets;
    const struct leased_bucket *leased = leased_buckets_find(cache, epoch, name);
    if (leased == NULL) {
        lookup->point = (struct meta_read_point){0}; /* the read must begin in this epoch */
        TRY(look_up_in_root(io, client, name, ALL_KINDS, lookup));
        if (lookup->kinds == ALL_KINDS)
            leased_buckets_add(cache, epoch, &lookup->bucket, lookup->values);
        return OK;
    }
    lookup->bucket = leased->bucket;
    lookup->kinds = kinds;
    for (unsigned kind = 0; kinds >> kind != 0; kind++) {
        if ((kinds & BUCKET_CONFIG_BIT(kind)) == 0 || leased->values[kind].bytes == 0)
            continue;
        lookup->values[kind].max = META_BUCKET_CONFIG_BYTES_MAX;
        bytes_append(&lookup->values[kind], leased->values[kind]);
    }
    return OK;
}

/* Without a lease, the lookup of this key would share the ReadIndex round of the bucket's. A lease
 * would then only add its own messages. */
static bool shares_round(struct io *io, struct meta_client *client, uint64_t bucket_id,
                         struct slice key)
{
    return client_cache_of(io, client)->has_root_replica &&
           range_cache_group(client->ranges, (struct key_position){bucket_id, key}) ==
               META_ROOT_GROUP;
}

/* --- the calls --- */

enum err meta_bucket_find(struct io *io, struct meta_client *client, struct slice name,
                          struct bucket *out_bucket)
{
    uint64_t epoch = 0;
    note_demand(io, client);
    TRY(get_epoch(io, client, &epoch));
    if (epoch == 0)
        return find_in_root(io, client, name, out_bucket);
    AUTO_VALUE(bucket_lookup) lookup = {0};
    TRY(look_up_leased(io, client, epoch, name, 0, &lookup));
    *out_bucket = lookup.bucket;
    return OK;
}

enum err meta_bucket_lookup(struct io *io, struct meta_client *client, struct slice name,
                            struct slice key, uint32_t kinds, struct bucket_lookup *lookup)
{
    uint64_t epoch = 0;
    TRY(get_epoch(io, client, &epoch));
    TRY(epoch != 0 ? look_up_leased(io, client, epoch, name, kinds, lookup)
                   : look_up_in_root(io, client, name, kinds, lookup));
    if (client->caches == NULL)
        return OK;
    if (epoch == 0 || lookup->point.server != NULL)
        client_cache_of(io, client)->has_root_replica = lookup->point.server != NULL;
    if (!shares_round(io, client, lookup->bucket.id, key))
        note_demand(io, client);
    return OK;
}

enum err meta_bucket_config_find(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                 enum bucket_config_kind kind, struct bytes *out_value)
{
    uint64_t epoch = 0;
    TRY(get_epoch(io, client, &epoch));
    const struct leased_bucket *leased =
        epoch != 0 ? leased_buckets_find_id(client_cache_of(io, client)->buckets, epoch, bucket_id)
                   : NULL;
    if (leased == NULL) {
        enum err err = client_require_config(io, client, kind);
        TRY(err == ERR_UNSUPPORTED ? ERR_NOT_FOUND : err);
        struct bucket_config_query query = {
            .bucket_id = bucket_id, .kind = kind, .value = {.out = out_value}};
        return client_query(io, client, &bucket_config_query, &query);
    }
    if (leased->values[kind].bytes == 0)
        return FAIL(ERR_NOT_FOUND, "no such configuration");
    bytes_append(out_value, leased->values[kind]);
    return OK;
}
