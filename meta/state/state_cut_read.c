/* Reading what remains of a cut, and counting undo records; see state_cut.h. */
#include "state_cut.h"

#include "base/hash.h"
#include "state_install.h"
#include "state_split.h"
#include "view.h"

enum {
    /* A link that has failed for so long no longer keeps the others from their next cut. */
    LINK_ERROR_MS = 60000,
    STALE_LOCK_MS = 10000,
    WEIGHED_MARKS_MAX = 64, /* of a bucket */
    KEY_RECORDS_MAX = 1 << 18,
};

enum err state_applied_find(struct lane *lane, struct state *state, struct applied_row *out_applied)
{
    struct row_key key = row_key_table(TABLE_APPLIED);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct applied_row applied = {0};
    enum err err = read_row(lane, state, &key, &value);
    if (err != ERR_NOT_FOUND)
        TRY(err == OK ? applied_row_decode(bytes_slice(&value), &applied) : err);
    *out_applied = applied;
    return OK;
}

/* --- renames --- */

static void note_rename(struct cut_survey *survey, uint64_t generation, uint64_t cut)
{
    survey->is_renaming |= generation < cut;
    survey->has_later |= generation >= cut;
}

/* One that is still being checked or staged will commit in the present generation, or later. */
static enum err survey_prefixes(struct view *view, uint64_t bucket_id, uint64_t cut,
                                struct cut_survey *survey)
{
    struct row_key prefix = row_key_table(TABLE_PREFIX_LOCK);
    AUTO(kv_iterator) iterator = read_prefix(view->lane, view->state, view->snapshot, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&prefix));
    for (; kv_iterator_valid(iterator); kv_iterator_next(iterator)) {
        struct prefix_lock_row lock;
        TRY(prefix_lock_row_decode(kv_iterator_value(iterator), &lock));
        bool may_write =
            lock.is_committed || (lock.phase >= PHASE_PREPARED && lock.phase != PHASE_ABORTED);
        if (may_write && (bucket_id == 0 || lock.request.bucket_id == bucket_id))
            note_rename(survey, lock.site_generation, cut);
    }
    return kv_iterator_error(iterator);
}

static uint64_t bucket_of(struct slice row_key)
{
    struct decoder in = decoder_of(slice_skip(row_key, 1));
    return decode_key_u64(&in);
}

static enum err survey_keys(struct view *view, uint64_t cut, uint64_t now_ms,
                            struct range_survey *survey)
{
    struct row_key prefix = row_key_table(TABLE_RENAME_LOCK);
    AUTO(kv_iterator) iterator = read_prefix(view->lane, view->state, view->snapshot, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&prefix));
    for (; kv_iterator_valid(iterator); kv_iterator_next(iterator)) {
        struct key_position at = {.bucket_id = bucket_of(kv_iterator_key(iterator))};
        struct rename_lock_row lock;
        TRY(row_key_read_name(kv_iterator_key(iterator), TABLE_RENAME_LOCK, &at.key, NULL));
        TRY(rename_lock_row_decode(kv_iterator_value(iterator), &lock));
        if (!state_owns(view->state, at))
            continue;
        note_rename(&survey->cut, lock.site_generation, cut);
        if (mark_age_ms(lock.locked_ms, now_ms) >= STALE_LOCK_MS)
            key_bound_set(&survey->stale_lock, at);
    }
    return kv_iterator_error(iterator);
}

enum err state_cut_is_renaming(struct lane *lane, struct state *state, struct key_position at,
                               uint64_t cut, bool *out_is_renaming)
{
    if (at.key.bytes == 0) {
        struct view view = {.lane = lane, .state = state};
        struct cut_survey survey = {0};
        TRY(survey_prefixes(&view, at.bucket_id, cut, &survey));
        *out_is_renaming = survey.is_renaming;
        return OK;
    }
    struct row_key key = row_key_rename_lock(at.bucket_id, at.key);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct rename_lock_row lock = {.site_generation = cut};
    enum err err = read_row(lane, state, &key, &value);
    if (err != ERR_NOT_FOUND)
        TRY(err == OK ? rename_lock_row_decode(bytes_slice(&value), &lock) : err);
    *out_is_renaming = lock.site_generation < cut;
    return OK;
}

