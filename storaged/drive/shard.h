/* What appender.c and shard.c share: reservations and writes. */
#pragma once
#include "appender.h"

struct reservation {
    struct segment_file *segment; /* with a use, the receiver's */
    struct file *file;
    uint64_t offset;
    uint64_t durable_offset;
};
/* Room for a record of `bytes`; begins a new segment when needed.
 * is_sparse  the extent gets no blocks yet; its writer calls appender_allocate as it goes. */
enum err appender_reserve(struct io *io, struct appender *appender, enum append_mode mode,
                          uint64_t bytes, bool is_sparse, struct reservation *out);
/* Blocks for a part of a reserved extent, where the file system can allocate them in advance. */
enum err appender_allocate(struct io *io, struct appender *appender, struct file *file,
                           uint64_t offset, uint64_t bytes);

/* One piece of a record on its way to the drive. */
struct write_op {
    struct list_node node;
    struct shard *shard; /* referenced */
    struct file *file;
    uint64_t offset;
    uint64_t bytes;
    bool must_be_durable;  /* when it ends; without bytes, it stands for all earlier writes */
    bool defers_writeback; /* it is too short to be worth a seek */
    unsigned part_count;
    struct io_part parts[IO_PARTS_MAX]; /* buffers referenced */
};
/* Queue a write; shard_written is called when it ended, and takes it. On error it was not
 * queued. */
enum err appender_write(struct io *io, struct appender *appender, struct write_op *op);
void shard_written(struct io *io, struct write_op *op, enum err err);
/* Called before that, if the write waits for a sync: its buffers are not needed any more. */
void shard_buffered(struct io *io, struct write_op *op);
/* Bring pending rows to the index soon. */
void appender_drain(struct io *io, struct appender *appender);
