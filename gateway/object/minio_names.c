/* See minio_names.h. */
#include "minio_names.h"

#include "attributes.h"
#include "base/mem.h"
#include "context_events.h"
#include "gateway/bucket_slashes.h"
#include "gateway/cluster_dialect.h"
#include "gateway/key_spelling.h"
#include "grants.h"
#include "imported.h"
#include "meta/unchanged.h"
#include "public_access.h"
#include "s3/import_origin.h"
#include "s3/minio_request.h"
#include "upload_text.h"

#include <inttypes.h>

#define ATTRIBUTE_EXACT_KEY "exact-key"

enum { VERSIONS_PER_PAGE = 100, VERSION_PAGES_MAX = 1000, MARK_ATTEMPTS_MAX = 4 };

/* Other protocols, imports and replicas name exactly what they mean. */
static bool names_exactly(const struct context *context)
{
    return context->inner != NULL || context->is_site ||
           (imported_is_requested(context) && imported_is_permitted(context)) ||
           s3_request_operation(context->request) == S3_OP_REPLICATE_OBJECT;
}

static enum s3_error replaces_minio(struct io *io, struct context *context, bool *out_replaces)
{
    struct meta_client *meta = context->gateway->options.meta;
    enum cluster_dialect dialect = DIALECT_UNSET;
    TRY(s3_error_from(cluster_dialect_find(io, meta, &dialect), "dialect"));
    *out_replaces = dialect_is_minio(dialect);
    return S3_OK;
}

/* --- keys --- */

static bool has_slash(struct slice key)
{
    return slice_starts_with(key, SLICE_LITERAL("/"));
}

/* The rule for `key`. Only a key with a leading slash costs a lookup. */
static enum s3_error find_slashes(struct io *io, struct context *context,
                                  const struct bucket *bucket, struct slice key,
                                  struct bucket_slashes *out_slashes)
{
    *out_slashes = (struct bucket_slashes){SLASHES_KEEP, SLASHES_BY_DEFAULT};
    if (!has_slash(key))
        return S3_OK;
    assert(bucket->id != 0);
    return s3_error_from(
        bucket_slashes_find(io, context->gateway->options.meta, bucket, out_slashes),
        "leading slashes");
}

/* OK if a version or delete marker has this key. ERR_NOT_FOUND. */
static enum err find_key(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                         struct slice key)
{
    AUTO(list_page) page = NULL;
    struct list_query query = {
        .bucket_id = bucket->id, .prefix = key, .snapshot = bucket->snapshot, .max = 1};
    TRY(bucket->snapshot != 0 ? meta_object_list(io, meta, &query, &page)
                              : meta_version_list(io, meta, &query, &page));
    return page->count > 0 && slice_equal(page->entries[0].key, key) ? OK : ERR_NOT_FOUND;
}

static bool continues_upload(const struct context *context)
{
    enum s3_operation operation = s3_request_operation(context->request);
    return operation == S3_OP_UPLOAD_PART || operation == S3_OP_UPLOAD_PART_COPY ||
           operation == S3_OP_COMPLETE_MULTIPART_UPLOAD;
}

enum s3_error minio_names_check_write(struct io *io, struct context *context, struct slice key)
{
    AUTO_VALUE(bytes) spelling = {0};
    struct bucket_slashes slashes;
    TRY(find_slashes(io, context, &context->bucket, key, &slashes));
    if (slashes.rule != SLASHES_STRIP || continues_upload(context))
        return S3_OK;
    /* A provisional rule has not considered keys that are kept apart. */
    if (slashes.source == SLASHES_PROVISIONAL && !names_exactly(context) &&
        s3_respell_key(slashes.rule, key, &spelling))
        return S3_OK;
    enum err err = find_key(io, context->gateway->options.meta, &context->bucket, key);
    if (err != ERR_NOT_FOUND)
        return s3_error_from(err, "key lookup");
    return S3_FAIL_SAY(&context->failure, S3_INVALID_ARGUMENT,
                       "cannot write this key: the bucket stores no keys that start with a slash; "
                       "use another key, or see `shale admin buckets slashes`");
}

/* The value of ATTRIBUTE_EXACT_KEY. One that a copy or a renamed object has inherited differs. */
static char *exact_key_mark(const struct object *object)
{
    return mem_format("%" PRIx64 "-%" PRIx64, hash64_of(object->key), object->modified_ms);
}