/* --- queues --- */

struct queue_ends {
    bool has_rows;
    struct queue_position first, last;
    uint64_t first_ms;
};

/* The foreign rows of a split count until they are cleaned up, which only delays the cut. */
static enum err find_ends(struct view *view, uint64_t bucket_id, uint64_t link_id, bool has_failed,
                          struct queue_ends *out_ends)
{
    struct row_key prefix = row_key_queue(bucket_id, link_id, has_failed);
    struct row_key end = row_key_queued(bucket_id, link_id, has_failed,
                                        (struct queue_position){UINT64_MAX, UINT64_MAX});
    struct queued_row first;
    AUTO(kv_iterator) iterator = read_prefix(view->lane, view->state, view->snapshot, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&prefix));
    *out_ends = (struct queue_ends){.has_rows = kv_iterator_valid(iterator)};
    if (!out_ends->has_rows)
        return kv_iterator_error(iterator);
    TRY(row_key_read_queued(kv_iterator_key(iterator), &link_id, &out_ends->first));
    TRY(queued_row_decode(kv_iterator_value(iterator), &first));
    out_ends->first_ms = position_has_generation(out_ends->first)
                             ? first.time_ms
                             : out_ends->first.queued_ms & ~QUEUE_BACK;
    kv_iterator_seek_before(iterator, row_key_slice(&end));
    TRY(kv_iterator_error(iterator));
    TRY(row_key_read_queued(kv_iterator_key(iterator), &link_id, &out_ends->last));

    return OK;
}

typedef enum err due_fn(struct view *view, uint64_t bucket_id, const struct queued_row *queued,
                        void *context);

/* The first `queue.max` marks that the cut has to send. */
static enum err visit_due(struct view *view, struct queue_query queue, uint64_t cut, due_fn *visit,
                          void *context)
{
    struct row_key prefix = row_key_queue(queue.bucket_id, queue.link_id, queue.has_failed);
    AUTO(kv_iterator) iterator = read_prefix(view->lane, view->state, view->snapshot, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&prefix));
    for (; queue.max > 0 && kv_iterator_valid(iterator); queue.max--, kv_iterator_next(iterator)) {
        struct queue_position position;
        struct queued_row queued;
        TRY(row_key_read_queued(kv_iterator_key(iterator), &queue.link_id, &position));
        if (!position_is_due(position, cut))
            break;
        TRY(queued_row_decode(kv_iterator_value(iterator), &queued));
        TRY(visit(view, queue.bucket_id, &queued, context));
    }
    return kv_iterator_error(iterator);
}

static enum err add_due_key(struct view *view, uint64_t bucket_id, const struct queued_row *queued,
                            void *context)
{
    struct due_keys *keys = context;
    (void)view;
    (void)bucket_id;
    assert(keys->count < DUE_KEYS_MAX);
    keys->hashes[keys->count++] = hash64_of(queued->key);
    return OK;
}

/* One view, because a mark can move between the two queues. Marks at the back of a queue are from
 * before cuts, and follow the later ones. */
enum err state_cut_due_keys(struct lane *lane, struct state *state, const struct queue_query *query,
                            uint64_t cut, struct due_keys *out_keys)
{
    AUTO_VALUE(view) view = view_open(lane, state);
    out_keys->count = 0;
    for (unsigned has_failed = 0; has_failed <= 1; has_failed++) {
        struct queue_query queue = {.bucket_id = query->bucket_id,
                                    .link_id = query->link_id,
                                    .has_failed = has_failed,
                                    .max = DUE_KEYS_MAX - out_keys->count};
        struct queue_ends ends;
        TRY(visit_due(&view, queue, cut, add_due_key, out_keys));
        TRY(find_ends(&view, queue.bucket_id, queue.link_id, has_failed, &ends));
        if (position_is_at_back(ends.last))
            out_keys->count = DUE_KEYS_MAX;
    }
    return OK;
}

