/* The writes of one entry over the store. */
#include "change.h"
#include "base/array.h"
#include "base/hash.h"
#include "base/mem.h"
#include "state.h"
#include <assert.h>

void change_clear(struct change *change)
{
    for (uint32_t i = 0; i < change->count; i++)
        mem_free(change->rows[i]);
    change->count = 0;
}

void change_clear_events(struct change *change)
{
    for (unsigned i = 0; i < change->event_count; i++)
        mem_free(change->events[i].key);
    change->event_count = 0;
}

void change_deinit(struct change *change)
{
    change_clear(change);
    change_clear_events(change);
    mem_free(TAKE(change->events));
    mem_free(change->rows);
    change->rows = NULL;
}

enum err change_check(struct change *change, enum err err)
{
    if (err != OK && change->broken == OK)
        change->broken = err;
    return err;
}

/* Index of the first row >= key. */
static uint32_t row_lower(const struct change *change, struct slice key)
{
    uint32_t low = 0;
    uint32_t high = change->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (slice_compare(change->rows[middle]->key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static const struct change_row *row_find(const struct change *change, struct slice key)
{
    uint32_t at = row_lower(change, key);
    if (at == change->count || !slice_equal(change->rows[at]->key, key))
        return NULL;
    return change->rows[at];
}

/* Takes `row`. */
static void row_insert(struct change *change, struct change_row *row)
{
    uint32_t at = row_lower(change, row->key);
    if (at < change->count && slice_equal(change->rows[at]->key, row->key)) {
        mem_free(change->rows[at]);
        change->rows[at] = row;
        return;
    }
    ARRAY_GROW(change->rows, change->count, change->capacity);
    memmove(change->rows + at + 1, change->rows + at, (change->count - at) * sizeof(*change->rows));
    change->rows[at] = row;
    change->count++;
}

static void row_set(struct change *change, struct slice key, struct slice value, bool deleted)
{
    struct change_row *row = mem_alloc(sizeof *row + key.bytes + value.bytes);
    uint8_t *data = (uint8_t *)(row + 1);
    memcpy(data, key.data, key.bytes);
    if (value.bytes > 0)
        memcpy(data + key.bytes, value.data, value.bytes);
    *row = (struct change_row){.key = slice_of(data, key.bytes),
                               .value = slice_of(data + key.bytes, value.bytes),
                               .deleted = deleted};
    row_insert(change, row);
}

enum err change_get(struct change *change, const struct row_key *key, struct bytes *out_value)
{
    TRY(change->broken);
    const struct change_row *row = NULL;
    for (const struct change *layer = change; layer != NULL && row == NULL; layer = layer->held)
        row = row_find(layer, row_key_slice(key));
    if (row != NULL) {
        if (row->deleted)
            return ERR_NOT_FOUND;
        bytes_append(out_value, row->value);
        return OK;
    }
    enum err err = kv_get(change->lane, state_kv(change->state), row_key_slice(key), out_value);
    if (err != OK && err != ERR_NOT_FOUND)
        change->broken = err;
    return err;
}

enum err change_has(struct change *change, const struct row_key *key)
{
    AUTO_VALUE(bytes) value = {.max = KV_VALUE_BYTES_MAX};
    return change_get(change, key, &value);
}

void change_put(struct change *change, const struct row_key *key, const struct bytes *value)
{
    assert(!value->overflow);
    row_set(change, row_key_slice(key), bytes_slice(value), false);
}

void change_delete_at(struct change *change, struct slice key)
{
    row_set(change, key, slice_of(NULL, 0), true);
}

void change_delete(struct change *change, const struct row_key *key)
{
    change_delete_at(change, row_key_slice(key));
}

bool change_has_table(const struct change *change, enum row_table table)
{
    uint8_t tag = (uint8_t)table;
    uint32_t at = row_lower(change, slice_of(&tag, sizeof tag));
    return at < change->count && change->rows[at]->key.data[0] == tag;
}

bool change_has_row(const struct change *change, const struct row_key *key)
{
    uint32_t at = row_lower(change, row_key_slice(key));
    return at < change->count && slice_equal(change->rows[at]->key, row_key_slice(key));
}

void change_hash(const struct change *change, struct hasher *hasher)
{
    for (uint32_t i = 0; i < change->count; i++) {
        const struct change_row *row = change->rows[i];
        uint8_t frame[9];
        store_u32(frame, (uint32_t)row->key.bytes);
        store_u32(frame + 4, (uint32_t)row->value.bytes);
        frame[8] = row->deleted;
        hasher_update(hasher, slice_of(frame, sizeof frame));
        hasher_update(hasher, row->key);
        hasher_update(hasher, row->value);
    }
}

void change_write(const struct change *change, struct kv_batch *batch)
{
    for (uint32_t i = 0; i < change->count; i++) {
        const struct change_row *row = change->rows[i];
        if (row->deleted)
            kv_batch_delete(batch, row->key);
        else
            kv_batch_put(batch, row->key, row->value);
    }
}

size_t change_merge(struct change *held, struct change *later)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < later->count; i++) {
        bytes += later->rows[i]->key.bytes + later->rows[i]->value.bytes;
        row_insert(held, later->rows[i]);
    }
    later->count = 0;
    held->index = later->index;
    held->applied = later->applied;
    return bytes;
}

/* --- scans --- */

void change_scan_init(struct change_scan *scan, struct change *change, const struct row_key *prefix)
{
    struct row_key end = *prefix;
    row_key_next_prefix(&end);
    *scan = (struct change_scan){
        .change = change,
        .prefix = *prefix,
        .iterator = kv_iterator_new(change->lane, state_kv(change->state), NULL,
                                    row_key_slice(prefix), row_key_slice(&end)),
        .copy = {.max = KV_VALUE_BYTES_MAX},
    };
}

void change_scan_after(struct change_scan *scan, const struct row_key *key)
{
    scan->last = *key;
    scan->is_positioned = true;
    kv_iterator_seek(scan->iterator, row_key_slice(key));
    if (kv_iterator_valid(scan->iterator) &&
        slice_equal(kv_iterator_key(scan->iterator), row_key_slice(key)))
        kv_iterator_next(scan->iterator);
}

void change_scan_deinit(struct change_scan *scan)
{
    kv_iterator_free(scan->iterator);
    bytes_deinit(&scan->copy);
}

/* The next row of `change` itself, deleted ones included, or NULL. */
static const struct change_row *scan_peek(const struct change_scan *scan,
                                          const struct change *change)
{
    bool started = scan->last.bytes > 0;
    struct slice from = row_key_slice(started ? &scan->last : &scan->prefix);
    uint32_t at = row_lower(change, from);
    if (started && at < change->count && slice_equal(change->rows[at]->key, from))
        at++;
    if (at == change->count ||
        !slice_starts_with(change->rows[at]->key, row_key_slice(&scan->prefix)))
        return NULL;
    return change->rows[at];
}

/* The next row that is newer than the store's, or NULL. */
static const struct change_row *scan_own(const struct change_scan *scan)
{
    const struct change_row *next = NULL;
    for (const struct change *layer = scan->change; layer != NULL; layer = layer->held) {
        const struct change_row *row = scan_peek(scan, layer);
        if (row != NULL && (next == NULL || slice_compare(row->key, next->key) < 0))
            next = row;
    }
    return next;
}

/* Copied, because the row of the change may be replaced while the caller looks at it. */
static void scan_set(struct change_scan *scan, struct slice key, struct slice value)
{
    assert(key.bytes <= sizeof scan->last.data);
    memcpy(scan->last.data, key.data, key.bytes);
    scan->last.bytes = key.bytes;
    bytes_clear(&scan->copy);
    bytes_append(&scan->copy, value);
    scan->key = row_key_slice(&scan->last);
    scan->value = bytes_slice(&scan->copy);
}

bool change_scan_next(struct change_scan *scan)
{
    if (!scan->is_positioned)
        kv_iterator_seek(scan->iterator, row_key_slice(&scan->prefix));
    scan->is_positioned = true;
    while (scan->change->broken == OK) {
        bool stored = kv_iterator_valid(scan->iterator);
        if (!stored && change_check(scan->change, kv_iterator_error(scan->iterator)) != OK)
            return false;
        const struct change_row *own = scan_own(scan);
        if (own == NULL && !stored)
            return false;
        int order = own == NULL ? 1
                    : !stored   ? -1
                                : slice_compare(own->key, kv_iterator_key(scan->iterator));
        bool deleted = order <= 0 && own->deleted;
        if (order <= 0)
            scan_set(scan, own->key, own->value);
        else
            scan_set(scan, kv_iterator_key(scan->iterator), kv_iterator_value(scan->iterator));
        if (order >= 0)
            kv_iterator_next(scan->iterator);
        if (!deleted)
            return true;
    }
    return false;
}

bool change_empty(struct change *change, const struct row_key *prefix)
{
    struct change_scan scan;
    change_scan_init(&scan, change, prefix);
    bool found = change_scan_next(&scan);
    change_scan_deinit(&scan);
    return !found && change->broken == OK;
}

enum err change_get_before(struct change *change, const struct row_key *prefix,
                           const struct row_key *key, struct row_key *out_key,
                           struct bytes *out_value)
{
    TRY(change->broken);
    struct kv *kv = state_kv(change->state);
    for (const struct change *layer = change->held; layer != NULL; layer = layer->held) {
        if (change_has_table(layer, (enum row_table)prefix->data[0]))
            TRY(change_store(change, &kv));
    }
    struct row_key end = *prefix;
    row_key_next_prefix(&end);
    uint8_t above[sizeof key->data + 1] = {0}; /* the key's successor, also for the longest one */
    memcpy(above, key->data, key->bytes);
    AUTO(kv_iterator)
    iterator = kv_iterator_new(change->lane, kv, NULL, row_key_slice(prefix), row_key_slice(&end));
    kv_iterator_seek_before(iterator, slice_of(above, key->bytes + 1));
    if (!kv_iterator_valid(iterator)) {
        TRY(change_check(change, kv_iterator_error(iterator)));
        return ERR_NOT_FOUND;
    }
    struct slice found = kv_iterator_key(iterator);
    assert(found.bytes <= sizeof out_key->data);
    memcpy(out_key->data, found.data, found.bytes);
    out_key->bytes = found.bytes;
    bytes_append(out_value, kv_iterator_value(iterator));
    return OK;
}
