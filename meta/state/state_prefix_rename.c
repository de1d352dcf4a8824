/* Renames and deletions of prefixes within one key range; see meta/prefix_rename.h. */
#include "state_rename.h"

#include "base/compare.h"
#include "meta/features.h"
#include "prefix_locks.h"
#include "state_events.h"
#include "state_install.h"
#include "state_range_work.h"
#include "state_replication.h"
#include "state_snapshot.h"
#include "state_split.h"
#include "state_usage.h"

/* An object has a row for each block, and its own is written up to twice. */
uint32_t prefix_object_cost(const struct version_row *row, struct slice encoded)
{
    return 1 + row_block_count(row->blocks) + (uint32_t)(encoded.bytes >> 10);
}

static bool owns_prefix(const struct key_range *range, uint64_t bucket_id, struct slice prefix)
{
    struct key_position end = key_bound_position(&range->end);
    return key_range_contains(range, (struct key_position){bucket_id, prefix}) &&
           !(end.bucket_id == bucket_id && slice_starts_with(end.key, prefix));
}

bool range_owns_prefixes(const struct key_range *range, const struct prefix_rename *request)
{
    return owns_prefix(range, request->bucket_id, request->source) &&
           (prefix_is_deleted(request) ||
            owns_prefix(range, request->bucket_id, request->destination));
}

/* --- the objects of the source --- */

struct walk {
    struct change_scan scan;
    const struct prefix_rename *request;
    /* Of the present object: */
    struct slice key;
    struct version_row row;
    struct key_bound cursor; /* the last key that the caller has finished with */
    uint32_t cost;           /* of those objects */
};

static void walk_init(struct walk *walk, struct change *change, const struct prefix_lock_row *lock)
{
    const struct prefix_rename *request = &lock->request;
    struct row_key prefix = row_key_name_prefix(TABLE_CURRENT, request->bucket_id, request->source);
    *walk = (struct walk){.request = request};
    key_bound_set(&walk->cursor, (struct key_position){request->bucket_id, lock->cursor});
    change_scan_init(&walk->scan, change, &prefix);
    if (lock->cursor.bytes > 0) {
        struct row_key last = row_key_current(request->bucket_id, lock->cursor);
        change_scan_after(&walk->scan, &last);
    }
}

static void walk_deinit(struct walk *walk)
{
    change_scan_deinit(&walk->scan);
}

/* False at the end, and if the change is broken. */
static bool walk_next(struct walk *walk)
{
    struct change_scan *scan = &walk->scan;
    return change_scan_next(scan) &&
           change_check(scan->change,
                        row_key_read_name(scan->key, TABLE_CURRENT, &walk->key, NULL)) == OK &&
           change_check(scan->change, version_row_decode(scan->value, &walk->row)) == OK;
}

static void walk_finish_object(struct walk *walk)
{
    key_bound_set(&walk->cursor, (struct key_position){walk->request->bucket_id, walk->key});
    walk->cost += prefix_object_cost(&walk->row, walk->scan.value);
}

/* The new key of the present object. ERR_LIMIT. */
static enum err walk_destination(const struct walk *walk, struct key_bound *out_key)
{
    struct slice prefix = walk->request->destination;
    struct slice rest = slice_skip(walk->key, walk->request->source.bytes);
    if (prefix.bytes + rest.bytes > META_KEY_BYTES_MAX)
        return FAIL(ERR_LIMIT, "a renamed key would be too long");
    key_bound_set(out_key, (struct key_position){walk->request->bucket_id, prefix});
    if (rest.bytes > 0)
        memcpy(out_key->key + prefix.bytes, rest.data, rest.bytes);
    out_key->key_bytes += (uint32_t)rest.bytes;
    return OK;
}

/* A source that stays in the history counts twice. */
static void add_growth(const struct walk *walk, enum bucket_versioning versioning,
                       struct bucket_quota *growth)
{
    const struct version_row *row = &walk->row;
    if (!prefix_is_deleted(walk->request) && (versioning == VERSIONING_ENABLED || row->has_id)) {
        growth->bytes += row->bytes;
        growth->objects++;
    }
}

/* --- locks --- */

