/* One range's part in the rename of a prefix between ranges; see meta/prefix_rename.h. */
#include "state_rename.h"

#include "meta/features.h"
#include "prefix_locks.h"
#include "state_events.h"
#include "state_install.h"
#include "state_replication.h"
#include "state_snapshot.h"
#include "state_split.h"
#include "state_usage.h"

struct step {
    struct change *change;
    struct prefix_lock_row lock; /* as the entry leaves it; PHASE_NONE: it has ended */
    struct key_bound cursor;     /* which `lock` may borrow from */
    struct result *result;
};

/* --- the range's rows under a prefix --- */

/* The first position under the prefix that the range owns. False: there is none. */
static bool first_owned(const struct change *change, uint64_t bucket_id, struct slice prefix,
                        struct key_position *out_first)
{
    const struct key_range *range = &change->bounds->range;
    struct key_position start = key_bound_position(&range->start);
    bool starts_inside = start.bucket_id == bucket_id && slice_starts_with(start.key, prefix);
    *out_first = starts_inside ? start : (struct key_position){bucket_id, prefix};
    return key_range_contains(range, *out_first);
}

/* Rows before the range's start are foreign, and may not have been cleaned up yet. */
static void scan_owned(struct change_scan *scan, struct change *change, enum row_table table,
                       uint64_t bucket_id, struct slice prefix)
{
    struct row_key all = row_key_name_prefix(table, bucket_id, prefix);
    struct key_position first;
    change_scan_init(scan, change, &all);
    if (first_owned(change, bucket_id, prefix, &first)) {
        struct row_key before = row_key_name_prefix(table, bucket_id, first.key);
        change_scan_after(scan, &before);
    }
}

static bool next_owned(struct change_scan *scan, enum row_table table, uint64_t bucket_id,
                       struct slice *out_key)
{
    return change_scan_next(scan) &&
           change_check(scan->change, row_key_read_name(scan->key, table, out_key, NULL)) == OK &&
           change_owns(scan->change, bucket_id, *out_key);
}

enum err prefix_end_open_files(struct change *change, const struct prefix_rename *request,
                               bool *out_is_done)
{
    *out_is_done = true;
    if (!change_has_feature(change, FEATURE_PATHS))
        return change->broken;
    AUTO_VALUE(change_scan) scan;
    scan_owned(&scan, change, TABLE_OPEN_FILE, request->bucket_id, request->source);
    for (uint32_t count = 0; *out_is_done && change_scan_next(&scan); count++) {
        struct slice key;
        uint64_t intent = 0;
        TRY(change_check(change, row_key_read_name(scan.key, TABLE_OPEN_FILE, &key, &intent)));
        if (!change_owns(change, request->bucket_id, key))
            break;
        TRY(apply_intent_drop(change, intent));
        change_delete_at(change, scan.key); /* even if a recovery has left it without its intent */
        *out_is_done = count < request->step_keys;
    }
    return change->broken;
}

typedef enum err visit_fn(struct step *step, struct slice key, const struct version_row *row);

/* Visit the next sources, or for TABLE_RENAME_STAGED the next copies, and advance the cursor. It is
 * empty again if *out_is_done. */
static enum err visit_next(struct step *step, enum row_table table, visit_fn *visit,
                           bool *out_is_done)
{
    const struct prefix_rename *request = &step->lock.request;
    *out_is_done = true;
    if (table == TABLE_RENAME_STAGED && prefix_is_deleted(request))
        return OK; /* the copies under its empty destination belong to others */
    struct change_scan scan;
    scan_owned(&scan, step->change, table, request->bucket_id,
               table == TABLE_CURRENT ? request->source : request->destination);
    if (step->lock.cursor.bytes > 0) {
        struct row_key last = table == TABLE_CURRENT
                                  ? row_key_current(request->bucket_id, step->lock.cursor)
                                  : row_key_staged(request->bucket_id, step->lock.cursor);
        change_scan_after(&scan, &last);
    }
    enum err err = OK;
    struct slice key;
    struct version_row row;
    for (uint32_t count = 0, cost = 0;
         err == OK && next_owned(&scan, table, request->bucket_id, &key); count++) {
        *out_is_done = count < request->step_keys && cost < STEP_COST_MAX;
        if (!*out_is_done || change_check(step->change, version_row_decode(scan.value, &row)) != OK)
            break;
        cost += prefix_object_cost(&row, scan.value);
        key_bound_set(&step->cursor, (struct key_position){request->bucket_id, key});
        err = visit(step, key, &row);
    }
    change_scan_deinit(&scan);
    step->lock.cursor = *out_is_done ? slice_of(NULL, 0) : key_bound_position(&step->cursor).key;
    return err != OK ? err : step->change->broken;
}

