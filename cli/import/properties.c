/* See properties.h. */
#include "properties.h"

#include "base/array.h"
#include "base/mem.h"
#include "drive_source.h"
#include "equivalence.h"
#include "s3/date.h"
#include "s3/uri.h"
#include "s3/xml.h"

#include <ctype.h>

void properties_deinit(struct properties *properties)
{
    bytes_deinit(&properties->content);
    bytes_deinit(&properties->encryption);
    bytes_deinit(&properties->grants);
    bytes_deinit(&properties->tags);
    bytes_deinit(&properties->tagging);
}

char *properties_query(const struct worker *worker, const struct remote *remote,
                       const struct listed *version, const char *subresource)
{
    if (remote == &worker->source && !worker->job->versioned && drives_of(remote->service) == NULL)
        return subresource != NULL ? mem_format("%s=", subresource) : NULL;
    AUTO_STRING id = s3_call_parameter("versionId", version->id);
    return subresource != NULL ? mem_format("%s=&%s", subresource, id) : TAKE(id);
}

char *properties_condition(const struct remote *remote, const struct listed *version)
{
    /* MinIO lists the ETag of an encrypted "folder/" decrypted, but compares it undecrypted. */
    if (remote->service->is_minio && version->key[strlen(version->key) - 1] == '/')
        return mem_format("%s", "");
    return mem_format("if-match: \"%s\"\r\n", version->etag);
}

const char *properties_kms_key(const struct import *import, const char *source_key)
{
    if (import->kms_key != NULL)
        return import->kms_key;
    const char *name = source_key;
    for (const char *c = source_key; *c != '\0'; c++)
        name = *c == ':' || *c == '/' ? c + 1 : name;
    return name;
}

/* --- response headers --- */

static void append_header(struct bytes *out, const char *name, const char *value)
{
    bytes_append_format(out, "%s: ", name);
    for (const char *c = value; *c != '\0'; c++)
        bytes_append_byte(out, *c == '\r' || *c == '\n' ? ' ' : (uint8_t)*c);
    bytes_append_text(out, "\r\n");
}

/* Into a map with lower-case names. Repeated headers are joined (RFC 9110 §5.3). */
static void collect_header(void *context, const char *name, const char *value)
{
    AUTO_STRING lower = mem_format("%s", name);
    for (char *c = lower; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    const char *former = json_string_value(json_object_get(context, lower));
    /* Some releases of libcurl leave the line end in an empty value. */
    AUTO_STRING joined = mem_format("%s%s%.*s", former != NULL ? former : "",
                                    former != NULL ? "," : "", (int)strcspn(value, "\r\n"), value);
    (void)json_object_set_new_nocheck(context, lower, json_string_nocheck(joined));
}

static const char *header_text(const json_t *headers, const char *name)
{
    const char *text = json_string_value(json_object_get(headers, name));
    return text != NULL ? text : "";
}

static bool is_content_header(const char *name)
{
    static const char *const names[] = {"content-type",
                                        "cache-control",
                                        "content-disposition",
                                        "content-encoding",
                                        "content-language",
                                        "expires",
                                        "x-amz-website-redirect-location"};
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        if (strcmp(name, names[i]) == 0)
            return true;
    }
    return slice_starts_with(slice_of_text(name), SLICE_LITERAL("x-amz-meta-"));
}

/* CHECKSUM_NONE if the header is something else. */
static struct checksum read_checksum(const json_t *headers, const char *name)
{
    enum checksum_algorithm algorithm = checksum_by_header(slice_of_text(name));
    struct checksum checksum;
    if (algorithm == CHECKSUM_NONE ||
        !checksum_parse(algorithm, slice_of_text(header_text(headers, name)), &checksum))
        return (struct checksum){0};
    if (strcmp(header_text(headers, "x-amz-checksum-type"), "COMPOSITE") == 0)
        checksum.type = CHECKSUM_COMPOSITE;
    return checksum;
}

