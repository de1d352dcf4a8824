/* See offline_log.h. Judged by log_scan.c, as at a start; but nothing is deleted or synced. */
#include "offline_log.h"
#include "base/array.h"
#include "base/mem.h"
#include "identity_file.h"
#include "log_files.h"
#include "log_reader.h"
#include "read.h"
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum { SALVAGE_READ_ERRORS_MAX = 64 }; /* each can take a drive seconds */

void offline_log_deinit(struct offline_log *log)
{
    log_state_deinit(&log->state);
    mem_free(log->directory);
    *log = (struct offline_log){0};
}

static void damaged(struct offline_log *log, const char *file, uint64_t offset, const char *reason)
{
    snprintf(log->found.damage_file, sizeof log->found.damage_file, "%s", file);
    log->found.damage_offset = offset;
    log->found.damage_reason = reason;
}

/* --- identity --- */

static enum err load_identity(struct io *io, const char *replica, struct offline_log *log)
{
    AUTO_STRING path = mem_format("%s/identity", replica);
    struct identity_file identity;
    enum err err = identity_file_read(io, replica, &identity);
    if (err == ERR_IO || err == ERR_CORRUPT) {
        damaged(log, path, 0, err == ERR_IO ? "read error" : "replica identity checksum mismatch");
        return OK;
    }
    TRY(err);
    memcpy(log->found.cluster_id, identity.replica.cluster_id, sizeof log->found.cluster_id);
    memcpy(log->log_id, identity.log_id, LOG_ID_BYTES);
    log->found.bad_sector_count = identity.was_damaged;
    log->found.replica_id = identity.replica.replica_id;
    log->found.group_id = identity.replica.group_id;
    return OK;
}

/* --- the judgement --- */

static const char *reason_of(enum err err)
{
    if (err == ERR_CORRUPT)
        return "the segment header is damaged";
    return err == ERR_MISMATCH ? "the segment belongs to another log"
                               : "the segment cannot be read";
}

static enum err scan_segments(struct io *io, struct offline_log *log)
{
    AUTO_VALUE(log_reader) reader = {0};
    struct log_scan scan = {.end = LOG_END_CLEAN};
    enum err err = log_reader_open(io, log->directory, log->log_id, 0, &reader);
    if (err == OK)
        err = log_reader_scan(&reader, &log->state, &scan);
    AUTO_STRING path = log_segment_path(log->directory, scan.segment);
    bool is_damage = err == ERR_CORRUPT || err == ERR_MISMATCH || err == ERR_IO;
    if (is_damage || err == ERR_NOT_FOUND)
        damaged(log, is_damage && scan.segment != 0 ? path : log->directory, 0,
                is_damage ? reason_of(err) : "the log is missing");
    else if (err == OK && scan.end == LOG_END_ROTTEN)
        damaged(log, path, scan.offset, scan.reason);
    log->found.bad_sector_count += scan.bad_block_count;
    log->found.torn = err == OK && scan.end == LOG_END_TORN;
    log_scan_deinit(&scan);
    return is_damage || err == ERR_NOT_FOUND ? OK : err;
}

static struct meta_offline_voters voters_of(const uint64_t *ids, uint32_t count)
{
    static_assert((int)RAFT_VOTERS_MAX <= (int)META_OFFLINE_VOTERS_MAX);
    struct meta_offline_voters voters = {.count = count};
    memcpy(voters.ids, ids, count * sizeof *ids);
    return voters;
}

static void note_last(struct offline_log *log)
{
    const struct log_group *group = log_state_group(&log->state, log->found.group_id);
    if (group == NULL) {
        if (log->found.damage_file[0] == '\0')
            damaged(log, log->directory, 0, "the log has no record of its Raft group");
        return;
    }
    log->found.last_index = group->last_index;
    enum err err = log_group_term(group, group->last_index, &log->found.last_term);
    if (err != OK)
        log->found.last_term = group->compacted_term;
    if (group->membership_count == 0)
        return;
    const struct raft_membership *last =
        &group->memberships[group->membership_count - 1].membership;
    log->found.voters = voters_of(last->voters, last->voter_count);
    log->found.old_voters = voters_of(last->old_voters, last->old_voter_count);
}

static enum err load(struct io *io, const char *replica, struct offline_log *log)
{
    TRY(load_identity(io, replica, log));
    if (log->found.replica_id == 0)
        return OK;
    log->directory = mem_format("%s/log", replica);
    TRY(scan_segments(io, log));
    note_last(log);
    return OK;
}

