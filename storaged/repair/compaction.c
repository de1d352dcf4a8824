/* See compaction.h. */
#include "compaction.h"

#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "collector.h"
#include "runtime/task.h"
#include <assert.h>
#include <inttypes.h>

enum {
    LOOK_MS = 1000,
    BATCH_RECORDS = 16,       /* written side by side */
    BATCH_BYTES = 16 << 20,   /* a batch ends with the record that reaches this */
    DEAD_BYTES_MIN = 1 << 20, /* of a segment that is worth compacting on a tight drive */
    PAUSE_S_MIN = 10,
    PAUSE_S_MAX = 24 * 3600,
};
#define REVISIT_NS (600 * IO_NS_PER_S) /* of a segment that could not be emptied */

struct compaction {
    struct storage *storage;
    struct drive *drive;
    struct target *target;
    struct counter *copied_bytes;
    struct pace pace;
    uint64_t moved_bytes; /* since the gain was last judged */
    uint64_t unexplained; /* unexplained_bytes before those were moved */
    uint64_t kept_bytes;  /* that stay free while the current segment is copied */
    bool probed;          /* whether the file system can punch */
    uint64_t pause_s;     /* after the last compaction that freed nothing; 0: it did */
};

/* --- space --- */

/* Free bytes that copies may take now. */
static uint64_t working_bytes(const struct compaction *compaction)
{
    uint64_t bytes = budget_available_bytes(compaction->drive->health.space, BUDGET_RECLAMATION);
    return bytes > compaction->kept_bytes ? bytes - compaction->kept_bytes : 0;
}

/* Used bytes of the file system that are not live records: an upper bound of what can be gained. */
static uint64_t unexplained_bytes(struct drive *drive)
{
    uint64_t total = atomic_load(&drive->health.space->total_bytes);
    uint64_t known =
        atomic_load(&drive->health.space->free_bytes) + drive_contents_of(drive).live_bytes;
    return total > known ? total - known : 0;
}

/* btrfs reports freed space only after its next commit, which is up to 30 s away. */
static enum err refresh_space(struct io *io, struct drive *drive)
{
    if (atomic_load(&drive->health.space->frees_whole_extents))
        TRY(io_settle_space(io, drive->directory));
    return budget_poll(io, drive->health.space);
}

/* --- choosing a segment --- */

static bool is_needed(const struct drive *drive)
{
    return drive->punch_refused || atomic_load(&drive->health.space->frees_whole_extents);
}

struct sparse {
    uint64_t segment; /* 0: none */
    uint64_t live_bytes, dead_bytes;
};

/* The drive's mutex is held. */
static struct sparse measure(const struct segment_file *segment)
{
    uint64_t live = segment->live_bytes;
    uint64_t indexed = segment->watermark - SEGMENT_HEADER_BYTES;
    return (struct sparse){segment->identity.segment, live, indexed > live ? indexed - live : 0};
}

static double dead_share(struct sparse sparse)
{
    uint64_t bytes = sparse.live_bytes + sparse.dead_bytes;
    return bytes == 0 ? 0 : (double)sparse.dead_bytes / (double)bytes;
}

/* The sparsest segment that is worth its copy. A tight drive copies up to seven bytes to free one.
 * Any other copies up to two, and only if a tenth of the file system might be gained. Open
 * segments that qualify are closed, or copies would be appended to them and copied again. */
static struct sparse choose(struct io *io, struct drive *drive)
{
    struct sparse best = {.segment = 0};
    bool tight = budget_is_tight(drive->health.space);
    if (!tight && unexplained_bytes(drive) < atomic_load(&drive->health.space->total_bytes) / 10)
        return best;
    double share_min = tight ? 1.0 / 8 : 1.0 / 3;
    uint64_t dead_min = tight ? DEAD_BYTES_MIN : drive->segment_bytes / 4;
    uint64_t now_ns = io_now_ns(io);
    pthread_mutex_lock(&drive->mutex);
    for (uint32_t i = 0; i < drive->segment_count; i++) {
        struct segment_file *segment = drive->segments[i];
        struct sparse sparse = measure(segment);
        bool goes_anyway = segment->live_count == 0 && segment->state != SEGMENT_OPEN;
        if (goes_anyway || now_ns < segment->compact_after_ns || sparse.dead_bytes < dead_min ||
            dead_share(sparse) < share_min)
            continue;
        if (segment->state == SEGMENT_OPEN && is_needed(drive))
            segment->state = SEGMENT_CLOSING;
        if (dead_share(sparse) > dead_share(best))
            best = sparse;
    }
    pthread_mutex_unlock(&drive->mutex);
    return best;
}

