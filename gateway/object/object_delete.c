/* See object_delete.h. */
#include "object_delete.h"

#include "authorize.h"
#include "context_events.h"
#include "imported.h"
#include "minio_names.h"
#include "object_lock.h"

enum s3_error object_delete_fail_for_space(struct context *context, bool names_version)
{
    return S3_FAIL_SAY(
        &context->failure, S3_INSUFFICIENT_STORAGE,
        "Cannot record the deletion: the drives of the metadata are full. %sSnapshots "
        "and undelivered events or replications also keep a deletion from freeing space.",
        names_version ? ""
                      : "In a versioned bucket, delete versions by their ID, because a "
                        "delete marker takes space and frees none. ");
}

static void note_deletion(struct context *context, struct slice key, bool names_version,
                          const struct version_deleted *deleted)
{
    struct changed_version version = {names_version || deleted->is_marker, deleted->has_id,
                                      deleted->is_marker, deleted->stamp};
    enum change_action action = names_version ? LOGGED_DELETE_VERSION : LOGGED_DELETE;
    if (deleted->existed || deleted->is_marker)
        context_note_change(context, (struct object_change){action, key, .version = version});
}

enum s3_error object_delete(struct io *io, struct context *context,
                            const struct object_deletion *deletion,
                            struct version_deleted *out_deleted)
{
    struct version_ref ref = deletion->version;
    struct request_details details = {.key = deletion->key,
                                      .version = &ref,
                                      .version_id = deletion->version_id,
                                      .if_match = deletion->if_match};
    if (s3_request_operation(context->request) == S3_OP_DELETE_OBJECTS) {
        TRY(authorize_operation(io, context, &details));
        TRY(minio_names_check_write(io, context, deletion->key));
    }
    if (ref.choice == VERSION_LATEST)
        ref.choice = VERSION_CURRENT;
    else
        TRY(object_lock_check_time(io, context));
    struct write_conditions conditions = deletion->conditions;
    conditions.bypass = object_lock_bypasses(context);
    if (imported_is_requested(context) && ref.choice != VERSION_CURRENT)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                           "An imported delete marker cannot name a version.");
    AUTO_VALUE(bytes) attributes = {.max = META_ATTRIBUTES_BYTES_MAX};
    TRY(imported_conditions(io, context, &conditions));
    TRY(imported_add_origin(context, &attributes));
    conditions.import.marker_attributes = bytes_slice(&attributes);
    TRY(minio_names_keep_apart(io, context, deletion->key));
    storage_demand_begin(io, context->gateway->options.storage);
    enum err err = meta_version_delete(io, context_event_client(context), context->bucket.id,
                                       deletion->key, &ref, &conditions, out_deleted);
    storage_demand_end(io, context->gateway->options.storage);
    if (err == OK)
        note_deletion(context, deletion->key, ref.choice != VERSION_CURRENT, out_deleted);
    if (err == ERR_NO_SPACE)
        return object_delete_fail_for_space(context, ref.choice != VERSION_CURRENT);
    return context_written(context, &conditions, err, "object delete");
}
