/* See s3_probe.h. */
#include "s3_probe.h"

#include "base/hash.h"
#include "base/mem.h"
#include "s3/date.h"
#include "s3_continuity.h"

/* Whether the service will respond the same next time. */
static bool is_definite(const struct remote *remote)
{
    return remote->status == 501 || (remote->status != 0 && !s3_call_is_transient(remote->status));
}

static enum err fail(const struct remote *remote, const struct replication_target *target,
                     struct explanation *out_error)
{
    *out_error = explanation_of_remote(remote, target);
    return ERR_IO;
}

static enum err get_setting(struct io *io, struct remote *remote,
                            const struct replication_target *target, const char *query)
{
    return remote_call(
        io, remote,
        &(struct remote_request){.method = "GET", .bucket = target->bucket, .query = query});
}

enum err s3_probe_read_list(struct io *io, struct remote *remote, const char *bucket,
                            const char *query)
{
    size_t bytes_max = remote->body.max;
    remote->body.max = REMOTE_DOCUMENT_BYTES_MAX;
    enum err err = remote_call(
        io, remote, &(struct remote_request){.method = "GET", .bucket = bucket, .query = query});
    bytes_deinit(&remote->body);
    remote->body = (struct bytes){.max = bytes_max};
    if (err == OK)
        return OK;
    return is_definite(remote) ? ERR_UNSUPPORTED : ERR_IO;
}

/* Only ListBuckets shows when a bucket was created, and the key need not be allowed to call it. */
static enum err find_incarnation(struct io *io, struct remote *remote,
                                 const struct replication_target *target,
                                 struct heartbeat *heartbeat)
{
    AUTO_STRING query = s3_call_parameter("prefix", target->bucket); /* most services ignore it */
    enum err err = s3_probe_read_list(io, remote, NULL, query);
    if (err == ERR_IO)
        return err;
    const xmlNode *list = err == OK ? s3_reply_child(remote->reply.root, "Buckets") : NULL;
    heartbeat->peer.incarnation = UNDATED_INCARNATION;
    for (const xmlNode *node = list != NULL ? list->children : NULL; node != NULL;
         node = node->next) {
        if (!s3_reply_is(node, "Bucket") ||
            strcmp(s3_reply_text(node, "Name"), target->bucket) != 0)
            continue;
        struct slice date = slice_of_text(s3_reply_text(node, "CreationDate"));
        heartbeat->peer.incarnation = hash64_of(date) | 2;
        if (!s3_date_parse_extended(date, &heartbeat->created_ms))
            heartbeat->created_ms = 0;
    }
    return OK;
}

static enum err explain_versioning(const struct remote *remote,
                                   const struct replication_target *target, enum err err,
                                   struct explanation *out_error)
{
    if (strcmp(remote->code, "AccessDenied") == 0)
        *out_error = explanation_of(
            "the key lacks s3:GetBucketVersioning for the bucket %s; allow it at the target",
            target->bucket);
    else if (err == ERR_UNSUPPORTED)
        *out_error = explanation_of(
            "the service has no versioning, which replication needs; use another service");
    else if (is_definite(remote) && remote->code[0] == '\0')
        *out_error = explanation_of("the server at %.100s does not respond like an S3 service "
                                    "(status %u); check the address",
                                    target->address, remote->status);
    else
        return fail(remote, target, out_error);
    return ERR_IO;
}

enum err s3_probe(struct io *io, struct remote *remote, const struct replication_target *target,
                  struct slice storage_class, struct heartbeat *out_heartbeat,
                  struct explanation *out_error)
{
    (void)storage_class;
    AUTO_STRING url = replication_target_url(target);
    struct heartbeat heartbeat = {.peer.id = hash64_of(slice_of_text(url)) | 1,
                                  .may_write = true,
                                  .may_delete = true,
                                  .may_unlock = true,
                                  .may_enable_versioning = true,
                                  .has_class = true};
    enum err err = get_setting(io, remote, target, "versioning=");
    if (strcmp(remote->code, "NoSuchBucket") == 0) {
        *out_heartbeat = heartbeat;
        return OK;
    }
    if (err != OK)
        return explain_versioning(remote, target, err, out_error);
    heartbeat.has_versioning = strcmp(s3_reply_text(remote->reply.root, "Status"), "Enabled") == 0;
    if (find_incarnation(io, remote, target, &heartbeat) != OK)
        return fail(remote, target, out_error);
    *out_heartbeat = heartbeat;
    return OK;
}

enum err s3_probe_object_lock(struct io *io, struct remote *remote,
                              const struct replication_target *target, bool *out_has_lock,
                              struct explanation *out_error)
{
    if (get_setting(io, remote, target, "object-lock=") == ERR_IO)
        return fail(remote, target, out_error);
    *out_has_lock = strcmp(s3_reply_text(remote->reply.root, "ObjectLockEnabled"), "Enabled") == 0;
    return OK;
}
