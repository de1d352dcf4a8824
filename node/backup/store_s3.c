/* A backup store in a bucket, addressed in path style. A small file is one PUT, and a larger one a
 * multipart upload; either way the object appears only when it is complete. */
#include "backup_store.h"

#include "base/mem.h"
#include "base/text.h"
#include "gateway/http_client.h"
#include "gateway/s3_call.h"
#include "s3/uri.h"
#include "s3/xml.h"

#include <assert.h>
#include <inttypes.h>
#include <openssl/crypto.h>

enum {
    PARTS_MAX = 10000,
    PART_BYTES_MIN = 5 << 20,
    PART_BYTES_MAX = 27 << 20, /* for files of about 260 GiB */
    GROWTH_MAX = 4,            /* of a file beyond its estimate */
    TEXT_BYTES_MAX = 8192,
    DOCUMENT_BYTES_MAX = 4 << 20,
    LIST_PAGES_MAX = 64,
    RETRIES_MAX = 2,
};
#define REQUEST_NS (60 * IO_NS_PER_S)

struct s3_store {
    struct backup_store store;
    struct backup_destination destination;
    struct store_s3_url url;
    char *address, *key_prefix;
    struct lane *lane;
    struct http_trust *trust;
    const char *trust_cause;
    struct http_client *client;
    /* The file being written. */
    char *name, *upload_query;
    size_t part_bytes;
    struct bytes part, completion;
    struct xml_writer xml;
    uint32_t part_count;
};

static struct s3_store *self_of(struct backup_store *store)
{
    return CONTAINER_OF(store, struct s3_store, store);
}

bool store_s3_parse_url(const char *location, struct store_s3_url *out_url)
{
    struct slice rest = slice_of_text(location);
    struct store_s3_url url = {.https = slice_starts_with(rest, SLICE_LITERAL("https://"))};
    if ((!url.https && !slice_starts_with(rest, SLICE_LITERAL("http://"))) ||
        strpbrk(location, "?#") != NULL)
        return false;
    rest = slice_skip(rest, slice_find(rest, '/') + 2);
    url.address = slice_first(rest, slice_find(rest, '/'));
    rest = slice_skip(rest, url.address.bytes + 1);
    url.bucket = slice_first(rest, slice_find(rest, '/'));
    url.prefix = slice_skip(rest, url.bucket.bytes + 1);
    while (url.prefix.bytes > 0 && url.prefix.data[url.prefix.bytes - 1] == '/')
        url.prefix.bytes--;
    *out_url = url;
    return url.address.bytes > 0 && slice_find(url.address, '@') == url.address.bytes &&
           slice_find(url.address, ' ') == url.address.bytes && url.bucket.bytes > 0 &&
           !slice_starts_with(url.prefix, SLICE_LITERAL("/"));
}

/* --- requests --- */

struct request {
    const char *method;
    const char *name;  /* NULL: the bucket */
    const char *query; /* encoded, or NULL */
    const char *range; /* or NULL */
    struct slice body;
    char body_hash[S3_CALL_HASH_CHARS + 1];
    struct bytes headers; /* to be signed */
    struct bytes response;
    unsigned status;
};

static void request_deinit(struct request *request)
{
    bytes_deinit(&request->headers);
    bytes_deinit(&request->response);
}

static char *target_of(const struct s3_store *self, const struct request *request)
{
    AUTO_VALUE(bytes) target = {.max = TEXT_BYTES_MAX};
    bytes_append_byte(&target, '/');
    s3_uri_encode(&target, self->url.bucket, false);
    if (request->name != NULL) {
        AUTO_STRING key = mem_format("/%s%s", self->key_prefix, request->name);
        s3_uri_encode(&target, slice_of_text(key), true);
    }
    if (request->query != NULL)
        bytes_append_format(&target, "?%s", request->query);
    return slice_to_text(bytes_slice(&target));
}

static void prepare_request(struct lane *lane, void *argument)
{
    (void)lane;
    struct request *request = argument;
    s3_call_hash(request->body, request->body_hash);
    request->headers.max = TEXT_BYTES_MAX;
    if (strcmp(request->method, "PUT") == 0) /* a bucket with Object Lock requires it */
        s3_call_md5(request->body, &request->headers);
    if (request->range != NULL)
        bytes_append_format(&request->headers, "Range: %s\r\n", request->range);
}

static void sign(const struct s3_store *self, const struct request *request, const char *target,
                 uint64_t now_ms, struct bytes *out)
{
    struct s3_call call = {.method = request->method,
                           .host = self->url.address,
                           .target = target,
                           .headers = bytes_slice(&request->headers),
                           .session_token = self->destination.session_token,
                           .payload_hash = request->body_hash};
    struct s3_signer signer = {.access_key = slice_of_text(self->destination.access_key),
                               .secret = slice_of_text(self->destination.secret_key),
                               .region = slice_of_text(self->destination.region),
                               .now_ms = now_ms};
    s3_call_sign(&signer, &call, out, NULL);
}

