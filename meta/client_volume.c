/* See meta/volumes.h. */
#include "meta/volumes.h"

#include "calls.h"
#include "meta/features.h"
#include "meta/storage_class.h"
#include "state_volume.h"

/* Of one read, which occupies a lane. */
enum { SIZES_PER_READ_MAX = 64 };

static enum err propose(struct io *io, struct meta_client *client, const struct command *command,
                        struct volume *out_volume)
{
    TRY(client_require_level(io, client, FEATURE_LEVEL_7));
    struct result result;
    TRY(client_propose(io, client, command, &result));
    if (out_volume != NULL)
        *out_volume = result.volume;
    return OK;
}

enum err meta_volume_create_in_class(struct io *io, struct meta_client *client,
                                     uint8_t storage_class, uint8_t data_shards,
                                     uint8_t parity_shards, const struct drive_id *drives,
                                     struct volume *out_volume)
{
    if (storage_class == STORAGE_CLASS_STANDARD)
        return meta_volume_create(io, client, data_shards, parity_shards, drives, out_volume);
    size_t slots = (size_t)data_shards + parity_shards;
    if (slots > META_SHARDS_MAX || storage_class >= STORAGE_CLASS_COUNT)
        return FAIL(ERR_INVALID, "invalid placement group slots=%zu class=%u", slots,
                    storage_class);
    struct command command = {.type = COMMAND_VOLUME_CREATE_IN_CLASS,
                              .volume = {.data_shards = data_shards,
                                         .parity_shards = parity_shards,
                                         .storage_class = storage_class}};
    memcpy(command.volume.slots, drives, slots * sizeof *drives);
    return propose(io, client, &command, out_volume);
}

enum err meta_volume_seal(struct io *io, struct meta_client *client, uint64_t volume,
                          struct volume *out_volume)
{
    struct command command = {.type = COMMAND_VOLUME_SEAL, .volume_id = volume};
    return propose(io, client, &command, out_volume);
}

enum err meta_volume_retire(struct io *io, struct meta_client *client, uint64_t volume,
                            struct volume *out_volume)
{
    struct command command = {.type = COMMAND_VOLUME_RETIRE, .volume_id = volume};
    return propose(io, client, &command, out_volume);
}

enum err meta_volume_remove(struct io *io, struct meta_client *client, uint64_t volume)
{
    struct command command = {.type = COMMAND_VOLUME_REMOVE, .volume_id = volume};
    return propose(io, client, &command, NULL);
}

enum err meta_volume_count(struct io *io, struct meta_client *client, struct volume_range range)
{
    struct command command = {.type = COMMAND_VOLUME_COUNT, .range = range};
    return propose(io, client, &command, NULL);
}

/* --- reads; each may be repeated --- */

struct map_query {
    uint64_t number;
    bool removed;
    struct volume *volume;
    struct volume_page *page;
    struct volume_changes *changes;
};

static enum err removed_read(struct lane *lane, struct state *state, void *argument)
{
    struct map_query *query = argument;
    return state_volume_is_removed(lane, state, query->number, &query->removed);
}

enum err meta_volume_is_removed(struct io *io, struct meta_client *client, uint64_t volume,
                                bool *out_removed)
{
    struct map_query query = {.number = volume};
    TRY(client_read(io, client, removed_read, &query, false));
    *out_removed = query.removed;
    return OK;
}

static enum err find_read(struct lane *lane, struct state *state, void *argument)
{
    struct map_query *query = argument;
    return state_volume_find(lane, state, query->number, query->volume);
}

enum err meta_volume_find(struct io *io, struct meta_client *client, uint64_t volume,
                          struct volume *out_volume)
{
    struct map_query query = {.number = volume, .volume = out_volume};
    return client_read(io, client, find_read, &query, true);
}

static enum err page_read(struct lane *lane, struct state *state, void *argument)
{
    struct map_query *query = argument;
    if (query->page != NULL)
        volume_page_free(TAKE(query->page));
    return state_volume_page(lane, state, query->number, &query->page);
}

enum err meta_volume_page(struct io *io, struct meta_client *client, uint64_t after,
                          struct volume_page **out_page)
{
    struct map_query query = {.number = after};
    enum err err = client_read(io, client, page_read, &query, false);
    AUTO(volume_page) page = query.page;
    TRY(err);
    *out_page = TAKE(page);
    return OK;
}

static enum err changes_read(struct lane *lane, struct state *state, void *argument)
{
    struct map_query *query = argument;
    volume_changes_free(TAKE(query->changes));
    return state_volume_changes(lane, state, query->number, &query->changes);
}

enum err meta_volume_changes(struct io *io, struct meta_client *client, uint64_t cursor,
                             struct volume_changes **out_changes)
{
    struct map_query query = {.number = cursor};
    enum err err = client_read(io, client, changes_read, &query, true);
    AUTO(volume_changes) changes = query.changes;
    TRY(err);
    *out_changes = TAKE(changes);
    return OK;
}

struct sizes_query {
    const struct volume_range *ranges;
    uint32_t count;
    struct volume_size *sizes;
};

static enum err sizes_read(struct lane *lane, struct state *state, void *argument)
{
    struct sizes_query *query = argument;
    return state_volume_sizes(lane, state, query->ranges, query->count, query->sizes);
}

enum err meta_volume_sizes(struct io *io, struct meta_client *client,
                           const struct volume_range *ranges, uint32_t count,
                           struct volume_size *out_sizes)
{
    for (uint32_t at = 0; at < count; at += SIZES_PER_READ_MAX) {
        struct sizes_query query = {.ranges = ranges + at,
                                    .count = count - at < SIZES_PER_READ_MAX ? count - at
                                                                             : SIZES_PER_READ_MAX,
                                    .sizes = out_sizes + at};
        TRY(client_read(io, client, sizes_read, &query, false));
    }
    return OK;
}