/* Its id is 0 if the bucket has none. */
static enum err find_site_link(struct view *view, uint64_t bucket_id,
                               struct replication_link *out_link)
{
    struct slice value = {0};
    struct replication_config config;
    TRY(VIEW_READ(view, row_key_bucket_config(bucket_id, BUCKET_CONFIG_REPLICATION), bytes_row,
                  &value));
    TRY(replication_config_decode(value, &config));
    *out_link = (struct replication_link){0};
    for (uint32_t i = 0; i < config.link_count; i++) {
        if (config.links[i].is_site &&
            replication_link_has_enabled_rule(&config, config.links[i].id))
            *out_link = config.links[i];
    }
    return OK;
}

struct weighing {
    uint64_t cut, link_id;
    struct cut_weight *weight;
};

/* How much less the next cut would send of a held version, whose mark counts `bytes`. Only a null
 * version can be overwritten, and it is then the current one. */
static enum err weigh_held(struct view *view, struct key_position at,
                           const struct pending_version_row *row, uint64_t bytes,
                           struct cut_weight *weight)
{
    struct version_row held = {0}, current = {0};
    TRY(VIEW_READ(view, row_key_preserved(at.bucket_id, at.key, row->held.stamp), version_row,
                  &held));
    if (!row->is_gone)
        TRY(VIEW_READ(view, row_key_current(at.bucket_id, at.key), version_row, &current));
    bytes = held.bytes < bytes ? held.bytes : bytes; /* the mark can be from a replaced cut */
    if (!current.has_id && bytes > current.bytes)
        weight->deleted_bytes += bytes - current.bytes;
    return OK;
}

static enum err weigh_mark(struct view *view, uint64_t bucket_id, const struct queued_row *queued,
                           void *context)
{
    const struct weighing *weighing = context;
    struct cut_weight *weight = weighing->weight;
    struct key_position at = {bucket_id, queued->key};
    struct pending_version_row row = {.count = 0};
    TRY(VIEW_READ(view, row_key_pending(bucket_id, queued->key, queued->id), pending_version_row,
                  &row));
    bool is_deletion = row.held.cut == weighing->cut ? row.held.stamp == 0 : row.is_gone;
    if (is_deletion || !state_owns(view->state, at))
        return OK;
    for (const struct pending_mark *mark = row.marks; mark < row.marks + row.count; mark++) {
        uint64_t bytes = mark->link_id == weighing->link_id ? mark->bytes : 0;
        if (bytes > 0 && row.held.cut == weighing->cut && (row.is_gone || queued->id == 0))
            TRY(weigh_held(view, at, &row, bytes, weight));
        if (bytes <= weight->largest_bytes)
            continue;
        key_bound_set(&weight->largest, at);
        weight->largest_bytes = bytes;
        weight->arrival_ms = row.arrival_ms;
    }
    return OK;
}

static enum err weigh_link(struct view *view, uint64_t bucket_id, uint64_t link_id, uint64_t cut,
                           struct cut_survey *survey)
{
    struct links_row links = {.count = 0};
    struct queue_query queue = {.bucket_id = bucket_id, .link_id = link_id};
    TRY(VIEW_READ(view, row_key_1(TABLE_LINKS, bucket_id), links_row, &links));
    for (uint32_t i = 0; i < links.count; i++)
        survey->weight.backlog_bytes += links.of[i].id == link_id ? links.of[i].backlog.bytes : 0;
    queue.max = survey->sending_count < CUT_BUCKETS_LISTED ? WEIGHED_MARKS_MAX : 1;
    return visit_due(view, queue, cut, weigh_mark,
                     &(struct weighing){cut, link_id, &survey->weight});
}

