/* See orphan_search.h. */
#include "orphan_search.h"

#include "base/array.h"
#include "base/encode.h"
#include "base/hash.h"
#include "collector.h"
#include "former_layouts.h"
#include "meta/collection.h"
#include "meta/install.h"
#include "meta/recovery.h"
#include "meta/settings.h"
#include "missed_frees.h"
#include "orphan_batch.h"
#include "readers.h"
#include "runtime/deadline.h"
#include "volumes.h"

enum {
    STEP_MS = 1000,
    POLL_S = 10,             /* for marks and recoveries */
    INSTALL_S = 2,           /* for the key ranges to learn of a recovery */
    LEASES_S = 30,           /* between looks at the leases of new records */
    RETRY_DOUBLINGS_MAX = 5, /* of the second after which deferred records are judged again */
    REST_FACTOR = 9,         /* work that is repeated takes at most a tenth of the time */
    NOTE_POSITION = 3,
    NOTE_BYTES = 16,
};

struct drive_search {
    struct block_spans waiting;  /* for their leases to close */
    struct block_spans deferred; /* for `retry_ns` */
    struct block_spans ready;
    /* A pass goes from its position to the last id, and then from the first id to that position. */
    struct block_spans pass, pass_rest;
    bool is_known; /* a pass has been requested since the drive was opened */
    bool is_pass_due;
    uint64_t pass_ns; /* the next pass begins no earlier */
    uint64_t pass_work_ns;
};

struct orphan_search {
    struct drive_search drives[STORAGE_DRIVES_LIFE_MAX]; /* by index */
    bool was_marked[STORAGE_DRIVES_LIFE_MAX];            /* missed_frees_take */
    uint64_t poll_ns, leases_ns, retry_ns;               /* when each is due */
    unsigned retries;
    uint64_t recovery_digest;
};

struct orphan_search *orphan_search_new(void)
{
    return mem_new(struct orphan_search);
}

void orphan_search_free(struct orphan_search *search)
{
    for (unsigned i = 0; i < STORAGE_DRIVES_LIFE_MAX; i++) {
        struct drive_search *drive = &search->drives[i];
        block_spans_deinit(&drive->waiting);
        block_spans_deinit(&drive->deferred);
        block_spans_deinit(&drive->ready);
        block_spans_deinit(&drive->pass);
        block_spans_deinit(&drive->pass_rest);
    }
    mem_free(search);
}

void orphan_search_request(struct storage *storage, const struct drive *drive)
{
    storage->orphans->drives[drive->index].is_pass_due = true;
}

static void request_all(struct storage *storage)
{
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++)
        orphan_search_request(storage, storage->drives[i]);
}

/* --- reasons for a pass --- */

/* It also changes if a host has missed a whole hold, since each leaves a trace. */
static enum err read_recovery_digest(struct io *io, struct storage *storage, uint64_t *out_digest)
{
    struct meta_recovery recovery;
    AUTO(setting_page) retired = NULL;
    TRY(meta_setting_list(io, storage->meta, SETTING_RETIRED_GROUP, 0, &retired));
    TRY(meta_recovery_find(io, storage->meta, &recovery));
    uint32_t set_aside = recovery.set_aside_count;
    uint64_t words[] = {recovery.id, recovery.holds, retired->count, set_aside,
                        set_aside > 0 ? recovery.set_aside[set_aside - 1].replica : 0};
    *out_digest = hash64_of(slice_of(words, sizeof words));
    return OK;
}

static enum err poll_metadata(struct io *io, struct storage *storage)
{
    struct orphan_search *search = storage->orphans;
    uint64_t digest = 0;
    TRY(read_recovery_digest(io, storage, &digest));
    TRY(missed_frees_take(io, storage, search->was_marked));
    for (uint32_t i = 0; i < STORAGE_DRIVES_LIFE_MAX; i++) {
        search->drives[i].is_pass_due |= search->was_marked[i];
        search->was_marked[i] = false;
    }
    uint64_t now_ns = io_now_ns(io);
    /* A key range keeps blocks off its free list until it has learned that a hold has ended. */
    bool has_changed =
        digest != search->recovery_digest &&
        WITH_TIMEOUT(io, INSTALL_S * IO_NS_PER_S, meta_install_cluster(io, storage->meta)) == OK;
    if (has_changed) {
        request_all(storage);
        search->recovery_digest = digest;
    }
    search->poll_ns = now_ns + POLL_S * IO_NS_PER_S;
    return OK;
}

