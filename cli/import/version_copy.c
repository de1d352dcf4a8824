/* See version_copy.h. Data is judged (witness.h) before the destination has all of
 * it, and the request's signature covers it from there on, so damaged data is never committed. */
#include "version_copy.h"

#include "base/mem.h"
#include "base/text.h"
#include "drive_source.h"
#include "gateway/remote_upload.h"
#include "origin.h"
#include "properties.h"

#include <inttypes.h>

enum {
    PART_BYTES_DEFAULT = 256 << 20,
    INLINE_DIGEST_BYTES_MAX = 64 << 10,
    READS_MAX = 3, /* of data that a witness contradicts */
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
    bool read_failed;
    struct witness witness;
    enum verdict verdict;    /* of the latest complete read */
    struct etag former_etag; /* computed from that read */
};

static void transfer_deinit(struct transfer *transfer)
{
    properties_deinit(&transfer->properties);
    witness_deinit(&transfer->witness);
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
    AUTO_STRING condition = properties_condition(remote, version);
    return worker_call(io, worker, remote,
                       (struct remote_request){.method = "GET",
                                               .key = version->key,
                                               .query = query,
                                               .headers = slice_of_text(condition),
                                               .data = out,
                                               .range_offset = offset,
                                               .range_bytes = bytes,
                                               .version = version});
}

static uint64_t piece_bytes(uint64_t remaining)
{
    return remaining < REMOTE_PIECE_BYTES ? remaining : REMOTE_PIECE_BYTES;
}

static void begin_reading(struct transfer *transfer)
{
    witness_deinit(&transfer->witness);
    transfer->witness =
        (struct witness){.methods = transfer->worker->digests,
                         .etag = transfer->etag_is_digest ? transfer->version->etag : NULL,
                         .checksum = transfer->properties.checksum,
                         .part_count = transfer->part_count};
}

static void digest_on_lane(struct lane *lane, void *argument)
{
    (void)lane;
    struct transfer *transfer = argument;
    witness_update(&transfer->witness, bytes_slice(&transfer->worker->piece));
}

static enum err digest_piece(struct io *io, struct transfer *transfer)
{
    if (transfer->worker->piece.bytes > INLINE_DIGEST_BYTES_MAX)
        return lane_run(io, transfer->worker->lane, digest_on_lane, transfer);
    digest_on_lane(NULL, transfer);
    return OK;
}

static enum verdict verdict_of(struct transfer *transfer)
{
    struct drive_evidence evidence = drive_source_evidence(&transfer->worker->source);
    enum verdict verdict = witness_judge(&transfer->witness, &evidence);
    /* Services give all sorts of ETags to empty objects, and the size says everything. */
    return transfer->version->bytes == 0 ? VERDICT_CONFIRMED : verdict;
}

/* ERR_CORRUPT. An opaque ETag is excused only if a second read rules out damage in transit. */
static enum err enforce_verdict(struct transfer *transfer, bool is_repeated)
{
    struct worker *worker = transfer->worker;
    bool is_excused = worker->job->import->opaque_etags && is_repeated;
    worker->cause = worker->source.cause;
    if (transfer->verdict == VERDICT_WRONG)
        return remote_fail(&worker->source, ERR_CORRUPT,
                           "the data of version %s contradicts its checksum or its parity at the "
                           "source; restore it there from a backup",
                           transfer->version->id);
    if (transfer->verdict == VERDICT_WRONG_ETAG && !is_excused)
        return remote_fail(&worker->source, ERR_CORRUPT,
                           "the data of version %s does not match its ETag %s; check the object at "
                           "the source, and if its ETags are not digests, set "
                           "SHALE_IMPORT_OPAQUE_ETAGS=1",
                           transfer->version->id, transfer->version->etag);
    return OK;
}

/* After the last piece. ERR_CORRUPT: read again. */
static enum err judge(struct transfer *transfer)
{
    transfer->verdict = verdict_of(transfer);
    bool is_repeated = strcmp(transfer->former_etag.text, transfer->witness.found_etag.text) == 0;
    transfer->former_etag = transfer->witness.found_etag;
    return enforce_verdict(transfer, is_repeated);
}

