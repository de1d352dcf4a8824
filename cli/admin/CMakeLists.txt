# shale admin.
shale_module(cli_admin
    SOURCES admin_ask.c admin_backup_command.c admin_command.c admin_connect.c admin_people.c
            admin_columns.c admin_account_command.c admin_bill_command.c admin_review_command.c
            admin_profile_command.c admin_rebalance_command.c admin_recovery_command.c
            admin_removal_command.c admin_show.c admin_show_estimate.c admin_show_health.c
            admin_upgrade_command.c admin_usage_command.c backup_secrets.c
            admin_bucket_class_command.c admin_limits_command.c
            admin_bucket_slashes_command.c admin_ranges_command.c admin_imports_command.c
            admin_provision_command.c admin_kms_command.c admin_targets_command.c
            admin_range_recovery_command.c admin_holds_command.c admin_gcs_key.c
            admin_actions.c admin_actions_access.c admin_actions_data.c
            admin_maintenance_command.c admin_site_command.c
            admin_selection.c admin_site_points.c admin_site_set_aside.c admin_status_command.c
            admin_tenants_command.c admin_replication_command.c
            admin_replication_verify_command.c admin_stop_command.c
            admin_explain_command.c admin_report_command.c admin_top_command.c
            admin_trace_command.c admin_wait.c
            admin_snapshot_command.c admin_snapshot_restore.c
    USES http node_provision kms runtime_linux s3 PkgConfig::CRYPTO PkgConfig::ZIP
    EXPORTS http_client node_backup cli_command cli_terminal PkgConfig::JANSSON)