static void load_trust(struct lane *lane, void *argument)
{
    (void)lane;
    struct s3_store *self = argument;
    (void)http_trust_load_authorities(self->destination.ca_path, &self->trust,
                                      &self->trust_cause); /* the caller looks at the result */
}

static enum err open_client(struct io *io, struct s3_store *self)
{
    if (self->client != NULL)
        return OK;
    if (self->destination.ca_path[0] != '\0') {
        TRY(lane_run(io, self->lane, load_trust, self));
        if (self->trust == NULL)
            return backup_store_fail(&self->store, ERR_INVALID, "cannot use %s: %s",
                                     self->destination.ca_path, self->trust_cause);
    }
    self->client =
        http_client_new(&(struct http_client_options){.address = self->address,
                                                      .https = self->url.https,
                                                      .trust = self->trust,
                                                      .uses_proxy = !self->destination.is_direct,
                                                      .lane = self->lane});
    return OK;
}

static enum err send_once(struct io *io, struct s3_store *self, struct request *request)
{
    AUTO_STRING target = target_of(self, request);
    AUTO_VALUE(bytes) headers = {.max = TEXT_BYTES_MAX};
    sign(self, request, target, io_wall_ms(io), &headers);
    bytes_clear(&request->response);
    struct http_call call = {.method = request->method,
                             .target = target,
                             .headers = bytes_slice(&headers),
                             .body = request->body,
                             .response_body = &request->response};
    struct http_result result = {0};
    uint64_t former_ns = io_deadline(io);
    uint64_t deadline_ns = io_now_ns(io) + REQUEST_NS;
    (void)io_set_deadline(io, former_ns != 0 && former_ns < deadline_ns ? former_ns : deadline_ns);
    enum err err = http_client_call(io, self->client, &call, &result);
    (void)io_set_deadline(io, former_ns);
    request->status = result.status;
    if (err != OK) /* ERR_NOT_FOUND is about the host here, not about a file */
        return backup_store_fail(&self->store, err == ERR_NOT_FOUND ? ERR_CLOSED : err,
                                 "cannot reach %s: %s", self->address,
                                 http_client_failure(self->client));
    return OK;
}

static enum err fail_response(struct s3_store *self, const struct request *request)
{
    AUTO_VALUE(s3_reply) error = s3_reply_parse(bytes_slice(&request->response));
    const char *code = s3_reply_text(error.root, "Code");
    AUTO_STRING misdirected = s3_reply_misdirection(
        &error, request->status, http_client_header(self->client, "x-amz-bucket-region"),
        self->destination.region);
    if (misdirected != NULL)
        return backup_store_fail(&self->store, ERR_IO,
                                 "%s responded with status %u: %s; check SHALE_BACKUP_REGION",
                                 self->address, request->status, misdirected);
    const char *message = strcmp(code, "ExpiredToken") == 0
                              ? "the session token has expired; give new credentials"
                              : s3_reply_text(error.root, "Message");
    return backup_store_fail(&self->store, request->status == 404 ? ERR_NOT_FOUND : ERR_IO,
                             "%s responded to %s with status %u %.64s%s%s", self->address,
                             request->method, request->status, code, message[0] != '\0' ? ": " : "",
                             message);
}

/* ERR_NOT_FOUND: status 404. ERR_IO: any other status of failure. */
static enum err send_request(struct io *io, struct s3_store *self, struct request *request)
{
    request->response.max = DOCUMENT_BYTES_MAX;
    static_assert((int)BACKUP_READ_BYTES_MAX <= (int)DOCUMENT_BYTES_MAX);
    TRY(open_client(io, self));
    TRY(lane_run(io, self->lane, prepare_request, request));
    enum err err = send_once(io, self, request);
    for (uint32_t retry = 0; retry < RETRIES_MAX; retry++) {
        if (err != ERR_CLOSED && !s3_call_is_transient(request->status))
            break;
        TRY(io_sleep_ms(io, s3_call_backoff_ms(retry)));
        err = send_once(io, self, request);
    }
    TRY(err);
    return request->status < 300 ? OK : fail_response(self, request);
}

/* CompleteMultipartUpload can report an error with status 200, so the root element decides. */
static enum err send_for_document(struct io *io, struct s3_store *self, struct request *request,
                                  const char *root, struct s3_reply *out_document)
{
    TRY(send_request(io, self, request));
    *out_document = s3_reply_parse(bytes_slice(&request->response));
    if (!s3_reply_is(out_document->root, root))
        return backup_store_fail(&self->store, ERR_IO, "%s did not respond with a %s %.64s",
                                 self->address, root, s3_reply_text(out_document->root, "Code"));
    return OK;
}