static void read_content(json_t *headers, struct properties *properties)
{
    for (void *at = json_object_iter(headers); at != NULL;
         at = json_object_iter_next(headers, at)) {
        const char *name = json_object_iter_key(at);
        const char *value = json_string_value(json_object_iter_value(at));
        if (is_content_header(name))
            append_header(&properties->content, name, value);
        else if (properties->checksum.algorithm == CHECKSUM_NONE)
            properties->checksum = read_checksum(headers, name);
    }
    const char *class = header_text(headers, "x-amz-storage-class");
    if (strcmp(class, "STANDARD") != 0)
        (void)snprintf(properties->storage_class, sizeof properties->storage_class, "%s", class);
}

/* A mode that the destination does not know is passed on and refused, never dropped. */
static void read_encryption(const struct import *import, const json_t *headers,
                            struct properties *properties)
{
    const char *mode = header_text(headers, "x-amz-server-side-encryption");
    const char *context = header_text(headers, "x-amz-server-side-encryption-context");
    const char *key = properties_kms_key(
        import, header_text(headers, "x-amz-server-side-encryption-aws-kms-key-id"));
    if (mode[0] == '\0')
        return;
    append_header(&properties->encryption, "x-amz-server-side-encryption", mode);
    properties->etag_is_opaque = strcmp(mode, "AES256") != 0;
    if (properties->etag_is_opaque && key[0] != '\0')
        append_header(&properties->encryption, "x-amz-server-side-encryption-aws-kms-key-id", key);
    if (properties->etag_is_opaque && context[0] != '\0')
        append_header(&properties->encryption, "x-amz-server-side-encryption-context", context);
}

static enum err take_retention(struct io *io, struct remote *remote, const char *mode,
                               const char *until, struct properties *properties)
{
    uint64_t until_ms = 0;
    if (mode[0] == '\0')
        return OK;
    properties->compliance = strcasecmp(mode, "COMPLIANCE") == 0;
    if (!s3_date_parse_extended(slice_of_text(until), &until_ms))
        return remote_fail(remote, ERR_INVALID, "the %s sent a malformed retention date",
                           remote->service->role);
    /* Shale reports whole seconds, and a retention must not get shorter. */
    until_ms = (until_ms + 999) / 1000 * 1000;
    properties->retain_until_ms = until_ms > io_wall_ms(io) ? until_ms : 0;
    return OK;
}

/* --- locks, tags and grants --- */

static enum err read_subresource(struct io *io, struct worker *worker, struct remote *remote,
                                 const struct listed *version, const char *subresource)
{
    AUTO_STRING query = properties_query(worker, remote, version, subresource);
    return worker_call(
        io, worker, remote,
        (struct remote_request){
            .method = "GET", .key = version->key, .query = query, .version = version});
}

/* Afterwards the reply is the document, or has no such elements if the version lacks it. */
static enum err read_optional(struct io *io, struct worker *worker, struct remote *remote,
                              const struct listed *version, const char *subresource)
{
    enum err err = read_subresource(io, worker, remote, version, subresource);
    bool is_unset = strcmp(remote->code, "NoSuchObjectLockConfiguration") == 0 ||
                    slice_starts_with(slice_of_text(remote->code), SLICE_LITERAL("NoSuchTagSet"));
    return is_unset ? OK : err;
}

/* A service omits the headers of a lock that the key may not read, so their absence proves nothing.
 * Its policy can differ for each version. */
static enum err complete_lock(struct io *io, struct worker *worker, const struct listed *version,
                              struct properties *properties)
{
    struct remote *remote = &worker->source;
    bool shows_retention = remote_header(remote, "x-amz-object-lock-mode").bytes > 0;
    bool shows_hold = remote_header(remote, "x-amz-object-lock-legal-hold").bytes > 0;
    if (!shows_retention) {
        TRY(read_optional(io, worker, remote, version, "retention"));
        TRY(take_retention(io, remote, s3_reply_text(remote->reply.root, "Mode"),
                           s3_reply_text(remote->reply.root, "RetainUntilDate"), properties));
    }
    if (!shows_hold) {
        TRY(read_optional(io, worker, remote, version, "legal-hold"));
        properties->hold = strcmp(s3_reply_text(remote->reply.root, "Status"), "ON") == 0;
    }
    return OK;
}

