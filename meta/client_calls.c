/* The client, and the calls that carry its commands and queries to a group; see calls.h. */
#include "client_core.h"

#include "meta/bucket_snapshots.h"
#include "query_bounded.h"
#include "query_cut.h"

#include <assert.h>

struct meta_client *meta_client_new(struct meta_group *group)
{
    struct meta_client *client = mem_new(struct meta_client);
    client->root = group;
    client->ranges = range_cache_new();
    return client;
}

void client_derive(struct meta_client *client, struct meta_client *out_derived)
{
    *out_derived = (struct meta_client){.root = client->root,
                                        .seal_key = client->seal_key,
                                        .parent = client->parent != NULL ? client->parent : client,
                                        .ranges = client->ranges,
                                        .caches = client->caches,
                                        .has_origin = client->has_origin,
                                        .origin = client->origin,
                                        .generation_bucket_id = client->generation_bucket_id,
                                        .generation = client->generation,
                                        .site_token = client->site_token};
}

struct meta_client *meta_client_with_origin(struct meta_client *client,
                                            const struct event_origin *origin)
{
    assert(!client->has_origin);
    assert(origin->bucket.bytes <= META_BUCKET_NAME_BYTES_MAX);
    struct meta_client *child = mem_new(struct meta_client);
    client_derive(client, child);
    child->has_origin = true;
    child->origin = *origin;
    child->origin.principal = slice_first(origin->principal, EVENT_PRINCIPAL_BYTES_MAX);
    child->origin.source = slice_first(origin->source, EVENT_SOURCE_BYTES_MAX);
    return child;
}

void meta_client_set_generation(struct meta_client *client, const struct bucket *bucket)
{
    assert(client->parent != NULL); /* others are shared by all requests */
    client->generation_bucket_id = bucket->id;
    client->generation = bucket->generation;
}

static void free_caches(struct client_caches *caches)
{
    for (unsigned i = 0; caches != NULL && i < caches->count; i++)
        leased_buckets_free(caches->of[i].buckets);
    mem_free(caches);
}

void meta_client_free(struct meta_client *client)
{
    if (client != NULL && client->parent == NULL) {
        range_cache_free(client->ranges);
        free_caches(client->caches);
    }
    mem_free(client);
}

void meta_client_seal(struct meta_client *client, const uint8_t *key)
{
    client->seal_key = key;
}

const uint8_t *client_seal_key(const struct meta_client *client)
{
    return client->seal_key;
}

_Atomic uint32_t *client_known_level(struct meta_client *client)
{
    return client->parent != NULL ? &client->parent->known_level : &client->known_level;
}

const char *meta_client_full_target(const struct meta_client *client)
{
    return client->full_target[0] != '\0' ? client->full_target : NULL;
}

/* --- calls to one group --- */

static enum err note_response(struct meta_client *client, enum err err, bool checked_bounds)
{
    if (err == ERR_MOVED)
        range_cache_note_split(client->ranges);
    if (client->is_visiting)
        client->needs_confirmation = !checked_bounds;
    return err;
}

static enum err encode_command(struct bytes *out, struct meta_client *client, uint64_t group,
                               const struct command *command, uint64_t site_generation)
{
    struct command wrapped = *command;
    struct key_position position;
    wrapped.site_generation = site_generation;
    if (client->has_origin) {
        wrapped.has_origin = true;
        wrapped.origin = client->origin;
    }
    if (client->generation > command->generation && command_position(command, &position) &&
        position.bucket_id == client->generation_bucket_id)
        wrapped.generation = client->generation;
    if (group == META_ROOT_GROUP && wrapped.generation == 0)
        wrapped.site_token = client->site_token;
    return command_encode(out, &wrapped);
}