/* --- writing --- */

static void end_file(struct s3_store *self)
{
    mem_free(TAKE(self->name));
    mem_free(TAKE(self->upload_query));
    bytes_deinit(&self->part);
    bytes_deinit(&self->completion);
    self->part = (struct bytes){.max = PART_BYTES_MAX + PART_BYTES_MIN};
    self->completion = (struct bytes){.max = DOCUMENT_BYTES_MAX};
    self->part_count = 0;
}

/* Cloudflare R2 requires parts of one size, so that is chosen in advance. */
size_t store_s3_part_bytes(uint64_t expected_bytes)
{
    uint64_t bytes = expected_bytes / (PARTS_MAX / GROWTH_MAX);
    return bytes < PART_BYTES_MIN   ? PART_BYTES_MIN
           : bytes > PART_BYTES_MAX ? PART_BYTES_MAX
                                    : bytes;
}

static enum err begin(struct io *io, struct backup_store *store, const char *name)
{
    (void)io;
    struct s3_store *self = self_of(store);
    assert(self->name == NULL);
    end_file(self);
    self->name = mem_format("%s", name);
    self->part_bytes = store_s3_part_bytes(store->expected_bytes);
    store->file_bytes_max = (uint64_t)PARTS_MAX * self->part_bytes;
    return OK;
}

static enum err create_upload(struct io *io, struct s3_store *self)
{
    AUTO_VALUE(request) request = {.method = "POST", .name = self->name, .query = "uploads="};
    AUTO_VALUE(s3_reply) result = {0};
    TRY(send_for_document(io, self, &request, "InitiateMultipartUploadResult", &result));
    self->upload_query = s3_call_parameter("uploadId", s3_reply_text(result.root, "UploadId"));
    self->xml = xml_document(&self->completion, "CompleteMultipartUpload", true);
    return OK;
}

static enum err upload_part(struct io *io, struct s3_store *self, size_t bytes)
{
    if (self->upload_query == NULL)
        TRY(create_upload(io, self));
    assert(self->part_count < PARTS_MAX);
    AUTO_STRING query = mem_format("partNumber=%u&%s", ++self->part_count, self->upload_query);
    AUTO_VALUE(request)
    request = {.method = "PUT",
               .name = self->name,
               .query = query,
               .body = slice_first(bytes_slice(&self->part), bytes)};
    TRY(send_request(io, self, &request));
    xml_open(&self->xml, "Part");
    xml_element_u64(&self->xml, "PartNumber", self->part_count);
    xml_element(&self->xml, "ETag", http_client_header(self->client, "ETag"));
    xml_close(&self->xml);
    bytes_consume(&self->part, bytes);
    return OK;
}

static enum err append(struct io *io, struct backup_store *store, struct slice data)
{
    struct s3_store *self = self_of(store);
    assert(data.bytes <= PART_BYTES_MIN);
    bytes_append(&self->part, data);
    return self->part.bytes > self->part_bytes ? upload_part(io, self, self->part_bytes) : OK;
}

static enum err complete_upload(struct io *io, struct s3_store *self)
{
    TRY(upload_part(io, self, self->part.bytes));
    xml_finish(&self->xml);
    AUTO_VALUE(request)
    request = {.method = "POST",
               .name = self->name,
               .query = self->upload_query,
               .body = bytes_slice(&self->completion)};
    AUTO_VALUE(s3_reply) result = {0};
    return send_for_document(io, self, &request, "CompleteMultipartUploadResult", &result);
}

static enum err commit(struct io *io, struct backup_store *store)
{
    struct s3_store *self = self_of(store);
    AUTO_VALUE(request)
    whole = {.method = "PUT", .name = self->name, .body = bytes_slice(&self->part)};
    TRY(self->upload_query != NULL ? complete_upload(io, self) : send_request(io, self, &whole));
    end_file(self);
    return OK;
}

static enum err delete_at(struct io *io, struct s3_store *self, const char *name, const char *query)
{
    AUTO_VALUE(request) request = {.method = "DELETE", .name = name, .query = query};
    enum err err = send_request(io, self, &request);
    return err == ERR_NOT_FOUND ? OK : err;
}

static void abandon(struct io *io, struct backup_store *store)
{
    struct s3_store *self = self_of(store);
    struct backup_store before = *store; /* the cause of the first failure is the useful one */
    if (self->upload_query != NULL)
        (void)delete_at(io, self, self->name, self->upload_query); /* or the next sweep does */
    *store = before;
    end_file(self);
}

/* --- reading and removing --- */