static enum err survey_bucket(struct view *view, uint64_t bucket_id,
                              const struct survey_request *request, struct cut_survey *survey)
{
    uint64_t cut = request->cut;
    struct replication_link link;
    struct links_row links = {.count = 0};
    struct queue_ends waiting, failed;
    TRY(find_site_link(view, bucket_id, &link));
    if (link.id == 0)
        return OK;
    if (request->weighs)
        TRY(weigh_link(view, bucket_id, link.id, cut, survey));
    TRY(find_ends(view, bucket_id, link.id, false, &waiting));
    TRY(find_ends(view, bucket_id, link.id, true, &failed));
    /* A skip also covers later failures while one of its own remains, or a full standby would never
     * complete the cut that frees its space. */
    survey->has_skipped |= failed.has_rows && failed.first_ms < link.skipped_ms;
    survey->has_failed |= failed.has_rows && failed.first_ms >= link.skipped_ms;
    survey->has_later |= waiting.has_rows && !position_is_due(waiting.last, cut);
    if (!waiting.has_rows ||
        (!position_is_due(waiting.first, cut) && !position_is_at_back(waiting.last)))
        return OK;
    TRY(VIEW_READ(view, row_key_1(TABLE_LINKS, bucket_id), links_row, &links));
    for (uint32_t i = 0; i < links.count; i++) {
        const struct link_state *state = &links.of[i];
        if (state->id == link.id && state->error.bytes > 0 &&
            mark_age_ms(state->error_ms, request->now_ms) >= LINK_ERROR_MS) {
            survey->has_failed = true;
            return OK;
        }
    }
    if (survey->sending_count < CUT_BUCKETS_LISTED)
        survey->sending[survey->sending_count] = bucket_id;
    survey->sending_count++;
    return OK;
}

/* It visits only the buckets that have queued rows. */
enum err state_cut_survey(struct lane *lane, struct state *state,
                          const struct survey_request *request, struct range_survey *out_survey)
{
    uint64_t cut = request->cut, after_bucket = request->after_bucket;
    AUTO_VALUE(view) view = view_open(lane, state);
    struct applied_row applied = {0};
    const struct range_cuts *cuts = &applied.cuts;
    TRY(VIEW_READ(&view, row_key_table(TABLE_APPLIED), applied_row, &applied));
    bool is_announced = cuts->announced > cuts->generation;
    *out_survey = (struct range_survey){
        .cut = {.generation =
                    is_announced ? cuts->announced : cuts->generation + (cuts->early_bytes != 0),
                .last_bucket_id = applied.bucket_id,
                .is_closed = cuts->stage != CUT_OPEN || cuts->generation != cut,
                .is_announced = is_announced,
                .is_broken = cuts->is_broken,
                .weight.early_bytes = cuts->early_bytes}};
    TRY(survey_prefixes(&view, 0, cut, &out_survey->cut));
    TRY(survey_keys(&view, cut, request->now_ms, out_survey));
    if (out_survey->cut.is_closed)
        return OK;
    struct row_key table = row_key_table(TABLE_PENDING_QUEUE);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, view.snapshot, &table);
    uint64_t bucket_id = after_bucket;
    while (after_bucket == 0 || out_survey->cut.sending_count <= CUT_BUCKETS_LISTED) {
        struct row_key next = row_key_1(TABLE_PENDING_QUEUE, bucket_id + 1);
        kv_iterator_seek(iterator, row_key_slice(&next));
        if (!kv_iterator_valid(iterator))
            break;
        assert(bucket_of(kv_iterator_key(iterator)) > bucket_id); /* so the loop ends */
        bucket_id = bucket_of(kv_iterator_key(iterator));
        TRY(survey_bucket(&view, bucket_id, request, &out_survey->cut));
    }
    return kv_iterator_error(iterator);
}

/* --- undo records --- */

static uint64_t compliance_ms(const struct object_lock *lock)
{
    return lock->mode == LOCK_COMPLIANCE ? lock->until_ms : 0;
}

/* Note how a record differs from the live version, which may be gone. */
static enum err compare_with_live(struct lane *lane, struct state *state, uint64_t bucket_id,
                                  const struct preserved_index_row *indexed,
                                  struct undo_count *count)
{
    struct row_key key =
        row_key_preserved(bucket_id, indexed->key, STAMP_PRESERVED | indexed->born);
    AUTO_VALUE(bytes) recorded = {.max = ROW_VALUE_BYTES_MAX};
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct version_row former, row = {0};
    enum err err = read_row(lane, state, &key, &recorded);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    key = row_key_history(bucket_id, indexed->key, indexed->source_stamp);
    err = read_row(lane, state, &key, &value);
    key = row_key_current(bucket_id, indexed->key);
    if (err == ERR_NOT_FOUND)
        err = read_row(lane, state, &key, &value);
    if (err != ERR_NOT_FOUND)
        TRY(err == OK ? version_row_decode(bytes_slice(&value), &row) : err);
    TRY(version_row_decode(bytes_slice(&recorded), &former));
    bool exists = row.stamp == indexed->source_stamp;
    uint64_t until_ms = compliance_ms(&former.lock);
    count->has_other_tags |= exists && !slice_equal(row.tags, former.tags);
    if (until_ms > count->retained_ms && (!exists || until_ms > compliance_ms(&row.lock)))
        count->retained_ms = until_ms;
    return OK;
}

