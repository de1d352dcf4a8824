/* See context.h. */
#include "context.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "failure_log.h"
#include "gateway/account.h"
#include "gateway/request_trail.h"
#include "meta/bucket_snapshots.h"
#include "meta/unchanged.h"
#include "s3/name.h"
#include "s3/policy.h"
#include "version_id.h"

#include <inttypes.h>
#include <stdio.h>

enum { DOCUMENT_FREE_BYTES_MAX = 16 << 10 }; /* of an answer; longer ones are charged */

enum s3_error s3_error_from(enum err err, const char *what)
{
    switch (err) {
    case OK:
        return S3_OK;
    case ERR_BUSY:
    case ERR_TIMEOUT:
    case ERR_NOT_LEADER:
    case ERR_MOVED:
    case ERR_STALE_EPOCH:
    case ERR_STALE:
    case ERR_CANCELED:
        return failure_raise(S3_SLOW_DOWN, what, err);
    case ERR_NO_SPACE:
        return failure_raise(S3_INSUFFICIENT_STORAGE, what, err);
    case ERR_QUOTA:
        return S3_FAIL(S3_QUOTA_EXCEEDED, "%s", what);
    case ERR_FENCED:
    case ERR_STARTING:
        return failure_raise(S3_SERVICE_UNAVAILABLE, what, err);
    case ERR_PRECONDITION:
        return S3_FAIL(S3_PRECONDITION_FAILED, "%s", what);
    case ERR_LOCKED:
        return S3_FAIL(S3_ACCESS_DENIED, "%s: object lock", what);
    case ERR_NOT_EMPTY:
        return S3_FAIL(S3_BUCKET_NOT_EMPTY, "%s", what);
    case ERR_CLOSED:
        return S3_FAIL(S3_INCOMPLETE_BODY, "%s: client disconnected", what);
    case ERR_LIMIT:
        return S3_FAIL(S3_ENTITY_TOO_LARGE, "%s: %s", what, err_text(err));
    case ERR_COMPACTED:
        return S3_FAIL(S3_SNAPSHOT_UNAVAILABLE, "%s", what);
    case ERR_OUTCOME_UNKNOWN:
    case ERR_IO:
    case ERR_CORRUPT:
    case ERR_NOT_FOUND:
    case ERR_EXISTS:
    case ERR_INVALID:
    case ERR_UNSUPPORTED:
    case ERR_WOULD_BLOCK:
    case ERR_MISMATCH:
        break;
    }
    return failure_raise(S3_INTERNAL_ERROR, what, err);
}

void context_clear_request(struct context *context)
{
    size_t offset = offsetof(struct context, request);
    memset((uint8_t *)context + offset, 0, sizeof *context - offset);
}

void context_end_request(struct io *io, struct context *context)
{
    context_guard_end(io, context);
    for (uint32_t i = 0; i < context->abandoned_intent_count; i++)
        (void)meta_intent_drop(io, context->gateway->options.meta, context->bucket.id,
                               s3_request_key(context->request),
                               context->abandoned_intents[i]); /* else it expires */
    memory_reservation_deinit(&context->upload);
    bytes_deinit(&context->source_key);
    object_changes_deinit(&context->changes);
    request_trail_free(context->trail);
    bytes_deinit(&context->change);
    mem_free(context->class_names);
    meta_client_free(context->event_client);
    s3_request_free(context->request);
    if (context->inner != NULL) {
        bytes_deinit(&context->inner->target);
        memory_reservation_deinit(&context->inner->documents);
    }
    mem_free(context->inner);
    s3_failure_deinit(&context->failure);
    bucket_lookup_deinit(&context->lookup);
    context_clear_request(context);
}

/* The peer is ADDRESS:PORT or [ADDRESS]:PORT. */
struct slice context_client_address(const struct context *context)
{
    struct slice peer = context->exchange->peer;
    if (peer.bytes > 0 && peer.data[0] == '[')
        return slice_of(peer.data + 1, slice_find(peer, ']') - 1);
    return slice_first(peer, slice_find(peer, ':'));
}

