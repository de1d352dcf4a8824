/* Retained copies (meta/retained.h): making, restoring and dropping them; see state_snapshot.h. */
#include "state_cut.h"
#include "state_events.h"
#include "state_replication.h"
#include "state_snapshot.h"
#include "state_split.h"
#include "state_usage.h"

enum { EXPIRE_ROWS_MAX = 512, EXPIRE_WRITES_MAX = 2048 };

/* --- retaining (I278) --- */

static bool is_taken(struct change *change, uint64_t bucket_id, struct slice key,
                     struct retained_stamp stamp)
{
    struct row_key own = row_key_preserved(bucket_id, key, retained_stamp_encode(stamp));
    stamp.is_shared = !stamp.is_shared;
    struct row_key twin = row_key_preserved(bucket_id, key, retained_stamp_encode(stamp));
    return change_has(change, &own) == OK || change_has(change, &twin) == OK;
}

struct retained_stamp retained_stamp_free(struct change *change, uint64_t bucket_id,
                                          struct slice key, struct retained_stamp stamp)
{
    while (is_taken(change, bucket_id, key, stamp)) {
        stamp.sequence = (stamp.sequence + 1) & INT16_MAX;
        stamp.time_ms += stamp.sequence == 0;
    }
    return stamp;
}

static void retain(struct change *change, uint64_t bucket_id, struct slice key,
                   const struct version_row *source, struct retained_stamp stamp)
{
    if (change->applied.cuts.recording != 0) /* an undo record has it */
        return;
    stamp.time_ms = change->wall_ms & RETAINED_MS_MAX;
    stamp = retained_stamp_free(change, bucket_id, key, stamp);
    struct version_row row = *source;
    version_row_detach(&row);
    row.stamp = retained_stamp_encode(stamp);
    row.generation = point_generation(stamp.time_ms);
    if (stamp.is_removed) {
        row.lock = source->lock;
        row.replication.clocks = source->replication.clocks;
    }
    (void)change_check(change, preserved_add(change, bucket_id, key, source, row,
                                             (struct preserved_index_row){0}));
}

void retain_current(struct change *change, uint64_t bucket_id, struct slice key,
                    const struct version_row *row)
{
    if (change->retains)
        retain(change, bucket_id, key, row, (struct retained_stamp){.is_shared = row->has_id});
}

void retain_removed(struct change *change, uint64_t bucket_id, struct slice key,
                    const struct version_row *row, bool is_current)
{
    struct row_key current = row_key_current(bucket_id, key);
    if (!change->retains || (is_current && !row->has_id)) /* retain_current has all of that */
        return;
    retain(change, bucket_id, key, row, (struct retained_stamp){.is_removed = true});
    /* The version that the marker has hidden must not pass for the one that was current. */
    if (row->is_marker && change_has(change, &current) != OK)
        retain_current(change, bucket_id, key, row);
}

/* --- restoring --- */

/* Later points must not change, so what a restore replaces is retained, and so is an absence. */
static void retain_for_later_points(struct change *change, const struct command_restore *command)
{
    static const struct version_row absence = {.is_marker = true, .layout = LAYOUT_INLINE};
    struct row_key current = row_key_current(command->bucket_id, command->key);
    change->retains = true;
    if (change_has(change, &current) != OK)
        retain_current(change, command->bucket_id, command->key, &absence);
}

/* It must prevail over the tombstones of its deletion, at both sites. */
static enum err count_revival(struct change *change, const struct command_restore *command,
                              struct version_row *row)
{
    AUTO_VALUE(links) links;
    TRY(links_open(&links, change, command->bucket_id));
    AUTO_VALUE(pending) pending;
    TRY(pending_open(&pending, &links, command->key, row->stamp));
    TRY(pending_prepare_change(&pending));
    struct version_clocks *clocks = &row->replication.clocks;
    if (pending.row.has_tombstone && pending.row.tombstone.clocks.revivals > clocks->revivals)
        clocks->revivals = pending.row.tombstone.clocks.revivals;
    clocks->revivals++;
    pending_queue_version(&pending, row, true, 0);
    return links_store(&links);
}

/* A null version returns with its stamp as an id, because the key may have another by now. */
static enum err revive(struct change *change, const struct command_restore *command,
                       const struct version_row *copy)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    AUTO_VALUE(version) present = {.exists = false};
    struct preserved_index_row indexed;
    struct row_key at = row_key_preserved_index(command->bucket_id, copy->generation, copy->serial);
    TRY(CHANGE_READ(change, &at, preserved_index_row, &value, &indexed));
    struct version_ref ref = {VERSION_STAMPED, indexed.source_stamp};
    TRY(version_find(change, command->bucket_id, command->key, &ref, &present, &at));
    if (present.exists)
        return OK;
    struct version_row row = *copy;
    retain_for_later_points(change, command);
    row.stamp = indexed.source_stamp;
    row.serial = change_stamp(change);
    row.has_id = row.replication.is_replica = true;
    TRY(copy_within_key(change, command->bucket_id, command->key, copy, &row));
    TRY(count_revival(change, command, &row));
    event_note(change, row.is_marker ? EVENT_REMOVED_MARKER : EVENT_CREATED_PUT, command->bucket_id,
               command->key, &row);
    return version_insert(change, command->bucket_id, command->key, &row);
}

