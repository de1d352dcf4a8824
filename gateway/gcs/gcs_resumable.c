/* Resumable uploads. One is a multipart upload whose parts are written in order and never replaced
 * (multipart_put_next_part), so any gateway can continue it, and its parts are exactly the bytes
 * that it reports as stored. The session URL has a ticket with everything else.
 *
 * Every part but the last is a multiple of CHUNK_UNIT_BYTES. A request that finds any other size
 * therefore knows that the content is complete, and finishes what an earlier one has left. */
#include "base/encode.h"
#include "base/md5.h"
#include "base/mem.h"
#include "caller.h"
#include "completion.h"
#include "credentials.h"
#include "gcs_chunk.h"
#include "gcs_metadata.h"
#include "gcs_operations.h"
#include "gcs_resource.h"
#include "gcs_write.h"
#include "meta/expire.h"
#include "multipart.h"
#include "multipart_complete.h"
#include "quota_check.h"
#include "s3/chunked.h"
#include "ticket.h"
#include "upload_text.h"

#include <inttypes.h>

#define PURPOSE "gcs resumable upload"
#define SESSION_MS (UINT64_C(7) * 24 * 3600 * 1000)
enum {
    CHUNK_UNIT_BYTES = 256 << 10,
    PART_BYTES_MAX = 512 << 20, /* a longer request loses no more than this if it breaks off */
    URL_BYTES_MAX = S3_HEADER_LINE_BYTES_MAX + TICKET_BYTES_MAX + 256,
};
#define UPLOAD_BYTES_MAX ((uint64_t)PART_BYTES_MAX * META_PARTS_MAX)
static_assert(CHUNK_UNIT_BYTES % MD5_BLOCK_BYTES == 0);

/* The payload of the ticket. */
struct upload_session {
    struct slice bucket, key;
    uint64_t upload_id;
    uint64_t total; /* or GCS_UNKNOWN */
    struct write_conditions conditions;
    struct gcs_hashes hashes;
};

static void session_encode(const struct upload_session *session, struct bytes *out)
{
    encode_slice(out, session->bucket);
    encode_slice(out, session->key);
    encode_varint(out, session->upload_id);
    encode_varint(out, session->total);
    encode_u8(out, (uint8_t)session->conditions.kind);
    encode_varint(out, session->conditions.stamp);
    encode_varint(out, session->conditions.attributes_hash);
    encode_slice(out, slice_of_text(session->hashes.md5));
    encode_slice(out, slice_of_text(session->hashes.crc32c));
}

/* `out_session` is zero before, and borrows from `payload`. */
static enum s3_error session_redeem(struct io *io, struct gcs_call *call, struct bytes *payload,
                                    struct upload_session *out_session)
{
    TRY(ticket_redeem(io, call->context, PURPOSE, gcs_parameter(call, "upload_id"), payload));
    struct decoder in = decoder_of(bytes_slice(payload));
    out_session->bucket = decode_slice(&in);
    out_session->key = decode_slice(&in);
    out_session->upload_id = decode_varint(&in);
    out_session->total = decode_varint(&in);
    out_session->conditions.kind = (enum condition_rule)decode_u8(&in);
    out_session->conditions.stamp = decode_varint(&in);
    out_session->conditions.attributes_hash = decode_varint(&in);
    TRY(gcs_hashes_add(call, &out_session->hashes, true, decode_slice(&in)));
    TRY(gcs_hashes_add(call, &out_session->hashes, false, decode_slice(&in)));
    if (decode_finish(&in, "upload session") != OK ||
        !slice_equal(out_session->bucket, call->bucket))
        return S3_FAIL(S3_NO_SUCH_UPLOAD, "the session is of another bucket");
    return S3_OK;
}

/* The MD5 so far would have to be stored, and would identify the content (I65). */
static enum s3_error check_md5_is_known(struct gcs_call *call, const struct gcs_hashes *hashes,
                                        const struct encryption *encryption)
{
    if (hashes->md5[0] == '\0' || !encryption_hides_digests(encryption))
        return S3_OK;
    return GCS_INVALID(call, "cannot verify the MD5 of a resumable upload: the bucket encrypts "
                             "with a KMS key; send a CRC32C instead");
}