static bool needs_exact_key(const struct object *object)
{
    AUTO_STRING mark = exact_key_mark(object);
    return slice_equal_text(attributes_find(object->attributes, ATTRIBUTE_EXACT_KEY), mark);
}

/* Under a stored SLASHES_STRIP, a mark would make "/a" a key that cannot be written. */
static bool honours_marks(struct bucket_slashes slashes)
{
    return slashes.rule == SLASHES_MIXED || slashes.source == SLASHES_PROVISIONAL;
}

static bool is_other_attribute(struct slice name)
{
    return !slice_equal_text(name, ATTRIBUTE_EXACT_KEY);
}

static enum s3_error add_mark(const struct object *object, struct bytes *out_attributes)
{
    AUTO_STRING mark = exact_key_mark(object);
    TRY(attributes_filter(object->attributes, is_other_attribute, out_attributes));
    return attributes_add(out_attributes, ATTRIBUTE_EXACT_KEY, slice_of_text(mark));
}

enum s3_error minio_names_keep_apart(struct io *io, struct context *context, struct slice key)
{
    AUTO_VALUE(bytes) spelling = {0};
    struct bucket_slashes slashes;
    TRY(find_slashes(io, context, &context->bucket, key, &slashes));
    if (!s3_respell_key(slashes.rule, key, &spelling))
        return S3_OK;
    struct meta_client *meta = context->gateway->options.meta;
    /* A request that removes nothing must not change what the key means. */
    enum err err = names_exactly(context) ? find_key(io, meta, &context->bucket, key) : OK;
    if (err != OK)
        return s3_error_from(err == ERR_NOT_FOUND ? OK : err, "key lookup");
    unsigned attempts = 0;
    do { /* removals of "/a" and "//a" compete to mark "a" */
        AUTO_VALUE(bytes) attributes = {.max = META_ATTRIBUTES_BYTES_MAX};
        AUTO(object) twin = NULL;
        err = meta_object_find(io, meta, context->bucket.id, bytes_slice(&spelling), false, &twin);
        if (err == OK && !honours_marks(slashes))
            return S3_FAIL_SAY(&context->failure, S3_INVALID_BUCKET_STATE,
                               "cannot remove this key: it exists with and without the leading "
                               "slash; choose `keep` with `shale admin buckets slashes` first");
        if (err != OK || needs_exact_key(twin))
            break;
        struct write_conditions unchanged = unchanged_condition(twin);
        TRY(add_mark(twin, &attributes));
        err = meta_object_attributes_put(io, context_event_client(context), context->bucket.id,
                                         twin->key, &unchanged, bytes_slice(&attributes));
    } while (err == ERR_PRECONDITION && ++attempts < MARK_ATTEMPTS_MAX);
    if (err == ERR_NOT_FOUND || err == ERR_LOCKED) /* no deletion destroys a locked version */
        return S3_OK;
    return s3_error_from(err == ERR_PRECONDITION ? ERR_BUSY : err, "key without the slash");
}

/* I406. Keys that are stored with a leading slash stay reachable under every rule: a write in
 * flight, a failover or a recovery can bring one from the time of another rule. In a mixed bucket
 * new keys join them, because their application may list them by prefix. */
static enum err choose_spelling(struct io *io, struct meta_client *meta,
                                const struct bucket *bucket, struct bucket_slashes slashes,
                                const struct named_object *named, struct slice respelled,
                                bool *out_respells)
{
    const struct slice keys[] = {named->key, respelled};
    enum err err = ERR_NOT_FOUND;
    for (unsigned i = 0; i < 2 && named->upload_id != 0 && err == ERR_NOT_FOUND; i++) {
        AUTO(upload) upload = NULL;
        err = meta_upload_find(io, meta, bucket->id, keys[i], named->upload_id, &upload);
        *out_respells = i == 1;
    }
    if (err != ERR_NOT_FOUND)
        return err;
    err = find_key(io, meta, bucket, named->key);
    *out_respells = err == ERR_NOT_FOUND;
    if (*out_respells && slashes.rule == SLASHES_MIXED) {
        err = find_key(io, meta, bucket, respelled);
        *out_respells = err == OK;
    }
    AUTO(object) twin = NULL;
    if (*out_respells && honours_marks(slashes) && bucket->snapshot == 0 &&
        (err = meta_object_find(io, meta, bucket->id, respelled, false, &twin)) == OK)
        *out_respells = !needs_exact_key(twin);
    return err == ERR_NOT_FOUND ? OK : err;
}

