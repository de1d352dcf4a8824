/* See admin_bucket_slashes.h. */
#include "admin_bucket_slashes.h"

#include "admin_json.h"
#include "gateway/bucket.h"
#include "gateway/bucket_slashes.h"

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

static enum err access_bucket(struct io *io, const struct admin_call *call, struct slice choice,
                              const struct setting_conflict **conflict, json_t **out_response)
{
    struct bucket bucket;
    struct bucket_slashes slashes;
    TRY(meta_bucket_find(io, call->meta, admin_query_text(call->query, "bucket"), &bucket));
    for (unsigned rule = SLASHES_KEEP; rule <= SLASHES_MIXED; rule++) {
        if (slice_equal_text(choice, NAMES[rule]))
            TRY(change_rule(io, call->meta, &bucket, (uint8_t)rule, conflict));
    }
    TRY(bucket_slashes_find(io, call->meta, &bucket, &slashes));
    *out_response = json_pack("{s:o, s:s, s:b}", "bucket", admin_json_text(bucket.name), "slashes",
                              NAMES[slashes.rule], "stored", slashes.source == SLASHES_STORED);
    return OK;
}

struct admin_result admin_serve_bucket_slashes(struct io *io, const struct admin_call *call)
{
    struct slice choice = admin_query_text(call->query, "slashes");
    const char *action =
        choice.bytes > 0 ? "set the rule for leading slashes" : "show the rule for leading slashes";
    const struct setting_conflict *conflict = NULL;
    json_t *response = NULL;
    enum err err = access_bucket(io, call, choice, &conflict, &response);
    if (err == ERR_NOT_FOUND)
        return admin_failure(404, action, "no such bucket");
    if (err == ERR_INVALID && conflict != NULL)
        return admin_failure(409, action, "%s", conflict->cause);
    return err == OK ? admin_ok(response) : admin_failure_of(action, err);
}
