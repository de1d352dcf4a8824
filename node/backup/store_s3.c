/* A backup store in a bucket, addressed in path style. A small file is one PUT, and a larger one a
 * multipart upload; either way the object appears only when it is complete. */
#include "backup_store.h"

#include "base/mem.h"
#include "gateway/remote_upload.h"

#include <assert.h>
#include <openssl/crypto.h>

enum {
    PART_BYTES_MAX = 27 << 20, /* for files of about 260 GiB */
    GROWTH_MAX = 4,            /* of a file beyond its estimate */
    LIST_PAGES_MAX = 64,
    RETRIES_MAX = 2,
    TIMEOUT_MS = 60 * 1000,
};

struct s3_store {
    struct backup_store store;
    struct backup_destination destination;
    char *bucket, *key_prefix;
    struct lane *lane;
    const char *trust_cause;
    struct service service;
    struct remote remote; /* zeroed until the first request */
    /* The file being written. */
    char *name;
    size_t part_bytes;
    struct bytes part;
    struct remote_upload upload;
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

static void load_trust(struct lane *lane, void *argument)
{
    (void)lane;
    struct s3_store *self = argument;
    (void)http_trust_load_authorities(self->destination.ca_path, &self->service.trust,
                                      &self->trust_cause); /* the caller looks at the result */
}

static enum err open_remote(struct io *io, struct s3_store *self)
{
    if (self->remote.service != NULL)
        return OK;
    if (self->destination.ca_path[0] != '\0') {
        TRY(lane_run(io, self->lane, load_trust, self));
        if (self->service.trust == NULL)
            return backup_store_fail(&self->store, ERR_INVALID, "cannot use %s: %s",
                                     self->destination.ca_path, self->trust_cause);
    }
    self->remote = remote_of(&self->service, self->lane);
    self->remote.body.max = BACKUP_READ_BYTES_MAX;
    return OK;
}

/* After a response, ERR_NOT_FOUND if that is the `result`, or ERR_IO. Otherwise the transport's
 * error. */
static enum err explain(struct s3_store *self, const char *method, enum err result)
{
    const struct remote *remote = &self->remote;
    const char *address = self->service.address;
    enum err err = remote->transport_error;
    if (err != OK) /* ERR_NOT_FOUND is about the host here, not about a file */
        return backup_store_fail(&self->store, err == ERR_NOT_FOUND ? ERR_CLOSED : err,
                                 "cannot reach %s: %s", address,
                                 remote->channel->failure(remote->channel));
    AUTO_STRING misdirected =
        s3_reply_misdirection(&remote->reply, remote->status,
                              remote_header(remote, "x-amz-bucket-region"), self->service.region);
    if (misdirected != NULL)
        return backup_store_fail(&self->store, ERR_IO,
                                 "%s responded with status %u: %s; check SHALE_BACKUP_REGION",
                                 address, remote->status, misdirected);
    if (remote->code[0] == '\0')
        return backup_store_fail(&self->store, ERR_IO, "cannot use %s: %s", address, remote->cause);
    const char *message = strcmp(remote->code, "ExpiredToken") == 0
                              ? "the session token has expired; give new credentials"
                              : s3_reply_text(remote->reply.root, "Message");
    return backup_store_fail(&self->store, result == ERR_NOT_FOUND ? result : ERR_IO,
                             "%s responded to %s with status %u %s%s%s", address, method,
                             remote->status, remote->code, message[0] != '\0' ? ": " : "", message);
}

/* request.key is the name of a file. */
static enum err send_request(struct io *io, struct s3_store *self, struct remote_request request)
{
    struct remote *remote = &self->remote;
    TRY(open_remote(io, self));
    AUTO_STRING key =
        request.key != NULL ? mem_format("%s%s", self->key_prefix, request.key) : NULL;
    request.bucket = self->bucket;
    request.key = key;
    self->service.failures = 0; /* every request gets its retries */
    enum err err = remote_call(io, remote, &request);
    enum err explained = err != OK ? explain(self, request.method, err) : OK;
    return err == ERR_CANCELED || err == ERR_TIMEOUT ? err : explained;
}

/* --- writing --- */

static enum err send_for_upload(struct io *io, void *context, struct remote_request request)
{
    struct s3_store *self = context;
    request.key = self->name;
    request.with_md5 = strcmp(request.method, "PUT") == 0; /* Object Lock requires it */
    return send_request(io, self, request);
}

static enum err explain_upload(struct s3_store *self, enum err err)
{
    return err == ERR_LIMIT ? backup_store_fail(&self->store, err, "%s", self->remote.cause) : err;
}

static void end_file(struct s3_store *self)
{
    mem_free(TAKE(self->name));
    remote_upload_deinit(&self->upload);
    bytes_deinit(&self->part);
    self->part = (struct bytes){.max = PART_BYTES_MAX + REMOTE_PART_BYTES_MIN};
}

/* Cloudflare R2 requires parts of one size, so that is chosen in advance. */
size_t store_s3_part_bytes(uint64_t expected_bytes)
{
    uint64_t bytes = expected_bytes / (REMOTE_PARTS_MAX / GROWTH_MAX);
    return bytes < REMOTE_PART_BYTES_MIN ? REMOTE_PART_BYTES_MIN
           : bytes > PART_BYTES_MAX      ? PART_BYTES_MAX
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
    store->file_bytes_max = (uint64_t)REMOTE_PARTS_MAX * self->part_bytes;
    return OK;
}

static enum err put_buffered(struct io *io, struct s3_store *self, size_t bytes)
{
    struct remote_request request = {.body = slice_first(bytes_slice(&self->part), bytes)};
    TRY(remote_upload_put(io, &self->upload, request));
    bytes_consume(&self->part, bytes);
    return OK;
}

static enum err append(struct io *io, struct backup_store *store, struct slice data)
{
    struct s3_store *self = self_of(store);
    assert(data.bytes <= REMOTE_PART_BYTES_MIN);
    bytes_append(&self->part, data);
    if (self->part.bytes <= self->part_bytes)
        return OK;
    if (self->upload.query == NULL)
        TRY(explain_upload(self, remote_upload_begin(io, &self->upload, slice_of(NULL, 0))));
    return put_buffered(io, self, self->part_bytes);
}

static enum err commit(struct io *io, struct backup_store *store)
{
    struct s3_store *self = self_of(store);
    TRY(put_buffered(io, self, self->part.bytes));
    if (self->upload.query != NULL)
        TRY(explain_upload(self,
                           remote_upload_complete(io, &self->upload, (struct remote_request){0})));
    end_file(self);
    return OK;
}

static enum err delete_at(struct io *io, struct s3_store *self, const char *name, const char *query)
{
    struct remote_request request = {.method = "DELETE", .key = name, .query = query};
    enum err err = send_request(io, self, request);
    return err == ERR_NOT_FOUND ? OK : err;
}

static void abandon(struct io *io, struct backup_store *store)
{
    struct s3_store *self = self_of(store);
    struct backup_store before = *store; /* the cause of the first failure is the useful one */
    if (self->upload.query != NULL)
        (void)delete_at(io, self, self->name, self->upload.query); /* or the next sweep does */
    *store = before;
    end_file(self);
}

/* --- reading and removing --- */

static enum err read_piece(struct io *io, struct backup_store *store, const char *name,
                           uint64_t offset, struct bytes *out)
{
    struct remote *remote = &self_of(store)->remote;
    AUTO_VALUE(bytes) data = {.max = BACKUP_READ_BYTES_MAX};
    struct remote_request request = {.method = "GET",
                                     .key = name,
                                     .data = &data,
                                     .range_offset = offset,
                                     .range_bytes = data.max};
    enum err err = send_request(io, self_of(store), request);
    if (remote->status == 416) /* the range begins at the end */
        return OK;
    TRY(err);
    bytes_append(out, bytes_slice(&data));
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
        struct remote_request request = {.method = "GET", .query = query};
        TRY(send_request(io, self, request));
        const xmlNode *root = self->remote.reply.root;
        for (const xmlNode *node = root->children; node != NULL; node = node->next) {
            const char *name =
                s3_reply_is(node, "Contents") ? name_in(self, node, key_prefix) : NULL;
            if (name != NULL)
                bytes_append(out_names, slice_of(name, strlen(name) + 1));
        }
        if (strcmp(s3_reply_text(root, "IsTruncated"), "true") != 0)
            return OK;
        mem_free(token);
        token =
            s3_call_parameter("continuation-token", s3_reply_text(root, "NextContinuationToken"));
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
    struct remote_request request = {.method = "GET", .query = query};
    TRY(send_request(io, self, request));
    AUTO_VALUE(s3_reply) result = self->remote.reply; /* the next request would free it */
    self->remote.reply = (struct s3_reply){0};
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
    remote_deinit(&self->remote);
    http_trust_free(self->service.trust);
    mem_free(self->service.address);
    mem_free(self->bucket);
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
    struct store_s3_url url;
    bool valid = store_s3_parse_url(self->destination.location, &url);
    assert(valid);
    self->service = (struct service){.role = "destination",
                                     .address = slice_to_text(url.address),
                                     .transport = &HTTP_TRANSPORT,
                                     .https = url.https,
                                     .uses_proxy = !destination->is_direct,
                                     .access_key = self->destination.access_key,
                                     .secret_key = self->destination.secret_key,
                                     .session_token = self->destination.session_token,
                                     .is_region_fixed = true,
                                     .writable = true,
                                     .timeout_ms = TIMEOUT_MS,
                                     .retries = RETRIES_MAX,
                                     .fails_fast = true};
    static_assert(sizeof self->service.region == sizeof destination->region);
    memcpy(self->service.region, destination->region, sizeof destination->region);
    self->upload =
        (struct remote_upload){.remote = &self->remote, .send = send_for_upload, .context = self};
    self->bucket = slice_to_text(url.bucket);
    self->key_prefix =
        mem_format("%.*s%s", SLICE_PRINT(url.prefix), url.prefix.bytes > 0 ? "/" : "");
    return &self->store;
}
