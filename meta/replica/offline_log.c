/* See offline_log.h. Judged by log_scan.c, as at a start; but nothing is deleted or synced. */
#include "offline_log.h"
#include "base/array.h"
#include "base/crc.h"
#include "base/encode.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/text_list.h"
#include "log_files.h"
#include "read.h"
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum {
    CHUNK_BYTES = 1 << 20,
    NAMES_BYTES_MAX = 4 << 20,
    NUMBER_CHARS = 16,
    READ_ERRORS_MAX = 64, /* each can take a drive seconds */
    /* docs/internals/formats/log.md#raft-log: identity */
    IDENTITY_BYTES = 4096,
    IDENTITY_VERSION = 1,
    IDENTITY_VERSION_AT = 8,
    IDENTITY_CLUSTER_AT = 16,
    IDENTITY_LOG_AT = 32,
    IDENTITY_REPLICA_AT = 48,
    IDENTITY_GROUP_AT = 56,
    IDENTITY_CRC_AT = 64,
};
static const char identity_magic[8] = {'S', 'H', 'A', 'L', 'E', 'M', 'T', 'A'};
#define SEGMENT_PREFIX "segment-"

struct reader {
    struct io *io;
    struct log_scan_segment *segments;
    struct file **files;
    uint32_t count;
    struct buf *buf;
    uint32_t error_count;
};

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
    AUTO(file) file = NULL;
    TRY(io_open(io, path, 0, &file));
    AUTO(buf) buf = buf_new(IDENTITY_BYTES);
    size_t bytes = 0;
    memset(buf->data, 0, IDENTITY_BYTES);
    enum err err = io_read(io, file, buf, 0, IDENTITY_BYTES, 0, &bytes);
    if (err == ERR_IO) {
        damaged(log, path, 0, "read error");
        return OK;
    }
    TRY(err);
    const uint8_t *at = buf->data;
    if (memcmp(at, identity_magic, sizeof identity_magic) != 0 ||
        load_u32(at + IDENTITY_CRC_AT) != crc32c_update(0, slice_of(at, IDENTITY_CRC_AT))) {
        damaged(log, path, 0, "replica identity checksum mismatch");
        return OK;
    }
    if (load_u32(at + IDENTITY_VERSION_AT) != IDENTITY_VERSION)
        return FAIL(ERR_UNSUPPORTED, "%s has unsupported version=%" PRIu32, path,
                    load_u32(at + IDENTITY_VERSION_AT));
    memcpy(log->found.cluster_id, at + IDENTITY_CLUSTER_AT, 16);
    memcpy(log->log_id, at + IDENTITY_LOG_AT, LOG_ID_BYTES);
    log->found.replica_id = load_u64(at + IDENTITY_REPLICA_AT);
    log->found.group_id = load_u64(at + IDENTITY_GROUP_AT);
    return OK;
}

/* --- segments --- */

static void reader_deinit(struct reader *reader)
{
    for (uint32_t i = 0; i < reader->count; i++)
        file_close(reader->files[i]);
    mem_free(reader->files);
    mem_free(reader->segments);
    if (reader->buf != NULL)
        buf_unref(reader->buf);
}

/* False for what is no segment: a start clears the one being made away and refuses others. */
static bool parse_name(const char *name, uint64_t *out_number)
{
    uint8_t bytes[NUMBER_CHARS / 2];
    struct slice text = slice_of_text(name);
    if (!slice_starts_with(text, SLICE_LITERAL(SEGMENT_PREFIX)) ||
        text_parse_hex(slice_skip(text, sizeof SEGMENT_PREFIX - 1), bytes, sizeof bytes) != OK)
        return false;
    *out_number = 0;
    for (size_t i = 0; i < sizeof bytes; i++)
        *out_number = *out_number << 8 | bytes[i];
    return *out_number != 0;
}

static char *segment_path(const struct offline_log *log, uint64_t number)
{
    return mem_format("%s/" SEGMENT_PREFIX "%016" PRIx64, log->directory, number);
}

