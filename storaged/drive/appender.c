/* Open segments of one reactor, blocks allocated ahead, and the queue of writes. */
#include "appender.h"

#include "base/log.h"
#include "base/mem.h"
#include "drive_invariants.h"
#include "runtime/writeback.h"
#include "shard.h"
#include <assert.h>

enum {
    DRAIN_DELAY_MS = 5,
    /* Bounds the dirty pages, and so the time of one sync, which must not look like a hang. */
    UNSYNCED_BYTES_MAX = 20 << 20,
};

void appender_init(struct appender *appender, struct drive *drive, struct fiber_group *group,
                   bool is_clustered)
{
    *appender = (struct appender){.drive = drive, .group = group, .is_clustered = is_clustered};
    fiber_mutex_init(&appender->rotate);
    list_init(&appender->queue);
    list_init(&appender->written);
}

void appender_deinit(struct appender *appender)
{
    assert(appender->writes_in_flight == 0);
    assert(list_empty(&appender->queue));
    assert(list_empty(&appender->written));
    assert(!appender->draining);
    for (unsigned mode = 0; mode < APPEND_MODE_COUNT; mode++)
        drive_segment_release(appender->drive, TAKE(appender->open[mode].segment));
}

/* Every reactor has its own open segments, so many reactors share the allowance of two. A segment
 * that keeps filling still reaches the usual step, which keeps its extents long. */
static uint64_t bytes_ahead(struct io *io, const struct appender *appender, enum append_mode mode)
{
    uint64_t usual = mode == APPEND_SHORT ? 16 << 20 : 64 << 20;
    unsigned pairs = (io_reactor_count(io) + 1) / 2;
    uint64_t allocated = appender->open[mode].allocated_end;
    uint64_t step = allocated > usual           ? usual
                    : allocated > usual / pairs ? allocated
                                                : usual / pairs;
    uint64_t share = atomic_load(&appender->drive->health.space->free_bytes) / 100 / pairs;
    return (step < share ? step : share) / RECORD_ALIGN_BYTES * RECORD_ALIGN_BYTES;
}

enum err appender_allocate(struct io *io, struct appender *appender, struct file *file,
                           uint64_t offset, uint64_t bytes)
{
    drive_write_begin(io, appender->drive);
    enum err err = io_allocate(io, file, offset, bytes);
    drive_write_end(io, appender->drive);
    if (err == ERR_IO)
        drive_fence(appender->drive, "allocation", err);
    if (err == ERR_NO_SPACE)
        budget_note_denied(io, appender->drive->health.space);
    return err == ERR_UNSUPPORTED ? OK : err;
}

/* Blocks for this append and some more. The file has its length then, so writes to it go on beside
 * each other.
 *
 * btrfs makes one extent of each allocation and frees it only as a whole, so there records must not
 * share one: a long record gets its own, which also keeps writeback from merging it with its
 * neighbours, and a short one gets its extent from its direct write. */
static enum err allocate_ahead(struct io *io, struct appender *appender, enum append_mode mode,
                               uint64_t offset, uint64_t end)
{
    const struct drive *drive = appender->drive;
    uint64_t from = appender->open[mode].allocated_end;
    from = from > offset ? from : offset; /* a sparse extent lies between them */
    bool exact = atomic_load(&drive->health.space->frees_whole_extents);
    if (end <= from || (exact && mode == APPEND_SHORT))
        return OK;
    uint64_t to = from + bytes_ahead(io, appender, mode);
    to = to < drive->segment_bytes ? to : drive->segment_bytes;
    to = to > end && !exact ? to : end;
    TRY(appender_allocate(io, appender, appender->open[mode].file, from, to - from));
    appender->open[mode].allocated_end = to;
    return OK;
}

/* --- open segments --- */

static enum err rotate(struct io *io, struct appender *appender, enum append_mode mode)
{
    struct drive *drive = appender->drive;
    struct segment_file *segment = NULL;
    drive_write_begin(io, drive);
    enum err err = drive_segment_create(
        io, drive, mode == APPEND_SHORT ? SEGMENT_ONE_SHOT : SEGMENT_STREAMED, &segment);
    drive_write_end(io, drive);
    TRY(err);
    struct file *file = NULL;
    err = drive_segment_file(io, drive, segment, mode != APPEND_CACHED, &file);
    /* Others sync the file that is meant for direct writes. */
    if (err == OK && !file_is_direct(file))
        err = drive_segment_file(io, drive, segment, false, &file);
    if (err != OK) {
        drive_segment_close(drive, segment);
        drive_segment_release(drive, segment);
        return err;
    }
    struct segment_file *old = appender->open[mode].segment;
    if (old != NULL) {
        drive_segment_close(drive, old);
        drive_segment_release(drive, old);
    }
    appender->open[mode] = (struct open_segment){segment, file, segment->end};
    return OK;
}

