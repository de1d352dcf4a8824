/* See state_range_recovery.h. */
#include "state_range_recovery.h"

#include "apply.h"
#include "backup_rows.h"
#include "meta/features.h"
#include "read.h"
#include "state_backup.h"
#include "state_directory.h"
#include "state_recovery.h"
#include "state_split.h"

#include <assert.h>
#include <inttypes.h>

/* All splits together skip at most a quarter of an epoch's stamps. */
enum { GROUP_STAMP_BITS = 18 };

void range_separate_stamps(struct change *change, uint64_t group)
{
    change->applied.stamp += (1 + group % META_RANGES_MAX) << GROUP_STAMP_BITS;
}

static int compare_to_bound(struct key_position position, const struct key_bound *bound)
{
    return key_position_compare(position, key_bound_position(bound));
}

/* --- settings --- */

/* ERR_NOT_FOUND. Shorter values are extended with zeros. */
static enum err read_number(struct change *change, enum setting_kind kind, uint64_t id,
                            uint64_t *out_number)
{
    struct row_key key = row_key_2(TABLE_SETTING, kind, id);
    AUTO_VALUE(bytes) row = {.max = ROW_VALUE_BYTES_MAX};
    struct slice value = {0};
    uint8_t bytes[sizeof *out_number] = {0};
    TRY(CHANGE_READ(change, &key, bytes_row, &row, &value));
    memcpy(bytes, value.data, slice_first(value, sizeof bytes).bytes);
    *out_number = load_u64(bytes);
    return OK;
}

static enum err write_number(struct change *change, enum setting_kind kind, uint64_t id,
                             uint64_t number)
{
    struct row_key key = row_key_2(TABLE_SETTING, kind, id);
    uint8_t bytes[sizeof number];
    store_u64(bytes, number);
    CHANGE_WRITE(change, &key, bytes_row, slice_of(bytes, sizeof bytes));
    return change->broken;
}

static struct row_key adoption_key(uint64_t id)
{
    return row_key_2(TABLE_SETTING, SETTING_ADOPTION, id);
}

static enum err retire(struct change *change, uint64_t group, uint64_t successor)
{
    return write_number(change, SETTING_RETIRED_GROUP, group, successor);
}

static enum err mark_unsettled(struct change *change)
{
    if (!change_has_feature(change, FEATURE_ADOPTION))
        return change->broken;
    return write_number(change, SETTING_ADOPTION, ADOPTION_UNSETTLED, change_session_id(change));
}

/* --- a recovered root --- */

static enum err renew_split(struct change *change)
{
    const struct key_range *range = &change->bounds->range;
    struct directory_row head;
    struct range_entry entry;
    TRY(directory_head_read(change, &head));
    if (head.version == 0)
        return OK;
    TRY(change_check(change, directory_entry_read(change, META_ROOT_GROUP, &entry)));
    if (entry.pending_child == 0 || entry.pending_child == range->next_group)
        return OK;
    entry.pending_child = directory_issue_group(change, &head);
    directory_entry_write(change, &entry);
    directory_head_write(change, head);
    return OK;
}

/* The root has missed the ids that it has not issued, and the fate of those that it has issued for
 * a split or a recovery in progress. */
static enum err write_floor(struct change *change)
{
    struct directory_row head;
    TRY(directory_head_read(change, &head));
    uint64_t floor = head.last_group;
    struct range_entry entry = {.range = {.next_group = head.version != 0 ? META_ROOT_GROUP : 0}};
    while (entry.range.next_group != 0) {
        uint64_t successor = 0;
        TRY(change_check(change, directory_entry_read(change, entry.range.next_group, &entry)));
        (void)read_number(change, SETTING_RETIRED_GROUP, entry.range.group, &successor); /* or 0 */
        if (successor != 0 && successor <= floor)
            floor = successor - 1;
        if (entry.pending_child != 0 && entry.pending_child <= floor)
            floor = entry.pending_child - 1;
    }
    if (!range_recovery_keeps_rows(change)) /* a further recovery makes them no newer (I134) */
        TRY(write_number(change, SETTING_ADOPTION, ADOPTION_KEPT_TERM, change->applied.term));
    return write_number(change, SETTING_ADOPTION, ADOPTION_FLOOR, floor);
}

enum err range_recovery_begin(struct change *change, bool may_have_lost)
{
    struct row_key forbidden = adoption_key(ADOPTION_FORBIDDEN);
    struct row_key floor = adoption_key(ADOPTION_FLOOR);
    if (change->bounds->range.group != META_ROOT_GROUP)
        return OK;
    if (change_has(change, &forbidden) == OK)
        change_delete(change, &forbidden);
    else if (may_have_lost && change_has_feature(change, FEATURE_ADOPTION) &&
             change_has(change, &floor) != OK)
        TRY(write_floor(change));
    TRY(change->broken);
    return renew_split(change);
}