static enum err open_segment(struct reader *reader, const struct offline_log *log, uint64_t number)
{
    AUTO_STRING path = segment_path(log, number);
    AUTO(file) file = NULL;
    struct file_info info;
    TRY(io_open(reader->io, path, FILE_DIRECT, &file));
    TRY(io_file_info(reader->io, file, &info));
    if (info.bytes > UINT32_MAX)
        return FAIL(ERR_CORRUPT, "%s is too large bytes=%" PRIu64, path, info.bytes);
    size_t count = reader->count + (size_t)1;
    ARRAY_RESIZE(reader->segments, count);
    ARRAY_RESIZE(reader->files, count);
    reader->segments[reader->count] =
        (struct log_scan_segment){.number = number, .bytes = info.bytes};
    reader->files[reader->count++] = TAKE(file);
    return OK;
}

static enum err open_segments(struct reader *reader, const struct offline_log *log)
{
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    TRY(io_list_directory(reader->io, log->directory, &names));
    TEXT_LIST_EACH (name, &names) {
        uint64_t number = 0;
        if (parse_name(name, &number))
            TRY(open_segment(reader, log, number));
    }
    return OK;
}

static enum err read_segment(void *context, uint32_t index, uint64_t offset, size_t bytes,
                             uint8_t *out)
{
    struct reader *reader = context;
    while (bytes > 0) {
        size_t count = bytes < CHUNK_BYTES ? bytes : CHUNK_BYTES;
        size_t got = 0;
        TRY(io_read(reader->io, reader->files[index], reader->buf, 0, count, offset, &got));
        if (got < count)
            return FAIL(ERR_IO, "%s was truncated", file_path(reader->files[index]));
        memcpy(out, reader->buf->data, count);
        out += count;
        offset += count;
        bytes -= count;
    }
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
    struct reader reader = {.io = io, .buf = buf_new(CHUNK_BYTES)};
    struct log_scan scan = {.end = LOG_END_CLEAN};
    enum err err = open_segments(&reader, log);
    if (err == OK) {
        struct log_source source = {.segments = reader.segments,
                                    .segment_count = reader.count,
                                    .read = read_segment,
                                    .context = &reader};
        memcpy(source.log_id, log->log_id, LOG_ID_BYTES);
        err = log_scan(&source, &log->state, &scan);
    }
    reader_deinit(&reader);
    AUTO_STRING path = segment_path(log, scan.segment);
    bool is_damage = err == ERR_CORRUPT || err == ERR_MISMATCH || err == ERR_IO;
    if (is_damage || err == ERR_NOT_FOUND)
        damaged(log, is_damage && scan.segment != 0 ? path : log->directory, 0,
                is_damage ? reason_of(err) : "the log is missing");
    else if (err == OK && scan.end == LOG_END_ROTTEN)
        damaged(log, path, scan.offset, scan.reason);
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

static enum err read_around_errors(void *context, uint32_t index, uint64_t offset, size_t bytes,
                                   uint8_t *out)
{
    struct reader *reader = context;
    enum err err = read_segment(reader, index, offset, bytes, out);
    if (err != ERR_IO)
        return err;
    for (size_t at = 0; at < bytes; at += LOG_BLOCK_BYTES) {
        err = read_segment(reader, index, offset + at, LOG_BLOCK_BYTES, out + at);
        if (err != ERR_IO || ++reader->error_count > READ_ERRORS_MAX)
            TRY(err);
        else
            memset(out + at, 0, LOG_BLOCK_BYTES);
    }
    return OK;
}

enum err offline_log_salvage(struct io *io, const char *replica, struct log_location from,
                             log_sighting_fn *visit, void *context)
{
    AUTO_VALUE(offline_log) log = {.directory = mem_format("%s/log", replica)};
    AUTO_VALUE(reader) reader = {.io = io, .buf = buf_new(CHUNK_BYTES)};
    TRY(load_identity(io, replica, &log));
    if (log.found.replica_id == 0)
        return FAIL(ERR_CORRUPT, "damaged replica identity directory=%s", replica);
    TRY(open_segments(&reader, &log));
    struct log_source source = {.segments = reader.segments,
                                .segment_count = reader.count,
                                .read = read_around_errors,
                                .context = &reader};
    memcpy(source.log_id, log.log_id, LOG_ID_BYTES);
    return log_salvage(&source, log.found.group_id, from, visit, context);
}
