/* Committed entries into the state store, in jobs. Each job takes these steps in order (I9):
 *
 *   1. The apply lane turns its entries into rows.
 *   2. The rows are written. A large job leaves its last batch to the write lane, so that step 1 of
 *      the next job can run meanwhile.
 *   3. The job is announced: `applied` advances, and the owner answers. */
#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "runtime/visit.h"
#include "server_core.h"
#include "server_split.h"
#include "state_split.h"
#include <assert.h>
#include <inttypes.h>

enum {
    ENTRY_LOG_BYTES = LOG_RECORD_HEADER_BYTES, /* charged for each entry on top of its payload */
    CRAMMED_RETRY_MS = 100,
    SEALED_ENTRIES_MIN = 8, /* fewer are written sooner than another thread wakes up */
};
#define FOREVER_NS UINT64_MAX

/* --- one job of the apply lane --- */

struct apply_job {
    struct meta_server *server;
    struct state *state;
    uint64_t first_index;
    uint32_t count;
    uint32_t batch_rows_max;
    bool seals; /* its last batch is left to the write lane */
    struct meta_log_entries loaded;
    struct applied_entry entries[SERVER_APPLY_ENTRIES_MAX];
    struct bytes results;
    struct state_position position;
    uint64_t hash_index; /* 0: none of those that are compared */
    uint64_t hash;
    /* Not 0: the job has stopped before a Split, and `count` says how far it came. If it is set at
     * the beginning, the first entry is that Split, and is applied. */
    uint64_t child;
    enum err err;
};

static enum err apply_one(struct lane *lane, struct apply_job *job, uint32_t i)
{
    const struct raft_entry *entry = &job->entries[i].entry;
    uint64_t index = job->first_index + i;
    switch (entry->type) {
    case RAFT_COMMAND:
        return state_apply(lane, job->state, index, entry->term, entry->payload, &job->results);
    case RAFT_NOOP:
        return state_apply_other(lane, job->state, index, entry->term, NULL);
    case RAFT_MEMBERSHIP:
        return state_apply_other(lane, job->state, index, entry->term, &entry->payload);
    }
    return FAIL(ERR_UNSUPPORTED, "unknown entry type=%d", (int)entry->type);
}

static enum err peek_split(struct lane *lane, struct apply_job *job, uint32_t i)
{
    const struct raft_entry *entry = &job->entries[i].entry;
    if (entry->type != RAFT_COMMAND)
        return OK;
    return state_split_peek(lane, job->state, job->first_index + i, entry->term, entry->payload,
                            &job->child);
}

static void apply_on_lane(struct lane *lane, void *argument)
{
    struct apply_job *job = argument;
    bool is_prepared = job->child != 0;
    state_begin_batches(job->state, job->batch_rows_max);
    for (uint32_t i = 0; i < job->count && job->err == OK; i++) {
        job->err = is_prepared ? OK : peek_split(lane, job, i);
        if (job->err != OK || (job->child != 0 && !is_prepared)) {
            job->count = i;
            break;
        }
        job->err = apply_one(lane, job, i);
        job->entries[i].result_end = job->results.bytes;
        job->entries[i].hash = state_position(job->state).hash;
        if (job->err == OK && (job->first_index + i) % SERVER_HASH_EVERY == 0) {
            job->hash_index = job->first_index + i;
            job->hash = state_position(job->state).hash;
        }
    }
    job->seals &= job->err == OK && job->child == 0; /* a Split copies the store */
    enum err err =
        job->seals ? state_seal_batch(lane, job->state) : state_end_batches(lane, job->state);
    if (job->err == OK)
        job->err = err;
    job->position = state_position(job->state);
    server_parity_read_level(lane, job->server);
}

/* Entries to apply next: from raft's memory, where they stay until applied, or else from the
 * log. */
static enum err collect(struct io *io, struct meta_server *server, struct apply_job *job)
{
    struct meta_log_entries *loaded = &job->loaded;
    size_t bytes = 0, bytes_max = server_apply_bytes_max(server);
    job->count = 0;
    for (uint64_t index = job->first_index;
         index <= server->committed && job->count < SERVER_APPLY_ENTRIES_MAX && bytes < bytes_max;
         index++) {
        struct raft_entry entry;
        enum err err = raft_entry_get(server->raft, index, &entry);
        if (err == ERR_WOULD_BLOCK)
            break;
        TRY(err);
        job->entries[job->count++].entry = entry;
        bytes += entry.payload.bytes;
    }
    if (job->count > 0)
        return OK;
    uint64_t last = job->first_index + SERVER_APPLY_ENTRIES_MAX - 1;
    TRY(meta_log_read(io, server->log, server->options.group_id, job->first_index,
                      last < server->committed ? last : server->committed, bytes_max, loaded));
    /* The log returns whole batches. */
    for (; job->count < loaded->count && bytes < bytes_max; job->count++) {
        job->entries[job->count].entry = loaded->entries[job->count];
        bytes += loaded->entries[job->count].payload.bytes;
    }
    return OK;
}

