/* See admin_routes.h. admin_routes.json has the summary and the schemas of each row, and
 * `./dev docs` generates docs/reference/admin-api.json from both files. */
#include "admin_routes.h"

#include "admin_explain.h"
#include "admin_holds.h"
#include "admin_keys.h"
#include "admin_problems.h"
#include "admin_recovery.h"
#include "admin_removal.h"
#include "admin_replication.h"
#include "admin_report.h"
#include "admin_sessions.h"
#include "admin_snapshots.h"
#include "admin_traffic.h"
#include "admin_usage.h"
#include "gateway/access_edit.h"
#include "gateway/target_definition.h"
#include "load_list.h"
#include "meta/planned_stops.h"
#include "meta/rate_limits.h"
#include "site.h"

/* clang-format off */
#define IF_TYPE(type, handler) _Generic((handler), type *: (handler), default: NULL) /* NOLINT */
#define HANDLER(fn) .handle = IF_TYPE(admin_handler_fn, fn), .run = IF_TYPE(admin_route_fn, fn)
#define GET(route, handler) .method = "GET", .path = (route), HANDLER(handler)
#define POST(route, handler) .method = "POST", .path = (route), HANDLER(handler)
#define PRIMARY_POST(route, handler) POST(route, handler), .needs_primary = true
#define PUBLIC .access = ROUTE_PUBLIC
#define TEAMS .for_teams = true
#define PROBE .access = ROUTE_PROBE, .ignores_query = true, .serves_while_starting = true
#define STATUS .needs = NEEDS(SERVER_INFO), PUBLIC, .ignores_query = true
#define TAKES(...) .parameters = (const struct admin_parameter[]){__VA_ARGS__, {0}}
#define FIELDS(...) .fields = (const char *const[]){__VA_ARGS__, NULL}

#define TEXT(text) .name = (text), .type = PARAMETER_TEXT
#define LIST(text) .name = (text), .type = PARAMETER_LIST
#define SWITCH(text) .name = (text), .type = PARAMETER_SWITCH
#define NUMBER(text, from, to) .name = (text), .type = PARAMETER_NUMBER, .min = (from), .max = (to)
#define OR(...) .words = (const char *const[]){__VA_ARGS__, NULL}
#define WORD(text, ...) .name = (text), .type = PARAMETER_WORD, OR(__VA_ARGS__)
#define REQUIRED .presence = PARAMETER_REQUIRED
#define ALTERNATIVE .presence = PARAMETER_ALTERNATIVE

/* 2^53 is exact in every JSON parser. Zero is refused because it means "no limit" to some products
 * and "nothing" to others. */
#define LIMIT(text) NUMBER(text, 1, UINT64_C(1) << 53), OR("none")
#define NAME {TEXT("name"), REQUIRED}
#define RECORD(text) TEXT(text), .names_record = true
#define RECORD_NAME {RECORD("name"), REQUIRED}
#define BUCKET {TEXT("bucket"), REQUIRED}
#define ESTIMATE {SWITCH("dry-run")}, {SWITCH("allow-lower-parity")}
#define IDENTITIES {LIST("identities"), .needs = NEEDS(CREATE_KEY)}, \
                   {LIST("admit"), .needs = NEEDS(CREATE_KEY)},      \
                   {LIST("expel"), .needs = NEEDS(CREATE_KEY)}
#define POLICIES {LIST("policies"), .needs = NEEDS(ATTACH_POLICY)},                                \
                 {LIST("attach"), .needs = NEEDS(ATTACH_POLICY)},                                  \
                 {LIST("detach"), .needs = NEEDS(ATTACH_POLICY)}
#define DECLARATION BUCKET, {TEXT("tenant"), REQUIRED}, {TEXT("tenant_id"), REQUIRED},             \
                    {TEXT("id"), REQUIRED}, {NUMBER("generation", 1, UINT64_C(1) << 53), REQUIRED}
#define TARGET_FIELDS .fields = TARGET_DEFINITION_FIELDS
#define LINK_FIELDS FIELDS("access_key", "secret_key", "region", "ca", "annotation")

