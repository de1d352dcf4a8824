/* The commands of lifecycle rules; see meta/expire.h and meta/relocate.h. */
#include "meta/expire.h"

#include "calls.h"
#include "meta/features.h"

#include <assert.h>

static enum err require_level(struct io *io, struct meta_client *client,
                              const struct expire_request *request)
{
    assert(request->newer_min <= EXPIRE_NEWER_MAX);
    bool is_new = request->kind == EXPIRE_WITH_KEY || request->newer_min > EXPIRE_NEWER_USUAL_MAX;
    return is_new ? client_require_level(io, client, FEATURE_LEVEL_15) : OK;
}

enum err meta_expire(struct io *io, struct meta_client *client,
                     const struct expire_request *request)
{
    assert(request->key.bytes > 0); /* it comes from a listing */
    TRY(require_level(io, client, request));
    struct command command = {.type = COMMAND_EXPIRE, .expire = *request};
    return client_command(io, client, &command);
}

enum err meta_upload_renew(struct io *io, struct meta_client *client, uint64_t bucket_id,
                           struct slice key, uint64_t upload_id, uint64_t until_ms)
{
    TRY(client_check_key(key));
    struct command command = {
        .type = COMMAND_UPLOAD_RENEW,
        .upload = {.bucket_id = bucket_id,
                   .key = key,
                   .upload_id = upload_id,
                   .until_ms = until_ms},
    };
    return client_command(io, client, &command);
}

enum err meta_relocate(struct io *io, struct meta_client *client,
                       const struct relocation *relocation)
{
    assert(relocation->reason.key.bytes > 0);
    assert(relocation->reason.kind <= EXPIRE_NONCURRENT);
    assert(relocation->block_count <= META_OBJECT_BLOCKS_MAX);
    TRY(require_level(io, client, &relocation->reason));
    struct command command = {.type = COMMAND_RELOCATE, .relocate = *relocation};
    return client_command(io, client, &command);
}