static enum err find_snapshot(struct io *io, struct meta_client *meta, struct slice alias,
                              struct bucket *out_bucket)
{
    struct bucket_snapshot snapshot;
    TRY(meta_snapshot_resolve(io, meta, alias, out_bucket, &snapshot));
    out_bucket->has_lifecycle = false; /* its objects do not expire */
    out_bucket->reports_reads = false; /* an event would name the live object */
    return OK;
}

enum err context_look_up_bucket(struct io *io, struct context *context, uint32_t kinds,
                                struct bucket *out_bucket)
{
    struct meta_client *meta = context->gateway->options.meta;
    struct slice name = s3_request_bucket(context->request);
    enum s3_operation operation = s3_request_operation(context->request);
    if (s3_bucket_is_alias(name))
        return find_snapshot(io, meta, name, out_bucket);
    if (operation != S3_OP_GET_OBJECT && operation != S3_OP_HEAD_OBJECT)
        return meta_bucket_find(io, meta, name, out_bucket);
    kinds |= BUCKET_CONFIG_BIT(BUCKET_CONFIG_POLICY);
    if (context->access_key[0] == '\0')
        kinds |= BUCKET_CONFIG_BIT(BUCKET_CONFIG_PUBLIC_ACCESS);
    if (context->lookup.bucket.id == 0)
        TRY(meta_bucket_lookup(io, meta, name, s3_request_key(context->request), kinds,
                               &context->lookup));
    *out_bucket = context->lookup.bucket;
    return OK;
}

void context_guard_begin(struct io *io, struct context *context)
{
    if (context->is_guarded)
        return;
    read_guard_begin(io, context->gateway->options.storage, &context->guard);
    context->is_guarded = true;
    context->lookup.point = (struct meta_read_point){0};
}

void context_guard_end(struct io *io, struct context *context)
{
    if (context->is_guarded)
        read_guard_end(io, context->gateway->options.storage, &context->guard);
    context->is_guarded = false;
}

enum err context_bucket_config(struct io *io, struct context *context, uint64_t bucket_id,
                               enum bucket_config_kind kind, struct bytes *out_value)
{
    const struct bucket_lookup *lookup = &context->lookup;
    if (lookup->bucket.id != bucket_id || (lookup->kinds & BUCKET_CONFIG_BIT(kind)) == 0)
        return meta_bucket_config_find(io, context->gateway->options.meta, bucket_id, kind,
                                       out_value);
    if (lookup->values[kind].bytes == 0)
        return ERR_NOT_FOUND;
    bytes_append(out_value, bytes_slice(&lookup->values[kind]));
    return OK;
}

static enum s3_error bucket_error(struct context *context, struct slice name, enum err err)
{
    /* The names of buckets are global, but a team must not learn those of another's snapshots. */
    if (err == ERR_NOT_FOUND && s3_bucket_is_alias(name) &&
        account_prefix(slice_of_text(context->user)).bytes > 0)
        return S3_FAIL(S3_ACCESS_DENIED, "no such snapshot");
    if (err == ERR_NOT_FOUND) {
        s3_failure_add(&context->failure, "BucketName", name);
        return S3_FAIL(S3_NO_SUCH_BUCKET, "bucket=%.*s", SLICE_PRINT(name));
    }
    return s3_error_from(err, "bucket lookup");
}

enum s3_error context_find_bucket(struct io *io, struct context *context, struct slice name,
                                  struct bucket *out_bucket)
{
    return bucket_error(context, name,
                        meta_bucket_find(io, context->gateway->options.meta, name, out_bucket));
}

