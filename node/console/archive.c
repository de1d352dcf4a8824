/* api/archive: folders and objects as one ZIP file, streamed.
 *
 * A page without HTTPS can stream to disk only by navigating, so the request is a form and carries
 * its session in the body. Each listing and each object is an S3 request of that session. After an
 * error the response lacks the archive's directory and its last chunk, so the download fails. */
#include "base/crc.h"
#include "base/log.h"
#include "base/mem.h"
#include "gateway/s3_call.h"
#include "relay.h"
#include "s3/date.h"
#include "s3/name.h"
#include "s3/uri.h"
#include "zip_stream.h"

enum {
    ARCHIVES_MAX = 8, /* at once, on one host */
    DIRECTORY_BYTES_MAX = 32 << 20,
    DOCUMENT_BYTES_MAX = 1 << 20, /* a page of a listing, or an error */
    LIST_PAGE_KEYS = 200,
};

struct archive {
    const struct console_request *request;
    struct slice bucket;
    struct slice folder; /* names are relative to it */
    struct slice file_name;
    struct zip_stream zip;
    unsigned status; /* this and `cause`: of the first failure */
    char *cause;
};

/* One S3 request. An object goes to the client; anything else is collected in `document`. */
struct fetch {
    struct relay relay;
    struct archive *archive;
    struct slice key; /* empty for a listing */
    struct bytes document, name;
    struct zip_entry entry;
    enum err send_err;
};

static void archive_deinit(struct archive *archive)
{
    bytes_deinit(&archive->zip.directory);
    mem_free(archive->cause);
}

static void fetch_deinit(struct fetch *fetch)
{
    relay_deinit(&fetch->relay);
    bytes_deinit(&fetch->document);
    bytes_deinit(&fetch->name);
}

static enum err fail(struct archive *archive, unsigned status, struct slice subject,
                     const char *cause)
{
    assert(archive->cause == NULL);
    archive->status = status;
    archive->cause =
        mem_format("%.*s/%.*s: %s", SLICE_PRINT(archive->bucket), SLICE_PRINT(subject), cause);
    return ERR_INVALID;
}

/* The response begins with its first bytes, so that an earlier error can still be explained. */
static enum err send_bytes(struct io *io, const struct archive *archive, struct slice bytes)
{
    struct exchange *outer = archive->request->exchange;
    if (!outer->responded) {
        exchange_header_text(outer, "Content-Type", "application/zip");
        exchange_header_text(outer, "Cache-Control", "no-store");
        exchange_header_text(outer, "X-Accel-Buffering", "no"); /* nginx would spool it to disk */
        relay_add_disposition(outer, false, archive->file_name);
        TRY(exchange_begin(io, outer, 200, EXCHANGE_LENGTH_UNKNOWN));
    }
    for (; bytes.bytes > 0; bytes = slice_skip(bytes, EXCHANGE_SEND_BYTES_MAX))
        TRY(exchange_send(io, outer, slice_first(bytes, EXCHANGE_SEND_BYTES_MAX)));
    return OK;
}

/* --- the transport of the S3 requests --- */

static struct fetch *fetch_of(struct exchange *exchange)
{
    return CONTAINER_OF(exchange, struct fetch, relay.exchange);
}

static bool is_entry(const struct fetch *fetch)
{
    return fetch->key.bytes > 0 && fetch->relay.exchange.status == 200;
}

static enum err fetch_read(struct io *io, struct exchange *exchange, uint8_t *dst, size_t bytes,
                           size_t *out_bytes)
{
    (void)io, (void)exchange, (void)dst, (void)bytes;
    *out_bytes = 0;
    return OK;
}

static enum err fetch_send(struct io *io, struct exchange *exchange, struct slice bytes)
{
    struct fetch *fetch = fetch_of(exchange);
    if (!is_entry(fetch)) {
        bytes_append(&fetch->document, bytes);
    } else if (fetch->send_err == OK) {
        fetch->entry.crc32 = crc32_update(fetch->entry.crc32, bytes);
        fetch->send_err = send_bytes(io, fetch->archive, bytes);
    }
    return fetch->send_err;
}

