/* objects.insert: media and multipart uploads, and the beginning of resumable ones. */
#include "gcs_metadata.h"
#include "gcs_operations.h"
#include "gcs_write.h"
#include "mime_reader.h"

enum { BUFFER_BYTES_MAX = 128 << 10 };

/* The member of the resource wins. */
static void set_default(json_t *resource, const char *member, struct slice value)
{
    if (value.bytes > 0 && gcs_is_empty(json_object_get(resource, member)))
        (void)json_object_set_new(resource, member, gcs_string(value));
}

static enum s3_error read_write(struct gcs_write *write, struct slice content_type)
{
    struct gcs_call *call = write->call;
    set_default(call->request, "contentType", content_type);
    set_default(call->request, "contentEncoding", gcs_parameter(call, "contentEncoding"));
    gcs_metadata_add_headers(call, call->request);
    write->key = gcs_parameter(call, "name");
    if (write->key.bytes == 0)
        write->key = gcs_member(call->request, "name");
    TRY(gcs_hashes_add_headers(call, &write->hashes));
    return gcs_write_read(write, call->request);
}

/* --- multipart: the resource, then the content --- */

struct last_part {
    struct mime_reader *reader;
    struct bytes *headers;
    bool has_ended;
};

static enum s3_error refuse_parts(struct s3_failure *failure)
{
    return S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT,
                       "A multipart upload must have two parts: the metadata and the content.");
}

/* The body must end properly before the object is committed. */
static enum s3_error read_last_part(struct io *io, void *state, uint8_t *dst, size_t bytes,
                                    size_t *out_bytes)
{
    struct last_part *part = state;
    struct body_source content = mime_content(part->reader);
    *out_bytes = 0;
    if (part->has_ended)
        return S3_OK;
    TRY(content.read(io, content.state, dst, bytes, out_bytes));
    if (*out_bytes > 0)
        return S3_OK;
    bool has_part = false;
    TRY(mime_next(io, part->reader, part->headers, &has_part));
    part->has_ended = true;
    return has_part ? refuse_parts(part->reader->failure) : S3_OK;
}

static enum s3_error next_part(struct io *io, struct gcs_call *call, struct mime_reader *reader,
                               struct bytes *headers)
{
    bool has_part = false;
    TRY(mime_next(io, reader, headers, &has_part));
    if (!has_part)
        return refuse_parts(reader->failure);
    struct slice encoding = mime_header(bytes_slice(headers), "content-transfer-encoding");
    if (encoding.bytes > 0 && !gcs_list_has("binary 8bit 7bit", encoding))
        return gcs_refuse(call, "Content-Transfer-Encoding", encoding);
    return S3_OK;
}

static enum s3_error insert_multipart(struct io *io, struct gcs_write *write)
{
    struct gcs_call *call = write->call;
    size_t capacity = call->body.bytes < BUFFER_BYTES_MAX - MIME_BUFFER_BYTES_MIN
                          ? (size_t)call->body.bytes + MIME_BUFFER_BYTES_MIN
                          : BUFFER_BYTES_MAX;
    AUTO(buf) buffer = NULL;
    TRY(context_buf(io, call->context, capacity, &buffer));
    struct mime_reader reader = {call->body, &call->context->failure, buffer->data,
                                 .capacity = capacity};
    AUTO_VALUE(bytes) headers = {0};
    if (gcs_header(call, "content-md5").bytes > 0) /* it would be that of both parts */
        return gcs_refuse(call, "header", SLICE_LITERAL("Content-MD5"));
    TRY(mime_begin(&reader, gcs_header(call, "content-type"), "multipart/related"));
    TRY(next_part(io, call, &reader, &headers));
    TRY(gcs_read_json(io, call, mime_content(&reader)));
    TRY(next_part(io, call, &reader, &headers));
    TRY(read_write(write, mime_header(bytes_slice(&headers), "content-type")));
    struct last_part part = {.reader = &reader, .headers = &headers};
    return gcs_write_put(io, write, (struct body_source){read_last_part, &part, UINT64_MAX});
}

enum s3_error gcs_object_insert(struct io *io, struct gcs_call *call)
{
    AUTO_VALUE(gcs_write) write = {.call = call, .bucket = call->bucket};
    struct slice type = gcs_parameter(call, "uploadType");
    if (slice_equal_text(type, "multipart"))
        return insert_multipart(io, &write);
    if (slice_equal_text(type, "resumable")) {
        TRY(gcs_read_json(io, call, call->body));
        TRY(read_write(&write, gcs_header(call, "x-upload-content-type")));
        return gcs_write_begin_resumable(io, &write, 200);
    }
    if (type.bytes > 0 && !slice_equal_text(type, "media"))
        return gcs_refuse(call, "uploadType", type);
    call->request = json_object();
    TRY(read_write(&write, gcs_header(call, "content-type")));
    return gcs_write_put(io, &write, call->body);
}