/* --- copying records --- */

static enum err copy_payload(struct io *io, struct compaction *compaction,
                             const struct shard_wanted *wanted, uint32_t payload_bytes,
                             const struct hash128 *expected, struct shard *shard)
{
    AUTO(hasher) hasher = hasher_new();
    for (uint32_t at = 0; at < payload_bytes; at += SHARD_CHUNK_BYTES) {
        uint32_t rest = payload_bytes - at;
        uint32_t bytes = rest < SHARD_CHUNK_BYTES ? rest : SHARD_CHUNK_BYTES;
        struct shard_piece piece;
        TRY(target_read(io, compaction->target, wanted, at, bytes, compaction->storage->pool, NULL,
                        &piece));
        AUTO(buf) buf = piece.buf;
        hasher_update(hasher, buf_slice(buf, piece.at, bytes));
        TRY(shard_append(io, shard, buf, piece.at, bytes));
    }
    struct hash128 hash = hasher_value(hasher);
    if (!hash128_equal(&hash, expected))
        return FAIL(ERR_CORRUPT, "cannot copy a record: payload hash mismatch");
    return shard_finish(io, shard, wanted->block_bytes);
}

/* On OK the last write of the copy is under way. */
static enum err start_copy(struct io *io, struct compaction *compaction,
                           const struct shard_key *key, const struct place *place,
                           struct shard **out_shard)
{
    struct storage *storage = compaction->storage;
    struct shard_wanted wanted = {.key = *key,
                                  .epoch_min = place->epoch,
                                  .block_bytes = place->block_bytes,
                                  .unit_bytes = place->unit_bytes,
                                  .data_shards = place->data_shards,
                                  .parity_shards = place->parity_shards};
    struct shard_origin origin;
    TRY(target_identify(io, compaction->target, &wanted, &origin));
    struct shard_options options = {
        .key = *key,
        .epoch = place->epoch,
        .geometry = {place->data_shards, place->parity_shards, place->unit_bytes},
        .hint = &origin.hint,
        .payload_bytes_expected = place->payload_bytes,
        .payload_bytes_max = place->payload_bytes,
        .pool = storage->pool,
        .replaces = true,
        .uses_reserve = true,
    };
    struct shard *shard = NULL;
    enum err err =
        shard_open(io, storage_appender(io, storage, compaction->drive), &options, &shard);
    mem_free(origin.memory);
    TRY(err);
    err = copy_payload(io, compaction, &wanted, place->payload_bytes, &origin.payload_hash, shard);
    if (err == OK)
        *out_shard = shard;
    else
        shard_free(shard);
    return err;
}

/* *out_shard stays NULL for a record that was deleted or superseded, or is damaged. A damaged one
 * is left to the scrub. */
static enum err copy_if_live(struct io *io, struct compaction *compaction,
                             const struct index_record *record, struct shard **out_shard)
{
    struct drive *drive = compaction->drive;
    struct place place;
    enum err err = drive_index_find(io, drive, &record->key, &place);
    if (err == OK && place_is_at(&place, record))
        err = record->bytes <= working_bytes(compaction)
                  ? start_copy(io, compaction, &record->key, &place, out_shard)
                  : FAIL(ERR_NO_SPACE, "cannot copy a record: the reserve is exhausted");
    bool unreadable = err == ERR_CORRUPT || (err == ERR_IO && drive_check(drive) == OK);
    return err == ERR_NOT_FOUND || unreadable ? OK : err;
}