/* --- passes --- */

/* Any position is right, so one that is lost or damaged does no harm. */
static struct block_id load_position(struct io *io, struct drive *drive)
{
    AUTO_VALUE(bytes) note = {.max = NOTE_BYTES};
    struct block_id position = {0};
    if (drive_index_get_note(io, drive, NOTE_POSITION, &note) == OK) {
        struct decoder decoder = decoder_of(bytes_slice(&note));
        position.volume = decode_u64(&decoder);
        position.sequence = decode_u64(&decoder);
    }
    return position;
}

static void save_position(struct io *io, struct drive *drive, struct block_id position)
{
    AUTO_VALUE(bytes) note = {.max = NOTE_BYTES};
    encode_u64(&note, position.volume);
    encode_u64(&note, position.sequence);
    (void)drive_index_put_note(io, drive, NOTE_POSITION, bytes_slice(&note)); /* see above */
}

static void begin_pass(struct io *io, struct drive *drive, struct drive_search *search)
{
    search->is_known = true;
    search->is_pass_due = false;
    search->pass_work_ns = 0;
    struct block_id position = load_position(io, drive);
    block_spans_add(&search->pass, (struct block_span){position, BLOCK_SPAN_ALL.last});
    if (!block_id_equal(position, BLOCK_SPAN_ALL.first))
        block_spans_add(&search->pass_rest, (struct block_span){BLOCK_SPAN_ALL.first, position});
}

static void begin_due_passes(struct io *io, struct storage *storage)
{
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        struct drive_search *search = &storage->orphans->drives[i];
        if ((search->is_pass_due || !search->is_known) && search->pass.count == 0 &&
            io_now_ns(io) >= search->pass_ns && drive_check(storage->drives[i]) == OK)
            begin_pass(io, storage->drives[i], search);
    }
}

/* After a batch that took `work_ns` and has advanced the drive's pass. */
static void continue_pass(struct io *io, struct drive *drive, struct drive_search *search,
                          uint64_t work_ns)
{
    search->pass_work_ns += work_ns;
    search->pass_ns = io_now_ns(io) + REST_FACTOR * search->pass_work_ns;
    if (search->pass.count == 0)
        block_spans_move(&search->pass, &search->pass_rest);
    else
        save_position(io, drive, search->pass.of[0].first);
}

/* --- what a move or a re-encoding has left behind --- */

static void add_vacated(struct storage *storage, const struct former_layout *layout,
                        const struct drive_id *id)
{
    const struct target *target = targets_find(storage, id);
    uint64_t volume = layout->entry->volume.id;
    if (target == NULL || target->drive == NULL || layout->range.from >= layout->range.to)
        return;
    struct block_span span = {{volume, layout->range.from}, {volume, layout->range.to - 1}};
    block_spans_add(&storage->orphans->drives[target->drive->index].ready, span);
    storage->orphans->retries = 0;
    storage->orphans->retry_ns = 0;
}

static void take_vacated(struct io *io, struct storage *storage)
{
    bool overflow = false;
    struct former_layout *next = former_layouts_first(storage, &overflow);
    if (overflow)
        request_all(storage);
    while (next != NULL) {
        struct former_layout *layout = next;
        const struct volume *volume = &layout->entry->volume;
        next = layout->next;
        for (unsigned slot = 0; slot < volume_slots(layout->entry); slot++) {
            if ((layout->slots >> slot & 1) != 0)
                add_vacated(storage, layout, &volume->slots[slot]);
            if ((layout->repair_slots >> slot & 1) != 0)
                add_vacated(storage, layout, &volume->repair.drives[slot]);
        }
        layout->slots = layout->repair_slots = 0;
        if (!readers_need_range(io, storage, layout->guard_epoch, layout->range))
            former_layouts_remove(storage, layout);
    }
}

/* --- new records --- */

/* The leases of each volume, read once for all drives. */
struct lease_cache {
    struct cached_leases {
        uint64_t volume;
        struct volume_leases leases;
    } *of;
    uint32_t count;
};

static void lease_cache_deinit(struct lease_cache *cache)
{
    mem_free(cache->of);
}

