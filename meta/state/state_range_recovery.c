/* See state_range_recovery.h. */
#include "state_range_recovery.h"

#include "apply.h"
#include "backup_rows.h"
#include "read.h"
#include "state_backup.h"
#include "state_directory.h"
#include "state_recovery.h"
#include "state_split.h"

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

enum err range_recovery_renew_split(struct change *change)
{
    const struct key_range *range = &change->bounds->range;
    struct directory_row head;
    struct range_entry entry;
    if (range->group != META_ROOT_GROUP)
        return OK;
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

enum err apply_range_adopt(struct change *change, const struct command_split *command)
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

/* --- replacing a group --- */

/* The value of SETTING_RETIRED_GROUP. */
static struct slice successor_value(uint8_t bytes[8], uint64_t successor)
{
    store_u64(bytes, successor);
    return slice_of(bytes, 8);
}

static enum err retire(struct change *change, uint64_t group, uint64_t successor)
{
    uint8_t value[8];
    return apply_setting_put(change,
                             &(struct command_setting){.kind = SETTING_RETIRED_GROUP,
                                                       .id = group,
                                                       .value = successor_value(value, successor)});
}

/* The lost replicas may have created the child of such a split, and hosts may have followed the
 * link to it (I106, I107). */
static bool lacks_recorded_split(const struct range_entry *entry, struct key_position end)
{
    return entry->pending_child != 0 && compare_to_bound(end, &entry->pending_at) > 0;
}

enum err apply_range_retire(struct change *change, const struct command_split *command,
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

enum err apply_range_replace(struct change *change, const struct command_split *command)
{
    struct directory_row head;
    struct range_entry entry;
    struct range_entry previous;
    uint8_t bytes[8];
    struct slice value = successor_value(bytes, command->child);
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
    return end_backup_protection(change);
}

enum err apply_range_relink(struct change *change, const struct command_split *command)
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