/* --- beginning --- */

static enum s3_error create(struct io *io, struct context *context, void *argument)
{
    const struct gcs_write *write = argument;
    struct gcs_call *call = write->call;
    const char *header = "x-upload-content-length";
    struct gcs_number total;
    AUTO_VALUE(object_draft) draft = {0};
    TRY(gcs_number_parse(call, header, gcs_header(call, header), &total));
    TRY(gcs_check_length(call, total.value, UPLOAD_BYTES_MAX));
    if (caller_is_known(context)) /* as ticket_issue does, but before there is an upload */
        TRY(credentials_require_privacy(context));
    TRY(gcs_preconditions_pin(io, context, &write->preconditions, true));
    TRY(gcs_write_draft(io, write, &draft));
    TRY(check_md5_is_known(call, &write->hashes, &draft.encryption));
    if (total.is_set)
        TRY(quota_check(io, context, write->key, 0, 0, total.value));
    struct upload_session session = {.bucket = write->bucket,
                                     .key = write->key,
                                     .total = total.is_set ? total.value : GCS_UNKNOWN,
                                     .conditions = context->inner->conditions,
                                     .hashes = write->hashes};
    TRY(multipart_create(io, context, &draft, &session.upload_id));
    /* A client may pause for as long as the URL lasts. */
    uint64_t expires_ms = io_wall_ms(io) + SESSION_MS;
    enum err err =
        meta_upload_renew(io, context->gateway->options.meta, context->bucket.id,
                          s3_request_key(context->request), session.upload_id, expires_ms);
    TRY(s3_error_from(err, "upload renewal"));
    AUTO_VALUE(bytes) payload = {.max = TICKET_PAYLOAD_BYTES_MAX};
    AUTO_VALUE(bytes) url = {.max = URL_BYTES_MAX};
    session_encode(&session, &payload);
    assert(!payload.overflow);
    gcs_append_origin(call, &url);
    bytes_append_format(&url, "/upload/storage/v1/b/%s/o?uploadType=resumable&%supload_id=",
                        context->bucket.name, call->is_xml ? GCS_XML_SESSION "&" : "");
    TRY(ticket_issue(io, context, PURPOSE, bytes_slice(&payload), expires_ms, &url));
    exchange_header(context->exchange, "Location", bytes_slice(&url));
    return S3_OK;
}

enum s3_error gcs_write_begin_resumable(struct io *io, struct gcs_write *write, unsigned status)
{
    struct inner_request request = gcs_write_request(write, S3_OP_CREATE_MULTIPART_UPLOAD);
    TRY(inner_request_run(io, write->call->context, &request, create, write));
    return context_respond_empty(io, write->call->context, status);
}

/* --- one request of a session --- */

struct resumption {
    struct gcs_call *call;
    struct bytes payload;
    struct upload_session session;
    struct upload *upload;
    struct encryption encryption;
    uint32_t part_count;
    uint64_t stored_bytes;
    struct object_etag last_etag; /* of the last part */
    uint64_t part_rest;           /* of the body, for the part that is being written */
    bool part_ends_body;
    uint64_t surplus_bytes; /* of the body after that part, which are not stored */
};

static void resumption_deinit(struct resumption *resumption)
{
    bytes_deinit(&resumption->payload);
    upload_free(resumption->upload);
    encryption_deinit(&resumption->encryption);
}

static enum s3_error run(struct io *io, struct resumption *resumption, enum s3_operation operation,
                         struct body_source body, inner_request_fn *work)
{
    const struct upload_session *session = &resumption->session;
    struct upload_text id = upload_text_of(session->upload_id);
    bool is_part = operation == S3_OP_UPLOAD_PART;
    bool completes = operation == S3_OP_COMPLETE_MULTIPART_UPLOAD;
    AUTO_STRING number = mem_format("%u", resumption->part_count + 1);
    struct s3_pair query[] = {{SLICE_LITERAL("uploadId"), .value = slice_of_text(id.text)},
                              {SLICE_LITERAL("partNumber"), .value = slice_of_text(number)}};
    struct inner_request request = {
        .method = is_part     ? "PUT"
                  : completes ? "POST"
                              : "DELETE",
        .operation = operation,
        .bucket = session->bucket,
        .key = session->key,
        .query = query,
        .query_count = is_part ? 2 : 1,
        .body = body,
        .conditions = completes ? session->conditions : (struct write_conditions){0},
        .allows_small_parts = true,
    };
    return inner_request_run(io, resumption->call->context, &request, work, resumption);
}

