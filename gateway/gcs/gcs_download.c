/* The content of an object, for both APIs. It is sent as it is stored, also if it is compressed. */
#include "caller.h"
#include "gcs_crc.h"
#include "gcs_operations.h"
#include "gcs_preconditions.h"
#include "gcs_resource.h"
#include "object_download.h"
#include "s3/date.h"
#include "s3/name.h"

enum { CONTENT_RANGE_BYTES_MAX = 80 };

struct reading {
    struct gcs_call *call;
    struct gcs_read read;
    struct gcs_preconditions preconditions;
    struct gcs_hashes hashes;
};

static enum s3_error check_conditions(const struct reading *reading, const struct object *object)
{
    struct gcs_call *call = reading->call;
    struct etag etag = etag_of_object(&object->etag);
    struct read_conditions conditions = {
        .if_match = gcs_header(call, "if-match"),
        .if_none_match = gcs_header(call, "if-none-match"),
        .if_modified_since = gcs_header(call, "if-modified-since"),
        .if_unmodified_since = gcs_header(call, "if-unmodified-since"),
    };
    struct condition_target target = {true, etag_slice(&etag), object->modified_ms, object->bytes};
    enum s3_error error = gcs_preconditions_check(&reading->preconditions, object);
    if (error == S3_OK)
        error = read_conditions_check(&conditions, &target, &call->context->failure);
    if (error == S3_NOT_MODIFIED)
        context_etag_header(call->context, &object->etag);
    return error;
}

static enum range_outcome select_range(const struct gcs_call *call, const struct object *object,
                                       struct range *out_range)
{
    struct etag etag = etag_of_object(&object->etag);
    enum range_outcome outcome =
        range_if_range_holds(gcs_header(call, "if-range"), etag_slice(&etag), object->modified_ms)
            ? range_resolve(gcs_header(call, "range"), object->bytes, out_range)
            : RANGE_NONE;
    /* Clients ask for "bytes=0-" without knowing the size. */
    if (object->bytes == 0 &&
        slice_starts_with(gcs_header(call, "range"), SLICE_LITERAL("bytes=0-")))
        outcome = RANGE_NONE;
    if (outcome == RANGE_NONE)
        *out_range = (struct range){.bytes = object->bytes};
    return outcome;
}

static enum s3_error override(struct gcs_call *call, json_t *resource, const char *parameter,
                              const char *member)
{
    struct slice value = gcs_parameter(call, parameter);
    if (value.bytes == 0)
        return S3_OK;
    if (!caller_is_known(call->context) || !s3_header_value_valid(value))
        return GCS_INVALID(call, "%s needs credentials, and a value that a header can have.",
                           parameter);
    (void)json_object_set_new(resource, member, gcs_string(value));
    return S3_OK;
}

static enum s3_error add_headers(struct io *io, struct context *context, void *argument,
                                 const struct download *download)
{
    const struct reading *reading = argument;
    struct gcs_call *call = reading->call;
    struct exchange *exchange = context->exchange;
    const struct object *object = download->object;
    json_auto_t *resource = NULL;
    TRY(gcs_resource_new(io, call, object, &reading->hashes, &resource));
    TRY(override(call, resource, "response-content-type", "contentType"));
    TRY(override(call, resource, "response-content-disposition", "contentDisposition"));
    if (download->status == 206) {
        AUTO_VALUE(bytes) content_range = {.max = CONTENT_RANGE_BYTES_MAX};
        range_append_content_range(&content_range, download->range, object->bytes);
        exchange_header(exchange, "Content-Range", bytes_slice(&content_range));
    }
    char modified[S3_DATE_HTTP_CHARS + 1];
    s3_date_format_http(object->modified_ms, modified);
    exchange_header_text(exchange, "Last-Modified", modified);
    exchange_header_text(exchange, "Accept-Ranges", "bytes");
    gcs_resource_identity_headers(resource, exchange);
    gcs_resource_metadata_headers(resource, exchange);
    return S3_OK;
}

static enum s3_error select_object(struct io *io, struct context *context, void *argument,
                                   struct download *download)
{
    struct reading *reading = argument;
    TRY(gcs_read_find(io, context, &reading->read, &download->object));
    struct object *object = download->object;
    TRY(encryption_open_object(io, context, object,
                               reading->read.has_content ? ENCRYPTION_NEED_DATA
                                                         : ENCRYPTION_NEED_SETTINGS,
                               &download->encryption));
    TRY(check_conditions(reading, object));
    enum range_outcome outcome = select_range(reading->call, object, &download->range);
    if (outcome == RANGE_UNSATISFIABLE) {
        AUTO_VALUE(bytes) content_range = {.max = CONTENT_RANGE_BYTES_MAX};
        range_append_unsatisfied(&content_range, object->bytes);
        exchange_header(context->exchange, "Content-Range", bytes_slice(&content_range));
        return S3_FAIL(S3_INVALID_RANGE, "download");
    }
    download->status = outcome == RANGE_SATISFIABLE ? 206 : 200;
    reading->hashes = gcs_hashes_of(&object->etag, &object->checksum, object->bytes,
                                    encryption_hides_digests(&download->encryption));
    gcs_crc_supply(io, reading->call, object,
                   download->range.bytes == object->bytes ? GCS_CRC_REQUESTED : GCS_CRC_INCIDENTAL,
                   &reading->hashes);
    return S3_OK;
}

static enum s3_error send_object(struct io *io, struct context *context, void *reading)
{
    static const struct download_steps steps = {select_object, add_headers};
    return object_download(io, context, &steps, reading);
}

enum s3_error gcs_object_download(struct io *io, struct gcs_call *call)
{
    struct gcs_number generation;
    TRY(gcs_parameter_number(call, "generation", &generation));
    struct reading reading = {
        .call = call,
        .read = {call->bucket, call->key, generation.value,
                 .has_content = !exchange_is_head(call->context->exchange)},
    };
    TRY(gcs_preconditions_read(call, "if", &reading.preconditions));
    return gcs_read_run(io, call->context, &reading.read, send_object, &reading);
}
