/* Bad sectors. One holds noise from then on. In a segment of data or of a log, it may also fail to
 * read until the machine's faults are cleared. The tables of the metadata and the drives' indexes
 * are in memory, and have no sectors. */
#pragma once
#include "node/node.h"
#include "runtime/sim.h"

/* The files of a drive, by what must exist elsewhere for their damage to be tolerated. */
enum sector_files {
    SECTOR_DATA = 1 << 0,     /* segments; the block's other shards */
    SECTOR_METADATA = 1 << 1, /* the logs and all small files; another replica, or parity */
};

/* Spoil a written sector of 512 or 4096 bytes in one of a drive's `files`, also while its server
 * runs. Returns which kind was hit; 0: the drive has no such file. */
enum sector_files sector_spoil(struct sim *sim, struct sim_machine *machine, const char *drive,
                               unsigned files);

/* Scrub the node's drives, and wait for the end. From its reactor 0. */
enum err sectors_scrub(struct io *io, struct node *node);