const struct admin_route ADMIN_ROUTES[] = {
    {GET("/health/live", admin_show_live), PROBE},
    {GET("/health/ready", admin_show_ready), PROBE, TAKES({SWITCH("budget")})},
    {GET("/metrics", admin_show_metrics), .needs = NEEDS(PROMETHEUS), PUBLIC,
     .ignores_query = true, .serves_while_starting = true},
    {GET("/metrics/buckets", admin_show_bucket_metrics), .needs = NEEDS(PROMETHEUS),
     .ignores_query = true},
    {GET("/log", admin_show_log_level), STATUS},
    {POST("/log", admin_set_log_level), .needs = NEEDS(CONFIG_UPDATE),
     TAKES({WORD("level", "error", "warn", "info", "debug"), REQUIRED})},
    {POST("/restart", admin_restart), .needs = NEEDS(SERVICE_RESTART), TAKES({SWITCH("dry-run")})},

    {GET("/problems", admin_list_problems), STATUS, TAKES({SWITCH("all")})},
    {GET("/cluster", admin_show_cluster), STATUS},
    {GET("/capacity", admin_show_capacity), STATUS},
    {GET("/hosts/removals", admin_list_removals), STATUS, .timeout_s = 15},
    {POST("/hosts/remove", admin_remove_hosts), .needs = NEEDS(DECOMMISSION), .timeout_s = 15,
     TAKES({TEXT("hosts"), REQUIRED}, ESTIMATE)},
    {POST("/hosts/cancel-removal", admin_cancel_removal), .needs = NEEDS(DECOMMISSION),
     .timeout_s = 15, TAKES({TEXT("host"), REQUIRED})},
    {GET("/hosts/can-stop", admin_can_stop), .needs = NEEDS(SERVER_INFO), .timeout_s = 20,
     TAKES({TEXT("hosts"), REQUIRED})},
    {GET("/hosts/stops", admin_list_stops), STATUS, .timeout_s = 5},
    {POST("/hosts/announce-stop", admin_announce_stop), .needs = NEEDS(DECOMMISSION),
     .timeout_s = 20, TAKES({TEXT("hosts"), REQUIRED}, {SWITCH("force")},
                            {NUMBER("seconds", 1, PLANNED_STOP_S_MAX), REQUIRED})},
    {POST("/hosts/cancel-stop", admin_cancel_stop), .needs = NEEDS(DECOMMISSION), .timeout_s = 20,
     TAKES({TEXT("hosts"), REQUIRED})},
    {POST("/hosts/pre-stop", admin_prepare_stop), .needs = NEEDS(DECOMMISSION), .timeout_s = 20},
    {GET("/hosts/versions", admin_list_versions), STATUS},
    {GET("/upgrade", admin_show_upgrade), STATUS, .timeout_s = 5},
    {POST("/upgrade/hold", admin_hold_upgrade), .needs = NEEDS(CONFIG_UPDATE), .timeout_s = 10},
    {POST("/upgrade/finalize", admin_finalize_upgrade), .needs = NEEDS(CONFIG_UPDATE),
     .timeout_s = 20},
    {GET("/imports", admin_list_imports), .needs = NEEDS(SERVER_INFO), .timeout_s = 10},
    {POST("/imports/acknowledge", admin_acknowledge_import), .needs = NEEDS(CONFIG_UPDATE),
     .timeout_s = 10, TAKES({TEXT("id"), REQUIRED})},
    {GET("/drives", admin_list_drives), STATUS},
    {POST("/drives/add", admin_add_drive), .needs = NEEDS_ALL, .timeout_s = 15,
     TAKES({TEXT("directory"), REQUIRED}, {SWITCH("fast")})},
    {POST("/drives/drain", admin_drain), .needs = NEEDS(DECOMMISSION), .timeout_s = 10,
     TAKES({TEXT("id"), REQUIRED})},
    {POST("/drives/undrain", admin_undrain), .needs = NEEDS(DECOMMISSION), .timeout_s = 10,
     TAKES({TEXT("id"), REQUIRED})},
    {POST("/drives/acknowledge", admin_acknowledge_drive), .needs = NEEDS(HEAL), .timeout_s = 10,
     TAKES({TEXT("id"), REQUIRED})},
    {GET("/scrub", admin_show_scrub), STATUS},
    {POST("/scrub", admin_begin_scrub), .needs = NEEDS(HEAL)},
    {GET("/tasks", admin_list_tasks), STATUS},

    {GET("/trace", admin_trace), .needs = NEEDS(SERVER_TRACE),
     TAKES({TEXT("bucket")}, {TEXT("user")}, {TEXT("status")}, {TEXT("min_duration")},
           {NUMBER("seconds", 1, UINT32_MAX)})},
    {GET("/top", admin_show_top), .needs = NEEDS(SERVER_TRACE),
     TAKES({WORD("sort", "requests", "bytes", "errors")}, {WORD("period", "minute", "hour")},
           {NUMBER("limit", 1, LOAD_RANKS_MAX)}, {TEXT("host")})},
    {GET("/traffic/history", admin_show_traffic_history), .needs = NEEDS(SERVER_INFO),
     TAKES({TEXT("host")})},
    {GET("/metrics/traffic", admin_show_traffic_metrics), .needs = NEEDS(PROMETHEUS),
     .ignores_query = true},
    {GET("/report", admin_show_report),
     .needs = NEEDS(SERVER_INFO) | NEEDS(PROMETHEUS) | NEEDS(SERVER_TRACE),
     TAKES({TEXT("host")})},
    /* Users need no right to ask about themselves; see admin_rights.c. */
    {GET("/access/explain", admin_explain), TEAMS, .needs = NEEDS(LIST_USERS) | NEEDS(GET_POLICY),
     .timeout_s = 10, TAKES({RECORD("user"), REQUIRED}, {TEXT("action"), REQUIRED},
                            {TEXT("bucket")}, {TEXT("key")}, {LIST("prefix")})},

    {GET("/redundancy", admin_show_redundancy), STATUS, .timeout_s = 15},
    {POST("/redundancy", admin_set_redundancy), .needs = NEEDS(CONFIG_UPDATE), .timeout_s = 15,
     TAKES({TEXT("profile"), REQUIRED}, ESTIMATE)},
    {GET("/classes", admin_list_classes), STATUS, .timeout_s = 15},
    {POST("/classes", admin_set_class), .needs = NEEDS(CONFIG_UPDATE), .timeout_s = 15,
     TAKES({TEXT("class"), REQUIRED}, {TEXT("profile")}, {WORD("drives", "fast", "ordinary")},
           {WORD("compression", "on", "off", "auto")}, ESTIMATE)},
    {GET("/rebalance", admin_show_rebalance), .needs = NEEDS(SERVER_INFO), PUBLIC,
     TAKES({SWITCH("cached")})},
    {POST("/rebalance/pause", admin_pause_rebalance), .needs = NEEDS(REBALANCE), .timeout_s = 10},
    {POST("/rebalance/resume", admin_resume_rebalance), .needs = NEEDS(REBALANCE), .timeout_s = 10},
    {POST("/rebalance/limit", admin_limit_rebalance), .needs = NEEDS(REBALANCE), .timeout_s = 10,
     TAKES({LIMIT("bytes_per_second"), REQUIRED})},
    {POST("/rebalance/repair-share", admin_set_repair_share), .needs = NEEDS(REBALANCE),
     .timeout_s = 10, TAKES({NUMBER("percent", 10, 100), OR("auto"), REQUIRED})},

    /* The bounds of ranges are object keys. */
    {GET("/ranges", admin_list_ranges), .needs = NEEDS(INSPECT_DATA), .ignores_query = true,
     .timeout_s = 20},
    {POST("/ranges/split", admin_split_range), .needs = NEEDS(REBALANCE), .timeout_s = 20,
     TAKES(BUCKET, {LIST("key")})},
    {POST("/ranges/settings", admin_set_range_threshold), .needs = NEEDS(CONFIG_UPDATE),
     .timeout_s = 20,
     TAKES({TEXT("split_bytes"), ALTERNATIVE}, {TEXT("split_operations"), ALTERNATIVE})},
    {GET("/ranges/bucket", admin_show_bucket_ranges), .needs = NEEDS(INSPECT_DATA), .timeout_s = 20,
     TAKES(BUCKET)},
    {POST("/ranges/bucket", admin_keep_bucket_together), .needs = NEEDS(CONFIG_UPDATE),
     .timeout_s = 20, TAKES(BUCKET, {WORD("keep_together", "on", "off", "auto"), REQUIRED})},
    {POST("/ranges/recover", admin_recover_range), .needs = NEEDS(ACCEPT_RECOVERY),
     TAKES({TEXT("id"), REQUIRED}, {SWITCH("dry_run")}, {SWITCH("accept_loss")},
           {SWITCH("abandon")})},
    {GET("/recovery", admin_show_recovery), STATUS},
    {POST("/recovery/discard", admin_discard_lost_found), .needs = NEEDS(ACCEPT_RECOVERY)},
    {POST("/recovery/resume", admin_resume_writes), .needs = NEEDS(ACCEPT_RECOVERY)},
    {POST("/recovery/accept", admin_accept_recovery), .needs = NEEDS(ACCEPT_RECOVERY),
     TAKES({SWITCH("force")})},
    {POST("/holds/release", admin_release_holds), .needs = NEEDS(ACCEPT_RECOVERY), .timeout_s = 20},

    {GET("/backup", admin_show_backup), .needs = NEEDS(SERVER_INFO), .ignores_query = true,
     .timeout_s = 15},
    {GET("/backup/list", admin_list_backups), .needs = NEEDS(SERVER_INFO), .ignores_query = true,
     .timeout_s = 15},
    {POST("/backup/now", admin_request_backup), .needs = NEEDS(CONFIG_UPDATE), .timeout_s = 15},
    /* Whoever chooses the destination and the passphrase obtains every secret of the cluster. */
    {POST("/backup/schedule", admin_schedule_backups), .needs = NEEDS_ALL, .timeout_s = 15,
     .lasting_act = "schedule backups",
     FIELDS("destination", "passphrase", "interval_seconds", "keep", "access_key", "secret_key",
            "session_token", "region", "ca")},
    {POST("/backup/disable", admin_disable_backups), .needs = NEEDS_ALL, .timeout_s = 15},

    /* A change of a key takes several requests to Vault. */
    {GET("/kms", admin_show_kms), .needs = NEEDS(KMS_KEY_STATUS), PUBLIC, .timeout_s = 5,
     .run_anonymous = admin_show_kms_redacted,
     TAKES({SWITCH("details"), .needs = NEEDS(KMS_KEY_STATUS)})},
    {POST("/kms/rewrap", admin_rewrap_kms), .needs = NEEDS(KMS_MANAGE_KEY), .timeout_s = 20,
     TAKES({SWITCH("force")})},
    {GET("/kms/keys", admin_list_kms_keys), .needs = NEEDS(KMS_KEY_STATUS), .timeout_s = 5},
    {GET("/kms/key", admin_show_kms_key), .needs = NEEDS(KMS_KEY_STATUS), .timeout_s = 5,
     TAKES(NAME)},
    {PRIMARY_POST("/kms/key/create", admin_create_kms_key),
     .needs = NEEDS(KMS_CREATE_KEY), .timeout_s = 20,
     TAKES(NAME)},
    {POST("/kms/key/rotate", admin_rotate_kms_key), .needs = NEEDS(KMS_MANAGE_KEY), .timeout_s = 20,
     TAKES(NAME, {SWITCH("force")})},
    {PRIMARY_POST("/kms/key/disable", admin_disable_kms_key), .needs = NEEDS(KMS_MANAGE_KEY),
     .timeout_s = 20, TAKES(NAME)},
    {PRIMARY_POST("/kms/key/enable", admin_enable_kms_key),
     .needs = NEEDS(KMS_MANAGE_KEY), .timeout_s = 20,
     TAKES(NAME)},

    {GET("/where", admin_show_places), .needs = NEEDS(INSPECT_DATA), .timeout_s = 15,
     TAKES(BUCKET, {TEXT("key"), REQUIRED})},
    {GET("/affected", admin_list_affected), .needs = NEEDS(INSPECT_DATA), .timeout_s = 15,
     TAKES({TEXT("bucket")}, {LIST("prefix")}, {WORD("state", "unavailable")},
           {NUMBER("limit", 1, ADMIN_AFFECTED_PAGE_MAX)}, {TEXT("marker")})},
    {GET("/buckets/usage", admin_list_usage), TEAMS,
     .needs = NEEDS(DATA_USAGE_INFO), .timeout_s = 10,
     TAKES({LIST("after")})},
    {GET("/buckets/quota", admin_show_quota), TEAMS,
     .needs = NEEDS(GET_BUCKET_QUOTA), TAKES(BUCKET)},
    {PRIMARY_POST("/buckets/quota", admin_set_quota), TEAMS, .needs = NEEDS(SET_BUCKET_QUOTA),
     TAKES(BUCKET, {LIMIT("bytes")}, {LIMIT("objects")})},
    {GET("/buckets/class", admin_show_bucket_class), TEAMS, .needs = NEEDS(GET_BUCKET_CLASS),
     .timeout_s = 10, TAKES(BUCKET)},
    {PRIMARY_POST("/buckets/class", admin_set_bucket_class), .needs = NEEDS(SET_BUCKET_CLASS),
     .timeout_s = 10, TAKES(BUCKET, {TEXT("class"), REQUIRED})},
    {GET("/buckets/slashes", admin_serve_bucket_slashes), .needs = NEEDS(INSPECT_DATA),
     .timeout_s = 20, TAKES(BUCKET)},
    {PRIMARY_POST("/buckets/slashes", admin_serve_bucket_slashes), .needs = NEEDS(CONFIG_UPDATE),
     .timeout_s = 20, TAKES(BUCKET, {WORD("slashes", "strip", "keep", "mixed"), REQUIRED})},

    {GET("/limits/all", admin_list_limits), TEAMS,
     .needs = NEEDS(GET_BUCKET_QUOTA) | NEEDS(LIST_USERS),
     .timeout_s = 20},
    {GET("/limits", admin_show_limits), TEAMS, .timeout_s = 10,
     TAKES({TEXT("bucket"), ALTERNATIVE, .needs = NEEDS(GET_BUCKET_QUOTA)},
           {RECORD("user"), ALTERNATIVE, .needs = NEEDS(LIST_USERS)})},
    {PRIMARY_POST("/limits", admin_set_limits), TEAMS,
     .needs = NEEDS(SET_BUCKET_QUOTA), .timeout_s = 20,
     TAKES({TEXT("bucket"), ALTERNATIVE},
           {RECORD("user"), ALTERNATIVE, .needs = NEEDS(CREATE_USER)},
           {NUMBER("requests", 1, RATE_REQUESTS_MAX), OR("none"), REQUIRED},
           {NUMBER("bytes", RATE_BYTES_MIN, RATE_BYTES_MAX), OR("none"), REQUIRED})},

    {GET("/snapshots", admin_list_snapshots), TEAMS,
     .needs = NEEDS(LIST_SNAPSHOTS), .timeout_s = 20,
     TAKES({TEXT("bucket")}, {LIST("after")})},
    {GET("/snapshots/diff", admin_diff_snapshot), TEAMS,
     .needs = NEEDS(LIST_SNAPSHOTS), .timeout_s = 20,
     TAKES(BUCKET, NAME, {TEXT("other")}, {LIST("prefix")}, {LIST("after")})},
    {POST("/snapshots/create", admin_create_snapshot), TEAMS, .needs = NEEDS(CREATE_SNAPSHOT),
     .timeout_s = 15, TAKES(BUCKET, NAME, {TEXT("lock_until"), .needs = NEEDS(LOCK_SNAPSHOT)})},
    {POST("/snapshots/lock", admin_lock_snapshot), .needs = NEEDS(LOCK_SNAPSHOT), .timeout_s = 20,
     TAKES(BUCKET, NAME, {TEXT("lock_until"), REQUIRED})},
    {POST("/snapshots/delete", admin_delete_snapshot), TEAMS, .needs = NEEDS(DELETE_SNAPSHOT),
     .timeout_s = 20, TAKES(BUCKET, NAME)},
    {PRIMARY_POST("/snapshots/restore", admin_restore_snapshot), TEAMS,
     .needs = NEEDS(RESTORE_SNAPSHOT),
     .timeout_s = 18, TAKES(BUCKET, NAME, {LIST("prefix")}, {SWITCH("dry_run")}, {TEXT("safety")},
           {TEXT("marker")})},
    /* A schedule deletes the snapshots that it no longer keeps. */
    {POST("/snapshots/schedule", admin_set_snapshot_schedule), .timeout_s = 20,
     .needs = NEEDS(CREATE_SNAPSHOT) | NEEDS(DELETE_SNAPSHOT),
     TAKES(BUCKET, NAME, {NUMBER("interval_seconds", 1, UINT32_MAX), REQUIRED},
           {NUMBER("keep", 1, UINT32_MAX), REQUIRED},
           {NUMBER("lock_seconds", 1, UINT32_MAX), .needs = NEEDS(LOCK_SNAPSHOT)})},
    {POST("/snapshots/schedule/remove", admin_remove_snapshot_schedule), .timeout_s = 20,
     .needs = NEEDS(CREATE_SNAPSHOT) | NEEDS(DELETE_SNAPSHOT), TAKES(BUCKET, NAME)},

    {GET("/targets", admin_list_targets), .needs = NEEDS(LIST_TARGETS), .timeout_s = 15},
    {GET("/targets/show", admin_show_target), .needs = NEEDS(LIST_TARGETS), .timeout_s = 15,
     TAKES(NAME)},
    {PRIMARY_POST("/targets/add", admin_add_target), .needs = NEEDS(SET_TARGET), .timeout_s = 15,
     TAKES(NAME), TARGET_FIELDS},
    {PRIMARY_POST("/targets/update", admin_update_target),
     .needs = NEEDS(SET_TARGET), .timeout_s = 15,
     TAKES(NAME), TARGET_FIELDS},
    {POST("/targets/test", admin_test_target), .needs = NEEDS(SET_TARGET), .timeout_s = 15,
     TAKES(NAME)},
    {POST("/targets/purge", admin_purge_target), .needs = NEEDS(SET_TARGET), .timeout_s = 15,
     TAKES(NAME)},
    {PRIMARY_POST("/targets/remove", admin_remove_target),
     .needs = NEEDS(SET_TARGET), .timeout_s = 15,
     TAKES(NAME, {SWITCH("force")})},

    /* Whoever chooses a target obtains the bucket's objects, whatever its policy says. */
    {GET("/replication", admin_show_replication), .needs = NEEDS_ALL, .timeout_s = 20,
     TAKES({TEXT("bucket")}, {LIST("after")}, {SWITCH("check")})},
    {GET("/replication/verify", admin_verify_replication), .needs = NEEDS_ALL, .timeout_s = 55,
     TAKES(BUCKET, {TEXT("target")}, {LIST("prefix")}, {SWITCH("data")}, {LIST("cursor")})},
    {POST("/replication/add", admin_add_replication), .needs = NEEDS_ALL, .timeout_s = 55,
     .lasting_act = "add a replication target", LINK_FIELDS,
     TAKES(BUCKET, {TEXT("target"), REQUIRED}, {LIST("prefix")}, {SWITCH("deletions")},
           {TEXT("storage_class")}, {LIMIT("bytes_per_second")}, {SWITCH("no_rule")})},
    {POST("/replication/set", admin_set_replication), .needs = NEEDS_ALL, .timeout_s = 55,
     .lasting_act = "change a replication target", LINK_FIELDS,
     TAKES(BUCKET, {TEXT("target")}, {LIMIT("bytes_per_second")}, {SWITCH("paused")})},
    {POST("/replication/resync", admin_resync_replication), .needs = NEEDS_ALL, .timeout_s = 20,
     TAKES(BUCKET, {TEXT("target")})},
    {POST("/replication/skip", admin_skip_replication), .needs = NEEDS_ALL, .timeout_s = 20,
     TAKES(BUCKET, {TEXT("target")})},
    {POST("/replication/remove", admin_remove_replication), .needs = NEEDS_ALL, .timeout_s = 20,
     TAKES(BUCKET, {TEXT("target")})},

    {PRIMARY_POST("/provision", admin_provision), .needs = NEEDS_ALL, TAKES({SWITCH("dry_run")}),
     .lasting_act = "apply a provisioning file", FIELDS("file", "inputs", "dry_run")},

    /* The other site obtains every object and every secret. */
    {GET("/site", admin_show_site), .needs = NEEDS_ALL, .timeout_s = 15},
    {POST("/site/add", admin_add_site), .needs = NEEDS_ALL, .timeout_s = 55,
     .lasting_act = "pair sites", TAKES({SWITCH("allow_http")}),
     FIELDS("url", "own_url", "access_key", "secret_key", "ca", "own_ca")},
    {GET("/site/unshared", admin_list_site_unshared), .needs = NEEDS_ALL, .timeout_s = 20},
    {POST("/site/switch", admin_switch_site), .needs = NEEDS_ALL, .timeout_s = 15},
    {POST("/site/cancel", admin_cancel_site_change), .needs = NEEDS_ALL, .timeout_s = 15},
    {POST("/site/promote", admin_promote_site), .needs = NEEDS_ALL, .timeout_s = 15,
     TAKES({SWITCH("accept_loss")}, {TEXT("to")}, {SWITCH("everything")}, {SWITCH("merge")},
           {SWITCH("dry_run")})},
    {GET("/site/points", admin_list_site_points), .needs = NEEDS_ALL, .timeout_s = 100,
     TAKES({TEXT("since")})},
    {GET("/site/changes", admin_list_site_changes), .needs = NEEDS_ALL, .timeout_s = 20,
     TAKES(BUCKET, {TEXT("since")}, {TEXT("after")}, {NUMBER("after_stamp", 1, INT64_MAX)})},
    {POST("/site/keep", admin_keep_site_points), .needs = NEEDS_ALL, .timeout_s = 15,
     TAKES({NUMBER("seconds", 1, SITE_KEEP_S_MAX), REQUIRED})},
    {POST("/site/review", admin_review_site), .needs = NEEDS_ALL, .timeout_s = 15,
     TAKES({TEXT("bucket")}, {SWITCH("dry_run")})},
    {POST("/site/resume", admin_resume_site), .needs = NEEDS_ALL, .timeout_s = 15,
     TAKES({SWITCH("dry_run")})},
    {POST("/site/remove", admin_remove_site), .needs = NEEDS_ALL, .timeout_s = 15},
    {POST("/site/discard", admin_discard_site_bucket), .needs = NEEDS_ALL, .timeout_s = 15,
     TAKES({TEXT("bucket"), ALTERNATIVE}, {TEXT("point"), ALTERNATIVE}, {SWITCH("accept_loss")})},
    {POST("/site/merge", admin_merge_site_point), .needs = NEEDS_ALL, .timeout_s = 55,
     TAKES(BUCKET, {TEXT("point"), REQUIRED}, {TEXT("after")}, {SWITCH("dry_run")})},

    {GET("/tenants", admin_list_tenants), .needs = NEEDS_ALL, .timeout_s = 20},
    {PRIMARY_POST("/tenants/bucket", admin_declare_tenant_bucket),
     .needs = NEEDS_ALL, .timeout_s = 20,
     .lasting_act = "provide a bucket to a tenant", TAKES(DECLARATION, {LIMIT("quota")}),
     FIELDS("settings", "shares")},
    {PRIMARY_POST("/tenants/assign", admin_assign_tenant_bucket),
     .needs = NEEDS_ALL, .timeout_s = 20,
     .lasting_act = "assign a bucket to a tenant",
     TAKES(BUCKET, {TEXT("tenant")}, {TEXT("tenant_id")})},
    {PRIMARY_POST("/tenants/grant", admin_grant_tenant), .needs = NEEDS_ALL, .timeout_s = 20,
     .lasting_act = "grant access to a tenant",
     TAKES(DECLARATION, {TEXT("issuer"), REQUIRED}, {WORD("access", "read", "write"), REQUIRED},
           {LIST("prefix")})},
    {PRIMARY_POST("/tenants/revoke", admin_revoke_tenant), .needs = NEEDS_ALL, .timeout_s = 20,
     TAKES({TEXT("id"), REQUIRED})},

    {GET("/accounts", admin_list_accounts), TEAMS, .needs = NEEDS(DATA_USAGE_INFO), .timeout_s = 20,
     TAKES({LIST("after")})},
    {GET("/accounts/show", admin_show_account), TEAMS, .needs = NEEDS(DATA_USAGE_INFO),
     .timeout_s = 20, TAKES(NAME)},
    {PRIMARY_POST("/accounts/set", admin_set_account), .needs = NEEDS_ALL, .timeout_s = 55,
     TAKES(NAME, {SWITCH("existing")}), .fields = ACCOUNT_SETTINGS},
    {PRIMARY_POST("/accounts/remove", admin_remove_account), .needs = NEEDS_ALL, .timeout_s = 20,
     TAKES(NAME)},
    {GET("/bill", admin_show_bill), TEAMS, .needs = NEEDS(DATA_USAGE_INFO), .timeout_s = 55,
     TAKES({TEXT("from")}, {TEXT("to")}, {TEXT("account")}, {TEXT("bucket")},
           {WORD("by", "account", "bucket")}, {WORD("per", "period", "day")},
           {WORD("format", "json", "csv")}, {LIST("after")})},
    {GET("/review/bucket", admin_review_bucket), TEAMS, .timeout_s = 55,
     .needs = NEEDS(LIST_USERS) | NEEDS(GET_POLICY), TAKES(BUCKET, {LIST("after")})},
    {GET("/review/public", admin_review_public), TEAMS, .timeout_s = 55,
     .needs = NEEDS(LIST_USERS) | NEEDS(GET_POLICY), TAKES({LIST("after")})},
    {GET("/review/keys", admin_review_keys), TEAMS, .timeout_s = 55, .needs = NEEDS(LIST_USERS),
     TAKES({NUMBER("days", 0, 3650)}, {LIST("after")})},

    {GET("/access", admin_list_access), TEAMS, .needs = NEEDS(LIST_USERS), .ignores_query = true,
     TAKES({SWITCH("key-options")})},
    {PRIMARY_POST("/access/user", admin_change_user), TEAMS, .needs = NEEDS(CREATE_USER),
     TAKES(RECORD_NAME, {SWITCH("existing")}, POLICIES,
           {LIST("groups"), .needs = NEEDS(ADD_USER_TO_GROUP) | NEEDS(REMOVE_USER_FROM_GROUP)},
           {LIST("join"), .needs = NEEDS(ADD_USER_TO_GROUP)},
           {LIST("leave"), .needs = NEEDS(REMOVE_USER_FROM_GROUP)},
           /* A subject, like a key, lets somebody act as the user. */
           {LIST("subjects"), .needs = NEEDS(CREATE_KEY)},
           {SWITCH("disabled"), .needs = NEEDS(DISABLE_USER),
            .needs_if_false = NEEDS(ENABLE_USER)})},
    {PRIMARY_POST("/access/group", admin_set_group), TEAMS, .needs = NEEDS(ADD_USER_TO_GROUP),
     TAKES(RECORD_NAME, {SWITCH("existing")}, POLICIES, IDENTITIES,
           {SWITCH("disabled"), .needs = NEEDS(ATTACH_POLICY),
            .needs_if_false = NEEDS(ATTACH_POLICY)})},
    {GET("/access/policy", admin_show_policy), TEAMS,
     .needs = NEEDS(GET_POLICY), TAKES(RECORD_NAME)},
    {PRIMARY_POST("/access/policy", admin_set_policy), TEAMS,
     .needs = NEEDS(CREATE_POLICY), TAKES(RECORD_NAME),
     .takes_document = true},
    {PRIMARY_POST("/access/dialect", admin_set_dialect), .needs = NEEDS_ALL,
     TAKES({WORD("dialect", "aws", "minio"), REQUIRED})},
    /* These are for the keys of other users; admin_rights.c decides about the caller's own. */
    {PRIMARY_POST("/access/key", admin_make_key), TEAMS,
     .needs = NEEDS(CREATE_KEY) | NEEDS(CREATE_USER),
     TAKES({RECORD("user"), REQUIRED}, {SWITCH("existing")}, {TEXT("ldap-username")}),
     FIELDS("access_key", "secret_key", "user", "policy", "expires", "disabled", "name",
            "description", "service_account", "maker", "public_key")},
    {GET("/access/keys", admin_list_keys), TEAMS, .needs = NEEDS(LIST_USERS),
     TAKES({RECORD("user"), ALTERNATIVE}, {LIST("after"), ALTERNATIVE})},
    {PRIMARY_POST("/access/remove", admin_remove_access), TEAMS,
     TAKES({RECORD("user"), ALTERNATIVE, .needs = NEEDS(DELETE_USER)},
           {RECORD("group"), ALTERNATIVE, .needs = NEEDS(REMOVE_USER_FROM_GROUP)},
           {RECORD("policy"), ALTERNATIVE, .needs = NEEDS(DELETE_POLICY)},
           {TEXT("key"), ALTERNATIVE, .needs = NEEDS(REMOVE_KEY) | NEEDS(CREATE_USER)})},
    {POST("/access/revoke", admin_revoke_session), .needs = NEEDS(DISABLE_USER), .timeout_s = 15,
     TAKES({TEXT("session"), REQUIRED})},
    {0},
};
/* clang-format on */