/* The index is asked again, so only a record that another durable one supersedes is punched. */
static enum err punch_superseded(struct io *io, struct compaction *compaction,
                                 const struct index_record *records, uint32_t count)
{
    struct index_record superseded[BATCH_RECORDS];
    uint32_t found = 0;
    TRY(drive_index_drain(io, compaction->drive));
    for (uint32_t i = 0; i < count; i++) {
        struct place place;
        enum err err = drive_index_find(io, compaction->drive, &records[i].key, &place);
        if (err != OK && err != ERR_NOT_FOUND)
            return err;
        if (err == OK && !place_is_at(&place, &records[i]))
            superseded[found++] = records[i];
    }
    return collector_punch(io, compaction->storage, compaction->drive, superseded, found);
}

/* What was copied before an error is still punched. */
static enum err move_batch(struct io *io, struct compaction *compaction,
                           const struct index_record *records, uint32_t count)
{
    struct shard *shards[BATCH_RECORDS] = {NULL};
    enum err err = OK;
    assert(count <= BATCH_RECORDS);
    for (uint32_t i = 0; err == OK && i < count; i++)
        err = copy_if_live(io, compaction, &records[i], &shards[i]);
    for (uint32_t i = 0; i < count; i++) {
        if (shards[i] == NULL)
            continue;
        enum err written = shard_wait(io, shards[i]);
        shard_free(shards[i]);
        if (written != OK) {
            err = written;
            continue;
        }
        compaction->moved_bytes += records[i].bytes;
        counter_add(compaction->copied_bytes, records[i].bytes);
    }
    TRY(punch_superseded(io, compaction, records, count));
    return err;
}

/* --- one segment --- */

static uint32_t batch_count(const struct index_record *records, uint32_t count, uint64_t segment)
{
    uint32_t taken = 0;
    for (uint64_t bytes = 0;
         taken < count && records[taken].segment == segment && bytes < BATCH_BYTES; taken++)
        bytes += records[taken].bytes;
    return taken;
}

/* Clients come first, unless they are about to be refused for lack of space. */
static enum err after_batch(struct io *io, struct compaction *compaction, uint64_t begun_ns)
{
    struct storage *storage = compaction->storage;
    if (budget_is_tight(compaction->drive->health.space)) {
        storage_expect_more(io, storage);
        return refresh_space(io, compaction->drive);
    }
    uint64_t now_ns = io_now_ns(io);
    pace_look(&compaction->pace, &storage->clients, now_ns);
    uint64_t until_ns = pace_rest_until(&compaction->pace, now_ns, now_ns - begun_ns, 1);
    return until_ns <= now_ns || storage_sleep_until(io, storage, until_ns) ? OK : ERR_CANCELED;
}

/* In order of offset, so that btrfs frees one extent after the other. */
static enum err move_records(struct io *io, struct compaction *compaction, uint64_t segment)
{
    struct index_record records[BATCH_RECORDS];
    for (uint64_t offset = 0; !atomic_load(&compaction->storage->stopping);) {
        uint64_t begun_ns = io_now_ns(io);
        uint32_t count = 0;
        TRY(drive_index_records(io, compaction->drive, segment, offset, records, BATCH_RECORDS,
                                &count));
        count = batch_count(records, count, segment);
        if (count == 0)
            return OK;
        TRY(move_batch(io, compaction, records, count));
        offset = records[count - 1].offset;
        TRY(after_batch(io, compaction, begun_ns));
    }
    return ERR_CANCELED;
}

/* The drive's tick seals and deletes the segment once it is empty. */
static enum err empty_segment(struct io *io, struct compaction *compaction, uint64_t id)
{
    struct drive *drive = compaction->drive;
    struct segment_file *segment = drive_segment_acquire(drive, id);
    if (segment == NULL)
        return OK;
    enum err err = move_records(io, compaction, id);
    if (err == OK)
        segment->compact_after_ns = io_now_ns(io) + REVISIT_NS;
    drive_segment_release(drive, segment);
    return err;
}

/* Where a snapshot holds the old extents, compaction would fill the drive instead of freeing it.
 * The last extent of a segment is freed only with its file, so small segments are judged together
 * with those that follow. */
