/* See admin_bucket_slashes.h. */
#include "admin_bucket_slashes.h"

#include "admin_json.h"
#include "base/mem.h"
#include "gateway/bucket.h"
#include "gateway/bucket_slashes.h"
#include "meta/site_fence.h"

enum { COMMIT_WAIT_MS = 1000 };

static const char *const NAMES[] = {
    [SLASHES_KEEP] = "keep", [SLASHES_STRIP] = "strip", [SLASHES_MIXED] = "mixed"};

/* A write that the former rule has admitted can commit after the check, so that is repeated. */
static enum err change_rule(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                            uint8_t rule, const struct setting_conflict **conflict)
{
    struct setting_change change = {
        .bucket = bucket, .kind = BUCKET_CONFIG_SLASHES, .value = slice_of(&rule, 1)};
    struct bucket_slashes before;
    TRY(bucket_slashes_find(io, meta, bucket, &before));
    TRY(bucket_configure(io, meta, bucket, change.kind, change.value, conflict));
    if (rule != SLASHES_STRIP || before.rule == SLASHES_STRIP)
        return OK;
    TRY(io_sleep_ms(io, COMMIT_WAIT_MS));
    TRY(bucket_setting_check(io, meta, &change, conflict));
    if (*conflict == NULL)
        return OK;
    /* Meanwhile "/a" may have been stored as "a", so only this rule finds everything. */
    rule = SLASHES_MIXED;
    TRY(meta_bucket_config_put(io, meta, bucket->id, change.kind, slice_of(&rule, 1)));
    return ERR_INVALID;
}

/* The stored rule can differ from a provisional one, which ignores uploads and snapshots. */
static enum err add_pending(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                            enum slash_rule rule, json_t *response)
{
    AUTO_STRING cause = NULL;
    AUTO_STRING use = NULL;
    enum err err = meta_site_check_open(io, meta, &cause);
    if (err != OK)
        return err == ERR_FENCED ? OK : err; /* the primary chooses */
    TRY(bucket_slashes_find_use(io, meta, bucket_id, &use));
    enum slash_rule pending = use != NULL ? SLASHES_MIXED : SLASHES_STRIP;
    if (pending != rule)
        json_object_set_new(response, "pending",
                            json_pack("{s:s, s:s*}", "slashes", NAMES[pending], "cause", use));
    return OK;
}

static enum err access_bucket(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                              struct slice choice, const struct setting_conflict **conflict,
                              json_t **out_response)
{
    struct bucket_slashes slashes;
    for (unsigned rule = SLASHES_KEEP; rule <= SLASHES_MIXED; rule++) {
        if (slice_equal_text(choice, NAMES[rule]))
            TRY(change_rule(io, meta, bucket, (uint8_t)rule, conflict));
    }
    TRY(bucket_slashes_find(io, meta, bucket, &slashes));
    json_auto_t *response =
        json_pack("{s:o, s:s, s:b}", "bucket", admin_json_text(bucket->name), "slashes",
                  NAMES[slashes.rule], "stored", slashes.source == SLASHES_STORED);
    if (slashes.source == SLASHES_PROVISIONAL)
        TRY(add_pending(io, meta, bucket->id, slashes.rule, response));
    *out_response = TAKE(response);
    return OK;
}

static struct admin_result refuse(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                                  const char *action, const struct setting_conflict *conflict)
{
    AUTO_STRING use = NULL;
    if (conflict->error == S3_INVALID_BUCKET_STATE)
        (void)bucket_slashes_find_use(io, meta, bucket_id, &use); /* only for the message */
    if (use == NULL)
        return admin_failure(409, action, "%s", conflict->cause);
    return admin_failure(409, action,
                         "%s has a key that starts with a slash and would become unreachable; copy "
                         "what you need to other keys, then remove it",
                         use);
}

struct admin_result admin_serve_bucket_slashes(struct io *io, const struct admin_call *call)
{
    struct slice choice = admin_query_text(call->query, "slashes");
    const char *action =
        choice.bytes > 0 ? "set the rule for leading slashes" : "show the rule for leading slashes";
    const struct setting_conflict *conflict = NULL;
    json_t *response = NULL;
    struct bucket bucket;
    enum err err =
        meta_bucket_find(io, call->meta, admin_query_text(call->query, "bucket"), &bucket);
    if (err == OK)
        err = access_bucket(io, call->meta, &bucket, choice, &conflict, &response);
    if (err == ERR_NOT_FOUND)
        return admin_failure(404, action, "no such bucket");
    if (err == ERR_INVALID && conflict != NULL)
        return refuse(io, call->meta, bucket.id, action, conflict);
    return err == OK ? admin_ok(response) : admin_failure_of(action, err);
}