const struct admin_route *admin_route_find(const struct exchange *exchange)
{
    struct slice path = slice_first(exchange->head.target, slice_find(exchange->head.target, '?'));
    struct slice method = exchange_is_head(exchange) ? SLICE_LITERAL("GET") : exchange->head.method;
    /* HAProxy checks health with OPTIONS by default, so the status must be that of GET. */
    bool is_options = slice_equal_text(method, "OPTIONS");
    for (const struct admin_route *route = ADMIN_ROUTES; route->path != NULL; route++) {
        if (slice_equal_text(path, route->path) &&
            (is_options ? route->access == ROUTE_PROBE : slice_equal_text(method, route->method)))
            return route;
    }
    return NULL;
}

static uint64_t named_actions(const struct admin_route *route)
{
    uint64_t actions = route->needs == NEEDS_ALL ? 0 : route->needs;
    for (const struct admin_parameter *row = route->parameters; row != NULL && row->name != NULL;
         row++)
        actions |= row->needs | row->needs_if_false;
    return actions;
}

uint64_t admin_routes_primary_actions(void)
{
    uint64_t refused = 0;
    uint64_t served = 0;
    for (const struct admin_route *route = ADMIN_ROUTES; route->path != NULL; route++) {
        if (route->needs_primary)
            refused |= named_actions(route);
        else
            served |= named_actions(route);
    }
    return refused & ~served;
}