static void take_tags(const xmlNode *root, struct properties *properties)
{
    const xmlNode *set = s3_reply_child(root, "TagSet");
    struct xml_writer xml = xml_document(&properties->tagging, "Tagging", true);
    xml_open(&xml, "TagSet");
    for (const xmlNode *tag = set != NULL ? set->children : NULL; tag != NULL; tag = tag->next) {
        if (!s3_reply_is(tag, "Tag"))
            continue;
        if (properties->tags.bytes > 0)
            bytes_append_byte(&properties->tags, '&');
        s3_uri_encode(&properties->tags, slice_of_text(s3_reply_text(tag, "Key")), false);
        bytes_append_byte(&properties->tags, '=');
        s3_uri_encode(&properties->tags, slice_of_text(s3_reply_text(tag, "Value")), false);
        xml_open(&xml, "Tag");
        xml_element_text(&xml, "Key", s3_reply_text(tag, "Key"));
        xml_element_text(&xml, "Value", s3_reply_text(tag, "Value"));
        xml_close(&xml);
    }
    xml_finish(&xml);
}

/* The count of tags is omitted in the same way, except by MinIO. */
static enum err read_tags(struct io *io, struct worker *worker, struct remote *remote,
                          const struct listed *version, bool is_counted,
                          struct properties *properties)
{
    struct bucket_job *job = worker->job;
    bool may_hide = remote == &worker->source && !remote->service->is_minio && !job->lacks_tags;
    bool asks = is_counted || may_hide;
    enum err err = asks ? read_optional(io, worker, remote, version, "tagging") : OK;
    if (err != OK && (is_counted || err != ERR_UNSUPPORTED))
        return err;
    /* The status 405 can also mean that a delete marker has replaced this version. */
    job->lacks_tags |= err == ERR_UNSUPPORTED && remote->status != 405;
    take_tags(asks && err == OK ? remote->reply.root : NULL, properties);
    return OK;
}

static const struct permission {
    const char *name, *header;
} permissions[] = {
    {"FULL_CONTROL", "x-amz-grant-full-control"},
    {"READ", "x-amz-grant-read"},
    {"WRITE", "x-amz-grant-write"},
    {"READ_ACP", "x-amz-grant-read-acp"},
    {"WRITE_ACP", "x-amz-grant-write-acp"},
};
enum { PERMISSION_COUNT = COUNT_OF(permissions) };

static const char *const groups[] = {"http://acs.amazonaws.com/groups/global/AllUsers",
                                     "http://acs.amazonaws.com/groups/global/AuthenticatedUsers"};
enum { GROUP_COUNT = COUNT_OF(groups) };

/* Set the bit of the grant's group in granted[permission]. False if it names no such group. */
static bool add_group_grant(const xmlNode *grant, unsigned granted[PERMISSION_COUNT])
{
    const char *uri = s3_reply_text(s3_reply_child(grant, "Grantee"), "URI");
    for (unsigned p = 0; p < PERMISSION_COUNT; p++) {
        for (unsigned g = 0; g < GROUP_COUNT; g++) {
            if (strcmp(uri, groups[g]) == 0 &&
                strcmp(s3_reply_text(grant, "Permission"), permissions[p].name) == 0) {
                granted[p] |= 1U << g;
                return true;
            }
        }
    }
    return false;
}

static void append_grants(const unsigned granted[PERMISSION_COUNT], const char *owner,
                          struct bytes *out)
{
    for (unsigned p = 0; p < PERMISSION_COUNT; p++) {
        if (p > 0 && granted[p] == 0)
            continue;
        bytes_append_format(out, "%s: ", permissions[p].header);
        if (p == 0)
            bytes_append_format(out, "id=\"%s\"", owner);
        const char *separator = p == 0 ? ", " : "";
        for (unsigned g = 0; g < GROUP_COUNT; g++) {
            if ((granted[p] & 1U << g) == 0)
                continue;
            bytes_append_format(out, "%suri=\"%s\"", separator, groups[g]);
            separator = ", ";
        }
        bytes_append_text(out, "\r\n");
    }
}

