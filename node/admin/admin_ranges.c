/* The key ranges of the metadata on the admin listener (docs/reference/ranges.md). */
#include "admin_call.h"

#include "admin_ids.h"
#include "admin_json.h"
#include "base/mem.h"
#include "base/text.h"
#include "meta/iterators.h"
#include "range_plan.h"
#include "range_survey.h"
#include "s3/name.h"
#include "storaged/topology.h"

#include <inttypes.h>

enum { SPLIT_RETRY_MS = 50 };

static const char *const THRESHOLD_NAMES[RANGE_THRESHOLD_COUNT] = {
    [RANGE_SPLIT_BYTES] = "split_bytes", [RANGE_SPLIT_OPERATIONS] = "split_operations"};

static struct admin_result refuse_with(const struct admin_call *call, const char *action,
                                       enum err err)
{
    const char *obstacle = call->admin->readiness.reason;
    if (err == ERR_OUTCOME_UNKNOWN)
        return admin_failure_of(action, err);
    return admin_failure(503, action, "the metadata is unavailable; %s",
                         obstacle[0] != '\0' ? obstacle : "try again when the cluster is ready");
}

/* --- listing --- */

/* A bound outlives its bucket, which then has no name. */
static json_t *describe_start(const struct key_range *range)
{
    if (range->group == META_ROOT_GROUP)
        return json_null();
    AUTO_STRING key = slice_to_text(key_bound_position(&range->start).key);
    return json_pack("{s:n, s:o}", "bucket", "key", admin_json_text(key));
}

static bool has_offline_voter(const struct meta_voter_set *voters)
{
    for (uint32_t i = 0; i < voters->count; i++) {
        if (!voters->of[i].runs)
            return true;
    }
    return false;
}

static const char *state_name(const struct range_entry *entry, const struct surveyed_range *range)
{
    if (!range->is_available)
        return "unavailable";
    if (has_offline_voter(&range->report.voters.current))
        return "degraded";
    if (entry->pending_child != 0 || range->report.is_splitting)
        return "splitting";
    if (!range_hints_are_empty(&entry->hints))
        return "moving";
    return range->report.is_settled ? "ok" : "degraded";
}

static json_t *describe_voters(struct node *node, const struct range_report *report)
{
    json_t *voters = json_array();
    for (uint32_t i = 0; i < report->voters.current.count; i++) {
        const struct meta_voter *voter = &report->voters.current.of[i];
        uint64_t own = storage_identity_of(node_storage(node))->node_id;
        uint64_t host = voter->host != 0 ? voter->host : own;
        (void)json_array_append_new(
            voters, json_pack("{s:o, s:o, s:b, s:b}", "host", admin_describe_id(host), "address",
                              admin_describe_address(node, host), "online", (int)voter->runs,
                              "leads", (int)(voter->host == report->leader_host)));
    }
    return voters;
}

static json_t *describe_range(struct node *node, const struct range_entry *entry,
                              const struct surveyed_range *range)
{
    const struct range_report *report = &range->report;
    return json_pack("{s:o, s:o, s:s, s:o, s:o, s:o}", "id", admin_json_number(entry->range.group),
                     "start", describe_start(&entry->range), "state", state_name(entry, range),
                     "bytes", range->is_available ? admin_json_number(report->bytes) : json_null(),
                     "operations_per_second",
                     range->is_available ? admin_json_number(report->operations) : json_null(),
                     "voters", describe_voters(node, report));
}

static void name_starts(const struct range_directory *directory, const struct bucket *bucket,
                        json_t *ranges)
{
    for (uint32_t i = 1; i < directory->count; i++) {
        if (directory->entries[i].range.start.bucket_id == bucket->id)
            (void)json_object_set_new(json_object_get(json_array_get(ranges, i), "start"), "bucket",
                                      admin_json_text(bucket->name));
    }
}

static enum err name_buckets(struct io *io, struct meta_client *meta,
                             const struct range_directory *directory, json_t *ranges)
{
    AUTO_VALUE(bucket_iterator) buckets = {.client = meta};
    while (directory->count > 1 && bucket_iterator_next(io, &buckets))
        name_starts(directory, buckets.bucket, ranges);
    return buckets.err;
}

static enum err describe_settings(struct io *io, struct node *node, json_t *answer)
{
    struct range_settings settings;
    TRY(range_settings_read(io, node_meta_client(node), node_cluster(node) == NULL, &settings));
    for (unsigned i = 0; i < RANGE_THRESHOLD_COUNT; i++) {
        uint64_t value = settings.thresholds[i];
        (void)json_object_set_new(answer, THRESHOLD_NAMES[i],
                                  value == RANGE_THRESHOLD_OFF ? json_null()
                                                               : admin_json_number(value));
    }
    return OK;
}

static uint32_t count_max(struct io *io, struct node *node)
{
    return node_cluster(node) == NULL ? range_count_max_of_single_host(io_reactor_count(io))
                                      : range_count_max(meta_group_eligible_hosts(node_meta(node)));
}

