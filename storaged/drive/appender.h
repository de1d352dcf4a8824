/* Writing records to one drive from one reactor.
 *
 * Each reactor has an open segment on a drive for each append mode. A short record is one-shot:
 * header and payload in one write. Of a streamed one the whole extent is reserved first, so that
 * streams do not mix; header, payload and footer are written as bytes arrive and what was not
 * needed at the end is given back. The extent of a stream of unknown length is sparse.
 *
 * A one-shot O_DIRECT write is durable by itself (RWF_DSYNC): with several in flight the kernel
 * merges the flushes. Every other record is made durable by a sync after its last write, which
 * serves all records that wait (I346).
 *
 * No segment gets both direct and buffered writes: a direct write that cannot invalidate a dirty
 * folio next to it makes the file's next sync fail. Neighbours that wait while WRITES_MAX are in
 * flight go out as one write. A write goes on when its writer is gone; a record that gets whole
 * that way is an orphan. */
#pragma once
#include "drive_index.h"
#include "erasure/geometry.h"

enum {
    APPENDER_WRITES_MAX = 8,
    APPENDER_GROUP_BYTES_MAX = 1 << 20,
    SHARD_CHUNK_BYTES = 1 << 20, /* of one write of a stream */
};

enum append_mode {
    APPEND_SHORT,    /* O_DIRECT */
    APPEND_CACHED,   /* through the page cache, because new objects are often read soon */
    APPEND_UNCACHED, /* O_DIRECT: the shards of large blocks in a cluster */
    APPEND_MODE_COUNT,
};

struct open_segment {
    struct segment_file *segment; /* with a use; NULL: none yet */
    struct file *file;
    uint64_t allocated_end;
};

struct appender {
    struct drive *drive;
    struct fiber_group *group; /* of the reactor: what must end before the storage does */
    bool is_clustered;
    struct fiber_mutex rotate;
    struct open_segment open[APPEND_MODE_COUNT];
    struct list queue; /* of struct write_op */
    unsigned writes_in_flight;
    struct list written;     /* of struct write_op: waiting for a sync */
    uint64_t unsynced_bytes; /* written since the last sync began */
    uint64_t failed_syncs;   /* for lack of space, which fences no drive */
    bool syncing;
    bool draining;
};

void appender_init(struct appender *appender, struct drive *drive, struct fiber_group *group,
                   bool is_clustered);
/* All of the group's fibers have ended. The open segments stay open until the next start. */
void appender_deinit(struct appender *appender);

struct shard;
struct storage;
struct shard_options {
    struct shard_key key;
    uint64_t epoch;
    struct geometry geometry;
    const struct block_hint *hint;
    uint32_t payload_bytes_expected; /* 0: not known */
    uint32_t payload_bytes_max;
    struct buf_pool *pool; /* for bytes that must be copied */
    bool replaces;         /* a record of this shard that is here already */
    bool uses_reserve;     /* a copy that frees more than it takes */
    /* Waits a moment if the space that a stream lacks may return; NULL: it is refused at once. */
    bool (*space_comes)(struct io *io, struct storage *storage, uint64_t since_ns);
    struct storage *storage;
};
/* Begin a record. ERR_NO_SPACE, ERR_FENCED, ERR_BUSY. */
enum err shard_open(struct io *io, struct appender *appender, const struct shard_options *options,
                    struct shard **out_shard);
/* Append payload; keeps a reference to `buf` where the bytes can be written as they lie (aligned),
 * else copies. Waits while the window is full. */
enum err shard_append(struct io *io, struct shard *shard, struct buf *buf, size_t offset,
                      size_t bytes);
/* The same for bytes whose CRC32C is known for each RECORD_CELL_BYTES (NULL: not known). These are
 * stored if they fit the cells, so that a later change of the bytes in memory is detected. */
enum err shard_append_summed(struct io *io, struct shard *shard, struct io_part part,
                             const uint32_t *cell_crcs);
/* Write the units that were collected without waiting for a full chunk, and wait until their
 * buffers are released. They need not be durable yet. */
enum err shard_flush(struct io *io, struct shard *shard);
/* No more payload: start the last write. */
enum err shard_finish(struct io *io, struct shard *shard, uint32_t block_bytes);
/* Wait until the record is durable and can be found. */
enum err shard_wait(struct io *io, struct shard *shard);
/* After shard_finish. */
struct hash128 shard_hash(const struct shard *shard);
/* Never waits; an unfinished record is given up when its writes have ended. */
void shard_free(struct shard *shard);
