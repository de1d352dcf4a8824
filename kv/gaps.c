/* A sorted array of gaps that neither overlap nor hold less than they seem to: see gaps.h. */
#include "gaps.h"
#include "base/array.h"
#include "base/encode.h"
#include "base/mem.h"
#include "kv/kv.h"
#include <assert.h>
#include <pthread.h>

struct gap {
    uint64_t since;  /* batches that had begun when it was found */
    bool stops;      /* there is a key at `to` */
    bool used;       /* since the hand of the clock went by */
    uint8_t appends; /* how many more may cut it unexamined: see gaps_expect_appends */
    size_t from_bytes, to_bytes;
    uint8_t keys[]; /* `from`, `to` (empty: the end of the store) */
};

struct gaps {
    pthread_mutex_t mutex; /* guards all but the atomics, which are written under it */
    struct gap **sorted;
    _Atomic uint32_t count;
    uint32_t capacity;
    size_t key_bytes;
    uint32_t hand; /* of the clock that chooses what is forgotten */
    uint64_t begun;
    _Atomic uint64_t ended;
    struct gaps_changes writing; /* the batch under way */
    struct list searches, watches;
};

struct gaps *gaps_new(void)
{
    struct gaps *gaps = mem_new(struct gaps);
    int result = pthread_mutex_init(&gaps->mutex, NULL);
    assert(result == 0);
    list_init(&gaps->searches);
    list_init(&gaps->watches);
    return gaps;
}

void gaps_free(struct gaps *gaps)
{
    if (gaps == NULL)
        return;
    assert(list_empty(&gaps->searches));
    assert(list_empty(&gaps->watches));
    for (uint32_t i = 0; i < gaps->count; i++)
        mem_free(gaps->sorted[i]);
    mem_free(gaps->sorted);
    pthread_mutex_destroy(&gaps->mutex);
    mem_free(gaps);
}

static void lock(struct gaps *gaps)
{
    int result = pthread_mutex_lock(&gaps->mutex);
    assert(result == 0);
}

static void unlock(struct gaps *gaps)
{
    int result = pthread_mutex_unlock(&gaps->mutex);
    assert(result == 0);
}

static struct slice from_of(const struct gap *gap)
{
    return slice_of(gap->keys, gap->from_bytes);
}

static struct slice to_of(const struct gap *gap)
{
    return slice_of(gap->keys + gap->from_bytes, gap->to_bytes);
}

/* `end` as an upper end, where empty means none. */
static bool lies_before(struct slice key, struct slice end)
{
    return end.bytes == 0 || slice_compare(key, end) < 0;
}

