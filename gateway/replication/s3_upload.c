/* See s3_upload.h. Each body is read twice: once for its Content-MD5, which the signature covers
 * and which object lock requires, and once while it is sent. Unlike signed chunks and trailers,
 * that works with every service, and it needs no buffer for a part. */
#include "s3_upload.h"

#include "base/md5.h"
#include "base/text.h"
#include "gateway/remote_upload.h"
#include "meta/features.h"
#include "source_read.h"

enum {
    PART_BYTES_MIN = 16 << 20,          /* a larger object has parts */
    KEPT_BYTES_MAX = 256 << 10,         /* so much is read only once */
    INLINE_DIGEST_BYTES_MAX = 64 << 10, /* hashing less is cheaper than a change of threads */
};

struct transfer {
    struct send_job *job;
    struct remote_key *key;
    const struct object *object;
    struct encryption encryption;
    struct bytes headers;
    struct remote_upload upload;
    bool is_unknown;

    /* Of one body. */
    struct range range;
    struct md5 md5;
    struct slice piece;
    struct bytes kept;
    struct version_source source;
    enum err read_error;
};

static void transfer_deinit(struct transfer *transfer)
{
    encryption_deinit(&transfer->encryption);
    bytes_deinit(&transfer->headers);
    remote_upload_deinit(&transfer->upload);
    bytes_deinit(&transfer->kept);
}

/* The request that creates the version is sent once, because a repetition would make another. */
static enum err send_request(struct io *io, void *context, struct remote_request request)
{
    struct transfer *transfer = context;
    enum err err = remote_key_call(io, transfer->key, request);
    transfer->is_unknown = request.is_sent_once && err != OK && transfer->key->remote->is_unknown &&
                           transfer->read_error == OK;
    return err;
}

/* --- one body --- */

static enum err open_source(struct io *io, struct transfer *transfer)
{
    return plaintext_open(io, transfer->job->context, transfer->object, &transfer->encryption,
                          transfer->range, &transfer->source);
}

static void close_source(struct io *io, struct transfer *transfer)
{
    if (transfer->source.context != NULL)
        version_source_close(io, &transfer->source);
    transfer->source = (struct version_source){0};
}

static void digest_piece(struct lane *lane, void *argument)
{
    (void)lane;
    struct transfer *transfer = argument;
    md5_update(&transfer->md5, transfer->piece);
}

static enum err digest_range(struct io *io, struct transfer *transfer)
{
    struct lane *lane = transfer->key->remote->lane;
    md5_init(&transfer->md5);
    bytes_clear(&transfer->kept);
    if (transfer->range.bytes > 0)
        TRY(open_source(io, transfer));
    for (uint64_t rest = transfer->range.bytes; rest > 0; rest -= transfer->piece.bytes) {
        TRY(version_source_read(io, &transfer->source, (size_t)rest, &transfer->piece));
        if (transfer->range.bytes <= KEPT_BYTES_MAX)
            bytes_append(&transfer->kept, transfer->piece);
        if (lane != NULL && transfer->piece.bytes > INLINE_DIGEST_BYTES_MAX)
            TRY(lane_run(io, lane, digest_piece, transfer));
        else
            digest_piece(NULL, transfer);
    }
    return OK;
}

static enum err read_piece(struct io *io, struct transfer *transfer, uint64_t offset,
                           struct slice *out_piece)
{
    uint64_t rest = transfer->range.bytes - offset;
    size_t most = job_piece_bytes(transfer->job);
    if (transfer->kept.bytes > 0)
        *out_piece = slice_first(slice_skip(bytes_slice(&transfer->kept), offset), most);
    else
        TRY(version_source_read(io, &transfer->source, rest < most ? (size_t)rest : most,
                                out_piece));
    return job_pace(io, transfer->job, out_piece->bytes);
}

static enum err read_body(struct io *io, void *context, uint64_t offset, struct slice *out_piece)
{
    struct transfer *transfer = context;
    transfer->read_error = read_piece(io, transfer, offset, out_piece);
    return transfer->read_error;
}

static enum err put_range(struct io *io, struct transfer *transfer)
{
    bool is_whole = transfer->upload.query == NULL;
    TRY(digest_range(io, transfer));
    close_source(io, transfer);
    if (transfer->range.bytes > KEPT_BYTES_MAX)
        TRY(open_source(io, transfer));
    uint8_t md5[MD5_BYTES];
    md5_value(&transfer->md5, md5);
    AUTO_VALUE(bytes) headers = {.max = 2 * REMOTE_HEADERS_BYTES_MAX};
    if (is_whole)
        bytes_append(&headers, bytes_slice(&transfer->headers));
    bytes_append_text(&headers, "content-md5: ");
    text_base64(&headers, slice_of(md5, sizeof md5));
    bytes_append_text(&headers, "\r\n");
    struct remote_stream stream = {.bytes = transfer->range.bytes,
                                   .read = read_body,
                                   .context = transfer,
                                   .payload_hash = "UNSIGNED-PAYLOAD"};
    struct remote_request request = {
        .headers = bytes_slice(&headers), .stream = &stream, .is_sent_once = is_whole};
    enum err err = remote_upload_put(io, &transfer->upload, request);
    return transfer->read_error != OK ? transfer->read_error : err;
}

