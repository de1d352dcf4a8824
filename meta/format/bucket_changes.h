/* The commands of the root group that bucket leases must wait for (I160). */
#pragma once
#include "entry.h"

/* Whether the command can change or remove what a lookup returns for a live bucket: its row, its
 * configurations, or whether it has a quota. Creating a bucket cannot, since only live buckets are
 * cached. */
static inline bool command_changes_live_buckets(unsigned type)
{
    return type == COMMAND_BUCKET_CONFIG || type == COMMAND_QUOTA_PUT ||
           type == COMMAND_BUCKET_MARK || type == COMMAND_BUCKET_CLOSE ||
           type == COMMAND_BUCKET_FORGET || type == COMMAND_DELETION_BEGIN ||
           type == COMMAND_DELETION_COMMIT || type == COMMAND_CATALOG_MERGE ||
           type == COMMAND_ACCESS_MERGE || type == COMMAND_BUCKET_CONFIG_REPLACE ||
           type == COMMAND_SNAPSHOT || type == COMMAND_BUCKET_RENAME;
}