void prefix_lock_write(struct change *change, unsigned slot, const struct prefix_lock_row *lock)
{
    struct row_key key = row_key_1(TABLE_PREFIX_LOCK, slot);
    CHANGE_WRITE(change, &key, prefix_lock_row, lock);
    range_work_note(change, RANGE_WORK_RENAMES);
}

void prefix_lock_delete(struct change *change, unsigned slot)
{
    struct row_key key = row_key_1(TABLE_PREFIX_LOCK, slot);
    change_delete(change, &key);
}

unsigned prefix_lock_find(const struct change *change, uint64_t id)
{
    const struct prefix_lock *locks = change->prefix_locks->of;
    unsigned slot = 0;
    while (slot < PREFIX_LOCKS_MAX && (locks[slot].row.id != id || locks[slot].row.is_committed))
        slot++;
    return slot;
}

enum err prefix_check_unlocked(const struct change *change, const struct prefix_rename *request,
                               struct result *result)
{
    const struct key_position both[] = {{request->bucket_id, request->source},
                                        {request->bucket_id, request->destination}};
    for (size_t i = 0; i < (prefix_is_deleted(request) ? 1u : 2u); i++) {
        if (prefix_locks_cover(change->prefix_locks, both[i], MATCH_PREFIX))
            return rename_block(change, RESULT_PREFIX_LOCKED, both[i], result);
    }
    return OK;
}

enum err prefix_await_slot(const struct change *change, struct result *result)
{
    const struct prefix_rename *other =
        &change->prefix_locks->of[change->index % PREFIX_LOCKS_MAX].row.request;
    return rename_block(change, RESULT_PREFIX_LOCKED,
                        (struct key_position){other->bucket_id, other->source}, result);
}

/* --- moving --- */

static enum err move_object(struct change *change, const struct walk *walk)
{
    uint64_t bucket_id = walk->request->bucket_id;
    if (prefix_is_deleted(walk->request)) {
        struct command_delete delete = {.bucket_id = bucket_id, .key = walk->key};
        return apply_object_delete(change, &delete, &(struct result){0});
    }
    struct key_bound key;
    TRY(walk_destination(walk, &key));
    struct rename_request one = {
        .bucket_id = bucket_id, .source_key = walk->key, .key = key_bound_position(&key).key};
    return rename_version(change, &one, &walk->row, &(struct result){0});
}

/* Rename the next objects. *out_is_done: none remains. */
static enum err move_objects(struct change *change, struct walk *walk, struct bucket_quota *growth,
                             bool *out_is_done)
{
    const struct prefix_rename *request = walk->request;
    enum bucket_versioning versioning = VERSIONING_NEVER;
    TRY(bucket_versioning(change, request->bucket_id, &versioning));
    *out_is_done = false;
    for (uint32_t count = 0; walk_next(walk); count++) {
        if (count == request->step_keys || walk->cost >= STEP_COST_MAX)
            return OK;
        TRY(move_object(change, walk));
        add_growth(walk, versioning, growth);
        walk_finish_object(walk);
    }
    TRY(change->broken);
    return prefix_end_open_files(change, request, out_is_done);
}

/* Only a recovery can take the keys or the bucket from a committed rename, which then ends. */
static enum err take_step(struct change *change, unsigned slot, bool *out_is_done)
{
    const struct prefix_lock_row *stored = &change->prefix_locks->of[slot].row;
    struct prefix_lock_row lock = *stored;
    struct bucket_quota used = {0};
    AUTO_VALUE(walk) walk;
    walk_init(&walk, change, stored);
    *out_is_done = true;
    TRY(change_continue_rename(
        change, lock.request.bucket_id,
        (struct rename_commit_point){lock.generation, lock.site_generation, lock.renewed_ms}));
    if (range_owns_prefixes(&change->bounds->range, &lock.request) &&
        bucket_check_open(change, lock.request.bucket_id) == OK)
        TRY(move_objects(change, &walk, &used, out_is_done));
    change->origin = &stored->origin;

