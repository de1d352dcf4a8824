/* See meta/volumes.h. */
#include "meta/volumes.h"

#include "all_ranges.h"
#include "meta/storage_class.h"
#include "query_volume.h"
#include "references.h"

static enum err propose(struct io *io, struct meta_client *client, const struct command *command,
                        struct volume *out_volume)
{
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
    enum err err = propose(io, client, &command, out_volume);
    return err == ERR_MOVED ? references_retire(io, client, volume, out_volume) : err;
}

enum err meta_volume_remove(struct io *io, struct meta_client *client, uint64_t volume)
{
    struct command command = {.type = COMMAND_VOLUME_REMOVE, .volume_id = volume};
    enum err err = propose(io, client, &command, NULL);
    return err == ERR_MOVED ? references_remove(io, client, volume) : err;
}

enum err meta_volume_count(struct io *io, struct meta_client *client, struct volume_range range)
{
    struct command command = {.type = COMMAND_VOLUME_COUNT, .range = range};
    bool is_split = false;
    TRY(ranges_are_split(io, client, &is_split));
    return is_split ? references_count(io, client, range) : propose(io, client, &command, NULL);
}

/* --- reads --- */

enum err meta_volume_is_removed(struct io *io, struct meta_client *client, uint64_t volume,
                                bool *out_removed)
{
    struct volume_removed_query query = {.id = volume};
    TRY(client_query(io, client, &volume_removed_query, &query));
    *out_removed = query.removed;
    return OK;
}

enum err meta_volume_find(struct io *io, struct meta_client *client, uint64_t volume,
                          struct volume *out_volume)
{
    struct volume_find_query query = {.id = volume};
    TRY(client_query(io, client, &volume_find_query, &query));
    *out_volume = query.volume;
    return OK;
}

enum err meta_volume_page(struct io *io, struct meta_client *client, uint64_t after,
                          struct volume_page **out_page)
{
    struct volume_list_query query = {.after = after};
    TRY(client_query(io, client, &volume_list_query, &query));
    *out_page = query.page;
    return OK;
}

enum err meta_volume_changes(struct io *io, struct meta_client *client, uint64_t cursor,
                             struct volume_changes **out_changes)
{
    struct volume_changes_query query = {.cursor = cursor};
    TRY(client_query(io, client, &volume_changes_query, &query));
    *out_changes = query.changes;
    return OK;
}

enum err meta_volume_sizes(struct io *io, struct meta_client *client,
                           const struct volume_range *ranges, uint32_t count,
                           struct volume_size *out_sizes)
{
    for (uint32_t at = 0; at < count; at += VOLUME_SIZES_MAX) {
        struct volume_sizes_query query = {
            .count = count - at < VOLUME_SIZES_MAX ? count - at : VOLUME_SIZES_MAX};
        memcpy(query.ranges, ranges + at, query.count * sizeof *ranges);
        enum err err = client_query(io, client, &volume_sizes_query, &query);
        if (err == ERR_MOVED)
            return references_sizes(io, client, ranges, count, out_sizes);
        TRY(err);
        memcpy(out_sizes + at, query.sizes, query.count * sizeof *out_sizes);
    }
    return OK;
}
