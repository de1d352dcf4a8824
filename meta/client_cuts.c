/* See meta/cuts.h. */
#include "meta/cuts.h"

#include "install_calls.h"
#include "query_cut.h"
#include "runtime/deadline.h"

enum { SETTLE_WAIT_MS = 1000 };

struct cut_sweep {
    struct command_cut command;
    bool has_skipped, weighs;
    uint64_t after_bucket;
    struct cut_survey survey;
    struct key_bound stale_lock;
};

static void skip_range(const struct key_range *range, void *context)
{
    (void)range;
    ((struct cut_sweep *)context)->has_skipped = true;
}

static enum err sweep_ranges(struct io *io, struct meta_client *client, uint64_t scope,
                             client_visit_fn *visit, struct cut_sweep *sweep)
{
    return client_sweep_available(io, client, scope_start(scope), scope_end(scope), visit,
                                  skip_range, sweep);
}

/* --- generations --- */

static enum err propose(struct io *io, struct meta_client *client, uint64_t group,
                        const struct cut_sweep *sweep)
{
    struct command command = {.type = COMMAND_CUT, .cut = sweep->command};
    return client_propose_to(io, client, group, &command, &(struct result){0});
}

/* It reads first, because many buckets share a range. */
static enum err enter_range(struct io *io, struct meta_client *client,
                            const struct key_range *range, void *context)
{
    const struct cut_sweep *sweep = context;
    struct range_cuts_query query = {0};
    TRY(client_query_at(io, client, range->group, &range_cuts_query, &query));
    return query.generation == sweep->command.entry.generation
               ? OK
               : propose(io, client, range->group, sweep);
}

enum err meta_cut_enter(struct io *io, struct meta_client *client, uint64_t bucket_id,
                        struct cut_entry entry)
{
    struct cut_sweep sweep = {.command.entry = entry};
    assert(entry.stage != CUT_OPEN);
    TRY(sweep_ranges(io, client, bucket_id, enter_range, &sweep));
    return sweep.has_skipped ? FAIL(ERR_TIMEOUT, "a key range is unavailable") : OK;
}

/* Also the root, for the sake of a child that it may get before it is sealed. */
static enum err announce_range(struct io *io, struct meta_client *client,
                               const struct key_range *range, void *context)
{
    return propose(io, client, range->group, context);
}

static enum err seal_range(struct io *io, struct meta_client *client, const struct key_range *range,
                           void *context)
{
    return range->group == META_ROOT_GROUP ? OK : propose(io, client, range->group, context);
}

enum err meta_cut_open(struct io *io, struct meta_client *client, uint64_t cut, bool *out_is_whole)
{
    struct cut_sweep sweep = {
        .command = {.entry = {.generation = cut, .stage = CUT_OPEN}, .announces = true}};
    TRY(sweep_ranges(io, client, CLUSTER_SCOPE, announce_range, &sweep));
    sweep.command.announces = false;
    TRY(propose(io, client, META_ROOT_GROUP, &sweep));
    TRY(sweep_ranges(io, client, CLUSTER_SCOPE, seal_range, &sweep));
    *out_is_whole = !sweep.has_skipped;
    return OK;
}

enum err meta_cut_allow_early(struct io *io, struct meta_client *client, uint64_t cut,
                              uint64_t bytes)
{
    struct cut_sweep sweep = {
        .command = {.entry = {.generation = cut, .stage = CUT_OPEN}, .early_bytes = bytes}};
    assert(bytes > 0);
    return sweep_ranges(io, client, CLUSTER_SCOPE, announce_range, &sweep);
}

static void add_weight(struct cut_weight *sum, const struct cut_weight *part)
{
    if (part->largest_bytes > sum->largest_bytes) {
        sum->largest = part->largest;
        sum->largest_bytes = part->largest_bytes;
        sum->arrival_ms = part->arrival_ms;
    }
    sum->deleted_bytes += part->deleted_bytes;
    sum->backlog_bytes += part->backlog_bytes;
    if (part->early_bytes < sum->early_bytes)
        sum->early_bytes = part->early_bytes;
}

static enum err survey_range(struct io *io, struct meta_client *client,
                             const struct key_range *range, void *context)
{
    struct cut_sweep *sweep = context;
    struct cut_survey_query query = {.request = {.cut = sweep->command.entry.generation,
                                                 .after_bucket = sweep->after_bucket,
                                                 .now_ms = io_wall_ms(io),
                                                 .weighs = sweep->weighs}};
    struct cut_survey *sum = &sweep->survey;
    const struct cut_survey *part = &query.survey.cut;
    TRY(client_query_in(io, client, range, &cut_survey_query, &query));
    if (range->group == META_ROOT_GROUP)
        sum->last_bucket_id = part->last_bucket_id;
    if (part->generation > sum->generation)
        sum->generation = part->generation;
    sum->is_closed |= part->is_closed;
    sum->is_announced |= part->is_announced;
    sum->is_broken |= part->is_broken;
    sum->is_renaming |= part->is_renaming;
    sum->has_later |= part->has_later;
    sum->has_failed |= part->has_failed;
    sum->has_skipped |= part->has_skipped;
    for (uint32_t i = 0; i < part->sending_count && sum->sending_count + i < CUT_BUCKETS_LISTED;
         i++)
        sum->sending[sum->sending_count + i] = part->sending[i];
    sum->sending_count += part->sending_count;
    add_weight(&sum->weight, &part->weight);
    if (query.survey.stale_lock.bucket_id != 0)
        sweep->stale_lock = query.survey.stale_lock;
    return OK;
}

