/* Typed calls for intents, which keep the blocks of an object that is still being written. */
#include "calls.h"
#include "meta/open_files.h"

enum err meta_block_stage(struct io *io, struct meta_client *client, uint64_t bucket_id,
                          struct slice key, const struct lease *lease, const struct block_ref *ref,
                          uint64_t *intent)
{
    if (lease->volume != ref->id.volume || ref->bytes == 0 || ref->bytes > META_BLOCK_BYTES_MAX)
        return FAIL(ERR_INVALID, "invalid staged block bytes=%u", ref->bytes);
    struct command command = {
        .type = COMMAND_BLOCK_STAGE_KEYED,
        .stage = {.bucket_id = bucket_id,
                  .key = key,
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
    struct command command = {
        .type = COMMAND_INTENT_DROP_KEYED,
        .keyed_intent = {.bucket_id = bucket_id, .key = key, .intent = intent}};
    return client_command(io, client, &command);
}

enum err meta_intent_renew(struct io *io, struct meta_client *client, uint64_t bucket_id,
                           struct slice key, uint64_t intent)
{
    struct command command = {
        .type = COMMAND_INTENT_RENEW_KEYED,
        .keyed_intent = {.bucket_id = bucket_id, .key = key, .intent = intent}};
    return client_command(io, client, &command);
}

enum err meta_file_open(struct io *io, struct meta_client *client, uint64_t bucket_id,
                        struct slice key, uint64_t *out_intent)
{
    struct command command = {.type = COMMAND_FILE_OPEN,
                              .keyed_intent = {.bucket_id = bucket_id, .key = key}};
    struct result result;
    TRY(client_check_key(key));
    TRY(client_propose(io, client, &command, &result));
    *out_intent = result.written.stamp;
    return OK;
}
