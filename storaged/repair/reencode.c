/* See reencode.h. */
#include "reencode.h"

#include "base/log.h"
#include "base/mem.h"
#include "footprint.h"
#include "gone.h"
#include "job_pass.h"
#include "losses.h"
#include "meta/collection.h"
#include "meta/reencode.h"
#include "recode.h"
#include "repair.h"
#include "volumes.h"

#include <assert.h>
#include <inttypes.h>

enum {
    JOB_PAGES_MAX = 256, /* of needed.h; bounds the rows that the job's last entry deletes */
    PASSES_MAX = 4,
    READ_TRIES = 3, /* before a block counts as unreadable */
    READ_RETRY_MS = 100,
};

enum err reencode_choose_end(struct io *io, struct storage *storage, const struct volume *source,
                             struct reencode_limits limits, uint64_t *out_end, uint64_t *out_bytes)
{
    struct volume_range range = volume_range(source);
    bool is_retry = range.from == range.to;
    struct needed_scan scan = {.volume = source->id, .from = is_retry ? 0 : range.from};
    uint64_t end = range.to;
    uint64_t taken_end = 0; /* just after the last block that was taken */
    uint64_t bytes = 0, space = 0;
    for (unsigned pages = 1; scan.from < end; pages++) {
        AUTO(block_page) page = NULL;
        TRY(needed_next(io, storage, &scan, &page));
        for (uint32_t i = 0; i < page->count && page->blocks[i].id.sequence < end; i++) {
            const struct block_ref *ref = &page->blocks[i];
            if (is_retry && block_is_presumed(ref))
                continue;
            uint32_t size =
                is_retry && repair_is_unreadable(storage->repair, ref->id) ? 0 : ref->bytes;
            space += footprint_of_block(size, limits.profile).slot_bytes_max;
            if (bytes > 0 && (bytes + size > limits.bytes || space > limits.room_bytes)) {
                end = ref->id.sequence;
            } else {
                bytes += size;
                taken_end = ref->id.sequence + 1;
            }
        }
        if (pages == JOB_PAGES_MAX && scan.from < end)
            end = scan.from;
    }
    if (is_retry && taken_end == 0)
        return FAIL(ERR_NOT_FOUND, "volume=%" PRIu64 " has no blocks", source->id);
    *out_end = is_retry ? taken_end : end;
    *out_bytes = bytes;
    return OK;
}

enum err reencode_find_source(struct io *io, struct storage *storage, const struct volume *filling,
                              struct volume_entry **out_source)
{
    struct block_id block = {filling->range.origin, filling->range.from};
    if (!volume_is_retry_job(filling))
        return volumes_find_block(io, storage, block, out_source);
    block.sequence--;
    TRY(meta_block_locate(io, storage->meta, block, &block));
    return volumes_find(io, storage, block.volume, out_source);
}

struct job {
    struct job_run *run;
    struct volume_entry *destination; /* referenced */
    uint64_t source;
    uint64_t end;      /* of the part of the range that this job commits */
    uint64_t copied;   /* blocks, in this attempt */
    uint64_t waiting;  /* blocks that need offline drives, in this pass */
    bool is_retry;     /* `stranded` lists the blocks that leave the source, not those that stay */
    bool has_leases;   /* closing ones, which an unavailable key range has not refused */
    bool has_complete; /* some block has all its new shards */
    bool defers;       /* blocks that need offline drives stay in the source */
    uint32_t stranded_count;
    uint64_t stranded[META_STRANDED_MAX];
};

/* --- blocks that cannot be read --- */

static bool is_stranded(const struct job *job, uint64_t sequence)
{
    for (uint32_t i = 0; i < job->stranded_count; i++) {
        if (job->stranded[i] == sequence)
            return true;
    }
    return false;
}

/* One entry can name only so many blocks. When there are more, the job ends before the last of them
 * and leaves the rest of its range to the next job. */
static void strand(struct job *job, uint64_t sequence)
{
    if (sequence >= job->end)
        return;
    if (job->stranded_count < META_STRANDED_MAX) {
        job->stranded[job->stranded_count++] = sequence;
        return;
    }
    uint64_t *last = &sequence;
    for (uint32_t i = 0; i < job->stranded_count; i++)
        last = job->stranded[i] > *last ? &job->stranded[i] : last;
    job->end = *last;
    *last = sequence;
}

/* True if the block's shards, read from the drives now, are too few even with those on drives that
 * may come back, or if every drive responds and the block still fails its hash check. `cause` is
 * the error of the last read. */