static bool can_split(struct io *io, struct node *node)
{
    return count_max(io, node) > 1;
}

static enum err describe_all(struct io *io, struct node *node, json_t *answer)
{
    AUTO(range_survey) survey = NULL;
    TRY(describe_settings(io, node, answer));
    TRY(range_survey_take(io, node_meta_client(node), &survey));
    json_t *ranges = json_array();
    (void)json_object_set_new(answer, "can_split", json_boolean(can_split(io, node)));
    (void)json_object_set_new(answer, "ranges", ranges);
    for (uint32_t i = 0; i < survey->directory->count; i++)
        (void)json_array_append_new(
            ranges, describe_range(node, &survey->directory->entries[i], &survey->ranges[i]));
    return name_buckets(io, node_meta_client(node), survey->directory, ranges);
}

/* Takes `answer`. */
static struct admin_result respond(const struct admin_call *call, const char *action, enum err err,
                                   json_t *answer)
{
    if (err == OK)
        return admin_ok(answer);
    json_decref(answer);
    return refuse_with(call, action, err);
}

struct admin_result admin_list_ranges(struct io *io, const struct admin_call *call)
{
    json_t *answer = json_object();
    enum err err = describe_all(io, call->node, answer);
    return respond(call, "list the key ranges", err, answer);
}

/* --- thresholds --- */

static bool parse_threshold(const struct admin_query *query, enum range_threshold *out_threshold,
                            uint64_t *out_value)
{
    for (unsigned i = 0; i < RANGE_THRESHOLD_COUNT; i++) {
        struct slice text = admin_query_text(query, THRESHOLD_NAMES[i]);
        if (text.data == NULL)
            continue;
        *out_threshold = i;
        *out_value = slice_equal_text(text, "off") ? RANGE_THRESHOLD_OFF : RANGE_THRESHOLD_DEFAULT;
        return slice_equal_text(text, "off") || slice_equal_text(text, "default") ||
               (text_parse_u64(text, RANGE_THRESHOLD_MAX, out_value) == OK &&
                *out_value >= range_threshold_min(i));
    }
    return false;
}

struct admin_result admin_set_range_threshold(struct io *io, const struct admin_call *call)
{
    static const char action[] = "set the split threshold";
    enum range_threshold threshold = RANGE_SPLIT_BYTES;
    uint64_t value = 0;
    if (!parse_threshold(call->query, &threshold, &value))
        return admin_failure(
            400, action,
            "specify either a size of at least %" PRIu64 " KiB (split_bytes) or at least %" PRIu64
            " operations per second (split_operations); off and default are also accepted",
            range_threshold_min(RANGE_SPLIT_BYTES) >> 10,
            range_threshold_min(RANGE_SPLIT_OPERATIONS));
    json_t *answer = json_pack("{s:b}", "can_split", (int)can_split(io, call->node));
    enum err err = range_threshold_put(io, call->meta, threshold, value);
    if (err == OK)
        err = describe_settings(io, call->node, answer);
    return respond(call, action, err, answer);
}

/* --- splitting --- */

/* ERR_BUSY: no range starts at `at` yet. *out_is_recorded: one will, whatever happens now. */
static enum err try_split(struct io *io, struct node *node, struct key_position at,
                          uint64_t *out_group, bool *out_is_recorded)
{
    struct meta_client *meta = node_meta_client(node);
    AUTO(range_directory) directory = NULL;
    TRY(meta_ranges_list(io, meta, &directory));
    const struct range_entry *owner = directory->entries;
    while (!key_range_contains(&owner->range, at))
        owner++;
    if (key_position_compare(key_bound_position(&owner->range.start), at) == 0) {
        *out_group = owner->range.group;
        return OK;
    }
    /* The range's previous split has to be complete first. */
    bool is_idle = false;
    TRY(meta_range_advance(io, meta, owner->range.group, &is_idle));
    if (!is_idle || *out_is_recorded)
        return ERR_BUSY;
    if (directory->count >= count_max(io, node) ||
        range_count_fills_drives(directory->count, meta_group_eligible_hosts(node_meta(node)),
                                 storage_metadata_drive_bytes_min(node_storage(node))))
        return FAIL(ERR_LIMIT, "too many ranges count=%u", directory->count);
    enum err err = meta_range_split_begin(io, meta, owner->range.group, at, out_group);
    *out_is_recorded = err == OK;
    return err == OK || err == ERR_INVALID ? ERR_BUSY : err; /* invalid: it has just split */
}

static enum err split(struct io *io, struct node *node, struct key_position at, uint64_t *out_group,
                      bool *out_is_recorded)
{
    enum err err = try_split(io, node, at, out_group, out_is_recorded);
    while (err == ERR_BUSY && io_now_ns(io) + IO_NS_PER_S < io_deadline(io)) {
        TRY(io_sleep_ms(io, SPLIT_RETRY_MS));
        err = try_split(io, node, at, out_group, out_is_recorded);
    }
    return err;
}

