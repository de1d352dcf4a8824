/* The table of node/problems.h. After a change, run tests/e2e/problems.py to update the manual.
 * Codes and bits are released: never reuse one. */
#include "node/problems.h"

#include "cluster/connections.h"
#include "problem_check.h"

#define PER_HOST .is_per_host = true
#define READS_METADATA .reads_metadata = true
#define ACTION .is_action = true
#define BIT(number) .bit = 1u << (number)

const struct problem PROBLEMS[] = {
    /* --- the metadata, without which nothing else can be done --- */
    {"metadata_unavailable", SEVERITY_CRITICAL, check_metadata_available,
     "some or all of the metadata is unavailable",
     "bring back the offline hosts or drives; if they are gone for good, run `shale recover "
     "--dry-run`",
     .stops = SERVICE_READS | SERVICE_WRITES},
    {"metadata_disputed", SEVERITY_CRITICAL, check_dispute,
     "metadata replicas have diverged and no majority agrees", "start or upgrade the other hosts",
     BIT(5), ACTION},
    {"recovery_conflict", SEVERITY_CRITICAL, check_recovery_conflict,
     "another host was recovered independently", "see `shale admin recovery`", BIT(6), ACTION},
    {"metadata_below_target", SEVERITY_ERROR, check_metadata_target,
     "the metadata tolerates fewer failures than it should",
     .remedy = "bring back or replace the offline hosts or drives, and free space on full ones"},
    {"metadata_diverged", SEVERITY_WARNING, check_metric,
     "has replaced a metadata replica that diverged",
     "unless other hosts were restored from copies, check its memory and its drives; then restart "
     "it",
     .metric = "shale_meta_hash_mismatches_total", BIT(7), PER_HOST},

    /* --- hosts and drives --- */
    {"host_offline", SEVERITY_ERROR, check_hosts, "is offline",
     "start it, or replace or remove it; `shale admin hosts` shows the cause", PER_HOST},
    {"clock_wrong", SEVERITY_ERROR, check_clocks, "a host's clock is more than five minutes off",
     "`/health/ready` on that host shows the offset", ACTION},
    {"not_ready", SEVERITY_CRITICAL, check_readiness, "the queried host is not ready",
     .remedy = "`shale admin ready` shows what it is waiting for"},
    {"drive_failed", SEVERITY_ERROR, check_failed_drives,
     "has a drive that is missing, fenced, hanging, indexing or quarantined",
     "mount or replace the drive, unless its host is indexing it; see `shale admin drives` and "
     "the host's log",
     BIT(8), PER_HOST},
    {"drive_full", SEVERITY_ERROR, check_full_drives, "has a full drive",
     "add drives, or delete objects or snapshots; `shale admin usage` shows what takes the space",
     BIT(9), PER_HOST},
    {"drive_failing", SEVERITY_ERROR, check_metric,
     "has a drive with 100 or more new damaged shards or I/O errors",
     "replace the drive that `shale admin drives` marks; if the cause was elsewhere, run `shale "
     "admin drives acknowledge`",
     .metric = "shale_drives_failing", BIT(24), PER_HOST},
    {"drive_errors", SEVERITY_WARNING, check_metric,
     "has a drive with new damaged shards or I/O errors",
     "check the drive that `shale admin drives` marks, then replace it or run `shale admin drives "
     "acknowledge`",
     .metric = "shale_drives_with_errors", BIT(23), PER_HOST},
    {"drive_slow", SEVERITY_WARNING, check_metric,
     "has a drive that writes much more slowly than the others",
     "check or replace the drive that `shale admin drives` marks as slow",
     .metric = "shale_drives_slow", BIT(21), PER_HOST},
    {"metadata_drives_shared", SEVERITY_WARNING, check_metadata_drives_apart,
     "has a metadata drive that shares its file system with another drive",
     "give each metadata drive its own device, unless the device is a mirror",
     BIT(SHARED_METADATA_DRIVES_BIT), PER_HOST},
    {"transport_mixed", SEVERITY_ERROR, check_transports, "only some hosts have `--cluster-plain`",
     "set it on all or none", ACTION},

    /* --- data --- */
    {"data_unavailable", SEVERITY_CRITICAL, check_data_available, "some objects cannot be read",
     "bring back the missing drives or keys, and empty no drive; `shale admin unreadable` lists "
     "the objects",
     .stops = SERVICE_READS},
    {"writes_refused", SEVERITY_CRITICAL, check_writes_accepted,
     "new objects are refused because drives are full or offline",
     "free space, or bring back, replace or add drives", .stops = SERVICE_WRITES},
    {"data_below_target", SEVERITY_ERROR, check_data_target,
     "some objects tolerate fewer failures than they should",
     .remedy = "bring back or replace any offline drives; `shale admin repair` and `shale admin "
               "rebalance` show the progress"},
    {"writes_degraded", SEVERITY_WARNING, check_writes_profile,
     "new objects are spread over fewer drives than usual",
     .remedy = "bring back the offline drives, or free space"},
    {"rebalance_blocked", SEVERITY_WARNING, check_metric, "some data cannot be moved",
     "`shale admin rebalance` shows the cause", .metric = "shale_rebalance_blocked", BIT(10)},
    {"layout_mismatch", SEVERITY_WARNING, check_layout,
     "the hosts' roles, locations or drives do not fit the configured redundancy",
     .remedy = "compare `shale admin redundancy` with `shale admin hosts`, and change either"},
    {"recovery_not_accepted", SEVERITY_ERROR, check_recovery_hold,
     "space from before a recovery is not reclaimed", "see `shale admin recovery`", ACTION},
    {"space_held", SEVERITY_ERROR, check_held_space, "space is held for a lagging metadata replica",
     "bring back, replace or remove its host or drive, or run `shale admin holds release`", ACTION},

    /* --- listeners --- */
    {"certificate_invalid", SEVERITY_CRITICAL, check_certificate_validity,
     "has a TLS certificate that has expired or is not valid yet",
     "replace the certificate's files; the server reloads them within seconds", BIT(11), PER_HOST},
    {"certificate_expiring", SEVERITY_WARNING, check_certificate_expiry,
     "has a TLS certificate that expires soon",
     "replace the certificate's files; the server reloads them within seconds", BIT(12), PER_HOST},
    {"connections_exhausted", SEVERITY_WARNING, check_metric, "is queuing new connections",
     "raise its limit of open files or its memory, or reduce the number of clients",
     .metric = "shale_http_full", BIT(13), PER_HOST},
    {"cluster_secret_missing", SEVERITY_WARNING, check_metric,
     "the cluster has no secret, so whoever can use a host's address has full access",
     "set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD on every host, and restart them all",
     .metric = "shale_cluster_secret_missing"},
    /* A script may wait for the members before it starts the gateways. */
    {"gateway_missing", SEVERITY_WARNING, check_gateways, "no process serves S3",
     "start `shale gateway`", READS_METADATA},

    /* --- keys --- */
    {"key_unavailable", SEVERITY_CRITICAL, check_master_keys, "cannot use a master key",
     "`shale admin kms status` shows the cause", .metric = "shale_kms_problem", BIT(14), PER_HOST},
    {"key_change_incomplete", SEVERITY_ERROR, check_key_change,
     "is not configured with the cluster's master key",
     "give all hosts the same master key, and keep the former one; see `shale admin kms status`",
     .metric = "shale_kms_master_key_differs", BIT(15), PER_HOST},
    {"key_rewrap_failing", SEVERITY_ERROR, check_rewrap, "some data keys cannot be rewrapped",
     "`shale admin kms status` names the first object and the cause", READS_METADATA},
    {"vault_token_expiring", SEVERITY_ERROR, check_vault_token,
     "has a Vault token that expires soon and cannot be renewed",
     "replace the token, or the secret ID of the AppRole",
     .metric = "shale_kms_token_expiry_seconds", BIT(16), PER_HOST},
    {"seal_key_abandoned", SEVERITY_ERROR, check_seal_key,
     "some secrets were encrypted with an abandoned seal key",
     "set these secrets again, or restore a backup that has the key", READS_METADATA, ACTION},

    /* --- copies --- */
    {"backup_failing", SEVERITY_ERROR, check_backup,
     "the metadata backup has failed, is overdue or cannot be fully restored",
     "see `shale admin backup`", ACTION},
    {"snapshot_damaged", SEVERITY_ERROR, check_snapshots, "a recovery has damaged snapshots",
     "see `shale admin snapshot list`, save what you need, and delete them",
     .bit = HOST_DAMAGED_SNAPSHOTS, ACTION},
    {"snapshot_schedule_failing", SEVERITY_ERROR, check_schedules,
     "a snapshot schedule is failing or overdue",
     "see `shale admin snapshot schedule show` and the leader's log", .bit = HOST_FAILING_SCHEDULES,
     ACTION},
    {"replication_credentials_lost", SEVERITY_ERROR, check_replication_credentials,
     "the credentials of a replication target were encrypted with a lost seal key",
     "run `shale admin replication set BUCKET --new-credentials`",
     .bit = HOST_LOST_TARGET_CREDENTIALS, ACTION},
    {"replication_failing", SEVERITY_ERROR, check_replication, "replication is failing",
     "see `shale admin replication status`", .bit = HOST_FAILING_REPLICATION, ACTION},
    {"replication_behind", SEVERITY_WARNING, check_replication_lag,
     "a change has waited more than an hour for replication",
     "look for an error, a paused target or a low rate limit in `shale admin replication status`",
     BIT(17)},
    {"site_two_primaries", SEVERITY_CRITICAL, check_metric,
     "the other site has not confirmed a promotion, and may still accept writes",
     "keep clients away from it until the sites have contact, or run `shale admin site remove`",
     .metric = "shale_site_two_primaries", BIT(18)},
    {"site_failing", SEVERITY_ERROR, check_site, "the pair of sites has a problem",
     "see `shale admin site status`", READS_METADATA, ACTION},
    {"site_behind", SEVERITY_WARNING, check_site_lag,
     "the standby site is more than 15 minutes behind",
     "`shale admin site status` shows the backlog, which a promotion would lose", BIT(20)},

    /* --- other services --- */
    {"notification_failing", SEVERITY_ERROR, check_notifications,
     "events cannot be delivered to a notification target", "`shale admin targets` shows the cause",
     READS_METADATA, ACTION},
    {"notification_queue_full", SEVERITY_CRITICAL, check_notification_queues,
     "the queue of a notification target is full, so writes are rejected or events dropped",
     "repair the target or raise its limit; see `shale admin targets`", READS_METADATA, ACTION},
    {"import_unresolved", SEVERITY_ERROR, check_imports,
     "an import is unfinished, incomplete or unchecked", "see `shale admin imports`",
     READS_METADATA, ACTION},
    {"provisioning_skipped", SEVERITY_ERROR, check_metric, "skipped items of its provisioning file",
     "see its log", .metric = "shale_provision_skipped_items", .bit = HOST_SKIPPED_ITEMS, PER_HOST,
     ACTION},
    {"task_failing", SEVERITY_ERROR, check_tasks, "has a background task that keeps failing",
     "resolve any other problem first; `shale admin tasks` on that host shows the cause", BIT(19),
     PER_HOST},
    {0},
};