enum s3_error context_find_source(struct io *io, struct context *context, struct slice name,
                                  struct bucket *out_bucket)
{
    /* Most copies stay in their bucket, and a lookup can cost a round trip. */
    if (context->bucket.id != 0 && context->bucket.snapshot == 0 &&
        slice_equal_text(name, context->bucket.name)) {
        *out_bucket = context->bucket;
        return S3_OK;
    }
    if (!s3_bucket_is_alias(name))
        return context_find_bucket(io, context, name, out_bucket);
    if (context->inner != NULL)
        return context_refuse_alias(context);
    return bucket_error(context, name,
                        find_snapshot(io, context->gateway->options.meta, name, out_bucket));
}

enum s3_error context_refuse_alias(struct context *context)
{
    return S3_FAIL_SAY(&context->failure, S3_NOT_IMPLEMENTED,
                       "cannot use a name that ends with " SNAPSHOT_ALIAS_SUFFIX
                       ": it names a snapshot, which can only be read through the S3 API");
}

bool context_expects_owner(const struct context *context, const char *header,
                           const struct bucket *bucket)
{
    struct slice owner = s3_request_header(context->request, header);
    return owner.data == NULL || slice_equal(owner, account_number_of_owner(bucket->owner)) ||
           slice_equal_text(owner, bucket->owner);
}

enum s3_error context_bucket(struct io *io, struct context *context)
{
    if (context->bucket.id != 0)
        return S3_OK;
    TRY(bucket_error(context, s3_request_bucket(context->request),
                     context_look_up_bucket(io, context, 0, &context->bucket)));
    if (!context_expects_owner(context, "x-amz-expected-bucket-owner", &context->bucket))
        return S3_FAIL(S3_ACCESS_DENIED, "bucket owner does not match the expected owner");
    return S3_OK;
}

static enum s3_error parse_number(struct context *context, const char *name, struct slice text,
                                  uint64_t missing, uint64_t max, uint64_t *out_value)
{
    if (text.bytes == 0) {
        *out_value = missing;
        return S3_OK;
    }
    if (text_parse_u64(text, max, out_value) == OK)
        return S3_OK;
    uint64_t ignored;
    bool negative =
        text.data[0] == '-' && text_parse_u64(slice_skip(text, 1), UINT64_MAX, &ignored) == OK;
    AUTO_STRING message =
        negative ? mem_format("Argument %s must be an integer between 0 and %" PRIu64, name, max)
                 : mem_format("Provided %s not an integer or within integer range", name);
    return s3_fail_argument(&context->failure, name, text, message);
}

enum s3_error context_query_number(struct context *context, const char *name, uint64_t missing,
                                   uint64_t max, uint64_t *out_value)
{
    return parse_number(context, name, s3_request_query(context->request, name), missing, max,
                        out_value);
}

enum s3_error context_header_number(struct context *context, const char *name, uint64_t missing,
                                    uint64_t max, uint64_t *out_value)
{
    return parse_number(context, name, s3_request_header(context->request, name), missing, max,
                        out_value);
}

enum s3_error context_refuse_unsupported(struct context *context)
{
    struct slice version = s3_request_query(context->request, "versionId");
    if (version.data != NULL)
        return s3_fail_argument(&context->failure, "versionId", version,
                                "This operation does not accept a version-id.");
    return S3_OK;
}

enum s3_error context_require_feature(struct io *io, struct context *context, enum feature feature,
                                      const char *what)
{
    uint32_t level = 0;
    TRY(s3_error_from(meta_feature_level(io, context->gateway->options.meta, &level),
                      "feature level"));
    if (!level_has(level, feature))
        return S3_FAIL_SAY(&context->failure, S3_NOT_IMPLEMENTED,
                           "cannot %s: some hosts run an earlier release; finish the upgrade first",
                           what);
    return S3_OK;
}

struct hash_pool *context_hash_pool(struct io *io, const struct context *context)
{
    return context->gateway->hash_pools[io_reactor_index(io)];
}

