/* See visibility.h. */
#include "visibility.h"

#include "base/array.h"
#include "caller.h"
#include "decision.h"
#include "gateway/cluster_dialect.h"
#include "gateway/permissions.h"
#include "meta/retained.h"
#include "s3/policy_operation.h"

enum {
    FOLDER_DEPTH_MAX = 16, /* of the prefixes that are tried for a missing key */
    BUCKETS_PER_TURN = 32, /* before other requests of the reactor run */
};

/* --- missing keys --- */

/* Tries the listings with `prefix` that would show `key`. */
static enum s3_error can_list(const struct s3_policy_question *question, struct slice prefix,
                              struct slice key, bool *out_allowed)
{
    struct policy_values *values = question->context;
    struct slice rest = slice_skip(key, prefix.bytes);
    bool is_direct_child = slice_find(rest, '/') == rest.bytes;
    struct decision decision = {0};
    for (unsigned form = 0; form < (is_direct_child ? 4 : 2) && !decision.allowed; form++) {
        struct listing_probe probe = {
            .prefix = prefix,
            .max_keys = (form & 1) != 0 ? SLICE_LITERAL("1") : slice_of(NULL, 0),
            .delimiter = (form & 2) != 0 ? SLICE_LITERAL("/") : slice_of(NULL, 0),
        };
        values->probe = &probe;
        enum s3_error error = decision_make(question, &decision);
        values->probe = NULL;
        TRY(error);
        if ((values->keys_used & S3_KEYS_LISTING) == 0)
            break; /* no policy looks at the parameters */
    }
    *out_allowed = decision.allowed;
    return S3_OK;
}

enum s3_error visibility_of_missing_key(struct io *io, struct context *context,
                                        const struct bucket *bucket, struct slice key)
{
    if (decision_is_foregone(context, bucket))
        return S3_OK;
    const struct s3_operation_policy *row = s3_operation_policy(S3_OP_LIST_OBJECTS_V2);
    struct request_details details = {0};
    AUTO_VALUE(policy_values) values = decision_values(io, context, bucket, row->keys, &details);
    struct s3_policy_question question = decision_question(&values, row->action);
    bool allowed = false;
    TRY(can_list(&question, key, key, &allowed));
    if (!allowed && (values.keys_used & S3_KEYS_LISTING) != 0) {
        /* A policy can also allow exactly one of the key's folders, or the whole bucket. */
        TRY(can_list(&question, slice_of(NULL, 0), key, &allowed));
        unsigned depth = 0;
        for (size_t i = 0; i < key.bytes && depth <= FOLDER_DEPTH_MAX && !allowed; i++) {
            if (i > 0 && key.data[i - 1] != '/')
                continue;
            TRY(can_list(&question, slice_first(key, i), key, &allowed));
            depth++;
        }
    }
    return allowed ? S3_OK : S3_FAIL(S3_ACCESS_DENIED, "missing key that the caller cannot list");
}

/* --- buckets --- */

/* Any of these is access to a bucket. */
static const struct {
    const char *action;
    bool on_objects;
} accesses[] = {
    {"s3:ListBucket", false}, {"s3:ListBucketVersions", false}, {"s3:GetBucketLocation", false},
    {"s3:GetObject", true},   {"s3:PutObject", true},           {"s3:DeleteObject", true},
};
enum { ACCESS_COUNT = sizeof accesses / sizeof accesses[0] };

static enum s3_error has_access(struct policy_values *values, unsigned index, bool *out_allowed)
{
    struct decision decision;
    struct s3_policy_question question = decision_question(values, accesses[index].action);
    question.any_request = true;
    question.any_key = accesses[index].on_objects;
    TRY(decision_make(&question, &decision));
    *out_allowed = decision.allowed;
    return S3_OK;
}

/* MinIO shows a bucket if the caller's own policies allow listing its top level or getting its
 * location. */