static enum s3_error list_parts(struct io *io, struct context *context,
                                struct resumption *resumption, struct part_page **out_parts)
{
    const struct upload_session *session = &resumption->session;
    AUTO(part_page) parts = NULL;
    enum err err = meta_part_list(io, context->gateway->options.meta, context->bucket.id,
                                  session->key, session->upload_id, 0, META_PARTS_MAX, &parts);
    TRY(err == ERR_NOT_FOUND ? multipart_missing(context) : s3_error_from(err, "part list"));
    resumption->part_count = parts->count;
    resumption->stored_bytes = 0;
    for (uint32_t i = 0; i < parts->count; i++) {
        if (parts->parts[i].number != i + 1)
            return S3_FAIL(S3_NO_SUCH_UPLOAD, "the upload was changed through S3");
        resumption->stored_bytes += parts->parts[i].bytes;
        resumption->last_etag = parts->parts[i].etag;
    }
    *out_parts = TAKE(parts);
    return S3_OK;
}

static bool has_last_part(const struct resumption *resumption)
{
    return resumption->stored_bytes % CHUNK_UNIT_BYTES != 0;
}

/* --- storing --- */

static enum s3_error read_part(struct io *io, void *state, uint8_t *dst, size_t bytes,
                               size_t *out_bytes)
{
    struct resumption *resumption = state;
    struct body_source *body = &resumption->call->body;
    uint64_t rest = resumption->part_rest;
    *out_bytes = 0;
    if (rest == 0 && !resumption->part_ends_body)
        return S3_OK;
    /* At the end this reads on, so that a body that is too long or corrupt fails the write. */
    if (rest == 0) {
        TRY(body_source_skip(io, body, resumption->surplus_bytes));
        resumption->surplus_bytes = 0;
    }
    TRY(body->read(io, body->state, dst, rest > 0 && rest < bytes ? (size_t)rest : bytes,
                   out_bytes));
    resumption->part_rest -= *out_bytes < rest ? *out_bytes : rest;
    return S3_OK;
}

static enum s3_error put_part(struct io *io, struct context *context, void *argument)
{
    struct resumption *resumption = argument;
    struct object_stored part;
    enum s3_error error = multipart_put_next_part(
        io, context, resumption->upload, &resumption->encryption, resumption->part_count + 1,
        resumption->stored_bytes, &resumption->last_etag, &part);
    if (error == S3_PRECONDITION_FAILED) /* clients ask for the status after a 503, or repeat */
        return S3_FAIL_SAY(&context->failure, S3_SLOW_DOWN,
                           "Another request has continued this upload meanwhile.");
    TRY(error);
    resumption->part_count++;
    resumption->stored_bytes += part.bytes;
    resumption->last_etag = part.etag;
    return S3_OK;
}

/* The next `bytes` of the body, or with GCS_UNKNOWN all of it. */
static enum s3_error store(struct io *io, struct resumption *resumption, uint64_t bytes)
{
    for (;;) {
        if (resumption->part_count == META_PARTS_MAX)
            return S3_FAIL_SAY(&resumption->call->context->failure, S3_ENTITY_TOO_LARGE,
                               "A resumable upload can have at most %d chunks; use larger ones.",
                               META_PARTS_MAX);
        uint64_t part_bytes = bytes < PART_BYTES_MAX ? bytes : PART_BYTES_MAX;
        resumption->part_rest = part_bytes;
        resumption->part_ends_body = part_bytes == bytes;
        struct body_source body = {read_part, resumption,
                                   bytes == GCS_UNKNOWN ? UINT64_MAX : part_bytes};
        TRY(run(io, resumption, S3_OP_UPLOAD_PART, body, put_part));
        if (part_bytes == bytes || resumption->part_rest > 0)
            return S3_OK;
        if (bytes != GCS_UNKNOWN)
            bytes -= part_bytes;
    }
}