    used.bytes = *out_is_done ? lock.growth.bytes : MIN(used.bytes, lock.growth.bytes);
    used.objects = *out_is_done ? lock.growth.objects : MIN(used.objects, lock.growth.objects);
    usage_release(change, lock.request.bucket_id, &used);
    lock.growth.bytes -= used.bytes;
    lock.growth.objects -= used.objects;
    lock.cursor = key_bound_position(&walk.cursor).key;
    if (*out_is_done)
        prefix_lock_delete(change, slot);
    else
        prefix_lock_write(change, slot, &lock);
    return OK;
}

/* Advance or drop one of the locks on keys that start with `locked`, of a rename within the range.
 * The result is whether it has ended. ERR_NOT_FOUND: there is none. ERR_BUSY: they are being
 * checked. */
static enum err apply_move(struct change *change, struct key_position locked, struct result *result)
{
    enum err err = ERR_NOT_FOUND;
    for (unsigned slot = 0; slot < PREFIX_LOCKS_MAX; slot++) {
        const struct prefix_lock_row *lock = &change->prefix_locks->of[slot].row;
        if (lock->phase != PHASE_NONE || !prefix_lock_is_meant(lock, locked))
            continue;
        err = ERR_BUSY;
        if (!lock->is_committed &&
            mark_age_ms(lock->renewed_ms, change->wall_ms) < PREFIX_LOCK_IDLE_MS)
            continue;
        result->kind = RESULT_DELETED;
        result->deleted = true;
        if (lock->is_committed)
            return take_step(change, slot, &result->deleted);
        prefix_lock_delete(change, slot);
        return OK;
    }
    return err;
}

/* --- checking --- */

/* ERR_BUSY, ERR_NOT_EMPTY, ERR_EXISTS. */
static enum err check_unused(struct change *change, const struct prefix_rename *request,
                             struct result *result)
{
    TRY(prefix_check_unlocked(change, request, result));
    if (prefix_is_deleted(request))
        return OK;
    AUTO_VALUE(version) marker = {.exists = false};
    TRY(version_read(change, request->bucket_id, request->destination, &marker));
    if (marker.row.has_rename_lock)
        return rename_block(change, RESULT_RENAMING,
                            (struct key_position){request->bucket_id, request->destination},
                            result);
    AUTO_VALUE(walk) walk;
    struct prefix_lock_row below = {
        .request = {.bucket_id = request->bucket_id, .source = request->destination},
        .cursor = request->destination};
    walk_init(&walk, change, &below);
    if (walk_next(&walk))
        return walk.row.has_rename_lock
                   ? rename_block(change, RESULT_RENAMING,
                                  (struct key_position){request->bucket_id, walk.key}, result)
                   : FAIL(ERR_NOT_EMPTY, "the destination is not empty");
    if (marker.exists && !request->replaces_empty)
        return FAIL(ERR_EXISTS, "the destination exists");
    return change->broken;
}

/* Whatever could refuse the rename of the present object, except the quota. */
static enum err check_object(struct change *change, const struct walk *walk,
                             enum bucket_versioning versioning, struct result *result)
{
    uint64_t bucket_id = walk->request->bucket_id;
    struct key_bound key;
    if (walk->row.has_rename_lock)
        return rename_block(change, RESULT_RENAMING, (struct key_position){bucket_id, walk->key},
                            result);
    TRY(walk_destination(walk, &key));
    if (!prefix_is_deleted(walk->request))
        TRY(events_check_room(change, EVENT_CREATED_COPY, bucket_id, key_bound_position(&key).key,
                              result));
    return events_check_room(
        change, versioning == VERSIONING_NEVER ? EVENT_REMOVED_DELETE : EVENT_REMOVED_MARKER,
        bucket_id, walk->key, result);
}

/* ERR_STALE: the objects are not those that the proposer has examined (I203). */
static enum err check_page(struct change *change, const struct command_prefix *command,
                           struct walk *walk, struct bucket_quota *growth, struct result *result)
{
    enum bucket_versioning versioning = VERSIONING_NEVER;
    AUTO_VALUE(bytes) page = {.max = PREFIX_PAGE_BYTES_MAX};
    TRY(bucket_versioning(change, walk->request->bucket_id, &versioning));
    for (uint32_t i = 0; i < command->count && walk_next(walk); i++) {
        TRY(check_object(change, walk, versioning, result));
        examined_object_encode(&page, walk->key, &walk->row);
        add_growth(walk, versioning, growth);
        walk_finish_object(walk);
    }
    struct hash128 hash = hash128_of(bytes_slice(&page));
    if (page.overflow || !hash128_equal(&hash, &command->hash) ||
        (command->is_last && walk_next(walk)))
        return FAIL(ERR_STALE, "the objects of the prefix have changed");
    return change->broken;
}