static enum err resolve_key(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                            struct bucket_slashes slashes, bool has_minio_id,
                            struct named_object *named, struct bytes *spelling)
{
    bool respells = s3_respell_key(slashes.rule, named->key, spelling);
    if (respells && !has_minio_id) /* no version of MinIO has a leading slash */
        TRY(choose_spelling(io, meta, bucket, slashes, named, bytes_slice(spelling), &respells));
    if (respells)
        named->key = bytes_slice(spelling);
    else
        bytes_clear(spelling);
    return OK;
}

enum err key_spelling_find(struct io *io, struct meta_client *meta, struct slice bucket_name,
                           struct slice key, struct bytes *spelling)
{
    struct bucket bucket;
    struct bucket_slashes slashes;
    if (!has_slash(key))
        return OK;
    TRY(meta_bucket_find(io, meta, bucket_name, &bucket));
    TRY(bucket_slashes_find(io, meta, &bucket, &slashes));
    return resolve_key(io, meta, &bucket, slashes, false, &(struct named_object){.key = key},
                       spelling);
}

/* --- version ids --- */

/* An import writes only on top of its own versions, so they are the oldest of their key. */
static enum err search_page(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                            const struct list_page *page, struct named_object *named)
{
    for (uint32_t i = page->count; i-- > 0;) {
        const struct list_entry *entry = &page->entries[i];
        if (!entry->has_id || !slice_equal(entry->key, named->key))
            continue;
        AUTO(object) object = NULL;
        struct version_ref ref = {VERSION_STAMPED, entry->stamp};
        enum err err = meta_version_find(io, meta, bucket_id, named->key, &ref, false, &object);
        if (err == ERR_NOT_FOUND) /* deleted meanwhile */
            continue;
        TRY(err);
        struct slice origin = attributes_find(object->attributes, IMPORT_ORIGIN);
        if (!import_origin_is_own(origin, object->modified_ms))
            break;
        if (import_origin_has_id(origin, object->modified_ms, named->version_id)) {
            named->version = ref;
            return OK;
        }
    }
    return ERR_NOT_FOUND;
}

/* ERR_NOT_FOUND. ERR_BUSY: the key has too many versions. */
static enum err find_version(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                             struct named_object *named)
{
    struct list_query query = {
        .bucket_id = bucket_id, .prefix = named->key, .max = VERSIONS_PER_PAGE};
    for (unsigned pages = 0; pages < VERSION_PAGES_MAX; pages++) {
        AUTO(list_page) page = NULL;
        TRY(meta_version_list(io, meta, &query, &page));
        enum err err = search_page(io, meta, bucket_id, page, named);
        if (err != ERR_NOT_FOUND || !page->truncated || page->count == 0 ||
            !slice_equal(page->entries[page->count - 1].key, named->key))
            return err;
        query.after = named->key;
        query.after_stamp = page->entries[page->count - 1].stamp;
        TRY(io_yield(io));
    }
    return FAIL(ERR_BUSY, "too many versions to search for an id of MinIO");
}

static bool needs_resolving(const struct named_object *named)
{
    return has_slash(named->key) ||
           (named->key.bytes > 0 && import_id_is_minios(named->version_id));
}

enum s3_error minio_names_resolve(struct io *io, struct context *context,
                                  const struct bucket *bucket, struct named_object *named,
                                  struct bytes *spelling)
{
    struct meta_client *meta = context->gateway->options.meta;
    struct bucket_slashes slashes;
    bool has_minio_id = false;
    if (!needs_resolving(named) || names_exactly(context))
        return S3_OK;
    if (import_id_is_minios(named->version_id))
        TRY(replaces_minio(io, context, &has_minio_id));
    TRY(find_slashes(io, context, bucket, named->key, &slashes));
    TRY(s3_error_from(resolve_key(io, meta, bucket, slashes, has_minio_id, named, spelling),
                      "key lookup"));
    if (!has_minio_id || bucket->snapshot != 0)
        return S3_OK;
    enum err err = find_version(io, meta, bucket->id, named);
    return s3_error_from(err == ERR_NOT_FOUND ? OK : err, "version lookup");
}

