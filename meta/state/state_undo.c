/* COMMAND_UNDO: returning to a recovery point, setting versions aside, and dropping undo records;
 * see enum undo_action. */
#include "state_cut.h"

#include "state_split.h"
#include "state_usage.h"

enum { STEP_ROWS_MAX = 512, STEP_WRITES_MAX = 2048 };

struct step {
    struct change *change;
    const struct undo_request *request;
    struct links *links;
};

/* --- returning (I468) --- */

/* No reader is added, and only a cancellation weakens a lock (I469). That also restores the clocks,
 * or a primary that merges the version would take its old fields for the latest. */
static void restore_fields(struct pending *pending, const struct row_key *at,
                           const struct version_row *own, const struct version_row *former,
                           bool cancels)
{
    struct change *change = pending->links->change;
    struct version_row row = *own;
    row.tags = former->tags;
    row.attributes = former->attributes;
    if (!slice_equal(own->acl, former->acl))
        row.acl = slice_of(NULL, 0);
    if (cancels || own->lock.mode == LOCK_NONE || own->lock.until_ms <= change->wall_ms)
        row.lock = former->lock;
    if (cancels) {
        row.replication.clocks = former->replication.clocks;
    } else {
        row.lock.hold = own->lock.hold || former->lock.hold;
        (void)version_advance_clocks(change, own, &row); /* it is sent in any case */
    }
    pending->former = own;
    pending_queue_version(pending, &row, false, 0);
    version_store(change, pending->links->bucket_id, pending->key, at, own, &row);
}

/* The revival prevails over the tombstones that targets of the bucket may have. */
static enum err restore_version(const struct step *step, struct pending *pending,
                                const struct version_row *record, uint64_t stamp)
{
    struct change *change = step->change;
    uint64_t bucket_id = step->request->bucket_id;
    struct version_row row = *record;
    row.stamp = stamp;
    row.serial = change_stamp(change);
    row.generation = row.upload_id = 0;
    row.replication.clocks.revivals++;

    TRY(copy_within_key(change, bucket_id, pending->key, record, &row));
    pending_queue_version(pending, &row, false, 0);
    return version_insert(change, bucket_id, pending->key, &row);
}

/* The first record of a version after the point has its state. The record that this makes tells
 * that the version is done. */
static enum err return_version(const struct step *step, const struct preserved_index_row *indexed)
{
    struct change *change = step->change;
    uint64_t bucket_id = step->request->bucket_id;
    struct slice key = indexed->key;
    if (indexed->id == RECORDED_CURRENT || undo_is_recorded(change, bucket_id, key, indexed->id))
        return OK;
    AUTO_VALUE(version) own = {.exists = false};
    AUTO_VALUE(version) record = {.exists = false};
    AUTO_VALUE(pending) pending;
    struct version_ref ref = {VERSION_PRESERVED, STAMP_PRESERVED | indexed->born};
    struct row_key at;
    TRY(pending_open(&pending, step->links, key, indexed->id));
    TRY(pending_prepare_change(&pending));
    pending_store(&pending);
    TRY(version_find(change, bucket_id, key, &ref, &record, &at));
    if (!record.exists)
        return FAIL(ERR_CORRUPT, "the index names a missing undo record");
    TRY(version_find_by_id(change, bucket_id, key, indexed->id, &own, &at));
    bool existed = indexed->kind == PRESERVED_UNDO;
    if (step->request->keeps_writes && (own.exists ? !own.row.is_marker : record.row.is_marker))
        return OK;
    if (own.exists && existed && own.row.stamp == indexed->source_stamp &&
        object_etag_equal(&own.row.etag, &record.row.etag)) {
        restore_fields(&pending, &at, &own.row, &record.row, step->request->cancels);
        return OK;
    }
    if (own.exists && !step->request->cancels && object_lock_holds(&own.row.lock, change->wall_ms))
        return OK;
    if (step->request->drops_acls || (own.exists && !slice_equal(own.row.acl, record.row.acl)))
        record.row.acl = slice_of(NULL, 0);
    if (own.exists)
        TRY(pending_remove_version(&pending, &at, &own.row));
    return existed ? restore_version(step, &pending, &record.row, indexed->source_stamp) : OK;
}

enum err version_cover(struct change *change, uint64_t bucket_id, struct slice key, uint64_t stamp)
{
    AUTO_VALUE(version) current = {.exists = false};
    AUTO_VALUE(version) wanted = {.exists = false};
    struct row_key at;
    TRY(version_read(change, bucket_id, key, &current));
    TRY(version_find(change, bucket_id, key, &(struct version_ref){VERSION_STAMPED, stamp}, &wanted,
                     &at));
    if (!current.exists || (wanted.exists && objects_are_equal(&current.row, &wanted.row)))
        return OK;
    struct version_row row = wanted.exists
                                 ? wanted.row
                                 : (struct version_row){.is_marker = true, .layout = LAYOUT_INLINE};
    version_number(change, &row);
    row.has_id = true;
    row.replication.clocks.revivals = 1; /* so a merge does not take it for a client's */
    row.upload_id = 0;
    row.modified_ms = change_time_ms(change, current.row.modified_ms);
    if (wanted.exists)
        TRY(copy_within_key(change, bucket_id, key, &wanted.row, &row));
    AUTO_VALUE(links) links;
    TRY(links_open(&links, change, bucket_id));
    AUTO_VALUE(pending) pending;
    TRY(pending_open(&pending, &links, key, row.stamp));
    TRY(pending_prepare_change(&pending));
    pending_queue_version(&pending, &row, true, 0);
    TRY(version_insert(change, bucket_id, key, &row));
    return links_store(&links);
}

