/* What the simulated disks hold at the time of a disaster, and what is destroyed then or later.
 *
 * Replicas are copied and read offline, and shards are read from the segment files. No running host
 * is asked, and no code of the recovery takes part. */
#pragma once
#include "history.h"
#include "meta/offline.h"
#include "sim_segment.h"

enum { REPLICAS_MAX = 256 };

/* The logical ids of a version's blocks. Those that it does not have are null. */
struct version_blocks {
    struct block_id first, second;
};

struct found_replica {
    unsigned host;
    uint64_t group;
    char directory[NAME_BYTES]; /* DIR/meta or DIR/ranges/GROUP/meta */
    bool is_removed;  /* from its group, but not yet deleted; the directory has a suffix */
    bool is_lost;     /* destroyed, or on a host that misses the recovery */
    bool is_readable; /* otherwise it was still being created, and the rest is unset */
    struct meta_offline_log log;
    struct key_range range;
    bool is_cleaning; /* after a split */
    bool has_bucket[BUCKETS_MAX];
    bool has_version[CHANGES_MAX];
    struct version_blocks blocks[CHANGES_MAX];
    unsigned cold_count; /* versions in another class than STANDARD */
};

struct shard_list {
    struct stored_record *records;
    uint32_t count;
};

struct evidence {
    struct found_replica replicas[REPLICAS_MAX];
    unsigned replica_count, copy_count;
    unsigned disaster;                                /* counted from 0 */
    struct version_blocks backup_blocks[CHANGES_MAX]; /* as `blocks`, of the newest backup */
    /* By an earlier disaster. Repair has since given their slots to other drives. */
    bool was_destroyed[CHANGES_MAX];
    bool has_fresh_reencoding;   /* too recent for the catalogs on the drives */
    struct volume_page *volumes; /* of the newest root, whether or not that survives */
    struct shard_list stored;    /* on the hosts that are not emptied or absent */
    struct shard_list late;      /* those of them on hosts that have yet to return */
    struct shard_list destroyed;
};

void evidence_deinit(struct evidence *evidence);
/* Before a further disaster: forget the replicas, but not what was destroyed. */
void evidence_reset(struct evidence *evidence);

/* Find the directories of all replicas. Takes no virtual time. */
void evidence_list_replicas(struct run *run);
/* Read the listed replicas, the volumes and the shards as they are now. */
void evidence_read(struct run *run);
/* Add the replicas of key ranges that have appeared since: a copy has finished, or a power cut has
 * undone a deletion. */
void evidence_add_new_ranges(struct run *run);
/* Remove a replica of a stopped host. */
void evidence_destroy_replica(struct run *run, struct found_replica *replica);
/* Give a stopped host empty drives. */
void evidence_destroy_host(struct run *run, unsigned host);

/* Whether a recovery can use it. */
bool evidence_survives(const struct found_replica *replica);
/* The group's replica with the newest log, or NULL. */
const struct found_replica *evidence_newest(const struct run *run, uint64_t group,
                                            bool must_survive);
/* Whether a majority of the group's voters survives. */
bool evidence_has_majority(const struct run *run, uint64_t group);
/* Whether the item is in the replica's range. */
bool evidence_covers(const struct found_replica *replica, const struct item *item);

/* The shards that are on the drives of these hosts now. */
struct shard_list shard_list_read(const struct run *run, uint32_t hosts);
void shard_list_deinit(struct shard_list *list);
/* Whether the shards suffice for the blocks in which some replica has the version. */
bool evidence_can_restore(const struct run *run, const struct shard_list *shards, unsigned change);
/* Whether the loss of drives has left too few shards of a block in which a surviving replica, a log
 * or the backup has the version. A block that the cluster itself has deleted does not count. */
bool evidence_is_beyond_parity(const struct run *run, unsigned change);
