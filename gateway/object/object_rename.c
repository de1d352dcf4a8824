/* See object_rename.h. */
#include "object_rename.h"

#include "authorize.h"
#include "authorize_kms.h"
#include "context_events.h"
#include "minio_names.h"
#include "rename_across.h"
#include "sse_envelope.h"
#include "visibility.h"

enum { ATTEMPTS_MAX = 5 }; /* if a key changes between its lookup and the commit */

struct rename {
    struct context *context;
    struct meta_client *meta;
    const struct object_renaming *renaming;
    struct rename_request request;
    struct object_written written;
    bool is_stale; /* nothing was done, and another attempt may succeed */
};

/* --- tokens --- */

static struct hash128 hash_of_all(const struct slice *fields, size_t count)
{
    AUTO(hasher) hasher = hasher_new();
    for (size_t i = 0; i < count; i++) {
        struct hash128 field = hash128_of(fields[i]);
        hasher_update(hasher, slice_of(field.bytes, sizeof field.bytes));
    }
    return hasher_value(hasher);
}

static struct rename_token token_of(const struct context *context,
                                    const struct object_renaming *renaming, struct slice key)
{
    const struct read_conditions *source = &renaming->source_conditions;
    uint8_t numbers[2][sizeof(uint64_t)];
    store_u64(numbers[0], context->bucket.id);
    store_u64(numbers[1],
              (uint64_t)renaming->conditions.etag.part_count << 8 | renaming->conditions.kind);
    const struct slice id[] = {slice_of(numbers[0], sizeof numbers[0]),
                               slice_of(&context->is_root, 1), slice_of_text(context->user),
                               renaming->client_token};
    const struct slice parameters[] = {
        renaming->source_key,
        key,
        source->if_match,
        source->if_none_match,
        source->if_modified_since,
        source->if_unmodified_since,
        slice_of(numbers[1], sizeof numbers[1]),
        slice_of(renaming->conditions.etag.md5, sizeof renaming->conditions.etag.md5),
        renaming->if_modified_since,
        renaming->if_unmodified_since,
    };
    return (struct rename_token){
        .is_set = renaming->client_token.bytes > 0,
        .id = hash_of_all(id, sizeof id / sizeof id[0]),
        .parameters = hash_of_all(parameters, sizeof parameters / sizeof parameters[0]),
    };
}

/* --- checks --- */

static enum s3_error fail_condition(struct context *context, const char *of)
{
    return S3_FAIL_SAY(&context->failure, S3_PRECONDITION_FAILED,
                       "At least one of the pre-conditions you specified for the %s did not hold",
                       of);
}

static bool conditions_hold(const struct read_conditions *conditions, const struct object *object)
{
    struct etag etag = etag_of_object(&object->etag);
    struct condition_target target = {
        .exists = true, .etag = etag_slice(&etag), .modified_ms = object->modified_ms};
    return copy_conditions_check(conditions, &target, NULL) == S3_OK;
}

/* No KMS key is used, but otherwise a rename could take an object out of the reach of a Deny. */
enum s3_error object_rename_authorize(struct io *io, struct context *context,
                                      const struct object *source, struct slice key)
{
    struct sse_settings settings;
    TRY(authorize_rename(io, context, source->key, source, key));
    TRY(s3_error_from(sse_envelope_settings(source->encryption, &settings), "envelope"));
    if (settings.mode != SSE_KMS)
        return S3_OK;
    TRY(authorize_kms(io, context, KMS_DECRYPT, settings.key_id, &context->bucket, source->key));
    return authorize_kms(io, context, KMS_GENERATE_DATA_KEY, settings.key_id, &context->bucket,
                         key);
}

enum s3_error object_rename_authorize_missing(struct io *io, struct context *context,
                                              struct slice source_key)
{
    TRY(authorize_rename(io, context, source_key, NULL, slice_of(NULL, 0)));
    return visibility_of_missing_key(io, context, &context->bucket, source_key);
}

/* *out_object stays NULL if there is none. */
static enum s3_error look_up(struct io *io, struct rename *rename, struct slice key,
                             struct object **out_object)
{
    enum err err =
        meta_object_find(io, rename->meta, rename->request.bucket_id, key, false, out_object);
    return err == ERR_NOT_FOUND ? S3_OK : s3_error_from(err, "rename lookup");
}

static enum s3_error find_source(struct io *io, struct rename *rename, struct object **out_source)
{
    struct context *context = rename->context;
    const struct object_renaming *renaming = rename->renaming;
    const struct rename_request *request = &rename->request;
    AUTO(object) other = NULL;
    TRY(look_up(io, rename, request->source_key, out_source));
    if (renaming->mistakable_key.bytes > 0 && *out_source != NULL)
        TRY(look_up(io, rename, renaming->mistakable_key, &other));
    if (other != NULL) {
        TRY(authorize_rename(io, context, request->source_key, NULL, request->key));
        TRY(authorize_rename(io, context, other->key, NULL, request->key));
        return S3_FAIL_SAY(
            &context->failure, S3_INVALID_REQUEST,
            "cannot rename the object: the source names one object as BUCKET/KEY and "
            "another as KEY; specify it as /BUCKET/KEY");
    }
    if (slice_equal(request->source_key, request->key))
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                           "cannot rename the object: the source and the destination are the same");
    return S3_OK;
}

