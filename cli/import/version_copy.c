/* See version_copy.h. Data is checked against the source's ETag before the destination has all of
 * it, and the request's signature covers it from there on, so damaged data is never committed. */
#include "version_copy.h"

#include "base/mem.h"
#include "base/text.h"
#include "drive_source.h"
#include "origin.h"
#include "properties.h"
#include "s3/xml.h"

#include <inttypes.h>

enum {
    MD5_BYTES = 16,
    ETAG_CHARS_MAX = 2 * MD5_BYTES + 11,
    PARTS_MAX = 10000,
    PART_BYTES_MIN = 5 << 20,
    PART_BYTES_DEFAULT = 256 << 20,
    INLINE_DIGEST_BYTES_MAX = 64 << 10,
    READS_MAX = 3, /* of data that does not match its ETag */
};

struct transfer {
    struct worker *worker;
    const struct listed *version, *latest;
    struct properties properties;
    bool is_loaded;       /* worker->piece holds all of the data */
    uint64_t *part_sizes; /* NULL: the version is written by one PUT */
    uint32_t part_count;
    bool etag_is_digest; /* with this layout, the data should have the source's ETag */
    /* The range that the current request sends. */
    uint64_t start, bytes;
    uint8_t md5[MD5_BYTES];
    bool read_failed;
};

static void transfer_deinit(struct transfer *transfer)
{
    properties_deinit(&transfer->properties);
    mem_free(transfer->part_sizes);
}

/* --- reading --- */

static enum err read_range(struct io *io, struct worker *worker, struct remote *remote,
                           const struct listed *version, uint64_t offset, uint64_t bytes,
                           struct bytes *out)
{
    bytes_clear(out);
    if (bytes == 0)
        return OK;
    AUTO_STRING query = properties_query(worker, remote, version, NULL);
    AUTO_STRING range = mem_format("%" PRIu64 "-%" PRIu64, offset, offset + bytes - 1);
    AUTO_STRING condition = properties_condition(remote, version);
    TRY(worker_call(io, worker, remote,
                    (struct remote_request){.method = "GET",
                                            .key = version->key,
                                            .query = query,
                                            .headers = slice_of_text(condition),
                                            .data = out,
                                            .range_offset = offset,
                                            .range_bytes = bytes}));
    if (drives_of(remote->service) != NULL)
        return OK;
    AUTO_STRING expected = mem_format("bytes %s/%" PRIu64, range, version->bytes);
    bool is_whole = remote->status == 200 && bytes == version->bytes;
    if (out->bytes == bytes &&
        (is_whole || slice_equal_text(remote_header(remote, "Content-Range"), expected)))
        return OK;
    worker->cause = remote->cause;
    return remote_fail(remote, ERR_IO, "the %s did not send the bytes %s as requested",
                       remote->service->role, range);
}

static uint64_t piece_bytes(uint64_t remaining)
{
    return remaining < REMOTE_PIECE_BYTES ? remaining : REMOTE_PIECE_BYTES;
}

static void digest_piece(struct lane *lane, void *argument)
{
    (void)lane;
    const struct worker *worker = argument;
    int done = EVP_DigestUpdate(worker->md5, worker->piece.data, worker->piece.bytes);
    assert(done == 1);
}

/* ERR_CORRUPT: read again. */
static enum err check_etag(struct transfer *transfer, const uint8_t md5[MD5_BYTES])
{
    char etag[ETAG_CHARS_MAX + 1];
    text_hex(slice_of(md5, MD5_BYTES), etag);
    if (transfer->part_count > 0)
        (void)snprintf(etag + 2 * MD5_BYTES, sizeof etag - 2 * MD5_BYTES, "-%" PRIu32,
                       transfer->part_count);
    bool is_confirmed = !transfer->etag_is_digest || strcasecmp(etag, transfer->version->etag) == 0;
    if (is_confirmed)
        return OK;
    transfer->worker->cause = transfer->worker->source.cause;
    return remote_fail(&transfer->worker->source, ERR_CORRUPT,
                       "the data does not match the source's ETag");
}

