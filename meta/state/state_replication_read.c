/* Reading links and their queues; see state_replication.h. */
#include "state_replication.h"

#include "base/hash.h"
#include "prefix_locks.h"
#include "state_cut.h"
#include "state_split.h"
#include "view.h"

/* For one page. After a split, a queue has rows of the other side until they are cleaned up. */
enum { QUEUED_EXAMINED_MAX = 4096 };

enum err state_replication_confirm(struct lane *lane, struct state *state, uint64_t bucket_id,
                                   enum replication_status *status)
{
    if (*status != REPLICATION_COMPLETED)
        return OK;
    struct row_key key = row_key_1(TABLE_LINKS, bucket_id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct links_row row;
    enum err err = read_row(lane, state, &key, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    TRY(links_row_decode(bytes_slice(&value), &row));
    if (links_are_copying(&row))
        *status = REPLICATION_PENDING;
    return OK;
}

/* --- links --- */

struct queue_id {
    uint64_t bucket_id, link_id;
    bool has_failed;
};

/* Lower *oldest_ms to the time of the first item from `from_ms` on, at the same end of the
 * queue. */
static enum err find_head(struct view *view, struct queue_id queue, uint64_t from_ms,
                          uint64_t *oldest_ms)
{
    struct queue_position head = {.queued_ms = from_ms};
    struct row_key from = row_key_queued(queue.bucket_id, queue.link_id, queue.has_failed, head);
    struct row_key prefix = from;
    prefix.bytes -= sizeof head - 1; /* the first byte of a time has only QUEUE_BACK */
    AUTO(kv_iterator) iterator = read_prefix(view->lane, view->state, view->snapshot, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&from));
    if (!kv_iterator_valid(iterator))
        return kv_iterator_error(iterator);
    TRY(row_key_read_queued(kv_iterator_key(iterator), &queue.link_id, &head));
    if (position_has_generation(head)) {
        struct queued_row row;
        TRY(queued_row_decode(kv_iterator_value(iterator), &row));
        if (row.time_ms < from_ms)
            return OK;
        head.queued_ms = row.time_ms;
    }
    if ((head.queued_ms & ~QUEUE_BACK) < *oldest_ms)
        *oldest_ms = head.queued_ms & ~QUEUE_BACK;
    return OK;
}

/* A rename between ranges can be acknowledged before the deletion of its source is pending. */
static enum err find_key_renames(struct view *view, uint64_t bucket_id,
                                 struct queue_position *oldest)
{
    struct row_key prefix = row_key_1(TABLE_RENAME_LOCK, bucket_id);
    AUTO(kv_iterator) iterator = read_prefix(view->lane, view->state, view->snapshot, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&prefix));
    for (; kv_iterator_valid(iterator); kv_iterator_next(iterator)) {
        struct rename_lock_row lock;
        TRY(rename_lock_row_decode(kv_iterator_value(iterator), &lock));
        if (lock.locked_ms < oldest->queued_ms)
            oldest->queued_ms = lock.locked_ms;
    }
    return kv_iterator_error(iterator);
}

/* Likewise a rename of a prefix, before its keys have moved and are pending. */
static enum err find_prefix_renames(struct view *view, uint64_t bucket_id,
                                    struct queue_position *oldest)
{
    struct row_key prefix = row_key_table(TABLE_PREFIX_LOCK);
    AUTO(kv_iterator) iterator = read_prefix(view->lane, view->state, view->snapshot, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&prefix));
    for (; kv_iterator_valid(iterator); kv_iterator_next(iterator)) {
        struct prefix_lock_row lock;
        TRY(prefix_lock_row_decode(kv_iterator_value(iterator), &lock));
        if (lock.request.bucket_id == bucket_id && lock.renewed_ms < oldest->queued_ms)
            oldest->queued_ms = lock.renewed_ms;
    }
    return kv_iterator_error(iterator);
}

