/* Finding the groups of key ranges, and sweeping over them; see calls.h.
 *
 * The cache and the directory only choose whom to ask. What a call has covered is decided by the
 * bounds that the group itself checks or reports (I97). */
#include "client_core.h"

#include "group_of_range.h"
#include "meta/range_outage.h"
#include "query_split.h"

#include <assert.h>
#include <inttypes.h>

/* --- groups --- */

enum err client_reach(struct io *io, struct meta_client *client, uint64_t id,
                      struct meta_group **out_group)
{
    if (id == META_ROOT_GROUP) {
        *out_group = client->root;
        return OK;
    }
    enum err err = group_of_range(io, client->root, id, out_group);
    /* Callers would take these for statements about their object. */
    if (err == ERR_NOT_FOUND || err == ERR_LIMIT)
        return FAIL(ERR_BUSY, "cannot use a range group id=%" PRIu64 " cause=%s", id,
                    err_text(err));
    return err;
}

/* So that client_group_is_ready can tell. */
static void watch_group(struct io *io, struct meta_client *client, uint64_t id)
{
    struct meta_group *group = NULL;
    if (id != META_ROOT_GROUP && client_reach(io, client, id, &group) == OK)
        range_cache_add_handle(client->ranges, id, group);
}

bool client_group_is_ready(struct meta_client *client, uint64_t group)
{
    if (group == META_ROOT_GROUP)
        return meta_group_ready(client->root);
    const struct meta_group *handle = range_cache_handle(client->ranges, group);
    return handle != NULL && meta_group_ready(handle);
}

/* --- owners --- */

bool client_is_split(const struct meta_client *client)
{
    return range_cache_is_split(client->ranges);
}

bool client_separates(struct meta_client *client, struct key_position a, struct key_position b)
{
    if (!client_is_split(client))
        return false;
    struct key_range range;
    range_cache_range(client->ranges, a, &range);
    return !key_range_contains(&range, b);
}

enum err meta_ranges_list(struct io *io, struct meta_client *client,
                          struct range_directory **out_directory)
{
    struct directory_query query = {.known_version = 0};
    TRY(client_query(io, client, &directory_query, &query));
    /* Once a host has listed the successor of a recovered range, its calls go there too. */
    range_cache_load(client->ranges, query.directory);
    *out_directory = query.directory;
    return OK;
}

enum err client_ranges(struct io *io, struct meta_client *client,
                       struct range_directory **out_directory)
{
    AUTO(range_directory) directory = NULL;
    TRY(meta_ranges_list(io, client, &directory));
    for (uint32_t i = 0; i < directory->count; i++)
        watch_group(io, client, directory->entries[i].range.group);
    *out_directory = TAKE(directory);
    return OK;
}

/* A shortcut past the links, which may also lead through a group that is unavailable. */
static void consult_directory(struct io *io, struct meta_client *client)
{
    AUTO(range_directory) directory = NULL;
    if (meta_group_ready(client->root))
        (void)meta_ranges_list(io, client, &directory); /* for its effect on the cache */
}

/* A recovery may replace a group that is down at any time. Every request of an outage asks, so the
 * entries are read only if they have changed. */
static void look_for_successor(struct io *io, struct meta_client *client)
{
    struct directory_query query = {.known_version = range_cache_version(client->ranges)};
    if (!meta_group_ready(client->root) ||
        client_query_at(io, client, META_ROOT_GROUP, &directory_query, &query) != OK)
        return;
    AUTO(range_directory) directory = query.directory;
    range_cache_load(client->ranges, directory);
}

uint64_t client_route(struct io *io, struct meta_client *client, struct key_position position)
{
    uint64_t id = range_cache_group(client->ranges, position);
    struct meta_group *group = NULL;
    if (id == META_ROOT_GROUP || client_reach(io, client, id, &group) != OK ||
        meta_group_ready(group))
        return id;
    if (range_cache_is_down(client->ranges, id))
        look_for_successor(io, client);
    else
        consult_directory(io, client); /* it may have given the position away before it failed */
    return range_cache_group(client->ranges, position);
}

