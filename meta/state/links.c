/* See links.h. */
#include "links.h"

#include "state_bucket.h"
#include "state_cut.h"
#include "state_range_work.h"

/* --- links --- */

enum err links_open(struct links *links, struct change *change, uint64_t bucket_id)
{
    /* Not in one expression, which would clear all the rules on every write. */
    links->change = change;
    links->bucket_id = bucket_id;
    links->is_changed = false;
    links->config_value = links->row_value = (struct bytes){.max = ROW_VALUE_BYTES_MAX};
    struct row_key key = row_key_1(TABLE_LINKS, bucket_id);
    links->has_row = CHANGE_READ(change, &key, links_row, &links->row_value, &links->row) == OK;
    struct slice config = {0};
    if (!links->has_row)
        links->row = (struct links_row){.count = 0};
    else if (links->row.count > 0)
        TRY(bucket_config_read(change, bucket_id, BUCKET_CONFIG_REPLICATION, &links->config_value,
                               &config));
    TRY(change->broken);
    return change_check(change, replication_config_decode(config, &links->config));
}

void links_deinit(struct links *links)
{
    bytes_deinit(&links->config_value);
    bytes_deinit(&links->row_value);
}

enum err links_store(struct links *links)
{
    struct change *change = links->change;
    if (links->is_changed) {
        struct row_key key = row_key_1(TABLE_LINKS, links->bucket_id);
        change_note_kind(change, BUCKET_CONFIG_REPLICATION);
        CHANGE_WRITE(change, &key, links_row, &links->row);
    }
    return change->broken;
}

struct link_state *links_find(struct links *links, uint64_t link_id)
{
    for (uint32_t i = 0; i < links->row.count; i++) {
        if (links->row.of[i].id == link_id)
            return &links->row.of[i];
    }
    return NULL;
}

bool links_are_copying(const struct links_row *row)
{
    for (uint32_t i = 0; i < row->count; i++) {
        if (row->of[i].phase != COPY_DONE)
            return true;
    }
    return false;
}

/* The number is a stamp, so not even a recovery repeats it. */
void link_begin_pass(struct links *links, struct link_state *link)
{
    link->pass = change_stamp(links->change);
    link->phase = COPY_VERSIONS;
    link->cursor_key = slice_of(NULL, 0);
    link->cursor_id = 0;
    links->is_changed = true;
    range_work_note_replication(links->change, links->bucket_id);
}

/* --- queues --- */

static struct row_key queued_key(const struct pending *pending, const struct pending_mark *mark)
{
    return row_key_queued(pending->links->bucket_id, mark->link_id, mark->reason.bytes > 0,
                          mark->position);
}

static void write_queued(struct pending *pending, const struct row_key *key, uint64_t time_ms)
{
    struct queued_row row = {.key = pending->key, .id = pending->id, .time_ms = time_ms};
    CHANGE_WRITE(pending->links->change, key, queued_row, &row);
    pending->links->is_changed = true;
}

static bool is_waiting_deletion(const struct pending_mark *mark)
{
    return position_is_at_back(mark->position) && mark->reason.bytes == 0;
}

static void enqueue(struct pending *pending, const struct pending_mark *mark)
{
    struct replication_backlog *backlog = &links_find(pending->links, mark->link_id)->backlog;
    struct row_key key = queued_key(pending, mark);
    write_queued(pending, &key, mark->time_ms);
    backlog->versions++;
    backlog->bytes += mark->bytes;
    backlog->deletions += is_waiting_deletion(mark);
    backlog->failed += mark->reason.bytes > 0;
}

/* A link that a recovery has removed and brought back has lost count of its older marks. */
static void subtract(uint64_t *counter, uint64_t amount)
{
    *counter -= amount < *counter ? amount : *counter;
}

static void dequeue(struct pending *pending, const struct pending_mark *mark)
{
    struct link_state *link = links_find(pending->links, mark->link_id);
    struct row_key key = queued_key(pending, mark);
    change_delete(pending->links->change, &key);
    if (link == NULL)
        return;
    subtract(&link->backlog.versions, 1);
    subtract(&link->backlog.bytes, mark->bytes);
    subtract(&link->backlog.deletions, is_waiting_deletion(mark));
    subtract(&link->backlog.failed, mark->reason.bytes > 0);
    pending->links->is_changed = true;
}

/* --- pending rows --- */

enum err pending_open(struct pending *pending, struct links *links, struct slice key, uint64_t id)
{
    *pending = (struct pending){
        .links = links, .key = key, .id = id, .value = {.max = ROW_VALUE_BYTES_MAX}};
    struct row_key at = row_key_pending(links->bucket_id, key, id);
    struct pending_version_row *row = &pending->row;
    pending->has_row =
        CHANGE_READ(links->change, &at, pending_version_row, &pending->value, row) == OK;
    TRY(links->change->broken);
    for (uint32_t i = row->count; i-- > 0;) {
        if (links_find(links, row->marks[i].link_id) == NULL)
            pending_unmark(pending, &row->marks[i]);
    }
    return OK;
}

void pending_deinit(struct pending *pending)
{
    bytes_deinit(&pending->value);
}

