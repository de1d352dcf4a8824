/* Iterators and snapshots: cursors of the back end that jump over gaps (gaps.h). */
#include "base/mem.h"
#include "front.h"

enum {
    /* Passing one costs a third of a microsecond, a seek two. */
    MARKS_MAX = 16,
    /* In the way of a writer, who looks often enough to find no more. */
    MARKS_MAX_WRITER = 4096,
    /* Stretches between known gaps that one search walks. */
    STRETCHES_MAX = 256,
};

struct kv_iterator {
    struct kv *kv;
    struct lane *lane;
    struct slice from;            /* owned */
    struct slice to;              /* owned; empty = no bound */
    struct kv_snapshot *snapshot; /* owned, unless the caller gave one */
    bool owns_snapshot;
    struct kv_cursor *cursor;
    bool patient;    /* the cursor passes any number of marks */
    bool ended;      /* there is nothing up to the bound; the cursor is elsewhere */
    bool key_only;   /* `at` is the key; the cursor is elsewhere */
    struct bytes at; /* where the move began */
    struct bytes edge, sought;
    struct gaps_watch watch;
};

static void set(struct bytes *bytes, struct slice slice)
{
    bytes_clear(bytes);
    bytes_append(bytes, slice);
}

static void swap(struct bytes *a, struct bytes *b)
{
    struct bytes former = *a;
    *a = *b;
    *b = former;
}

/* --- searching gaps --- */

enum stretch { STRETCH_KEY, STRETCH_EMPTY, STRETCH_UNKNOWN };

/* Look for a key in [from, to) as it is now: the first one, or the last. */
static enum stretch look(struct kv *kv, struct slice from, struct slice to, bool up,
                         uint32_t marks_max, struct bytes *out_key)
{
    const struct kv_operations *operations = kv->operations;
    struct kv_cursor *cursor = operations->cursor_new(kv, NULL, from, to, marks_max);
    cursor->kv = kv;
    cursor->from = from;
    cursor->to = to;
    if (up)
        operations->seek(cursor, from);
    else
        operations->seek_before(cursor, to);
    enum stretch stretch = STRETCH_EMPTY;
    if (operations->valid(cursor)) {
        stretch = STRETCH_KEY;
        set(out_key, operations->key(cursor));
    } else if (operations->error(cursor) != OK) {
        stretch = STRETCH_UNKNOWN; /* who reads there meets the error, too */
    }
    operations->cursor_free(cursor);
    return stretch;
}

/* The edge of the nearest other table that is not scanned, stored in *byte; empty if there is none.
 * A search stops there, because no gaps are known that would take it past that table's marks. */
static struct slice find_limit(const struct kv *kv, struct slice key, bool up, uint8_t *byte)
{
    int step = up ? 1 : -1;
    for (int at = (key.bytes > 0 ? key.data[0] : 0) + step; at >= 0 && at <= UINT8_MAX;
         at += step) {
        if (kv->is_unscanned[at]) {
            *byte = (uint8_t)(up ? at : at + 1);
            return slice_of(byte, 1);
        }
    }
    return slice_of(NULL, 0);
}

/* Where the gap around `key` ends, or begins; empty at the edge of the store. Walks from one known
 * gap to the next. */