void properties_grants(struct worker *worker, const struct remote *remote, const char *key,
                       struct bytes *out)
{
    struct bucket_job *job = worker->job;
    const xmlNode *list = s3_reply_child(remote->reply.root, "AccessControlList");
    const char *owner = s3_reply_text(s3_reply_child(remote->reply.root, "Owner"), "ID");
    unsigned granted[PERMISSION_COUNT] = {0};
    bool is_public = false, is_source = remote == &worker->source;
    bool reports = is_source && !job->adds_acls;
    for (const xmlNode *node = list != NULL ? list->children : NULL; node != NULL;
         node = node->next) {
        const xmlNode *grantee = s3_reply_child(node, "Grantee");
        const char *id = s3_reply_text(grantee, "ID");
        const char *uri = s3_reply_text(grantee, "URI");
        if (grantee == NULL || (uri[0] == '\0' && strcmp(id, owner) == 0))
            continue;
        if (add_group_grant(node, granted))
            is_public = true;
        else if (reports)
            JOB_NOTE(job, FINDING_DIFFERS, key,
                     "the ACL grants %s to %s%s, an identity of the source; use a policy instead",
                     s3_reply_text(node, "Permission"), id, uri);
    }
    if (!is_public)
        return;
    if (reports && job->takes_acls && job->lists_public_acls)
        JOB_NOTE(job, FINDING_PUBLIC, key, "the ACL grants access to everyone, or to every user");
    if (is_source && !job->takes_acls)
        JOB_NOTE(job, FINDING_DIFFERS, key,
                 "the ACL is public, but the destination bucket disables or blocks such ACLs");
    else if (is_source && job->lacks_deny)
        job->deferred_acls++;
    else if (job->takes_acls)
        append_grants(granted, job->import->owner, out);
}

static enum err read_acl(struct io *io, struct worker *worker, struct remote *remote,
                         const struct listed *version, struct bytes *out)
{
    if (!worker->job->has_acls)
        return OK;
    TRY(read_subresource(io, worker, remote, version, "acl"));
    properties_grants(worker, remote, version->key, out);
    return OK;
}

enum err properties_preview(struct io *io, struct worker *worker, const struct listed *version)
{
    AUTO_VALUE(bytes) grants = {.max = REMOTE_HEADERS_BYTES_MAX};
    if (!version->is_marker && drives_of(worker->source.service) != NULL)
        return read_subresource(io, worker, &worker->source, version, NULL);
    if (version->is_marker || !worker->job->lists_public_acls)
        return OK;
    return read_acl(io, worker, &worker->source, version, &grants);
}

/* --- reading --- */

static enum err read_head(struct io *io, struct worker *worker, struct remote *remote,
                          const struct listed *version, struct bytes *data)
{
    AUTO_STRING query = properties_query(worker, remote, version, NULL);
    AUTO_STRING condition = properties_condition(remote, version);
    AUTO_STRING headers = mem_format("%sx-amz-checksum-mode: ENABLED\r\n", condition);
    enum err err = worker_call(io, worker, remote,
                               (struct remote_request){.method = data != NULL ? "GET" : "HEAD",
                                                       .key = version->key,
                                                       .query = query,
                                                       .headers = slice_of_text(headers),
                                                       .data = data});
    if (remote_needs_customer_key(remote))
        return remote_fail(remote, ERR_LOCKED,
                           "it is encrypted with a customer's key (SSE-C); copy it with a client "
                           "that has the key");
    TRY(err);
    /* Unless it has an id, the version can be replaced by one with the same data. Services do not
     * all round the two times alike. */
    uint64_t ms = 0;
    if (listed_is_null(version) &&
        s3_date_parse_http(remote_header(remote, "Last-Modified"), &ms) &&
        ms > version->modified_ms + 1000)
        return remote_fail(remote, ERR_PRECONDITION, "the object changed while it was read");
    return OK;
}

static enum err read_headers(struct io *io, struct worker *worker, struct remote *remote,
                             const struct listed *version, struct bytes *data,
                             struct properties *properties)
{
    struct bytes empty = {.max = REMOTE_HEADERS_BYTES_MAX};
    *properties = (struct properties){
        .content = empty, .encryption = empty, .grants = empty, .tags = empty, .tagging = empty};
    worker->cause = remote->cause;
    TRY(read_head(io, worker, remote, version, data));
    json_auto_t *headers = json_object();
    remote_each_header(remote, collect_header, headers);
    read_content(headers, properties);
    read_encryption(worker->job->import, headers, properties);
    properties->hold = strcmp(header_text(headers, "x-amz-object-lock-legal-hold"), "ON") == 0;
    return take_retention(io, remote, header_text(headers, "x-amz-object-lock-mode"),
                          header_text(headers, "x-amz-object-lock-retain-until-date"), properties);
}

