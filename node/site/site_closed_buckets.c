/* See site_closed_buckets.h. */
#include "site_closed_buckets.h"

#include "base/mem.h"
#include "meta/settings.h"
#include "snapshot_status.h"

#define STATEMENT_ID "UntilSiteResume"

struct stored_policy {
    struct bytes stored;
    struct slice dialect; /* what precedes the document */
    json_t *document;
    json_t *statements; /* an array, which the document owns */
    size_t own;         /* the index of the statement, or SIZE_MAX */
};

static void stored_policy_deinit(struct stored_policy *policy)
{
    bytes_deinit(&policy->stored);
    json_decref(policy->document);
}

/* Its statements are always an array. NULL: it is malformed. */
static json_t *parse(struct slice text, size_t flags, struct slice *out_dialect)
{
    *out_dialect = slice_first(text, slice_find(text, '{'));
    text = slice_skip(text, out_dialect->bytes);
    json_t *document = text.bytes > 0 ? json_loadb((const char *)text.data, text.bytes, flags, NULL)
                                      : json_pack("{s:s}", "Version", "2012-10-17");
    json_t *statement = json_object_get(document, "Statement");
    if (document != NULL && !json_is_array(statement))
        site_set(document, "Statement", json_pack("[O*]", statement));
    return document;
}

bool site_policies_are_equal(struct slice one, struct slice other)
{
    struct slice dialects[2];
    json_auto_t *first = parse(one, JSON_REJECT_DUPLICATES, &dialects[0]);
    json_auto_t *second = parse(other, JSON_REJECT_DUPLICATES, &dialects[1]);
    return slice_equal(dialects[0], dialects[1]) && json_equal(first, second);
}

static enum err load(struct io *io, struct site_run *run, const struct bucket *bucket,
                     struct stored_policy *policy)
{
    *policy =
        (struct stored_policy){.stored = {.max = META_BUCKET_CONFIG_BYTES_MAX}, .own = SIZE_MAX};
    TRY(snapshot_config_find(io, run->meta, bucket->id, BUCKET_CONFIG_POLICY, &policy->stored));
    policy->document = parse(bytes_slice(&policy->stored), 0, &policy->dialect);
    if (policy->document == NULL)
        return FAIL(ERR_CORRUPT, "malformed bucket policy bucket=%s", bucket->name);
    policy->statements = json_object_get(policy->document, "Statement");
    for (size_t i = 0; i < json_array_size(policy->statements); i++) {
        if (strcmp(site_text(json_array_get(policy->statements, i), "Sid"), STATEMENT_ID) == 0)
            policy->own = i;
    }
    return OK;
}

static enum err store(struct io *io, struct site_run *run, const struct bucket *bucket,
                      const struct stored_policy *policy)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    AUTO_STRING text = json_dumps(policy->document, JSON_COMPACT);
    if (json_array_size(policy->statements) > 0) {
        bytes_append(&value, policy->dialect);
        bytes_append_text(&value, text);
    }
    if (value.overflow)
        return FAIL(ERR_LIMIT, "the policy is too long bucket=%s", bucket->name);
    return meta_bucket_config_replace(io, run->meta, bucket->id, BUCKET_CONFIG_POLICY,
                                      bytes_slice(&policy->stored), bytes_slice(&value));
}

static enum err find(struct io *io, struct site_run *run, const struct bucket *bucket,
                     void *has_any)
{
    AUTO_VALUE(stored_policy) policy;
    enum err err = load(io, run, bucket, &policy);
    *(bool *)has_any |= err == OK && policy.own != SIZE_MAX;
    return err == ERR_CORRUPT ? OK : err;
}

static enum err report(struct io *io, struct site_run *run, const struct bucket *bucket,
                       void *buckets)
{
    bool is_restricted = false;
    TRY(find(io, run, bucket, &is_restricted));
    if (is_restricted)
        (void)json_array_append_new(
            buckets, json_pack("{s:s}", "name", bucket->name)); /* only memory can fail */
    return OK;
}

enum err site_find_closed(struct site_run *run, bool *out_has_any)
{
    *out_has_any = false;
    return site_visit_all(run, find, out_has_any);
}

enum err site_list_closed(struct site_run *run, struct waiting_list list)
{
    return site_visit_all(run, report, list.restricted);
}

static enum err release(struct io *io, struct site_run *run, const struct bucket *bucket,
                        void *context)
{
    (void)context;
    AUTO_VALUE(stored_policy) policy;
    enum err err = load(io, run, bucket, &policy);
    if (err != OK || policy.own == SIZE_MAX)
        return err == ERR_CORRUPT ? OK : err;
    (void)json_array_remove(policy.statements, policy.own); /* it is there */
    return store(io, run, bucket, &policy);
}

enum err site_open_closed(struct site_run *run, const struct bucket *bucket, bool is_dry_run,
                          bool *has_any)
{
    struct site_cuts cuts = run->cuts;
    bool is_closed = bucket == NULL && cuts.has_exposed;
    if (bucket != NULL && cuts.has_exposed)
        TRY(find(run->io, run, bucket, &is_closed));
    *has_any |= is_closed;
    if (!is_closed || is_dry_run)
        return OK;
    TRY(bucket != NULL ? release(run->io, run, bucket, NULL) : site_visit_all(run, release, NULL));
    TRY(site_find_closed(run, &cuts.has_exposed));
    return site_cuts_store(run, &cuts);
}
