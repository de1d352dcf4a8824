/* The client itself, for the files that carry its calls to groups. */
#pragma once
#include "calls.h"
#include "leased_buckets.h"
#include "meta/catalog.h"
#include "meta/class_names.h"
#include "meta/events.h"
#include "range_cache.h"

/* What one reactor remembers of the root's rows. */
struct client_cache {
    struct leased_buckets *buckets; /* NULL until the first lease */
    bool has_root_replica;          /* a replica of this host answered the last lookup */
    struct class_names class_names; /* may lack the newest ones */
};

struct client_caches {
    /* Those of bucket_epoch.h. */
    enum err (*get_epoch)(struct io *io, struct meta_group *root, uint64_t *out_epoch);
    void (*note_demand)(struct io *io, struct meta_group *root);
    size_t bucket_bytes_max; /* of each reactor */
    unsigned count;
    struct client_cache of[]; /* by reactor */
};

struct meta_client {
    struct meta_group *root;
    const uint8_t *seal_key; /* NULL: secrets are stored as they are */
    /* A derived client shares the level and the cache of this one. NULL: it is not derived. */
    struct meta_client *parent;
    _Atomic uint32_t known_level;
    struct range_cache *ranges;
    struct client_caches *caches;         /* NULL: not enabled */
    meta_catalog_flush_fn *flush_catalog; /* may be NULL */
    void *flush_context;
    /* Of meta_client_with_origin. */
    bool has_origin;
    struct event_origin origin;
    uint64_t generation_bucket_id, generation; /* of meta_client_set_generation */
    uint64_t site_token;                       /* of meta_client_with_token */
    struct path_guard *guard;                  /* of meta_client_set_guard; it is not derived */
    char full_target[EVENT_TARGET_NAME_BYTES_MAX + 1];
    /* Of the client of a visit: its group may have split before the last call reached it. */
    bool is_visiting, needs_confirmation;
};

/* Of this reactor. NULL: caches are not enabled. */
static inline struct client_cache *client_cache_of(struct io *io, const struct meta_client *client)
{
    return client->caches != NULL ? &client->caches->of[io_reactor_index(io)] : NULL;
}

/* A client for one fiber, which needs no release. */
void client_derive(struct meta_client *client, struct meta_client *out_derived);

/* This host's handle of the group. */
enum err client_reach(struct io *io, struct meta_client *client, uint64_t id,
                      struct meta_group **out_group);
/* Pass the result of every call through this. It turns ERR_NOT_LEADER of a range group into
 * ERR_TIMEOUT, since background work takes the former for the end of its turn as coordinator. */
enum err client_note_call(struct io *io, struct meta_client *client, uint64_t group, enum err err);
/* The probable owner of the position. */
uint64_t client_route(struct io *io, struct meta_client *client, struct key_position position);
/* After ERR_MOVED from a call for the position: find out where to call next. ERR_MOVED: the group
 * does own the position. */
enum err client_follow(struct io *io, struct meta_client *client, uint64_t group,
                       struct key_position position);

/* Each attempt at a call passes at least one split, unless the cache is being reloaded. */
enum { ROUTE_ATTEMPTS_MAX = 2 * META_RANGES_MAX };