/* Store those bytes of the chunk that are new. An open range sets session.total. */
static enum s3_error receive(struct io *io, struct resumption *resumption, struct gcs_chunk chunk)
{
    struct gcs_call *call = resumption->call;
    uint64_t stored = resumption->stored_bytes;
    uint64_t end = chunk.bytes == GCS_UNKNOWN ? GCS_UNKNOWN : chunk.offset + chunk.bytes;
    if (chunk.offset > stored)
        return GCS_INVALID(call,
                           "The chunk begins at %" PRIu64 ", but %" PRIu64 " bytes are stored.",
                           chunk.offset, stored);
    if (end <= stored || (end == GCS_UNKNOWN && has_last_part(resumption)))
        return S3_OK;
    if (has_last_part(resumption))
        return GCS_INVALID(call, "The upload has already ended at %" PRIu64 " bytes.", stored);
    /* As at Google; the response tells the client to send the rest again. */
    resumption->surplus_bytes = end == resumption->session.total ? 0 : end % CHUNK_UNIT_BYTES;
    end -= resumption->surplus_bytes;
    if (end == stored)
        return GCS_INVALID(call, "A chunk other than the last must have at least %d new bytes.",
                           CHUNK_UNIT_BYTES);
    TRY(body_source_skip(io, &call->body, stored - chunk.offset));
    TRY(store(io, resumption, end == GCS_UNKNOWN ? GCS_UNKNOWN : end - stored));
    if (end == GCS_UNKNOWN)
        resumption->session.total = resumption->stored_bytes;
    return S3_OK;
}

/* --- completing --- */

static enum s3_error build(struct context *context, const struct resumption *resumption,
                           const struct part_page *parts, struct completion *out_completion)
{
    AUTO_FREE struct body_part *named = mem_alloc_array(parts->count, sizeof *named);
    AUTO_FREE struct etag *etags = mem_alloc_array(parts->count, sizeof *etags);
    for (uint32_t i = 0; i < parts->count; i++) {
        etags[i] = etag_of_object(&parts->parts[i].etag);
        named[i] = (struct body_part){.part_number = i + 1, .etag = etag_slice(&etags[i])};
    }
    struct body_complete_multipart list = {parts->count, true, named};
    return completion_build(context, resumption->upload, &list, parts, true, out_completion);
}

static enum s3_error commit(struct io *io, struct context *context, struct resumption *resumption)
{
    const struct upload *upload = resumption->upload;
    const struct encryption *encryption = &resumption->encryption;
    uint64_t bytes = resumption->stored_bytes;
    AUTO(part_page) parts = NULL;
    AUTO_VALUE(completion) completion = {0};
    TRY(list_parts(io, context, resumption, &parts));
    if (resumption->stored_bytes != bytes)
        return GCS_INVALID(resumption->call, "Another request has continued this upload.");
    encryption_unmask_parts(encryption, parts);
    TRY(build(context, resumption, parts, &completion));

    bool hides_digests = encryption_hides_digests(encryption);
    struct object_etag md5 = multipart_md5_of_sequence(bytes, &resumption->last_etag);
    struct object_checksum checksum = checksum_to_object(&completion.checksum);
    struct gcs_hashes found = gcs_hashes_of(&md5, &checksum, bytes, hides_digests);
    const struct gcs_hashes *wanted = &resumption->session.hashes;
    if ((wanted->md5[0] != '\0' && strcmp(wanted->md5, found.md5) != 0) ||
        (wanted->crc32c[0] != '\0' && strcmp(wanted->crc32c, found.crc32c) != 0))
        return S3_FAIL_SAY(&context->failure, S3_BAD_DIGEST,
                           "The content does not have the MD5 or CRC32C that was provided.");
    /* An object with such an ETag must fit a single put, as which it is copied between ranges. */
    if (!hides_digests && bytes <= S3_BODY_BYTES_MAX)
        completion.etag = md5;
    struct object_stored stored;
    TRY(gcs_written(multipart_commit(io, context, upload, encryption, &completion, &stored)));
    return gcs_resource_of_write(io, resumption->call, &stored, upload->attributes,
                                 upload->storage_class, encryption);
}