/* With the rotate mutex held. */
static enum err reserve_slowly(struct io *io, struct appender *appender, enum append_mode mode,
                               uint64_t bytes, bool is_sparse, struct reservation *out)
{
    for (;;) {
        struct segment_file *segment = appender->open[mode].segment;
        if (segment != NULL && drive_segment_reserve(appender->drive, segment, bytes, &out->offset,
                                                     &out->durable_offset)) {
            out->segment = segment;
            out->file = appender->open[mode].file;
            break;
        }
        TRY(rotate(io, appender, mode));
    }
    drive_segment_use(appender->drive, out->segment);
    enum err err =
        is_sparse ? OK : allocate_ahead(io, appender, mode, out->offset, out->offset + bytes);
    if (err != OK) {
        drive_extent_abandon(appender->drive, out->segment, out->offset, false);
        drive_segment_release(appender->drive, out->segment);
    }
    return err;
}

enum err appender_reserve(struct io *io, struct appender *appender, enum append_mode mode,
                          uint64_t bytes, bool is_sparse, struct reservation *out)
{
    if (bytes > appender->drive->segment_bytes - SEGMENT_HEADER_BYTES)
        return FAIL(ERR_LIMIT, "record larger than a segment");
    TRY(fiber_mutex_lock(io, &appender->rotate));
    enum err err = reserve_slowly(io, appender, mode, bytes, is_sparse, out);
    fiber_mutex_unlock(io, &appender->rotate);
    drive_assert_valid(appender->drive);
    if (err == ERR_NO_SPACE)
        budget_note_denied(io, appender->drive->health.space);
    return err;
}

/* --- writes --- */

static bool flushes_itself(const struct write_op *op)
{
    return op->must_be_durable && op->bytes > 0 && file_is_direct(op->file);
}

/* Take the first op of the queue and those right behind it in the same file. */
static unsigned take_group(struct appender *appender, struct write_op **group, unsigned max)
{
    unsigned count = 0;
    unsigned part_count = 0;
    uint64_t bytes = 0;
    while (!list_empty(&appender->queue) && count < max) {
        struct write_op *op = CONTAINER_OF(list_first(&appender->queue), struct write_op, node);
        struct write_op *last = count > 0 ? group[count - 1] : NULL;
        if (last != NULL && (op->file != last->file || op->offset != last->offset + last->bytes ||
                             part_count + op->part_count > IO_PARTS_MAX ||
                             bytes + op->bytes > APPENDER_GROUP_BYTES_MAX))
            break;
        list_remove(&appender->queue, &op->node);
        group[count++] = op;
        part_count += op->part_count;
        bytes += op->bytes;
    }
    return count;
}

static enum err write_group(struct io *io, struct appender *appender, struct write_op **group,
                            unsigned count)
{
    struct io_part parts[IO_PARTS_MAX];
    unsigned part_count = 0;
    uint64_t bytes = 0;
    for (unsigned i = 0; i < count; i++) {
        assert(flushes_itself(group[i]) == flushes_itself(group[0]));
        assert(part_count + group[i]->part_count <= IO_PARTS_MAX);
        bytes += group[i]->bytes;
        memcpy(parts + part_count, group[i]->parts, group[i]->part_count * sizeof parts[0]);
        part_count += group[i]->part_count;
    }
    if (bytes == 0)
        return OK;
    TRY(drive_check(appender->drive));
    unsigned flags = flushes_itself(group[0]) ? WRITE_DURABLE : 0;
    if (!file_is_direct(group[0]->file) && !group[0]->must_be_durable &&
        !group[0]->defers_writeback)
        flags |= WRITE_STARTS_WRITEBACK;
    drive_write_begin(io, appender->drive);
    (void)io_set_deadline(io, io_now_ns(io) + IO_PATIENCE_NS);
    enum err err = io_write(io, group[0]->file, parts, part_count, group[0]->offset, flags);
    drive_write_end(io, appender->drive);
    if (flushes_itself(group[0]))
        drive_count_flush(io, appender->drive, bytes);
    if (write_is_undefined(err))
        drive_fence(appender->drive, "write", err);
    if (err == ERR_NO_SPACE)
        budget_note_denied(io, appender->drive->health.space);
    return err;
}