/* `now_ms` is 0 in the status queries of format 11. */
static enum err find_times(struct view *view, struct queue_id queue, uint64_t skipped_ms,
                           uint64_t now_ms, struct link_report *report)
{
    uint64_t ahead_ms = UINT64_MAX, future_ms = now_ms + REPLICATION_TOLERANCE_MS;
    TRY(find_head(view, queue, skipped_ms, &report->oldest_write_ms));
    if (skipped_ms != 0)
        TRY(find_head(view, queue, 0, &report->oldest_ms));
    TRY(find_head(view, queue, QUEUE_BACK, &report->oldest_ms));
    if (now_ms != 0 && report->backlog.versions > 0) {
        TRY(find_head(view, queue, future_ms, &ahead_ms));
        if (ahead_ms != UINT64_MAX)
            report->oldest_write_ms = 0;
        TRY(find_head(view, queue, future_ms | QUEUE_BACK, &ahead_ms));
    }
    report->is_ahead |= ahead_ms != UINT64_MAX;
    if (report->oldest_write_ms < report->oldest_ms)
        report->oldest_ms = report->oldest_write_ms;
    if (report->is_ahead)
        report->oldest_ms = 0;
    return OK;
}

static uint64_t skipped_ms_of(struct slice value, const struct link_state *link)
{
    struct replication_config config;
    if (link->backlog.failed == 0 || replication_config_decode(value, &config) != OK)
        return 0;
    const struct replication_link *configured = replication_link_find(&config, link->id);
    return configured != NULL && configured->skipped_ms != link->ended_skip_ms
               ? configured->skipped_ms
               : 0;
}

static bool is_site_link(struct slice value, uint64_t link_id)
{
    struct replication_config config;
    const struct replication_link *link = replication_config_decode(value, &config) == OK
                                              ? replication_link_find(&config, link_id)
                                              : NULL;
    return link != NULL && link->is_site;
}

static void describe_link(const struct link_state *link, uint64_t renamed_ms,
                          struct link_report *out_report)
{
    *out_report = (struct link_report){.id = link->id,
                                       .selection = link->selection,
                                       .pass = link->pass,
                                       .is_copying = link->phase != COPY_DONE,
                                       .peer = link->peer,
                                       .backlog = link->backlog,
                                       .oldest_ms = renamed_ms,
                                       .oldest_write_ms = renamed_ms,
                                       .unsent_deleted = link->unsent_deleted,
                                       .error_ms = link->error_ms};
    if (link->error.bytes > 0)
        memcpy(out_report->error, link->error.data, link->error.bytes);
}

enum err state_replication_find(struct lane *lane, struct state *state, uint64_t bucket_id,
                                uint64_t now_ms, struct range_replication *replication)
{
    AUTO_VALUE(view) view = view_open(lane, state);
    struct slice value = {0};
    struct links_row row;
    TRY(VIEW_READ(&view, row_key_bucket_config(bucket_id, BUCKET_CONFIG_REPLICATION), bytes_row,
                  &value));
    bytes_clear(&replication->config);
    replication->config.max = META_BUCKET_CONFIG_BYTES_MAX;
    bytes_append(&replication->config, value);
    replication->link_count = 0;
    replication->needs_step = replication->orders_deletions = false;
    TRY(view_read(&view, row_key_1(TABLE_LINKS, bucket_id), &value));
    if (value.bytes == 0)
        return OK;
    TRY(links_row_decode(value, &row));
    TRY(state_has_feature(lane, state, FEATURE_ORDERED_DELETIONS, &replication->orders_deletions));

    struct queue_position tombstone = {.queued_ms = UINT64_MAX};
    TRY(find_head(&view, (struct queue_id){bucket_id, TOMBSTONE_QUEUE, false}, 0,
                  &tombstone.queued_ms));
    replication->needs_step =
        row.has_orphans ||
        (tombstone.queued_ms == UINT64_MAX ? row.count == 0 : tombstone_is_due(tombstone, now_ms));
    struct applied_row applied;
    TRY(state_applied_find(lane, state, &applied));
    struct queue_position rename = {.queued_ms = UINT64_MAX}; /* I261 */
    TRY(find_key_renames(&view, bucket_id, &rename));
    TRY(find_prefix_renames(&view, bucket_id, &rename));
    for (uint32_t i = 0; i < row.count; i++) {
        replication->needs_step |= pass_can_advance(&row.of[i]);
        struct link_report *report = &replication->links[i];
        describe_link(&row.of[i], rename.queued_ms, report);
        report->counter = row.sequence;
        TRY(find_times(&view, (struct queue_id){bucket_id, report->id, false}, 0, now_ms, report));
        TRY(find_times(&view, (struct queue_id){bucket_id, report->id, true},
                       skipped_ms_of(bytes_slice(&replication->config), &row.of[i]), now_ms,
                       report));
        if (applied.cuts.stage != CUT_OFF &&
            is_site_link(bytes_slice(&replication->config), report->id))
            replication->needs_step |= report->backlog.deletions > 0; /* from before the upgrade */
        else
            replication->needs_step |= report->is_ahead && replication->orders_deletions;
    }
    replication->link_count = row.count;
    return OK;
}

