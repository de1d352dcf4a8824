/* See meta/reencode.h. */
#include "meta/reencode.h"

#include "calls.h"
#include "query_block.h"

static enum err propose(struct io *io, struct meta_client *client, const struct command *command,
                        struct volume *out_volume)
{
    struct result result;
    TRY(client_propose(io, client, command, &result));
    *out_volume = result.volume;
    return OK;
}

enum err meta_reencode_start(struct io *io, struct meta_client *client,
                             const struct reencode_request *request, struct volume *out_filling)
{
    if (request->data_shards + request->parity_shards > META_SHARDS_MAX)
        return FAIL(ERR_INVALID, "cannot re-encode to %u+%u: too many shards", request->data_shards,
                    request->parity_shards);
    struct command command = {.type = COMMAND_REENCODE_START, .reencode_start = *request};
    return propose(io, client, &command, out_filling);
}

enum err meta_reencode_done(struct io *io, struct meta_client *client,
                            const struct reencode_outcome *outcome, struct volume *out_volume)
{
    if (outcome->stranded_count > META_STRANDED_MAX)
        return FAIL(ERR_LIMIT, "too many stranded blocks count=%u", outcome->stranded_count);
    struct command command = {.type = COMMAND_REENCODE_DONE, .reencode_end = *outcome};
    return propose(io, client, &command, out_volume);
}

enum err meta_reencode_cancel(struct io *io, struct meta_client *client, uint64_t job,
                              struct volume *out_volume)
{
    struct command command = {.type = COMMAND_REENCODE_CANCEL, .reencode_end = {.job = job}};
    return propose(io, client, &command, out_volume);
}

enum err meta_block_locate(struct io *io, struct meta_client *client, struct block_id logical,
                           struct block_id *out_physical)
{
    struct block_locate_query query = {.logical = logical};
    TRY(client_query(io, client, &block_locate_query, &query));
    *out_physical = query.physical;
    return OK;
}
