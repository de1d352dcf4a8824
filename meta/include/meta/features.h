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
 * newer than its command, and to choose a fallback. */
enum feature {
    FEATURE_ACCESS_IDS = FEATURE_LEVEL_5,
    FEATURE_CONDITIONAL_ACCESS = FEATURE_LEVEL_5,
    FEATURE_HOST_LABELS = FEATURE_LEVEL_5,
    FEATURE_POLICY_SYNTAX = FEATURE_LEVEL_5,
    FEATURE_RECOVERY = FEATURE_LEVEL_5,
    FEATURE_UPGRADE_HOLD = FEATURE_LEVEL_5,
    FEATURE_USAGE = FEATURE_LEVEL_6,
    FEATURE_BACKUPS = FEATURE_LEVEL_7,
    FEATURE_HOST_REMOVAL = FEATURE_LEVEL_7,
    FEATURE_PROFILES = FEATURE_LEVEL_7,
    FEATURE_REBALANCING = FEATURE_LEVEL_7,
    FEATURE_SEALED_VOLUMES = FEATURE_LEVEL_7,
    FEATURE_STORAGE_CLASSES = FEATURE_LEVEL_7,
    FEATURE_DISABLED_GROUPS = FEATURE_LEVEL_8,
    FEATURE_ENCRYPTION = FEATURE_LEVEL_8,
    FEATURE_EVENTS = FEATURE_LEVEL_8,
    FEATURE_IMPORTS = FEATURE_LEVEL_8,
    FEATURE_KEY_OPTIONS = FEATURE_LEVEL_8,
    FEATURE_PROVISIONING = FEATURE_LEVEL_8,
    FEATURE_VERSION_LIMITS = FEATURE_LEVEL_8,
    FEATURE_GATEWAYS = FEATURE_LEVEL_9,
    FEATURE_LARGE_CLUSTERS = FEATURE_LEVEL_9,
    FEATURE_LOAD_REPORTS = FEATURE_LEVEL_9,
    FEATURE_PACKS = FEATURE_LEVEL_9,
    FEATURE_REPLICA_CAP = FEATURE_LEVEL_9,
    FEATURE_ROLES = FEATURE_LEVEL_9,
    FEATURE_RANGES = FEATURE_LEVEL_10,
    FEATURE_REGISTER = FEATURE_LEVEL_10,
    FEATURE_ABANDONED_KEY = FEATURE_LEVEL_11,
    FEATURE_ADOPTION = FEATURE_LEVEL_11,
    FEATURE_BACKUP_CONTINUATION = FEATURE_LEVEL_11,
    FEATURE_APPEND = FEATURE_LEVEL_11,
    FEATURE_BACKUP_PLACE = FEATURE_LEVEL_11,
    FEATURE_BACKUP_TOKENS = FEATURE_LEVEL_11,
    FEATURE_BODIES_IN_ROWS = FEATURE_LEVEL_11,
    FEATURE_BUCKET_LEASES = FEATURE_LEVEL_11,
    FEATURE_CATALOG_MERGE = FEATURE_LEVEL_11,
    FEATURE_CONDITIONAL_PARTS = FEATURE_LEVEL_11,
    FEATURE_DEFERRED_SHARDS = FEATURE_LEVEL_11,
    FEATURE_DELEGATION = FEATURE_LEVEL_11,
    FEATURE_FULL_VOTERS = FEATURE_LEVEL_11,
    FEATURE_INCREMENTAL_GC = FEATURE_LEVEL_11,
    FEATURE_KEY_BACKUPS = FEATURE_LEVEL_11,
    FEATURE_KEY_COPIES = FEATURE_LEVEL_11,
    FEATURE_LOSS_OVERFLOW = FEATURE_LEVEL_11,
    FEATURE_LOST_FOUND = FEATURE_LEVEL_11,
    FEATURE_MUTABLE_ATTRIBUTES = FEATURE_LEVEL_11,
    FEATURE_OPEN_FILES = FEATURE_LEVEL_11,
    FEATURE_PROVISIONED_SECRETS = FEATURE_LEVEL_11,
    FEATURE_PUBLIC_KEYS = FEATURE_LEVEL_11,
    FEATURE_RANGE_TASKS = FEATURE_LEVEL_11,
    FEATURE_READ_EVENT_LIMIT = FEATURE_LEVEL_11,
    FEATURE_RELEASE_REPORTS = FEATURE_LEVEL_11,
    FEATURE_RENAME = FEATURE_LEVEL_11,
    FEATURE_REPAIR_WITHOUT_RANGE = FEATURE_LEVEL_11,
    FEATURE_REPLICA_HOLDS = FEATURE_LEVEL_11,
    FEATURE_REPLICATION = FEATURE_LEVEL_11,
    FEATURE_REVOCATIONS = FEATURE_LEVEL_11,
    FEATURE_SNAPSHOTS = FEATURE_LEVEL_11,
    FEATURE_STRANDED_RETRIES = FEATURE_LEVEL_11,
    FEATURE_TENANCY = FEATURE_LEVEL_11,
    FEATURE_TOKEN_EXPIRY = FEATURE_LEVEL_11,
    FEATURE_VAULT_LOGINS = FEATURE_LEVEL_11,
    FEATURE_VERSION_CHECK = FEATURE_LEVEL_11,
    FEATURE_BROKER_TARGETS = FEATURE_LEVEL_12,
    FEATURE_HIDDEN_METADATA = FEATURE_LEVEL_12,
    FEATURE_IDENTITY_CLAIMS = FEATURE_LEVEL_12,
    FEATURE_IMPORT_REPAIR = FEATURE_LEVEL_12,
    FEATURE_INITIAL_SETTINGS = FEATURE_LEVEL_12,
    FEATURE_METADATA_DRIVES = FEATURE_LEVEL_12,
    FEATURE_MINIO_NAMES = FEATURE_LEVEL_12,
    FEATURE_MINIO_POLICIES = FEATURE_LEVEL_12,
    FEATURE_ORDERED_DELETIONS = FEATURE_LEVEL_12,
    FEATURE_PATHS = FEATURE_LEVEL_12,
    FEATURE_PLANNED_STOPS = FEATURE_LEVEL_12,
    FEATURE_PREFIX_CRC = FEATURE_LEVEL_12,
    FEATURE_REPAIR_SHARE = FEATURE_LEVEL_12,
    FEATURE_REPLICA_REPAIR = FEATURE_LEVEL_12,
    FEATURE_SITE_HISTORY = FEATURE_LEVEL_12,
    FEATURE_TARGET_ANNOTATIONS = FEATURE_LEVEL_12,
    FEATURE_WRITE_WINDOWS = FEATURE_LEVEL_12,
    FEATURE_WRONG_CLOCKS = FEATURE_LEVEL_12,
    FEATURE_ADVANCING_STARTS = FEATURE_LEVEL_13,
    FEATURE_LARGE_HOSTS = FEATURE_LEVEL_13,
    FEATURE_ORDERED_MARKERS = FEATURE_LEVEL_13,
    FEATURE_RATE_LIMITS = FEATURE_LEVEL_13,
    FEATURE_REJOIN_SNAPSHOTS = FEATURE_LEVEL_13,
    FEATURE_SITE_CUTS = FEATURE_LEVEL_13,
    FEATURE_SHARED_PARTS = FEATURE_LEVEL_13,
    FEATURE_SLASH_RULE = FEATURE_LEVEL_13,
    FEATURE_TRACE_CAUSES = FEATURE_LEVEL_13,
    FEATURE_ACCESS_HISTORY = FEATURE_LEVEL_14,
    FEATURE_COMPRESSION = FEATURE_LEVEL_14,
    FEATURE_DRILLS = FEATURE_LEVEL_14,
    FEATURE_EARLY_CHANGES = FEATURE_LEVEL_14,
    FEATURE_FAST_DRIVES = FEATURE_LEVEL_14,
    FEATURE_HELD_ORIGINALS = FEATURE_LEVEL_14,
    FEATURE_IDLE_UPLOADS = FEATURE_LEVEL_14,
    FEATURE_GRANT_RECORDS = FEATURE_LEVEL_15,
    FEATURE_PACK_PURGE = FEATURE_LEVEL_15,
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

/* ERR_UNSUPPORTED: the cluster has not reached the level of `feature`. */
static inline enum err meta_feature_require(struct io *io, struct meta_client *client,
                                            enum feature feature)
{
    uint32_t level = 0;
    TRY(meta_feature_level(io, client, &level));
    return level_has(level, feature) ? OK : ERR_UNSUPPORTED;
}

/* What a user is told below a level. `subject` ends with its verb, as in "snapshots need". */
#define LEVEL_REFUSAL(subject, level) subject " format version " level "; finish the upgrade first"
/* The same for a feature, as the format and the arguments of a function like printf. */
#define FEATURE_REFUSAL(subject, feature) LEVEL_REFUSAL("%s", "%d"), (subject), (int)(feature)

/* Raise the level, unless it is that high already. The caller has established that every member
 * supports it. */
enum err meta_feature_level_raise(struct io *io, struct meta_client *client, uint32_t level);