/* --- queues --- */

/* As in struct replication_item. */
struct read_cut {
    uint64_t number, serial;
    uint64_t early_bytes; /* as in struct range_cuts, or 0 if this read has no early changes */
    const struct due_keys *due;
};

static bool may_be_early(struct read_cut cut, struct queue_position position)
{
    return cut.early_bytes != 0 && position.queued_ms == QUEUE_CUT + cut.number;
}

/* The standby records which version of a key was current before an early change. It must therefore
 * have all of the key's versions that are part of the cut (I474). */
static bool is_early(struct read_cut cut, struct slice key, const struct pending_version_row *row,
                     const struct pending_mark *mark)
{
    if (!may_be_early(cut, mark->position) || mark->bytes >= cut.early_bytes ||
        !row->causes.is_edited)
        return false;
    uint64_t hash = hash64_of(key);
    for (uint32_t i = 0; i < cut.due->count; i++) {
        if (cut.due->hashes[i] == hash)
            return false;
    }
    return true;
}

/* The version as of the cut. A deletion needs only its id. */
static void describe_for_cut(const struct pending_version_row *row, struct replication_item *item)
{
    uint64_t id = version_ref_id(&item->ref);
    item->is_deletion |= row->is_gone;
    item->causes = row->causes;
    item->deleted = (struct replicated_version){.stamp = id != 0 ? id : 1, .has_id = id != 0};
    if (row->held.cut == item->cut) {
        item->is_deletion = row->held.stamp == 0;
        item->held_stamp = row->held.stamp;
        item->bases = row->held.bases;
    }
}

static enum err add_item(struct replication_page *page, uint64_t link_id, struct read_cut cut,
                         struct slice key, uint64_t id, struct slice value)
{
    struct pending_version_row row;
    TRY(pending_version_row_decode(value, &row));
    for (uint32_t i = 0; i < row.count; i++) {
        const struct pending_mark *mark = &row.marks[i];
        bool is_later = cut.number >= CUT_FIRST && !position_is_due(mark->position, cut.number);
        if (mark->link_id != link_id || (is_later && !is_early(cut, key, &row, mark)))
            continue;
        struct replication_item item = {.key = key,
                                        .ref = version_ref_of_id(id),
                                        .counter = mark->counter,
                                        .position = mark->position,
                                        .bytes = mark->bytes,
                                        .may_exist = mark->may_exist,
                                        .reason = mark->reason,
                                        .is_deletion = row.has_tombstone,
                                        .is_received = row.is_received,
                                        .deleted = row.tombstone,
                                        .bases = row.bases,
                                        .cut = cut.number + is_later,
                                        .is_early = is_later,
                                        .serial = cut.serial};
        if (cut.number != CUT_NONE)
            describe_for_cut(&row, &item);
        struct codec codec = codec_writer(&page->encoded);
        codec_replication_item(&codec, &item);
        page->count++;
    }
    return OK;
}

static enum err read_key(struct lane *lane, struct state *state, const struct queue_query *query,
                         struct read_cut cut, struct replication_page *page)
{
    if (!state_owns(state, (struct key_position){query->bucket_id, query->key}))
        return OK;
    struct row_key from = row_key_pending(query->bucket_id, query->key, query->from_id);
    struct row_key prefix = from;
    prefix.bytes -= sizeof(uint64_t);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&from));
    for (; kv_iterator_valid(iterator) && page->count < query->max; kv_iterator_next(iterator)) {
        struct slice key;
        uint64_t id = 0;
        TRY(row_key_read_name(kv_iterator_key(iterator), TABLE_PENDING, &key, &id));
        TRY(add_item(page, query->link_id, cut, key, id, kv_iterator_value(iterator)));
    }
    page->truncated = kv_iterator_valid(iterator);
    return kv_iterator_error(iterator);
}

