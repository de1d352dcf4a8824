/* Typed calls for the storage daemon: drives, volumes and their repair. */
#include "all_ranges.h"
#include "meta/collection.h"
#include "meta/usage.h"
#include "query_block.h"
#include "query_usage.h"
#include "query_volume.h"
#include "references.h"

/* --- drives --- */

enum err meta_drive_register(struct io *io, struct meta_client *client,
                             const struct drive_record *drive)
{
    struct command command = {.type = COMMAND_DRIVE_REGISTER, .drive = *drive};
    return client_command(io, client, &command);
}

enum err meta_drive_set_standing(struct io *io, struct meta_client *client,
                                 const struct drive_id *drive, enum drive_standing standing)
{
    struct command command = {
        .type = COMMAND_DRIVE_STANDING,
        .drive = {.id = *drive, .standing = standing},
    };
    return client_command(io, client, &command);
}

enum err meta_drive_forget(struct io *io, struct meta_client *client, const struct drive_id *drive)
{
    struct command command = {.type = COMMAND_DRIVE_FORGET, .drive = {.id = *drive}};
    return client_command(io, client, &command);
}

enum err meta_drive_list(struct io *io, struct meta_client *client, struct drive_page **out_page)
{
    struct drive_list_query query = {0};
    TRY(client_query(io, client, &drive_list_query, &query));
    *out_page = query.page;
    return OK;
}

/* --- volumes --- */

static enum err propose_volume(struct io *io, struct meta_client *client,
                               const struct command *command, struct volume *out_volume)
{
    struct result result;
    TRY(client_propose(io, client, command, &result));
    *out_volume = result.volume;
    return OK;
}

enum err meta_volume_create(struct io *io, struct meta_client *client, uint8_t data_shards,
                            uint8_t parity_shards, const struct drive_id *drives,
                            struct volume *out_volume)
{
    size_t slots = (size_t)data_shards + parity_shards;
    if (slots > META_SHARDS_MAX)
        return FAIL(ERR_INVALID, "placement group has too many slots: %zu", slots);
    struct command command = {
        .type = COMMAND_VOLUME_CREATE,
        .volume = {.data_shards = data_shards, .parity_shards = parity_shards},
    };
    memcpy(command.volume.slots, drives, slots * sizeof *drives);
    return propose_volume(io, client, &command, out_volume);
}

enum err meta_volume_list(struct io *io, struct meta_client *client, struct volume_page **out_page)
{
    struct volume_list_query query = {.all = true};
    TRY(client_query(io, client, &volume_list_query, &query));
    *out_page = query.page;
    return OK;
}

enum err meta_repair_start(struct io *io, struct meta_client *client, uint64_t volume,
                           uint32_t slots, const struct drive_id drives[META_SHARDS_MAX],
                           struct volume *out_volume)
{
    if (slots >> META_SHARDS_MAX != 0)
        return FAIL(ERR_INVALID, "repair names nonexistent slots");
    struct command command = {
        .type = COMMAND_REPAIR_START,
        .repair = {.volume = volume, .slots = slots},
    };
    memcpy(command.repair.drives, drives, sizeof command.repair.drives);
    return propose_volume(io, client, &command, out_volume);
}

enum err meta_repair_done(struct io *io, struct meta_client *client, uint64_t volume,
                          uint64_t repair, struct volume *out_volume)
{
    struct command command = {
        .type = COMMAND_REPAIR_DONE,
        .repair = {.volume = volume, .repair = repair},
    };
    return propose_volume(io, client, &command, out_volume);
}

enum err meta_repair_done_closing(struct io *io, struct meta_client *client, uint64_t volume,
                                  uint64_t repair, struct volume *out_volume)
{
    struct command command = {
        .type = COMMAND_REPAIR_DONE_CLOSING,
        .repair = {.volume = volume, .repair = repair},
    };
    return propose_volume(io, client, &command, out_volume);
}

enum err meta_repair_cancel(struct io *io, struct meta_client *client, uint64_t volume,
                            uint64_t repair, struct volume *out_volume)
{
    struct command command = {
        .type = COMMAND_REPAIR_CANCEL,
        .repair = {.volume = volume, .repair = repair},
    };
    return propose_volume(io, client, &command, out_volume);
}

