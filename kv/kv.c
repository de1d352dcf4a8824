/* The front of both back ends: arguments, lanes, life times, and that a store which failed once
 * takes no more writes. Iterators and snapshots are in iterator.c. */
#include "kv/kv.h"
#include "base/hash.h"
#include "base/mem.h"
#include "front.h"
#include "kv/parity.h"
#include "kv/purge.h"

enum { LOOK_ONE_IN = 64, WRITE_BUFFER_BYTES_MIN = 512 << 10 };

static enum err refuse_failed(struct kv *kv)
{
    enum err failure = (enum err)atomic_load(&kv->failure);
    if (failure != OK)
        return FAIL(failure, "store is read-only after an earlier failure");
    return OK;
}

enum err kv_open(struct kv_provider *provider, struct lane *lane, const char *path,
                 const struct kv_options *options, struct kv **out_kv)
{
    assert(lane_is_current(lane));
    assert(path[0] != '\0');
    TRY(provider->open(provider, lane, path, options, out_kv));
    (*out_kv)->gaps = gaps_new();
    (*out_kv)->shared_cache_bytes = provider->cache_bytes;
    if (provider->write_buffer_bytes > 0) {
        (*out_kv)->sharing = provider;
        atomic_fetch_add(&provider->open_count, 1);
    }
    return OK;
}

size_t kv_shared_cache_bytes(const struct kv *kv)
{
    return kv->shared_cache_bytes;
}

void kv_close(struct kv *kv)
{
    if (kv == NULL)
        return;
    assert(atomic_load(&kv->users) == 0);
    if (kv->sharing != NULL) {
        atomic_fetch_sub(&kv->sharing->open_count, 1);
        atomic_fetch_sub(&kv->sharing->unflushed_bytes, kv_unflushed_bytes(kv));
    }
    gaps_free(kv->gaps);
    kv->operations->close(kv);
}

enum err kv_get(struct lane *lane, struct kv *kv, struct slice key, struct bytes *out_value)
{
    assert(lane_is_current(lane));
    front_check_key(key);
    return front_note(kv, kv->operations->get(kv, key, false, out_value));
}

enum err kv_try_get(struct kv *kv, struct slice key, struct bytes *out_value)
{
    front_check_key(key);
    return front_note(kv, kv->operations->get(kv, key, true, out_value));
}

/* --- batches --- */

struct kv_batch *kv_batch_new(struct kv *kv)
{
    struct kv_batch *batch = kv->operations->batch_new(kv);
    batch->kv = kv;
    batch->put_keys.max = batch->deleted_keys.max = SIZE_MAX;
    front_add_user(kv);
    return batch;
}

void kv_batch_free(struct kv_batch *batch)
{
    if (batch == NULL)
        return;
    struct kv *kv = batch->kv;
    bytes_deinit(&batch->put_keys);
    bytes_deinit(&batch->deleted_keys);
    kv->operations->batch_free(batch);
    front_remove_user(kv);
}

void kv_batch_put(struct kv_batch *batch, struct slice key, struct slice value)
{
    front_check_key(key);
    assert(value.bytes <= KV_VALUE_BYTES_MAX);
    batch->kv->operations->batch_put(batch, key, value);
    gaps_note_key(&batch->put_keys, key);
    batch->count++;
    batch->bytes += key.bytes + value.bytes;
}

void kv_batch_delete(struct kv_batch *batch, struct slice key)
{
    front_check_key(key);
    batch->kv->operations->batch_delete(batch, key);
    gaps_note_key(&batch->deleted_keys, key);
    batch->count++;
    batch->bytes += key.bytes;
}

void kv_batch_clear(struct kv_batch *batch)
{
    batch->kv->operations->batch_clear(batch);
    bytes_clear(&batch->put_keys);
    bytes_clear(&batch->deleted_keys);
    batch->count = 0;
    batch->bytes = 0;
}

unsigned kv_batch_count(const struct kv_batch *batch)
{
    return batch->count;
}