/* --- ACLs --- */

static bool creates_with_acl(const struct context *context)
{
    enum s3_operation operation = s3_request_operation(context->request);
    return (operation == S3_OP_PUT_OBJECT || operation == S3_OP_POST_OBJECT ||
            operation == S3_OP_COPY_OBJECT || operation == S3_OP_CREATE_MULTIPART_UPLOAD ||
            operation == S3_OP_CREATE_BUCKET) &&
           grants_widen_access(context);
}

/* MinIO has neither setting, so whoever has chosen one expects what it does at Amazon. */
static enum s3_error judge_acl(struct io *io, struct context *context, const struct bucket *bucket,
                               bool *out_ignored)
{
    enum ownership ownership = OWNERSHIP_ENFORCED;
    uint8_t blocks = 0;
    TRY(ownership_find(io, context, bucket->id, &ownership));
    TRY(public_access_blocks(io, context, bucket, &blocks));
    *out_ignored = ownership == OWNERSHIP_ENFORCED && (blocks & PUBLIC_ACCESS_BLOCK_ACLS) == 0;
    return S3_OK;
}

/* --- forms and content types --- */

enum s3_error minio_names_prepare_form(struct io *io, struct context *context, struct s3_form *form)
{
    bool is_minios = false;
    TRY(replaces_minio(io, context, &is_minios));
    if (is_minios)
        s3_form_read_as_minio(form);
    return S3_OK;
}

/* MinIO derives the type of a form without one, but that of other uploads only if their header is
 * present and empty. */
static enum s3_error derive_content_type(struct io *io, struct context *context)
{
    struct s3_request *request = context->request;
    enum s3_operation operation = s3_request_operation(request);
    bool derives = false;
    if (operation != S3_OP_POST_OBJECT && operation != S3_OP_PUT_OBJECT &&
        operation != S3_OP_CREATE_MULTIPART_UPLOAD)
        return S3_OK;
    struct slice type = s3_request_header(request, "content-type");
    if (operation == S3_OP_POST_OBJECT)
        derives = s3_form_is_minios(s3_request_form(request));
    else if (type.data != NULL && type.bytes == 0 && !names_exactly(context))
        TRY(replaces_minio(io, context, &derives));
    if (derives)
        s3_request_minio_meaning(request)->content_type =
            s3_minio_content_type(s3_request_key(request));
    return S3_OK;
}

enum s3_error minio_names_resolve_request(struct io *io, struct context *context)
{
    struct s3_request *request = context->request;
    struct s3_minio_meaning *meaning = s3_request_minio_meaning(request);
    struct named_object named = {.key = s3_request_key(request),
                                 .version_id = s3_request_query(request, "versionId")};
    bool has_acl = false;
    TRY(derive_content_type(io, context));
    if (creates_with_acl(context) && !names_exactly(context))
        TRY(replaces_minio(io, context, &has_acl));
    if (!has_acl && !needs_resolving(&named))
        return S3_OK;
    if (s3_request_operation(request) == S3_OP_CREATE_BUCKET) {
        enum ownership usual = OWNERSHIP_ENFORCED;
        (void)ownership_parse(slice_of_text(context->gateway->options.s3.default_ownership),
                              &usual); /* if it is set */
        meaning->ignores_acl = usual == OWNERSHIP_ENFORCED &&
                               s3_request_header(request, "x-amz-object-ownership").bytes == 0;
        return S3_OK;
    }
    struct bucket bucket;
    enum s3_error error = context_find_source(io, context, s3_request_bucket(request), &bucket);
    if (error == S3_NO_SUCH_BUCKET) { /* authorization decides who may learn that */
        s3_failure_deinit(&context->failure);
        return S3_OK;
    }
    TRY(error);
    (void)upload_text_parse(s3_request_query(request, "uploadId"), &named.upload_id); /* if any */
    TRY(minio_names_resolve(io, context, &bucket, &named, &meaning->key));
    meaning->version_stamp = named.version.stamp;
    return has_acl ? judge_acl(io, context, &bucket, &meaning->ignores_acl) : S3_OK;
}
