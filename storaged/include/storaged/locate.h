/* Where things are in the cluster, for people and schedulers. From reactor 0, except
 * storage_locate_block. */
#pragma once
#include "storaged/server.h"

enum { STORAGE_OTHER_DRIVES_MAX = STORAGE_CLUSTER_DRIVES_MAX };

struct other_drive {
    struct drive_id id;
    char host[STORAGE_HOST_NAME_BYTES];
    char directory[64]; /* the end of it; empty: unknown */
    enum drive_state state;
    bool slow, saturated;
    bool is_unreachable; /* `state` is missing only because this host cannot reach the drive */
    bool metadata_only;  /* its host lacks the storage role */
    bool fast;
    uint32_t file_system;                            /* as storage_file_system */
    uint32_t sharers;                                /* only in a drive_listing */
    uint64_t total_bytes, free_bytes, reserve_bytes; /* as last reported; otherwise 0 */
};
/* The drives of other hosts: fills up to `max`, returns how many. The cluster forgets a failed
 * drive once its data is rebuilt, but its host does not, so this asks the members, which can take
 * a second.
 * *out_unknown_hosts did not respond; their drives are listed as far as this host knows them. If it
 * is NULL, no member is asked. */
uint32_t storage_other_drives(struct io *io, const struct storage *storage, struct other_drive *out,
                              uint32_t max, uint32_t *out_unknown_hosts);

/* The drives of all hosts. Sizes count for a total only if divided by `sharers`, the number of
 * drives for data on the file system. That is at least 1, also if the file system is unknown. */
struct drive_listing {
    struct other_drive *of; /* first this host's, without `host`, `directory` and speeds */
    uint32_t count, own_count, unknown_hosts;
    struct {
        uint32_t count;                    /* of the file systems with several drives */
        uint32_t drives_max;               /* on one of them */
        const struct other_drive *example; /* one of these drives */
    } shared;
};
/* `asks_members` as storage_other_drives does. */
struct drive_listing storage_list_drives(struct io *io, struct storage *storage, bool asks_members);
void drive_listing_deinit(struct drive_listing *listing);

/* A number that the drives of one host have in common if they are on one file system, whose space
 * must then count once. It is the last that the host reported to this process. 0: unknown. */
uint32_t storage_file_system(const struct storage *storage, const struct drive_id *drive);

/* The size of a drive of any host: `total_bytes` if it has reported that, or else the size with
 * which it was registered. 0: unknown. */
uint64_t storage_drive_size(const struct storage *storage, const struct drive_id *drive,
                            uint64_t total_bytes);

struct shard_place {
    const char *host;      /* NULL: this one */
    const char *directory; /* NULL: a drive that is not known any more */
};
/* The names of a drive's host and directory. They live until the storage stops. */
struct shard_place storage_locate(const struct storage *storage, const struct drive_id *drive);

struct storage_client;
struct block_hosts {
    const char *names[META_SHARDS_MAX]; /* as in struct shard_place */
    uint32_t count;
};
/* The hosts whose online drives hold the block's plain bytes: a copy, or a data shard. It is a hint
 * from this host's volume map, and asks no drive. ERR_NOT_FOUND: the map has no such block. */
enum err storage_locate_block(struct io *io, struct storage_client *client,
                              const struct block_ref *ref, struct block_hosts *out_hosts);