/* How many gaps begin at or before `key`: only the last of them can hold it. */
static uint32_t count_up_to(const struct gaps *gaps, struct slice key)
{
    uint32_t low = 0;
    uint32_t high = gaps->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (slice_compare(from_of(gaps->sorted[middle]), key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* How many begin before it: only the last of them can hold what lies right before `key`. */
static uint32_t count_before(const struct gaps *gaps, struct slice key)
{
    uint32_t count = count_up_to(gaps, key);
    return count > 0 && slice_equal(from_of(gaps->sorted[count - 1]), key) ? count - 1 : count;
}

/* --- changing the array --- */

/* Out of the array; the caller frees it. */
static struct gap *take_at(struct gaps *gaps, uint32_t index)
{
    assert(index < gaps->count);
    struct gap *gap = gaps->sorted[index];
    gaps->key_bytes -= gap->from_bytes + gap->to_bytes;
    gaps->count--;
    memmove(gaps->sorted + index, gaps->sorted + index + 1,
            (gaps->count - index) * sizeof gaps->sorted[0]);
    return gap;
}

static void forget_one(struct gaps *gaps)
{
    for (;; gaps->hand++) {
        gaps->hand %= gaps->count;
        struct gap *gap = gaps->sorted[gaps->hand];
        if (!gap->used)
            break;
        gap->used = false;
    }
    mem_free(take_at(gaps, gaps->hand));
}

/* None that overlaps it may be there. NULL if it is empty. */
static struct gap *insert(struct gaps *gaps, struct slice from, struct slice to, uint64_t since,
                          bool stops)
{
    if (!lies_before(from, to))
        return NULL;
    size_t bytes = from.bytes + to.bytes;
    while (gaps->count == GAPS_MAX ||
           (gaps->count > 0 && gaps->key_bytes + bytes > GAPS_KEY_BYTES_MAX))
        forget_one(gaps);
    ARRAY_GROW(gaps->sorted, gaps->count, gaps->capacity);
    struct gap *gap = mem_alloc(sizeof *gap + bytes);
    *gap = (struct gap){
        .since = since, .stops = stops, .from_bytes = from.bytes, .to_bytes = to.bytes};
    if (from.bytes > 0)
        memcpy(gap->keys, from.data, from.bytes);
    if (to.bytes > 0)
        memcpy(gap->keys + from.bytes, to.data, to.bytes);
    uint32_t index = count_up_to(gaps, from);
    memmove(gaps->sorted + index + 1, gaps->sorted + index,
            (gaps->count - index) * sizeof gaps->sorted[0]);
    gaps->sorted[index] = gap;
    gaps->key_bytes += bytes;
    gaps->count++;
    return gap;
}

static void set(struct bytes *bytes, struct slice key)
{
    bytes_clear(bytes);
    bytes_append(bytes, key);
}

/* The first place behind `key`. */
static void set_behind(struct bytes *bytes, struct slice key)
{
    set(bytes, key);
    bytes_append_byte(bytes, 0);
}

/* Add [from, to) as it is now. Where two ranges without keys meet, their union has none either. */
static void add(struct gaps *gaps, struct slice from, struct slice to, bool stops)
{
    AUTO_VALUE(bytes) low = {.max = KV_KEY_BYTES_MAX + 1};
    AUTO_VALUE(bytes) high = {.max = KV_KEY_BYTES_MAX + 1};
    if (!lies_before(from, to))
        return;
    bytes_append(&low, from);
    bytes_append(&high, to);
    for (;;) {
        struct slice end = bytes_slice(&high);
        uint32_t count = end.bytes == 0 ? gaps->count : count_up_to(gaps, end);
        const struct gap *gap = count == 0 ? NULL : gaps->sorted[count - 1];
        if (gap == NULL || (gap->to_bytes > 0 && slice_compare(to_of(gap), bytes_slice(&low)) < 0))
            break;
        if (slice_compare(from_of(gap), bytes_slice(&low)) < 0)
            set(&low, from_of(gap));
        if (slice_equal(end, to_of(gap))) {
            stops |= gap->stops;
        } else if (end.bytes > 0 && lies_before(end, to_of(gap))) {
            stops = gap->stops;
            set(&high, to_of(gap));
        }
        mem_free(take_at(gaps, count - 1));
    }
    insert(gaps, bytes_slice(&low), bytes_slice(&high), gaps->begun, stops);
}

/* --- writing --- */

void gaps_note_key(struct bytes *keys, struct slice key)
{
    uint8_t *length = bytes_extend(keys, sizeof(uint16_t));
    assert(length != NULL);
    store_u16(length, (uint16_t)key.bytes);
    bytes_append(keys, key);
}

struct slice gaps_take_key(struct slice *keys)
{
    size_t bytes = load_u16(keys->data);
    struct slice key = slice_first(slice_skip(*keys, sizeof(uint16_t)), bytes);
    assert(key.bytes == bytes);
    *keys = slice_skip(*keys, sizeof(uint16_t) + bytes);
    return key;
}

static size_t common_bytes(struct slice a, struct slice b)
{
    size_t bytes = 0;
    while (bytes < a.bytes && bytes < b.bytes && a.data[bytes] == b.data[bytes])
        bytes++;
    return bytes;
}

/* Whether `key` seems to continue the keys before the gap, and not to lie beyond its marks. A wrong
 * guess forgets the marks, which costs one search. */
static bool is_append(const struct gap *gap, struct slice key)
{
    size_t shared_bytes = common_bytes(key, from_of(gap));
    if (2 * shared_bytes <= key.bytes || shared_bytes <= common_bytes(key, to_of(gap)))
        return false;
    /* The next value of a counter needs no evidence: in a queue, both sides have many marks. */
    bool is_successor = gap->from_bytes == key.bytes + 1 && shared_bytes + 1 == key.bytes &&
                        key.data[shared_bytes] == gap->keys[shared_bytes] + 1;
    return is_successor || gap->appends > 0;
}

/* True if both parts stay: in which of them the marks are is for the writer to find out. */
static bool cut(struct gaps *gaps, struct slice key)
{
    uint32_t count = count_up_to(gaps, key);
    if (count == 0 || !lies_before(key, to_of(gaps->sorted[count - 1])))
        return false;
    AUTO_VALUE(bytes) behind = {.max = KV_KEY_BYTES_MAX + 1};
    set_behind(&behind, key);
    struct gap *gap = take_at(gaps, count - 1);
    bool appended = is_append(gap, key);
    if (!appended)
        insert(gaps, from_of(gap), key, gap->since, false);
    struct gap *upper = insert(gaps, bytes_slice(&behind), to_of(gap), gap->since, gap->stops);
    if (appended && upper != NULL && gap->appends > 0)
        upper->appends = (uint8_t)(gap->appends - 1);
    mem_free(gap);
    return !appended;
}

/* The gap that ends at `key`, or -1. */
static int64_t find_ending(const struct gaps *gaps, struct slice key)
{
    uint32_t count = count_before(gaps, key);
    return count > 0 && slice_equal(to_of(gaps->sorted[count - 1]), key) ? (int64_t)count - 1 : -1;
}

static void tell_search(struct gaps_search *search, struct slice key)
{
    struct slice below = bytes_slice(&search->below);
    struct slice behind = bytes_slice(&search->behind);
    if (slice_compare(key, search->key) < 0) {
        if (slice_compare(key, below) > 0)
            set(&search->below, key);
    } else if (lies_before(key, behind)) {
        set(&search->behind, key);
    }
}

static void tell_watch(struct gaps_watch *watch, struct slice keys)
{
    while (keys.bytes > 0 && !watch->changed) {
        struct slice key = gaps_take_key(&keys);
        watch->changed = slice_compare(key, watch->from) >= 0 && lies_before(key, watch->to);
    }
}

static void tell_watch_all(struct gaps_watch *watch, const struct gaps_changes *changes)
{
    tell_watch(watch, changes->put_keys);
    tell_watch(watch, changes->deleted_keys);
}

void gaps_write_begin(struct gaps *gaps, const struct gaps_changes *changes, struct bytes *out_cuts)
{
    lock(gaps);
    assert(gaps->begun == gaps->ended); /* writes come one at a time */
    gaps->begun++;
    gaps->writing = *changes;
    LIST_EACH(struct gaps_watch, watch, &gaps->watches, node)
    tell_watch_all(watch, changes);
    for (struct slice keys = changes->deleted_keys; keys.bytes > 0 && gaps->count > 0;) {
        int64_t index = find_ending(gaps, gaps_take_key(&keys));
        if (index >= 0)
            gaps->sorted[index]->stops = false;
    }
    struct slice keys = changes->put_keys;
    while (keys.bytes > 0 && (gaps->count > 0 || !list_empty(&gaps->searches))) {
        struct slice key = gaps_take_key(&keys);
        if (cut(gaps, key))
            gaps_note_key(out_cuts, key);
        LIST_EACH(struct gaps_search, search, &gaps->searches, node)
        tell_search(search, key);
    }
    unlock(gaps);
}

void gaps_write_end(struct gaps *gaps)
{
    lock(gaps);
    assert(gaps->begun == gaps->ended + 1);
    gaps->writing = (struct gaps_changes){0};
    gaps->ended++;
    unlock(gaps);
}

/* The gap that begins right behind `key`, or -1. */
static int64_t find_following(const struct gaps *gaps, struct slice key)
{
    AUTO_VALUE(bytes) behind = {.max = KV_KEY_BYTES_MAX + 1};
    set_behind(&behind, key);
    uint32_t count = count_up_to(gaps, bytes_slice(&behind));
    bool found = count > 0 && slice_equal(from_of(gaps->sorted[count - 1]), bytes_slice(&behind));
    return found ? (int64_t)count - 1 : -1;
}

void gaps_forget(struct gaps *gaps, struct slice key, bool up)
{
    lock(gaps);
    int64_t index = up ? find_following(gaps, key) : find_ending(gaps, key);
    if (index >= 0)
        mem_free(take_at(gaps, (uint32_t)index));
    unlock(gaps);
}

void gaps_expect_appends(struct gaps *gaps, struct slice key)
{
    lock(gaps);
    int64_t index = find_following(gaps, key);
    if (index >= 0)
        gaps->sorted[index]->appends = GAPS_APPENDS_MAX;
    unlock(gaps);
}

/* --- looking up --- */

uint64_t gaps_point(struct gaps *gaps)
{
    return gaps->ended;
}

enum gaps_place gaps_up(struct gaps *gaps, uint64_t point, struct slice key, struct bytes *out_edge)
{
    bytes_clear(out_edge);
    if (gaps->count == 0)
        return GAPS_OUTSIDE;
    lock(gaps);
    enum gaps_place place = GAPS_OUTSIDE;
    uint32_t count = count_up_to(gaps, key);
    struct gap *gap = count == 0 ? NULL : gaps->sorted[count - 1];
    if (gap != NULL && lies_before(key, to_of(gap)) && gap->since <= point) {
        gap->used = true;
        place = gap->stops ? GAPS_STOP : GAPS_INSIDE;
        bytes_append(out_edge, to_of(gap));
    } else if (count < gaps->count) {
        bytes_append(out_edge, from_of(gaps->sorted[count]));
    }
    unlock(gaps);
    return place;
}

bool gaps_down(struct gaps *gaps, struct slice key, struct bytes *out_edge)
{
    bytes_clear(out_edge);
    lock(gaps);
    uint32_t count = count_before(gaps, key);
    const struct gap *gap = count == 0 ? NULL : gaps->sorted[count - 1];
    bool inside = gap != NULL && (gap->to_bytes == 0 || slice_compare(key, to_of(gap)) <= 0);
    if (gap != NULL)
        bytes_append(out_edge, inside ? from_of(gap) : to_of(gap));
    unlock(gaps);
    return inside;
}

uint32_t gaps_count(struct gaps *gaps)
{
    return gaps->count;
}

/* --- finding --- */

void gaps_search_begin(struct gaps *gaps, struct gaps_search *search, struct slice key)
{
    assert(key.bytes > 0); /* empty means none in `behind` */
    *search = (struct gaps_search){
        .key = key, .below = {.max = KV_KEY_BYTES_MAX}, .behind = {.max = KV_KEY_BYTES_MAX}};
    lock(gaps);
    for (struct slice keys = gaps->writing.put_keys; keys.bytes > 0;)
        tell_search(search, gaps_take_key(&keys));
    list_push_back(&gaps->searches, &search->node);
    unlock(gaps);
}

void gaps_search_found(struct gaps *gaps, struct gaps_search *search, struct slice from,
                       struct slice to)
{
    AUTO_VALUE(bytes) low = {.max = KV_KEY_BYTES_MAX + 1};
    lock(gaps);
    if (search->below.bytes > 0)
        set_behind(&low, bytes_slice(&search->below));
    if (slice_compare(from, bytes_slice(&low)) > 0)
        set(&low, from);
    struct slice behind = bytes_slice(&search->behind);
    add(gaps, bytes_slice(&low), behind.bytes > 0 && lies_before(behind, to) ? behind : to, false);
    unlock(gaps);
}

void gaps_search_end(struct gaps *gaps, struct gaps_search *search)
{
    lock(gaps);
    list_remove(&gaps->searches, &search->node);
    unlock(gaps);
    bytes_deinit(&search->below);
    bytes_deinit(&search->behind);
}

void gaps_watch_begin(struct gaps *gaps, struct gaps_watch *watch, struct slice from,
                      struct slice to, bool changed)
{
    *watch = (struct gaps_watch){.from = from, .to = to, .changed = changed};
    lock(gaps);
    tell_watch_all(watch, &gaps->writing);
    list_push_back(&gaps->watches, &watch->node);
    unlock(gaps);
}

void gaps_watch_found(struct gaps *gaps, struct gaps_watch *watch, struct slice from,
                      struct slice to, bool stops)
{
    lock(gaps);
    if (!watch->changed)
        add(gaps, from, to, stops);
    unlock(gaps);
}

void gaps_watch_end(struct gaps *gaps, struct gaps_watch *watch)
{
    lock(gaps);
    list_remove(&gaps->watches, &watch->node);
    unlock(gaps);
}
