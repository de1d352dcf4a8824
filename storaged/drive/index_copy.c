/* See index_copy.h. */
#include "index_copy.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include "index_rows.h"
#include <assert.h>

enum {
    NOTE_STAMP = 16,
    CHANGES_MAX = 1 << 15, /* queued; beyond that, the copy is filled anew */
    BUCKETS = 8192,
    PAGE_ROWS = 2048,
    FLUSH_BYTES = 4 << 20,
    LANE_IDLE_MS = 10000,
    READERS_POLL_MS = 10,
};

struct stamp {
    uint64_t mount_counter, nonce;
};
static const uint8_t STAMP_KEY[] = {TABLE_NOTE, NOTE_STAMP};

struct index_copy {
    struct drive *drive;
    struct kv_provider *provider;
    struct lane *lane;     /* all writes of the store */
    struct stamp stamp;    /* that a store must have to be adopted; zeros: none is */
    struct bytes next_key; /* to fill; empty once the store is complete */

    pthread_mutex_t
        mutex; /* guards the rest; `holder` and `kv` are constant while there are readers */
    struct drive *holder;
    struct kv *kv;
    bool is_complete;
    enum err failure; /* of the queue or of a lookup */
    uint32_t readers;
    struct bytes changes;            /* of struct shard_key */
    uint32_t change_counts[BUCKETS]; /* by hash: queued, or being copied */
};

struct copy_job {
    struct index_copy *copy;
    enum err err;
    const char *path;
    const struct shard_key *key;
    size_t key_count;
    struct place *place;
};

static enum err run(struct io *io, struct lane *lane, lane_fn *fn, struct copy_job job)
{
    TRY(lane_run(io, lane, fn, &job));
    return job.err;
}

struct index_copy *index_copy_new(struct io *io, struct drive *drive, struct kv_provider *provider)
{
    struct index_copy *copy = mem_new(struct index_copy);
    copy->drive = drive;
    copy->provider = provider;
    copy->lane = lane_new_on_demand(io, "index-copy", LANE_IDLE_MS);
    copy->next_key.max = KEY_BYTES_MAX;
    copy->changes.max = CHANGES_MAX * sizeof(struct shard_key);
    pthread_mutex_init(&copy->mutex, NULL);
    AUTO_VALUE(bytes) note = {.max = sizeof copy->stamp};
    if (drive_index_get_note(io, drive, NOTE_STAMP, &note) == OK && note.bytes == note.max)
        memcpy(&copy->stamp, note.data, note.bytes);
    if (copy->stamp.mount_counter + 1 != drive->superblock->mount_counter)
        copy->stamp = (struct stamp){0};
    return copy;
}

/* --- changes and lookups --- */

static uint32_t *change_count_of(struct index_copy *copy, const struct shard_key *key)
{
    return &copy->change_counts[hash64_of(slice_of(&key->block, sizeof key->block)) % BUCKETS];
}

void index_copy_note_change(struct index_copy *copy, const struct shard_key *key)
{
    if (copy == NULL)
        return;
    pthread_mutex_lock(&copy->mutex);
    if (copy->changes.bytes < copy->changes.max) {
        bytes_append(&copy->changes, slice_of(key, sizeof *key));
        ++*change_count_of(copy, key);
    } else {
        copy->failure = ERR_LIMIT;
    }
    pthread_mutex_unlock(&copy->mutex);
}

static bool serves_locked(const struct index_copy *copy)
{
    return copy->is_complete && copy->failure == OK && drive_check(copy->holder) == OK;
}

bool index_copy_serves(struct index_copy *copy)
{
    if (copy == NULL)
        return false;
    pthread_mutex_lock(&copy->mutex);
    bool serves = serves_locked(copy);
    pthread_mutex_unlock(&copy->mutex);
    return serves;
}

static void find_job(struct lane *lane, void *argument)
{
    struct copy_job *job = argument;
    job->err = get_place_in(lane, job->copy->kv, job->key, job->place);
}

enum err index_copy_find(struct io *io, struct index_copy *copy, const struct shard_key *key,
                         struct place *out_place)
{
    if (copy == NULL)
        return ERR_WOULD_BLOCK;
    pthread_mutex_lock(&copy->mutex);
    bool is_current = serves_locked(copy) && *change_count_of(copy, key) == 0;
    copy->readers += is_current;
    pthread_mutex_unlock(&copy->mutex);
    if (!is_current)
        return ERR_WOULD_BLOCK;
    enum err err = get_place_in(NULL, copy->kv, key, out_place);
    if (err == ERR_WOULD_BLOCK)
        err = run(io, copy->holder->read_lane, find_job,
                  (struct copy_job){.copy = copy, .key = key, .place = out_place});
    pthread_mutex_lock(&copy->mutex);
    copy->readers--;
    if (err == ERR_IO || err == ERR_CORRUPT)
        copy->failure = err;
    pthread_mutex_unlock(&copy->mutex);
    return err == OK || err == ERR_NOT_FOUND ? err : ERR_WOULD_BLOCK;
}

