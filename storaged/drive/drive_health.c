/* Whether a drive serves: fencing, and the detection of a drive that hangs. */
#include "drive.h"

#include "base/log.h"
#include "runtime/spin_up.h"
#include <assert.h>

#define HANGS_NS (10 * IO_NS_PER_S) /* without an answer to any write */
enum { TEST_BLOCK_BYTES = 4096 };

enum err drive_check_device(const struct drive *drive)
{
    return atomic_load(&drive->health.fenced) || atomic_load(&drive->health.hangs) ? ERR_FENCED
                                                                                   : OK;
}

enum err drive_check(const struct drive *drive)
{
    return atomic_load(&drive->health.is_indexing) ? ERR_FENCED : drive_check_device(drive);
}

enum err drive_enter(struct drive *drive)
{
    /* In this order: either drive_release sees the user, or the user sees the fence. */
    atomic_fetch_add(&drive->users, 1);
    if (!atomic_load(&drive->health.fenced))
        return OK;
    drive_leave(drive);
    return ERR_FENCED;
}

void drive_leave(struct drive *drive)
{
    uint32_t former = atomic_fetch_sub(&drive->users, 1);
    assert(former > 0);
}

bool drive_seems_asleep(const struct drive *drive, uint64_t at_ns)
{
    return drive->may_sleep && at_ns >= atomic_load(&drive->flushed_ns) + SPIN_DOWN_NS_MIN;
}

void drive_write_begin(struct io *io, struct drive *drive)
{
    /* In this order, so that the judge never sees a write and the silence before it. */
    if (atomic_load(&drive->writes_out) == 0)
        atomic_store(&drive->heard_ns, io_now_ns(io));
    atomic_fetch_add(&drive->writes_out, 1);
}

void drive_write_end(struct io *io, struct drive *drive)
{
    uint64_t now_ns = io_now_ns(io);
    uint64_t since_ns = atomic_exchange(&drive->heard_ns, now_ns);
    if (!drive_seems_asleep(drive, since_ns)) /* a spin-up does not make it a slow drive */
        atomic_fetch_add(&drive->busy_ns, now_ns > since_ns ? now_ns - since_ns : 0);
    uint32_t former = atomic_fetch_sub(&drive->writes_out, 1);
    assert(former > 0);
}

void drive_count_flush(struct io *io, struct drive *drive, uint64_t bytes)
{
    uint64_t now_ns = io_now_ns(io);
    if (!drive_seems_asleep(drive, now_ns)) {
        atomic_fetch_add(&drive->written_bytes, bytes);
        atomic_fetch_add(&drive->flush_count, 1);
    }
    if (drive->may_sleep)
        atomic_store(&drive->flushed_ns, now_ns);
}

bool drive_judge_hanging(struct io *io, struct drive *drive)
{
    bool waits = atomic_load(&drive->writes_out) > 0;
    uint64_t heard_ns = atomic_load(&drive->heard_ns);
    uint64_t patience_ns = drive_seems_asleep(drive, heard_ns) ? SPIN_UP_NS_MAX : HANGS_NS;
    bool hangs = waits && heard_ns + patience_ns < io_now_ns(io);
    if (hangs == atomic_exchange(&drive->health.hangs, hangs))
        return false;
    if (!atomic_load(&drive->health.fenced))
        log_write(hangs ? LOG_ERROR : LOG_INFO,
                  hangs ? "drive: not responding, continuing without it directory=%s"
                        : "drive: responding again directory=%s",
                  drive->directory);
    return true;
}

/* The block follows the copies in the superblock's file. No release reads it, and a file of its own
 * could reappear in a directory that the operator has just emptied. */
void drive_check_writes(struct io *io, struct drive *drive)
{
    uint64_t heard_ns = atomic_load(&drive->heard_ns);
    if (drive_check(drive) != OK || io_now_ns(io) < heard_ns + IO_NS_PER_S)
        return;
    AUTO(buf) buf = buf_new(TEST_BLOCK_BYTES);
    io_random(io, buf->data, TEST_BLOCK_BYTES); /* some storage skips zeros and unchanged data */
    struct io_part part = {.buf = buf, .bytes = TEST_BLOCK_BYTES};
    drive_write_begin(io, drive);
    (void)io_set_deadline(io, io_now_ns(io) + IO_PATIENCE_NS);
    enum err err = io_write(io, drive->lock, &part, 1, SUPERBLOCK_BYTES, WRITE_DURABLE);
    drive_write_end(io, drive);
    drive_count_flush(io, drive, 0);
    if (write_is_undefined(err))
        drive_fence(drive, "write check", err);
}

void drive_fence(struct drive *drive, const char *why, enum err cause)
{
    if (cause == ERR_IO)
        atomic_store(&drive->had_io_error, true);
    if (atomic_exchange(&drive->health.fenced, true))
        return;
    log_error("drive: fenced, no reads or writes until it is repaired and reopened with `shale "
              "admin drives add`; `shale admin status` says whether it can be replaced "
              "directory=%s during=\"%s\" cause=\"%s\"",
              drive->directory, why, err_text(cause));
}