static void count_verdict(const struct transfer *transfer)
{
    struct import_report *report = &transfer->worker->job->import->report;
    assert(transfer->verdict != VERDICT_WRONG); /* I290 */
    report->parity_only += transfer->verdict == VERDICT_PARITY_ONLY;
    report->unconfirmed += transfer->verdict >= VERDICT_UNCONFIRMED;
}

static enum err load_piece(struct io *io, struct transfer *transfer, uint64_t offset)
{
    struct worker *worker = transfer->worker;
    uint64_t bytes = piece_bytes(transfer->bytes - offset);
    if (!transfer->is_loaded || worker->piece.bytes != bytes)
        TRY(read_range(io, worker, &worker->source, transfer->version, transfer->start + offset,
                       bytes, &worker->piece));
    transfer->is_loaded = false;
    if (offset == 0)
        witness_begin_part(&transfer->witness);
    TRY(digest_piece(io, transfer));
    worker->job->import->report.sent_bytes += bytes;
    return offset + bytes == transfer->bytes && transfer->part_count == 0 ? judge(transfer) : OK;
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
         (suffix.data[0] != '-' ||
          text_parse_u64(slice_skip(suffix, 1), REMOTE_PARTS_MAX, &count) != OK)))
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
            (i + 1 < count && *size < REMOTE_PART_BYTES_MIN))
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
    uint64_t size = total / REMOTE_PARTS_MAX < PART_BYTES_DEFAULT ? PART_BYTES_DEFAULT
                                                                  : total / REMOTE_PARTS_MAX + 1;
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
        enum err err = read_part_sizes(io, transfer, count);
        if (err == ERR_UNSUPPORTED) {
            mem_free(TAKE(transfer->part_sizes));
            transfer->part_count = 0;
            is_digest = false;
            /* It can be a checksum of checksums without saying so. */
            transfer->properties.checksum.type = CHECKSUM_COMPOSITE;
        } else {
            TRY(err);
        }
    }
    if (transfer->part_count == 0 && transfer->version->bytes > S3_BODY_BYTES_MAX)
        divide_evenly(transfer);
    transfer->etag_is_digest = is_digest && !transfer->properties.etag_is_opaque;
    return OK;
}

/* --- writing --- */

static enum err send_request(struct io *io, void *context, struct remote_request request)
{
    struct transfer *transfer = context;
    request.key = transfer->version->key;
    return worker_call(io, transfer->worker, &transfer->worker->destination, request);
}

static void append_origin(const struct transfer *transfer, struct bytes *headers)
{
    origin_headers(transfer->worker->job->import, transfer->version, transfer->latest, headers);
}

static enum err send_range(struct io *io, struct transfer *transfer, struct remote_upload *upload,
                           struct slice headers)
{
    struct worker *worker = transfer->worker;
    struct remote_stream stream = {
        .bytes = transfer->bytes, .read = read_piece, .context = transfer};
    struct remote_request request = {.headers = headers};
    transfer->read_failed = false;
    if (transfer->bytes > REMOTE_PIECE_BYTES)
        request.stream = &stream;
    else
        TRY(read_piece(io, transfer, 0, &request.body));
    enum err err = remote_upload_put(io, upload, request);
    if (err != OK && !transfer->read_failed)
        worker->cause = worker->destination.cause;
    return err;
}

static enum err send_parts(struct io *io, struct transfer *transfer, struct remote_upload *upload)
{
    transfer->start = 0;
    for (uint32_t i = 0; i < transfer->part_count; i++) {
        transfer->bytes = transfer->part_sizes[i];
        TRY(send_range(io, transfer, upload, slice_of(NULL, 0)));
        transfer->start += transfer->bytes;
        witness_end_part(&transfer->witness);
    }
    TRY(judge(transfer));
    AUTO_VALUE(bytes) headers = {.max = REMOTE_HEADERS_BYTES_MAX};
    append_origin(transfer, &headers);
    transfer->worker->cause = upload->remote->cause;
    return remote_upload_complete(io, upload,
                                  (struct remote_request){.headers = bytes_slice(&headers)});
}

