/* The parsers of the Google Cloud Storage listener. The first byte chooses one. */
#include "gcs_account.h"
#include "gcs_batch.h"
#include "gcs_chunk.h"
#include "gcs_fields.h"
#include "gcs_metadata.h"
#include "gcs_signed_url.h"
#include "gcs_write.h"
#include "gzip_reader.h"
#include "mime_reader.h"
#include "s3/json_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

#define NOW_MS UINT64_C(1800000000000)

struct trickle {
    struct slice rest;
    size_t piece_bytes;
};

static enum s3_error read_trickle(struct io *io, void *state, uint8_t *dst, size_t bytes,
                                  size_t *out_bytes)
{
    struct trickle *trickle = state;
    struct body_source source = body_source_of_slice(&trickle->rest);
    return source.read(io, source.state, dst,
                       bytes < trickle->piece_bytes ? bytes : trickle->piece_bytes, out_bytes);
}

/* The first line is the Content-Type. */
static enum s3_error read_parts(struct slice text, size_t piece_bytes, struct bytes *out)
{
    uint8_t buffer[MIME_BUFFER_BYTES_MIN];
    struct slice type = mime_take_line(&text);
    struct trickle trickle = {text, piece_bytes};
    struct mime_reader reader = {
        {read_trickle, &trickle, UINT64_MAX}, NULL, buffer, .capacity = sizeof buffer};
    AUTO_VALUE(bytes) headers = {0};
    TRY(mime_begin(&reader, type, "multipart/related"));
    for (;;) {
        bool has_part = false;
        TRY(mime_next(NULL, &reader, &headers, &has_part));
        if (!has_part)
            return S3_OK;
        bytes_append(out, mime_header(bytes_slice(&headers), "content-type"));
        struct body_source content = mime_content(&reader);
        uint8_t piece[100];
        for (size_t got = 1; got > 0; bytes_append(out, slice_of(piece, got)))
            TRY(content.read(NULL, content.state, piece, sizeof piece, &got));
    }
}

/* The result does not depend on how the body arrives. */
static void try_multipart(struct slice text)
{
    AUTO_VALUE(bytes) whole = {.max = text.bytes + 1};
    AUTO_VALUE(bytes) single = {.max = text.bytes + 1};
    enum s3_error error = read_parts(text, SIZE_MAX, &whole);
    enum s3_error other = read_parts(text, 1, &single);
    assert(error == other);
    assert(error != S3_OK || slice_equal(bytes_slice(&whole), bytes_slice(&single)));
}

/* The limit is below the size at which the reader yields. */
static enum s3_error decompress(struct context *context, struct slice text, size_t piece_bytes,
                                struct bytes *out)
{
    struct trickle trickle = {text, piece_bytes};
    AUTO_VALUE(gzip_reader)
    reader = {context,
              {read_trickle, &trickle, UINT64_MAX},
              out->max,
              .memory = buf_new(GZIP_MEMORY_BYTES)};
    struct body_source content = gzip_content(&reader);
    uint8_t piece[1000];
    for (size_t got = 1; got > 0; bytes_append(out, slice_of(piece, got)))
        TRY(content.read(NULL, content.state, piece, sizeof piece, &got));
    return S3_OK;
}

static void try_gzip(struct context *context, struct slice text)
{
    AUTO_VALUE(bytes) whole = {.max = 256 << 10};
    text = slice_first(text, 64 << 10);
    bool is_valid = decompress(context, text, SIZE_MAX, &whole) == S3_OK;
    for (size_t piece_bytes = 1; piece_bytes < 30; piece_bytes += piece_bytes + 1) {
        AUTO_VALUE(bytes) other = {.max = whole.max};
        enum s3_error error = decompress(context, text, piece_bytes, &other);
        assert(is_valid == (error == S3_OK));
        assert(!is_valid || slice_equal(bytes_slice(&whole), bytes_slice(&other)));
    }
}

/* The request of a batch is also the way to a whole head. */
static void try_request(struct gcs_call *call, struct slice text)
{
    struct gcs_batch_request request;
    AUTO_VALUE(gcs_signed_url) url = {0};
    struct gcs_hashes hashes = {0};
    struct gcs_preconditions preconditions;
    if (!gcs_batch_request_parse(text, &request))
        return;
    call->head = &request.head;
    if (gcs_call_parse(call) == S3_OK) { /* any verdict will do */
        (void)gcs_decode_path(call, call->path, &call->key);
        (void)gcs_call_check(call, "generation predefinedAcl", "x-goog-hash x-goog-acl");
        (void)gcs_hashes_add_headers(call, &hashes);
        (void)gcs_preconditions_read(call, "if", &preconditions);
        (void)gcs_signed_url_parse(call, NOW_MS, &url);
    }
    call->head = NULL;
}

/* Metadata that is accepted reads back as it was sent. */
static void try_resource(struct gcs_call *call, struct slice text)
{
    json_auto_t *resource = json_text_parse(text);
    json_auto_t *decoded = json_object();
    AUTO_VALUE(gcs_write) write = {.call = call, .key = SLICE_LITERAL("key")};
    if (!json_is_object(resource) || gcs_write_read(&write, resource) != S3_OK)
        return;
    gcs_metadata_decode(bytes_slice(&write.attributes), decoded);
    json_t *metadata = json_object_get(resource, "metadata");
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach(metadata, name, value)
    {
        const json_t *found = json_object_get(json_object_get(decoded, "metadata"), name);
        assert(json_is_string(value) ? json_equal(value, found)
                                     : json_is_null(value) == (found == NULL));
    }
}

static void try_fields(struct slice text)
{
    json_auto_t *selection = NULL;
    json_auto_t *value =
        json_pack("{s:[{s:s, s:{s:s}}]}", "items", "name", "a", "metadata", "k", "v");
    if (gcs_fields_parse(text, &selection))
        gcs_fields_apply(selection, value);
}

static void try_chunk(struct slice text)
{
    struct gcs_chunk chunk;
    if (gcs_chunk_parse(text, &chunk) && chunk.offset != GCS_UNKNOWN && chunk.bytes != GCS_UNKNOWN)
        assert(chunk.offset <= chunk.total && chunk.bytes <= chunk.total - chunk.offset);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    if (bytes == 0)
        return 0;
    struct slice text = slice_of(data + 1, bytes - 1);
    struct context context = {0};
    AUTO_VALUE(gcs_call)
    call = {.context = &context, .is_xml = data[0] % 8 == 1};
    AUTO_VALUE(gcs_token) token = {0};
    switch (data[0] % 8) {
    case 0:
        try_multipart(text);
        break;
    case 1:
    case 2:
        try_request(&call, text);
        break;
    case 3:
        try_resource(&call, text);
        break;
    case 4:
        try_fields(text);
        break;
    case 5:
        try_chunk(text);
        try_gzip(&context, text);
        break;
    case 6:
    case 7:
        (void)gcs_token_parse(text, data[0] % 8 == 6, NOW_MS, NULL, &token); /* any verdict */
        break;
    }
    s3_failure_deinit(&context.failure);
    return 0;
}