enum err state_undo_count(struct lane *lane, struct state *state,
                          const struct undo_request *request, uint32_t records_max,
                          struct undo_count *out_count)
{
    struct row_key first =
        row_key_preserved_index(request->bucket_id, point_generation(request->from + 1), 0);
    struct row_key end =
        row_key_preserved_index(request->bucket_id, point_generation(request->to + 1), 0);
    *out_count = (struct undo_count){0};
    if (request->from >= request->to)
        return OK;
    AUTO(kv_iterator) iterator =
        kv_iterator_new(lane, state_kv(state), NULL, row_key_slice(&first), row_key_slice(&end));
    kv_iterator_seek(iterator, row_key_slice(&first));
    for (; kv_iterator_valid(iterator) && out_count->records < records_max;
         kv_iterator_next(iterator)) {
        struct preserved_index_row indexed;
        TRY(preserved_index_row_decode(kv_iterator_value(iterator), &indexed));
        out_count->records++;
        if (indexed.kind == PRESERVED_COPY || indexed.id == RECORDED_CURRENT ||
            indexed.previous > request->from ||
            !state_owns(state, (struct key_position){request->bucket_id, indexed.key}))
            continue;
        out_count->versions++;
        if (indexed.kind == PRESERVED_UNDO && (request->cancels || !out_count->has_other_tags))
            TRY(compare_with_live(lane, state, request->bucket_id, &indexed, out_count));
    }
    return kv_iterator_error(iterator);
}

/* Lower *generation to that of the version's first record of one kind. */
static enum err find_record(struct kv_iterator *iterator, const struct point_version *version,
                            bool is_removed, uint64_t *generation, uint64_t *record)
{
    struct retained_stamp stamp = {.is_removed = is_removed,
                                   .time_ms = version->snapshot & RETAINED_MS_MAX};
    struct row_key first =
        row_key_preserved(version->bucket_id, version->key, retained_stamp_encode(stamp));
    kv_iterator_seek(iterator, row_key_slice(&first));
    for (uint32_t rows = 0; kv_iterator_valid(iterator); kv_iterator_next(iterator)) {
        struct version_row row;
        if (++rows > KEY_RECORDS_MAX)
            return FAIL(ERR_LIMIT, "the key has changed too often since the point");
        TRY(version_row_decode(kv_iterator_value(iterator), &row));
        if (!retained_stamp_decode(row.stamp, &stamp) || stamp.is_removed != is_removed ||
            point_generation(stamp.time_ms) >= *generation + UNDO_STAMP_SPREAD)
            break;
        if (!stamp.is_shared && row.upload_id == version->stamp &&
            row.generation >= version->snapshot && row.generation < *generation) {
            *generation = row.generation;
            *record = row.stamp;
        }
    }
    return kv_iterator_error(iterator);
}

enum err state_undo_find(struct lane *lane, struct state *state,
                         const struct point_version *version, uint64_t *out_record)
{
    uint64_t generation = point_generation(SITE_GENERATION_MAX + 1);
    if (version->key.bytes == 0 || slice_find(version->key, 0) < version->key.bytes)
        return FAIL(ERR_NOT_FOUND, "invalid key");
    struct row_key prefix = row_key_preserved(version->bucket_id, version->key, 0);
    prefix.bytes -= sizeof(uint64_t);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    *out_record = 0;
    TRY(find_record(iterator, version, true, &generation, out_record));
    return find_record(iterator, version, false, &generation, out_record);
}