/* --- before the commit --- */

/* The end of such a rename would change the prefix in spite of its lock. */
static enum err check_no_key_is_locked(struct step *step, uint64_t bucket_id, struct slice prefix)
{
    struct change_scan scan;
    struct slice key;
    scan_owned(&scan, step->change, TABLE_RENAME_LOCK, bucket_id, prefix);
    enum err err = next_owned(&scan, TABLE_RENAME_LOCK, bucket_id, &key)
                       ? rename_block(step->change, RESULT_RENAMING,
                                      (struct key_position){bucket_id, key}, step->result)
                       : step->change->broken;
    change_scan_deinit(&scan);
    return err;
}

static enum err take_lock(struct step *step, const struct command *command, unsigned *out_slot)
{
    struct change *change = step->change;
    const struct prefix_rename *request = &command->prefix_across.request;
    struct slice destination = prefix_is_deleted(request) ? request->source : request->destination;
    struct key_position first;
    if (!first_owned(change, request->bucket_id, request->source, &first) &&
        !first_owned(change, request->bucket_id, destination, &first))
        return ERR_MOVED;
    TRY(bucket_check_open(change, request->bucket_id));
    TRY(prefix_check_unlocked(change, request, step->result));
    TRY(check_no_key_is_locked(step, request->bucket_id, request->source));
    TRY(check_no_key_is_locked(step, request->bucket_id, destination));
    *out_slot = prefix_lock_find(change, 0);
    if (*out_slot == PREFIX_LOCKS_MAX)
        return prefix_await_slot(change, step->result);
    step->lock = (struct prefix_lock_row){.id = command->prefix_across.lock,
                                          .request = *request,
                                          .phase = PHASE_STAGING,
                                          .renewed_ms = change->wall_ms,
                                          .origin = command->origin};
    return OK;
}

/* See meta_prefix_stage. */
static enum err apply_stage(struct change *change, const struct command_across *command,
                            struct result *result)
{
    const struct command_put *put = &command->put;
    unsigned slot = prefix_lock_find(change, command->prefix_lock);
    if (slot == PREFIX_LOCKS_MAX || change->prefix_locks->of[slot].row.phase != PHASE_STAGING)
        return FAIL(ERR_STALE_EPOCH, "the prefix is not being staged");
    struct prefix_lock_row lock = change->prefix_locks->of[slot].row;
    struct row_key at = row_key_staged(put->bucket_id, put->key);
    if (put->bucket_id != lock.request.bucket_id || prefix_is_deleted(&lock.request) ||
        !slice_starts_with(put->key, lock.request.destination) || change_has(change, &at) == OK)
        return FAIL(ERR_INVALID, "the copy is repeated, or not for the destination");
    TRY(events_check_room(change, EVENT_CREATED_COPY, put->bucket_id, put->key, result));

    struct version_row row;
    AUTO_VALUE(bytes) blocks = {.max = META_OBJECT_BLOCKS_MAX * BLOCK_REF_BYTES};
    TRY(rename_claim_copy(change, command, &blocks, &row));
    row.origin_sequence = command->request.source_stamp; /* until it is installed */
    CHANGE_WRITE(change, &at, version_row, &row);
    lock.staged++;
    prefix_lock_write(change, slot, &lock);
    return OK;
}

/* See meta_prefix_begin_parts. */
static enum err apply_parts(struct change *change, const struct command_intent *command,
                            struct result *result)
{
    uint64_t intent = 0;
    struct intent_row row;
    TRY(intent_open(change, command->bucket_id, command->key, &intent, &row));
    struct row_key key = row_key_1(TABLE_INTENT, intent);
    CHANGE_WRITE(change, &key, intent_row, &row);
    result_stamp(result, intent, change->wall_ms);
    return OK;
}