enum err properties_read_head(struct io *io, struct worker *worker, struct remote *remote,
                              const struct listed *version, struct properties *properties)
{
    return read_headers(io, worker, remote, version, NULL, properties);
}

enum err properties_read(struct io *io, struct worker *worker, struct remote *remote,
                         const struct listed *version, struct bytes *data,
                         struct properties *properties)
{
    TRY(read_headers(io, worker, remote, version, data, properties));
    /* Some releases of MinIO let a copy inherit a lock, even into a bucket that cannot have one. */
    if (remote == &worker->source && worker->job->is_unlocked &&
        (properties->hold || properties->retain_until_ms != 0)) {
        JOB_NOTE(worker->job, FINDING_DIFFERS, version->key,
                 "version %s loses its retention or legal hold, because its bucket has no object "
                 "lock; to protect it, copy it into one that has",
                 version->id);
        properties->hold = false;
        properties->retain_until_ms = 0;
    }
    if (remote_header(remote, "x-amz-missing-meta").bytes > 0)
        JOB_NOTE(worker->job, FINDING_DIFFERS, version->key,
                 "the source cannot send all user metadata");
    bool is_tagged = remote_header(remote, "x-amz-tagging-count").bytes > 0;
    if (remote == &worker->source && worker->job->has_locks && drives_of(remote->service) == NULL)
        TRY(complete_lock(io, worker, version, properties));
    TRY(read_tags(io, worker, remote, version, is_tagged, properties));
    TRY(read_acl(io, worker, remote, version, &properties->grants));
    if (properties->content.overflow || properties->encryption.overflow ||
        properties->tags.overflow || properties->tagging.overflow)
        return remote_fail(remote, ERR_INVALID, "the metadata or the tags are too large");
    return OK;
}

/* --- writing --- */

static const char *lock_mode(const struct properties *properties)
{
    return properties->compliance ? "COMPLIANCE" : "GOVERNANCE";
}

enum err properties_to_headers(struct worker *worker, const struct properties *properties,
                               struct bytes *headers)
{
    bytes_append(headers, bytes_slice(&properties->content));
    bytes_append(headers, bytes_slice(&properties->encryption));
    bytes_append(headers, bytes_slice(&properties->grants));
    if (properties->tags.bytes > 0)
        bytes_append_format(headers, "x-amz-tagging: %.*s\r\n",
                            SLICE_PRINT(bytes_slice(&properties->tags)));
    if (properties->storage_class[0] != '\0')
        append_header(headers, "x-amz-storage-class", properties->storage_class);
    if (properties->hold)
        append_header(headers, "x-amz-object-lock-legal-hold", "ON");
    if (properties->retain_until_ms != 0) {
        char until[S3_DATE_EXTENDED_CHARS + 1];
        s3_date_format_extended(properties->retain_until_ms, until);
        append_header(headers, "x-amz-object-lock-mode", lock_mode(properties));
        append_header(headers, "x-amz-object-lock-retain-until-date", until);
    }
    size_t count = 0;
    for (size_t i = 0; i < headers->bytes; i++)
        count += headers->data[i] == '\n';
    if (!headers->overflow && count <= REMOTE_HEADERS_MAX)
        return OK;
    worker->cause = worker->source.cause;
    return remote_fail(&worker->source, ERR_INVALID, "the metadata does not fit into one request");
}

static enum err put_subresource(struct io *io, struct worker *worker, const struct listed *copy,
                                const char *subresource, struct slice headers, struct slice body)
{
    if (worker->job->import->dry_run)
        return OK;
    AUTO_STRING query = properties_query(worker, &worker->destination, copy, subresource);
    return worker_call(io, worker, &worker->destination,
                       (struct remote_request){.method = "PUT",
                                               .key = copy->key,
                                               .query = query,
                                               .headers = headers,
                                               .body = body,
                                               .with_md5 = true});
}

