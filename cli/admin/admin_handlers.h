/* The functions that the rows of admin_actions*.c name, by source file. Each returns the exit
 * status. The rows describe the commands and their operands. */
#pragma once
#include "admin_ask.h"

typedef int admin_run_fn(struct admin_run *run);

/* --- admin_account_command.c --- */

admin_run_fn admin_account_list, admin_account_show, admin_account_add, admin_account_set;

/* --- admin_backup_command.c --- */

admin_run_fn admin_backup;

/* --- admin_bill_command.c --- */

admin_run_fn admin_bill;

/* --- admin_bucket_class_command.c --- */

admin_run_fn admin_bucket_class;

/* --- admin_bucket_slashes_command.c --- */

admin_run_fn admin_bucket_slashes;

/* --- admin_explain_command.c --- */

admin_run_fn admin_run_explain;

/* --- admin_gcs_key.c --- */

admin_run_fn admin_gcs_key;

/* --- admin_holds_command.c --- */

admin_show_fn admin_print_holds, admin_print_released;

/* --- admin_imports_command.c --- */

admin_run_fn admin_imports, admin_imports_acknowledge;

/* --- admin_kms_command.c --- */

admin_run_fn admin_kms_status, admin_kms_key, admin_kms_rewrap, admin_kms_generate;
/* The line of `shale admin status` for a response to GET /kms. Prints nothing for NULL, or while
 * encryption is unused. Returns ADMIN_CARE if an operator must act. */
void admin_kms_summarize(const json_t *answer, FILE *out);

/* --- admin_limits_command.c --- */

admin_run_fn admin_limits;
admin_show_fn admin_print_limits;

/* --- admin_maintenance_command.c --- */

admin_run_fn admin_run_log_level, admin_run_scrub, admin_run_drives, admin_run_add_drives;
admin_show_fn admin_print_restart;
/* Whether `name` is the ID or the directory of an entry of GET /drives. */
bool admin_drive_is_called(const json_t *drive, const char *name);

/* --- admin_people.c --- */

admin_run_fn admin_user, admin_group, admin_key, admin_key_set_state, admin_policy;
admin_show_fn admin_print_nothing, admin_print_key;
/* 0, or the exit status after a line on standard error; ADMIN_USAGE if it is no JSON object. */
int admin_read_policy(const char *path, json_t **out_policy);

/* --- admin_profile_command.c --- */

admin_run_fn admin_redundancy_show, admin_redundancy_set, admin_classes_list, admin_classes_set,
    admin_classes_reset;

/* --- admin_provision_command.c --- */

admin_run_fn admin_provision_check, admin_provision_lint, admin_provision_apply;

/* --- admin_range_recovery_command.c --- */

admin_run_fn admin_ranges_recover, admin_ranges_abandon;

/* --- admin_ranges_command.c --- */

admin_run_fn admin_ranges, admin_ranges_split, admin_ranges_threshold, admin_ranges_keep_together;

/* --- admin_rebalance_command.c --- */

admin_run_fn admin_rebalance_status, admin_rebalance_pause, admin_rebalance_limit,
    admin_rebalance_repair_share, admin_rebalance_wait;
/* The line of `shale admin status` for a response to GET /rebalance. Prints nothing for NULL, or if
 * nothing remains and rebalancing is not paused. */
void admin_rebalance_summarize(const json_t *answer, FILE *out);

/* --- admin_recovery_command.c --- */

admin_run_fn admin_recovery;

/* --- admin_removal_command.c --- */

admin_run_fn admin_remove_hosts_command;
admin_show_fn admin_print_cancelled_removal;

/* --- admin_report_command.c --- */

admin_run_fn admin_run_report;

/* --- admin_review_command.c --- */

admin_run_fn admin_review;

/* --- admin_snapshot_command.c --- */

admin_run_fn admin_snapshot_list, admin_snapshot_show, admin_snapshot_change,
    admin_snapshot_schedule;

/* --- admin_snapshot_restore.c --- */

admin_run_fn admin_snapshot_diff, admin_snapshot_restore;

/* --- admin_status_command.c --- */

admin_run_fn admin_run_status, admin_run_live, admin_run_ready, admin_run_post_start,
    admin_run_metrics, admin_run_hosts, admin_run_repair, admin_run_tasks, admin_run_where;

/* --- admin_stop_command.c --- */

admin_run_fn admin_can_stop_command, admin_announce_stop_command, admin_cancel_stop_command,
    admin_pre_stop_command;
admin_show_fn admin_show_stops;

/* --- admin_targets_command.c --- */

admin_run_fn admin_targets;
/* The line of `shale admin status` for the response of /cluster; nothing without targets. */
void admin_targets_summarize(const json_t *cluster, FILE *out);

/* --- admin_tenants_command.c --- */

admin_show_fn admin_print_tenants, admin_print_owner, admin_print_revoked;

/* --- admin_top_command.c --- */

admin_run_fn admin_run_top, admin_run_traffic_metrics;

/* --- admin_trace_command.c --- */

admin_run_fn admin_run_trace;

/* --- admin_upgrade_command.c --- */

admin_show_fn admin_print_upgrade;
/* The line of `status` for a response of GET /upgrade, if there is a hold. Accepts NULL. */
void admin_upgrade_summarize(const json_t *upgrade, FILE *out);
/* Add the fields of GET /hosts/versions to the hosts of GET /cluster, if the server has them. */
void admin_add_versions(struct admin_run *run, json_t *hosts);

/* --- admin_usage_command.c --- */

admin_run_fn admin_usage, admin_quota;
