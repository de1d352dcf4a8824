/* See gateway/key_uses.h, and docs/internals/formats for the rows. */
#include "gateway/key_uses.h"

#include "base/array.h"
#include "base/codec.h"
#include "base/compare.h"
#include "base/hash.h"
#include "meta/features.h"
#include "meta/iterators.h"
#include "runtime/fan_out.h"

#include <pthread.h>
#include <stdatomic.h>

enum {
    ROW_VERSION = 1,
    ROW_BITS = 10,
    ROWS = 1 << ROW_BITS,
    ROW_OF_BEGINNING = ROWS, /* has no uses; what it has "forgotten" precedes the recording */
    ROW_USES_MAX = 280,
    NOTES_MAX = 1 << 18,
    RECENT_SLOTS = 4096,
    WRITES_AT_ONCE = 16,
    ATTEMPTS_MAX = 20,
    HOUR_S = KEY_USE_PRECISION_MS / 1000,
};
#define TIME_S_MAX ((UINT64_C(1) << 42) - 1) /* six bytes as a varint */
static_assert(16 + ROW_USES_MAX * (8 + 6) <= META_SETTING_BYTES_MAX);

static uint64_t hash_of(const char *access_key, uint64_t id)
{
    return hash64_of(slice_of_text(access_key)) ^ id;
}

static uint64_t row_of(uint64_t hash)
{
    return hash >> (64 - ROW_BITS);
}

/* --- sorted uses --- */

void key_uses_deinit(struct key_uses *uses)
{
    mem_free(uses->of);
}

/* The index of the first use with at least that hash. */
static uint32_t position_of(const struct key_uses *uses, uint64_t hash)
{
    uint32_t low = 0, high = uses->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (uses->of[middle].hash < hash)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static uint64_t time_of(const struct key_uses *uses, uint64_t hash)
{
    uint32_t at = position_of(uses, hash);
    return at < uses->count && uses->of[at].hash == hash ? uses->of[at].used_s : 0;
}

uint64_t key_uses_find(const struct key_uses *uses, const struct identity *key)
{
    return time_of(uses, hash_of(key->access_key, key->id)) * 1000;
}

static bool is_in_later_hour(const struct key_uses *uses, struct key_use use)
{
    return use.used_s / HOUR_S > time_of(uses, use.hash) / HOUR_S;
}

static void put_use(struct key_uses *uses, struct key_use use)
{
    uint32_t at = position_of(uses, use.hash);
    if (at == uses->count || uses->of[at].hash != use.hash) {
        ARRAY_GROW(uses->of, uses->count, uses->capacity);
        assert(uses->of != NULL);
        memmove(&uses->of[at + 1], &uses->of[at], (uses->count++ - at) * sizeof use);
    }
    uses->of[at] = use;
}

static void forget_oldest(struct key_uses *uses)
{
    uint32_t oldest = 0;
    for (uint32_t i = 1; i < uses->count; i++)
        oldest = uses->of[i].used_s < uses->of[oldest].used_s ? i : oldest;
    uses->since_ms = MAX(uses->since_ms, (uses->of[oldest].used_s + HOUR_S) * 1000);
    uses->count--;
    memmove(&uses->of[oldest], &uses->of[oldest + 1], (uses->count - oldest) * sizeof *uses->of);
}

/* --- rows --- */

/* A reader appends to `uses`. */
static enum err code_row(struct codec codec, struct key_uses *uses)
{
    bool is_reading = codec_reading(&codec);
    uint32_t count = uses->count;
    uint64_t since_s = uses->since_ms / 1000;
    codec_version(&codec, ROW_VERSION);
    codec_number(&codec, &since_s, TIME_S_MAX);
    codec_count(&codec, &count, ROW_USES_MAX, sizeof(uint64_t));
    uses->since_ms = MAX(uses->since_ms, since_s * 1000);
    for (uint32_t i = 0; i < count; i++) {
        struct key_use use = !is_reading && i < uses->count ? uses->of[i] : (struct key_use){0};
        codec_u64(&codec, &use.hash);
        codec_number(&codec, &use.used_s, TIME_S_MAX);
        if (is_reading)
            ARRAY_APPEND(uses->of, uses->count, uses->capacity, use);
    }
    return codec_finish(&codec, "uses of keys");
}

static enum err load_row(struct io *io, struct meta_client *meta, uint64_t id, struct bytes *stored,
                         struct key_uses *uses)
{
    stored->max = META_SETTING_BYTES_MAX;
    enum err err = meta_setting_find(io, meta, SETTING_KEY_USES, id, stored);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    return code_row(codec_reader(bytes_slice(stored)), uses);
}

static enum err replace_row(struct io *io, struct meta_client *meta, uint64_t id,
                            struct slice expected, struct key_uses *uses)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    TRY(code_row(codec_writer(&value), uses));
    return meta_setting_put(io, meta, SETTING_KEY_USES, id, &expected, bytes_slice(&value));
}

enum err key_uses_begin(struct io *io, struct meta_client *meta, bool had_gap)
{
    AUTO_VALUE(bytes) stored = {0};
    AUTO_VALUE(key_uses) row = {0};
    TRY(load_row(io, meta, ROW_OF_BEGINNING, &stored, &row));
    if (stored.bytes > 0 && !had_gap)
        return OK;
    row.since_ms = io_wall_ms(io);
    enum err err = replace_row(io, meta, ROW_OF_BEGINNING, bytes_slice(&stored), &row);
    return err == ERR_PRECONDITION ? OK : err; /* another host has done the same */
}