/* A lock is never weakened: somebody may rely on the one at the destination. */
static enum err update_lock(struct io *io, struct worker *worker, const struct listed *copy,
                            const struct properties *wanted, const struct properties *found,
                            bool *changed)
{
    bool retains = found->retain_until_ms != 0;
    bool is_stronger = found->retain_until_ms > wanted->retain_until_ms ||
                       (retains && found->compliance && !wanted->compliance);
    if (is_stronger || (found->hold && !wanted->hold))
        JOB_NOTE(worker->job, FINDING_DIFFERS, copy->key,
                 "version %s has a stronger lock than at the source, which was left in place",
                 copy->id);
    if (wanted->hold && !found->hold) {
        *changed = true;
        TRY(put_subresource(io, worker, copy, "legal-hold", slice_of(NULL, 0),
                            SLICE_LITERAL("<LegalHold><Status>ON</Status></LegalHold>")));
    }
    if (is_stronger || (wanted->retain_until_ms == found->retain_until_ms &&
                        (!retains || wanted->compliance == found->compliance)))
        return OK;
    *changed = true;
    char until[S3_DATE_EXTENDED_CHARS + 1];
    s3_date_format_extended(wanted->retain_until_ms, until);
    AUTO_STRING retention =
        mem_format("<Retention><Mode>%s</Mode><RetainUntilDate>%s</RetainUntilDate></Retention>",
                   lock_mode(wanted), until);
    /* Even the change from GOVERNANCE to COMPLIANCE needs the bypass. */
    return put_subresource(io, worker, copy, "retention",
                           SLICE_LITERAL("x-amz-bypass-governance-retention: true\r\n"),
                           slice_of_text(retention));
}

static bool same_tags(const struct properties *a, const struct properties *b)
{
    AUTO_VALUE(s3_reply) left = s3_reply_parse(bytes_slice(&a->tagging));
    AUTO_VALUE(s3_reply) right = s3_reply_parse(bytes_slice(&b->tagging));
    return equivalent_xml(left.root, right.root);
}

static enum err put_acl(struct io *io, struct worker *worker, const struct listed *copy,
                        struct slice grants)
{
    return put_subresource(io, worker, copy, "acl",
                           grants.bytes > 0 ? grants : SLICE_LITERAL("x-amz-acl: private\r\n"),
                           slice_of(NULL, 0));
}

enum err properties_add_acl(struct io *io, struct worker *worker, const struct listed *version,
                            const struct listed *copy)
{
    AUTO_VALUE(bytes) grants = {.max = REMOTE_HEADERS_BYTES_MAX};
    TRY(read_acl(io, worker, &worker->source, version, &grants));
    if (grants.bytes == 0)
        return OK;
    /* A version without an id may have been replaced since the listing, on either side. */
    TRY(read_head(io, worker, &worker->source, version, NULL));
    TRY(read_head(io, worker, &worker->destination, copy, NULL));
    return put_acl(io, worker, copy, bytes_slice(&grants));
}

enum err properties_update(struct io *io, struct worker *worker, const struct listed *version,
                           const struct listed *copy)
{
    AUTO_VALUE(properties) wanted = {0};
    AUTO_VALUE(properties) found = {0};
    TRY(properties_read(io, worker, &worker->source, version, NULL, &wanted));
    TRY(properties_read(io, worker, &worker->destination, copy, NULL, &found));
    bool tags_differ = !same_tags(&wanted, &found);
    bool grants_differ = !slice_equal(bytes_slice(&wanted.grants), bytes_slice(&found.grants));
    bool changed = tags_differ || grants_differ;
    if (tags_differ)
        TRY(put_subresource(io, worker, copy, "tagging", slice_of(NULL, 0),
                            bytes_slice(&wanted.tagging)));
    if (grants_differ)
        TRY(put_acl(io, worker, copy, bytes_slice(&wanted.grants)));
    TRY(update_lock(io, worker, copy, &wanted, &found, &changed));
    if (wanted.storage_class[0] != '\0' && strcmp(wanted.storage_class, found.storage_class) != 0)
        JOB_NOTE(worker->job, FINDING_DIFFERS, copy->key,
                 "version %s does not have the storage class %s", copy->id, wanted.storage_class);
    worker->job->import->report.updated += changed;
    return OK;
}