enum err client_note_call(struct io *io, struct meta_client *client, uint64_t group, enum err err)
{
    if (group == META_ROOT_GROUP)
        return err;
    if (err != ERR_NOT_LEADER) {
        range_cache_set_down(client->ranges, group, false);
        return err;
    }
    if (!range_cache_is_down(client->ranges, group)) {
        consult_directory(io, client); /* the group may have failed just after a split */
        watch_group(io, client, group);
        range_cache_set_down(client->ranges, group, true);
    }
    return FAIL(ERR_TIMEOUT, "range group has no leader id=%" PRIu64, group);
}

bool meta_key_is_unavailable(struct meta_client *client, uint64_t bucket_id, struct slice key)
{
    uint64_t group = range_cache_group(client->ranges, (struct key_position){bucket_id, key});
    return range_cache_is_down(client->ranges, group);
}

static enum err read_bounds(struct io *io, struct meta_client *client, uint64_t group,
                            struct key_range *out_range)
{
    struct bounds_query query = {0};
    TRY(client_query_at(io, client, group, &bounds_query, &query));
    if (query.bounds.range.group != group)
        return FAIL(ERR_CORRUPT, "group reports the bounds of another id=%" PRIu64, group);
    *out_range = query.bounds.range;
    return OK;
}

/* The directory may lag behind the group's own bounds, so those come last. */
static void learn_split(struct io *io, struct meta_client *client, const struct key_range *range)
{
    consult_directory(io, client);
    struct key_range known;
    range_cache_range(client->ranges, key_bound_position(&range->start), &known);
    if (known.group != range->group ||
        key_position_compare(key_bound_position(&known.end), key_bound_position(&range->end)) != 0)
        range_cache_learn(client->ranges, range);
}

enum err client_follow(struct io *io, struct meta_client *client, uint64_t group,
                       struct key_position position)
{
    struct key_range range;
    TRY(read_bounds(io, client, group, &range));
    learn_split(io, client, &range);
    return key_range_contains(&range, position) ? ERR_MOVED : OK;
}

/* --- sweeps --- */

/* Replace *range with the bounds that its group has now. */
static enum err confirm(struct io *io, struct meta_client *client, struct key_range *range,
                        bool *out_changed)
{
    uint64_t next_group = range->next_group;
    TRY(read_bounds(io, client, range->group, range));
    *out_changed = range->next_group != next_group;
    if (*out_changed)
        learn_split(io, client, range);
    return OK;
}

enum err client_visit(struct io *io, struct meta_client *client, struct key_position position,
                      client_visit_fn *visit, void *context, struct key_range *out_range)
{
    for (unsigned i = 0; i < ROUTE_ATTEMPTS_MAX; i++) {
        (void)client_route(io, client, position); /* it updates the cache */
        range_cache_range(client->ranges, position, out_range);
        watch_group(io, client, out_range->group);
        struct meta_client visitor;
        client_derive(client, &visitor);
        visitor.is_visiting = true;
        visitor.needs_confirmation = true; /* the visit may make no call at all */
        enum err err = visit(io, &visitor, out_range, context);
        if (err != ERR_MOVED && (err != OK || !visitor.needs_confirmation))
            return err;
        bool changed = false;
        TRY(confirm(io, client, out_range, &changed));
        if (!changed || (err == OK && key_range_contains(out_range, position)))
            return err;
    }
    return FAIL(ERR_BUSY, "cannot find the owner of a key");
}

enum err client_sweep(struct io *io, struct meta_client *client, struct key_position from,
                      struct key_position to, client_visit_fn *visit, void *context)
{
    struct key_bound cursor;
    for (unsigned i = 0; key_position_compare(from, to) < 0; i++) {
        struct key_range range;
        if (i == ROUTE_ATTEMPTS_MAX)
            return FAIL(ERR_BUSY, "the key ranges do not end");
        TRY(client_visit(io, client, from, visit, context, &range));
        if (range.next_group == 0)
            break;
        cursor = range.end;
        from = key_bound_position(&cursor);
    }
    return OK;
}

struct owner_query {
    const struct query_type *type;
    void *query;
};

static enum err query_range(struct io *io, struct meta_client *client,
                            const struct key_range *range, void *context)
{
    const struct owner_query *owner = context;
    return client_query_in(io, client, range, owner->type, owner->query);
}

enum err client_query_owner(struct io *io, struct meta_client *client, struct key_position position,
                            const struct query_type *type, void *query, struct key_range *out_range)
{
    struct key_range range;
    return client_visit(io, client, position, query_range, &(struct owner_query){type, query},
                        out_range != NULL ? out_range : &range);
}