enum err offline_log_load(struct io *io, const char *replica, struct offline_log *out_log)
{
    *out_log = (struct offline_log){.directory = NULL};
    enum err err = load(io, replica, out_log);
    if (err != OK)
        offline_log_deinit(out_log);
    return err;
}

enum err meta_offline_check(struct io *io, const char *directory, struct meta_offline_log *out_log)
{
    struct offline_log log;
    TRY(offline_log_load(io, directory, &log));
    *out_log = log.found;
    offline_log_deinit(&log);
    return OK;
}

/* --- several replicas --- */

static bool is_intact(const struct meta_offline_log *log)
{
    return log->replica_id != 0 && log->damage_file[0] == '\0';
}

/* True when the voters without an intact log are too few to have committed anything. */
static bool meets_every_majority(const struct meta_offline_log *logs, uint32_t count,
                                 const struct meta_offline_voters *voters)
{
    uint32_t absent = 0;
    for (uint32_t i = 0; i < voters->count; i++) {
        bool found = false;
        for (uint32_t j = 0; j < count; j++)
            found = found || (is_intact(&logs[j]) && logs[j].replica_id == voters->ids[i]);
        absent += !found;
    }
    return absent <= voters->count / 2;
}

bool meta_offline_is_current(const struct meta_offline_log *logs, uint32_t count, uint32_t chosen)
{
    assert(chosen < count);
    const struct meta_offline_log *own = &logs[chosen];
    if (!is_intact(own) || own->voters.count == 0)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        bool ahead = logs[i].last_term != own->last_term ? logs[i].last_term > own->last_term
                                                         : logs[i].last_index > own->last_index;
        if (is_intact(&logs[i]) && ahead)
            return false;
    }
    return meets_every_majority(logs, count, &own->voters) &&
           meets_every_majority(logs, count, &own->old_voters);
}

/* --- entries --- */

void offline_batch_deinit(struct offline_batch *batch)
{
    bytes_deinit(&batch->stream);
    mem_free(batch->records);
}

static enum err take_records(struct offline_batch *batch, uint64_t group, uint64_t first,
                             uint64_t end)
{
    struct slice stream = bytes_slice(&batch->stream);
    batch->count = 0;
    while (stream.bytes > 0) {
        struct log_record record;
        TRY(log_record_decode(&stream, &record, NULL));
        uint64_t next = first + batch->count;
        if (record.group != group)
            continue;
        /* What a new leader replaced within this batch. */
        if (record.type == LOG_RECORD_TRUNCATE && record.index < next)
            batch->count = record.index > first ? record.index - first : 0;
        next = first + batch->count;
        if (record.type != LOG_RECORD_ENTRY || record.index != next || next >= end)
            continue;
        ARRAY_APPEND(batch->records, batch->count, batch->capacity, record);
    }
    if (batch->count == 0)
        return FAIL(ERR_CORRUPT, "missing log entry=%" PRIu64, first);
    return OK;
}

enum err offline_log_read(struct io *io, const struct offline_log *log, uint64_t first,
                          struct offline_batch *batch)
{
    const struct log_group *group = log_state_group(&log->state, log->found.group_id);
    uint64_t end = 0;
    const struct log_span *span = log_group_span(group, first, &end);
    if (span == NULL)
        return FAIL(ERR_CORRUPT, "entry=%" PRIu64 " is neither in the store nor in the log", first);
    batch->stream.max = (size_t)LOG_BATCH_BLOCKS_MAX * LOG_PAYLOAD_BYTES;
    TRY(log_file_read_batch(io, log->directory, log->log_id, span, &batch->stream));
    return take_records(batch, group->id, first, end);
}

/* --- entries behind damage --- */

enum err offline_log_salvage(struct io *io, const char *replica, struct log_location from,
                             log_sighting_fn *visit, void *context)
{
    AUTO_VALUE(offline_log) log = {.directory = mem_format("%s/log", replica)};
    AUTO_VALUE(log_reader) reader = {0};
    TRY(load_identity(io, replica, &log));
    if (log.found.replica_id == 0)
        return FAIL(ERR_CORRUPT, "damaged replica identity directory=%s", replica);
    TRY(log_reader_open(io, log.directory, log.log_id, 0, &reader));
    reader.errors_left = SALVAGE_READ_ERRORS_MAX;
    return log_salvage(&reader.source, log.found.group_id, from, visit, context);
}
