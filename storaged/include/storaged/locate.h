/* Where things are in the cluster, for people. All from reactor 0. */
#pragma once
#include "storaged/server.h"

enum { STORAGE_OTHER_DRIVES_MAX = META_HOSTS_MAX * STORAGE_DRIVES_MAX };

struct other_drive {
    struct drive_id id;
    char host[STORAGE_HOST_NAME_BYTES];
    char directory[64]; /* the end of it */
    enum drive_state state;
    bool slow, saturated;
    bool metadata_only; /* its host lacks the storage role */
    uint64_t total_bytes, free_bytes, reserve_bytes;
};
/* The drives of other hosts: fills up to `max`, returns how many. The cluster forgets a failed
 * drive once its data is rebuilt, but its host does not, so this asks the members, which can take
 * a second.
 * *out_unknown_hosts did not respond. */
uint32_t storage_other_drives(struct io *io, const struct storage *storage, struct other_drive *out,
                              uint32_t max, uint32_t *out_unknown_hosts);

struct shard_place {
    const char *host;      /* NULL: this one */
    const char *directory; /* NULL: a drive that is not known any more */
};
/* The names of a drive's host and directory. They live until the storage stops. */
struct shard_place storage_locate(const struct storage *storage, const struct drive_id *drive);
