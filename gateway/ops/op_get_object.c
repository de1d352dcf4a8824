/* GetObject and HeadObject: conditions, then the range or part, then headers, then bytes. */
#include "attributes.h"
#include "authorize.h"
#include "bucket_lifecycle.h"
#include "context_class.h"
#include "meta/manifest.h"
#include "multipart.h"
#include "object_download.h"
#include "object_find.h"
#include "object_lock.h"
#include "operations.h"
#include "s3/condition.h"
#include "s3/date.h"
#include "tag_set.h"

#include <inttypes.h>

enum { CONTENT_RANGE_BYTES_MAX = 80 };

#define RESTORED "ongoing-request=\"false\", expiry-date=\"Thu, 31 Dec 2099 00:00:00 GMT\""

/* What of the object is answered. */
struct portion {
    unsigned status;
    struct range range;
    struct object_checksum checksum; /* of the range; none when nobody knows it */
    struct object_etag part_etag;    /* of a part, whose `checksum` is still in its stored form */
    uint32_t part_count;             /* 0: no part was asked for, or the object has none */
};

static bool wants_checksum(const struct context *context)
{
    struct slice mode = s3_request_header(context->request, "x-amz-checksum-mode");
    return slice_equal_nocase(mode, SLICE_LITERAL("ENABLED"));
}

static void validator_headers(struct context *context, const struct object *object)
{
    char modified[S3_DATE_HTTP_CHARS + 1];
    s3_date_format_http(object->modified_ms, modified);
    exchange_header_text(context->exchange, "Last-Modified", modified);
    context_etag_header(context, &object->etag);
}

static enum s3_error check_conditions(struct context *context, const struct object *object)
{
    const struct s3_request *request = context->request;
    struct etag etag = etag_of_object(&object->etag);
    struct read_conditions conditions = {
        .if_match = s3_request_header(request, "if-match"),
        .if_none_match = s3_request_header(request, "if-none-match"),
        .if_modified_since = s3_request_header(request, "if-modified-since"),
        .if_unmodified_since = s3_request_header(request, "if-unmodified-since"),
    };
    struct condition_target target = {
        .exists = true,
        .etag = etag_slice(&etag),
        .modified_ms = object->modified_ms,
        .size = object->bytes,
    };
    return read_conditions_check(&conditions, &target, &context->failure);
}

static struct portion select_whole(const struct object *object)
{
    return (struct portion){
        .status = 200,
        .range = {.offset = 0, .bytes = object->bytes},
        .checksum = object->checksum,
    };
}

static enum s3_error refuse_range(struct context *context, const struct object *object,
                                  struct slice header)
{
    AUTO_VALUE(bytes) text = {.max = CONTENT_RANGE_BYTES_MAX};
    range_append_unsatisfied(&text, object->bytes);
    exchange_header(context->exchange, "Content-Range", bytes_slice(&text));
    s3_failure_add(&context->failure, "RangeRequested", header);
    bytes_clear(&text);
    bytes_append_format(&text, "%" PRIu64, object->bytes);
    s3_failure_add(&context->failure, "ActualObjectSize", bytes_slice(&text));
    return S3_FAIL(S3_INVALID_RANGE, "object bytes=%" PRIu64, object->bytes);
}

static enum s3_error select_range(struct context *context, const struct object *object,
                                  struct portion *out_selection)
{
    *out_selection = select_whole(object);
    struct slice header = s3_request_header(context->request, "range");
    struct etag etag = etag_of_object(&object->etag);
    if (!range_if_range_holds(s3_request_header(context->request, "if-range"), etag_slice(&etag),
                              object->modified_ms))
        return S3_OK;
    struct range range;
    switch (range_resolve(header, object->bytes, &range)) {
    case RANGE_NONE:
        return S3_OK;
    case RANGE_UNSATISFIABLE:
        return refuse_range(context, object, header);
    case RANGE_SATISFIABLE:
        break;
    }
    *out_selection = (struct portion){
        .status = 206,
        .range = range,
    };
    if (range.bytes == object->bytes)
        out_selection->checksum = object->checksum;
    return S3_OK;
}

/* GetObject's partNumber. An object that was put in one request, or is a copy with the MD5 of its
 * data, is its own part 1. */
static enum err select_part(struct io *io, struct context *context, const struct object *object,
                            uint32_t number, struct portion *out_selection)
{
    *out_selection = select_whole(object);
    if (object->etag.part_count == 0) {
        /* An empty body has no Content-Range, so it is not partial. */
        out_selection->status = object->bytes == 0 ? 200 : 206;
        return number == 1 ? OK : FAIL(ERR_NOT_FOUND, "part=%u", number);
    }
    struct part part = {0};
    uint64_t offset = 0;
    TRY(meta_object_part_find(io, context->gateway->options.meta, object, number, &part, &offset));
    if (part.bytes > object->bytes || offset > object->bytes - part.bytes)
        return FAIL(ERR_CORRUPT, "parts are longer than the object");
    *out_selection = (struct portion){
        .status = part.bytes == 0 ? 200 : 206,
        .range = {.offset = offset, .bytes = part.bytes},
        .part_etag = part.etag,
        .part_count = object->etag.part_count,
    };
    /* With a checksum of the full object, S3 returns none for a part that is less than that. */
    if (object->checksum.type == CHECKSUM_COMPOSITE ||
        (part.bytes == object->bytes && part.checksum.algorithm == object->checksum.algorithm))
        out_selection->checksum = part.checksum;
    return OK;
}

