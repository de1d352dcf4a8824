/* Reading a segment of a drive around its holes and unreadable sectors. */
#pragma once
#include "runtime/io.h"
#include "segment.h"

typedef void unreadable_fn(void *context, uint64_t offset);

/* Read whole blocks of RECORD_ALIGN_BYTES into the start of `buf`; fewer than asked at the end of
 * the file, the last one completed with zeros. A block that stays unreadable becomes bytes that are
 * nothing (0xff), so that the rest is still understood; `fn` is told of each. ERR_IO: more than
 * *left of them, which is counted down. */
enum err read_around(struct io *io, struct file *file, struct buf *buf, uint64_t offset,
                     size_t bytes, uint32_t *left, unreadable_fn *fn, void *context,
                     size_t *out_bytes);

/* Before each read of a scan: move it past a hole between records, and lower *bytes to what is
 * worth reading there. *data_end is 0 at first and belongs to this function. */
void skip_hole(struct io *io, struct file *file, struct segment_scan *scan, uint64_t *data_end,
               size_t *bytes);