/* Give `entry`, which follows `previous`, to another group. */
static void rename_entry(struct change *change, struct range_entry *previous,
                         struct range_entry *entry, uint64_t group)
{
    struct row_key key = row_key_1(TABLE_DIRECTORY, entry->range.group);
    change_delete(change, &key);
    entry->range.group = previous->range.next_group = group;
    entry->hints = (struct range_hints){0};
    directory_entry_write(change, previous);
    directory_entry_write(change, entry);
}

/* --- what the root has lost --- */

static enum err adopt_child(struct change *change, const struct command_split *command,
                            struct directory_row *head, struct range_entry *parent)
{
    /* A split at or beyond the group's end can never take effect. */
    if (parent->pending_child != 0 && compare_to_bound(command->at, &parent->pending_at) <= 0) {
        parent->pending_child = 0;
        head->count--;
    }
    if (head->count == META_RANGES_MAX)
        return FAIL(ERR_LIMIT, "too many key ranges count=%u", head->count);
    head->count++;
    struct range_entry child = {.range = parent->range};
    child.range.group = parent->range.next_group = command->child;
    key_bound_set(&child.range.start, command->at);
    parent->range.end = child.range.start;
    directory_entry_write(change, parent);
    directory_entry_write(change, &child);
    return OK;
}

/* Group `parent` has reported that it ends at `at` and links to `child`. Adds what the directory
 * has lost; no effect if the report is not newer. ERR_NOT_FOUND, ERR_LIMIT. */
static enum err apply_range_adopt(struct change *change, const struct command_split *command)
{
    struct directory_row head;
    struct range_entry parent;
    struct range_entry next;
    TRY(directory_head_read(change, &head));
    TRY(directory_entry_read(change, command->parent, &parent));
    if (command->child <= META_ROOT_GROUP ||
        compare_to_bound(command->at, &parent.range.start) <= 0)
        return FAIL(ERR_INVALID, "invalid link of group=%" PRIu64, command->parent);
    enum err err = directory_entry_read(change, command->child, &next);
    if (err != ERR_NOT_FOUND)
        return err;
    int from_end = compare_to_bound(command->at, &parent.range.end);
    if (from_end < 0) {
        TRY(adopt_child(change, command, &head, &parent));
    } else if (from_end == 0 && command->child > parent.range.next_group) {
        TRY(directory_entry_read(change, parent.range.next_group, &next));
        rename_entry(change, &parent, &next, command->child);
    } else {
        return OK;
    }
    if (head.last_group < command->child)
        head.last_group = command->child;
    directory_head_write(change, head);
    return OK;
}

/* The root gives its keys from `at` on to `child`, like the parent of a split. */
static void yield_keys(struct change *change, const struct command_split *command)
{
    assert(change->bounds->range.group == META_ROOT_GROUP); /* I122 */
    struct bounds bounds = *change->bounds;
    int from_end = compare_to_bound(command->at, &bounds.range.end);
    if (from_end > 0)
        return;
    if (from_end < 0 && !range_recovery_keeps_rows(change)) {
        struct row_key key = adoption_key(ADOPTION_KEPT_RANGE);
        AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
        bounds_encode(&value, &bounds);
        CHANGE_WRITE(change, &key, bytes_row, bytes_slice(&value));
        cleanup_rewind(change);
        bounds.is_cleaning = true;
    }
    key_bound_set(&bounds.range.end, command->at);
    bounds.range.next_group = command->child;
    bounds.splitting = 0;
    bounds_write(change, &bounds);
}

static enum err adopt_successor(struct change *change, uint64_t successor,
                                struct directory_row *head, struct range_entry *previous)
{
    struct range_entry entry;
    if (successor < previous->range.next_group)
        return ERR_STALE;
    TRY(directory_entry_read(change, previous->range.next_group, &entry));
    TRY(retire(change, entry.range.group, successor));
    if (entry.pending_child != 0) /* the retired group may have created it (I106) */
        entry.pending_child = directory_issue_group(change, head);
    rename_entry(change, previous, &entry, successor);
    return OK;
}

/* An id of this epoch or a later one comes from an independent recovery. */
static bool was_missed(struct change *change, uint64_t group)
{
    struct row_key entry = row_key_1(TABLE_DIRECTORY, group);
    struct row_key retired = row_key_2(TABLE_SETTING, SETTING_RETIRED_GROUP, group);
    uint64_t floor = 0;
    return read_number(change, SETTING_ADOPTION, ADOPTION_FLOOR, &floor) == OK && group > floor &&
           group >> EPOCH_ID_BITS < change->applied.stamp >> EPOCH_STAMP_BITS &&
           change_has(change, &entry) != OK && change_has(change, &retired) != OK;
}