/* The records of a running re-encoding wait as if one lease covered them all. */
static enum err find_leases(struct io *io, struct storage *storage, struct lease_cache *cache,
                            uint64_t volume, struct volume_leases *out_leases)
{
    for (uint32_t i = cache->count; i-- > 0;) {
        if (cache->of[i].volume == volume) {
            *out_leases = cache->of[i].leases;
            return OK;
        }
    }
    AUTO(volume_entry) entry = volumes_peek(storage, volume);
    if (entry != NULL && entry->volume.state == VOLUME_FILLING)
        *out_leases = (struct volume_leases){.count = 1, .of = {{volume, 0, UINT64_MAX}}};
    else
        TRY(meta_volume_leases(io, storage->meta, volume, out_leases));
    ARRAY_RESIZE(cache->of, cache->count + 1);
    cache->of[cache->count++] = (struct cached_leases){volume, *out_leases};
    return OK;
}

/* The parts of the span under one of the leases keep waiting, and the others are ready. */
static void divide_span(struct drive_search *search, struct block_span span,
                        const struct volume_leases *leases)
{
    uint64_t volume = span.first.volume;
    for (const struct volume_range *lease = leases->of; lease < leases->of + leases->count;
         lease++) {
        if (lease->to <= span.first.sequence || lease->from > span.last.sequence)
            continue;
        if (lease->from > span.first.sequence) {
            block_spans_add(&search->ready,
                            (struct block_span){span.first, {volume, lease->from - 1}});
            span.first.sequence = lease->from;
        }
        if (lease->to > span.last.sequence) {
            block_spans_add(&search->waiting, span);
            return;
        }
        block_spans_add(&search->waiting, (struct block_span){span.first, {volume, lease->to - 1}});
        span.first.sequence = lease->to;
    }
    block_spans_add(&search->ready, span);
}

/* The leases only say when a search is worthwhile: a block that is judged too early waits again. */
static enum err take_closed(struct io *io, struct storage *storage)
{
    AUTO_VALUE(lease_cache) cache = {0};
    enum err err = OK;
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        struct drive_search *search = &storage->orphans->drives[i];
        if (drive_check(storage->drives[i]) != OK)
            continue;
        drive_index_take_written(storage->drives[i], &search->waiting);
        AUTO_VALUE(block_spans) spans = search->waiting;
        search->waiting = (struct block_spans){0};
        for (uint32_t j = 0; j < spans.count; j++) {
            struct block_span span = spans.of[j];
            struct volume_leases leases = {0};
            if (err == OK && span.first.volume == span.last.volume && span.first.volume != 0)
                err = find_leases(io, storage, &cache, span.first.volume, &leases);
            if (err == OK)
                divide_span(search, span, &leases);
            else
                block_spans_add(&search->waiting, span);
        }
    }
    return err;
}

static void take_deferred(struct io *io, struct storage *storage)
{
    struct orphan_search *search = storage->orphans;
    bool has_any = false;
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        if (drive_check(storage->drives[i]) != OK)
            continue;
        has_any |= search->drives[i].deferred.count > 0;
        block_spans_move(&search->drives[i].ready, &search->drives[i].deferred);
    }
    search->retries = has_any ? search->retries + (search->retries < RETRY_DOUBLINGS_MAX) : 0;
    search->retry_ns = io_now_ns(io) + (IO_NS_PER_S << search->retries);
}

/* --- batches --- */

enum queue { QUEUE_READY, QUEUE_PASS };

static uint32_t find_sources(struct storage *storage, enum queue queue,
                             struct orphan_source out_sources[STORAGE_DRIVES_LIFE_MAX])
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        struct drive_search *search = &storage->orphans->drives[i];
        struct block_spans *spans = queue == QUEUE_READY ? &search->ready : &search->pass;
        if (spans->count > 0 && drive_check(storage->drives[i]) == OK)
            out_sources[count++] = (struct orphan_source){
                .drive = storage->drives[i],
                .spans = spans,
                .left = {.soon = &search->deferred, .later = &search->waiting}};
    }
    return count;
}

static bool has_work(struct storage *storage, enum queue queue)
{
    struct orphan_source sources[STORAGE_DRIVES_LIFE_MAX];
    return find_sources(storage, queue, sources) > 0;
}

