/* Disks that an operator moves between a shelf and the bays of a host. Bay N is the directory
 * drives[N], and an empty bay has no directory. Files stay open when their disk is pulled. */
#pragma once
#include "meta/survivor.h"
#include "sim_story.h"

enum { BAYS_MAX = sizeof drives / sizeof drives[0], NO_DISK = 0 };

struct chassis {
    struct kv_provider stores; /* names each store after its disk, so that it moves with it */
    struct host *host;
    unsigned bay_count;
    unsigned disks[BAYS_MAX];    /* by bay */
    unsigned disk_count;         /* they are numbered from 1 */
    bool accepts_loss;           /* at the next start */
    struct meta_commits commits; /* of the running process */
};

/* With an empty disk in each of the world's bays. */
void chassis_init(struct chassis *chassis, struct host *host);
/* Each of these three returns a disk that is on the shelf. */
unsigned chassis_new_disk(struct chassis *chassis);
unsigned chassis_copy(struct chassis *chassis, unsigned bay);
unsigned chassis_pull(struct chassis *chassis, unsigned bay);
/* Into an empty bay. Accepts NO_DISK. */
void chassis_insert(struct chassis *chassis, unsigned bay, unsigned disk);
/* Take the superblock from a disk on the shelf, or give it back. */
void chassis_set_superblock(struct chassis *chassis, unsigned disk, bool is_present);
/* Of the names and superblocks in the bays. Opening or formatting a drive changes it. */
uint64_t chassis_hash(struct chassis *chassis);