static enum err load_piece(struct io *io, struct transfer *transfer, uint64_t offset)
{
    struct worker *worker = transfer->worker;
    uint64_t bytes = piece_bytes(transfer->bytes - offset);
    if (!transfer->is_loaded || worker->piece.bytes != bytes)
        TRY(read_range(io, worker, &worker->source, transfer->version, transfer->start + offset,
                       bytes, &worker->piece));
    transfer->is_loaded = false;
    int done = offset > 0 ? 1 : EVP_DigestInit_ex(worker->md5, EVP_md5(), NULL);
    assert(done == 1);
    if (bytes > INLINE_DIGEST_BYTES_MAX)
        TRY(lane_run(io, worker->lane, digest_piece, worker));
    else
        digest_piece(NULL, worker);
    worker->job->import->report.sent_bytes += bytes;
    if (offset + bytes < transfer->bytes)
        return OK;
    done = EVP_DigestFinal_ex(worker->md5, transfer->md5, NULL);
    assert(done == 1);
    return transfer->part_count == 0 ? check_etag(transfer, transfer->md5) : OK;
}

static enum err read_piece(struct io *io, void *context, uint64_t offset, struct slice *out_piece)
{
    struct transfer *transfer = context;
    enum err err = load_piece(io, transfer, offset);
    transfer->read_failed = err != OK;
    *out_piece = bytes_slice(&transfer->worker->piece);
    return err;
}

/* --- the layout --- */

/* 0 for the ETag of a single PUT. False if the ETag has neither form. */
static bool parse_etag(const char *etag, uint32_t *out_part_count)
{
    struct slice text = slice_of_text(etag);
    struct slice suffix = slice_skip(text, 2 * MD5_BYTES);
    uint8_t md5[MD5_BYTES];
    uint64_t count = 0;
    if (text_parse_hex(slice_first(text, 2 * MD5_BYTES), md5, sizeof md5) != OK ||
        (suffix.bytes > 0 &&
         (suffix.data[0] != '-' || text_parse_u64(slice_skip(suffix, 1), PARTS_MAX, &count) != OK)))
        return false;
    *out_part_count = (uint32_t)count;
    return true;
}

/* ERR_UNSUPPORTED: the source does not tell, or its parts are not valid in S3. */
static enum err read_part_sizes(struct io *io, struct transfer *transfer, uint32_t count)
{
    struct worker *worker = transfer->worker;
    const struct listed *version = transfer->version;
    AUTO_STRING selection = properties_query(worker, &worker->source, version, NULL);
    uint64_t total = 0;
    transfer->part_sizes = mem_alloc_array(count, sizeof *transfer->part_sizes);
    transfer->part_count = count;
    for (uint32_t i = 0; i < count; i++) {
        AUTO_STRING query =
            mem_format("partNumber=%" PRIu32 "%s%s", i + 1, selection != NULL ? "&" : "",
                       selection != NULL ? selection : "");
        enum err err = worker_call(
            io, worker, &worker->source,
            (struct remote_request){.method = "HEAD", .key = version->key, .query = query});
        TRY(err == ERR_INVALID ? ERR_UNSUPPORTED : err);
        uint64_t *size = &transfer->part_sizes[i];
        if (text_parse_u64(remote_header(&worker->source, "Content-Length"), S3_BODY_BYTES_MAX,
                           size) != OK ||
            (i + 1 < count && *size < PART_BYTES_MIN))
            return ERR_UNSUPPORTED;
        total += *size;
        if (total > version->bytes)
            return ERR_UNSUPPORTED;
    }
    return total == version->bytes ? OK : ERR_UNSUPPORTED;
}

static void divide_evenly(struct transfer *transfer)
{
    uint64_t total = transfer->version->bytes;
    uint64_t size =
        total / PARTS_MAX < PART_BYTES_DEFAULT ? PART_BYTES_DEFAULT : total / PARTS_MAX + 1;
    transfer->part_count = (uint32_t)((total + size - 1) / size);
    transfer->part_sizes = mem_alloc_array(transfer->part_count, sizeof *transfer->part_sizes);
    for (uint32_t i = 0; i < transfer->part_count; i++)
        transfer->part_sizes[i] = i + 1 < transfer->part_count ? size : total - i * size;
}