static bool find_end(struct kv *kv, struct slice key, bool up, uint32_t marks_max,
                     struct bytes *out_key)
{
    AUTO_VALUE(bytes) at = {.max = KV_KEY_BYTES_MAX + 1};
    AUTO_VALUE(bytes) edge = {.max = KV_KEY_BYTES_MAX + 1};
    uint8_t byte;
    struct slice limit = find_limit(kv, key, up, &byte);
    set(&at, key);
    for (unsigned i = 0; i < STRETCHES_MAX; i++) {
        struct slice here = bytes_slice(&at);
        bool inside = up ? gaps_up(kv->gaps, GAPS_POINT_NOW, here, &edge) != GAPS_OUTSIDE
                         : gaps_down(kv->gaps, here, &edge);
        struct slice there = bytes_slice(&edge);
        int order = slice_compare(there, limit);
        bool is_last = there.bytes == 0 || (limit.bytes > 0 && (up ? order >= 0 : order <= 0));
        if (is_last)
            there = limit;
        enum stretch stretch =
            inside ? STRETCH_EMPTY
                   : look(kv, up ? here : there, up ? there : here, up, marks_max, out_key);
        if (stretch == STRETCH_KEY && !up)
            bytes_append_byte(out_key, 0); /* behind that key */
        if (stretch != STRETCH_EMPTY)
            return stretch == STRETCH_KEY;
        if (is_last) {
            set(out_key, limit);
            return true;
        }
        swap(&at, &edge);
    }
    return false;
}

/* Find the gap around `key` and remember it. */
static void search(struct kv *kv, struct slice key, uint32_t marks_max)
{
    if (key.bytes == 0)
        return;
    AUTO_VALUE(bytes) from = {.max = KV_KEY_BYTES_MAX + 1};
    AUTO_VALUE(bytes) to = {.max = KV_KEY_BYTES_MAX};
    struct gaps_search search;
    gaps_search_begin(kv->gaps, &search, key);
    if (find_end(kv, key, true, marks_max, &to) && find_end(kv, key, false, marks_max, &from))
        gaps_search_found(kv->gaps, &search, bytes_slice(&from), bytes_slice(&to));
    gaps_search_end(kv->gaps, &search);
}

/* Whether more marks than an iterator would step over lie beside `key`. */
static bool has_many_marks(struct kv *kv, struct slice key, bool up)
{
    AUTO_VALUE(bytes) found = {.max = KV_KEY_BYTES_MAX};
    uint8_t byte;
    struct slice limit = find_limit(kv, key, up, &byte);
    return look(kv, up ? key : limit, up ? limit : key, up, MARKS_MAX, &found) == STRETCH_UNKNOWN;
}

void front_look_around(struct kv *kv, struct slice key)
{
    if (has_many_marks(kv, key, true) || has_many_marks(kv, key, false))
        search(kv, key, MARKS_MAX_WRITER);
}

void front_look_at_cut(struct kv *kv, struct slice key)
{
    AUTO_VALUE(bytes) behind = {.max = KV_KEY_BYTES_MAX + 1};
    set(&behind, key);
    bytes_append_byte(&behind, 0);
    bool many_above = has_many_marks(kv, bytes_slice(&behind), true);
    bool many_below = has_many_marks(kv, key, false);
    if (!many_above)
        gaps_forget(kv->gaps, key, true);
    if (!many_below)
        gaps_forget(kv->gaps, key, false);
    if (many_above && !many_below)
        gaps_expect_appends(kv->gaps, key);
}

/* --- snapshots --- */

struct kv_snapshot *kv_snapshot_new(struct kv *kv)
{
    uint64_t point = gaps_point(kv->gaps);
    struct kv_snapshot *snapshot = kv->operations->snapshot_new(kv);
    snapshot->kv = kv;
    snapshot->point = point;
    front_add_user(kv);
    return snapshot;
}

void kv_snapshot_free(struct kv_snapshot *snapshot)
{
    if (snapshot == NULL)
        return;
    struct kv *kv = snapshot->kv;
    kv->operations->snapshot_free(snapshot);
    front_remove_user(kv);
}

/* --- iterators --- */

static struct slice copy(struct slice slice)
{
    return slice_of(mem_copy(slice.data, slice.bytes), slice.bytes);
}

static void free_copy(struct slice slice)
{
    mem_free((void *)(uintptr_t)slice.data);
}

