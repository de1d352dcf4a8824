/* See rate_check.h. */
#include "rate_check.h"

#include "access_records.h"
#include "base/hash.h"
#include "caller.h"
#include "former_access.h"
#include "gateway/permissions.h"
#include "reauthorize.h"

/* Root must be able to change the policy of a bucket whose allowance others are using up. */
static bool is_exempt(const struct context *context)
{
    if (!context->is_root || s3_request_key(context->request).bytes > 0)
        return false;
    enum s3_operation operation = s3_request_operation(context->request);
    return operation != S3_OP_LIST_OBJECTS && operation != S3_OP_LIST_OBJECTS_V2 &&
           operation != S3_OP_LIST_OBJECT_VERSIONS && operation != S3_OP_LIST_MULTIPART_UPLOADS &&
           operation != S3_OP_DELETE_OBJECTS;
}

enum s3_error rate_check_result(struct context *context)
{
    if (context->rates == NULL || context->rates->refusal == NULL)
        return S3_OK;
    return S3_FAIL_SAY(&context->failure, S3_SLOW_DOWN, "%s Please reduce your request rate.",
                       context->rates->refusal);
}

/* That of the bucket, so that its public and shared use counts, or else the caller's. */
static struct account_id team_of(const struct context *context, const struct bucket *bucket)
{
    return bucket != NULL && !account_owns(&DEFAULT_ACCOUNT, bucket)
               ? account_of_owner(bucket->owner)
               : *caller_account(context);
}

/* The limits of `team` are left to the caller. */
static void find_subjects(const struct context *context, const struct bucket *bucket,
                          const struct account_id *team, struct rate_subject out[RATE_SCOPE_COUNT])
{
    out[RATE_BUCKET] = out[RATE_USER] = out[RATE_TEAM] = (struct rate_subject){0};
    if (account_is_team(team))
        out[RATE_TEAM] =
            (struct rate_subject){hash64_of(slice_of_text(team->number)), .name = team->name};
    if (bucket != NULL)
        out[RATE_BUCKET] = (struct rate_subject){bucket->id, bucket->limits, bucket->name};
    if (context->permissions != NULL) /* by name, because an external user has several ids */
        out[RATE_USER] =
            (struct rate_subject){hash64_of(slice_of_text(context->user)),
                                  permissions_limits(context->permissions), context->user};
}

static bool is_new_team(const struct context *context, const struct rate_subject *team)
{
    return team->id != 0 && team->id != context->rates->ids[RATE_TEAM];
}

static enum s3_error check(struct io *io, struct context *context, const struct bucket *bucket,
                           bool *out_is_reloaded)
{
    if (context->rates == NULL)
        return S3_OK;
    struct rate_subject subjects[RATE_SCOPE_COUNT];
    struct account_id team = team_of(context, bucket);
    const struct account_record *account = NULL;
    find_subjects(context, bucket, &team, subjects);
    if (is_new_team(context, &subjects[RATE_TEAM])) {
        TRY(account_record_find(io, context, &team, &account));
        subjects[RATE_TEAM].limits = permissions_limits_in(account->settings);
    }
    uint64_t waited_ns = context->rates->waited_ns;
    if (!rate_usage_admit(io, context->rates, subjects))
        return rate_check_result(context);
    *out_is_reloaded =
        context->rates->waited_ns / REAUTHORIZE_AFTER_NS > waited_ns / REAUTHORIZE_AFTER_NS;
    enum s3_error error = *out_is_reloaded ? reauthorize_reload(io, context) : S3_OK;
    if (error != S3_OK) /* which refuses the other items of a batch */
        context->rates->refusal = "The request's rights could not be confirmed after its wait.";
    return error;
}

enum s3_error rate_check(struct io *io, struct context *context, bool *out_is_reloaded)
{
    *out_is_reloaded = false;
    return is_exempt(context) ? S3_OK : check(io, context, &context->bucket, out_is_reloaded);
}

enum s3_error rate_check_user(struct io *io, struct context *context)
{
    return check(io, context, NULL, &(bool){false});
}

bool rate_check_may_wait(const struct context *context)
{
    struct rate_subject subjects[RATE_SCOPE_COUNT];
    struct account_id team = team_of(context, &context->bucket);
    find_subjects(context, &context->bucket, &team, subjects);
    return context->rates != NULL && (is_new_team(context, &subjects[RATE_TEAM]) ||
                                      rate_usage_may_wait(context->rates, subjects));
}

enum err rate_check_look_up(struct io *io, void *meta, enum rate_scope scope,
                            struct rate_subject *subject)
{
    struct slice name = slice_of_text(subject->name);
    if (scope == RATE_USER)
        return permissions_find_limits(io, meta, name, &subject->limits);
    if (scope == RATE_TEAM) {
        json_auto_t *record = NULL;
        TRY(access_view_team(&ACCESS_NOW(io, meta), name, &(struct account_id){0}, &record));
        subject->limits = permissions_limits_in(record);
        return OK;
    }
    struct bucket bucket;
    TRY(meta_bucket_find(io, meta, name, &bucket));
    if (bucket.id != subject->id)
        return FAIL(ERR_NOT_FOUND, "the bucket was deleted bucket=%s", subject->name);
    subject->limits = bucket.limits;
    return OK;
}