/* --- blocks --- */

/* With `out_is_complete` NULL, it needs every group. */
static enum err read_blocks(struct io *io, struct meta_client *client, bool incomplete,
                            struct block_id from, uint32_t max, struct block_page **out_page,
                            bool *out_is_complete)
{
    max = max < BLOCK_PAGE_MAX ? max : BLOCK_PAGE_MAX;
    struct block_list_query query = {.incomplete = incomplete, .from = from, .max = max};
    enum err err = client_query(io, client, &block_list_query, &query);
    if (err == ERR_MOVED && incomplete)
        return references_repair_list(io, client, from, max, out_page, out_is_complete);
    if (err == ERR_MOVED)
        return references_volume_blocks(io, client, from.volume, from.sequence, max, out_page,
                                        out_is_complete);
    TRY(err);
    *out_page = query.page;
    if (out_is_complete != NULL)
        *out_is_complete = true;
    return OK;
}

enum err meta_volume_blocks(struct io *io, struct meta_client *client, uint64_t volume,
                            uint64_t from, uint32_t max, struct block_page **out_page)
{
    return read_blocks(io, client, false, (struct block_id){volume, from}, max, out_page, NULL);
}

enum err meta_volume_blocks_available(struct io *io, struct meta_client *client, uint64_t volume,
                                      uint64_t from, uint32_t max, struct block_page **out_page,
                                      bool *out_is_complete)
{
    return read_blocks(io, client, false, (struct block_id){volume, from}, max, out_page,
                       out_is_complete);
}

enum err meta_repair_list(struct io *io, struct meta_client *client, struct block_id from,
                          uint32_t max, struct block_page **out_page)
{
    return read_blocks(io, client, true, from, max, out_page, NULL);
}

enum err meta_repair_list_available(struct io *io, struct meta_client *client, struct block_id from,
                                    uint32_t max, struct block_page **out_page,
                                    bool *out_is_complete)
{
    return read_blocks(io, client, true, from, max, out_page, out_is_complete);
}

enum err meta_blocks_repaired(struct io *io, struct meta_client *client,
                              const struct block_ref *blocks, uint32_t count)
{
    bool is_split = false;
    TRY(ranges_are_split(io, client, &is_split));
    AUTO_FREE struct block_ref *copy = mem_alloc_array(BLOCKS_REPAIRED_MAX, sizeof *copy);
    for (uint32_t at = 0; at < count; at += BLOCKS_REPAIRED_MAX) {
        uint32_t some = count - at < BLOCKS_REPAIRED_MAX ? count - at : BLOCKS_REPAIRED_MAX;
        memcpy(copy, blocks + at, some * sizeof *copy);
        struct command command = {
            .type = COMMAND_BLOCKS_REPAIRED,
            .repaired = {.blocks = copy, .count = some},
        };
        TRY(is_split ? references_repaired(io, client, copy, some)
                     : client_command(io, client, &command));
    }
    return OK;
}

enum err meta_block_find(struct io *io, struct meta_client *client, const struct block_id *ids,
                         uint32_t count, struct block_ref *out_refs)
{
    if (count > BLOCK_IDS_MAX)
        return FAIL(ERR_LIMIT, "too many blocks to look up count=%u", count);
    struct block_find_query query = {.ids = {.of = ids, .count = count}, .refs = out_refs};
    enum err err = client_query(io, client, &block_find_query, &query);
    return err == ERR_MOVED ? references_find(io, client, ids, count, out_refs) : err;
}

enum err meta_usage_list(struct io *io, struct meta_client *client, const uint64_t *ids,
                         uint32_t count, struct usage_page **out_page)
{
    struct usage_list_query query = {.ids = ids, .count = count};
    enum err err = client_query(io, client, &usage_list_query, &query);
    if (err == ERR_MOVED)
        return references_usage(io, client, ids, count, out_page);
    TRY(err);
    *out_page = query.page;
    return OK;
}