static enum s3_error select_bytes(struct io *io, struct context *context,
                                  const struct object *object, bool *out_stale,
                                  struct portion *out_selection)
{
    if (s3_request_query(context->request, "partNumber").data == NULL)
        return select_range(context, object, out_selection);
    uint32_t number;
    TRY(multipart_part_number(context, &number));
    if (s3_request_header(context->request, "range").data != NULL)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                           "Cannot specify both Range header and partNumber query parameter");
    enum err err = select_part(io, context, object, number, out_selection);
    *out_stale = err == ERR_STALE;
    if (err == ERR_NOT_FOUND)
        return S3_FAIL(S3_INVALID_PART_NUMBER, "part=%" PRIu32, number);
    return s3_error_from(err, "part lookup");
}

/* The head of a 304: what a 200 to the same request would say to a cache (RFC 9110 §15.4.5). A part
 * that does not exist is an error whatever the conditions (§13.2.1). */
static enum s3_error not_modified(struct io *io, struct context *context,
                                  const struct object *object, bool *out_stale)
{
    struct portion selection = select_whole(object);
    if (s3_request_query(context->request, "partNumber").data != NULL)
        TRY(select_bytes(io, context, object, out_stale, &selection));
    validator_headers(context, object);
    TRY(attributes_to_not_modified(context, object->attributes));
    return S3_NOT_MODIFIED;
}

/* A part has the type of its upload (API_GetObject), even if it has no checksum of its own. */
static void checksum_headers(struct context *context, const struct object *object,
                             const struct portion *selection)
{
    if (selection->checksum.algorithm != CHECKSUM_NONE)
        context_checksum_headers(context, &selection->checksum, object->etag.part_count,
                                 object->checksum.type);
    else if (selection->part_count > 0 && object->checksum.algorithm != CHECKSUM_NONE)
        exchange_header_text(context->exchange, "x-amz-checksum-type",
                             checksum_type_name((enum checksum_type)object->checksum.type));
}

/* A replica that has yet to be passed on says so. */
static void replication_header(struct context *context,
                               const struct version_replication *replication)
{
    const char *status = replication->status == REPLICATION_PENDING     ? "PENDING"
                         : replication->status == REPLICATION_FAILED    ? "FAILED"
                         : replication->is_replica                      ? "REPLICA"
                         : replication->status == REPLICATION_COMPLETED ? "COMPLETED"
                                                                        : NULL;
    if (status != NULL)
        exchange_header_text(context->exchange, "x-amz-replication-status", status);
}

static enum s3_error answer_headers(struct io *io, struct context *context, void *argument,
                                    const struct download *download)
{
    const struct portion *selection = argument;
    const struct object *object = download->object;
    validator_headers(context, object);
    lifecycle_header(io, context,
                     &(struct lifecycle_object){.key = object->key,
                                                .tags = object->tags,
                                                .bytes = object->bytes,
                                                .modified_ms = version_created_ms(
                                                    object->modified_ms, object->renamed_ms)});
    TRY(attributes_to_answer(context, object->attributes));
    bool shows_tags = false;
    if (object->tags.bytes > 0)
        TRY(authorize_header(io, context, "s3:GetObjectTagging", object, &shows_tags));
    if (shows_tags)
        TRY(tag_set_count_header(context, object->tags));
    TRY(object_lock_headers(io, context, object));
    TRY(context_class_header(io, context, object->storage_class));
    /* Clients refuse to read an archived object unless this header says that it is restored. */
    if (context_class_is_archive(object->storage_class))
        exchange_header_text(context->exchange, "x-amz-restore", RESTORED);
    exchange_header_text(context->exchange, "Accept-Ranges", "bytes");
    if (selection->status == 206) {
        AUTO_VALUE(bytes) text = {.max = CONTENT_RANGE_BYTES_MAX};
        range_append_content_range(&text, selection->range, object->bytes);
        exchange_header(context->exchange, "Content-Range", bytes_slice(&text));
    }
    if (selection->part_count > 0)
        exchange_header_format(context->exchange, "x-amz-mp-parts-count", "%u",
                               selection->part_count);
    if (wants_checksum(context))
        checksum_headers(context, object, selection);
    encryption_headers(context, &download->encryption);
    replication_header(context, &object->replication);
    return S3_OK;
}

static enum s3_error select_object(struct io *io, struct context *context, void *argument,
                                   struct download *download)
{
    struct portion *selection = argument;
    bool head = exchange_is_head(context->exchange);
    TRY(context_find_object(io, context, !head, &download->object));
    struct object *object = download->object;
    enum encryption_need need = !head                     ? ENCRYPTION_NEED_DATA
                                : wants_checksum(context) ? ENCRYPTION_NEED_CHECKSUMS
                                                          : ENCRYPTION_NEED_SETTINGS;
    TRY(encryption_open_object(io, context, object, need, &download->encryption));
    enum s3_error condition = check_conditions(context, object);
    if (condition == S3_NOT_MODIFIED)
        return not_modified(io, context, object, &download->is_stale);
    TRY(condition);
    TRY(select_bytes(io, context, object, &download->is_stale, selection));
    if (selection->part_count > 0)
        selection->checksum = encryption_convert_checksum(
            &download->encryption, &selection->part_etag, &selection->checksum);
    download->status = selection->status;
    download->range = selection->range;
    return S3_OK;
}

enum s3_error op_get_object(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    uint32_t part_number;
    if (s3_request_query(context->request, "partNumber").data != NULL)
        TRY(multipart_part_number(context, &part_number)); /* whether or not there is an object */
    static const struct download_steps steps = {select_object, answer_headers};
    return object_download(io, context, &steps, &(struct portion){0});
}