static enum s3_error complete(struct io *io, struct context *context, void *argument)
{
    enum s3_error error = commit(io, context, argument);
    if (error == S3_BAD_DIGEST || error == S3_PRECONDITION_FAILED) /* it can never succeed */
        (void)meta_upload_abort(io, context->gateway->options.meta, context->bucket.id,
                                s3_request_key(context->request),
                                ((const struct resumption *)argument)->session.upload_id);
    return error;
}

/* The upload is gone. If it has made the live version, the client has missed the response. */
static enum s3_error find_completed(struct io *io, struct resumption *resumption)
{
    struct context *context = resumption->call->context;
    AUTO(object) object = NULL;
    enum err err = meta_object_find(io, context->gateway->options.meta, context->bucket.id,
                                    resumption->session.key, false, &object);
    if (err == ERR_NOT_FOUND || (err == OK && object->upload_id != resumption->session.upload_id))
        return S3_FAIL_SAY(&context->failure, S3_NO_SUCH_UPLOAD,
                           "The upload was cancelled or has failed, or its object is gone.");
    TRY(s3_error_from(err, "object lookup"));
    AUTO_VALUE(encryption) encryption = {0};
    TRY(encryption_open_upload(io, context, &(struct upload){.encryption = object->encryption},
                               ENCRYPTION_NEED_CHECKSUMS, &encryption));
    struct object_checksum checksum =
        encryption_convert_checksum(&encryption, &object->etag, &object->checksum);
    struct gcs_hashes hashes = gcs_hashes_of(&object->etag, &checksum, object->bytes,
                                             encryption_hides_digests(&encryption));
    return gcs_resource_new(io, resumption->call, object, &hashes, &resumption->call->response);
}

/* --- the request --- */

/* Reconcile the lengths of the header, the body and the session, whose total it may set. */
static enum s3_error read_chunk(struct resumption *resumption, struct gcs_chunk *out_chunk)
{
    struct gcs_call *call = resumption->call;
    uint64_t *total = &resumption->session.total;
    struct gcs_chunk chunk;
    if (!gcs_chunk_parse(gcs_header(call, "content-range"), &chunk))
        return GCS_INVALID(call, "The Content-Range is malformed.");
    if (chunk.bytes == GCS_UNKNOWN && call->body.bytes != UINT64_MAX) {
        chunk.bytes = call->body.bytes;
        if (chunk.total == GCS_UNKNOWN)
            chunk.total = chunk.offset + chunk.bytes;
    }
    if (*total == GCS_UNKNOWN)
        *total = chunk.total;
    if (chunk.bytes == GCS_UNKNOWN && *total != GCS_UNKNOWN && chunk.offset <= *total)
        chunk.bytes = *total - chunk.offset;
    if ((chunk.total != GCS_UNKNOWN && chunk.total != *total) ||
        (call->body.bytes != UINT64_MAX && call->body.bytes != chunk.bytes) ||
        (chunk.offset != GCS_UNKNOWN && *total != GCS_UNKNOWN &&
         (chunk.offset > *total || chunk.bytes > *total - chunk.offset)))
        return GCS_INVALID(call, "The Content-Range does not match the length of the body or the "
                                 "length that the upload was begun with.");
    TRY(gcs_check_length(call, *total, UPLOAD_BYTES_MAX));
    TRY(gcs_check_length(call, chunk.bytes, UPLOAD_BYTES_MAX));
    *out_chunk = chunk;
    return S3_OK;
}

/* A client that repeats a large chunk reads the response only after it has sent all of it. This
 * decompresses nothing. */
static enum s3_error discard_rest(struct io *io, const struct gcs_call *call)
{
    struct body_source body = body_source_of_exchange(call->context->exchange);
    uint8_t piece[16 << 10];
    for (size_t got = 1; got > 0;)
        TRY(body.read(io, body.state, piece, sizeof piece, &got));
    return S3_OK;
}