static enum err fetch_respond(struct io *io, struct exchange *exchange, struct slice body,
                              bool streamed)
{
    (void)streamed; /* the body is then empty */
    struct fetch *fetch = fetch_of(exchange);
    if (is_entry(fetch)) {
        AUTO_VALUE(bytes) header = {.max = ZIP_RECORD_BYTES_MAX};
        zip_stream_name(&fetch->name, slice_skip(fetch->key, fetch->archive->folder.bytes),
                        exchange->content_bytes > 0);
        assert(!fetch->name.overflow);
        fetch->entry = (struct zip_entry){.name = bytes_slice(&fetch->name),
                                          .content_bytes = exchange->content_bytes};
        if (!s3_date_parse_http(relay_response_header(&fetch->relay, "Last-Modified"),
                                &fetch->entry.modified_ms))
            fetch->entry.modified_ms = io_wall_ms(io);
        zip_stream_begin(&fetch->entry, &header);
        fetch->send_err = send_bytes(io, fetch->archive, bytes_slice(&header));
    }
    return fetch_send(io, exchange, body);
}

static const struct exchange_transport TRANSPORT = {
    .read = fetch_read,
    .respond = fetch_respond,
    .send = fetch_send,
    .state = relay_state,
};

/* GET `target`, and succeed only if all of it has arrived. `subject` names it in an error. */
static enum err fetch_run(struct io *io, struct fetch *fetch, const struct bytes *target,
                          struct slice subject)
{
    struct archive *archive = fetch->archive;
    const struct exchange *inner = &fetch->relay.exchange;
    AUTO_VALUE(s3_failure) failure = {0};
    fetch->document.max = DOCUMENT_BYTES_MAX;
    fetch->name.max = ZIP_NAME_BYTES_MAX;
    assert(!target->overflow);
    relay_init_get(&fetch->relay, archive->request->exchange, bytes_slice(target), &TRANSPORT);
    relay_sign(io, archive->request, &fetch->relay);
    if (relay_serve(io, archive->request, &fetch->relay, &failure) != S3_OK)
        return fail(archive, 400, subject, "the request is not valid");
    if (fetch->send_err != OK)
        return fail(archive, 503, subject, "the client has stopped reading");
    if (inner->status != 200) {
        AUTO_VALUE(s3_reply) reply = s3_reply_parse(bytes_slice(&fetch->document));
        return fail(archive, inner->status >= 400 ? inner->status : 500, subject,
                    s3_reply_text(reply.root, "Message"));
    }
    if (inner->body_bytes_sent != inner->content_bytes || fetch->document.overflow)
        return fail(archive, 500, subject, "it could not be read to its end");
    return OK;
}

/* --- the archive --- */

static enum err add_object(struct io *io, struct archive *archive, struct slice key)
{
    AUTO_VALUE(bytes) target = {.max = S3_TARGET_BYTES_MAX};
    AUTO_VALUE(bytes) descriptor = {.max = ZIP_RECORD_BYTES_MAX};
    AUTO_VALUE(fetch) fetch = {.archive = archive, .key = key};
    relay_append_path(&target, archive->bucket, key);
    TRY(fetch_run(io, &fetch, &target, key));
    zip_stream_end(&archive->zip, &fetch.entry, &descriptor);
    if (archive->zip.directory.overflow)
        return fail(archive, 400, key, "the archive has too many objects");
    TRY(send_bytes(io, archive, bytes_slice(&descriptor)));
    return io_yield(io); /* the listener has one reactor */
}

/* One page. `token` is empty before the first and after the last. */
static enum err add_page(struct io *io, struct archive *archive, struct slice prefix,
                         struct bytes *token)
{
    AUTO_VALUE(bytes) target = {.max = 2 * (size_t)S3_TARGET_BYTES_MAX};
    AUTO_VALUE(fetch) fetch = {.archive = archive};
    relay_append_path(&target, archive->bucket, slice_of(NULL, 0));
    bytes_append_format(&target,
                        "?list-type=2&encoding-type=url&max-keys=%d&prefix=", LIST_PAGE_KEYS);
    s3_uri_encode(&target, prefix, false);
    bytes_append_text(&target, token->bytes > 0 ? "&continuation-token=" : "");
    s3_uri_encode(&target, bytes_slice(token), false);
    TRY(fetch_run(io, &fetch, &target, prefix));
    AUTO_VALUE(s3_reply) page = s3_reply_parse(bytes_slice(&fetch.document));
    if (!s3_reply_is(page.root, "ListBucketResult"))
        return fail(archive, 500, prefix, "the listing is malformed");
    for (const xmlNode *node = page.root->children; node != NULL; node = node->next) {
        if (!s3_reply_is(node, "Contents"))
            continue;
        AUTO_VALUE(bytes) key = {.max = S3_KEY_BYTES_MAX};
        if (s3_uri_decode(&key, slice_of_text(s3_reply_text(node, "Key")), false) != S3_OK)
            return fail(archive, 500, prefix, "the listing is malformed");
        TRY(add_object(io, archive, bytes_slice(&key)));
    }
    bytes_clear(token);
    bytes_append_text(token, s3_reply_text(page.root, "NextContinuationToken"));
    assert(!token->overflow);
    return OK;
}

