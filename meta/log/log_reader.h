/* The segments in the directory of a log, opened as the source of a scan (log_scan.h). */
#pragma once
#include "log_scan.h"
#include "runtime/io.h"

/* Of one scan, which reads a block up to three times. Each can take a drive seconds. */
enum { LOG_READ_ERRORS_MAX = 4 };

struct log_reader {
    struct log_source source; /* refers to the reader, which must therefore stay in place */
    struct io *io;
    struct log_scan_segment *segments;
    struct file **files;
    struct buf *buf;
    uint32_t errors_left; /* unreadable blocks that may yet be passed on as damaged ones */
};
void log_reader_deinit(struct log_reader *reader);

char *log_segment_path(const char *directory, uint64_t number);
bool log_segment_parse_name(const char *name, uint64_t *out_number);

/* Ignores other files. Deinitialize `reader` after an error too.
 * flags  FILE_WRITE or 0. */
enum err log_reader_open(struct io *io, const char *directory, const uint8_t log_id[LOG_ID_BYTES],
                         unsigned flags, struct log_reader *reader);
/* As log_scan. ERR_IO: the scan has failed, or found damage, after an unreadable block. */
enum err log_reader_scan(struct log_reader *reader, struct log_state *state,
                         struct log_scan *out_scan);