static bool has_open_files(struct change *change, const struct prefix_rename *request)
{
    struct row_key all = row_key_name_prefix(TABLE_OPEN_FILE, request->bucket_id, request->source);
    return change_has_feature(change, FEATURE_PATHS) && !change_empty(change, &all);
}

static enum err move_at_once(struct change *change, const struct prefix_rename *request)
{
    AUTO_VALUE(walk) walk;
    struct prefix_lock_row unlocked = {.request = *request};
    bool is_done = false;
    walk_init(&walk, change, &unlocked);
    TRY(move_objects(change, &walk, &unlocked.growth, &is_done));
    assert(is_done);
    return OK;
}

/* See meta_prefix_rename. The result's stamp is the id of the lock, or 0 if the rename is complete.
 * ERR_STALE_EPOCH: the lock has been dropped. */
static enum err apply_check(struct change *change, const struct command *command,
                            struct result *result)
{
    const struct command_prefix *page = &command->prefix;
    unsigned slot = prefix_lock_find(change, page->lock);
    struct prefix_lock_row lock = {.request = page->request, .origin = command->origin};
    if (page->lock != 0 && slot == PREFIX_LOCKS_MAX)
        return FAIL(ERR_STALE_EPOCH, "the lock of the prefix is gone");
    if (page->lock != 0)
        lock = change->prefix_locks->of[slot].row;
    if (!range_owns_prefixes(&change->bounds->range, &lock.request))
        return ERR_MOVED; /* I92 */
    TRY(bucket_check_open(change, lock.request.bucket_id));
    TRY(bucket_check_writable(change, lock.request.bucket_id));
    TRY(generation_read(change, lock.request.bucket_id, &lock.generation));
    lock.site_generation = change->applied.cuts.generation;
    if (page->lock == 0)
        TRY(check_unused(change, &lock.request, result));

    AUTO_VALUE(walk) walk;
    walk_init(&walk, change, &lock);
    TRY(check_page(change, page, &walk, &lock.growth, result));
    bool is_only_page = page->is_last && page->lock == 0;
    if (is_only_page && has_open_files(change, &lock.request))
        return FAIL(ERR_STALE, "the open files of the prefix have not been examined"); /* I384 */
    if (is_only_page && walk.cost <= STEP_COST_MAX) {
        result_stamp(result, 0, change->wall_ms);
        return move_at_once(change, &lock.request);
    }
    if (slot == PREFIX_LOCKS_MAX)
        return prefix_await_slot(change, result);
    lock.id = page->lock != 0 ? page->lock : change_stamp(change);
    lock.renewed_ms = change->wall_ms;
    lock.is_committed = page->is_last;
    lock.cursor = page->is_last ? slice_of(NULL, 0) : key_bound_position(&walk.cursor).key;
    if (lock.is_committed && !usage_reserve(change, lock.request.bucket_id, &lock.growth))
        lock.growth = (struct bucket_quota){0};
    prefix_lock_write(change, slot, &lock);
    result_stamp(result, lock.id, change->wall_ms);
    return OK;
}

/* No effect on a lock that is committed or gone. */
static enum err apply_abort(struct change *change, uint64_t id)
{
    unsigned slot = prefix_lock_find(change, id);
    if (id != 0 && slot < PREFIX_LOCKS_MAX)
        prefix_lock_delete(change, slot);
    return OK;
}

DEFINE_APPLY(PREFIX_CHECK, apply_check(change, command, result))
DEFINE_APPLY(PREFIX_MOVE, apply_move(change, command->locked, result))
DEFINE_APPLY(PREFIX_ABORT, apply_abort(change, command->prefix.lock))
DEFINE_APPLY(PATH_RELEASE, apply_abort(change, command->prefix.lock))
