/* See deletion.h. */
#include "deletion.h"

#include "minio_names.h"
#include "object_delete.h"
#include "s3/name.h"
#include "version_id.h"

static struct write_conditions to_metadata(const struct delete_condition *condition)
{
    struct write_conditions conditions = {
        .bytes = condition->size,
        .has_bytes = condition->has_size,
    };
    context_write_condition(&condition->match, &conditions);
    /* 0 means no condition; the comparison is in whole seconds. */
    if (condition->has_modified)
        conditions.modified_ms = condition->modified_ms == 0 ? 1 : condition->modified_ms;
    return conditions;
}

enum s3_error delete_key(struct io *io, struct context *context, struct slice key,
                         struct slice version_id, const struct delete_condition *condition,
                         struct version_deleted *out_deleted)
{
    TRY(s3_key_check(key));
    struct named_object named = {.key = key, .version_id = version_id};
    AUTO_VALUE(bytes) spelling = {0};
    if (s3_request_operation(context->request) == S3_OP_DELETE_OBJECTS) {
        TRY(version_id_parse(context, version_id, &named.version));
        TRY(minio_names_resolve(io, context, &context->bucket, &named, &spelling));
    } else {
        TRY(version_id_asked(context, &named.version)); /* as it was authorized */
    }
    struct object_deletion deletion = {.key = named.key,
                                       .version = named.version,
                                       .version_id = version_id,
                                       .conditions = to_metadata(condition)};
    if (condition->match.kind == WRITE_IF_MATCH)
        deletion.if_match = condition->match.etag;
    else if (condition->match.kind == WRITE_IF_EXISTS)
        deletion.if_match = SLICE_LITERAL("*");
    return object_delete(io, context, &deletion, out_deleted);
}
