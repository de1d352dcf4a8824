/* The feature level of the cluster: the newest format version that every member can read.
 *
 * A command, row or file that a format version introduces is written only once the cluster has
 * reached that level (I30). Until then hosts of the previous release keep working, and an upgraded
 * host can be rolled back. Only a recovery can lower the level. node/upgrade.h decides when it
 * rises.
 *
 * A process serves only at the floor or above it, and talks only to programs that support the
 * floor. Lower levels occur in stored data, in replayed entries, and during a start. */
#pragma once
#include "meta/client.h"

enum {
    FEATURE_LEVEL_4 = 4, /* of a cluster that has stored no level */
    FEATURE_LEVEL_5 = 5,
    FEATURE_LEVEL_6 = 6,
    FEATURE_LEVEL_7 = 7,
    FEATURE_LEVEL_8 = 8,
    FEATURE_LEVEL_9 = 9,
    FEATURE_LEVEL_10 = 10,
    FEATURE_LEVEL_11 = 11,
    FEATURE_LEVEL_12 = 12,
    FEATURE_LEVEL_13 = 13,
    FEATURE_LEVEL_14 = 14,
    FEATURE_LEVEL_15 = 15,
    FEATURE_LEVEL_FLOOR = FEATURE_LEVEL_14, /* of the previous release */
    FEATURE_LEVEL_LATEST = FEATURE_LEVEL_15,
};

/* The level of each feature; see docs/internals/formats.md. The client checks the level of a
 * command or a bucket setting by itself. Ask for a feature before using a field or a value that is
 * newer than its command. Those up to the floor remain for what reads or replays old data. */
enum feature {
    FEATURE_RECOVERY = FEATURE_LEVEL_5,
    FEATURE_USAGE = FEATURE_LEVEL_6,
    FEATURE_RANGES = FEATURE_LEVEL_10,
    FEATURE_REGISTER = FEATURE_LEVEL_10,
    FEATURE_ADOPTION = FEATURE_LEVEL_11,
    FEATURE_APPEND = FEATURE_LEVEL_11,
    FEATURE_BODIES_IN_ROWS = FEATURE_LEVEL_11,
    FEATURE_CATALOG_MERGE = FEATURE_LEVEL_11,
    FEATURE_INCREMENTAL_GC = FEATURE_LEVEL_11,
    FEATURE_KEY_BACKUPS = FEATURE_LEVEL_11,
    FEATURE_KEY_COPIES = FEATURE_LEVEL_11,
    FEATURE_RANGE_TASKS = FEATURE_LEVEL_11,
    FEATURE_READ_EVENT_LIMIT = FEATURE_LEVEL_11,
    FEATURE_REPAIR_WITHOUT_RANGE = FEATURE_LEVEL_11,
    FEATURE_REPLICA_HOLDS = FEATURE_LEVEL_11,
    FEATURE_SNAPSHOTS = FEATURE_LEVEL_11,
    FEATURE_STRANDED_RETRIES = FEATURE_LEVEL_11,
    FEATURE_VERSION_CHECK = FEATURE_LEVEL_11,
    FEATURE_IMPORT_REPAIR = FEATURE_LEVEL_12,
    FEATURE_INITIAL_SETTINGS = FEATURE_LEVEL_12,
    FEATURE_METADATA_DRIVES = FEATURE_LEVEL_12,
    FEATURE_ORDERED_DELETIONS = FEATURE_LEVEL_12,
    FEATURE_PATHS = FEATURE_LEVEL_12,
    FEATURE_REPLICA_REPAIR = FEATURE_LEVEL_12,
    FEATURE_SITE_HISTORY = FEATURE_LEVEL_12,
    FEATURE_WRONG_CLOCKS = FEATURE_LEVEL_12,
    FEATURE_LARGE_HOSTS = FEATURE_LEVEL_13,
    FEATURE_ORDERED_MARKERS = FEATURE_LEVEL_13,
    FEATURE_REJOIN_SNAPSHOTS = FEATURE_LEVEL_13,
    FEATURE_SITE_CUTS = FEATURE_LEVEL_13,
    FEATURE_SHARED_PARTS = FEATURE_LEVEL_13,
    FEATURE_ACCESS_HISTORY = FEATURE_LEVEL_14,
    FEATURE_COMPRESSION = FEATURE_LEVEL_14,
    FEATURE_DRILLS = FEATURE_LEVEL_14,
    FEATURE_EARLY_CHANGES = FEATURE_LEVEL_14,
    FEATURE_FAST_DRIVES = FEATURE_LEVEL_14,
    FEATURE_HELD_ORIGINALS = FEATURE_LEVEL_14,
    FEATURE_IDLE_UPLOADS = FEATURE_LEVEL_14,
    FEATURE_ACCESS_REVISION = FEATURE_LEVEL_15,
    FEATURE_ACCOUNTS = FEATURE_LEVEL_15,
    FEATURE_ADDED_DRIVES = FEATURE_LEVEL_15,
    FEATURE_ADDED_KEYS = FEATURE_LEVEL_15,
    FEATURE_CLASS_PROMISES = FEATURE_LEVEL_15,
    FEATURE_GRANT_RECORDS = FEATURE_LEVEL_15,
    FEATURE_GUARDED_MANIFESTS = FEATURE_LEVEL_15,
    FEATURE_LIST_DETAILS = FEATURE_LEVEL_15,
    FEATURE_LOG_PARITY = FEATURE_LEVEL_15,
    FEATURE_PACK_PURGE = FEATURE_LEVEL_15,
    FEATURE_PACKED_BLOCKS = FEATURE_LEVEL_15,
    FEATURE_PADDED_SIZES = FEATURE_LEVEL_15,
    FEATURE_SHARED_DRIVES = FEATURE_LEVEL_15,
    FEATURE_UPLOAD_CONDITIONS = FEATURE_LEVEL_15,
};

/* `level` is a feature level or a format version. */
static inline bool level_has(uint32_t level, enum feature feature)
{
    return level >= (uint32_t)feature;
}

/* The current level. A linearizable read until the level is FEATURE_LEVEL_LATEST; from then on the
 * call neither waits nor fails. */
enum err meta_feature_level(struct io *io, struct meta_client *client, uint32_t *out_level);

/* Raise the level, unless it is that high already. The caller has established that every member
 * supports it. */
enum err meta_feature_level_raise(struct io *io, struct meta_client *client, uint32_t level);
