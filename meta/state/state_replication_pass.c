/* What a range does for its links by itself: installing them, passes, redating and dropping rows;
 * see state_replication.h. */
#include "state_replication.h"

#include "state_bucket.h"
#include "state_cut.h"
#include "state_range_work.h"
#include "state_split.h"

enum {
    STEP_ROWS = 256,
    /* A step goes on to the end of a key, so that a worker finds the key's versions together. */
    STEP_ROWS_MAX = 2 * STEP_ROWS,
};

/* --- installing --- */

static bool has_existing(const struct replication_config *config, uint64_t link_id)
{
    for (uint32_t i = 0; i < config->rule_count; i++) {
        const struct replication_rule *rule = &config->rules[i];
        if (rule->link_id == link_id && rule->is_enabled && rule->has_existing)
            return true;
    }
    return false;
}

static struct link_state state_of_link(struct links *links, const struct replication_config *config,
                                       const struct replication_link *configured)
{
    const struct link_state *old = links_find(links, configured->id);
    struct link_state link = old != NULL ? *old : (struct link_state){.id = configured->id};
    uint64_t selection = replication_selection(config, configured);
    if (old == NULL || link.selection != selection)
        link_begin_pass(links, &link);
    /* Such a link has never sent anything, so the pass would find nothing. */
    if (link.peer.incarnation == 0 && link.backlog.versions == 0 && configured->resyncs == 0 &&
        !has_existing(config, link.id))
        link.phase = COPY_DONE;
    bool is_empty = false;
    if (old == NULL && configured->is_site && links->change->applied.cuts.stage != CUT_OFF &&
        bucket_is_empty(links->change, links->bucket_id, &is_empty) == OK && is_empty)
        link.phase = COPY_DONE;
    link.selection = selection;
    return link;
}

enum err replication_install(struct change *change, uint64_t bucket_id, struct slice value)
{
    struct replication_config config;
    if (replication_config_decode(value, &config) != OK)
        return FAIL(ERR_INVALID, "malformed replication configuration");
    AUTO_VALUE(links) links;
    TRY(links_open(&links, change, bucket_id));
    if (links.row.count == 0 && config.link_count == 0)
        return OK;
    struct links_row row = {.sequence = links.row.sequence, .has_orphans = links.row.has_orphans};
    for (; row.count < config.link_count; row.count++)
        row.of[row.count] = state_of_link(&links, &config, &config.links[row.count]);
    for (uint32_t i = 0; i < links.row.count; i++)
        row.has_orphans |= replication_link_find(&config, links.row.of[i].id) == NULL;
    if (config.link_count > 0)
        clock_stamps_begin(change, config.site, 0);
    links.row = row;
    links.is_changed = true;
    range_work_note_replication(change, 0);
    range_work_note_replication(change, bucket_id);
    return links_store(&links);
}

static enum err begin_passes(struct change *change, struct slice key)
{
    uint64_t bucket_id = 0;
    TRY(row_key_read_numbers(key, TABLE_LINKS, 1, &bucket_id));
    AUTO_VALUE(links) links;
    TRY(links_open(&links, change, bucket_id));
    for (uint32_t i = 0; i < links.row.count; i++)
        link_begin_pass(&links, &links.row.of[i]);
    return links_store(&links);
}

void replication_note_recovery(struct change *change)
{
    if (change->applied.cuts.stage == CUT_OPEN)
        change->applied.cuts.stage = CUT_CLOSED;
    struct row_key prefix = row_key_table(TABLE_LINKS);
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, change, &prefix);
    while (change_scan_next(&scan))
        (void)change_check(change, begin_passes(change, scan.key)); /* ends the scan */
    if (change->applied.clock_stamp != 0) /* rule 15: a peer may have stamps that were lost here */
        clock_stamps_begin(
            change, 0, clock_stamp_of_ms(change->wall_ms + 2 * (uint64_t)REPLICATION_TOLERANCE_MS));
}

/* --- passes (rule 6) --- */

/* The time is 0, since the change can be of any age. A version with a status was selected before,
 * so it is checked again even if the rule is only for new ones. */