/* An upload that fails is aborted when the bucket is done. */
static enum err send_version(struct io *io, struct transfer *transfer)
{
    struct worker *worker = transfer->worker;
    AUTO_VALUE(bytes) headers = {.max = REMOTE_HEADERS_BYTES_MAX};
    append_origin(transfer, &headers);
    begin_reading(transfer);
    const struct checksum *checksum = &transfer->properties.checksum;
    if (transfer->part_count == 0 && checksum->algorithm != CHECKSUM_NONE &&
        checksum->type == CHECKSUM_FULL_OBJECT) {
        bytes_append_format(&headers, "%s: ", checksum_header(checksum->algorithm));
        checksum_append(&headers, checksum);
        bytes_append_text(&headers, "\r\n");
    }
    TRY(properties_to_headers(worker, &transfer->properties, &headers));
    AUTO_VALUE(remote_upload)
    upload = {.remote = &worker->destination, .send = send_request, .context = transfer};
    if (transfer->part_count == 0) {
        transfer->bytes = transfer->version->bytes;
        return send_range(io, transfer, &upload, bytes_slice(&headers));
    }
    worker->cause = upload.remote->cause;
    TRY(remote_upload_begin(io, &upload, bytes_slice(&headers)));
    return send_parts(io, transfer, &upload);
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
    AUTO_VALUE(bytes) headers = {.max = REMOTE_HEADERS_BYTES_MAX};
    append_origin(transfer, &headers);
    struct remote_request request = {.method = "DELETE", .headers = bytes_slice(&headers)};
    return send_request(io, transfer, request);
}

static void report_digests(const struct transfer *transfer, const struct listed *copy)
{
    const struct listed *version = transfer->version;
    struct bucket_job *job = transfer->worker->job;
    bool is_changed = !transfer->properties.etag_is_opaque && version->etag[0] != '\0' &&
                      strcasecmp(copy->etag, version->etag) != 0;
    if (is_changed)
        JOB_NOTE(job, FINDING_DIFFERS, version->key, "the ETag %s became %s; %s", version->etag,
                 copy->etag,
                 transfer->verdict <= VERDICT_OVERRULED ? "the data is confirmed"
                                                        : "no digest confirms the data");
    else if (transfer->verdict == VERDICT_OVERRULED && !transfer->properties.etag_is_opaque)
        JOB_NOTE(job, FINDING_DIFFERS, version->key,
                 "version %s matches its ETag, but not another digest that the source has of it",
                 version->id);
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
    if (!worker->job->import->verify) /* or else the comparison counts it */
        count_verdict(&transfer);
    report_digests(&transfer, out_copy);
    return OK;
}

/* --- comparing --- */

static enum err compare_part(struct io *io, struct transfer *transfer, const struct listed *copy,
                             uint64_t part_bytes)
{
    struct worker *worker = transfer->worker;
    witness_begin_part(&transfer->witness);
    for (uint64_t end = transfer->start + part_bytes; transfer->start < end;) {
        uint64_t offset = transfer->start, bytes = piece_bytes(end - offset);
        TRY(read_range(io, worker, &worker->source, transfer->version, offset, bytes,
                       &worker->piece));
        TRY(read_range(io, worker, &worker->destination, copy, offset, bytes, &worker->copy_piece));
        worker->cause = worker->destination.cause;
        if (!slice_equal(bytes_slice(&worker->piece), bytes_slice(&worker->copy_piece)))
            return remote_fail(
                &worker->destination, ERR_MISMATCH,
                "the data of version %s differs from the source's; delete the key's versions at "
                "the destination and import again",
                copy->id);
        TRY(digest_piece(io, transfer));
        transfer->start += bytes;
    }
    return OK;
}

enum err version_compare(struct io *io, struct worker *worker, const struct listed *version,
                         const struct listed *copy)
{
    AUTO_VALUE(transfer) transfer = {.worker = worker, .version = version};
    TRY(properties_read_head(io, worker, &worker->source, version, &transfer.properties));
    TRY(choose_layout(io, &transfer));
    begin_reading(&transfer);
    if (transfer.part_count == 0)
        TRY(compare_part(io, &transfer, copy, version->bytes));
    for (uint32_t i = 0; i < transfer.part_count; i++) {
        TRY(compare_part(io, &transfer, copy, transfer.part_sizes[i]));
        witness_end_part(&transfer.witness);
    }
    transfer.verdict = verdict_of(&transfer);
    TRY(enforce_verdict(&transfer, true));
    count_verdict(&transfer);
    return OK;
}