static enum s3_error respond_incomplete(struct io *io, const struct resumption *resumption)
{
    struct context *context = resumption->call->context;
    if (resumption->stored_bytes > 0)
        exchange_header_format(context->exchange, "Range", "bytes=0-%" PRIu64,
                               resumption->stored_bytes - 1);
    /* For clients that would follow a 308 as a redirect. */
    bool overrides = gcs_list_has("yes", gcs_header(resumption->call, "x-guploader-no-308"));
    if (overrides)
        exchange_header_text(context->exchange, "X-HTTP-Status-Code-Override", "308");
    return context_respond_empty(io, context, overrides ? 200 : 308);
}

/* Google lets the last request add custom metadata. */
static enum s3_error check_metadata_is_repeated(struct gcs_call *call, const struct upload *upload)
{
    json_auto_t *stored = json_object();
    gcs_metadata_decode(upload->attributes, stored);
    json_auto_t *wanted = json_deep_copy(stored);
    gcs_metadata_add_headers(call, wanted);
    return json_equal(stored, wanted) ? S3_OK
                                      : gcs_refuse(call, "header", SLICE_LITERAL("x-goog-meta-*"));
}

static enum s3_error advance(struct io *io, struct resumption *resumption, struct gcs_chunk chunk)
{
    struct gcs_call *call = resumption->call;
    struct context *context = call->context;
    struct part_page *parts = NULL;
    TRY(multipart_find(io, context, &resumption->upload));
    TRY(list_parts(io, context, resumption, &parts));
    part_page_free(parts);
    TRY(encryption_open_upload(io, context, resumption->upload, ENCRYPTION_NEED_DATA,
                               &resumption->encryption));
    TRY(check_md5_is_known(call, &resumption->session.hashes, &resumption->encryption));
    TRY(check_metadata_is_repeated(call, resumption->upload));
    if (chunk.offset != GCS_UNKNOWN)
        TRY(receive(io, resumption, chunk));
    TRY(discard_rest(io, call));
    call->body = body_source_of_exchange(context->exchange); /* at its end, for an empty part */
    uint64_t total = resumption->session.total;
    uint64_t stored = resumption->stored_bytes;
    if (total != GCS_UNKNOWN && (stored > total || (stored < total && has_last_part(resumption))))
        return GCS_INVALID(call, "The upload cannot end at %" PRIu64 " bytes; it has %" PRIu64 ".",
                           total, stored);
    if (stored != total && !has_last_part(resumption))
        return respond_incomplete(io, resumption);
    if (resumption->part_count == 0) /* an empty object has an empty part */
        TRY(store(io, resumption, 0));
    return run(io, resumption, S3_OP_COMPLETE_MULTIPART_UPLOAD, (struct body_source){0}, complete);
}

enum s3_error gcs_resumable_continue(struct io *io, struct gcs_call *call)
{
    AUTO_VALUE(resumption) resumption = {.call = call, .payload.max = TICKET_PAYLOAD_BYTES_MAX};
    struct gcs_chunk chunk = {0};
    TRY(session_redeem(io, call, &resumption.payload, &resumption.session));
    TRY(gcs_hashes_add_headers(call, &resumption.session.hashes));
    TRY(read_chunk(&resumption, &chunk));
    /* Whoever may complete the upload may know its status. */
    TRY(run(io, &resumption, S3_OP_COMPLETE_MULTIPART_UPLOAD, (struct body_source){0}, NULL));
    enum s3_error error = advance(io, &resumption, chunk);
    if (error != S3_NO_SUCH_UPLOAD)
        return error;
    TRY(find_completed(io, &resumption));
    return discard_rest(io, call);
}

static enum s3_error abort_upload(struct io *io, struct context *context, void *argument)
{
    (void)argument;
    return multipart_abort(io, context);
}

enum s3_error gcs_resumable_cancel(struct io *io, struct gcs_call *call)
{
    AUTO_VALUE(resumption) resumption = {.call = call, .payload.max = TICKET_PAYLOAD_BYTES_MAX};
    TRY(session_redeem(io, call, &resumption.payload, &resumption.session));
    TRY(run(io, &resumption, S3_OP_ABORT_MULTIPART_UPLOAD, (struct body_source){0}, abort_upload));
    return context_respond_empty(io, call->context, 499); /* Google's status for success */
}
