/* The admin listener: probes for everybody, the rest for those that admin_guard.h and admin_auth.h
 * let pass. The table of routes is in admin_routes.c. */
#pragma once
#include "admin_auth.h"
#include "admin_guard.h"
#include "gateway/http.h"
#include "node/node.h"
#include "runtime/sync.h"

/* For POST /drives/add. It outlasts the node, whose owner restarts it with these drives too. */
struct admin_drives {
    /* Replace the directory in *path by the path of its drive. Returns why no drive can be there,
     * or NULL. All are for mem_free. May block. */
    char *(*examine)(struct admin_drives *drives, char **path);
    char *added[STORAGE_DRIVES_MAX];
    uint32_t added_count;
    uint64_t fast; /* bit i: added[i] is a fast drive */
};

struct admin {
    struct admin_guard guard;
    struct admin_auth auth;
    struct metrics *metrics;
    struct node *node;            /* NULL until it serves */
    const struct http_server *s3; /* NULL until it listens, and when it stops */
    bool serves_without_s3;       /* the same for a process without the gateway role */
    struct readiness_report readiness;
    const char *provisioning;   /* why provisioning delays readiness; NULL: it does not */
    uint32_t provision_skipped; /* items of the provisioning file, at this start */
    struct list running;        /* requests */
    struct signal request_ended;
    bool releases_node;
    _Atomic bool *restart_requested; /* set by POST /restart; the owner restarts the node */
    struct admin_drives *drives;     /* may be NULL */
};

/* Serves one route, after the checks that its row asks for (admin_routes.h); on reactor 0. The
 * structs are in admin_call.h. */
struct admin_call;
typedef struct admin_result admin_handler_fn(struct io *io, const struct admin_call *call);
/* The same for a route that sends its own response, such as a stream or plain text. */
typedef void admin_route_fn(struct io *io, const struct admin *admin, struct exchange *exchange);

/* Complete an admin whose options are set, before its listener starts. On reactor 0. */
void admin_init(struct admin *admin);
/* An http_handler_fn; `context` is the struct admin. */
void admin_serve(struct io *io, void *context, struct exchange *exchange);
/* Run `handler` as a request that admin_release_node waits for, so that it can use `node` unless
 * that is NULL. Responds with 503 instead while the node is stopping. */
void admin_track(struct io *io, struct admin *admin, struct exchange *exchange,
                 http_handler_fn *handler, void *context);
/* Serve a route for a caller who was authenticated elsewhere, inside admin_track. Every route then
 * requires its admin action. */
void admin_serve_caller(struct io *io, struct admin *admin, struct exchange *exchange,
                        const struct admin_caller *caller);
/* Give running requests a second to finish, cancel the rest, and clear `node`, which can then be
 * stopped. */
void admin_release_node(struct io *io, struct admin *admin);

/* --- admin_process.c --- */

admin_route_fn admin_show_live, admin_show_ready, admin_show_metrics;
admin_handler_fn admin_show_log_level, admin_set_log_level, admin_restart;

/* --- admin_cluster.c --- */

admin_route_fn admin_show_cluster;
admin_handler_fn admin_show_capacity;

/* --- admin_storage.c --- */

admin_handler_fn admin_list_drives, admin_add_drive, admin_drain, admin_undrain,
    admin_acknowledge_drive, admin_show_scrub, admin_begin_scrub;

/* --- admin_tasks.c --- */

admin_handler_fn admin_list_tasks;
void admin_render_task_metrics(struct io *io, struct bytes *out);

/* --- admin_access.c --- */

admin_handler_fn admin_list_access, admin_change_user, admin_set_group, admin_show_policy,
    admin_set_policy, admin_set_dialect, admin_make_key, admin_remove_access;

/* --- admin_accounts.c --- */

admin_handler_fn admin_list_accounts, admin_show_account, admin_set_account, admin_remove_account;

/* --- admin_bill.c --- */

admin_handler_fn admin_show_bill;

/* --- admin_review.c --- */

admin_handler_fn admin_review_bucket, admin_review_public;

/* --- admin_unused_keys.c --- */

admin_handler_fn admin_review_keys;

/* --- admin_site.c --- */

admin_handler_fn admin_show_site, admin_add_site, admin_switch_site, admin_cancel_site_change,
    admin_promote_site, admin_review_site, admin_resume_site, admin_remove_site,
    admin_discard_site_bucket, admin_list_site_points, admin_list_site_changes,
    admin_keep_site_points, admin_list_site_unshared, admin_merge_site_point;

/* Whether this site accepts changes of shared settings. Otherwise it has responded. */
bool admin_check_site_open(struct io *io, const struct admin *admin, struct exchange *exchange);

/* --- admin_places.c --- */

admin_handler_fn admin_show_places;

/* --- admin_affected.c --- */

enum { ADMIN_AFFECTED_PAGE_MAX = 100 };
admin_handler_fn admin_list_affected;

/* --- admin_backup.c --- */

admin_handler_fn admin_show_backup, admin_list_backups, admin_request_backup,
    admin_schedule_backups, admin_disable_backups;

/* --- admin_bucket_class.c --- */

admin_handler_fn admin_show_bucket_class, admin_set_bucket_class;

/* --- admin_bucket_slashes.c --- */

admin_handler_fn admin_serve_bucket_slashes;

/* --- admin_imports.c --- */

admin_handler_fn admin_list_imports, admin_acknowledge_import;

/* --- admin_kms.c --- */

admin_handler_fn admin_show_kms, admin_list_kms_keys, admin_show_kms_key, admin_create_kms_key,
    admin_rotate_kms_key, admin_disable_kms_key, admin_enable_kms_key, admin_rewrap_kms;
/* GET /kms without the texts that can name an object, a bucket or a key. */
admin_handler_fn admin_show_kms_redacted;

/* --- admin_limits.c --- */

admin_handler_fn admin_list_limits, admin_show_limits, admin_set_limits;

/* --- admin_lost_found.c --- */

admin_handler_fn admin_discard_lost_found;

/* --- admin_profiles.c --- */

admin_handler_fn admin_show_redundancy, admin_set_redundancy, admin_list_classes, admin_set_class;

/* --- admin_provision.c --- */

admin_handler_fn admin_provision;

/* --- admin_range_recovery.c --- */

admin_handler_fn admin_recover_range;

/* --- admin_ranges.c --- */

admin_handler_fn admin_list_ranges, admin_split_range, admin_set_range_threshold,
    admin_show_bucket_ranges, admin_keep_bucket_together;

/* --- admin_rebalance.c --- */

admin_handler_fn admin_show_rebalance, admin_pause_rebalance, admin_resume_rebalance,
    admin_limit_rebalance, admin_set_repair_share;

/* --- admin_stops.c --- */

admin_handler_fn admin_can_stop, admin_list_stops, admin_announce_stop, admin_cancel_stop,
    admin_prepare_stop;

/* --- admin_targets.c --- */

admin_handler_fn admin_list_targets, admin_show_target, admin_add_target, admin_update_target,
    admin_test_target, admin_purge_target, admin_remove_target;

/* --- admin_tenants.c --- */

admin_handler_fn admin_list_tenants, admin_declare_tenant_bucket, admin_assign_tenant_bucket,
    admin_grant_tenant, admin_revoke_tenant;

/* --- admin_upgrade.c --- */

admin_handler_fn admin_list_versions, admin_show_upgrade, admin_hold_upgrade,
    admin_finalize_upgrade;
