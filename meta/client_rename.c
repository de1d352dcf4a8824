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
