/* See job_pass.h. */
#include "job_pass.h"

#include "base/mem.h"
#include "jobs.h"
#include "prefetch.h"
#include "repair.h"
#include "runtime/fan_out.h"
#include "runtime/visit.h"
#include "shard_probe.h"
#include "volumes.h"
#include <inttypes.h>

enum { BUSY_TRIES = 100, BUSY_WAIT_MS = 50 };

struct pass {
    struct job_run *run;
    const struct job_copier *copier;
    void *context;
    struct fiber_group batches;
    uint32_t batch_count;
    enum err err;
};

struct batch {
    struct pass *pass;
    struct throttle_ticket ticket;
    struct volume_entry *source; /* referenced */
    uint32_t slots;              /* of the source, to be prefetched */
    struct io *reactor;
    uint64_t bytes;                        /* written */
    uint8_t presence[PREFETCH_SHARDS_MAX]; /* enum shard_presence, at the destination */
    struct block_ref blocks[];             /* ticket.block_count of them */
};

static void note_result(struct pass *pass, enum err err)
{
    if (pass->err == OK)
        pass->err = err;
}

static bool goes_on(const struct pass *pass)
{
    return pass->err == OK && !job_run_is_stopped(pass->run);
}

/* --- prefetching --- */

uint32_t job_pass_healthy_slots(const struct volume_entry *source, uint32_t first)
{
    unsigned healthy[META_SHARDS_MAX];
    unsigned count = 0;
    for (unsigned slot = 0; slot < volume_slots(source); slot++) {
        if (target_is_ok(source->targets[slot]) && !atomic_load(&source->targets[slot]->slow))
            healthy[count++] = slot;
    }
    uint32_t slots = 0;
    for (unsigned i = 0; i < count && i < source->volume.data_shards; i++)
        slots |= 1u << healthy[(first + i) % count];
    return slots;
}

/* The blocks that an earlier pass or attempt has copied are not read again. One destination stands
 * for all, because this decides only what is prefetched. */
static enum err probe_destination(struct io *io, void *argument)
{
    struct batch *batch = argument;
    const struct job_run *run = batch->pass->run;
    unsigned slot = (unsigned)__builtin_ctz(job_slots(&run->volume));
    struct target *target = targets_find(run->storage, job_destination(&run->volume, slot));
    if (!target_is_ok(target))
        return ERR_FENCED;
    AUTO_FREE struct shard_probe *probes =
        mem_alloc_array(batch->ticket.block_count, sizeof *probes);
    for (uint32_t i = 0; i < batch->ticket.block_count; i++) {
        struct block_ref ref = batch->blocks[i];
        ref.id.volume = run->volume.id;
        probes[i] = (struct shard_probe){target, volume_wants(&run->volume, &ref, slot),
                                         &batch->presence[i]};
        if (run->volume.state != VOLUME_FILLING)
            probes[i].wanted.epoch_min = run->volume.repair.epoch;
    }
    shard_probes_run(io, probes, batch->ticket.block_count);
    return OK;
}

static void prefetch_slot(struct io *io, uint32_t slot, void *context)
{
    const struct batch *batch = context;
    if ((batch->slots >> slot & 1) == 0)
        return;
    const struct volume *source = &batch->source->volume;
    struct prefetch prefetch = {
        .drive = source->slots[slot], .volume = source->id, .slot = (uint8_t)slot};
    for (uint32_t i = 0; i < batch->ticket.block_count; i++) {
        if (batch->presence[i] == SHARD_ABSENT)
            prefetch.sequences[prefetch.count++] = batch->blocks[i].id.sequence;
    }
    if (prefetch.count > 0)
        (void)prefetch_run(io, batch->pass->run->storage, &prefetch); /* advice */
}

/* --- copying --- */

struct copy {
    struct batch *batch;
    const struct block_ref *ref;
    uint64_t buffer_bytes;
};

static enum err copy_block(struct io *io, struct batch *batch, const struct block_ref *ref)
{
    struct pass *pass = batch->pass;
    struct job_block block = {.ref = ref, .prefetched = batch->slots, .reactor = batch->reactor};
    for (unsigned tries = 0; goes_on(pass); tries++) {
        uint64_t bytes = 0;
        enum err err = pass->copier->copy(io, pass->context, block, &bytes);
        batch->bytes += bytes;
        job_run_count(pass->run, bytes);
        if (err != ERR_BUSY || tries == BUSY_TRIES)
            return err;
        if (!storage_sleep(io, pass->run->storage, BUSY_WAIT_MS))
            break;
    }
    return ERR_CANCELED;
}

