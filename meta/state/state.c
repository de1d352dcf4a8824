/* Opening the state, and what it keeps in memory. */
#include "state_core.h"

#include "base/compare.h"
#include "read.h"
#include "state_backup.h"
#include "state_split.h"

/* --- open --- */

static enum err load_applied(struct lane *lane, struct state *state)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key key = row_key_table(TABLE_APPLIED);
    enum err err = kv_get(lane, state->kv, row_key_slice(&key), &value);
    if (err == ERR_NOT_FOUND)
        return OK;
    TRY(err);
    return applied_row_decode(bytes_slice(&value), &state->applied);
}

static enum err load_membership(struct lane *lane, struct state *state)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key key = row_key_table(TABLE_MEMBERSHIP);
    enum err err = kv_get(lane, state->kv, row_key_slice(&key), &value);
    if (err == ERR_NOT_FOUND)
        return OK;
    TRY(err);
    struct slice membership = {0};
    TRY(bytes_row_decode(bytes_slice(&value), &membership));
    bytes_append(&state->membership, membership);
    return OK;
}

enum err state_load_bounds(struct lane *lane, struct state *state)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key key = row_key_table(TABLE_BOUNDS);
    enum err err = kv_get(lane, state->kv, row_key_slice(&key), &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    struct bounds_version version = {.former = atomic_load(&state->bounds)};
    TRY(bounds_decode(bytes_slice(&value), &version.bounds));
    atomic_store(&state->bounds, mem_copy(&version, sizeof version));
    return OK;
}

/* A range can have the rows of such a table without the configuration. */
static enum err load_kind_of_table(struct lane *lane, struct state *state, enum row_table table,
                                   enum bucket_config_kind kind)
{
    struct row_key prefix = row_key_table(table);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&prefix));
    if (kv_iterator_valid(iterator))
        atomic_fetch_or(&state->open_buckets.config_kinds, 1u << kind);
    return kv_iterator_error(iterator);
}

static enum err load_config_kinds(struct lane *lane, struct state *state)
{
    TRY(load_kind_of_table(lane, state, TABLE_SNAPSHOTS, BUCKET_CONFIG_SNAPSHOTS));
    TRY(load_kind_of_table(lane, state, TABLE_LINKS, BUCKET_CONFIG_REPLICATION));
    struct row_key configs = row_key_table(TABLE_BUCKET_CONFIG);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &configs);
    kv_iterator_seek(iterator, row_key_slice(&configs));
    for (; kv_iterator_valid(iterator); kv_iterator_next(iterator)) {
        struct slice key = kv_iterator_key(iterator);
        atomic_fetch_or(&state->open_buckets.config_kinds, 1u << (key.data[key.bytes - 1] & 31));
    }
    return kv_iterator_error(iterator);
}

static enum err load_any_quota(struct lane *lane, struct state *state)
{
    struct row_key table = row_key_table(TABLE_BUCKET_USAGE);
    struct row_key first = row_key_1(TABLE_BUCKET_USAGE, 0);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &table);
    kv_iterator_seek(iterator, row_key_slice(&first));
    for (; !state_any_quota(state) && kv_iterator_valid(iterator); kv_iterator_next(iterator)) {
        struct usage_row row;
        TRY(usage_row_decode(kv_iterator_value(iterator), &row));
        atomic_store(&state->open_buckets.any_quota,
                     row.quota.bytes != 0 || row.quota.objects != 0);
    }
    return kv_iterator_error(iterator);
}

static enum err load_any_rename_lock(struct lane *lane, struct state *state)
{
    struct row_key table = row_key_table(TABLE_RENAME_LOCK);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &table);
    kv_iterator_seek(iterator, row_key_slice(&table));
    atomic_store(&state->open_buckets.any_rename_lock, kv_iterator_valid(iterator));
    return kv_iterator_error(iterator);
}

/* Of the store's own cache. Only the replica that serves the root fills much of it. */
enum { BUCKET_CACHE_SHARE = 8, BUCKET_CACHE_BYTES_MIN = 512 << 10 };