enum err kv_write(struct lane *lane, struct kv *kv, struct kv_batch *batch)
{
    assert(lane_is_current(lane));
    assert(batch->kv == kv);
    TRY(refuse_failed(kv));
    if (batch->count == 0)
        return OK;
    AUTO_VALUE(bytes) cuts = {.max = SIZE_MAX};
    const struct gaps_changes changes = {.put_keys = bytes_slice(&batch->put_keys),
                                         .deleted_keys = bytes_slice(&batch->deleted_keys)};
    gaps_write_begin(kv->gaps, &changes, &cuts);
    enum err err = front_note(kv, kv->operations->write(kv, batch));
    gaps_write_end(kv->gaps);
    TRY(err);
    if (kv->sharing != NULL)
        atomic_fetch_add(&kv->sharing->unflushed_bytes, batch->bytes);
    atomic_fetch_add(&kv->unflushed_bytes, batch->bytes);
    for (struct slice keys = bytes_slice(&cuts); keys.bytes > 0;)
        front_look_at_cut(kv, gaps_take_key(&keys));
    for (struct slice keys = bytes_slice(&batch->deleted_keys); keys.bytes > 0;) {
        struct slice key = gaps_take_key(&keys);
        if (key.bytes == 0)
            continue;
        atomic_fetch_add(&kv->delete_counts[key.data[0]], 1);
        /* Chosen by the key, since rows are deleted in the same order again and again. */
        if (!kv->is_unscanned[key.data[0]] && hash64_of(key) % LOOK_ONE_IN == 0)
            front_look_around(kv, key);
    }
    return OK;
}

/* --- the store as a whole --- */

enum err kv_flush(struct lane *lane, struct kv *kv)
{
    assert(lane_is_current(lane));
    TRY(refuse_failed(kv));
    uint64_t before_bytes = atomic_load(&kv->unflushed_bytes);
    TRY(front_note(kv, kv->operations->flush(kv)));
    atomic_fetch_sub(&kv->unflushed_bytes, before_bytes);
    if (kv->sharing != NULL)
        atomic_fetch_sub(&kv->sharing->unflushed_bytes, before_bytes);
    return OK;
}

void kv_wait_for_space(struct kv *kv, bool waits)
{
    if (kv->operations->wait_for_space != NULL)
        kv->operations->wait_for_space(kv, waits);
}

bool kv_is_starved(struct kv *kv)
{
    return kv->operations->is_starved != NULL && kv->operations->is_starved(kv);
}

uint64_t kv_write_buffer_share(const struct kv *kv, uint64_t bytes_max)
{
    assert(bytes_max >= WRITE_BUFFER_BYTES_MIN);
    if (kv->sharing == NULL)
        return bytes_max;
    uint64_t share = kv->sharing->write_buffer_bytes / atomic_load(&kv->sharing->open_count);
    /* Of many key ranges few are busy, so a store may also take half of what the others leave. */
    uint64_t room = kv->sharing->write_buffer_bytes + kv_unflushed_bytes(kv);
    uint64_t used = atomic_load(&kv->sharing->unflushed_bytes);
    if (room > used + 2 * share)
        share = (room - used) / 2;
    if (share < WRITE_BUFFER_BYTES_MIN)
        return WRITE_BUFFER_BYTES_MIN;
    return share < bytes_max ? share : bytes_max;
}

uint64_t kv_unflushed_bytes(const struct kv *kv)
{
    return atomic_load(&kv->unflushed_bytes);
}

enum err kv_checkpoint(struct lane *lane, struct kv *kv, const char *path)
{
    assert(lane_is_current(lane));
    assert(path[0] != '\0');
    TRY(refuse_failed(kv));
    return front_note(kv, kv->operations->checkpoint(kv, path));
}

enum err kv_announce_move(struct lane *lane, struct kv *kv, const char *path)
{
    assert(lane_is_current(lane));
    return kv->operations->announce_move == NULL ? OK : kv->operations->announce_move(kv, path);
}