/* It counts as a replica, so another point can follow. */
static enum err make_current(struct change *change, const struct command_restore *command,
                             const struct version_row *copy, struct result *result)
{
    AUTO_VALUE(version) current = {.exists = false};
    TRY(version_read(change, command->bucket_id, command->key, &current));
    if (copy->is_marker || (current.exists && (!current.row.replication.is_replica ||
                                               objects_are_equal(&current.row, copy))))
        return OK;
    struct version_row row = *copy;
    retain_for_later_points(change, command);
    version_number(change, &row);
    row.upload_id = 0;
    row.replication.is_replica = true;
    TRY(copy_within_key(change, command->bucket_id, command->key, copy, &row));
    return version_replace(change, command->bucket_id, command->key, &current,
                           &(struct write_conditions){.kind = CONDITION_NONE}, &row, result);
}

/* See meta_retained_restore. */
static enum err apply_restore(struct change *change, const struct command_restore *command,
                              struct result *result)
{
    AUTO_VALUE(version) copy = {.exists = false};
    struct version_ref ref = {VERSION_PRESERVED, STAMP_PRESERVED | command->generation};
    struct retained_stamp stamp;
    struct row_key at;
    if (!retained_stamp_decode(ref.stamp, &stamp))
        return FAIL(ERR_INVALID, "not the stamp of a retained copy");
    TRY(bucket_check_open(change, command->bucket_id));
    TRY(bucket_check_writable(change, command->bucket_id));
    TRY(version_find(change, command->bucket_id, command->key, &ref, &copy, &at));
    if (!copy.exists)
        return FAIL(ERR_COMPACTED, "the retained copy has expired");
    if (command->drops_acl)
        copy.row.acl = slice_of(NULL, 0);
    change->mutes_events = true; /* or a target that was lost with the other site would stop it */
    usage_waive_quota(change, command->bucket_id);
    return stamp.is_removed ? revive(change, command, &copy.row)
                            : make_current(change, command, &copy.row, result);
}

/* --- dropping --- */

/* The index has many deleted rows before the first minute that is still counted. */
bool retained_find_first(struct change *change, uint64_t bucket_id, uint64_t *out_generation)
{
    struct row_key prefix = row_key_1(TABLE_PRESERVED_SIZE, bucket_id);
    struct row_key after = row_key_2(TABLE_PRESERVED_SIZE, bucket_id, GENERATION_RETAINED - 1);
    uint64_t numbers[2] = {0};
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, change, &prefix);
    change_scan_after(&scan, &after);
    bool has_any = change_scan_next(&scan) &&
                   change_check(change, row_key_read_numbers(scan.key, TABLE_PRESERVED_SIZE, 2,
                                                             numbers)) == OK;
    *out_generation = numbers[1];
    return has_any;
}

/* The result tells whether it has dropped any. The cleanup of a split drops the foreign ones. */
static enum err apply_expire(struct change *change, const struct command_expire_retained *command,
                             struct result *result)
{
    uint64_t first = 0;
    result->kind = RESULT_DELETED;
    result->deleted = false;
    if (!retained_find_first(change, command->bucket_id, &first))
        return change->broken;
    struct row_key prefix = row_key_1(TABLE_PRESERVED_INDEX, command->bucket_id);
    struct row_key after = row_key_preserved_index(command->bucket_id, first, 0);
    struct row_key end =
        row_key_preserved_index(command->bucket_id, point_generation(command->before_ms), 0);
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, change, &prefix);
    change_scan_after(&scan, &after);
    for (uint32_t rows = 0; rows < EXPIRE_ROWS_MAX && change->count < EXPIRE_WRITES_MAX; rows++) {
        struct preserved_index_row indexed;
        if (!change_scan_next(&scan) || slice_compare(scan.key, row_key_slice(&end)) >= 0)
            break;
        TRY(change_check(change, preserved_index_row_decode(scan.value, &indexed)));
        if (indexed.kind != PRESERVED_COPY || !change_owns(change, command->bucket_id, indexed.key))
            continue;
        TRY(change_check(change, preserved_drop_indexed(change, command->bucket_id, &indexed)));
        result->deleted = true;
    }
    return change->broken;
}

DEFINE_APPLY(RETAINED_RESTORE, apply_restore(change, &command->restore, result))
DEFINE_APPLY(RETAINED_EXPIRE, apply_expire(change, &command->expire_retained, result))