void pending_store(struct pending *pending)
{
    struct change *change = pending->links->change;
    struct row_key at = row_key_pending(pending->links->bucket_id, pending->key, pending->id);
    if (pending->row.count > 0 || pending->row.has_tombstone)
        CHANGE_WRITE(change, &at, pending_version_row, &pending->row);
    else if (pending->has_row)
        change_delete(change, &at);
}

enum replication_status pending_status(const struct pending *pending)
{
    for (uint32_t i = 0; i < pending->row.count; i++) {
        if (pending->row.marks[i].reason.bytes > 0)
            return REPLICATION_FAILED;
    }
    return pending->row.count > 0 ? REPLICATION_PENDING : REPLICATION_NONE;
}

struct pending_mark *pending_find(struct pending *pending, uint64_t link_id)
{
    for (uint32_t i = 0; i < pending->row.count; i++) {
        if (pending->row.marks[i].link_id == link_id)
            return &pending->row.marks[i];
    }
    return NULL;
}

void pending_put_mark(struct pending *pending, struct pending_mark mark)
{
    struct pending_mark *place = pending_find(pending, mark.link_id);
    if (place != NULL) {
        dequeue(pending, place);
    } else {
        assert(pending->row.count < REPLICATION_LINKS_MAX);
        place = &pending->row.marks[pending->row.count++];
    }
    *place = mark;
    enqueue(pending, place);
    range_work_note_replication(pending->links->change, pending->links->bucket_id);
}

static void pending_mark(struct pending *pending, struct link_state *link, uint64_t queued_ms,
                         uint64_t bytes, bool may_exist)
{
    const struct pending_mark *mark = pending_find(pending, link->id);
    if (mark != NULL && mark_time_ms(mark) < (queued_ms & ~QUEUE_BACK))
        queued_ms = mark_time_ms(mark) | (queued_ms & QUEUE_BACK);
    uint64_t counter = ++pending->links->row.sequence;
    pending_put_mark(pending, (struct pending_mark){.link_id = link->id,
                                                    .position = {queued_ms, counter},
                                                    .counter = counter,
                                                    .bytes = bytes,
                                                    .may_exist = may_exist});
}

void pending_mark_deletion(struct pending *pending, struct link_state *link, uint64_t queued_ms)
{
    if (change_has_feature(pending->links->change, FEATURE_ORDERED_DELETIONS))
        queued_ms |= QUEUE_BACK;
    pending_mark(pending, link, queued_ms, 0, true);
}

/* A marker hides the original of a move, so it waits like a deletion (I267). Those that a pass
 * finds do not, or deleted objects would be visible at the target throughout the first copy. */
static bool marker_waits(struct pending *pending, const struct link_state *link, uint64_t queued_ms)
{
    const struct pending_mark *mark = pending_find(pending, link->id);
    return (queued_ms != 0 || (mark != NULL && is_waiting_deletion(mark))) &&
           change_has_feature(pending->links->change, FEATURE_ORDERED_MARKERS);
}

/* At the other site of a pair, a null marker replaces the null version. */
void pending_mark_version(struct pending *pending, struct link_state *link, uint64_t queued_ms,
                          const struct version_row *row, bool may_exist)
{
    const struct replication_link *configured =
        replication_link_find(&pending->links->config, link->id);
    if (row->is_marker && !row->has_id && configured != NULL && configured->is_site &&
        change_has_feature(pending->links->change, FEATURE_ORDERED_DELETIONS))
        pending_mark_deletion(pending, link, queued_ms);
    else if (row->is_marker && marker_waits(pending, link, queued_ms))
        pending_mark(pending, link, queued_ms | QUEUE_BACK, 0, may_exist);
    else
        pending_mark(pending, link, queued_ms, row->bytes, may_exist);
}

void pending_requeue(struct pending *pending, struct pending_mark *mark, uint64_t queued_ms,
                     struct slice reason)
{
    dequeue(pending, mark);
    mark->position.queued_ms = queued_ms;
    mark->reason = reason;
    mark->may_exist |= reason.bytes > 0; /* a retry then costs no data until it can succeed */
    enqueue(pending, mark);
}

void pending_unmark(struct pending *pending, struct pending_mark *mark)
{
    if (pending->row.held.link_id == mark->link_id)
        cut_drop_held(pending);
    dequeue(pending, mark);
    *mark = pending->row.marks[--pending->row.count];
}

static struct row_key tombstone_key(const struct pending *pending)
{
    return row_key_queued(pending->links->bucket_id, TOMBSTONE_QUEUE, false,
                          pending->row.tombstone_position);
}

void pending_set_tombstone(struct pending *pending, const struct replicated_version *deleted)
{
    struct links *links = pending->links;
    struct pending_version_row *row = &pending->row;
    if (row->has_tombstone) {
        struct row_key key = tombstone_key(pending);
        change_delete(links->change, &key);
    }
    row->has_tombstone = deleted != NULL;
    row->is_received &= deleted != NULL;
    if (deleted == NULL)
        return;
    row->tombstone = *deleted;
    row->bases.count = 0;
    row->tombstone_position =
        (struct queue_position){links->change->wall_ms, ++links->row.sequence};
    struct row_key key = tombstone_key(pending);
    write_queued(pending, &key, 0);
    if (!links->has_row)
        range_work_note_replication(links->change, 0);
}
