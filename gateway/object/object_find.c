/* See object_find.h. */
#include "object_find.h"

#include "authorize.h"
#include "context_events.h"
#include "imported.h"
#include "version_id.h"
#include "visibility.h"

#include <stdio.h>

static enum s3_error refuse_marker(struct context *context, const struct object *marker,
                                   const struct version_ref *ref)
{
    context->found_marker = true;
    context->marker_has_id = marker->has_id;
    context->marker_stamp = marker->stamp;
    context->marker_modified_ms = marker->modified_ms;
    if (ref->choice == VERSION_LATEST)
        return S3_FAIL(S3_NO_SUCH_KEY, "the latest version is a delete marker");
    (void)snprintf(context->failure.allow, sizeof context->failure.allow, "DELETE"); /* it fits */
    return S3_FAIL(S3_METHOD_NOT_ALLOWED, "the version is a delete marker");
}

enum s3_error context_find_object(struct io *io, struct context *context, bool inline_too,
                                  struct object **out_object)
{
    struct slice key = s3_request_key(context->request);
    struct version_ref ref;
    AUTO(object) object = NULL;
    TRY(version_id_asked(context, &ref));
    storage_demand_begin(io, context->gateway->options.storage);
    enum err err = version_id_find(io, context->gateway->options.meta, &context->lookup.point,
                                   &context->bucket, key, ref, inline_too, &object);
    context->lookup.point = (struct meta_read_point){0}; /* a repeated lookup wants a newer state */
    storage_demand_end(io, context->gateway->options.storage);
    if (err == ERR_NOT_FOUND && ref.choice != VERSION_LATEST) {
        s3_failure_add(&context->failure, "VersionId",
                       s3_request_query(context->request, "versionId"));
        return S3_FAIL(S3_NO_SUCH_VERSION, "no such version");
    }
    if (err == ERR_NOT_FOUND) {
        TRY(visibility_of_missing_key(io, context, &context->bucket, key));
        return S3_FAIL(S3_NO_SUCH_KEY, "no such key");
    }
    TRY(s3_error_from(err, "object lookup"));
    TRY(imported_report_origin(context, object));
    if (object->is_marker)
        return refuse_marker(context, object, &ref);
    TRY(authorize_found(io, context, &ref, object));
    version_id_read(context, object);
    *out_object = TAKE(object);
    return S3_OK;
}

struct object *object_update_begin(struct io *io, struct context *context,
                                   const struct version_ref *ref)
{
    struct object *object = NULL;
    if (ref->choice != VERSION_CURRENT && ref->choice != VERSION_LATEST)
        return NULL;
    enum err err = meta_object_find(io, context->gateway->options.meta, context->bucket.id,
                                    s3_request_key(context->request), false, &object);
    return err == OK ? object : NULL;
}

bool object_update_end(struct io *io, struct context *context, const struct version_ref *ref,
                       const struct object *before)
{
    AUTO(object)
    after = before != NULL && before->shows_id ? object_update_begin(io, context, ref) : NULL;
    bool is_same = after != NULL && after->stamp == before->stamp;
    struct changed_version version = {.is_named = ref->choice == VERSION_STAMPED ||
                                                  ref->choice == VERSION_NULL,
                                      .has_id = ref->choice == VERSION_STAMPED,
                                      .stamp = ref->stamp};
    context_note_change(
        context, (struct object_change){LOGGED_UPDATE, s3_request_key(context->request),
                                        .version = is_same ? changed_version_of(after) : version});
    return is_same;
}
