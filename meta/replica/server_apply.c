/* Committed entries into the state store. */
#include "base/log.h"
#include "base/mem.h"
#include "server_core.h"
#include "server_split.h"
#include "state_split.h"
#include <assert.h>
#include <inttypes.h>

enum {
    ENTRY_LOG_BYTES = LOG_RECORD_HEADER_BYTES, /* charged for each entry on top of its payload */
    CRAMMED_RETRY_MS = 100,
};
#define FOREVER_NS UINT64_MAX

/* --- one job of the apply lane --- */

struct apply_job {
    struct state *state;
    uint64_t first_index;
    uint32_t count;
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
    job->position = state_position(job->state);
}

/* Entries to apply next: from raft's memory, where they stay until applied, or else from the
 * log into `loaded`. */
static enum err collect(struct io *io, struct meta_server *server, struct apply_job *job,
                        struct meta_log_entries *loaded)
{
    size_t bytes = 0, bytes_max = server_apply_bytes_max(server);
    job->first_index = server->applied + 1;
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

/* --- the apply fiber --- */

/* The first entry of the job is a Split (I94). */
static enum err apply_split_entry(struct io *io, struct meta_server *server, struct apply_job *job)
{
    TRY(server_split_prepare(io, server, job->child, &job->entries[0].entry));
    job->count = 1;
    TRY(lane_run(io, server->apply_lane, apply_on_lane, job));
    return job->err;
}

static enum err apply_next(struct io *io, struct meta_server *server, struct apply_job *job,
                           struct meta_log_entries *loaded)
{
    job->state = server->state;
    job->err = OK;
    job->hash_index = job->child = 0;
    bytes_clear(&job->results);
    TRY(collect(io, server, job, loaded));
    TRY(lane_run(io, server->apply_lane, apply_on_lane, job));
    TRY(job->err);
    bool splits = job->count == 0;
    if (splits)
        TRY(apply_split_entry(io, server, job));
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
    server->has_pending_child |= splits;
    TRY(server_split_hand_over(io, server));
    return server_throttle_apply(io, server);
}

void server_apply_fiber(struct io *io, void *argument)
{
    struct meta_server *server = argument;
    struct apply_job *job = mem_new(struct apply_job);
    struct meta_log_entries loaded = {0};
    job->results.max = (size_t)SERVER_APPLY_ENTRIES_MAX * RESULT_BYTES_MAX;
    while (!server->stopping && !server->failed) {
        enum err err = OK;
        if (server_is_crammed(server, SERVER_CRAMMED_BYTES_MAX))
            err = io_sleep_ms(io, CRAMMED_RETRY_MS);
        else if (server->applied < server->committed)
            err = apply_next(io, server, job, &loaded);
        else
            err = signal_wait(io, &server->to_apply, FOREVER_NS);
        if (err != OK) {
            server_fail(server, err, "apply");
            break;
        }
    }
    bytes_deinit(&job->results);
    meta_log_entries_deinit(&loaded);
    mem_free(job);
}