static_assert((int)S3_KEY_BYTES_MAX <= (int)META_KEY_BYTES_MAX, "every key can be a bound");

static struct admin_result respond_to_split(const struct admin_call *call, enum err err,
                                            uint64_t group, bool is_recorded)
{
    static const char action[] = "split the key range";
    if (err == OK || is_recorded)
        return admin_ok(json_pack("{s:o, s:b, s:b}", "id", admin_json_number(group), "created",
                                  (int)is_recorded, "pending", (int)(err != OK)));
    if (err == ERR_NOT_FOUND)
        return admin_failure(404, action, "the bucket does not exist");
    if (err == ERR_PRECONDITION)
        return admin_failure(
            409, action,
            "the bucket is kept together so that its directories can be renamed "
            "without copying data; to give that up, run `shale admin ranges keep-together "
            "BUCKET off`");
    if (err == ERR_LIMIT)
        return admin_failure(409, action, "these hosts cannot keep more ranges");
    if (err == ERR_BUSY)
        return admin_failure(409, action, "its previous split is not complete; try again later");
    return refuse_with(call, action, err);
}

struct admin_result admin_split_range(struct io *io, const struct admin_call *call)
{
    struct meta_client *meta = call->meta;
    struct key_position at = {.key = admin_query_text(call->query, "key")};
    if (s3_key_prefix_check(at.key) != S3_OK)
        return admin_failure(400, "split the key range",
                             "specify a bucket, and optionally a key of up to 1024 bytes of UTF-8");
    if (!can_split(io, call->node) || node_has_recovery_hold(call->node))
        return admin_failure(409, "split the key range",
                             can_split(io, call->node)
                                 ? "a recovery has yet to be accepted"
                                 : "that needs at least three hosts with the meta role, or a "
                                   "single host with eight reactors");
    struct bucket bucket = {0};
    uint64_t group = 0;
    bool is_recorded = false;
    enum err err = meta_bucket_find(io, meta, admin_query_text(call->query, "bucket"), &bucket);
    at.bucket_id = bucket.id;
    if (err == OK)
        err = split(io, call->node, at, &group, &is_recorded);
    return respond_to_split(call, err, group, is_recorded);
}

/* --- keeping a bucket together --- */

static uint32_t count_ranges(const struct range_directory *directory, uint64_t bucket_id)
{
    uint32_t count = 1;
    for (uint32_t i = 0; i < directory->count; i++) {
        const struct range_entry *entry = &directory->entries[i];
        count += entry->range.start.bucket_id == bucket_id && entry->range.start.key_bytes > 0;
        count += entry->pending_child != 0 && entry->pending_at.bucket_id == bucket_id &&
                 entry->pending_at.key_bytes > 0;
    }
    return count;
}

/* Sets `splits` first, unless it is NULL. */
static enum err describe_bucket(struct io *io, struct meta_client *meta, struct slice name,
                                const enum bucket_splits *splits, json_t **out_answer)
{
    static const char *const names[] = {
        [SPLITS_BY_DEFAULT] = "auto", [SPLITS_FORBIDDEN] = "on", [SPLITS_ALLOWED] = "off"};
    struct bucket bucket;
    enum bucket_splits stored = SPLITS_BY_DEFAULT;
    AUTO(range_directory) directory = NULL;
    TRY(meta_bucket_find(io, meta, name, &bucket));
    if (splits != NULL)
        TRY(meta_bucket_splits_put(io, meta, bucket.id, *splits));
    TRY(meta_bucket_splits_find(io, meta, bucket.id, &stored));
    TRY(meta_ranges_list(io, meta, &directory));
    if (stored > SPLITS_ALLOWED)
        return FAIL(ERR_CORRUPT, "unknown setting for splits=%d", (int)stored);
    *out_answer = json_pack("{s:s, s:o}", "keep_together", names[stored], "ranges",
                            admin_json_number(count_ranges(directory, bucket.id)));
    return OK;
}

static struct admin_result respond_for_bucket(struct io *io, const struct admin_call *call,
                                              const char *action, const enum bucket_splits *splits)
{
    json_t *answer = NULL;
    enum err err =
        describe_bucket(io, call->meta, admin_query_text(call->query, "bucket"), splits, &answer);
    if (err == ERR_NOT_FOUND)
        return admin_failure(404, action, "the bucket does not exist");
    return respond(call, action, err, answer);
}

struct admin_result admin_show_bucket_ranges(struct io *io, const struct admin_call *call)
{
    return respond_for_bucket(io, call, "show the key ranges of the bucket", NULL);
}

struct admin_result admin_keep_bucket_together(struct io *io, const struct admin_call *call)
{
    static const char action[] = "set whether the bucket is kept together";
    struct slice value = admin_query_text(call->query, "keep_together");
    enum bucket_splits splits = slice_equal_text(value, "on")    ? SPLITS_FORBIDDEN
                                : slice_equal_text(value, "off") ? SPLITS_ALLOWED
                                                                 : SPLITS_BY_DEFAULT;
    return respond_for_bucket(io, call, action, &splits);
}