/* One sync makes durable all that was written to the file until now. */
static void sync_written(struct io *io, struct appender *appender)
{
    assert(appender->syncing); /* I346: see settle_group */
    struct list synced;
    list_init(&synced);
    struct file *file = CONTAINER_OF(list_first(&appender->written), struct write_op, node)->file;
    LIST_EACH(struct write_op, op, &appender->written, node)
    {
        if (op->file != file)
            continue; /* of the next segment: with the next sync */
        list_remove(&appender->written, &op->node);
        list_push_back(&synced, &op->node);
    }
    uint64_t bytes = appender->unsynced_bytes;
    appender->unsynced_bytes = 0;
    /* Also on a drive that seems to hang: a long sync looks like that. */
    enum err err = atomic_load(&appender->drive->health.fenced) ? ERR_FENCED : OK;
    if (err == OK) {
        drive_write_begin(io, appender->drive);
        (void)io_set_deadline(io, io_now_ns(io) + IO_PATIENCE_NS);
        err = io_sync(io, file);
        drive_write_end(io, appender->drive);
        drive_count_flush(io, appender->drive, bytes);
        if (write_is_undefined(err))
            drive_fence(appender->drive, "sync", err);
        appender->failed_syncs += err == ERR_NO_SPACE;
    }
    while (!list_empty(&synced))
        shard_written(io, CONTAINER_OF(list_pop_front(&synced), struct write_op, node), err);
}

/* The first fiber that has written something syncs for all until nothing is left. Never two at a
 * time: the kernel tells an error of writeback to one sync of an open file (errseq_t), and the
 * other would take lost bytes for durable. */
static void settle_group(struct io *io, struct appender *appender, struct write_op **group,
                         unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        appender->unsynced_bytes += group[i]->bytes;
        if (!group[i]->must_be_durable && appender->unsynced_bytes <= UNSYNCED_BYTES_MAX) {
            shard_written(io, group[i], OK);
            continue;
        }
        list_push_back(&appender->written, &group[i]->node);
        shard_buffered(io, group[i]);
    }
    if (appender->syncing)
        return;
    appender->syncing = true;
    while (!list_empty(&appender->written))
        sync_written(io, appender);
    appender->syncing = false;
}

static void write_fiber(struct io *io, void *argument)
{
    struct appender *appender = argument;
    struct write_op *group[IO_PARTS_MAX];
    while (!list_empty(&appender->queue)) {
        unsigned count = take_group(appender, group, IO_PARTS_MAX);
        enum err err = write_group(io, appender, group, count);
        if (err == OK && !flushes_itself(group[0])) {
            settle_group(io, appender, group, count);
            continue;
        }
        for (unsigned i = 0; i < count; i++)
            shard_written(io, group[i], err);
    }
    appender->writes_in_flight--;
}

enum err appender_write(struct io *io, struct appender *appender, struct write_op *op)
{
    list_push_back(&appender->queue, &op->node);
    if (appender->writes_in_flight == APPENDER_WRITES_MAX)
        return OK;
    appender->writes_in_flight++;
    enum err err = fiber_group_spawn(io, appender->group, write_fiber, appender);
    if (err == OK)
        return OK;
    appender->writes_in_flight--;
    /* A fiber that runs takes it along; without one it would wait for ever. */
    if (appender->writes_in_flight > 0 || !list_linked(&op->node))
        return OK;
    list_remove(&appender->queue, &op->node);
    return err;
}

/* --- rows on their way to the index --- */

static void drain_fiber(struct io *io, void *argument)
{
    struct appender *appender = argument;
    drive_index_drain_all(io, appender->drive, DRAIN_DELAY_MS);
    appender->draining = false;
}

void appender_drain(struct io *io, struct appender *appender)
{
    if (appender->draining)
        return;
    appender->draining = true;
    if (fiber_group_spawn(io, appender->group, drain_fiber, appender) != OK)
        appender->draining = false; /* the drive's tick drains too */
}