/* --- the table as JSON --- */

static json_t *describe_words(const char *const *words)
{
    json_t *list = json_array();
    for (; words != NULL && *words != NULL; words++)
        (void)json_array_append_new(list, json_string(*words));
    return list;
}

static json_t *describe_needs(uint64_t needs)
{
    json_t *list = needs == NEEDS_ALL ? json_pack("[s]", "admin:*") : json_array();
    for (unsigned action = 0; needs != NEEDS_ALL && action < ADMIN_ACTION_COUNT; action++) {
        if ((needs >> action & 1) != 0)
            (void)json_array_append_new(list, json_string(s3_admin_action_name(action)));
    }
    return list;
}

static json_t *describe_parameters(const struct admin_parameter *row)
{
    static const char *const types[] = {[PARAMETER_TEXT] = "text",
                                        [PARAMETER_LIST] = "list",
                                        [PARAMETER_SWITCH] = "switch",
                                        [PARAMETER_NUMBER] = "number",
                                        [PARAMETER_WORD] = "word"};
    json_t *list = json_array();
    for (; row != NULL && row->name != NULL; row++)
        (void)json_array_append_new(
            list, json_pack("{s:s, s:s, s:I, s:I, s:b, s:b, s:o, s:o, s:o}", "name", row->name,
                            "type", types[row->type], "min", (json_int_t)row->min, "max",
                            (json_int_t)row->max, "required", row->presence == PARAMETER_REQUIRED,
                            "alternative", row->presence == PARAMETER_ALTERNATIVE, "words",
                            describe_words(row->words), "needs", describe_needs(row->needs),
                            "needs_if_false", describe_needs(row->needs_if_false)));
    return list;
}

void admin_routes_print(FILE *out)
{
    static const char *const access[] = {
        [ROUTE_PRIVATE] = "private", [ROUTE_PUBLIC] = "public", [ROUTE_PROBE] = "probe"};
    json_auto_t *list = json_array();
    for (const struct admin_route *row = ADMIN_ROUTES; row->path != NULL; row++)
        (void)json_array_append_new(
            list, json_pack("{s:s, s:s, s:s, s:o, s:o, s:o, s:b, s:b, s:b, s:b}", "method",
                            row->method, "path", row->path, "access", access[row->access], "needs",
                            describe_needs(row->needs), "parameters",
                            describe_parameters(row->parameters), "fields",
                            describe_words(row->fields), "takes_document", row->takes_document,
                            "ignores_query", row->ignores_query, "serves_while_starting",
                            row->serves_while_starting, "for_teams", row->for_teams));
    (void)json_dumpf(list, out, JSON_INDENT(1)); /* the reader rejects truncated JSON */
}