/* Simulated replicas divide their work differently, which must not affect their hashes. */
static void plan_batches(struct io *io, const struct meta_server *server, struct apply_job *job)
{
    job->batch_rows_max = STATE_BATCH_ROWS_MAX;
    job->seals = job->count >= SEALED_ENTRIES_MIN;
    if (io_is_simulated(io)) {
        uint64_t seed = server->boot + job->first_index;
        uint64_t draw = hash64_of(slice_of(&seed, sizeof seed));
        job->batch_rows_max >>= draw % 12;
        job->seals = (draw >> 32) % 2 == 0;
    }
    /* The reserve of a nearly full drive covers one job beyond what the throttle has seen. */
    job->seals &= !budget_is_scarce(meta_log_budget(server->log));
}

/* --- written jobs --- */

static void announce(struct io *io, struct meta_server *server, const struct apply_job *job)
{
    assert(job->first_index == server->applied + 1); /* I9 */
    for (uint32_t i = 0; i < job->count; i++) {
        server->unflushed_bytes += ENTRY_LOG_BYTES + job->entries[i].entry.payload.bytes;
        hash_history_add(&server->hash_history, job->first_index + i, job->entries[i].hash);
    }
    server->applied = job->first_index + job->count - 1;
    server->applied_term = job->entries[job->count - 1].entry.term;
    server->position = job->position;
    counter_add(server->applied_total, job->count);
    struct applied_batch batch = {.first_index = job->first_index,
                                  .count = job->count,
                                  .entries = job->entries,
                                  .results = bytes_slice(&job->results)};
    server->owner->applied(io, server, &batch);
    if (!server->reads_only)
        raft_applied(server->raft, server->applied);
    server_wake(server);
    if (job->hash_index != 0)
        server->owner->hashed(server, job->hash_index, job->hash);
    if (server_is_flush_due(server))
        signal_wake_all(io, &server->to_flush);
}

static void write_on_lane(struct lane *lane, void *argument)
{
    struct apply_job *job = argument;
    job->err = state_write_sealed(lane, job->state);
}

static void finish_sealed(struct io *io, void *argument)
{
    struct apply_job *job = argument;
    struct meta_server *server = job->server;
    enum err err = lane_run(io, server->write_lane, write_on_lane, job);
    if (err == ERR_BUSY) /* no thread can be started */
        err = lane_run(io, server->apply_lane, write_on_lane, job);
    if (err == OK)
        err = job->err;
    if (err == OK)
        announce(io, server, job);
    else
        server_fail(server, err, "apply");
}

/* --- the apply fiber --- */

/* The first entry of the job is a Split (I94). */
static enum err apply_split_entry(struct io *io, struct meta_server *server, struct apply_job *job)
{
    TRY(server_split_prepare(io, server, job->child, &job->entries[0].entry));
    job->count = 1;
    TRY(lane_run(io, server->apply_lane, apply_on_lane, job));
    return job->err;
}

/* `writer` has the fiber that finishes the previous job, if that was sealed. */
static enum err apply_next(struct io *io, struct meta_server *server, struct apply_job *job,
                           struct fiber_group *writer)
{
    job->server = server;
    job->state = server->state;
    job->err = OK;
    job->hash_index = job->child = 0;
    bytes_clear(&job->results);
    TRY(collect(io, server, job));
    plan_batches(io, server, job);
    TRY(lane_run(io, server->apply_lane, apply_on_lane, job));
    fiber_group_wait(io, writer);
    if (job->first_index != server->applied + 1)
        return OK; /* the previous job has stopped the replica */
    TRY(job->err);
    bool splits = job->count == 0;
    if (splits)
        TRY(apply_split_entry(io, server, job));
    if (!job->seals)
        announce(io, server, job);
    else if (fiber_group_spawn(io, writer, finish_sealed, job) != OK)
        finish_sealed(io, job);
    server->has_pending_child |= splits;
    TRY(server_split_hand_over(io, server));
    return server_throttle_apply(io, server);
}

void server_apply_fiber(struct io *io, void *argument)
{
    struct meta_server *server = argument;
    struct apply_job *jobs = mem_alloc(2 * sizeof *jobs);
    struct fiber_group writer;
    fiber_group_init(&writer);
    jobs[0].results.max = jobs[1].results.max = (size_t)SERVER_APPLY_ENTRIES_MAX * RESULT_BYTES_MAX;
    struct apply_job *job = &jobs[0];
    uint64_t next_index = server->applied + 1;
    while (!server->stopping && !server->failed) {
        enum err err = OK;
        if (server_is_crammed(server, SERVER_CRAMMED_BYTES_MAX)) {
            err = io_sleep_ms(io, CRAMMED_RETRY_MS);
        } else if (next_index <= server->committed) {
            job->first_index = next_index;
            err = apply_next(io, server, job, &writer);
            next_index += job->count;
            if (job->seals)
                job = job == &jobs[0] ? &jobs[1] : &jobs[0];
        } else {
            err = signal_wait(io, &server->to_apply, FOREVER_NS);
        }
        if (err != OK) {
            server_fail(server, err, "apply");
            break;
        }
    }
    fiber_group_wait(io, &writer);
    for (unsigned i = 0; i < 2; i++) {
        bytes_deinit(&jobs[i].results);
        meta_log_entries_deinit(&jobs[i].loaded);
    }
    mem_free(jobs);
}