/* --- copying --- */

static enum err write_batch(struct lane *lane, struct index_copy *copy, struct kv_batch *batch,
                            uint64_t unflushed_bytes_max)
{
    TRY(kv_write(lane, copy->kv, batch));
    if (kv_unflushed_bytes(copy->kv) > unflushed_bytes_max)
        TRY(kv_flush(lane, copy->kv));
    return OK;
}

/* The row is read again, so the order of changes and pages does not matter. */
static enum err copy_row(struct lane *lane, struct index_copy *copy, const struct shard_key *shard,
                         struct kv_batch *batch)
{
    AUTO_VALUE(bytes) key = {.max = KEY_BYTES_MAX};
    AUTO_VALUE(bytes) value = {.max = ROW_BYTES_MAX};
    encode_block_key(&key, shard);
    enum err err = kv_get(lane, copy->drive->kv, bytes_slice(&key), &value);
    if (err == OK)
        kv_batch_put(batch, bytes_slice(&key), bytes_slice(&value));
    else if (err == ERR_NOT_FOUND)
        kv_batch_delete(batch, bytes_slice(&key));
    else
        return err;
    return OK;
}

static enum err copy_page(struct lane *lane, struct index_copy *copy, struct kv_batch *batch)
{
    static const uint8_t bounds[] = {TABLE_BLOCK, TABLE_BLOCK + 1};
    AUTO(kv_iterator) rows =
        kv_iterator_new(lane, copy->drive->kv, NULL, slice_of(bounds, 1), slice_of(bounds + 1, 1));
    kv_iterator_seek(rows, bytes_slice(&copy->next_key));
    for (uint32_t i = 0; i < PAGE_ROWS && kv_iterator_valid(rows); i++, kv_iterator_next(rows))
        kv_batch_put(batch, kv_iterator_key(rows), kv_iterator_value(rows));
    TRY(kv_iterator_error(rows));
    bytes_clear(&copy->next_key);
    if (kv_iterator_valid(rows))
        bytes_append(&copy->next_key, kv_iterator_key(rows));
    return OK;
}

static enum err advance(struct lane *lane, const struct copy_job *job)
{
    struct index_copy *copy = job->copy;
    AUTO(kv_batch) batch = kv_batch_new(copy->kv);
    for (size_t i = 0; i < job->key_count; i++)
        TRY(copy_row(lane, copy, &job->key[i], batch));
    if (copy->next_key.bytes > 0)
        TRY(copy_page(lane, copy, batch));
    return write_batch(lane, copy, batch, kv_write_buffer_share(copy->kv, FLUSH_BYTES));
}

static void advance_job(struct lane *lane, void *argument)
{
    struct copy_job *job = argument;
    job->err = advance(lane, job);
}

enum err index_copy_advance(struct io *io, struct index_copy *copy, bool *out_worked)
{
    assert(copy->holder != NULL);
    pthread_mutex_lock(&copy->mutex);
    AUTO_VALUE(bytes) changes = copy->changes;
    copy->changes = (struct bytes){.max = changes.max};
    enum err err = copy->failure;
    pthread_mutex_unlock(&copy->mutex);
    struct copy_job job = {.copy = copy,
                           .key = (const void *)changes.data,
                           .key_count = changes.bytes / sizeof *job.key};
    *out_worked = job.key_count > 0 || copy->next_key.bytes > 0;
    if (err == OK && *out_worked)
        err = run(io, copy->lane, advance_job, job);
    pthread_mutex_lock(&copy->mutex);
    for (size_t i = 0; i < job.key_count; i++)
        --*change_count_of(copy, &job.key[i]);
    if (err != OK)
        copy->failure = err;
    copy->is_complete = copy->next_key.bytes == 0;
    pthread_mutex_unlock(&copy->mutex);
    return err;
}

/* --- the store --- */

static char *path_on(const struct index_copy *copy, const struct drive *holder)
{
    char id[2 * sizeof(struct drive_id) + 1];
    text_hex(slice_of(&copy->drive->superblock->drive, sizeof(struct drive_id)), id);
    return mem_format("%s/index/%s", holder->directory, id);
}

/* The stamp is deleted first, so no later state of the store can have it (K1). */
static enum err adopt(struct lane *lane, struct index_copy *copy, const char *path)
{
    AUTO(kv) kv = NULL;
    AUTO_VALUE(bytes) stamp = {.max = sizeof copy->stamp};
    TRY(kv_open(copy->provider, lane, path, &(struct kv_options){0}, &kv));
    TRY(kv_get(lane, kv, slice_of(STAMP_KEY, sizeof STAMP_KEY), &stamp));
    if (!slice_equal(bytes_slice(&stamp), slice_of(&copy->stamp, sizeof copy->stamp)))
        return ERR_STALE;
    AUTO(kv_batch) batch = kv_batch_new(kv);
    kv_batch_delete(batch, slice_of(STAMP_KEY, sizeof STAMP_KEY));
    TRY(kv_write(lane, kv, batch));
    copy->kv = TAKE(kv);
    return OK;
}