static enum err run_batch(struct io *io, struct storage *storage, enum queue queue)
{
    struct orphan_search *search = storage->orphans;
    struct orphan_source sources[STORAGE_DRIVES_LIFE_MAX];
    struct block_id positions[STORAGE_DRIVES_LIFE_MAX];
    uint32_t source_count = find_sources(storage, queue, sources);
    if (source_count == 0)
        return OK;
    for (uint32_t i = 0; i < source_count; i++)
        positions[i] = sources[i].spans->of[0].first;
    uint64_t begun_ns = io_now_ns(io);
    uint32_t count = 0;
    enum err err = orphan_batch_run(io, storage, sources, source_count, &count);
    uint64_t work_ns = io_now_ns(io) - begun_ns;
    for (uint32_t i = 0; i < source_count; i++) {
        const struct orphan_source *source = &sources[i];
        /* While a key range is down, much of a drive can be left again and again. */
        uint64_t rest_ns = count > 0 ? REST_FACTOR * work_ns / count * source->left.count : 0;
        search->leases_ns += rest_ns;
        search->retry_ns += rest_ns;
        if (queue == QUEUE_PASS && (source->spans->count == 0 ||
                                    !block_id_equal(source->spans->of[0].first, positions[i])))
            continue_pass(io, source->drive, &search->drives[source->drive->index], work_ns);
    }
    return err;
}

/* --- steps --- */

static enum err first_error(enum err first, enum err second)
{
    return first != OK ? first : second;
}

/* One batch of each queue, so that a pass delays nothing else. No part depends on another, except
 * that a pass must begin after the first poll, which would otherwise request a second one. */
static enum err advance(struct io *io, struct storage *storage)
{
    struct orphan_search *search = storage->orphans;
    take_vacated(io, storage);
    if (atomic_load(&storage->drive_count) == 0)
        return OK;
    enum err err = io_now_ns(io) >= search->poll_ns ? poll_metadata(io, storage) : OK;
    if (search->poll_ns != 0)
        begin_due_passes(io, storage);
    if (io_now_ns(io) >= search->leases_ns) {
        search->leases_ns = io_now_ns(io) + LEASES_S * IO_NS_PER_S;
        err = first_error(err, take_closed(io, storage));
    }
    if (io_now_ns(io) >= search->retry_ns)
        take_deferred(io, storage);
    err = first_error(err, collector_stale(io, storage));
    if (!atomic_load(&storage->stopping))
        err = first_error(err, run_batch(io, storage, QUEUE_READY));
    if (!atomic_load(&storage->stopping))
        err = first_error(err, run_batch(io, storage, QUEUE_PASS));
    return err;
}

static enum err step(struct io *io, struct task *task)
{
    struct storage *storage = task->owner;
    TRY(fiber_mutex_lock(io, &storage->collecting));
    uint64_t begun_ns = io_now_ns(io);
    enum err err = advance(io, storage);
    fiber_mutex_unlock(io, &storage->collecting);
    TRY(err);
    uint64_t work_ms = (io_now_ns(io) - begun_ns) / IO_NS_PER_MS;
    if (has_work(storage, QUEUE_READY))
        task->pause_ms = 0;
    else if (has_work(storage, QUEUE_PASS) && work_ms < STEP_MS)
        task->pause_ms = work_ms; /* clients get the other half of the time */
    return OK;
}

const struct task_type ORPHAN_SEARCH_TASK =
    TASK("orphan-search", step, STEP_MS, .completes_step = true);

static enum err search_all(struct io *io, struct storage *storage)
{
    TRY(poll_metadata(io, storage)); /* this pass serves whatever it finds */
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        struct drive_search *search = &storage->orphans->drives[i];
        block_spans_deinit(&search->pass);
        block_spans_deinit(&search->pass_rest);
        search->is_pass_due = true;
        search->pass_ns = 0;
    }
    begin_due_passes(io, storage);
    enum err err = collector_stale(io, storage);
    while (err == OK && has_work(storage, QUEUE_PASS))
        err = atomic_load(&storage->stopping) ? ERR_CANCELED : run_batch(io, storage, QUEUE_PASS);
    return err;
}

enum err orphan_search_all(struct io *io, struct storage *storage)
{
    TRY(fiber_mutex_lock(io, &storage->collecting));
    enum err err = search_all(io, storage);
    fiber_mutex_unlock(io, &storage->collecting);
    return err;
}