enum err kv_verify(struct lane *lane, struct kv *kv)
{
    assert(lane_is_current(lane));
    return front_note(kv, kv->operations->verify(kv));
}

uint64_t kv_disk_bytes(struct kv *kv)
{
    return kv->operations->disk_bytes(kv);
}

uint64_t kv_span_bytes(struct lane *lane, struct kv *kv, struct slice from, struct slice to)
{
    assert(lane_is_current(lane));
    assert(slice_compare(from, to) <= 0);
    return kv->operations->span_bytes(kv, from, to);
}

uint64_t kv_delete_count(const struct kv *kv, uint8_t first_byte)
{
    return atomic_load(&kv->delete_counts[first_byte]);
}

void kv_set_unscanned(struct kv *kv, uint8_t first_byte)
{
    atomic_store(&kv->is_unscanned[first_byte], true);
}

void kv_set_short_of_space(struct kv *kv, bool is_short)
{
    atomic_store(&kv->short_of_space, is_short);
}

bool kv_compaction_failed(struct kv *kv)
{
    return kv->operations->compaction_failed != NULL && kv->operations->compaction_failed(kv);
}

enum err kv_compact_step(struct lane *lane, struct kv *kv, uint64_t spare_bytes, bool *out_more)
{
    assert(lane_is_current(lane));
    TRY(refuse_failed(kv));
    *out_more = false;
    if (kv->operations->compact_step == NULL)
        return OK;
    return front_note(kv, kv->operations->compact_step(kv, spare_bytes, out_more));
}

void kv_resume_compactions(struct lane *lane, struct kv *kv)
{
    assert(lane_is_current(lane));
    if (kv->operations->resume_compactions != NULL)
        kv->operations->resume_compactions(kv);
}

bool kv_parity_is_due(struct kv *kv, bool keeps)
{
    return kv->operations->parity_is_due != NULL && kv->operations->parity_is_due(kv, keeps);
}

enum err kv_parity_step(struct lane *lane, struct kv *kv, bool keeps)
{
    assert(lane_is_current(lane));
    return kv->operations->parity_step == NULL ? OK : kv->operations->parity_step(kv, keeps);
}

uint64_t kv_repaired_sectors(struct kv *kv)
{
    return kv->operations->repaired_sectors == NULL ? 0 : kv->operations->repaired_sectors(kv);
}

bool kv_has_garbage(struct lane *lane, struct kv *kv)
{
    assert(lane_is_current(lane));
    return kv->operations->has_garbage != NULL && kv->operations->has_garbage(kv);
}

bool kv_is_compacting(struct kv *kv)
{
    return kv->operations->is_compacting != NULL && kv->operations->is_compacting(kv);
}

enum err kv_reclaim(struct lane *lane, struct kv *kv, struct slice from, struct slice to,
                    uint64_t spare_bytes, bool *out_more)
{
    assert(lane_is_current(lane));
    TRY(refuse_failed(kv));
    *out_more = false;
    if (kv->operations->reclaim == NULL)
        return OK;
    return front_note(kv, kv->operations->reclaim(kv, from, to, spare_bytes, out_more));
}

/* --- purging --- */

static void set_purging(struct lane *lane, struct kv *kv, bool on)
{
    assert(lane_is_current(lane));
    if (kv->operations->set_purging != NULL)
        kv->operations->set_purging(kv, on);
}

void kv_purge_begin(struct lane *lane, struct kv *kv)
{
    set_purging(lane, kv, true);
}

enum err kv_purge_step(struct lane *lane, struct kv *kv, uint64_t spare_bytes, bool *out_more)
{
    assert(lane_is_current(lane));
    TRY(refuse_failed(kv));
    *out_more = false;
    if (kv->operations->purge_step == NULL)
        return OK;
    return front_note(kv, kv->operations->purge_step(kv, spare_bytes, out_more));
}

void kv_purge_end(struct lane *lane, struct kv *kv)
{
    set_purging(lane, kv, false);
}