struct io *context_idle_reactor(struct io *io, const struct context *context)
{
    const struct gateway *gateway = context->gateway;
    unsigned own = io_reactor_index(io);
    unsigned other = (own + gateway->reactor_count / 2) % gateway->reactor_count;
    bool idle = gateway->reactors[own].active == 1 && gateway->reactors[other].active == 0;
    return idle ? io_reactor(io, other) : NULL;
}

enum s3_error context_respond_xml(struct io *io, struct context *context, unsigned status,
                                  struct bytes *document)
{
    if (document->overflow)
        return S3_FAIL(S3_INTERNAL_ERROR, "response larger than %zu bytes", document->max);
    struct slice body = bytes_slice(document);
    AUTO(buf) charged = NULL;
    /* Only of reads: what was changed must be answered. An error may have no request. */
    if (status == 200 && body.bytes > DOCUMENT_FREE_BYTES_MAX &&
        s3_request_method(context->request) == S3_GET) {
        TRY(context_buf(io, context, body.bytes, &charged));
        memcpy(charged->data, body.data, body.bytes);
        body = buf_slice(charged, 0, body.bytes);
        bytes_deinit(document);
    }
    exchange_header_text(context->exchange, "Content-Type", "application/xml");
    (void)exchange_respond(io, context->exchange, status, body); /* or it left */
    return S3_OK;
}

enum s3_error context_respond_empty(struct io *io, struct context *context, unsigned status)
{
    (void)exchange_respond(io, context->exchange, status, slice_of(NULL, 0)); /* or it left */
    return S3_OK;
}

/* Clients are told that the key was deleted, and by which marker. */

struct etag etag_of_object(const struct object_etag *etag)
{
    struct etag text = etag_of_md5(etag->md5);
    if (etag->part_count > 0) {
        struct bytes suffix = {.max = ETAG_TEXT_BYTES_MAX};
        bytes_append_format(&suffix, "-%u", etag->part_count);
        memcpy(text.text + 2 * DIGEST_MD5_BYTES, suffix.data, suffix.bytes);
        text.text[2 * DIGEST_MD5_BYTES + suffix.bytes] = '\0';
        bytes_deinit(&suffix);
    }
    return text;
}

bool etag_parse(struct slice text, struct object_etag *out_etag)
{
    struct object_etag etag = {0};
    if (text.bytes < 2 * sizeof etag.md5 ||
        text_parse_hex(slice_first(text, 2 * sizeof etag.md5), etag.md5, sizeof etag.md5) != OK)
        return false;
    struct slice rest = slice_skip(text, 2 * sizeof etag.md5);
    if (rest.bytes > 0) {
        uint64_t count;
        if (rest.data[0] != '-' ||
            text_parse_u64(slice_skip(rest, 1), META_PARTS_MAX, &count) != OK || count == 0)
            return false;
        etag.part_count = (uint32_t)count;
    }
    *out_etag = etag;
    return true;
}

void context_etag_header(struct context *context, const struct object_etag *etag)
{
    struct etag text = etag_of_object(etag);
    char quoted[sizeof text.text + 1] = "\"";
    char *end = mempcpy(quoted + 1, text.text, strlen(text.text));
    *end++ = '"';
    exchange_header(context->exchange, "ETag", slice_of(quoted, (size_t)(end - quoted)));
}

struct checksum checksum_of_object(const struct object_checksum *checksum, uint32_t part_count)
{
    struct checksum result = {
        .algorithm = (enum checksum_algorithm)checksum->algorithm,
        .type = (enum checksum_type)checksum->type,
    };
    if (result.type == CHECKSUM_COMPOSITE)
        result.part_count = part_count;
    memcpy(result.value, checksum->value, checksum->bytes);
    return result;
}

struct object_checksum checksum_to_object(const struct checksum *checksum)
{
    struct object_checksum result = {
        .algorithm = (uint8_t)checksum->algorithm,
        .type = (uint8_t)checksum->type,
        .bytes = (uint8_t)checksum_bytes(checksum->algorithm),
    };
    static_assert(sizeof result.value >= sizeof checksum->value);
    memcpy(result.value, checksum->value, result.bytes);
    return result;
}