static enum s3_error is_shown_by_minio(struct io *io, struct context *context,
                                       const struct bucket *bucket, bool *out_shown)
{
    static const enum s3_operation operations[] = {S3_OP_LIST_OBJECTS_V2,
                                                   S3_OP_GET_BUCKET_LOCATION};
    struct listing_probe probe = {.prefix = SLICE_LITERAL(""), .delimiter = SLICE_LITERAL("/")};
    struct request_details details = {0};
    struct decision decision = {0};
    for (size_t i = 0; i < sizeof operations / sizeof operations[0] && !decision.allowed; i++) {
        const struct s3_operation_policy *row = s3_operation_policy(operations[i]);
        AUTO_VALUE(policy_values)
        values = decision_values(io, context, bucket, row->keys, &details);
        values.probe = &probe;
        struct s3_policy_question question = decision_question(&values, row->action);
        TRY(decision_make(&question, &decision));
        if (decision.allowed && context->permissions != NULL)
            decision.allowed =
                permissions_judge(context->permissions, &question) == S3_VERDICT_ALLOW;
    }
    *out_shown = decision.allowed;
    return S3_OK;
}

static void add_named_bucket(void *terms, struct slice name, bool is_prefix)
{
    selection_add(terms, is_prefix ? SELECT_PREFIX : SELECT_NAME, name);
}

/* A user has access through a policy of its own that names the bucket, through a bucket policy
 * whose principals can include it, or through an ACL, which needs BUCKET_CONFIG_OWNERSHIP. */
static void name_candidates(const struct context *context, struct bytes *terms)
{
    const struct slice words[] = {slice_of_text(context->user),
                                  slice_of_text(context->long_term_key), caller_role(context),
                                  SLICE_LITERAL("*"), SLICE_LITERAL("NotPrincipal")};
    struct attached_policy attached;
    *terms = (struct bytes){.max = SELECTION_BYTES_MAX};
    if (context->is_root || context->permissions == NULL || context->user[0] == '\0') {
        selection_add(terms, SELECT_PREFIX, SLICE_LITERAL(""));
        return;
    }
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        if (words[i].bytes > 0)
            selection_add(terms, SELECT_WORD, words[i]);
    }
    for (uint32_t i = 0; permissions_policy_at(context->permissions, i, &attached); i++)
        s3_policy_name_buckets(attached.policy, add_named_bucket, terms);
}

void bucket_filter_deinit(struct bucket_filter *filter)
{
    bytes_deinit(&filter->terms);
}

enum s3_error bucket_filter_init(struct io *io, struct context *context,
                                 struct bucket_filter *out_filter)
{
    struct bucket bucket = {0};
    struct request_details details = {0};
    struct decision decision;
    AUTO_VALUE(policy_values)
    values = decision_values(io, context, &bucket, S3_KEYS_GLOBAL, &details);
    struct s3_policy_question question =
        decision_question(&values, s3_operation_policy(S3_OP_LIST_BUCKETS)->action);
    TRY(decision_make(&question, &decision));
    *out_filter = (struct bucket_filter){.shows_all = decision.allowed};
    bool is_team = account_is_team(caller_account(context));
    if (is_team)
        account_select_buckets(caller_account(context), &out_filter->terms);
    if (decision.allowed)
        return S3_OK;
    enum cluster_dialect dialect = DIALECT_UNSET;
    if (!is_team)
        TRY(s3_error_from(cluster_dialect_find(io, context->gateway->options.meta, &dialect),
                          "policy dialect"));
    /* MinIO filters the list after an explicit Deny too. */
    if (decision.denied_by != NULL && dialect != DIALECT_MINIO)
        return decision_refuse(&question, &decision);
    if (!is_team)
        name_candidates(context, &out_filter->terms);
    /* With a late dialect both rules must hold, so that users from before it see no new names. */
    out_filter->follows_minio = dialect_is_minio(dialect);
    out_filter->follows_shale = dialect != DIALECT_MINIO;
    /* An Allow on all buckets, as in `writeonly`, names none, so it must not reveal their names
     * unless it is for listing. Only such an Allow matches a name that no bucket can have. */
    bucket.name[0] = '!';
    for (unsigned i = 1; i < ACCESS_COUNT && out_filter->follows_shale; i++) {
        bool on_all_buckets = false;
        TRY(has_access(&values, i, &on_all_buckets));
        out_filter->ignored_actions |= (unsigned)on_all_buckets << i;
    }
    return S3_OK;
}