static enum err check_deletion(struct step *step, struct slice key, const struct version_row *row)
{
    (void)row;
    uint64_t bucket_id = step->lock.request.bucket_id;
    enum bucket_versioning versioning = VERSIONING_NEVER;
    TRY(bucket_versioning(step->change, bucket_id, &versioning));
    return events_check_room(
        step->change, versioning == VERSIONING_NEVER ? EVENT_REMOVED_DELETE : EVENT_REMOVED_MARKER,
        bucket_id, key, step->result);
}

/* The first sources stand for all in the check of the event queues. */
static enum err prepare(struct step *step)
{
    bool is_done = false;
    uint64_t bucket_id = step->lock.request.bucket_id;
    TRY(bucket_check_writable(step->change, bucket_id));
    TRY(generation_read(step->change, bucket_id, &step->lock.generation));
    step->lock.site_generation = step->change->applied.cuts.generation;
    TRY(visit_next(step, TABLE_CURRENT, check_deletion, &is_done));
    step->lock.cursor = slice_of(NULL, 0);
    step->lock.phase = PHASE_PREPARED;
    return OK;
}

/* Sources that stay in the history count twice, so the quota decides on them now. */
static enum err commit(struct step *step, const struct command_prefix_across *command)
{
    struct prefix_lock_row *lock = &step->lock;
    enum bucket_versioning versioning = VERSIONING_NEVER;
    if (lock->staged != command->staged)
        return FAIL(ERR_STALE_EPOCH, "a recovery has lost some staged copies");
    TRY(bucket_versioning(step->change, lock->request.bucket_id, &versioning));
    const struct bucket_quota *growth =
        versioning == VERSIONING_ENABLED ? &command->objects : &command->with_ids;
    if (usage_reserve(step->change, lock->request.bucket_id, growth))
        lock->growth = *growth;
    TRY(generation_raise(step->change, lock->request.bucket_id, command->generation));
    return prepare(step);
}

/* --- after the decision --- */

static enum err discard_copy(struct step *step, struct slice key, const struct version_row *row)
{
    struct row_key at = row_key_staged(step->lock.request.bucket_id, key);
    TRY(version_release(step->change, step->lock.request.bucket_id, key, row));
    change_delete(step->change, &at);
    return OK;
}

static enum err install_copy(struct step *step, struct slice key, const struct version_row *row)
{
    struct rename_request request = {
        .bucket_id = step->lock.request.bucket_id, .source_key = key, .key = key};
    AUTO_VALUE(version) old = {.exists = false};
    TRY(version_read(step->change, request.bucket_id, key, &old));
    struct result result = {0};
    TRY(rename_copy_version(step->change, &request, &old, row, &result));
    AUTO_VALUE(bytes) source_key = {.max = META_KEY_BYTES_MAX};
    bytes_append(&source_key, step->lock.request.source);
    bytes_append(&source_key, slice_skip(key, step->lock.request.destination.bytes));
    TRY(replication_note_base(step->change, request.bucket_id, key, &result.written,
                              bytes_slice(&source_key),
                              &(struct version_row){.stamp = row->origin_sequence}));
    return discard_copy(step, key, row);
}

static enum err delete_source(struct step *step, struct slice key, const struct version_row *row)
{
    (void)row;
    struct command_delete delete = {.bucket_id = step->lock.request.bucket_id, .key = key};
    return apply_object_delete(step->change, &delete, &(struct result){0});
}

/* One step of work, during which the phase is `during`. After the last step it is `after`. */
static enum err work(struct step *step, enum row_table table, visit_fn *visit,
                     enum prefix_phase during, enum prefix_phase after)
{
    bool is_done = false;
    usage_waive_quota(step->change, step->lock.request.bucket_id);
    TRY(visit_next(step, table, visit, &is_done));
    if (is_done && during == PHASE_DELETING)
        TRY(prefix_end_open_files(step->change, &step->lock.request, &is_done));
    step->lock.phase = is_done ? after : during;
    return OK;
}

static enum err discard(struct step *step)
{
    return work(step, TABLE_RENAME_STAGED, discard_copy, PHASE_ABORTED, PHASE_NONE);
}

