/* See deletion.h. */
#include "deletion.h"

#include "authorize.h"
#include "context_events.h"
#include "imported.h"
#include "object_lock.h"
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
    struct version_ref ref;
    TRY(version_id_parse(context, version_id, &ref));
    struct request_details details = {.key = key, .version = &ref};
    if (condition->match.kind == WRITE_IF_MATCH)
        details.if_match = condition->match.etag;
    else if (condition->match.kind == WRITE_IF_EXISTS)
        details.if_match = SLICE_LITERAL("*");
    /* DeleteObject names its key in the URL, and was authorized before its handler ran. */
    if (s3_request_operation(context->request) == S3_OP_DELETE_OBJECTS)
        TRY(authorize_operation(io, context, &details));
    if (ref.choice == VERSION_LATEST)
        ref.choice = VERSION_CURRENT;
    else
        TRY(object_lock_check_time(io, context));
    struct write_conditions conditions = to_metadata(condition);
    conditions.bypass = object_lock_bypasses(context);
    if (imported_is_requested(context) && ref.choice != VERSION_CURRENT)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                           "An imported delete marker cannot name a version.");
    AUTO_VALUE(bytes) attributes = {.max = META_ATTRIBUTES_BYTES_MAX};
    TRY(imported_conditions(io, context, &conditions));
    TRY(imported_add_origin(io, context, &attributes));
    conditions.import.marker_attributes = bytes_slice(&attributes);
    storage_demand_begin(io, context->gateway->options.storage);
    enum err err = meta_version_delete(io, context_event_client(context), context->bucket.id, key,
                                       &ref, &conditions, out_deleted);
    storage_demand_end(io, context->gateway->options.storage);
    return context_written(context, &conditions, err, "object delete");
}