static void set_cursor(struct kv_iterator *iterator, uint32_t marks_max)
{
    const struct kv_operations *operations = iterator->kv->operations;
    if (iterator->cursor != NULL)
        operations->cursor_free(iterator->cursor);
    iterator->cursor = operations->cursor_new(iterator->kv, iterator->snapshot, iterator->from,
                                              iterator->to, marks_max);
    iterator->cursor->kv = iterator->kv;
    iterator->cursor->from = iterator->from;
    iterator->cursor->to = iterator->to;
    iterator->patient = marks_max == 0;
}

struct kv_iterator *kv_iterator_new(struct lane *lane, struct kv *kv, struct kv_snapshot *snapshot,
                                    struct slice from, struct slice to)
{
    assert(lane_is_current(lane));
    assert(snapshot == NULL || snapshot->kv == kv);
    front_check_key(from);
    front_check_key(to);
    struct kv_iterator *iterator = mem_new(struct kv_iterator);
    *iterator = (struct kv_iterator){
        .kv = kv,
        .lane = lane,
        .from = copy(from),
        .to = copy(to),
        .owns_snapshot = snapshot == NULL,
        .at = {.max = KV_KEY_BYTES_MAX + 1},
        .edge = {.max = KV_KEY_BYTES_MAX + 1},
        .sought = {.max = KV_KEY_BYTES_MAX + 1},
    };
    gaps_watch_begin(kv->gaps, &iterator->watch, iterator->from, iterator->to, snapshot != NULL);
    iterator->snapshot = snapshot == NULL ? kv_snapshot_new(kv) : snapshot;
    set_cursor(iterator, MARKS_MAX);
    front_add_user(kv);
    return iterator;
}

void kv_iterator_free(struct kv_iterator *iterator)
{
    if (iterator == NULL)
        return;
    struct kv *kv = iterator->kv;
    gaps_watch_end(kv->gaps, &iterator->watch);
    kv->operations->cursor_free(iterator->cursor);
    if (iterator->owns_snapshot)
        kv_snapshot_free(iterator->snapshot);
    free_copy(iterator->from);
    free_copy(iterator->to);
    bytes_deinit(&iterator->at);
    bytes_deinit(&iterator->edge);
    bytes_deinit(&iterator->sought);
    mem_free(iterator);
    front_remove_user(kv);
}

/* Whether the cursor gave up its move. */
static bool gave_up(const struct kv_iterator *iterator)
{
    const struct kv_operations *operations = iterator->kv->operations;
    return !iterator->patient && !operations->valid(iterator->cursor) &&
           operations->error(iterator->cursor) == ERR_WOULD_BLOCK;
}

/* Leave the gap that iterator->at lies in, if it does. True: there is a key where it ends. */
static bool leave_gap(struct kv_iterator *iterator)
{
    enum gaps_place place = gaps_up(iterator->kv->gaps, iterator->snapshot->point,
                                    bytes_slice(&iterator->at), &iterator->edge);
    if (place == GAPS_OUTSIDE)
        return false;
    swap(&iterator->at, &iterator->edge);
    struct slice at = bytes_slice(&iterator->at);
    iterator->ended =
        at.bytes == 0 || (iterator->to.bytes > 0 && slice_compare(at, iterator->to) >= 0);
    return place == GAPS_STOP && !iterator->ended;
}

/* To the first key from iterator->at on. */
static void seek_up(struct kv_iterator *iterator)
{
    const struct kv_operations *operations = iterator->kv->operations;
    iterator->ended = iterator->key_only = false;
    for (bool searched = false;; searched = true) {
        (void)leave_gap(iterator);
        if (iterator->ended)
            return;
        operations->seek(iterator->cursor, bytes_slice(&iterator->at));
        if (!gave_up(iterator))
            return;
        /* What was found holds for now, and may not for the point that this iterator shows. */
        if (searched)
            set_cursor(iterator, 0);
        else
            search(iterator->kv, bytes_slice(&iterator->at), 0);
    }
}