static enum err is_beyond_repair(struct io *io, const struct recode *recode, enum err cause,
                                 bool *out_beyond)
{
    const struct volume_entry *source = recode->source;
    uint32_t gone = 0;
    TRY(gone_slots(io, recode->storage, &source->volume, &gone));
    unsigned good = 0;
    unsigned unknown = 0;
    for (unsigned slot = 0; slot < volume_slots(source); slot++) {
        struct shard_wanted wanted = volume_wants(&source->volume, recode->ref, slot);
        struct shard_state state;
        enum err err = target_check(io, source->targets[slot], &wanted, &state);
        if (err == OK)
            good++;
        else if (!target_is_ok(source->targets[slot]))
            unknown += (gone >> slot & 1) == 0;
        else
            unknown += err != ERR_NOT_FOUND && err != ERR_CORRUPT && err != ERR_IO;
    }
    *out_beyond =
        good + unknown < source->volume.data_shards || (unknown == 0 && cause == ERR_CORRUPT);
    return OK;
}

static enum err leave_block(struct io *io, struct job *job, const struct recode *recode,
                            enum err cause)
{
    bool stays = job->defers;
    if (!stays)
        TRY(is_beyond_repair(io, recode, cause, &stays));
    if (!stays) {
        job->waiting++;
        return OK;
    }
    repair_note_unreadable(recode->storage, recode->ref->id, true);
    if (job->is_retry)
        return OK;
    strand(job, recode->ref->id.sequence);
    return losses_store_block(io, recode->storage, recode->ref->id);
}

/* False: it was deleted or never acknowledged. A hold keeps its records in the source. */
static enum err may_be_live(struct io *io, const struct job *job, const struct recode *recode,
                            bool *out_may)
{
    struct block_ref now = {0};
    enum err err = meta_block_find(io, recode->storage->meta, &recode->ref->id, 1, &now);
    bool is_presumed = block_is_presumed(recode->ref);
    if (!is_presumed || !meta_err_passes(err))
        TRY(err);
    *out_may = now.bytes > 0 || (is_presumed && (err != OK || job->has_leases) &&
                                 !presumed_is_remnant(io, recode->source, recode->ref));
    return OK;
}

/* Stranded blocks are slower to find, so a job whose whole source is offline goes on waiting. */
static enum err stop_waiting(struct job *job)
{
    job->defers = (job->has_complete || job->run->spare >= 0) && job_run_may_defer(job->run);
    if (job->defers)
        return OK;
    return FAIL(ERR_FENCED,
                "cannot re-encode volume=%" PRIu64 ": blocks=%" PRIu64
                " need drives that are offline",
                job->source, job->waiting);
}

/* --- one block --- */

/* Reads take the data shards, but prefer a parity shard of this host to a remote one. */
static uint32_t sources_of(const struct volume_entry *source, uint32_t turn)
{
    (void)turn;
    uint32_t slots = job_pass_healthy_slots(source, 0);
    uint32_t local = 0;
    for (unsigned slot = 0; slot < volume_slots(source); slot++) {
        const struct target *target = source->targets[slot];
        if (target_is_ok(target) && target->drive != NULL && !atomic_load(&target->slow))
            local |= 1u << slot;
    }
    return (slots & ~local) != 0 ? slots | local : slots;
}

static bool is_unreadable(const struct recode *recode, enum err err)
{
    return err != OK && err != ERR_BUSY && err != ERR_CANCELED && !recode->target_failed;
}

/* Copy from the source, or else from a volume that stored the block before it (I132). */
static enum err copy_from_any(struct io *io, struct recode *recode)
{
    enum err err = recode_block(io, recode);
    if (!is_unreadable(recode, err))
        return err;
    struct block_ref ref = *recode->ref;
    AUTO(volume_list)
    earlier = volumes_list_earlier(recode->storage, &recode->source->volume, ref.id.sequence);
    for (uint32_t i = 0; i < earlier->count; i++) {
        struct recode former = *recode;
        former.source = earlier->entries[i];
        former.ref = &ref;
        ref.id.volume = former.source->volume.id;
        ref.missing = 0;
        enum err result = recode_block(io, &former);
        recode->bytes = former.bytes;
        recode->target_failed = former.target_failed;
        if (!is_unreadable(recode, result))
            return result;
    }
    return err;
}

/* A read also fails because the block was deleted, or because a slot of the source has moved. */
static enum err copy_block(struct io *io, struct job *job, struct recode *recode,
                           bool *out_complete)
{
    struct storage *storage = recode->storage;
    for (unsigned tries = 1;; tries++) {
        AUTO(volume_entry) source = NULL;
        TRY(volumes_find(io, storage, job->source, &source));
        recode->source = source;
        enum err err = copy_from_any(io, recode);
        job->copied += err == OK;
        *out_complete = err == OK;
        if (!is_unreadable(recode, err))
            return err;
        bool is_needed = false;
        TRY(may_be_live(io, job, recode, &is_needed));
        if (!is_needed)
            return OK;
        if (tries == READ_TRIES)
            return leave_block(io, job, recode, err);
        if (!storage_sleep(io, storage, READ_RETRY_MS))
            return ERR_CANCELED;
        TRY(volumes_refresh(io, storage));
    }
}

