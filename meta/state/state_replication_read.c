/* Reading links and their queues; see state_replication.h. */
#include "state_replication.h"

#include "prefix_locks.h"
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

/* Lower *oldest to the head of a queue. */
static enum err find_head(struct view *view, struct row_key queue, struct queue_position *oldest)
{
    AUTO(kv_iterator) iterator = read_prefix(view->lane, view->state, view->snapshot, &queue);
    kv_iterator_seek(iterator, row_key_slice(&queue));
    if (!kv_iterator_valid(iterator))
        return kv_iterator_error(iterator);
    uint64_t link_id = 0;
    struct queue_position head;
    TRY(row_key_read_queued(kv_iterator_key(iterator), &link_id, &head));
    if (head.queued_ms < oldest->queued_ms)
        *oldest = head;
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

static enum err report_link(struct view *view, uint64_t bucket_id, const struct link_state *link,
                            uint64_t renamed_ms, struct link_report *out_report)
{
    struct queue_position oldest = {.queued_ms = UINT64_MAX};
    TRY(find_head(view, row_key_queue(bucket_id, link->id, false), &oldest));
    TRY(find_head(view, row_key_queue(bucket_id, link->id, true), &oldest));
    oldest.queued_ms = renamed_ms < oldest.queued_ms ? renamed_ms : oldest.queued_ms;
    *out_report = (struct link_report){.id = link->id,
                                       .selection = link->selection,
                                       .pass = link->pass,
                                       .is_copying = link->phase != COPY_DONE,
                                       .peer = link->peer,
                                       .backlog = link->backlog,
                                       .oldest_ms = oldest.queued_ms,
                                       .error_ms = link->error_ms};
    if (link->error.bytes > 0)
        memcpy(out_report->error, link->error.data, link->error.bytes);
    return OK;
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
    replication->needs_step = false;
    TRY(view_read(&view, row_key_1(TABLE_LINKS, bucket_id), &value));
    if (value.bytes == 0)
        return OK;
    TRY(links_row_decode(value, &row));

    struct queue_position tombstone = {.queued_ms = UINT64_MAX};
    TRY(find_head(&view, row_key_queue(bucket_id, TOMBSTONE_QUEUE, false), &tombstone));
    replication->needs_step =
        row.has_orphans ||
        (tombstone.queued_ms == UINT64_MAX ? row.count == 0 : tombstone_is_due(tombstone, now_ms));
    struct queue_position rename = {.queued_ms = UINT64_MAX}; /* I261 */
    TRY(find_key_renames(&view, bucket_id, &rename));
    TRY(find_prefix_renames(&view, bucket_id, &rename));
    for (uint32_t i = 0; i < row.count; i++) {
        replication->needs_step |= pass_can_advance(&row.of[i]);
        TRY(report_link(&view, bucket_id, &row.of[i], rename.queued_ms, &replication->links[i]));
    }
    replication->link_count = row.count;
    return OK;
}

/* --- queues --- */

static enum err add_item(struct replication_page *page, uint64_t link_id, struct slice key,
                         uint64_t id, struct slice value)
{
    struct pending_version_row row;
    TRY(pending_version_row_decode(value, &row));
    for (uint32_t i = 0; i < row.count; i++) {
        const struct pending_mark *mark = &row.marks[i];
        if (mark->link_id != link_id)
            continue;
        struct codec codec = codec_writer(&page->encoded);
        codec_replication_item(&codec, &(struct replication_item){.key = key,
                                                                  .ref = version_ref_of_id(id),
                                                                  .counter = mark->counter,
                                                                  .position = mark->position,
                                                                  .bytes = mark->bytes,
                                                                  .may_exist = mark->may_exist,
                                                                  .reason = mark->reason,
                                                                  .is_deletion = row.has_tombstone,
                                                                  .deleted = row.tombstone});
        page->count++;
    }
    return OK;
}

static enum err read_key(struct lane *lane, struct state *state, const struct queue_query *query,
                         struct replication_page *page)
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
        TRY(add_item(page, query->link_id, key, id, kv_iterator_value(iterator)));
    }
    page->truncated = kv_iterator_valid(iterator);
    return kv_iterator_error(iterator);
}

/* The pending row may be newer than the queue, which is as good as a later read. */
static enum err read_queued(struct lane *lane, struct state *state, const struct queue_query *query,
                            struct slice value, struct replication_page *page)
{
    struct queued_row queued;
    TRY(queued_row_decode(value, &queued));
    if (!state_owns(state, (struct key_position){query->bucket_id, queued.key}))
        return OK;
    struct row_key key = row_key_pending(query->bucket_id, queued.key, queued.id);
    AUTO_VALUE(bytes) pending = {.max = ROW_VALUE_BYTES_MAX};
    enum err err = read_row(lane, state, &key, &pending);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    return add_item(page, query->link_id, queued.key, queued.id, bytes_slice(&pending));
}

enum err state_replication_queue(struct lane *lane, struct state *state,
                                 const struct queue_query *query, struct replication_page *page)
{
    page->count = 0;
    page->truncated = false;
    page->last = query->after;
    bytes_clear(&page->encoded);
    if (query->key.bytes > 0)
        return read_key(lane, state, query, page);
    struct row_key prefix = row_key_queue(query->bucket_id, query->link_id, query->has_failed);
    struct row_key from =
        row_key_queued(query->bucket_id, query->link_id, query->has_failed, query->after);
    row_key_next_prefix(&from);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&from));
    for (uint32_t rows = 0;
         kv_iterator_valid(iterator) && page->count < query->max && rows < QUEUED_EXAMINED_MAX;
         rows++) {
        uint64_t link_id = 0;
        TRY(row_key_read_queued(kv_iterator_key(iterator), &link_id, &page->last));
        TRY(read_queued(lane, state, query, kv_iterator_value(iterator), page));
        kv_iterator_next(iterator);
    }
    page->truncated = kv_iterator_valid(iterator);
    return kv_iterator_error(iterator);
}
