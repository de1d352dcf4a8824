/* Labels and requests; see s3_replica.h. */
#include "s3_replica.h"

#include "base/mem.h"
#include "base/text.h"
#include "runtime/sync.h"
#include "s3/date.h"

#include <inttypes.h>

/* --- labels --- */

struct replica_label replica_label_of(const struct replicated_version *version)
{
    return (struct replica_label){version->stamp, version->modified_ms, version->clocks.attributes};
}

void replica_label_append(struct bytes *out, struct replica_label label)
{
    bytes_append_format(out, "%016" PRIx64 "-%" PRIu64 "-%" PRIu64, label.stamp, label.modified_ms,
                        label.attributes_clock);
}

struct replica_label replica_label_parse(struct slice text)
{
    struct replica_label label = {0};
    uint8_t stamp[sizeof label.stamp];
    if (text_parse_hex(slice_take_field(&text, '-'), stamp, sizeof stamp) != OK ||
        text_parse_u64(slice_take_field(&text, '-'), UINT64_MAX, &label.modified_ms) != OK ||
        text_parse_u64(text, UINT64_MAX, &label.attributes_clock) != OK)
        return (struct replica_label){0};
    for (size_t i = 0; i < sizeof stamp; i++)
        label.stamp = label.stamp << 8 | stamp[i];
    return label;
}

struct replica_label replica_label_take(struct slice *cache_control)
{
    size_t start = cache_control->bytes;
    while (start > 0 && cache_control->data[start - 1] != ',')
        start--;
    struct slice last = slice_trim(slice_skip(*cache_control, start));
    if (!slice_starts_with(last, SLICE_LITERAL(REPLICA_LABEL_DIRECTIVE)))
        return (struct replica_label){0};
    struct replica_label label =
        replica_label_parse(slice_skip(last, strlen(REPLICA_LABEL_DIRECTIVE)));
    if (label.stamp != 0)
        *cache_control = slice_first(*cache_control, start > 0 ? start - 1 : 0);
    return label;
}

bool replica_is_of(const struct replica *replica, const struct replicated_version *version)
{
    return replica->label.stamp != 0 && replica->label.stamp == version->stamp &&
           replica->label.modified_ms == version->modified_ms;
}

bool replica_matches(const struct replica *replica, const struct replicated_version *version)
{
    return replica_is_of(replica, version) &&
           replica->label.attributes_clock == version->clocks.attributes;
}

bool replica_is_older(const struct replica *replica, uint64_t stamp)
{
    return replica->label.stamp != 0 && replica->label.stamp < stamp;
}

/* --- requests --- */

void remote_key_deinit(struct remote_key *key)
{
    remote_key_forget(key);
    mem_free(TAKE(key->key));
}

enum err remote_key_refuse(struct remote_key *key, struct explanation reason)
{
    key->failure = reason;
    key->is_refusal = true;
    key->suspicion = (struct explanation){0};
    return ERR_IO;
}

static void explain(struct remote_key *key, const struct remote_request *request)
{
    const struct remote *remote = key->remote;
    key->is_refusal = explanation_is_of_item(remote) || key->result == ERR_UNSUPPORTED;
    if (remote->status == 403 && strcmp(request->method, "HEAD") == 0) /* which has no code */
        key->failure = explanation_of("the target denies reading an object; allow the key "
                                      "s3:ListBucket, s3:GetObject and s3:GetObjectVersion there");
    else if (strcmp(remote->code, "AccessDenied") == 0)
        key->failure = explanation_of(
            "the target denies %s %s%.*s; check the key's policy there, and the version's lock",
            request->method, request->query != NULL ? "?" : "of an object",
            request->query != NULL ? (int)strcspn(request->query, "=") : 0,
            request->query != NULL ? request->query : "");
    else if (strcmp(remote->code, "InvalidStorageClass") == 0)
        key->failure = explanation_of("the target has no such storage class; repeat `shale admin "
                                      "replication add` with another --storage-class");
    else
        key->failure = explanation_of_remote(remote, key->target);
    /* The credentials or a proxy can cause these, but so can one object's key, headers or state. */
    bool is_ambiguous = remote->status == 500 || (key->result == ERR_INVALID &&
                                                  (remote->status == 400 || remote->status == 403));
    if (key->is_refusal || !is_ambiguous)
        key->suspicion = (struct explanation){0};
    else if (strcmp(remote->code, "SignatureDoesNotMatch") == 0)
        key->suspicion = explanation_of(
            "the target accepts the credentials, but not the signature for this object; check its "
            "key and headers for characters that the target or a proxy changes");
    else if (strcmp(request->method, "HEAD") == 0)
        key->suspicion = key->failure;
    else
        key->suspicion = explanation_of("%s", remote->cause);
}

