/* See meta/rename.h. */
#include "meta/rename.h"

#include "calls.h"
#include "meta/features.h"
#include "query_rename.h"

static enum err check_request(const struct rename_request *request)
{
    TRY(client_check_key(request->source_key));
    TRY(client_check_key(request->key));
    assert(request->conditions.etag.part_count <= META_PARTS_MAX);
    return OK;
}

static enum err propose_rename(struct io *io, struct meta_client *client,
                               const struct command *command, struct object_written *out_written)
{
    struct result result;
    enum err err = client_propose(io, client, command, &result);
    if (err == OK || err == ERR_EXISTS)
        *out_written = result.written;
    return err;
}

enum err meta_rename(struct io *io, struct meta_client *client,
                     const struct rename_request *request, struct object_written *out_written)
{
    TRY(check_request(request));
    if (client_separates(client, (struct key_position){request->bucket_id, request->key},
                         (struct key_position){request->bucket_id, request->source_key}))
        return ERR_MOVED;
    struct command command = {.type = COMMAND_RENAME, .rename = *request};
    return propose_rename(io, client, &command, out_written);
}

enum err meta_rename_check_token(struct io *io, struct meta_client *client,
                                 const struct rename_request *request,
                                 struct object_written *out_written)
{
    if (!request->token.is_set)
        return OK;
    TRY(check_request(request));
    TRY(client_require_level(io, client, FEATURE_RENAME));
    struct rename_token_query query = {.destination = {request->bucket_id, request->key},
                                       .id = request->token.id};
    enum err err = client_query(io, client, &rename_token_query, &query);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    return token_row_judge(&query.row, &request->token, out_written);
}

/* --- between two ranges --- */

enum err meta_rename_begin(struct io *io, struct meta_client *client,
                           const struct rename_request *request, uint64_t *out_intent,
                           struct object_written *out_written)
{
    TRY(check_request(request));
    struct command command = {.type = COMMAND_RENAME_BEGIN, .rename = *request};
    TRY(propose_rename(io, client, &command, out_written));
    *out_intent = out_written->stamp;
    return OK;
}

enum err meta_rename_part(struct io *io, struct meta_client *client, uint64_t intent,
                          uint32_t part_number, const struct object_put *put)
{
    assert(part_number <= META_PARTS_MAX);
    AUTO_VALUE(command) command = {.type = COMMAND_RENAME_PART};
    TRY(client_describe_put(put, &command, &command.put));
    command.put.upload_id = intent;
    command.put.part_number = part_number;
    return client_command(io, client, &command);
}

static enum err lock_and_commit(struct io *io, struct meta_client *client,
                                const struct rename_request *request,
                                const struct rename_copy *copy, struct object_written *out_written)
{
    AUTO_VALUE(command)
    command = {.type = COMMAND_RENAME_LOCK,
               .across = {.request = *request,
                          .intent = copy->intent,
                          .modified_ms = copy->modified_ms,
                          .has_parts = copy->has_parts}};
    TRY(client_describe_put(&copy->put, &command, &command.across.put));
    enum err err = client_command(io, client, &command);
    if (err == ERR_OUTCOME_UNKNOWN)
        return FAIL(ERR_TIMEOUT, "cannot lock the source of a rename"); /* it will never commit */
    TRY(err);
    command.type = COMMAND_RENAME_COMMIT;
    return propose_rename(io, client, &command, out_written);
}

enum err meta_rename_commit(struct io *io, struct meta_client *client,
                            const struct rename_request *request, const struct rename_copy *copy,
                            struct object_written *out_written)
{
    TRY(check_request(request));
    assert(request->source_stamp != 0);
    enum err err = lock_and_commit(io, client, request, copy, out_written);
    if (err != OK) /* if this fails, a write of the source aborts the rename */
        (void)meta_intent_drop(io, client, request->bucket_id, request->key, copy->intent);
    uint64_t undecided = 0;
    enum err settled = client_settle_rename(
        io, client, (struct key_position){request->bucket_id, request->source_key}, false,
        &undecided);
    if (err == OK && settled != OK)
        return FAIL(ERR_OUTCOME_UNKNOWN, "cannot delete the source of a rename cause=%s",
                    err_text(settled));
    return err;
}