static enum err visit_block(struct io *io, void *context, struct job_block block,
                            uint64_t *out_bytes)
{
    const struct block_ref *ref = block.ref;
    struct job *job = context;
    struct job_run *run = job->run;
    *out_bytes = 0;
    if (ref->id.sequence >= job->end)
        return OK;
    if (job->is_retry && block_is_presumed(ref))
        return OK; /* it stays in the source */
    struct recode recode = {.storage = run->storage,
                            .destination = job->destination,
                            .ref = ref,
                            .pool = run->storage->repair->pool,
                            .stopped = &run->stopped,
                            .reactor = block.reactor};
    bool complete = false;
    enum err err = recode_is_complete(io, &recode, &complete);
    if (err == OK && !complete && !is_stranded(job, ref->id.sequence))
        err = copy_block(io, job, &recode, &complete);
    job->has_complete = job->has_complete || complete;
    if (job->is_retry && complete)
        strand(job, ref->id.sequence);
    run->target_failed = run->target_failed || recode.target_failed;
    *out_bytes = recode.bytes;
    return err;
}

/* --- the job --- */

/* Passes until one has had nothing to copy. The last one notices a drive that has lost records
 * since it acknowledged them. */
static enum err fill(struct io *io, struct job *job)
{
    static const struct job_copier copier = {sources_of, recode_buffer_bytes, visit_block};
    struct volume_range range = job->destination->volume.range;
    job->end = range.to;
    for (unsigned pass = 0; pass < PASSES_MAX; pass++) {
        uint64_t copied_before = job->copied;
        job->waiting = 0;
        if (job->is_retry)
            job->stranded_count = 0;
        struct needed_scan scan = {.volume = job->source,
                                   .from = job->is_retry ? 0 : range.from,
                                   .has_leases = job->has_leases};
        TRY(job_pass_run(io, job->run, scan, job->end, &copier, job));
        if (job->waiting > 0)
            TRY(stop_waiting(job));
        else if (job->copied == copied_before)
            return OK;
    }
    job->run->target_failed = true;
    return FAIL(ERR_IO, "cannot re-encode volume=%" PRIu64 ": new shards keep disappearing",
                job->source);
}

static enum err commit(struct io *io, struct job *job)
{
    struct storage *storage = job->run->storage;
    TRY(job_run_before_commit(io, job->run));
    if (job->is_retry && job->stranded_count == 0) {
        job->run->target_failed = true;
        return FAIL(ERR_CORRUPT, "no stranded block is readable volume=%" PRIu64, job->source);
    }
    assert(job->waiting == 0); /* I53 */
    struct volume done;
    struct reencode_outcome outcome = {.job = job->destination->volume.id,
                                       .source = job->source,
                                       .end = job->end,
                                       .stranded = job->stranded,
                                       .stranded_count = job->stranded_count};
    enum err err = meta_reencode_done(io, storage->meta, &outcome, &done);
    job->run->target_failed = err == ERR_PRECONDITION;
    TRY(err);
    log_info("repair: re-encoded blocks source=%" PRIu64 " volume=%" PRIu64
             " profile=%u+%u blocks=%" PRIu64,
             job->source, done.id, done.data_shards, done.parity_shards, job->copied);
    if (job->stranded_count > 0 && !job->is_retry)
        log_error("repair: unreadable blocks were left in their old placement group; bring back "
                  "their drives, or overwrite or delete their objects and delete the snapshots "
                  "that keep them volume=%" PRIu64 " blocks=%u",
                  job->source, job->stranded_count);
    (void)volumes_refresh(io, storage); /* the next tick tries again */
    return OK;
}

static enum err find_volumes(struct io *io, struct job *job)
{
    struct storage *storage = job->run->storage;
    TRY(job_run_check(io, job->run));
    TRY(volumes_find(io, storage, job->run->volume.id, &job->destination));
    AUTO(volume_entry) source = NULL;
    TRY(reencode_find_source(io, storage, &job->run->volume, &source));
    job->source = source->volume.id;
    job->is_retry = volume_is_retry_job(&job->run->volume);
    bool is_closed = false;
    TRY(meta_lease_close_available(io, storage->meta, job->source, &is_closed));
    job->has_leases = !is_closed;
    return OK;
}

enum err reencode_run(struct io *io, struct job_run *run)
{
    assert(io == run->storage->home);
    struct job *job = mem_new(struct job);
    job->run = run;
    enum err err = find_volumes(io, job);
    if (err == OK)
        err = fill(io, job);
    if (err == OK)
        err = job_run_is_stopped(run) ? ERR_CANCELED : commit(io, job);
    volume_unref(job->destination);
    mem_free(job);
    return err;
}