static enum err queue_existing(struct links *links, struct link_state *link, struct slice key,
                               struct version_row *row)
{
    const struct replication_rule *rule = link_rule_for(links, link->id, key, row);
    if (rule == NULL || (!rule->has_existing && row->replication.status == REPLICATION_NONE))
        return OK;
    AUTO_VALUE(pending) pending;
    TRY(pending_open(&pending, links, key, version_row_id(row)));
    if (link == cut_link(links))
        cut_mark_again(&pending, 0, row);
    else
        pending_mark_version(&pending, link, 0, row, true);
    pending_store(&pending);
    row->replication.status = pending_status(&pending);
    return OK;
}

enum err replication_note_promotion(struct change *change, uint64_t bucket_id, struct slice key,
                                    struct version_row *row)
{
    if (!change_may_have(change, BUCKET_CONFIG_REPLICATION))
        return OK;
    AUTO_VALUE(links) links;
    TRY(links_open(&links, change, bucket_id));
    for (uint32_t i = 0; i < links.row.count; i++) {
        struct link_state *link = &links.row.of[i];
        if (link->phase == COPY_VERSIONS && slice_equal(link->cursor_key, key))
            TRY(queue_existing(&links, link, key, row));
    }
    return links_store(&links);
}

/* The rows of one table that the range owns, after a cursor. */
struct keyed_scan {
    struct change_scan scan;
    enum row_table table;
    uint64_t bucket_id;
    bool is_valid;
    struct slice key;
    uint64_t suffix;
};

static void keyed_scan_next(struct keyed_scan *keyed)
{
    struct change_scan *scan = &keyed->scan;
    uint64_t *suffix = keyed->table == TABLE_CURRENT ? NULL : &keyed->suffix;
    keyed->is_valid = change_scan_next(scan) &&
                      change_check(scan->change, row_key_read_name(scan->key, keyed->table,
                                                                   &keyed->key, suffix)) == OK &&
                      change_owns(scan->change, keyed->bucket_id, keyed->key);
}

static void keyed_scan_init(struct keyed_scan *keyed, struct links *links, struct row_key after)
{
    struct change *change = links->change;
    struct key_position start = key_bound_position(&change->bounds->range.start);
    *keyed =
        (struct keyed_scan){.table = (enum row_table)after.data[0], .bucket_id = links->bucket_id};
    struct row_key prefix = row_key_1(keyed->table, links->bucket_id);
    struct row_key first = row_key_name_prefix(keyed->table, start.bucket_id, start.key);
    change_scan_init(&keyed->scan, change, &prefix);
    if (start.bucket_id == links->bucket_id &&
        slice_compare(row_key_slice(&first), row_key_slice(&after)) > 0)
        after = first;
    change_scan_after(&keyed->scan, &after);
    keyed_scan_next(keyed);
}

static void keyed_scan_deinit(struct keyed_scan *keyed)
{
    change_scan_deinit(&keyed->scan);
}

/* The link's cursor borrows from *cursor. */
static void move_cursor(struct link_state *link, struct key_bound *cursor, struct slice key,
                        uint64_t id)
{
    key_bound_set(cursor, (struct key_position){.key = key});
    link->cursor_key = key_bound_position(cursor).key;
    link->cursor_id = id;
}

static enum err visit_version(struct links *links, struct link_state *link,
                              const struct keyed_scan *keyed, struct key_bound *cursor)
{
    struct version_row before;
    TRY(change_check(links->change, version_row_decode(keyed->scan.value, &before)));
    struct version_row row = before;
    TRY(queue_existing(links, link, keyed->key, &row));
    if (row.replication.status != before.replication.status)
        version_store(links->change, links->bucket_id, keyed->key, &keyed->scan.last, &before,
                      &row);
    move_cursor(link, cursor, keyed->key, row.stamp);
    return OK;
}

/* By key, and the newest version first. */
static enum err advance_versions(struct links *links, struct link_state *link,
                                 struct key_bound *cursor)
{
    AUTO_VALUE(keyed_scan) current;
    AUTO_VALUE(keyed_scan) history;
    keyed_scan_init(&current, links, row_key_current(links->bucket_id, link->cursor_key));
    keyed_scan_init(&history, links,
                    row_key_history(links->bucket_id, link->cursor_key, link->cursor_id));
    for (uint32_t rows = 0; current.is_valid || history.is_valid; rows++) {
        bool is_current =
            current.is_valid && (!history.is_valid || slice_compare(current.key, history.key) <= 0);
        struct keyed_scan *next = is_current ? &current : &history;
        if (rows >= (slice_equal(next->key, link->cursor_key) ? STEP_ROWS_MAX : STEP_ROWS))
            return OK;
        TRY(visit_version(links, link, next, cursor));
        keyed_scan_next(next);
    }
    link->phase = COPY_TOMBSTONES;
    move_cursor(link, cursor, slice_of(NULL, 0), 0);
    return links->change->broken;
}