/* The same parts give the same ETag. */
static enum err choose_layout(struct io *io, struct transfer *transfer)
{
    uint32_t count = 0;
    bool is_digest = parse_etag(transfer->version->etag, &count);
    if (count > 0) {
        bytes_clear(&transfer->properties.checksum); /* it can be a checksum of checksums */
        enum err err = read_part_sizes(io, transfer, count);
        if (err == ERR_UNSUPPORTED) {
            mem_free(TAKE(transfer->part_sizes));
            transfer->part_count = 0;
            is_digest = false;
        } else {
            TRY(err);
        }
    }
    if (transfer->part_count == 0 && transfer->version->bytes > S3_BODY_BYTES_MAX) {
        divide_evenly(transfer);
        is_digest = false;
    }
    transfer->etag_is_digest = is_digest && !transfer->properties.etag_is_opaque;
    return OK;
}

/* --- writing --- */

static enum err send_range(struct io *io, struct transfer *transfer, const char *query,
                           struct slice headers)
{
    struct worker *worker = transfer->worker;
    struct remote_stream stream = {
        .bytes = transfer->bytes, .read = read_piece, .context = transfer};
    struct remote_request request = {
        .method = "PUT", .key = transfer->version->key, .query = query, .headers = headers};
    transfer->read_failed = false;
    if (transfer->bytes > REMOTE_PIECE_BYTES)
        request.stream = &stream;
    else
        TRY(read_piece(io, transfer, 0, &request.body));
    enum err err = worker_call(io, worker, &worker->destination, request);
    if (err != OK && !transfer->read_failed)
        worker->cause = worker->destination.cause;
    return err;
}

static enum err send_parts(struct io *io, struct transfer *transfer, const char *upload)
{
    struct worker *worker = transfer->worker;
    AUTO_VALUE(bytes) digests = {.max = PARTS_MAX * MD5_BYTES};
    AUTO_VALUE(bytes) completion = {.max = REMOTE_DOCUMENT_BYTES_MAX};
    struct xml_writer xml = xml_document(&completion, "CompleteMultipartUpload", true);
    transfer->start = 0;
    for (uint32_t i = 0; i < transfer->part_count; i++) {
        AUTO_STRING query = mem_format("partNumber=%" PRIu32 "&%s", i + 1, upload);
        transfer->bytes = transfer->part_sizes[i];
        TRY(send_range(io, transfer, query, slice_of(NULL, 0)));
        transfer->start += transfer->bytes;
        bytes_append(&digests, slice_of(transfer->md5, MD5_BYTES));
        xml_open(&xml, "Part");
        xml_element_u64(&xml, "PartNumber", i + 1);
        xml_element(&xml, "ETag", remote_header(&worker->destination, "ETag"));
        xml_close(&xml);
    }
    xml_finish(&xml);
    uint8_t md5[MD5_BYTES];
    int done = EVP_Digest(digests.data, digests.bytes, md5, NULL, EVP_md5(), NULL);
    assert(done == 1);
    TRY(check_etag(transfer, md5));
    AUTO_VALUE(bytes) headers = {.max = REMOTE_HEADERS_BYTES_MAX};
    origin_headers(worker->job->import, transfer->version, transfer->latest, &headers);
    return worker_call(io, worker, &worker->destination,
                       (struct remote_request){.method = "POST",
                                               .key = transfer->version->key,
                                               .query = upload,
                                               .headers = bytes_slice(&headers),
                                               .body = bytes_slice(&completion)});
}

/* An upload that fails is aborted when the bucket is done. */
static enum err send_version(struct io *io, struct transfer *transfer)
{
    struct worker *worker = transfer->worker;
    AUTO_VALUE(bytes) headers = {.max = REMOTE_HEADERS_BYTES_MAX};
    origin_headers(worker->job->import, transfer->version, transfer->latest, &headers);
    if (transfer->part_count == 0)
        bytes_append(&headers, bytes_slice(&transfer->properties.checksum));
    TRY(properties_to_headers(worker, &transfer->properties, &headers));
    if (transfer->part_count == 0) {
        transfer->bytes = transfer->version->bytes;
        return send_range(io, transfer, NULL, bytes_slice(&headers));
    }
    TRY(worker_call(io, worker, &worker->destination,
                    (struct remote_request){.method = "POST",
                                            .key = transfer->version->key,
                                            .query = "uploads=",
                                            .headers = bytes_slice(&headers)}));
    AUTO_STRING upload =
        s3_call_parameter("uploadId", s3_reply_text(worker->destination.reply.root, "UploadId"));
    return send_parts(io, transfer, upload);
}