static enum err read_piece(struct io *io, struct backup_store *store, const char *name,
                           uint64_t offset, struct bytes *out)
{
    AUTO_STRING range =
        mem_format("bytes=%" PRIu64 "-%" PRIu64, offset, offset + BACKUP_READ_BYTES_MAX - 1);
    AUTO_VALUE(request) request = {.method = "GET", .name = name, .range = range};
    enum err err = send_request(io, self_of(store), &request);
    if (request.status == 416) /* the range begins at the end */
        return OK;
    TRY(err);
    if (request.status != 206 && offset > 0)
        return backup_store_fail(store, ERR_IO, "the endpoint ignores the Range header");
    bytes_append(out, bytes_slice(&request.response));
    return OK;
}

/* The name of the file that `entry` lists; NULL if its key lacks the prefix. */
static const char *name_in(const struct s3_store *self, const xmlNode *entry, const char *prefix)
{
    const char *key = s3_reply_text(entry, "Key");
    return strncmp(key, prefix, strlen(prefix)) == 0 ? key + strlen(self->key_prefix) : NULL;
}

static enum err list(struct io *io, struct backup_store *store, const char *prefix,
                     struct bytes *out_names)
{
    struct s3_store *self = self_of(store);
    AUTO_STRING key_prefix = mem_format("%s%s", self->key_prefix, prefix);
    AUTO_STRING selection = s3_call_parameter("prefix", key_prefix);
    AUTO_STRING token = NULL;
    for (unsigned page = 0; page < LIST_PAGES_MAX; page++) {
        AUTO_STRING query = mem_format("%s%slist-type=2&%s", token != NULL ? token : "",
                                       token != NULL ? "&" : "", selection);
        AUTO_VALUE(request) request = {.method = "GET", .query = query};
        AUTO_VALUE(s3_reply) result = {0};
        TRY(send_for_document(io, self, &request, "ListBucketResult", &result));
        for (const xmlNode *node = result.root->children; node != NULL; node = node->next) {
            const char *name =
                s3_reply_is(node, "Contents") ? name_in(self, node, key_prefix) : NULL;
            if (name != NULL)
                bytes_append(out_names, slice_of(name, strlen(name) + 1));
        }
        if (strcmp(s3_reply_text(result.root, "IsTruncated"), "true") != 0)
            return OK;
        mem_free(token);
        token = s3_call_parameter("continuation-token",
                                  s3_reply_text(result.root, "NextContinuationToken"));
    }
    return backup_store_fail(store, ERR_LIMIT, "the destination has too many objects");
}

static enum err remove_object(struct io *io, struct backup_store *store, const char *name)
{
    return delete_at(io, self_of(store), name, NULL);
}

/* One page; the next sweep takes the rest. */
static enum err sweep(struct io *io, struct backup_store *store, const char *prefix)
{
    struct s3_store *self = self_of(store);
    AUTO_STRING key_prefix = mem_format("%s%s", self->key_prefix, prefix);
    AUTO_STRING selection = s3_call_parameter("prefix", key_prefix);
    AUTO_STRING query = mem_format("%s&uploads=", selection);
    AUTO_VALUE(request) request = {.method = "GET", .query = query};
    AUTO_VALUE(s3_reply) result = {0};
    TRY(send_for_document(io, self, &request, "ListMultipartUploadsResult", &result));
    for (const xmlNode *node = result.root->children; node != NULL; node = node->next) {
        const char *name = s3_reply_is(node, "Upload") ? name_in(self, node, key_prefix) : NULL;
        struct backup_entry entry;
        uint64_t offset = 0;
        if (name == NULL ||
            !(backup_entry_parse(name, &entry) || backup_continuation_parse(name, &entry, &offset)))
            continue;
        AUTO_STRING upload = s3_call_parameter("uploadId", s3_reply_text(node, "UploadId"));
        TRY(delete_at(io, self, name, upload));
    }
    return OK;
}

static void free_store(struct backup_store *store)
{
    struct s3_store *self = self_of(store);
    end_file(self);
    http_client_free(self->client);
    http_trust_free(self->trust);
    mem_free(self->address);
    mem_free(self->key_prefix);
    OPENSSL_cleanse(&self->destination, sizeof self->destination);
    mem_free(self);
}

struct backup_store *store_s3_new(const struct backup_destination *destination, struct lane *lane)
{
    static const struct backup_store_ops ops = {.begin = begin,
                                                .append = append,
                                                .commit = commit,
                                                .abandon = abandon,
                                                .read = read_piece,
                                                .list = list,
                                                .remove = remove_object,
                                                .sweep = sweep,
                                                .free = free_store};
    struct s3_store *self = mem_new(struct s3_store);
    self->store.ops = &ops;
    self->destination = *destination;
    self->lane = lane;
    bool valid = store_s3_parse_url(self->destination.location, &self->url);
    assert(valid);
    self->address = slice_to_text(self->url.address);
    self->key_prefix =
        mem_format("%.*s%s", SLICE_PRINT(self->url.prefix), self->url.prefix.bytes > 0 ? "/" : "");
    return &self->store;
}