static enum err advance_tombstones(struct links *links, struct link_state *link,
                                   struct key_bound *cursor)
{
    AUTO_VALUE(keyed_scan) keyed;
    keyed_scan_init(&keyed, links,
                    row_key_pending(links->bucket_id, link->cursor_key, link->cursor_id));
    for (uint32_t rows = 0; keyed.is_valid; rows++, keyed_scan_next(&keyed)) {
        if (rows == STEP_ROWS_MAX)
            return OK;
        struct pending_version_row row;
        TRY(change_check(links->change, pending_version_row_decode(keyed.scan.value, &row)));
        move_cursor(link, cursor, keyed.key, keyed.suffix);
        if (!row.has_tombstone || !link_has_deletions(links, link->id, keyed.key))
            continue;
        AUTO_VALUE(pending) pending;
        TRY(pending_open(&pending, links, keyed.key, keyed.suffix));
        if (link == cut_link(links))
            cut_mark_again(&pending, 0, NULL);
        else
            pending_mark_deletion(&pending, link, 0);
        pending_store(&pending);
    }
    link->phase = COPY_DONE;
    move_cursor(link, cursor, slice_of(NULL, 0), 0);
    return links->change->broken;
}

/* --- redating (I261) --- */

/* A mark from a fast clock would pass for a recent one once its time is reached. Its true age is
 * unknown, so it gets the time 0. An earlier skip would then cover it, and therefore ends. */
static enum err redate_mark(struct links *links, struct link_state *link,
                            const struct change_scan *scan)
{
    struct queued_row queued;
    TRY(change_check(links->change, queued_row_decode(scan->value, &queued)));
    AUTO_VALUE(pending) pending;
    TRY(pending_open(&pending, links, queued.key, queued.id));
    struct pending_mark *mark = pending_find(&pending, link->id);
    const struct replication_link *configured = replication_link_find(&links->config, link->id);
    change_delete_at(links->change, scan->key);
    if (mark != NULL)
        pending_requeue(&pending, mark,
                        link == cut_link(links) ? 0 : mark->position.queued_ms & QUEUE_BACK,
                        mark->reason);
    if (configured != NULL)
        link->ended_skip_ms = configured->skipped_ms;
    pending_store(&pending);
    range_work_note_replication(links->change, links->bucket_id);
    return OK;
}

/* `end` is 0 or QUEUE_BACK. Counts the marks in *rows. */
static enum err redate_queue(struct links *links, struct link_state *link, bool has_failed,
                             uint64_t end, uint32_t *rows)
{
    struct change *change = links->change;
    struct queue_position future = {(change->wall_ms + REPLICATION_TOLERANCE_MS) | end, 0};
    if (link == cut_link(links)) { /* cuts need no dates, and no deletion waits for a write */
        if (end != QUEUE_BACK)
            return OK;
        future.queued_ms = QUEUE_BACK;
    }
    struct row_key after = row_key_queued(links->bucket_id, link->id, has_failed, future);
    struct row_key prefix = after;
    prefix.bytes -= sizeof future - 1; /* the first byte of a time has only QUEUE_BACK */
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, change, &prefix);
    change_scan_after(&scan, &after);
    for (; *rows < STEP_ROWS_MAX && change_scan_next(&scan); ++*rows)
        TRY(redate_mark(links, link, &scan));
    return change->broken;
}

static enum err redate_future_marks(struct links *links)
{
    uint32_t rows = 0;
    for (uint32_t i = 0; i < links->row.count; i++) {
        struct link_state *link = &links->row.of[i];
        TRY(redate_queue(links, link, false, 0, &rows));
        TRY(redate_queue(links, link, false, QUEUE_BACK, &rows));
        TRY(redate_queue(links, link, true, 0, &rows));
        TRY(redate_queue(links, link, true, QUEUE_BACK, &rows));
    }
    return OK;
}

/* --- dropping --- */

static void drop_all(struct pending *pending)
{
    while (pending->row.count > 0)
        pending_unmark(pending, &pending->row.marks[0]);
    pending_set_tombstone(pending, NULL);
    pending_store(pending);
}