/* The pending row may be newer than the queue, which is as good as a later read. */
static enum err read_queued(struct lane *lane, struct state *state, const struct queue_query *query,
                            struct read_cut cut, struct slice value, struct replication_page *page)
{
    struct queued_row queued;
    TRY(queued_row_decode(value, &queued));
    if (!state_owns(state, (struct key_position){query->bucket_id, queued.key}))
        return OK;
    bool is_renaming = false;
    if (cut.number >= CUT_FIRST)
        TRY(state_cut_is_renaming(lane, state, (struct key_position){query->bucket_id, queued.key},
                                  cut.number, &is_renaming));
    if (is_renaming)
        return OK;
    struct row_key key = row_key_pending(query->bucket_id, queued.key, queued.id);
    AUTO_VALUE(bytes) pending = {.max = ROW_VALUE_BYTES_MAX};
    enum err err = read_row(lane, state, &key, &pending);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    return add_item(page, query->link_id, cut, queued.key, queued.id, bytes_slice(&pending));
}

static enum err read_queue(struct lane *lane, struct state *state, const struct queue_query *query,
                           struct read_cut cut, struct replication_page *page)
{
    bool is_renaming = false;
    if (cut.number >= CUT_FIRST)
        TRY(state_cut_is_renaming(lane, state, (struct key_position){.bucket_id = query->bucket_id},
                                  cut.number, &is_renaming));
    if (is_renaming)
        return OK;
    struct row_key prefix = row_key_queue(query->bucket_id, query->link_id, query->has_failed);
    struct row_key from =
        row_key_queued(query->bucket_id, query->link_id, query->has_failed, query->after);
    if (!query->has_failed) { /* only its end of the queue, as in find_head */
        prefix.data[prefix.bytes] = from.data[prefix.bytes];
        prefix.bytes++;
    }
    row_key_next_prefix(&from);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&from));
    for (uint32_t rows = 0;
         kv_iterator_valid(iterator) && page->count < query->max && rows < QUEUED_EXAMINED_MAX;
         rows++) {
        uint64_t link_id = 0;
        struct queue_position position;
        TRY(row_key_read_queued(kv_iterator_key(iterator), &link_id, &position));
        if (cut.number >= CUT_FIRST && !position_is_due(position, cut.number) &&
            !may_be_early(cut, position))
            return OK;
        page->last = position;
        TRY(read_queued(lane, state, query, cut, kv_iterator_value(iterator), page));
        kv_iterator_next(iterator);
    }
    page->truncated = kv_iterator_valid(iterator);
    return kv_iterator_error(iterator);
}

static void clear_page(const struct queue_query *query, struct replication_page *page)
{
    page->count = 0;
    page->truncated = false;
    page->last = query->after;
    bytes_clear(&page->encoded);
}

/* Only a site link has cuts. */
static enum err narrow_to_link(struct lane *lane, struct state *state,
                               const struct queue_query *query, struct range_cuts *cuts)
{
    struct row_key key = row_key_bucket_config(query->bucket_id, BUCKET_CONFIG_REPLICATION);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct slice config;
    if (cuts->stage == CUT_OFF)
        return OK;
    enum err err = read_row(lane, state, &key, &value);
    if (err == ERR_NOT_FOUND) {
        cuts->stage = CUT_CLOSED;
        return OK;
    }
    TRY(err == OK ? bytes_row_decode(bytes_slice(&value), &config) : err);
    if (!is_site_link(config, query->link_id))
        cuts->stage = CUT_OFF;
    return OK;
}

enum err state_replication_queue(struct lane *lane, struct state *state,
                                 const struct queue_query *query, struct replication_page *page)
{
    struct applied_row before, after;
    clear_page(query, page);
    TRY(state_applied_find(lane, state, &before));
    struct range_cuts cuts = before.cuts;
    TRY(narrow_to_link(lane, state, query, &cuts));
    if (cuts.stage == CUT_CLOSED)
        return OK;
    struct due_keys due;
    struct read_cut cut = {.number = cuts.stage == CUT_OPEN        ? cuts.generation
                                     : cuts.stage == CUT_RECEIVING ? CUT_OFFER
                                                                   : CUT_NONE,
                           .serial = before.stamp,
                           .due = &due};
    if (cuts.stage == CUT_OPEN && cuts.early_bytes != 0 && query->key.bytes == 0) {
        TRY(state_cut_due_keys(lane, state, query, cut.number, &due));
        cut.early_bytes = due.count < DUE_KEYS_MAX ? cuts.early_bytes : 0;
    }
    TRY((query->key.bytes > 0 ? read_key : read_queue)(lane, state, query, cut, page));
    if (cuts.stage != CUT_OPEN)
        return OK;
    TRY(state_applied_find(lane, state, &after));
    if (after.cuts.generation != cut.number) /* nothing has been held for it since */
        clear_page(query, page);
    return OK;
}