/* A host knows that the group `child` starts at `at`. It takes these keys over, also from the root
 * itself (I122). ERR_STALE: the root has not missed it, or takes no offers. ERR_LIMIT. */
static enum err apply_range_offer(struct change *change, const struct command_split *command)
{
    struct directory_row head;
    struct range_entry previous = {.range = bounds_whole.range};
    if (compare_to_bound(command->at, &previous.range.start) <= 0 ||
        compare_to_bound(command->at, &previous.range.end) >= 0)
        return FAIL(ERR_INVALID, "invalid start of group=%" PRIu64, command->child);
    if (!was_missed(change, command->child))
        return ERR_STALE;
    TRY(directory_head_read(change, &head));
    if (head.version != 0)
        TRY(directory_entry_read(change, META_ROOT_GROUP, &previous));
    while (compare_to_bound(command->at, &previous.range.end) > 0)
        TRY(directory_entry_read(change, previous.range.next_group, &previous));
    TRY(compare_to_bound(command->at, &previous.range.end) < 0
            ? adopt_child(change, command, &head, &previous)
            : adopt_successor(change, command->child, &head, &previous));
    yield_keys(change, command);
    if (head.last_group < command->child)
        head.last_group = command->child;
    directory_head_write(change, head);
    return mark_unsettled(change);
}

bool range_recovery_keeps_rows(struct change *change)
{
    struct row_key key = adoption_key(ADOPTION_KEPT_RANGE);
    return change->bounds->range.group == META_ROOT_GROUP && change_has(change, &key) == OK;
}

enum err state_source_range(struct lane *lane, struct state *state, struct key_range *out_range)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct bounds bounds = *state_bounds(state);
    if (bounds.range.group == META_ROOT_GROUP) {
        enum err err =
            state_setting_find(lane, state, SETTING_ADOPTION, ADOPTION_KEPT_RANGE, &value);
        if (err != ERR_NOT_FOUND)
            TRY(err == OK ? bounds_decode(bytes_slice(&value), &bounds) : err);
    }
    *out_range = bounds.range;
    return OK;
}

enum err state_kept_term(struct lane *lane, struct state *state, uint64_t *out_term)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    enum err err = state_setting_find(lane, state, SETTING_ADOPTION, ADOPTION_KEPT_RANGE, &value);
    if (err == ERR_NOT_FOUND)
        err = state_setting_find(lane, state, SETTING_ADOPTION, ADOPTION_FLOOR, &value);
    *out_term = 0;
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    bytes_clear(&value);
    err = state_setting_find(lane, state, SETTING_ADOPTION, ADOPTION_KEPT_TERM, &value);
    *out_term = value.bytes == sizeof *out_term ? load_u64(value.data) : 1; /* before any other */
    return err == ERR_NOT_FOUND ? OK : err;
}

/* --- replacing a group --- */

/* The lost replicas may have created the child of such a split, and hosts may have followed the
 * link to it (I106, I107). */
static bool lacks_recorded_split(const struct range_entry *entry, struct key_position end)
{
    return entry->pending_child != 0 && compare_to_bound(end, &entry->pending_at) > 0;
}

/* Group `parent` must never serve again, and the recovery hold is on. The result is the id of its
 * successor, which replaces that of an earlier attempt. The survivor ends at `at`; if it lacks the
 * recorded split, the child of that split is retired too. ERR_NOT_FOUND. */
static enum err apply_range_retire(struct change *change, const struct command_split *command,
                                   struct result *result)
{
    struct directory_row head;
    struct range_entry entry;
    if (command->parent == META_ROOT_GROUP)
        return FAIL(ERR_INVALID, "the root cannot be retired");
    TRY(directory_head_read(change, &head));
    TRY(directory_entry_read(change, command->parent, &entry));
    uint64_t successor = directory_issue_group(change, &head);
    directory_head_write(change, head);
    TRY(retire(change, command->parent, successor));
    if (lacks_recorded_split(&entry, command->at))
        TRY(retire(change, entry.pending_child, 0));
    result_stamp(result, successor, change->wall_ms);
    return recovery_hold_for_range(change);
}

static enum err find_previous(struct change *change, uint64_t group, struct range_entry *out_entry)
{
    TRY(directory_entry_read(change, META_ROOT_GROUP, out_entry));
    while (out_entry->range.next_group != group)
        TRY(directory_entry_read(change, out_entry->range.next_group, out_entry));
    return OK;
}