enum err pending_drop(struct change *change, uint64_t bucket_id, struct slice key, uint64_t id)
{
    AUTO_VALUE(links) links;
    TRY(links_open(&links, change, bucket_id));
    AUTO_VALUE(pending) pending;
    TRY(pending_open(&pending, &links, key, id));
    drop_all(&pending);
    return links_store(&links);
}

/* Opening its pending row drops the mark. */
static enum err drop_orphan(struct links *links, const struct change_scan *scan)
{
    struct queued_row queued;
    TRY(change_check(links->change, queued_row_decode(scan->value, &queued)));
    AUTO_VALUE(pending) pending;
    TRY(pending_open(&pending, links, queued.key, queued.id));
    pending_store(&pending);
    change_delete_at(links->change, scan->key);
    return change_owns(links->change, links->bucket_id, queued.key)
               ? pending_store_status(&pending, pending_status(&pending))
               : OK;
}

static enum err drop_orphans(struct links *links)
{
    struct row_key prefix = row_key_1(TABLE_PENDING_QUEUE, links->bucket_id);
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, links->change, &prefix);
    for (uint32_t rows = 0; change_scan_next(&scan); rows++) {
        uint64_t link_id = 0;
        struct queue_position position;
        if (rows == STEP_ROWS_MAX)
            return OK;
        TRY(change_check(links->change, row_key_read_queued(scan.key, &link_id, &position)));
        if (link_id != TOMBSTONE_QUEUE && links_find(links, link_id) == NULL) {
            TRY(drop_orphan(links, &scan));
            continue;
        }
        struct row_key last = row_key_queued(links->bucket_id, link_id, true,
                                             (struct queue_position){UINT64_MAX, UINT64_MAX});
        change_scan_after(&scan, &last);
    }
    links->row.has_orphans = false;
    return links->change->broken;
}

/* Rule 13. One that a link or a pass still needs waits for another period. */
static enum err expire_tombstone(struct links *links, const struct change_scan *scan)
{
    struct queued_row queued;
    TRY(change_check(links->change, queued_row_decode(scan->value, &queued)));
    AUTO_VALUE(pending) pending;
    TRY(pending_open(&pending, links, queued.key, queued.id));
    bool stays =
        pending.row.has_tombstone && (pending.row.count > 0 || links_are_copying(&links->row));
    change_delete_at(links->change, scan->key);
    pending_set_tombstone(&pending, stays ? &pending.row.tombstone : NULL);
    pending_store(&pending);
    return OK;
}

static enum err expire_tombstones(struct links *links)
{
    struct change *change = links->change;
    struct row_key prefix = row_key_queue(links->bucket_id, TOMBSTONE_QUEUE, false);
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, change, &prefix);
    for (uint32_t rows = 0; rows < STEP_ROWS_MAX && change_scan_next(&scan); rows++) {
        uint64_t link_id = 0;
        struct queue_position position;
        TRY(change_check(change, row_key_read_queued(scan.key, &link_id, &position)));
        if (!tombstone_is_due(position, change->wall_ms))
            break;
        TRY(expire_tombstone(links, &scan));
    }
    return change->broken;
}

/* --- the command --- */

/* See meta_replication_step. The links take turns by the index of the entry. */
static enum err apply_step(struct change *change, uint64_t bucket_id)
{
    AUTO_VALUE(links) links;
    struct key_bound cursor;
    TRY(links_open(&links, change, bucket_id));
    if (!links.has_row)
        return OK;
    links.is_changed = true;
    if (change_has_feature(change, FEATURE_ORDERED_DELETIONS))
        TRY(redate_future_marks(&links));
    for (uint32_t i = 0; i < links.row.count; i++) {
        struct link_state *link = &links.row.of[(change->index + i) % links.row.count];
        if (!pass_can_advance(link))
            continue;
        TRY(link->phase == COPY_VERSIONS ? advance_versions(&links, link, &cursor)
                                         : advance_tombstones(&links, link, &cursor));
        break;
    }
    if (links.row.has_orphans)
        TRY(drop_orphans(&links));
    TRY(expire_tombstones(&links));
    struct row_key queues = row_key_1(TABLE_PENDING_QUEUE, bucket_id);
    if (links.row.count > 0 || !change_empty(change, &queues))
        return links_store(&links);
    struct row_key key = row_key_1(TABLE_LINKS, bucket_id);
    change_delete(change, &key);
    return OK;
}

DEFINE_APPLY(REPLICATION_STEP, apply_step(change, command->bucket_id))
