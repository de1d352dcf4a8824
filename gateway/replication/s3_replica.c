/* Labels and requests; see s3_replica.h. */
#include "s3_replica.h"

#include "base/mem.h"
#include "base/text.h"
#include "s3/date.h"

#include <inttypes.h>

/* --- labels --- */

struct replica_label replica_label_of(const struct replicated_version *version)
{
    return (struct replica_label){version->stamp, version->modified_ms, version->clocks.attributes};
}

void replica_label_append(struct bytes *headers, struct replica_label label)
{
    bytes_append_format(headers,
                        REPLICA_LABEL_HEADER ": %016" PRIx64 "-%" PRIu64 "-%" PRIu64 "\r\n",
                        label.stamp, label.modified_ms, label.attributes_clock);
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
    *out_replica =
        (struct replica){.kind = REPLICA_PRESENT,
                         .label = replica_label_parse(remote_header(remote, REPLICA_LABEL_HEADER)),
                         .lock = lock_of_response(remote),
                         .has_tags = remote_header(remote, "x-amz-tagging-count").bytes > 0};
    return OK;
}

bool remote_key_is_aliased(const struct remote_key *key)
{
    return key->key[0] == '/' &&
           slice_starts_with(remote_header(key->remote, "Server"), SLICE_LITERAL("MinIO"));
}