static enum err propose_once(struct io *io, struct meta_client *client, uint64_t group,
                             const struct command *command, uint64_t site_generation,
                             struct result *out_result)
{
    AUTO_VALUE(bytes) encoded = {.max = ENTRY_BYTES_MAX};
    AUTO_VALUE(bytes) answer = {.max = RESULT_BYTES_MAX};
    struct meta_group *handle = NULL;
    TRY(client_require_level(io, client, command_level(command))); /* I30 */
    TRY(encode_command(&encoded, client, group, command, site_generation));
    TRY(client_reach(io, client, group, &handle));
    TRY(client_note_call(io, client, group,
                         meta_group_propose(io, handle, bytes_slice(&encoded), &answer)));
    TRY(result_decode(bytes_slice(&answer), out_result));
    if (out_result->kind == RESULT_QUEUE_FULL && client->has_origin)
        memcpy(client->full_target, out_result->full_target, sizeof client->full_target);
    switch (out_result->outcome) {
    case RESULT_APPLIED:
        return note_response(client, out_result->err, false);
    case RESULT_STALE:
    case RESULT_SESSION_CLOSED:
        break;
    }
    /* This proposal changed nothing, but an earlier one of the same sequence may have. */
    return FAIL(ERR_OUTCOME_UNKNOWN, "unexpected proposal result outcome=%d", out_result->outcome);
}

/* The generation is read after everything that the command can depend on (I465). */
enum err client_propose_to(struct io *io, struct meta_client *client, uint64_t group,
                           const struct command *command, struct result *out_result)
{
    out_result->kind = RESULT_NOTHING;
    enum err err = propose_once(io, client, group, command, 0, out_result);
    if (err != ERR_BUSY || out_result->kind != RESULT_CUT_ANNOUNCED)
        return err;
    struct range_cuts_query root = {0};
    TRY(client_query_at(io, client, META_ROOT_GROUP, &range_cuts_query, &root));
    return propose_once(io, client, group, command,
                        root.generation != 0 ? root.generation : CUT_FIRST, out_result);
}

static enum err query_group(struct io *io, struct meta_client *client, uint64_t group,
                            const struct query_type *type, void *query, bool checks_bounds)
{
    struct meta_group *handle = NULL;
    TRY(client_reach(io, client, group, &handle));
    enum err err = client_note_call(io, client, group, meta_group_query(io, handle, type, query));
    return meta_err_passes(err) ? err : note_response(client, err, checks_bounds);
}

enum err client_query_at(struct io *io, struct meta_client *client, uint64_t group,
                         const struct query_type *type, void *query)
{
    assert(!type->is_swept || group == META_ROOT_GROUP);
    return query_group(io, client, group, type, query, false);
}

enum err client_query_in(struct io *io, struct meta_client *client, const struct key_range *range,
                         const struct query_type *type, void *query)
{
    assert(type->is_swept);
    if (key_range_is_whole(range))
        return query_group(io, client, range->group, type, query, true);
    struct bounded_query bounded = {
        .end = key_bound_position(&range->end), .type = type, .query = query};
    return query_group(io, client, range->group,
                       type->is_scan ? &bounded_scan_query : &bounded_point_query, &bounded, true);
}

/* --- queries that find their group --- */

enum err client_query(struct io *io, struct meta_client *client, const struct query_type *type,
                      void *query)
{
    if (type->position == NULL)
        return client_query_at(io, client, META_ROOT_GROUP, type, query);
    struct key_position position = type->position(query);
    for (unsigned i = 0; i < ROUTE_ATTEMPTS_MAX; i++) {
        uint64_t group = client_route(io, client, position);
        enum err err = client_query_at(io, client, group, type, query);
        if (err != ERR_MOVED)
            return err;
        TRY(client_follow(io, client, group, position));
    }
    return FAIL(ERR_BUSY, "cannot find the owner of a key");
}

/* --- the hook of meta/catalog.h --- */

void meta_catalog_attach(struct meta_client *client, meta_catalog_flush_fn *flush, void *context)
{
    client->flush_context = context;
    client->flush_catalog = flush;
}

enum err meta_catalog_flush_host(struct io *io, struct meta_client *client, uint64_t host)
{
    const struct meta_client *owner = client->parent != NULL ? client->parent : client;
    return owner->flush_catalog != NULL ? owner->flush_catalog(io, owner->flush_context, host) : OK;
}

enum err meta_catalog_flush(struct io *io, struct meta_client *client)
{
    return meta_catalog_flush_host(io, client, 0);
}