static enum err copy_object(struct io *io, struct transfer *transfer)
{
    struct worker *worker = transfer->worker;
    const struct listed *version = transfer->version;
    char *class = transfer->properties.storage_class;
    transfer->is_loaded = version->bytes <= REMOTE_PIECE_BYTES;
    TRY(properties_read(io, worker, &worker->source, version,
                        transfer->is_loaded ? &worker->piece : NULL, &transfer->properties));
    TRY(choose_layout(io, transfer));
    transfer->is_loaded = transfer->is_loaded && transfer->part_count <= 1;
    enum err err = send_version(io, transfer);
    if (err == ERR_INVALID && strcmp(worker->destination.code, "InvalidStorageClass") == 0) {
        JOB_NOTE(worker->job, FINDING_DIFFERS, version->key,
                 "the destination has no storage class %s, so the bucket's default is used", class);
        class[0] = '\0';
        err = send_version(io, transfer);
    }
    for (unsigned reads = 1; err == ERR_CORRUPT && reads < READS_MAX; reads++)
        err = send_version(io, transfer);
    return err;
}

static enum err copy_marker(struct io *io, struct transfer *transfer)
{
    struct worker *worker = transfer->worker;
    AUTO_VALUE(bytes) headers = {.max = REMOTE_HEADERS_BYTES_MAX};
    origin_headers(worker->job->import, transfer->version, transfer->latest, &headers);
    return worker_call(io, worker, &worker->destination,
                       (struct remote_request){.method = "DELETE",
                                               .key = transfer->version->key,
                                               .headers = bytes_slice(&headers)});
}

enum err version_copy(struct io *io, struct worker *worker, const struct listed *version,
                      const struct listed *latest, struct listed *out_copy)
{
    AUTO_VALUE(transfer) transfer = {.worker = worker, .version = version, .latest = latest};
    TRY(version->is_marker ? copy_marker(io, &transfer) : copy_object(io, &transfer));
    const struct remote *remote = &worker->destination;
    struct slice etag = transfer.part_count > 0
                            ? slice_of_text(s3_reply_text(remote->reply.root, "ETag"))
                            : remote_header(remote, "ETag");
    *out_copy = (struct listed){.key = mem_format("%s", version->key),
                                .etag = slice_to_text(listed_unquote(etag)),
                                .modified_ms = version->modified_ms,
                                .bytes = version->bytes,
                                .is_marker = version->is_marker};
    out_copy->id =
        slice_to_text(listed_is_null(version) ? SLICE_LITERAL("null")
                                              : remote_header(remote, "x-amz-version-id"));
    if (transfer.properties.etag_is_opaque || version->etag[0] == '\0' ||
        strcasecmp(out_copy->etag, version->etag) == 0)
        return OK;
    JOB_NOTE(worker->job, FINDING_DIFFERS, version->key, "the ETag %s became %s", version->etag,
             out_copy->etag);
    return OK;
}

enum err version_compare(struct io *io, struct worker *worker, const struct listed *version,
                         const struct listed *copy)
{
    for (uint64_t offset = 0; offset < version->bytes; offset += REMOTE_PIECE_BYTES) {
        uint64_t bytes = piece_bytes(version->bytes - offset);
        TRY(read_range(io, worker, &worker->source, version, offset, bytes, &worker->piece));
        TRY(read_range(io, worker, &worker->destination, copy, offset, bytes, &worker->copy_piece));
        if (slice_equal(bytes_slice(&worker->piece), bytes_slice(&worker->copy_piece)))
            continue;
        worker->cause = worker->destination.cause;
        return remote_fail(&worker->destination, ERR_CORRUPT,
                           "the data of version %s differs from the source's; delete the key's "
                           "versions at the destination and import again",
                           copy->id);
    }
    return OK;
}