void context_checksum_headers(struct context *context, const struct object_checksum *checksum,
                              uint32_t part_count, uint8_t type)
{
    struct checksum value = checksum_of_object(checksum, part_count);
    if (value.algorithm == CHECKSUM_NONE)
        return;
    AUTO_VALUE(bytes) text = {.max = CHECKSUM_TEXT_BYTES_MAX};
    checksum_append(&text, &value);
    exchange_header(context->exchange, checksum_header(value.algorithm), bytes_slice(&text));
    exchange_header_text(context->exchange, "x-amz-checksum-type",
                         checksum_type_name((enum checksum_type)type));
}

void context_write_condition(const struct write_condition *condition,
                             struct write_conditions *conditions)
{
    switch (condition->kind) {
    case WRITE_ALWAYS:
        break;
    case WRITE_IF_ABSENT:
        conditions->kind = CONDITION_ABSENT;
        break;
    case WRITE_IF_EXISTS:
        conditions->kind = CONDITION_PRESENT;
        break;
    case WRITE_IF_MATCH:
        conditions->kind = CONDITION_ETAG;
        /* What is no ETag of ours matches no object: nobody has parts with an MD5 of zeros. */
        if (!etag_parse(condition->etag, &conditions->etag))
            conditions->etag = (struct object_etag){.part_count = META_PARTS_MAX};
        break;
    }
}

enum s3_error context_write_conditions(struct context *context,
                                       struct write_conditions *out_conditions)
{
    if (context->inner != NULL && context->inner->conditions.kind != CONDITION_NONE) {
        *out_conditions = context->inner->conditions;
        return S3_OK;
    }
    struct write_condition condition;
    TRY(write_condition_parse(s3_request_header(context->request, "if-match"),
                              s3_request_header(context->request, "if-none-match"),
                              &context->failure, &condition));
    *out_conditions = (struct write_conditions){0};
    context_write_condition(&condition, out_conditions);
    return S3_OK;
}

bool write_conditions_hold(const struct write_conditions *conditions, const struct object *current)
{
    assert(conditions->kind != CONDITION_IMPORT);
    if (current == NULL)
        return conditions->kind == CONDITION_NONE || conditions->kind == CONDITION_ABSENT;
    if (conditions->kind == CONDITION_STAMP)
        return conditions->stamp == current->stamp;
    if (conditions->kind == CONDITION_UNCHANGED)
        return conditions->stamp == current->stamp &&
               conditions->attributes_hash == unchanged_hash(current->attributes, current->tags);
    return conditions->kind == CONDITION_ETAG ? object_etag_equal(&conditions->etag, &current->etag)
                                              : conditions->kind != CONDITION_ABSENT;
}

enum s3_error context_written(struct context *context, const struct write_conditions *conditions,
                              enum err err, const char *what)
{
    bool conditional =
        conditions->kind != CONDITION_NONE || conditions->modified_ms != 0 || conditions->has_bytes;
    if (err == ERR_NOT_FOUND && conditional)
        return S3_FAIL(S3_NO_SUCH_KEY, "%s: condition on a missing key", what);
    if (err == ERR_NOT_FOUND) {
        s3_failure_add(&context->failure, "BucketName", slice_of_text(context->bucket.name));
        return S3_FAIL(S3_NO_SUCH_BUCKET, "%s: the bucket was deleted", what);
    }
    if (err == ERR_PRECONDITION)
        s3_failure_add(
            &context->failure, "Condition",
            slice_of_text(conditions->kind == CONDITION_ABSENT ? "If-None-Match" : "If-Match"));
    if (err == ERR_LOCKED)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "Access Denied because object protected by object lock.");
    return s3_error_from(err, what);
}
