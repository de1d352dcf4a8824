/* See prefetch.h. */
#include "prefetch.h"

#include "peer.h"
#include "repair.h"
#include "runtime/deadline.h"
#include "runtime/fan_out.h"
#include "runtime/visit.h"
#include <assert.h>
#include <stdlib.h>

enum {
    /* Enough to keep the drive busy, and all that a client's request finds ahead of it. */
    READERS = 4,
    READ_BYTES = 256 << 10,
    TIMEOUT_S = 20,
};

struct file_range {
    uint64_t segment, offset, bytes;
};

struct sweep {
    struct storage *storage;
    struct drive *drive;
    const struct prefetch *prefetch;
    uint64_t deadline_ns;
    uint32_t count, next;
    enum err err;
    struct file_range extents[PREFETCH_SHARDS_MAX];
};

static int compare_extents(const void *left, const void *right)
{
    const struct file_range *a = left;
    const struct file_range *b = right;
    if (a->segment != b->segment)
        return a->segment < b->segment ? -1 : 1;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

static enum err locate(struct io *io, void *argument)
{
    struct sweep *sweep = argument;
    const struct prefetch *prefetch = sweep->prefetch;
    for (uint32_t i = 0; i < prefetch->count; i++) {
        struct shard_key key = {{prefetch->volume, prefetch->sequences[i]}, prefetch->slot};
        struct place place;
        enum err err = drive_index_find(io, sweep->drive, &key, &place);
        if (err == ERR_NOT_FOUND)
            continue;
        TRY(err);
        sweep->extents[sweep->count++] =
            (struct file_range){place.segment, place.offset, place.bytes};
    }
    qsort(sweep->extents, sweep->count, sizeof sweep->extents[0], compare_extents);
    return OK;
}

static enum err read_extent(struct io *io, const struct sweep *sweep, struct file_range extent,
                            struct buf *scratch)
{
    TRY(drive_check(sweep->drive));
    struct segment_file *segment = drive_segment_acquire(sweep->drive, extent.segment);
    if (segment == NULL)
        return OK; /* compacted meanwhile */
    struct file *file = NULL;
    enum err err = drive_segment_file(io, sweep->drive, segment, false, &file);
    if (err == OK)
        err = io_read(io, file, scratch, 0, (size_t)extent.bytes, extent.offset, &(size_t){0});
    drive_segment_release(sweep->drive, segment);
    return err;
}

/* Gaps are left out: a disk skips them as fast as it reads them, and they may be being written. */
static struct file_range take_read(struct sweep *sweep)
{
    struct file_range read = sweep->extents[sweep->next];
    for (read.bytes = 0; read.bytes < READ_BYTES && sweep->next < sweep->count;) {
        struct file_range *next = &sweep->extents[sweep->next];
        if (next->segment != read.segment || next->offset != read.offset + read.bytes)
            break;
        uint64_t bytes =
            next->bytes < READ_BYTES - read.bytes ? next->bytes : READ_BYTES - read.bytes;
        read.bytes += bytes;
        next->offset += bytes;
        next->bytes -= bytes;
        sweep->next += next->bytes == 0;
    }
    return read;
}

static void run_reader(struct io *io, uint32_t index, void *context)
{
    (void)index;
    struct sweep *sweep = context;
    SCOPED_DETACHED_DEADLINE(io, sweep->deadline_ns);
    AUTO(buf) scratch = NULL;
    enum err err = buf_pool_get(sweep->storage->repair->pool, READ_BYTES, &scratch);
    while (err == OK && sweep->err == OK && sweep->next < sweep->count &&
           !atomic_load(&sweep->storage->stopping))
        err = read_extent(io, sweep, take_read(sweep), scratch);
    if (err != OK)
        sweep->err = err;
}

static enum err read_extents(struct io *io, void *argument)
{
    struct sweep *sweep = argument;
    TRY(fan_out(io, READERS, READERS, run_reader, sweep));
    return sweep->err;
}

static enum err prefetch_here(struct io *io, struct storage *storage, struct drive *drive,
                              const struct prefetch *prefetch)
{
    struct sweep sweep = {
        .storage = storage, .drive = drive, .prefetch = prefetch, .deadline_ns = io_deadline(io)};
    struct fiber_mutex *turn = &storage->repair->prefetching[drive->index];
    struct io *reactor = repair_next_reactor(storage, OFFLOAD_READ);
    TRY(io_visit(io, reactor, locate, &sweep));
    TRY(fiber_mutex_lock(io, turn));
    enum err err = io_visit(io, reactor, read_extents, &sweep);
    fiber_mutex_unlock(io, turn);
    return err;
}

enum err prefetch_run(struct io *io, struct storage *storage, struct prefetch *prefetch)
{
    assert(io == storage->home);
    const struct target *target = targets_find(storage, &prefetch->drive);
    if (!target_is_ok(target))
        return ERR_FENCED;
    SCOPED_DETACHED_TIMEOUT(io, TIMEOUT_S * IO_NS_PER_S);
    if (target->drive != NULL)
        return prefetch_here(io, storage, target->drive, prefetch);
    AUTO_VALUE(bytes) head = {.max = RPC_HEAD_BYTES_MAX};
    AUTO_VALUE(rpc_answer) answer = {0};
    struct codec codec = codec_writer(&head);
    prefetch_walk(&codec, prefetch);
    struct rpc_request request = {
        .kind = WIRE_PREFETCH, .class = RPC_BULK, .head = bytes_slice(&head)};
    return peer_ask(io, storage, target->host, &request, &answer);
}

enum err prefetch_serve(struct io *io, struct storage *storage, struct slice request)
{
    struct prefetch prefetch = {0};
    struct codec codec = codec_reader(request);
    prefetch_walk(&codec, &prefetch);
    TRY(codec_finish(&codec, "prefetch request"));
    const struct target *target = targets_find(storage, &prefetch.drive);
    if (target == NULL || target->drive == NULL)
        return FAIL(ERR_FENCED, "the drive is not in service on this host");
    return prefetch_run(io, storage, &prefetch);
}
