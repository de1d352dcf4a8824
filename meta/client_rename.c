/* See meta/rename.h. */
#include "meta/rename.h"

#include "client_core.h"
#include "install_calls.h"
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

/* --- tokens --- */

static struct key_position start_of(const struct rename_request *request)
{
    return (struct key_position){.bucket_id = request->bucket_id};
}

static bool needs_claim(struct meta_client *client, const struct rename_request *request)
{
    return request->token.is_set &&
           client_separates(client, (struct key_position){request->bucket_id, request->key},
                            start_of(request));
}

/* A claim only reveals a client's mistake, so it must not make one range depend on another. Returns
 * the former deadline, for end_claim. */
static uint64_t begin_claim(struct io *io, struct meta_client *client,
                            const struct rename_request *request)
{
    return client_limit_wait(io, client, client_route(io, client, start_of(request)));
}

static enum err end_claim(struct io *io, uint64_t former_ns, enum err err)
{
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    return err_is_unavailable(err) ? OK : err;
}

/* COMMAND_RENAME or COMMAND_RENAME_BEGIN. The range knows best whether a claim is needed. */
static enum err propose_claimed(struct io *io, struct meta_client *client, enum command_type type,
                                const struct rename_request *request,
                                struct object_written *out_written)
{
    struct command command = {.type = type, .rename = *request};
    if (!needs_claim(client, request)) {
        enum err err = propose_rename(io, client, &command, out_written);
        if (err != ERR_WOULD_BLOCK)
            return err;
    }
    struct command claim = {.type = COMMAND_RENAME_CLAIM, .rename = *request};
    uint64_t former_ns = begin_claim(io, client, request);
    TRY(end_claim(io, former_ns, client_command(io, client, &claim)));
    command.rename.token.is_claimed = true;
    return propose_rename(io, client, &command, out_written);
}

static enum err judge_token_at(struct io *io, struct meta_client *client, struct key_position at,
                               const struct rename_token *token, struct object_written *out_written)
{
    struct rename_token_query query = {.at = at, .id = token->id};
    enum err err = client_query(io, client, &rename_token_query, &query);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    return token_row_judge(&query.row, token, out_written);
}

/* --- within a range --- */

enum err meta_rename(struct io *io, struct meta_client *client,
                     const struct rename_request *request, struct object_written *out_written)
{
    TRY(check_request(request));
    if (client_separates(client, (struct key_position){request->bucket_id, request->key},
                         (struct key_position){request->bucket_id, request->source_key}))
        return ERR_MOVED;
    return propose_claimed(io, client, COMMAND_RENAME, request, out_written);
}

enum err meta_rename_check_token(struct io *io, struct meta_client *client,
                                 const struct rename_request *request,
                                 struct object_written *out_written)
{
    if (!request->token.is_set)
        return OK;
    TRY(check_request(request));
    TRY(judge_token_at(io, client, (struct key_position){request->bucket_id, request->key},
                       &request->token, out_written));
    if (!needs_claim(client, request))
        return OK;
    uint64_t former_ns = begin_claim(io, client, request);
    return end_claim(io, former_ns,
                     judge_token_at(io, client, start_of(request), &request->token, out_written));
}

/* --- between two ranges --- */

enum err meta_rename_begin(struct io *io, struct meta_client *client,
                           const struct rename_request *request, uint64_t *out_intent,
                           struct object_written *out_written)
{
    TRY(check_request(request));
    TRY(propose_claimed(io, client, COMMAND_RENAME_BEGIN, request, out_written));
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
                          .has_parts = copy->has_parts,
                          .source_has_id = copy->source_has_id}};
    command.across.request.token.is_claimed = true; /* by meta_rename_begin */
    TRY(client_describe_put(&copy->put, &command, &command.across.put));
    struct result locked;
    enum err err = client_propose(io, client, &command, &locked);
    if (err == ERR_OUTCOME_UNKNOWN)
        return FAIL(ERR_TIMEOUT, "cannot lock the source of a rename"); /* it will never commit */
    TRY(err);
    command.type = COMMAND_RENAME_COMMIT;
    command.generation = locked.written.stamp; /* I252 */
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