/* The record that the point's alias reads names the version that must be current. */
static enum err cover_key(const struct step *step, struct slice key)
{
    struct change *change = step->change;
    uint64_t bucket_id = step->request->bucket_id;
    uint64_t first =
        retained_stamp_encode((struct retained_stamp){.time_ms = step->request->from + 1});
    struct row_key before = row_key_preserved(bucket_id, key, first + 1), prefix = before;
    struct version_row record;
    prefix.bytes -= sizeof(uint64_t);
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, change, &prefix);
    change_scan_after(&scan, &before);
    if (!change_scan_next(&scan))
        return change->broken;
    TRY(change_check(change, version_row_decode(scan.value, &record)));
    return record.generation >= GENERATION_RETAINED
               ? version_cover(change, bucket_id, key, record.upload_id)
               : OK;
}

/* --- one row --- */

static enum err visit_record(const struct step *step, struct slice value)
{
    struct change *change = step->change;
    const struct undo_request *request = step->request;
    struct preserved_index_row indexed;
    TRY(change_check(change, preserved_index_row_decode(value, &indexed)));
    if (indexed.kind == PRESERVED_COPY || !change_owns(change, request->bucket_id, indexed.key) ||
        (indexed.kind == PRESERVED_HELD) != (request->action == UNDO_RELEASE))
        return OK;
    if (request->action == UNDO_RETURN)
        return return_version(step, &indexed);
    if (request->action == UNDO_COVER)
        return cover_key(step, indexed.key);
    bool is_needed = request->action == UNDO_RELEASE
                         ? change->applied.cuts.stage == CUT_OPEN
                         : request->from != 0 && indexed.previous <= request->from; /* I467 */
    return is_needed ? OK : preserved_drop_indexed(change, request->bucket_id, &indexed);
}

static enum err visit_mark(const struct step *step, struct slice value)
{
    struct change *change = step->change;
    uint64_t bucket_id = step->request->bucket_id;
    AUTO_VALUE(version) current = {.exists = false};
    struct queued_row queued;
    TRY(change_check(change, queued_row_decode(value, &queued)));
    if (!change_owns(change, bucket_id, queued.key))
        return OK;
    TRY(version_read(change, bucket_id, queued.key, &current));
    undo_record_current(change, bucket_id, queued.key, current.exists ? &current.row : NULL);
    return undo_record_version(change, bucket_id, queued.key, queued.id);
}

/* --- one step --- */

/* The keys of both tables end with two numbers. `last` bounds the first of them. */
static enum err walk(const struct step *step, struct row_key after, uint64_t last,
                     enum err (*visit)(const struct step *step, struct slice value),
                     struct result *result)
{
    struct change *change = step->change;
    struct row_key prefix = after;
    prefix.bytes -= 2 * sizeof(uint64_t);
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, change, &prefix);
    change_scan_after(&scan, &after);
    for (uint32_t rows = 1; change_scan_next(&scan); rows++) {
        struct decoder in = decoder_of(slice_skip(scan.key, prefix.bytes));
        uint64_t first = decode_key_u64(&in), second = decode_key_u64(&in);
        if (first > last)
            break;
        TRY(visit(step, scan.value));
        if (rows == STEP_ROWS_MAX || change->count >= STEP_WRITES_MAX) {
            result_stamp(result, first, second);
            break;
        }
    }
    return change->broken;
}

static enum err take_step(struct change *change, const struct command_undo *command,
                          struct result *result)
{
    const struct undo_request *request = &command->request;
    uint64_t bucket_id = request->bucket_id, first = point_generation(request->from + 1);
    AUTO_VALUE(links) links;
    TRY(links_open(&links, change, bucket_id));
    struct step step = {change, request, &links};
    if (request->action != UNDO_SET_ASIDE && request->action != UNDO_SET_ASIDE_FAILED) {
        first = command->after[0] > first ? command->after[0] : first;
        TRY(walk(&step, row_key_preserved_index(bucket_id, first, command->after[1]),
                 point_generation(request->to), visit_record, result));
    } else if (cut_link(&links) != NULL) {
        struct queue_position after = {command->after[0], command->after[1]};
        TRY(walk(&step,
                 row_key_queued(bucket_id, cut_link(&links)->id,
                                request->action == UNDO_SET_ASIDE_FAILED, after),
                 UINT64_MAX, visit_mark, result));
    }
    return links_store(&links);
}

/* ERR_STALE: the range is not in the generation that follows the one of the new records. */
static enum err apply_undo(struct change *change, const struct command_undo *command,
                           struct result *result)
{
    const struct undo_request *request = &command->request;
    struct range_cuts *cuts = &change->applied.cuts;
    if (request->action == UNDO_THIN || request->action == UNDO_RELEASE)
        return take_step(change, command, result);
    if (cuts->generation != request->to + 2)
        return FAIL(ERR_STALE, "the range has another site generation");
    TRY(bucket_check_open(change, request->bucket_id));
    if (bucket_check_writable(change, request->bucket_id) == OK)
        return OK;
    uint64_t recording = cuts->recording;
    cuts->recording = request->to + 1;
    change->undoes = true;
    usage_waive_quota(change, request->bucket_id);
    TRY(take_step(change, command, result));
    cuts->recording = recording;
    return OK;
}

DEFINE_APPLY(UNDO, apply_undo(change, &command->undo, result))
