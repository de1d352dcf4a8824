/* Typed calls for staged blocks. */
#include "calls.h"

enum err meta_block_stage(struct io *io, struct meta_client *client, uint64_t bucket_id,
                          struct slice key, const struct lease *lease, const struct block_ref *ref,
                          uint64_t *intent)
{
    (void)key; /* the root owns every key */
    if (lease->volume != ref->id.volume || ref->bytes == 0 || ref->bytes > META_BLOCK_BYTES_MAX)
        return FAIL(ERR_INVALID, "invalid staged block bytes=%u", ref->bytes);
    struct command command = {
        .type = COMMAND_BLOCK_STAGE,
        .stage = {.bucket_id = bucket_id,
                  .intent = *intent,
                  .use = {.ref = *ref, .lease_from = lease->from, .lease_to = lease->to}},
    };
    struct result result;
    TRY(client_propose(io, client, &command, &result));
    *intent = result.written.stamp;
    return OK;
}

enum err meta_intent_drop(struct io *io, struct meta_client *client, uint64_t bucket_id,
                          struct slice key, uint64_t intent)
{
    (void)bucket_id, (void)key;
    struct command command = {.type = COMMAND_INTENT_DROP, .intent = intent};
    return client_command(io, client, &command);
}

enum err meta_intent_renew(struct io *io, struct meta_client *client, uint64_t bucket_id,
                           struct slice key, uint64_t intent)
{
    (void)bucket_id, (void)key;
    struct command command = {.type = COMMAND_INTENT_RENEW, .intent = intent};
    return client_command(io, client, &command);
}
