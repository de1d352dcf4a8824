/* Files of the Raft log: how segments come to be, are found again and go.
 *
 * A segment is made under the name "preparing": filled with zeros, given its header, synced,
 * and only then renamed, so that a named segment is always whole. Blocks that the file system
 * reserved read as zeros too, so a start does not wait until all are written. */
#pragma once
#include "log_state.h"
#include "runtime/io.h"

struct log_file {
    struct file *file;
    uint64_t number;
    uint64_t bytes;
    uint64_t offset; /* of the next batch */
    uint32_t references;
    bool unfilled;       /* blocks that were never written: durable appends take longer there */
    bool repeats_header; /* log_file_repeat_header was called */
};
/* What batches may still take. The last block is kept for the copy of the header. */
uint64_t log_file_free_bytes(const struct log_file *file);
struct log_file *log_file_ref(struct log_file *file);
void log_file_unref(struct log_file *file);

enum log_haste {
    LOG_AT_ONCE = 1, /* somebody waits for the segment */
    LOG_CALMLY = 2,  /* others may have the device most of the time */
    LOG_NO_MORE = 3, /* nobody wants it */
};

struct log_making {
    uint64_t number;
    uint64_t bytes;
    uint64_t filled_bytes; /* at least so many are written */
    enum log_haste (*haste)(const void *context);
    const void *context;
};
/* Make a segment, durably. ERR_NO_SPACE, ERR_CANCELED (LOG_NO_MORE): nothing is left behind that
 * matters. */
enum err log_file_prepare(struct io *io, const char *directory, const uint8_t log_id[LOG_ID_BYTES],
                          const struct log_making *making, struct log_file **out_file);
/* Write the copy of the header, durably. */
enum err log_file_repeat_header(struct io *io, const uint8_t log_id[LOG_ID_BYTES],
                                struct log_file *file);
/* Make what follows file->offset zeros again, durably, so that batches may go there; needs no
 * space. */
enum err log_file_clear_rest(struct io *io, struct log_file *file);
enum err log_file_delete(struct io *io, const char *directory, uint64_t number);
/* Read the stream of one batch and check it. ERR_COMPACTED: the segment is gone. */
enum err log_file_read_batch(struct io *io, const char *directory,
                             const uint8_t log_id[LOG_ID_BYTES], const struct log_span *span,
                             struct bytes *stream);

struct log_found {
    struct log_file **spares; /* unused segments by number; the array is the caller's */
    uint32_t spare_count;
    /* The segment in which the log ends, at its offset there; the caller's. NULL: there is none,
     * or it is not one to go on in. */
    struct log_file *last;
    uint64_t number_next;
    uint32_t bad_block_count; /* as in struct log_scan */
};
/* Read everything into `state` (empty), delete what a crash left over, and make what was kept
 * durable: it may have been read from a cache. With `accept_loss` the log ends at damage as at a
 * torn write. `segment_bytes` is as in struct meta_log_options. Errors: see meta_log_open. */
enum err log_files_recover(struct io *io, const char *directory, const uint8_t log_id[LOG_ID_BYTES],
                           uint64_t segment_bytes, bool accept_loss, struct log_state *state,
                           struct log_found *out_found);