void remote_key_attribute_failure(struct io *io, struct remote_key *key)
{
    struct explanation suspicion = key->suspicion;
    if (suspicion.text[0] == '\0')
        return;
    key->suspicion = (struct explanation){0};
    struct remote_request request = {
        .method = "GET", .bucket = key->target->bucket, .query = "versioning="};
    key->is_refusal = remote_call(io, key->remote, &request) == OK;
    key->failure = key->is_refusal ? suspicion : explanation_of_remote(key->remote, key->target);
}

enum err remote_key_call(struct io *io, struct remote_key *key, struct remote_request request)
{
    key->result = ERR_IO;
    if (key->until_ns != 0 && io_now_ns(io) > key->until_ns)
        return remote_key_refuse(key, explanation_of("reading its versions at the target takes too "
                                                     "long; expire noncurrent versions there"));
    request.bucket = key->target->bucket;
    if (request.key == NULL)
        request.key = key->key;
    else if (request.key[0] == '\0')
        request.key = NULL;
    key->result = remote_call(io, key->remote, &request);
    if (key->result == OK)
        return OK;
    explain(key, &request);
    return ERR_IO;
}

enum err remote_key_explain_upload(struct remote_key *key, enum err err)
{
    return err == ERR_LIMIT ? remote_key_refuse(key, explanation_of("%s", key->remote->cause))
                            : err;
}

struct abortion {
    struct remote *remote;
    struct remote_request request;
};

static void abort_upload(struct io *io, void *argument)
{
    struct abortion *abortion = argument;
    struct service *shared = abortion->remote->service;
    struct service own = *shared;
    own.timeout_ms = 2000; /* a shutdown waits for it */
    abortion->remote->service = &own;
    (void)remote_call(io, abortion->remote, &abortion->request); /* or it is left to lifecycle */
    abortion->remote->service = shared;
}

void remote_key_abort_upload(struct io *io, const struct remote_key *key, const char *query)
{
    struct abortion abortion = {
        key->remote,
        {.method = "DELETE", .bucket = key->target->bucket, .key = key->key, .query = query}};
    struct fiber_group group;
    fiber_group_init(&group);
    if (fiber_group_spawn(io, &group, abort_upload, &abortion) == OK)
        fiber_group_wait(io, &group);
}

char *remote_key_query(const char *subresource, const char *id)
{
    if (id == NULL)
        return subresource != NULL ? mem_format("%s=", subresource) : NULL;
    AUTO_STRING version = s3_call_parameter("versionId", id);
    return subresource != NULL ? mem_format("%s=&%s", subresource, version) : TAKE(version);
}

static struct object_lock lock_of_response(const struct remote *remote)
{
    struct slice mode = remote_header(remote, "x-amz-object-lock-mode");
    struct object_lock lock = {
        .hold = slice_equal_text(remote_header(remote, "x-amz-object-lock-legal-hold"), "ON")};
    if (mode.bytes > 0 &&
        s3_date_parse_extended(remote_header(remote, "x-amz-object-lock-retain-until-date"),
                               &lock.until_ms))
        lock.mode = slice_equal_text(mode, "COMPLIANCE") ? LOCK_COMPLIANCE : LOCK_GOVERNANCE;
    return lock;
}

enum err replica_read(struct io *io, struct remote_key *key, const char *id,
                      struct replica *out_replica)
{
    const struct remote *remote = key->remote;
    AUTO_STRING query = remote_key_query(NULL, id);
    enum err err =
        remote_key_call(io, key, (struct remote_request){.method = "HEAD", .query = query});
    /* A delete marker that is named by its id has the status 405. */
    bool is_absent = (key->result == ERR_NOT_FOUND && strcmp(remote->code, "NoSuchBucket") != 0) ||
                     (key->result == ERR_UNSUPPORTED && remote->status == 405);
    bool is_unreadable = key->result == ERR_INVALID && remote->status == 400 && key->is_refusal;
    TRY(is_absent || is_unreadable ? OK : err);
    if (id == NULL) {
        key->has_read_current = true;
        key->has_current =
            err == OK || slice_equal_text(remote_header(remote, "x-amz-delete-marker"), "true");
    }
    if (err != OK) {
        *out_replica = (struct replica){.kind = is_absent ? REPLICA_ABSENT : REPLICA_UNREADABLE};
        return OK;
    }
    struct replica_label label = replica_label_parse(remote_header(remote, REPLICA_LABEL_HEADER));
    struct slice cache_control = remote_header(remote, "Cache-Control");
    *out_replica =
        (struct replica){.kind = REPLICA_PRESENT,
                         .label = label.stamp != 0 ? label : replica_label_take(&cache_control),
                         .lock = lock_of_response(remote),
                         .has_tags = remote_header(remote, "x-amz-tagging-count").bytes > 0};
    return OK;
}

bool remote_key_is_aliased(const struct remote_key *key)
{
    return key->key[0] == '/' &&
           slice_starts_with(remote_header(key->remote, "Server"), SLICE_LITERAL("MinIO"));
}
