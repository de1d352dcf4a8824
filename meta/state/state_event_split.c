/* Event queues in a split cluster; see state_events.h. */
#include "state_events.h"

#include "apply.h"
#include "state_range_work.h"

/* --- splits --- */

static enum err update_targets(struct change *change, void (*update)(struct target_row *row))
{
    struct row_key prefix = row_key_table(TABLE_EVENT_TARGET);
    struct change_scan scan;
    struct target_row row;
    change_scan_init(&scan, change, &prefix);
    while (change_scan_next(&scan) &&
           change_check(change, target_row_decode(scan.value, &row)) == OK) {
        update(&row);
        event_target_write(change, &row);
    }
    change_scan_deinit(&scan);
    return change->broken;
}

static void note_split(struct target_row *row)
{
    row->split_position = row->last_position;
}

static void start_empty(struct target_row *row)
{
    row->target.backlog = (struct event_backlog){0};
    row->inherited_position = row->last_position;
    row->split_position = 0;
}

enum err events_split_parent(struct change *change)
{
    return update_targets(change, note_split);
}

enum err events_split_child(struct change *change)
{
    return update_targets(change, start_empty);
}

enum err events_drop_inherited(struct change *change, struct slice key)
{
    uint64_t target_and_position[2];
    struct target_row row;
    TRY(row_key_read_numbers(key, TABLE_EVENT, 2, target_and_position));
    TRY(event_target_read(change, target_and_position[0], &row));
    if (target_and_position[1] <= row.inherited_position)
        change_delete_at(change, key);
    return OK;
}

/* --- installs --- */

/* The root removes a target only if no range has a backlog. What is left here is inherited, or was
 * queued under a rule that the root had removed already. ERR_WOULD_BLOCK: more remain. */
static enum err remove_target(struct change *change, struct target_row *row)
{
    struct row_key prefix = row_key_1(TABLE_EVENT, row->target.id);
    struct change_scan scan;
    uint32_t count = 0;
    /* Disowned first, so that the counters hold between two steps. */
    start_empty(row);
    change_scan_init(&scan, change, &prefix);
    for (; count < EVENTS_DISCARDED_PER_ENTRY && change_scan_next(&scan); count++)
        change_delete_at(change, scan.key);
    change_scan_deinit(&scan);
    TRY(change->broken);
    if (count == EVENTS_DISCARDED_PER_ENTRY) {
        event_target_write(change, row);
        return ERR_WOULD_BLOCK;
    }
    struct row_key key = row_key_1(TABLE_EVENT_TARGET, row->target.id);
    change_delete(change, &key);
    return OK;
}

static bool is_listed(const struct event_target *targets, uint32_t count, uint64_t id)
{
    for (uint32_t i = 0; i < count; i++) {
        if (targets[i].id == id)
            return true;
    }
    return false;
}

static enum err remove_unlisted(struct change *change, const struct event_target *targets,
                                uint32_t count)
{
    struct row_key prefix = row_key_table(TABLE_EVENT_TARGET);
    struct change_scan scan;
    struct target_row row;
    enum err err = OK;
    change_scan_init(&scan, change, &prefix);
    while (err == OK && change_scan_next(&scan)) {
        err = change_check(change, target_row_decode(scan.value, &row));
        if (err == OK && !is_listed(targets, count, row.target.id))
            err = remove_target(change, &row);
    }
    change_scan_deinit(&scan);
    TRY(change->broken);
    return err;
}

enum err events_install_targets(struct change *change, const struct event_target *targets,
                                uint32_t count)
{
    range_work_note(change, RANGE_WORK_EVENTS);
    TRY(remove_unlisted(change, targets, count));
    for (uint32_t i = 0; i < count; i++) {
        struct target_row row = {.last_position = 0};
        enum err err = event_target_read(change, targets[i].id, &row);
        if (err != OK && err != ERR_NOT_FOUND)
            return err;
        struct event_backlog backlog = row.target.backlog;
        row.target = targets[i];
        row.target.backlog = backlog;
        event_target_write(change, &row);
    }
    return OK;
}
