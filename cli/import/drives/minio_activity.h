/* Signs that MinIO uses a drive, given as a descriptor of its directory. Everything here blocks. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

/* MinIO locks only drives of its old layout. Otherwise this finds just the processes that the
 * caller can see, which excludes other containers. */
bool minio_is_running_on(int root);

/* The modification time of the directories that MinIO creates anew at each start, and changes with
 * each write. 0: there are none. */
uint64_t minio_last_ran_ns(int root);

/* The modification time of format.json, which MinIO leaves alone. If it changes, the drive was
 * copied without its times. 0: there is none. */
uint64_t minio_formatted_ns(int root);

/* A short run of MinIO changes the content of none of its own files, so in a copy of the drive only
 * a scan of all objects would show it. But MinIO empties its temporary directory at each start, so
 * a canary file in there is gone afterwards. The layout of plain files does not do that. */
struct minio_fingerprint {
    /* Of the canary and of the files that MinIO's scanner rewrites in each cycle, so a copy has the
     * same. 0: the drive has no format.json or cannot be read. */
    uint64_t digest;
    bool has_canary;
    uint64_t canary_ran_ns; /* minio_last_ran_ns when the canary was placed */
};
struct minio_fingerprint minio_fingerprint_of(int root);

/* Place the canary, durably, if the layout permits and MinIO is not running.
 * False: that failed, and errno says why. */
bool minio_canary_place(int root);

/* A digest of the names and sizes of the drive's files and of MinIO's
 * metadata, which has the ETags. 0: there are too many files, or one cannot be read. */
uint64_t minio_files_digest(int root);
