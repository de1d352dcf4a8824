/* See version_id.h. */
#include "version_id.h"

#include "base/text.h"
#include "meta/cuts.h"
#include "meta/retained.h"
#include "s3/minio_request.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { ARGUMENT_BYTES_MAX = 1024 };

/* An id that a program still has from the server that it used before. */
static bool is_of_another_server(struct slice text)
{
    if (text.bytes != 26 && text.bytes != 32 && text.bytes != 36) /* Versity; Amazon, Ceph; MinIO */
        return false;
    for (size_t i = 0; i < text.bytes; i++)
        if (!isalnum(text.data[i]) && strchr("-._+", text.data[i]) == NULL)
            return false;
    return true;
}

struct version_id version_id_of(bool has_id, uint64_t stamp)
{
    struct version_id id = {.text = "null"};
    if (has_id)
        (void)snprintf(id.text, sizeof id.text, "%016" PRIx64, stamp); /* it fits */
    return id;
}

enum s3_error version_id_parse(struct context *context, struct slice text,
                               struct version_ref *out_ref)
{
    uint8_t bytes[VERSION_ID_CHARS / 2];
    *out_ref = (struct version_ref){.choice = VERSION_LATEST};
    if (text.data == NULL)
        return S3_OK;
    out_ref->choice = VERSION_NULL;
    if (slice_equal_text(text, "null"))
        return S3_OK;
    if (text.bytes == 0)
        return s3_fail_argument(&context->failure, "versionId", text,
                                "Version id cannot be the empty string");
    if (is_of_another_server(text)) {
        out_ref->choice = VERSION_STAMPED; /* 0 is no stamp */
        return S3_OK;
    }
    if (text_parse_hex(text, bytes, sizeof bytes) != OK)
        return s3_fail_argument(&context->failure, "versionId",
                                slice_first(text, ARGUMENT_BYTES_MAX),
                                "Invalid version id specified");
    out_ref->choice = VERSION_STAMPED;
    for (unsigned i = 0; i < sizeof bytes; i++)
        out_ref->stamp = out_ref->stamp << 8 | bytes[i];
    return S3_OK;
}

/* SDKs send an empty one with these when they were given none. */
static bool may_be_empty(enum s3_operation operation)
{
    return operation == S3_OP_GET_OBJECT_RETENTION || operation == S3_OP_PUT_OBJECT_RETENTION ||
           operation == S3_OP_GET_OBJECT_LEGAL_HOLD || operation == S3_OP_PUT_OBJECT_LEGAL_HOLD;
}

enum s3_error version_id_asked(struct context *context, struct version_ref *out_ref)
{
    struct slice text = s3_request_query(context->request, "versionId");
    if (text.bytes == 0 && may_be_empty(s3_request_operation(context->request)))
        text = slice_of(NULL, 0);
    TRY(version_id_parse(context, text, out_ref));
    if (out_ref->stamp == 0)
        out_ref->stamp = s3_request_minio_meaning(context->request)->version_stamp;
    return S3_OK;
}

enum err version_id_find(struct io *io, struct meta_client *meta, struct meta_read_point *since,
                         const struct bucket *bucket, struct slice key, struct version_ref ref,
                         bool inline_too, struct object **out_object)
{
    if (bucket->snapshot != 0 && ref.choice == VERSION_STAMPED) {
        struct point_version version = {bucket->id, key, ref.stamp, bucket->snapshot};
        return bucket->snapshot >= GENERATION_RETAINED
                   ? meta_point_version_find(io, meta, &version, inline_too, out_object)
                   : ERR_NOT_FOUND;
    }
    if (bucket->snapshot != 0)
        ref = (struct version_ref){VERSION_IN_SNAPSHOT, bucket->snapshot};
    return meta_version_find_since(io, meta, since, bucket->id, key, &ref, inline_too, out_object);
}

static void add_header(struct context *context, bool has_id, uint64_t stamp)
{
    struct version_id id = version_id_of(has_id, stamp);
    exchange_header_text(context->exchange, "x-amz-version-id", id.text);
}

void version_id_written(struct context *context, const struct object_written *written)
{
    if (written->versioning == VERSIONING_ENABLED)
        add_header(context, true, written->stamp);
}

void version_id_read(struct context *context, const struct object *object)
{
    /* A lookup is repeated if the version loses its blocks before they are found. */
    exchange_remove_header(context->exchange, "x-amz-version-id");
    if (s3_request_minio_meaning(context->request)->version_stamp != 0)
        exchange_header(context->exchange, "x-amz-version-id",
                        s3_request_query(context->request, "versionId"));
    else if (object->shows_id)
        add_header(context, object->has_id, object->stamp);
}
