/* The rows of buckets, for the commands of a split cluster (state_install.h). */
#pragma once
#include "change.h"
#include "entry.h"

/* ERR_NOT_FOUND. */
enum err bucket_name_read(struct change *change, struct slice name, struct bucket_row *out_row);
/* The bucket whose deletion `command` begins. ERR_NOT_FOUND. A command with an id only resumes the
 * deletion of that bucket; ERR_STALE: it has ended (I312). */
enum err bucket_find_deletable(struct change *change, const struct command_bucket *command,
                               struct bucket_row *out_row);
/* Let the bucket take objects, even if it was closed. */
void bucket_open(struct change *change, uint64_t bucket_id);
/* Leave a tombstone, drop the configuration and the usage, and abort the uploads. */
enum err bucket_close(struct change *change, uint64_t bucket_id);
/* Whether the bucket has no snapshot, and the group owns no version or delete marker of it. */
enum err bucket_is_empty(struct change *change, uint64_t bucket_id, bool *out_empty);
/* *out_config borrows from *value, and is empty if it is not set. */
enum err bucket_config_read(struct change *change, uint64_t bucket_id, enum bucket_config_kind kind,
                            struct bytes *value, struct slice *out_config);
/* Store a value that has been validated; an empty one removes the row. Snapshots and replication
 * validate their own: ERR_INVALID. */
enum err bucket_config_write(struct change *change, uint64_t bucket_id,
                             enum bucket_config_kind kind, struct slice value);
/* ERR_INVALID unless the value is one of BUCKET_CONFIG_VERSIONING. */
enum err bucket_check_versioning(struct slice value);
