/* New superblocks for a stopped host that has lost all of them.
 *
 * Each is derived from the catalog on its own drive, which has the host's id and the mount counters
 * of the last start that the drive took part in. A copy from an earlier start therefore stays
 * recognizable as outdated (I453). */
#pragma once
#include "runtime/io.h"

/* For a start that has found no superblock. ERR_CORRUPT: they need a rebuild, which is logged. */
enum err superblock_rebuild_check(struct io *io, const char *const *directories, uint32_t count);

struct superblock_rebuild {
    const char *const *directories;
    uint32_t directory_count; /* at most STORAGE_DRIVES_MAX */
    bool dry_run;
    bool accepts_loss; /* the host's drives that are not among them become lost */

    /* Results. */
    uint64_t rebuilt;      /* bit per directory; 0: none lacks one, or an original is left */
    const char *directory; /* that an error concerns */
    const char *refusal;   /* its cause and remedy; NULL: there is only the code */
};

/* A refusal changes nothing. After an interruption, the call can be repeated. */
enum err superblock_rebuild_run(struct io *io, struct superblock_rebuild *rebuild);