static void copy_fiber(struct io *io, void *argument)
{
    struct copy copy = *(struct copy *)argument; /* valid until the first wait */
    struct pass *pass = copy.batch->pass;
    note_result(pass, copy_block(io, copy.batch, copy.ref));
    throttle_give_buffers(io, pass->run->storage, copy.buffer_bytes);
}

static enum err start_copies(struct io *io, struct batch *batch, struct fiber_group *copies)
{
    const struct pass *pass = batch->pass;
    for (uint32_t i = 0; i < batch->ticket.block_count; i++) {
        if (!goes_on(pass))
            return ERR_CANCELED;
        const struct block_ref *ref = &batch->blocks[i];
        struct copy copy = {batch, ref, pass->copier->buffer_bytes(&pass->run->volume, ref->bytes)};
        TRY(throttle_take_buffers(io, pass->run->storage, copy.buffer_bytes));
        if (fiber_group_spawn(io, copies, copy_fiber, &copy) != OK)
            copy_fiber(io, &copy);
    }
    return OK;
}

/* Takes the batch. */
static void batch_fiber(struct io *io, void *argument)
{
    struct batch *batch = argument;
    unsigned width = volume_slots(batch->source);
    if (io_visit(io, batch->reactor, probe_destination, batch) == OK)
        (void)fan_out(io, width, width, prefetch_slot, batch); /* advice */
    struct fiber_group copies;
    fiber_group_init(&copies);
    note_result(batch->pass, start_copies(io, batch, &copies));
    fiber_group_wait(io, &copies);
    throttle_leave(io, batch->pass->run, &batch->ticket, batch->bytes);
    volume_unref(batch->source);
    mem_free(batch);
}

/* --- the pass --- */

static enum err start_batches(struct io *io, struct pass *pass, const struct block_ref *blocks,
                              uint32_t count)
{
    struct storage *storage = pass->run->storage;
    for (uint32_t next = 0; next < count && pass->err == OK;) {
        AUTO(volume_entry) source = NULL;
        struct throttle_ticket ticket;
        TRY(volumes_find(io, storage, blocks[next].id.volume, &source));
        TRY(throttle_enter(io, pass->run, blocks + next, count - next, &ticket));
        struct batch *batch = mem_alloc(sizeof *batch + ticket.block_count * sizeof *blocks);
        *batch = (struct batch){.pass = pass,
                                .ticket = ticket,
                                .slots = pass->copier->sources(source, pass->batch_count++),
                                .reactor = repair_next_reactor(storage, OFFLOAD_COPY)};
        batch->source = TAKE(source);
        memcpy(batch->blocks, blocks + next, ticket.block_count * sizeof *blocks);
        next += ticket.block_count;
        if (fiber_group_spawn(io, &pass->batches, batch_fiber, batch) != OK)
            batch_fiber(io, batch);
    }
    return OK;
}

static enum err start_page(struct io *io, struct pass *pass, struct needed_scan *scan, uint64_t to)
{
    AUTO(block_page) page = NULL;
    TRY(needed_next(io, pass->run->storage, scan, &page));
    uint32_t count = 0;
    while (count < page->count && page->blocks[count].id.sequence < to)
        count++;
    return start_batches(io, pass, page->blocks, count);
}

enum err job_pass_run(struct io *io, struct job_run *run, struct needed_scan scan, uint64_t to,
                      const struct job_copier *copier, void *context)
{
    struct pass pass = {.run = run, .copier = copier, .context = context};
    fiber_group_init(&pass.batches);
    while (scan.from < to && goes_on(&pass))
        note_result(&pass, start_page(io, &pass, &scan, to));
    fiber_group_wait(io, &pass.batches);
    TRY(pass.err);
    if (job_run_is_stopped(run))
        return ERR_CANCELED;
    if (scan.has_gaps) /* I102 */
        return FAIL(ERR_NOT_LEADER, "a metadata range is unavailable volume=%" PRIu64, scan.volume);
    return OK;
}