/* The successor can be older than its section in the last backup, and then does not hold all blocks
 * of that section (I105). The recovery hold keeps every block until the loss is accepted. */
static enum err end_backup_protection(struct change *change)
{
    struct row_key key = row_key_table(TABLE_HOLDS);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct meta_holds holds = {.enabled = false};
    enum err err = CHANGE_READ(change, &key, holds_row, &value, &holds);
    if (err != OK || !holds.enabled)
        return err == ERR_NOT_FOUND ? OK : err;
    struct command_holds release = {.action = HOLDS_RELEASE, .through = UINT64_MAX};
    struct result unused;
    return apply_holds(change, &release, &unused);
}

/* The successor `child`, which ends at `at`, takes the place of `parent`. ERR_STALE: there has been
 * another attempt, or the successor lacks a split whose child is not retired. */
static enum err apply_range_replace(struct change *change, const struct command_split *command)
{
    struct directory_row head;
    struct range_entry entry;
    struct range_entry previous;
    uint8_t bytes[8];
    struct slice value = slice_of(bytes, sizeof bytes);
    store_u64(bytes, command->child);
    struct command_setting unchanged = {.kind = SETTING_RETIRED_GROUP,
                                        .id = command->parent,
                                        .has_expected = true,
                                        .expected = value,
                                        .value = value};
    enum err err = apply_setting_put(change, &unchanged);
    if (err == ERR_PRECONDITION)
        return FAIL(ERR_STALE, "group=%" PRIu64 " has another successor", command->parent);
    TRY(err);
    /* Only a Replace removes the entry, and no other successor can be named after that. */
    err = directory_entry_read(change, command->parent, &entry);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    if (compare_to_bound(command->at, &entry.range.end) > 0)
        return FAIL(ERR_STALE, "the successor of group=%" PRIu64 " lacks a split", command->parent);
    TRY(directory_head_read(change, &head));
    TRY(find_previous(change, command->parent, &previous));
    if (lacks_recorded_split(&entry, command->at)) {
        struct row_key key = row_key_2(TABLE_SETTING, SETTING_RETIRED_GROUP, entry.pending_child);
        if (change_has(change, &key) != OK)
            return FAIL(ERR_STALE, "group=%" PRIu64 " has begun a split", command->parent);
        entry.pending_child = directory_issue_group(change, &head);
    }
    rename_entry(change, &previous, &entry, command->child);
    directory_head_write(change, head);
    TRY(mark_unsettled(change));
    return end_backup_protection(change);
}

/* If the group `parent` ends at `at` and links to a predecessor of `child`, link to `child`. */
static enum err apply_range_relink(struct change *change, const struct command_split *command)
{
    struct bounds bounds = *change->bounds;
    if (command->parent != bounds.range.group || command->child == bounds.range.group ||
        bounds.range.next_group == 0 || command->child <= bounds.range.next_group ||
        compare_to_bound(command->at, &bounds.range.end) != 0)
        return OK;
    bounds.range.next_group = command->child;
    bounds.splitting = 0; /* the new group does not depend on this one's voters */
    bounds_write(change, &bounds);
    return OK;
}

enum err state_refused_list(struct lane *lane, struct state *state, struct lease_found after,
                            uint32_t max, struct lease_found *out_spans, uint32_t *out_count)
{
    struct row_key table = row_key_table(TABLE_CLOSED);
    struct row_key from = row_key_2(TABLE_CLOSED, after.volume, after.from);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &table);
    uint32_t count = 0;
    row_key_next_prefix(&from);
    kv_iterator_seek(iterator, row_key_slice(&from));
    for (; kv_iterator_valid(iterator) && count < max; kv_iterator_next(iterator)) {
        uint64_t numbers[2];
        uint64_t to = 0;
        TRY(row_key_read_numbers(kv_iterator_key(iterator), TABLE_CLOSED, 2, numbers));
        TRY(number_row_decode(kv_iterator_value(iterator), &to));
        out_spans[count++] =
            (struct lease_found){.volume = numbers[0], .from = numbers[1], .to = to};
    }
    *out_count = count;
    return kv_iterator_error(iterator);
}

DEFINE_APPLY(RANGE_ADOPT, apply_range_adopt(change, &command->split))
DEFINE_APPLY(RANGE_OFFER, apply_range_offer(change, &command->split))
DEFINE_APPLY(RANGE_RETIRE, apply_range_retire(change, &command->split, result))
DEFINE_APPLY(RANGE_REPLACE, apply_range_replace(change, &command->split))
DEFINE_APPLY(RANGE_RELINK, apply_range_relink(change, &command->split))