/* The primary has committed. Only a recovery can then leave a lock that is not prepared, whose
 * sources have to stay, or one whose bucket is closed. */
static enum err advance(struct step *step, const struct command_prefix_across *command)
{
    struct prefix_lock_row *lock = &step->lock;
    enum prefix_phase phase = lock->phase;
    if (command->generation > lock->generation)
        lock->generation = command->generation;
    if (command->site_generation > lock->site_generation)
        lock->site_generation = command->site_generation;
    TRY(change_continue_rename(
        step->change, lock->request.bucket_id,
        (struct rename_commit_point){lock->generation, lock->site_generation, lock->renewed_ms}));
    if (phase == PHASE_STAGING || phase == PHASE_ABORTED ||
        bucket_check_open(step->change, step->lock.request.bucket_id) != OK)
        return discard(step);
    if (phase == PHASE_PREPARED)
        return work(step, TABLE_RENAME_STAGED, install_copy, PHASE_PREPARED, PHASE_INSTALLED);
    return work(step, TABLE_CURRENT, delete_source, PHASE_DELETING, PHASE_NONE);
}

/* --- the actions --- */

static enum err act(struct step *step, const struct command_prefix_across *command)
{
    struct prefix_lock_row *lock = &step->lock;
    bool is_staging = lock->phase == PHASE_STAGING;
    switch (command->action) {
    case PREFIX_LOCK:
    case PREFIX_RENEW:
        if (is_staging) /* afterwards it stands for the time of the commit */
            lock->renewed_ms = step->change->wall_ms;
        return OK;
    case PREFIX_ASK:
        if (is_staging &&
            mark_age_ms(lock->renewed_ms, step->change->wall_ms) >= PREFIX_LOCK_IDLE_MS)
            lock->phase = PHASE_ABORTED;
        return OK;
    case PREFIX_PREPARE:
        return is_staging ? prepare(step) : OK;
    case PREFIX_COMMIT:
        return is_staging ? commit(step, command) : OK;
    case PREFIX_INSTALL:
        return lock->phase == PHASE_PREPARED ? advance(step, command) : OK;
    case PREFIX_CONFIRM:
        if (lock->phase == PHASE_INSTALLED)
            lock->phase = PHASE_DELETING;
        return OK;
    case PREFIX_REVOKE:
        if (lock->phase == PHASE_PREPARED || lock->phase == PHASE_INSTALLED)
            lock->phase = PHASE_ABORTED;
        return OK;
    case PREFIX_FINISH:
        return advance(step, command);
    case PREFIX_DISCARD:
        return discard(step);
    }
    return FAIL(ERR_INVALID, "unknown action on a prefix");
}

/* ERR_MOVED: the range meets neither prefix, and so takes no lock. */
static enum err apply_across(struct change *change, const struct command *command,
                             struct result *result)
{
    const struct command_prefix_across *across = &command->prefix_across;
    struct step step = {.change = change, .result = result};
    unsigned slot = prefix_lock_find(change, across->lock);
    if (across->lock == 0)
        return FAIL(ERR_INVALID, "the lock of a prefix has no id");
    if (slot < PREFIX_LOCKS_MAX) {
        step.lock = change->prefix_locks->of[slot].row;
        change->origin = &change->prefix_locks->of[slot].row.origin;
    } else if (across->action == PREFIX_LOCK) {
        TRY(take_lock(&step, command, &slot));
    }
    if (step.lock.phase != PHASE_NONE) {
        TRY(act(&step, across));
        if (step.lock.phase != PHASE_NONE) {
            prefix_lock_write(change, slot, &step.lock);
        } else {
            usage_release(change, step.lock.request.bucket_id, &step.lock.growth);
            prefix_lock_delete(change, slot);
        }
    }
    result->kind = RESULT_PREFIX_PHASE;
    result->prefix = (struct prefix_status){step.lock.phase, step.lock.staged, step.lock.generation,
                                            step.lock.site_generation};
    return OK;
}

DEFINE_APPLY(PREFIX_ACROSS, apply_across(change, command, result))
DEFINE_APPLY(PREFIX_STAGE, apply_stage(change, &command->across, result))
DEFINE_APPLY(PREFIX_PARTS, apply_parts(change, &command->keyed_intent, result))