/* To the last key before iterator->at. Few go down, and only over short ranges. */
static void seek_down(struct kv_iterator *iterator)
{
    iterator->ended = iterator->key_only = false;
    iterator->kv->operations->seek_before(iterator->cursor, bytes_slice(&iterator->at));
    if (!gave_up(iterator))
        return;
    set_cursor(iterator, 0);
    iterator->kv->operations->seek_before(iterator->cursor, bytes_slice(&iterator->at));
}

void kv_iterator_seek(struct kv_iterator *iterator, struct slice key)
{
    assert(lane_is_current(iterator->lane));
    front_check_key(key);
    set(&iterator->at, slice_compare(key, iterator->from) < 0 ? iterator->from : key);
    seek_up(iterator);
}

/* What a seek found, for those that come after. */
static void remember(struct kv_iterator *iterator)
{
    bool found = kv_iterator_valid(iterator);
    if (found || kv_iterator_error(iterator) == OK)
        gaps_watch_found(iterator->kv->gaps, &iterator->watch, bytes_slice(&iterator->sought),
                         found ? kv_iterator_key(iterator) : iterator->to, found);
}

void kv_iterator_seek_key(struct kv_iterator *iterator, struct slice key)
{
    assert(lane_is_current(iterator->lane));
    front_check_key(key);
    set(&iterator->at, slice_compare(key, iterator->from) < 0 ? iterator->from : key);
    set(&iterator->sought, bytes_slice(&iterator->at));
    iterator->ended = false;
    iterator->key_only = leave_gap(iterator);
    if (iterator->key_only || iterator->ended)
        return;
    seek_up(iterator);
    remember(iterator);
}

void kv_iterator_settle(struct kv_iterator *iterator)
{
    assert(lane_is_current(iterator->lane));
    if (!iterator->key_only)
        return;
    swap(&iterator->at, &iterator->sought); /* the caller may hold the key */
    set(&iterator->at, bytes_slice(&iterator->sought));
    seek_up(iterator);
    assert(kv_iterator_valid(iterator)
               ? slice_equal(kv_iterator_key(iterator), bytes_slice(&iterator->sought))
               : kv_iterator_error(iterator) != OK);
}

void kv_iterator_seek_before(struct kv_iterator *iterator, struct slice key)
{
    assert(lane_is_current(iterator->lane));
    front_check_key(key);
    bool beyond = iterator->to.bytes > 0 && slice_compare(key, iterator->to) > 0;
    set(&iterator->at, beyond ? iterator->to : key);
    seek_down(iterator);
}

void kv_iterator_next(struct kv_iterator *iterator)
{
    assert(lane_is_current(iterator->lane));
    assert(!iterator->key_only);
    set(&iterator->at, kv_iterator_key(iterator));
    iterator->kv->operations->next(iterator->cursor);
    if (!gave_up(iterator))
        return;
    bytes_append_byte(&iterator->at, 0);
    seek_up(iterator);
}

void kv_iterator_previous(struct kv_iterator *iterator)
{
    assert(lane_is_current(iterator->lane));
    assert(!iterator->key_only);
    set(&iterator->at, kv_iterator_key(iterator));
    iterator->kv->operations->previous(iterator->cursor);
    if (gave_up(iterator))
        seek_down(iterator);
}

bool kv_iterator_valid(const struct kv_iterator *iterator)
{
    return iterator->key_only ||
           (!iterator->ended && iterator->kv->operations->valid(iterator->cursor));
}

enum err kv_iterator_error(const struct kv_iterator *iterator)
{
    if (iterator->ended || iterator->key_only)
        return OK;
    return front_note(iterator->kv, iterator->kv->operations->error(iterator->cursor));
}

struct slice kv_iterator_key(const struct kv_iterator *iterator)
{
    assert(kv_iterator_valid(iterator));
    if (iterator->key_only)
        return bytes_slice(&iterator->at);
    return iterator->kv->operations->key(iterator->cursor);
}

struct slice kv_iterator_value(const struct kv_iterator *iterator)
{
    assert(kv_iterator_valid(iterator));
    assert(!iterator->key_only);
    return iterator->kv->operations->value(iterator->cursor);
}