/* Only conditions tie the request to this very version, so appends cannot starve a plain rename. */
static enum s3_error check_source(struct io *io, struct rename *rename, struct object **out_source)
{
    struct context *context = rename->context;
    struct rename_request *request = &rename->request;
    const struct read_conditions *conditions = &rename->renaming->source_conditions;
    const struct write_conditions *version = &rename->renaming->source_version;
    TRY(find_source(io, rename, out_source));
    const struct object *source = *out_source;
    if (source == NULL) {
        TRY(object_rename_authorize_missing(io, context, request->source_key));
        s3_failure_add(&context->failure, "Key", request->source_key);
        return S3_FAIL(S3_NO_SUCH_KEY, "rename source");
    }
    TRY(object_rename_authorize(io, context, source, request->key));
    if (!conditions_hold(conditions, source) || !write_conditions_hold(version, source))
        return fail_condition(context, "source");
    TRY(minio_names_keep_apart(io, context, request->source_key));
    bool is_conditional = conditions->if_match.bytes > 0 || conditions->if_none_match.bytes > 0 ||
                          conditions->if_modified_since.bytes > 0 ||
                          conditions->if_unmodified_since.bytes > 0 ||
                          version->kind != CONDITION_NONE;
    request->source_stamp = is_conditional ? source->stamp : 0;
    request->source_access = rename_access_hash(source->tags, source->acl, source->attributes);
    return S3_OK;
}

static bool has_dates(const struct object_renaming *renaming)
{
    return renaming->if_modified_since.data != NULL || renaming->if_unmodified_since.data != NULL;
}

/* The metadata compares no dates, so this does, and then requires the version that it has found. */
static enum s3_error check_dates(struct io *io, struct rename *rename)
{
    const struct object_renaming *renaming = rename->renaming;
    const struct write_conditions *asked = &renaming->conditions;
    struct rename_request *request = &rename->request;
    AUTO(object) old = NULL;
    TRY(look_up(io, rename, request->key, &old));
    struct read_conditions dates = {.if_modified_since = renaming->if_modified_since,
                                    .if_unmodified_since = renaming->if_unmodified_since};
    if (!write_conditions_hold(asked, old) ||
        (old != NULL ? !conditions_hold(&dates, old) : dates.if_modified_since.bytes > 0))
        return fail_condition(rename->context, "destination");
    request->conditions =
        old != NULL ? (struct write_conditions){.kind = CONDITION_STAMP, .stamp = old->stamp}
                    : (struct write_conditions){.kind = CONDITION_ABSENT};
    return S3_OK;
}

/* --- attempts --- */

static enum s3_error conclude(struct rename *rename, enum err err)
{
    bool is_unmet = err == ERR_PRECONDITION ||
                    (err == ERR_NOT_FOUND && rename->request.conditions.kind > CONDITION_ABSENT);
    rename->is_stale =
        err == ERR_STALE || err == ERR_STALE_EPOCH || (is_unmet && has_dates(rename->renaming));
    if (rename->is_stale)
        return S3_FAIL(S3_SLOW_DOWN, "the keys of a rename keep changing");
    if (is_unmet)
        return fail_condition(rename->context, "destination");
    if (err == ERR_MISMATCH)
        return S3_FAIL(S3_IDEMPOTENCY_PARAMETER_MISMATCH, "client token");
    if (err == ERR_EXISTS)
        return S3_OK; /* the lookup of its source has completed it */
    return context_written(rename->context, &(struct write_conditions){0}, err, "object rename");
}

static enum s3_error attempt(struct io *io, struct rename *rename)
{
    struct context *context = rename->context;
    AUTO(object) source = NULL;
    rename->is_stale = false;
    enum s3_error error = check_source(io, rename, &source);
    if (error == S3_OK && has_dates(rename->renaming))
        error = check_dates(io, rename);
    /* A retry fails these checks because the rename was done. The token is the caller's own. */
    if (error == S3_NO_SUCH_KEY || error == S3_PRECONDITION_FAILED || error == S3_ACCESS_DENIED ||
        error == S3_INVALID_REQUEST) {
        enum err err =
            meta_rename_check_token(io, rename->meta, &rename->request, &rename->written);
        if (err != OK) {
            s3_failure_deinit(&context->failure);
            return conclude(rename, err);
        }
    }
    TRY(error);
    enum err err =
        meta_rename(io, context_event_client(context), &rename->request, &rename->written);
    if (err == ERR_MOVED)
        TRY(rename_across(io, context, rename->request, source, &err, &rename->written));
    if (err == OK) {
        context_note_change(context, (struct object_change){LOGGED_DELETE, source->key,
                                                            .version = changed_version_of(source)});
        context_note_write(context, rename->request.key, &rename->written);
    }
    return conclude(rename, err);
}

enum s3_error object_rename(struct io *io, struct context *context,
                            const struct object_renaming *renaming,
                            struct object_written *out_written)
{
    struct slice key = renaming->key.bytes > 0 ? renaming->key : s3_request_key(context->request);
    struct rename rename = {.context = context,
                            .meta = context->gateway->options.meta,
                            .renaming = renaming,
                            .request = {.bucket_id = context->bucket.id,
                                        .source_key = renaming->source_key,
                                        .key = key,
                                        .conditions = renaming->conditions,
                                        .token = token_of(context, renaming, key)}};
    context->source_key.max = META_KEY_BYTES_MAX;
    bytes_clear(&context->source_key);
    bytes_append(&context->source_key, renaming->source_key);
    enum s3_error error = attempt(io, &rename);
    for (unsigned i = 1; rename.is_stale && i < ATTEMPTS_MAX; i++)
        error = attempt(io, &rename);
    *out_written = rename.written;
    return error;
}
