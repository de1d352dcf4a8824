/* Small cluster-wide values in the replicated metadata, addressed by kind and id. The module that
 * owns a kind defines the encoding of its values. Errors beside those named: meta/client.h. */
#pragma once
#include "meta/client.h"

/* The numbers are stored: append only. */
enum setting_kind {
    SETTING_FEATURE_LEVEL = 1,  /* id 0; meta/features.h */
    SETTING_ROOT_VARIABLES = 3, /* id: node id; node/credentials/root_sync.h */
    SETTING_REVOKED_ROOTS = 4,  /* id 0; node/credentials/root_sync.h */
    SETTING_HOST = 10,          /* id: node id; storaged/placement/policy.h */
    SETTING_PARITY = 11,        /* id 0; storaged/placement/topology.c */
    SETTING_PROFILE = 12,       /* id: storage class; storaged/profiles.h */
    SETTING_CLASS_NAMES = 13,   /* id 0; meta/class_names.h */
    SETTING_REBALANCE = 15, /* id 0: paused, 1: rate limit; storaged/repair/rebalance_settings.c */
    SETTING_HOST_REMOVALS = 14,  /* id 0; meta/removal.h */
    SETTING_HOST_TOMBSTONE = 17, /* id: node id; meta/removal.h */
    SETTING_RECOVERY = 20,       /* id 0; meta/recovery.h */
    SETTING_BACKUP_CONFIG = 21,  /* id 0; node/backup/backup_config.h */
    SETTING_BACKUP_STATUS = 22,  /* id 0; node/backup/backup_config.h */
    SETTING_RESTORED = 23,       /* id 0; meta/backup.h */
    SETTING_NEWER_CATALOG = 24,  /* id: node id; storaged/catalog.h */
    SETTING_BACKUP_PLACE = 25,   /* id 0; node/backup/backup_config.h */
    SETTING_UNREADABLE = 30,     /* id: row number; storaged/repair/losses.h */
    SETTING_KMS_KEY = 40,        /* 40 to 45: kms/records.h */
    SETTING_KMS_KEY_VERSION = 41,
    SETTING_KMS_MASTER = 42,
    SETTING_KMS_HOST = 43,
    SETTING_KMS_REWRAP = 44,
    SETTING_KMS_RETIRING = 45,
    SETTING_GATEWAY = 56,             /* id: slot; meta/gateways.h */
    SETTING_PACK_FLAGS = 60,          /* id: node id; node/pack_agreement.h */
    SETTING_REGISTER = 62,            /* id 0; meta/register/register_codec.h */
    SETTING_RETIRED_GROUP = 64,       /* id: group; meta/range_recovery.h */
    SETTING_REINSTALLED = 65,         /* id 0; meta/range_recovery.h */
    SETTING_RANGES_OFFERED = 66,      /* id: node id; meta/client_adoption.c */
    SETTING_ADOPTION = 67,            /* meta/state/state_range_recovery.h */
    SETTING_RANGES = 70,              /* id: enum range_threshold; node/ranges/range_settings.h */
    SETTING_ABANDONED_KEY = 81,       /* id 0; node/credentials/abandoned_key.h */
    SETTING_REPLICA_HOLDS = 82,       /* id: group; meta/replica_holds.h */
    SETTING_KEYS_CHANGED = 83,        /* id 0; meta/state/state_backup.h */
    SETTING_CHECK = 87,               /* id: enum check_row; node/recover/check_record.h */
    SETTING_UNREADABLE_OVERFLOW = 88, /* id: a hash; storaged/repair/losses.h */
    SETTING_SUPERSEDED_RANGES = 89,   /* id: part of a drive id; meta/superseded.h */
    SETTING_LOST_FOUND = 90,          /* id: node id, or 0; node/recover/lost_found_task.h */
    SETTING_CATALOG_MERGED = 84,      /* id: node id; node/recover/catalog_merger.c */
    SETTING_ACCESS_MARK = 85,         /* meta/state/state_catalog.h */
    SETTING_PROVISIONED_SECRET = 97,  /* id: a fingerprint; provision_history.h */
    SETTING_UPGRADE = 110,            /* id 0; node/upgrade_decision.h */
    SETTING_MISSED_FREES = 120,       /* id: part of a drive id; storaged/repair/missed_frees.h */
    SETTING_SITE = 130,               /* id: enum site_row; meta/site_fence.h */
    SETTING_SITE_REMOVAL = 131,       /* id: the bucket's link; meta/site_fence.h */
    SETTING_SITE_DISCARD = 132,       /* id: bucket; node/site/site_removal.h */
    SETTING_SITE_POINT = 133,         /* id: generation; meta/recovery_points.h */
    SETTING_SITE_ACCESS = 134,        /* id: bucket; node/site/site_waiting.h */
    SETTING_SITE_DELETED = 135,       /* id: bucket; node/site/site_cut_buckets.h */
    SETTING_IMPORT_NOTICE = 140,      /* id: a hash, or 0; gateway/import_notices.h */
    SETTING_IDLE_UPLOADS = 145,       /* id 0; gateway/expiry.h */
    SETTING_PLANNED_STOPS = 150,      /* id 0; meta/planned_stops.h */
    SETTING_BILL_REQUESTS = 160,      /* id: account, day and page; node/bill/bill_rows.h */
    SETTING_BILL_SAMPLES = 161,       /* likewise */
    SETTING_BILL_DAYS = 162,          /* id: day, or 0; node/bill/bill_days.h */
    SETTING_KEY_USES = 163,           /* id: part of a hash; gateway/key_uses.h */
};

enum {
    META_SETTING_BYTES_MAX = 4096,
    META_SETTING_LIST_MAX = 256,
};

/* Set a value; an empty one removes the setting. If `expected` is not NULL, the change applies only
 * while the setting has that value (empty: is not set), otherwise ERR_PRECONDITION.
 * ERR_LIMIT: the value is too long. */
enum err meta_setting_put(struct io *io, struct meta_client *client, enum setting_kind kind,
                          uint64_t id, const struct slice *expected, struct slice value);

/* The value replaces the contents of *out_value, which has room for META_SETTING_BYTES_MAX.
 * ERR_NOT_FOUND. */
enum err meta_setting_find(struct io *io, struct meta_client *client, enum setting_kind kind,
                           uint64_t id, struct bytes *out_value);

struct setting_page {
    struct setting {
        uint64_t id;
        struct bytes value;
    } settings[META_SETTING_LIST_MAX];
    uint32_t count;
    bool truncated; /* continue from the last id + 1 */
};
/* Accepts NULL. */
void setting_page_free(struct setting_page *page);
DEFINE_AUTO(setting_page, setting_page_free)

/* The settings of one kind with an id of at least `from`, in ascending order. */
enum err meta_setting_list(struct io *io, struct meta_client *client, enum setting_kind kind,
                           uint64_t from, struct setting_page **out_page);