static enum err survey_all(struct io *io, struct meta_client *client, uint64_t cut, bool weighs,
                           struct cut_survey *out_survey)
{
    struct cut_sweep sweep = {
        .command.entry.generation = cut,
        .weighs = weighs,
        .survey = {.last_bucket_id = UINT64_MAX, .weight.early_bytes = UINT64_MAX}};
    TRY(sweep_ranges(io, client, CLUSTER_SCOPE, survey_range, &sweep));
    if (sweep.survey.last_bucket_id == UINT64_MAX)
        return FAIL(ERR_TIMEOUT, "the root is unavailable");
    *out_survey = sweep.survey;
    out_survey->is_partial = sweep.has_skipped;
    if (sweep.stale_lock.bucket_id != 0) {
        SCOPED_TIMEOUT(io, SETTLE_WAIT_MS * IO_NS_PER_MS);
        (void)client_settle_rename(io, client, key_bound_position(&sweep.stale_lock), true,
                                   &(uint64_t){0}); /* or the next survey does */
    }
    return OK;
}

enum err meta_cut_survey(struct io *io, struct meta_client *client, uint64_t cut,
                         struct cut_survey *out_survey)
{
    return survey_all(io, client, cut, false, out_survey);
}

enum err meta_cut_weigh(struct io *io, struct meta_client *client, uint64_t cut,
                        struct cut_survey *out_survey)
{
    return survey_all(io, client, cut, true, out_survey);
}

enum err meta_cut_survey_after(struct io *io, struct meta_client *client, uint64_t cut,
                               uint64_t after_bucket, struct cut_survey *out_survey)
{
    struct cut_sweep sweep = {.command.entry.generation = cut, .after_bucket = after_bucket};
    assert(after_bucket != 0);
    TRY(sweep_ranges(io, client, CLUSTER_SCOPE, survey_range, &sweep));
    *out_survey = sweep.survey;
    return OK;
}

/* --- undo records --- */

static enum err undo_range(struct io *io, struct meta_client *client, const struct key_range *range,
                           void *context)
{
    struct command command = {.type = COMMAND_UNDO,
                              .undo.request = *(struct undo_request *)context};
    if (command.undo.request.done != 0)
        command.undo.after[0] = point_generation(command.undo.request.done + 1);
    for (;;) { /* the cursor rises */
        struct result result;
        TRY(client_propose_to(io, client, range->group, &command, &result));
        if (result.kind != RESULT_STAMP)
            return OK;
        command.undo.after[0] = result.written.stamp;
        command.undo.after[1] = result.written.modified_ms;
    }
}

enum err meta_undo_run(struct io *io, struct meta_client *client,
                       const struct undo_request *request)
{
    struct undo_request copy = *request;
    return client_sweep(io, client, scope_start(copy.bucket_id), scope_end(copy.bucket_id),
                        undo_range, &copy);
}

static enum err count_range(struct io *io, struct meta_client *client,
                            const struct key_range *range, void *context)
{
    struct undo_count_query *sum = context;
    struct undo_count_query query = {.request = sum->request, .records_max = sum->records_max};
    TRY(client_query_in(io, client, range, &undo_count_query, &query));
    sum->count.records += query.count.records;
    sum->count.versions += query.count.versions;
    sum->count.has_other_tags |= query.count.has_other_tags;
    if (query.count.retained_ms > sum->count.retained_ms)
        sum->count.retained_ms = query.count.retained_ms;
    return OK;
}

enum err meta_undo_count(struct io *io, struct meta_client *client,
                         const struct undo_request *request, uint32_t records_max,
                         struct undo_count *out_count)
{
    struct undo_count_query sum = {.request = *request, .records_max = records_max};
    TRY(client_sweep(io, client, scope_start(request->bucket_id), scope_end(request->bucket_id),
                     count_range, &sum));
    *out_count = sum.count;
    return OK;
}

enum err meta_undo_find(struct io *io, struct meta_client *client,
                        const struct point_version *version, uint64_t *out_record)
{
    struct undo_find_query query = {.version = *version};
    if (client_check_key(version->key) != OK || version->stamp == 0 ||
        stamp_is_preserved(version->stamp))
        return ERR_NOT_FOUND;
    TRY(client_query(io, client, &undo_find_query, &query));
    *out_record = query.record;
    return OK;
}

/* The live version comes first, because the entry that changes it also records it. */
enum err meta_point_version_find(struct io *io, struct meta_client *client,
                                 const struct point_version *version, bool inline_too,
                                 struct object **out_object)
{
    struct version_ref ref = {VERSION_STAMPED, version->stamp};
    AUTO(object) object = NULL;
    enum err err =
        meta_version_find(io, client, version->bucket_id, version->key, &ref, inline_too, &object);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    TRY(meta_undo_find(io, client, version, &ref.stamp));
    if (ref.stamp != 0) {
        ref.choice = VERSION_PRESERVED;
        object_free(TAKE(object));
        TRY(meta_version_find(io, client, version->bucket_id, version->key, &ref, inline_too,
                              &object));
    }
    if (object == NULL || object->is_marker)
        return ERR_NOT_FOUND;
    object->shows_id = false;
    *out_object = TAKE(object);
    return OK;
}
