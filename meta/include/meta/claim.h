/* What the metadata replicas on a drive need of its free space. The storage service cannot see this
 * in the file system's figures. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

struct metadata_claim {
    /* Taken even if nothing more is written: unflushed changes and spare log segments. */
    uint64_t bytes;
    bool is_denied;     /* a replica got no space, and refuses commands that would take more */
    bool is_reclaiming; /* the space of deleted objects is being freed */
};
