/* See reencode.h. */
#include "reencode.h"

#include "base/log.h"
#include "base/mem.h"
#include "gone.h"
#include "meta/reencode.h"
#include "recode.h"
#include "repair.h"
#include "volumes.h"

#include <assert.h>
#include <inttypes.h>

enum {
    PAGE_BLOCKS = 4096,
    JOB_BLOCKS_MAX = 1 << 18, /* bounds the rows that the job's last entry deletes */
    PASSES_MAX = 4,
    READ_TRIES = 3, /* before a block counts as unreadable */
    READ_RETRY_MS = 100,
    JOB_BUFFER_BYTES = REPAIR_BUFFER_BYTES / 2,
};

enum err reencode_choose_end(struct io *io, struct storage *storage, const struct volume *source,
                             uint64_t bytes_max, uint64_t *out_end, uint64_t *out_bytes)
{
    struct volume_range range = volume_range(source);
    if (range.from == range.to)
        return FAIL(ERR_NOT_FOUND, "volume=%" PRIu64 " has an empty range", source->id);
    uint64_t end = range.to;
    uint64_t bytes = 0;
    uint32_t blocks = 0;
    for (uint64_t from = range.from; from < end;) {
        AUTO(block_page) page = NULL;
        TRY(meta_volume_blocks(io, storage->meta, source->id, from, PAGE_BLOCKS, &page));
        for (uint32_t i = 0; i < page->count && end == range.to; i++) {
            const struct block_ref *ref = &page->blocks[i];
            if (blocks > 0 && (bytes + ref->bytes > bytes_max || blocks == JOB_BLOCKS_MAX)) {
                end = ref->id.sequence;
            } else {
                bytes += ref->bytes;
                blocks++;
            }
        }
        from = page->truncated ? page->blocks[page->count - 1].id.sequence + 1 : range.to;
    }
    *out_end = end;
    *out_bytes = bytes;
    return OK;
}

struct job {
    struct job_run *run;
    struct volume_entry *destination; /* referenced */
    uint64_t source;
    uint64_t end;     /* of the part of the range that this job commits */
    uint64_t copied;  /* blocks, in this attempt */
    uint64_t waiting; /* blocks that need offline drives, in this pass */
    uint64_t buffer_bytes;
    struct signal buffers_freed;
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
    bool beyond_repair = false;
    TRY(is_beyond_repair(io, recode, cause, &beyond_repair));
    if (!beyond_repair) {
        job->waiting++;
        return OK;
    }
    repair_note_unreadable(recode->storage, recode->ref->id, true);
    strand(job, recode->ref->id.sequence);
    return OK;
}

/* --- one block --- */

/* Wide profiles need so many buffers per block that parallel copies would starve each other. */
static enum err copy_within_budget(struct io *io, struct job *job, struct recode *recode)
{
    uint64_t bytes = recode_buffer_bytes(recode);
    while (job->buffer_bytes > 0 && job->buffer_bytes + bytes > JOB_BUFFER_BYTES)
        TRY(signal_wait(io, &job->buffers_freed, 0));
    job->buffer_bytes += bytes;
    enum err err = recode_block(io, recode);
    job->buffer_bytes -= bytes;
    signal_wake_all(io, &job->buffers_freed);
    return err;
}

/* A read also fails because the block was deleted, or because a slot of the source has moved. */
static enum err copy_block(struct io *io, struct job *job, struct recode *recode)
{
    struct storage *storage = recode->storage;
    for (unsigned tries = 1;; tries++) {
        AUTO(volume_entry) source = NULL;
        TRY(volumes_find(io, storage, job->source, &source));
        recode->source = source;
        enum err err = copy_within_budget(io, job, recode);
        job->copied += err == OK;
        if (err == OK || err == ERR_BUSY || err == ERR_CANCELED || recode->target_failed)
            return err;
        struct block_ref now;
        TRY(meta_block_find(io, storage->meta, &recode->ref->id, 1, &now));
        if (now.bytes == 0)
            return OK; /* a hold keeps its records in the source */
        if (tries == READ_TRIES)
            return leave_block(io, job, recode, err);
        if (!storage_sleep(io, storage, READ_RETRY_MS))
            return ERR_CANCELED;
        TRY(volumes_refresh(io, storage));
    }
}

static enum err visit_block(struct io *io, void *context, const struct block_ref *ref,
                            uint64_t *out_bytes)
{
    struct job *job = context;
    struct job_run *run = job->run;
    *out_bytes = 0;
    if (ref->id.sequence >= job->end)
        return OK;
    struct recode recode = {.storage = run->storage,
                            .destination = job->destination,
                            .ref = ref,
                            .pool = run->storage->repair->pool,
                            .stopped = &run->stopped};
    bool complete = false;
    enum err err = recode_is_complete(io, &recode, &complete);
    if (err == OK && !complete && !is_stranded(job, ref->id.sequence))
        err = copy_block(io, job, &recode);
    run->target_failed = run->target_failed || recode.target_failed;
    *out_bytes = recode.bytes;
    return err;
}

/* --- the job --- */

/* Passes until one has had nothing to copy. The last one notices a drive that has lost records
 * since it acknowledged them. */
static enum err fill(struct io *io, struct job *job)
{
    struct volume_range range = job->destination->volume.range;
    job->end = range.to;
    for (unsigned pass = 0; pass < PASSES_MAX; pass++) {
        uint64_t copied_before = job->copied;
        job->waiting = 0;
        struct needed_scan scan = {.volume = job->source, .from = range.from};
        TRY(job_run_blocks(io, job->run, scan, job->end, visit_block, job));
        if (job->waiting > 0)
            return FAIL(ERR_FENCED,
                        "cannot re-encode volume=%" PRIu64 ": blocks=%" PRIu64
                        " need drives that are offline",
                        job->source, job->waiting);
        if (job->copied == copied_before)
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
    if (job->stranded_count > 0)
        log_error("repair: unreadable blocks were left in their old placement group; overwrite or "
                  "delete their objects volume=%" PRIu64 " blocks=%u",
                  job->source, job->stranded_count);
    (void)volumes_refresh(io, storage); /* the next tick tries again */
    return OK;
}

static enum err find_volumes(struct io *io, struct job *job)
{
    struct storage *storage = job->run->storage;
    TRY(job_run_check(io, job->run));
    TRY(volumes_find(io, storage, job->run->volume.id, &job->destination));
    struct volume_range range = job->destination->volume.range;
    AUTO(volume_entry) source = NULL;
    TRY(volumes_find_block(io, storage, (struct block_id){range.origin, range.from}, &source));
    job->source = source->volume.id;
    return OK;
}

enum err reencode_run(struct io *io, struct job_run *run)
{
    assert(io == run->storage->home);
    struct job *job = mem_new(struct job);
    job->run = run;
    signal_init(&job->buffers_freed);
    enum err err = find_volumes(io, job);
    if (err == OK)
        err = fill(io, job);
    if (err == OK)
        err = job_run_is_stopped(run) ? ERR_CANCELED : commit(io, job);
    volume_unref(job->destination);
    mem_free(job);
    return err;
}
