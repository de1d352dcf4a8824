/* The route /buckets/slashes: what the leading slash of a key means (gateway/bucket_slashes.h). */
#include "admin_call.h"

#include "admin_json.h"
#include "base/mem.h"
#include "gateway/bucket.h"
#include "gateway/bucket_slashes.h"
#include "meta/site_fence.h"

static const char *const NAMES[] = {
    [SLASHES_KEEP] = "keep", [SLASHES_STRIP] = "strip", [SLASHES_MIXED] = "mixed"};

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
    for (uint8_t rule = SLASHES_KEEP; rule <= (uint8_t)SLASHES_MIXED; rule++) {
        if (slice_equal_text(choice, NAMES[rule]))
            TRY(bucket_configure(io, meta, bucket, BUCKET_CONFIG_SLASHES, slice_of(&rule, 1),
                                 conflict));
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
                         "%s has a key that starts with a slash; copy "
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