struct bucket_iterator bucket_filter_iterator(const struct context *context,
                                              const struct bucket_filter *filter,
                                              struct slice prefix, struct slice after)
{
    struct selection candidates = selection_of(
        account_is_team(caller_account(context)) ? 0 : BUCKET_CONFIG_BIT(BUCKET_CONFIG_OWNERSHIP),
        &filter->terms);
    bool is_narrowed = !filter->shows_all || account_is_team(caller_account(context));
    return (struct bucket_iterator){.client = context->gateway->options.meta,
                                    .prefix = prefix,
                                    .after = after,
                                    .looks_up = is_narrowed,
                                    .kinds = DECISION_KINDS,
                                    .selection = is_narrowed ? candidates : (struct selection){0}};
}

/* While it exists, decisions read the settings that have come with a listed bucket. */
struct lent_lookup {
    struct context *context;
    struct bucket_lookup own;
};

static struct lent_lookup lend_lookup(struct context *context, const struct bucket_iterator *listed)
{
    struct lent_lookup lent = {context, context->lookup};
    assert(listed->looks_up);
    context->lookup = listed->lookup;
    return lent;
}

static void lent_lookup_deinit(struct lent_lookup *lent)
{
    lent->context->lookup = lent->own;
}

enum s3_error bucket_filter_shows(struct io *io, struct context *context,
                                  struct bucket_filter *filter,
                                  const struct bucket_iterator *listed, bool *out_shown)
{
    const struct bucket *bucket = listed->bucket;
    struct request_details details = {0};
    if (listed->looks_up && ++filter->judged_count % BUCKETS_PER_TURN == 0)
        TRY(s3_error_from(io_yield(io), "bucket list"));
    bool is_hidden = bucket_is_hidden(bucket) || decision_is_foreign(context, bucket);
    *out_shown = filter->shows_all && !decision_hides_bucket(context, bucket) && !is_hidden;
    if (filter->shows_all || is_hidden)
        return S3_OK;
    *out_shown = !filter->follows_shale;
    AUTO_VALUE(lent_lookup) lent = lend_lookup(context, listed);
    AUTO_VALUE(policy_values)
    values = decision_values(io, context, bucket, S3_KEYS_GLOBAL, &details);
    for (unsigned i = 0; i < ACCESS_COUNT && !*out_shown; i++)
        if ((filter->ignored_actions & 1u << i) == 0)
            TRY(has_access(&values, i, out_shown));
    if (*out_shown && filter->follows_minio)
        TRY(is_shown_by_minio(io, context, bucket, out_shown));
    return S3_OK;
}

enum s3_error visibility_of_setting(struct io *io, struct context *context,
                                    const struct bucket_iterator *listed,
                                    enum s3_operation operation, bool *out_allowed)
{
    const struct s3_operation_policy *row = s3_operation_policy(operation);
    struct request_details details = {0};
    struct decision decision = {.allowed = true};
    if (!decision_is_foregone(context, listed->bucket)) {
        AUTO_VALUE(lent_lookup) lent = lend_lookup(context, listed);
        AUTO_VALUE(policy_values)
        values = decision_values(io, context, listed->bucket, row->keys, &details);
        values.probe = &(struct listing_probe){.prefix = SLICE_LITERAL("")};
        struct s3_policy_question question = decision_question(&values, row->action);
        TRY(decision_make(&question, &decision));
    }
    *out_allowed = decision.allowed;
    return S3_OK;
}