enum err state_open(struct lane *lane, struct kv *kv, struct state **out_state)
{
    AUTO(state) state = mem_new(struct state);
    *state = (struct state){.kv = kv,
                            .batch = kv_batch_new(kv),
                            .membership = {.max = MEMBERSHIP_BYTES_MAX},
                            .prefix_locks = {.mutex = PTHREAD_MUTEX_INITIALIZER},
                            .filling.rows.held = &state->sealed.rows,
                            .write_mutex = PTHREAD_MUTEX_INITIALIZER,
                            .summaries = {.mutex = PTHREAD_MUTEX_INITIALIZER},
                            .sizes = {.mutex = PTHREAD_MUTEX_INITIALIZER}};
    /* Nearly every entry deletes from these. Results are scanned only here and after a split. */
    kv_set_unscanned(kv, TABLE_RESULT);
    kv_set_unscanned(kv, TABLE_INLINE);
    bucket_cache_init(&state->buckets, MAX(kv_shared_cache_bytes(kv) / BUCKET_CACHE_SHARE,
                                           (size_t)BUCKET_CACHE_BYTES_MIN));
    TRY(load_applied(lane, state));
    state->written = state->applied;
    atomic_store(&state->catalog_index, state->applied.index);
    volume_feed_init(&state->volume_feed, state->applied.index);
    TRY(load_membership(lane, state));
    TRY(state_load_bounds(lane, state));
    event_feed_init(&state->event_feed, state_bounds(state)->first_index, state->applied.index);
    TRY(load_config_kinds(lane, state));
    TRY(load_any_quota(lane, state));
    TRY(load_any_rename_lock(lane, state));
    TRY(prefix_locks_load(lane, kv, &state->prefix_locks));
    TRY(sessions_load(lane, kv, &state->sessions));
    *out_state = TAKE(state);
    return OK;
}

void state_free(struct state *state)
{
    if (state == NULL)
        return;
    kv_batch_free(state->batch);
    change_deinit(&state->filling.rows);
    change_deinit(&state->sealed.rows);
    bucket_cache_deinit(&state->buckets);
    row_summaries_deinit(&state->summaries);
    sessions_deinit(&state->sessions);
    event_feed_deinit(&state->event_feed);
    prefix_locks_deinit(&state->prefix_locks);
    bytes_deinit(&state->membership);
    for (struct bounds_version *version = atomic_load(&state->bounds); version != NULL;) {
        struct bounds_version *former = version->former;
        mem_free(version);
        version = former;
    }
    mem_free(state);
}

struct kv *state_kv(struct state *state)
{
    return state->kv;
}

bool state_any_bucket_has(struct state *state, enum bucket_config_kind kind)
{
    return (atomic_load(&state->open_buckets.config_kinds) >> kind & 1) != 0;
}

bool state_any_quota(struct state *state)
{
    return atomic_load(&state->open_buckets.any_quota);
}

bool state_any_rename_lock(struct state *state)
{
    return atomic_load(&state->open_buckets.any_rename_lock);
}

uint64_t state_catalog_index(struct state *state)
{
    return atomic_load(&state->catalog_index);
}

const struct bounds *state_bounds(struct state *state)
{
    const struct bounds_version *version = atomic_load(&state->bounds);
    return version == NULL ? &bounds_whole : &version->bounds;
}

struct row_summaries *state_row_summaries(struct state *state)
{
    return &state->summaries;
}

struct bucket_cache *state_bucket_cache(struct state *state)
{
    return &state->buckets;
}

struct volume_feed *state_volume_feed(struct state *state)
{
    return &state->volume_feed;
}

struct event_feed *state_event_feed(struct state *state)
{
    return &state->event_feed;
}

struct prefix_locks *state_prefix_locks(struct state *state)
{
    return &state->prefix_locks;
}

struct state_position state_position(const struct state *state)
{
    return (struct state_position){
        .index = state->applied.index,
        .term = state->applied.term,
        .hash = state->applied.hash,
        .tick_ms = state->applied.tick_ms,
        .needs_ticks = state->applied.intent_count > 0 || state->has_releases_to_forget ||
                       state->sessions.count > SESSIONS_IDLE_MAX,
    };
}

struct slice state_membership(const struct state *state)
{
    return bytes_slice(&state->membership);
}