static struct slice text_at(const json_t *list, size_t index)
{
    return slice_of_text(json_string_value(json_array_get(list, index)));
}

static enum err send_archive(struct io *io, struct archive *archive, const json_t *prefixes,
                             const json_t *keys)
{
    for (size_t i = 0; i < json_array_size(prefixes); i++) {
        AUTO_VALUE(bytes) token = {.max = S3_TARGET_BYTES_MAX / 2};
        do
            TRY(add_page(io, archive, text_at(prefixes, i), &token));
        while (token.bytes > 0);
    }
    for (size_t i = 0; i < json_array_size(keys); i++)
        TRY(add_object(io, archive, text_at(keys, i)));
    if (archive->zip.entry_count == 0)
        return fail(archive, 404, archive->folder, "the selection has no objects");
    zip_stream_finish(&archive->zip);
    if (archive->zip.directory.overflow)
        return fail(archive, 400, archive->folder, "the archive has too many objects");
    TRY(send_bytes(io, archive, bytes_slice(&archive->zip.directory)));
    return exchange_end(io, archive->request->exchange);
}

static bool are_in_folder(const json_t *list, struct slice folder, size_t bytes_min)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        struct slice text = text_at(list, i);
        if (text.data == NULL || text.bytes < bytes_min || text.bytes > S3_KEY_BYTES_MAX ||
            !slice_starts_with(text, folder))
            return false;
    }
    return json_is_array(list);
}

/* Otherwise it has responded. */
static bool may_begin(struct io *io, const struct archive *archive, const json_t *prefixes,
                      const json_t *keys)
{
    const struct console_request *request = archive->request;
    if (archive->bucket.bytes == 0 || archive->bucket.bytes > S3_BUCKET_NAME_BYTES_MAX ||
        archive->file_name.bytes > S3_KEY_BYTES_MAX)
        return console_refuse(io, request, 400,
                              "cannot create the archive: its name or the bucket is not valid");
    if (!are_in_folder(prefixes, archive->folder, 0) || !are_in_folder(keys, archive->folder, 1))
        return console_refuse(io, request, 400,
                              "cannot create the archive: prefixes and keys must be lists of "
                              "names in the folder");
    /* Without chunks, a response that breaks off would look complete. */
    if (!slice_equal_text(request->exchange->head.version, "HTTP/1.1") ||
        !exchange_allows_unknown_length(request->exchange))
        return console_refuse(io, request, 400,
                              "cannot create the archive over HTTP/1.0; make the proxy use "
                              "HTTP/1.1, in nginx with proxy_http_version 1.1");
    if (request->console->archive_count == ARCHIVES_MAX)
        return console_refuse(io, request, 503,
                              "cannot create the archive: this host is sending %d others; "
                              "retry later",
                              ARCHIVES_MAX);
    return true;
}

void console_send_archive(struct io *io, struct console_request *request)
{
    const char *token = NULL;
    const char *bucket = NULL;
    const char *folder = NULL;
    const char *name = NULL;
    json_t *prefixes = NULL;
    json_t *keys = NULL;
    if (!console_read_form(io, request) ||
        !console_unpack(io, request, request->body, "{s:s, s:s, s:s, s:s, s:o, s:o}", "token",
                        &token, "bucket", &bucket, "folder", &folder, "name", &name, "prefixes",
                        &prefixes, "keys", &keys))
        return;
    request->form_token = slice_of_text(token);
    AUTO_VALUE(archive)
    archive = {
        .request = request,
        .bucket = slice_of_text(bucket),
        .folder = slice_of_text(folder),
        .file_name = slice_of_text(name),
        .zip.directory.max = DIRECTORY_BYTES_MAX,
    };
    if (!session_authenticate(io, request) || !may_begin(io, &archive, prefixes, keys))
        return;
    request->console->archive_count++;
    enum err err = send_archive(io, &archive, prefixes, keys);
    request->console->archive_count--;
    if (err == OK)
        return;
    if (request->exchange->responded) {
        request->exchange->close = true;
        log_warn("console: broke off an archive; the request log has the cause status=%u",
                 archive.status);
    } else if (archive.cause != NULL) {
        (void)console_refuse(io, request, archive.status, "cannot create the archive: %s",
                             archive.cause); /* always false */
    } else {
        (void)console_refuse_unavailable(io, request); /* always false */
    }
}