enum err key_uses_load_one(struct io *io, struct meta_client *meta, const struct identity *key,
                           struct key_uses *uses)
{
    AUTO_VALUE(bytes) stored = {0};
    uint32_t level = 0;
    TRY(meta_feature_level(io, meta, &level));
    if (level_has(level, FEATURE_ACCOUNTS))
        TRY(load_row(io, meta, row_of(hash_of(key->access_key, key->id)), &stored, uses));
    uses->since_ms = 0;
    return OK;
}

enum err key_uses_load(struct io *io, struct meta_client *meta, struct key_uses *uses)
{
    AUTO_VALUE(setting_iterator) rows = {.client = meta, .kind = SETTING_KEY_USES};
    uint32_t level = 0;
    bool has_begun = false;
    TRY(meta_feature_level(io, meta, &level));
    while (level_has(level, FEATURE_ACCOUNTS) && setting_iterator_next(io, &rows)) {
        TRY(code_row(codec_reader(rows.value), uses));
        has_begun |= rows.id == ROW_OF_BEGINNING;
    }
    if (!has_begun)
        uses->since_ms = 0;
    return rows.err;
}

/* --- notes --- */

struct key_notes {
    /* Hashes mixed with the hour, so that a key that has been noted needs no lock. */
    _Atomic uint64_t recent[RECENT_SLOTS];
    pthread_mutex_t mutex;
    struct key_uses unstored;
    bool has_overflowed;
};

struct key_notes *key_notes_new(void)
{
    struct key_notes *notes = mem_new(struct key_notes);
    pthread_mutex_init(&notes->mutex, NULL);
    return notes;
}

void key_notes_free(struct key_notes *notes)
{
    pthread_mutex_destroy(&notes->mutex);
    key_uses_deinit(&notes->unstored);
    mem_free(notes);
}

static void keep(struct key_notes *notes, struct key_use use)
{
    pthread_mutex_lock(&notes->mutex);
    if (notes->unstored.count == NOTES_MAX)
        notes->has_overflowed = true;
    else if (is_in_later_hour(&notes->unstored, use))
        put_use(&notes->unstored, use);
    pthread_mutex_unlock(&notes->mutex);
}

void key_notes_add(struct key_notes *notes, const char *access_key, uint64_t id, uint64_t now_ms)
{
    uint64_t hash = hash_of(access_key, id), mark = hash + now_ms / KEY_USE_PRECISION_MS;
    _Atomic uint64_t *slot = &notes->recent[hash % RECENT_SLOTS];
    if (atomic_load_explicit(slot, memory_order_relaxed) == mark)
        return;
    keep(notes, (struct key_use){hash, now_ms / 1000});
    atomic_store_explicit(slot, mark, memory_order_relaxed);
}

bool key_notes_are_stored(struct key_notes *notes)
{
    pthread_mutex_lock(&notes->mutex);
    bool are_stored = notes->unstored.count == 0;
    pthread_mutex_unlock(&notes->mutex);
    return are_stored;
}

struct storing {
    struct meta_client *meta;
    struct key_uses uses;
};

/* Repeating it changes nothing. */
static enum err store_once(struct io *io, const struct storing *storing, uint64_t id)
{
    const struct key_uses *uses = &storing->uses;
    uint32_t at = position_of(uses, id << (64 - ROW_BITS));
    if (at == uses->count || row_of(uses->of[at].hash) != id)
        return OK;
    AUTO_VALUE(bytes) stored = {0};
    AUTO_VALUE(key_uses) row = {0};
    bool has_changed = false;
    TRY(load_row(io, storing->meta, id, &stored, &row));
    for (; at < uses->count && row_of(uses->of[at].hash) == id; at++) {
        if (!is_in_later_hour(&row, uses->of[at]))
            continue;
        put_use(&row, uses->of[at]);
        has_changed = true;
    }
    while (row.count > ROW_USES_MAX)
        forget_oldest(&row);
    return has_changed ? replace_row(io, storing->meta, id, bytes_slice(&stored), &row) : OK;
}

static enum err store_row(struct io *io, uint32_t id, void *storing)
{
    enum err err = ERR_PRECONDITION;
    for (unsigned attempt = 0; attempt < ATTEMPTS_MAX && err == ERR_PRECONDITION; attempt++)
        err = store_once(io, storing, id);
    return err;
}

enum err key_notes_store(struct io *io, struct meta_client *meta, struct key_notes *notes)
{
    pthread_mutex_lock(&notes->mutex);
    struct storing storing = {meta, notes->unstored};
    bool had_gap = notes->has_overflowed;
    notes->unstored = (struct key_uses){0};
    notes->has_overflowed = false;
    pthread_mutex_unlock(&notes->mutex);

    enum err err = had_gap ? key_uses_begin(io, meta, true) : OK;
    bool keeps_gap = err != OK;
    if (err == OK && storing.uses.count > 0)
        err = fan_out_try(io, ROWS, WRITES_AT_ONCE, store_row, &storing);
    for (uint32_t i = 0; err != OK && i < storing.uses.count; i++)
        keep(notes, storing.uses.of[i]);
    key_uses_deinit(&storing.uses);

    pthread_mutex_lock(&notes->mutex);
    notes->has_overflowed |= keeps_gap;
    pthread_mutex_unlock(&notes->mutex);
    return err;
}
