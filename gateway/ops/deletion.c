/* See deletion.h. */
#include "deletion.h"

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
    struct object_deletion deletion = {.key = key, .conditions = to_metadata(condition)};
    TRY(version_id_parse(context, version_id, &deletion.version));
    if (condition->match.kind == WRITE_IF_MATCH)
        deletion.if_match = condition->match.etag;
    else if (condition->match.kind == WRITE_IF_EXISTS)
        deletion.if_match = SLICE_LITERAL("*");
    return object_delete(io, context, &deletion, out_deleted);
}
