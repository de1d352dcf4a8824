/* Files that people keep in an object store, as bodies (sim_body.h). Shale's own are made by the
 * product's encoders. Their contents are mostly noise, so most are stored without compression. */
#pragma once
#include <stdint.h>

enum body_file {
    BODY_FILE_TAR,
    BODY_FILE_SQLITE,
    BODY_FILE_ZSTD,
    BODY_FILE_SEGMENT,
    BODY_FILE_RAFT_LOG,
    BODY_FILE_BACKUP,
    BODY_FILE_COUNT,
};

/* From this length on a file is valid, and no other seed gives it. A shorter one is truncated. */
enum { BODY_FILE_BYTES_MIN = 48 << 10 };

/* Formats that allow it end in zeros, as padded and preallocated files do. */
void body_file_fill(uint8_t *out, uint32_t bytes, enum body_file format, uint64_t seed);