static enum err send_range(struct io *io, struct transfer *transfer, struct range range)
{
    transfer->range = range;
    enum err err = put_range(io, transfer);
    close_source(io, transfer);
    return err;
}

/* --- parts --- */

static enum err send_parts(struct io *io, struct transfer *transfer)
{
    uint64_t total = transfer->object->bytes;
    uint64_t size =
        total / REMOTE_PARTS_MAX < PART_BYTES_MIN ? PART_BYTES_MIN : total / REMOTE_PARTS_MAX + 1;
    for (uint64_t offset = 0; offset < total; offset += size) {
        uint64_t bytes = total - offset < size ? total - offset : size;
        TRY(send_range(io, transfer, (struct range){.offset = offset, .bytes = bytes}));
    }
    struct remote_request request = {.is_sent_once = true};
    return remote_key_explain_upload(transfer->key,
                                     remote_upload_complete(io, &transfer->upload, request));
}

static enum err send_multipart(struct io *io, struct transfer *transfer)
{
    struct remote_key *key = transfer->key;
    struct remote_upload *upload = &transfer->upload;
    TRY(remote_key_explain_upload(
        key, remote_upload_begin(io, upload, bytes_slice(&transfer->headers))));
    enum err err = send_parts(io, transfer);
    if (err != OK)
        remote_key_abort_upload(io, key, upload->query);
    return err;
}

/* --- a version --- */

static enum err prepare_headers(struct io *io, struct transfer *transfer)
{
    struct bytes *headers = &transfer->headers;
    enum sse_mode mode = transfer->encryption.settings.mode;
    uint32_t level = 0; /* a host of an earlier release would not recognize the replica */
    if (replica_needs_directive(transfer->object) &&
        meta_feature_level(io, transfer->job->context->gateway->options.meta, &level) != OK)
        return ERR_BUSY;
    char storage_class[STORAGE_CLASS_NAME_BYTES_MAX + 1];
    job_storage_class(transfer->job, transfer->object, storage_class);
    replica_append_headers(headers, transfer->object, io_wall_ms(io), level >= FEATURE_LEVEL_15);
    if (storage_class[0] != '\0')
        bytes_append_format(headers, "x-amz-storage-class: %s\r\n", storage_class);
    if (mode != SSE_NONE)
        TRY(s3_encryption_append(io, transfer->key, mode, &transfer->job->encryption, headers));
    size_t count = 0;
    for (size_t i = 0; i < headers->bytes; i++)
        count += headers->data[i] == '\n';
    if (headers->overflow || count >= REMOTE_HEADERS_MAX)
        return remote_key_refuse(transfer->key,
                                 explanation_of("its metadata does not fit into one request; "
                                                "replace the version by one with less"));
    return OK;
}

static enum err send_version(struct io *io, struct transfer *transfer)
{
    const struct object *object = transfer->object;
    struct explanation obstacle = {0};
    if (remote_key_is_aliased(transfer->key))
        return remote_key_refuse(transfer->key,
                                 explanation_of("MinIO would drop the slash that its key starts "
                                                "with, and overwrite another key; rename it"));
    if (object->is_marker)
        return send_request(io, transfer,
                            (struct remote_request){.method = "DELETE", .is_sent_once = true});
    TRY(plaintext_unlock(io, transfer->job->context, object, transfer->job->target,
                         &transfer->encryption, &obstacle));
    if (obstacle.text[0] != '\0')
        return remote_key_refuse(transfer->key, obstacle);
    TRY(prepare_headers(io, transfer));
    if (object->bytes > PART_BYTES_MIN)
        return send_multipart(io, transfer);
    return send_range(io, transfer, (struct range){.bytes = object->bytes});
}

enum err s3_upload(struct io *io, struct send_job *job, struct remote_key *key,
                   const struct object *object, bool *out_is_unknown)
{
    AUTO_VALUE(transfer)
    transfer = {.job = job,
                .key = key,
                .object = object,
                .headers = {.max = REMOTE_HEADERS_BYTES_MAX},
                .upload = {.remote = key->remote, .send = send_request, .context = &transfer},
                .kept = {.max = KEPT_BYTES_MAX}};
    enum err err = send_version(io, &transfer);
    *out_is_unknown = transfer.is_unknown;
    return err;
}
