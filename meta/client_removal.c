/* See meta/removal.h. */
#include "meta/removal.h"

#include "calls.h"
#include "meta/iterators.h"
#include "meta/settings.h"
#include "query_cluster.h"
#include "state_removal.h"

enum err meta_removals_find(struct io *io, struct meta_client *client,
                            struct host_removals *out_removals)
{
    struct removals_query query = {0};
    TRY(client_query(io, client, &removals_query, &query));
    *out_removals = query.removals;
    return OK;
}

enum err meta_removals_replace(struct io *io, struct meta_client *client,
                               const struct host_removals *expected,
                               const struct host_removals *wanted)
{
    AUTO_VALUE(bytes) before = {.max = META_SETTING_BYTES_MAX};
    AUTO_VALUE(bytes) after = {.max = META_SETTING_BYTES_MAX};
    struct host_removals next = *wanted;
    next.generation = expected->generation + 1;
    host_removals_encode(expected, &before);
    host_removals_encode(&next, &after);
    struct slice old_value = bytes_slice(&before);
    return meta_setting_put(io, client, SETTING_HOST_REMOVALS, 0, &old_value, bytes_slice(&after));
}

enum err meta_removals_next_volume(struct io *io, struct meta_client *client, uint64_t from,
                                   uint64_t *out_volume)
{
    struct removal_volume_query query = {.from = from};
    TRY(client_query(io, client, &removal_volume_query, &query));
    *out_volume = query.volume;
    return OK;
}

static enum err propose_step(struct io *io, struct meta_client *client, enum command_type type,
                             uint64_t host, uint64_t term)
{
    struct command command = {.type = type, .host = {.host = host, .term = term}};
    return client_command(io, client, &command);
}

enum err meta_host_stop(struct io *io, struct meta_client *client, uint64_t host, uint64_t term)
{
    return propose_step(io, client, COMMAND_HOST_STOP, host, term);
}

enum err meta_host_remove(struct io *io, struct meta_client *client, uint64_t host, uint64_t term)
{
    return propose_step(io, client, COMMAND_HOST_REMOVE, host, term);
}

enum err meta_tombstones_visit(struct io *io, struct meta_client *client,
                               void (*visit)(void *context, const struct host_tombstone *tombstone),
                               void *context)
{
    AUTO_VALUE(setting_iterator) rows = {.client = client, .kind = SETTING_HOST_TOMBSTONE};
    while (setting_iterator_next(io, &rows)) {
        struct host_tombstone tombstone;
        TRY(host_tombstone_decode(rows.value, &tombstone));
        visit(context, &tombstone);
    }
    return rows.err;
}
