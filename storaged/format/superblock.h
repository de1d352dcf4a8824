/* Who a drive is. Pure. Format: docs/internals/formats/drives.md#superblock.
 *
 * The file holds four copies, each with its own CRC, rewritten one after the other at each
 * open with a higher mount counter, and with a higher table version when the drives of the node
 * change: whatever crash, at least three copies are whole, and the highest whole one counts. */
#pragma once
#include "base/err.h"
#include "storaged/server.h"

enum {
    SUPERBLOCK_COPIES = 4,
    SUPERBLOCK_COPY_BYTES = 32 << 10,
    SUPERBLOCK_BYTES = SUPERBLOCK_COPIES * SUPERBLOCK_COPY_BYTES,
    /* With its NUL, in a table of more than STORAGE_DRIVES_FORMAT_12_MAX entries. */
    SUPERBLOCK_SHORT_PATH_BYTES = 472,
};

/* What a directory is: nothing there (a missing directory too; lost+found alone does not count), a
 * drive of ours, or something else. */
enum drive_kind { DRIVE_EMPTY = 1, DRIVE_SHALE = 2, DRIVE_FOREIGN = 3 };

/* What the other drives of the node remember of one. */
struct superblock_drive {
    struct drive_id id;
    bool was_mount_point;
    bool lost;                    /* replaced or given up, until it is attached again */
    bool vacated;                 /* its absence does not count against a start */
    bool for_metadata;            /* a metadata drive, which holds no shards */
    bool draining;                /* of such a drive: its last known standing */
    bool fast;                    /* of the fast tier */
    bool added;                   /* at run time; no start has been given its path since */
    uint64_t mount_counter;       /* at least so high is its own: else it is an older copy */
    char path[IO_PATH_BYTES_MAX]; /* where it was seen last */
};

struct superblock {
    uint32_t version; /* of all formats (storaged/format.h); never written as less than 4 */
    struct storage_identity node;
    struct drive_id drive;
    uint64_t incarnation;   /* of the cluster */
    uint64_t mount_counter; /* rises at each open and in between, which exposes older copies */
    uint64_t segment_bytes;
    uint32_t block_bytes_max;
    uint64_t formatted_ms;
    uint64_t table_version; /* of what follows: +1 at each change, the highest one counts */
    uint8_t parity_floor;   /* the most parity shards that the node ever promised */
    uint32_t drive_count;   /* of the node, this one and lost ones included */
    struct superblock_drive drives[STORAGE_DRIVES_MAX];
};

/* Write one copy (SUPERBLOCK_COPY_BYTES). */
void superblock_encode(const struct superblock *superblock, uint8_t *out);
/* The best copy of a file's contents (any length). ERR_CORRUPT: none is whole.
 * ERR_UNSUPPORTED: of a later format. */
enum err superblock_decode(struct slice file, struct superblock *out);
/* min(1 GiB, max(128 MiB, 1/32 of the drive)), in whole MiB. */
uint64_t superblock_segment_bytes(uint64_t drive_bytes);