static void judge_gain(struct compaction *compaction, bool is_out_of_space)
{
    struct drive *drive = compaction->drive;
    uint64_t moved_bytes = compaction->moved_bytes;
    if (moved_bytes < drive->segment_bytes / 4 && compaction->pause_s == 0 && !is_out_of_space)
        return;
    compaction->moved_bytes = 0;
    if (unexplained_bytes(drive) <= compaction->unexplained + moved_bytes / 2 + DEAD_BYTES_MIN) {
        compaction->pause_s = 0;
        return;
    }
    uint64_t pause_s = compaction->pause_s == 0 ? PAUSE_S_MIN : 4 * compaction->pause_s;
    compaction->pause_s = pause_s < PAUSE_S_MAX ? pause_s : PAUSE_S_MAX;
    log_warn("compaction: no space was freed, pausing; delete any file system snapshots "
             "directory=%s pause_s=%" PRIu64,
             drive->directory, compaction->pause_s);
}

/* --- the fiber --- */

/* A punch beyond the end of a file changes nothing, and tells whether punching is supported. */
static enum err probe(struct io *io, struct compaction *compaction, uint64_t id)
{
    struct drive *drive = compaction->drive;
    struct segment_file *segment = drive_segment_acquire(drive, id);
    if (segment == NULL)
        return OK;
    enum err err = drive_punch(io, drive, segment, 2 * drive->segment_bytes, RECORD_ALIGN_BYTES);
    drive_segment_release(drive, segment);
    compaction->probed = err == OK;
    return err;
}

/* Compact one segment, if any is worth it. */
static enum err step(struct io *io, struct task *task)
{
    struct compaction *compaction = task->state;
    struct drive *drive = compaction->drive;
    task->subject = drive->directory;
    task->is_done = atomic_load(&drive->health.fenced);
    if (drive_check(drive) != OK || (compaction->probed && !is_needed(drive)))
        return task_idle(task);
    struct sparse sparse = choose(io, drive);
    if (sparse.segment == 0) {
        compaction->moved_bytes = 0; /* clients change the figures before the next segment */
        return OK;
    }
    if (!is_needed(drive))
        return probe(io, compaction, sparse.segment);
    TRY(refresh_space(io, drive));
    sparse = choose(io, drive); /* the punches may have been enough after all */
    compaction->kept_bytes = budget_copy_margin_bytes(drive->health.space);
    /* Without punching nothing comes back before the whole segment is copied. */
    if (sparse.segment == 0 ||
        (drive->punch_refused && sparse.live_bytes > working_bytes(compaction)))
        return OK;
    if (compaction->moved_bytes == 0)
        compaction->unexplained = unexplained_bytes(drive);
    enum err err = empty_segment(io, compaction, sparse.segment);
    if (err != OK && err != ERR_NO_SPACE)
        return err;
    if (err == OK)
        log_info("compaction: segment compacted directory=%s segment=%" PRIu64
                 " live_bytes=%" PRIu64 " dead_bytes=%" PRIu64,
                 drive->directory, sparse.segment, sparse.live_bytes, sparse.dead_bytes);
    if (!drive->punch_refused) {
        TRY(refresh_space(io, drive));
        judge_gain(compaction, err == ERR_NO_SPACE);
    }
    task->pause_ms = 1 + compaction->pause_s * 1000;
    return compaction->pause_s > 0 ? OK : err;
}

static const struct task_type COMPACTION_TASK =
    TASK("compaction", step, LOOK_MS, .delay_ms = LOOK_MS, .retry_ms = PAUSE_S_MIN * 1000,
         .completes_step = true);

enum err compaction_start(struct io *io, struct storage *storage, struct drive *drive)
{
    struct compaction *compaction = mem_new(struct compaction);
    *compaction = (struct compaction){
        .storage = storage,
        .drive = drive,
        .target = targets_find(storage, &drive->superblock->drive),
        .copied_bytes =
            metrics_counter(storage->metrics, "shale_storage_compacted_bytes_total", NULL,
                            "Bytes of live records copied out of sparse segments."),
    };
    return task_start(io, &COMPACTION_TASK, storage, compaction);
}