static void open_job(struct lane *lane, void *argument)
{
    struct copy_job *job = argument;
    struct index_copy *copy = job->copy;
    bytes_clear(&copy->next_key);
    if (copy->stamp.mount_counter > 0 && adopt(lane, copy, job->path) == OK)
        return;
    encode_key_u8(&copy->next_key, TABLE_BLOCK);
    pthread_mutex_lock(&copy->mutex); /* filling covers all changes so far */
    copy->failure = OK;
    bytes_clear(&copy->changes);
    memset(copy->change_counts, 0, sizeof copy->change_counts);
    pthread_mutex_unlock(&copy->mutex);
    struct kv_options options = {.create = true, .discard = true};
    job->err = kv_open(copy->provider, lane, job->path, &options, &copy->kv);
}

struct drive *index_copy_holder(const struct index_copy *copy)
{
    return copy->holder;
}

enum err index_copy_attach(struct io *io, struct index_copy *copy, struct drive *holder)
{
    assert(copy->holder == NULL);
    AUTO_STRING path = path_on(copy, holder);
    /* Until detach: the copy reads the index of one drive, and has files on the other. */
    TRY(drive_enter(copy->drive));
    if (drive_enter(holder) != OK) {
        drive_leave(copy->drive);
        return ERR_FENCED;
    }
    copy->holder = holder;
    drive_check_mount(io, holder);
    TRY(drive_check(holder));
    enum err err = run(io, copy->lane, open_job, (struct copy_job){.copy = copy, .path = path});
    copy->stamp = (struct stamp){0};
    return err;
}

static void close_job(struct lane *lane, void *argument)
{
    (void)lane;
    kv_close(argument);
}

static void close_store(struct io *io, struct index_copy *copy)
{
    struct kv *kv = TAKE(copy->kv);
    if (kv != NULL && lane_run(io, copy->lane, close_job, kv) != OK)
        kv_close(kv);
}

static void detach(struct index_copy *copy)
{
    drive_leave(TAKE(copy->holder));
    drive_leave(copy->drive);
}

static bool turn_readers_away(struct index_copy *copy)
{
    pthread_mutex_lock(&copy->mutex);
    copy->is_complete = false;
    bool are_gone = copy->readers == 0;
    pthread_mutex_unlock(&copy->mutex);
    return are_gone;
}

enum err index_copy_discard(struct io *io, struct index_copy *copy)
{
    if (copy->holder == NULL)
        return OK;
    while (!turn_readers_away(copy))
        TRY(io_sleep_ms(io, READERS_POLL_MS));
    close_store(io, copy);
    AUTO_STRING path = path_on(copy, copy->holder);
    if (drive_check(copy->holder) == OK)
        (void)io_remove_tree(io, path); /* what remains has no valid stamp */
    detach(copy);
    return OK;
}

static void stamp_job(struct lane *lane, void *argument)
{
    struct copy_job *job = argument;
    struct index_copy *copy = job->copy;
    AUTO(kv_batch) batch = kv_batch_new(copy->kv);
    kv_batch_put(batch, slice_of(STAMP_KEY, sizeof STAMP_KEY),
                 slice_of(&copy->stamp, sizeof copy->stamp));
    job->err = write_batch(lane, copy, batch, 0);
}

void index_copy_stamp(struct io *io, struct index_copy *copy)
{
    bool worked = false;
    if (!index_copy_serves(copy) || index_copy_advance(io, copy, &worked) != OK)
        return;
    copy->stamp.mount_counter = copy->drive->superblock->mount_counter;
    io_random(io, &copy->stamp.nonce, sizeof copy->stamp.nonce);
    /* If either fails, the next start fills the copy anew. */
    if (run(io, copy->lane, stamp_job, (struct copy_job){.copy = copy}) == OK)
        (void)drive_index_put_note(io, copy->drive, NOTE_STAMP,
                                   slice_of(&copy->stamp, sizeof copy->stamp));
}

void index_copy_free(struct io *io, struct index_copy *copy)
{
    if (copy == NULL)
        return;
    assert(copy->readers == 0);
    close_store(io, copy);
    if (copy->holder != NULL)
        detach(copy);
    lane_free(copy->lane);
    bytes_deinit(&copy->next_key);
    bytes_deinit(&copy->changes);
    pthread_mutex_destroy(&copy->mutex);
    mem_free(copy);
}
