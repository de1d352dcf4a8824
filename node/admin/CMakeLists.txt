# The routes of the admin listener: health, metrics and the admin API.
shale_module(node_admin
    SOURCES admin.c admin_access.c admin_affected.c admin_audit.c admin_auth.c admin_backup.c
            admin_cluster.c admin_estimate.c admin_guard.c admin_health.c admin_ids.c admin_json.c
            admin_keys.c admin_login.c admin_places.c admin_profiles.c admin_rebalance.c
            admin_recovery.c admin_removal.c admin_rights.c admin_storage.c admin_usage.c
            minio_health.c process_metrics.c request_log.c
            request_format.c request_format_minio.c request_secrets.c
            usage_metrics.c admin_holds.c admin_problems.c
            admin_bucket_class.c admin_bucket_slashes.c admin_ranges.c admin_lost_found.c
            admin_provision.c admin_accounts.c admin_scope.c
            admin_bill.c admin_review.c admin_unused_keys.c
            admin_kms.c admin_kms_status.c
            admin_targets.c target_status.c admin_tasks.c
            admin_range_recovery.c admin_stops.c admin_network.c
            admin_explain.c admin_report.c admin_traffic.c recent_log.c trace_stream.c
            admin_imports.c admin_upgrade.c
            admin_call.c admin_process.c admin_request.c admin_routes.c
            admin_tenants.c admin_limits.c
            admin_sessions.c admin_shared.c admin_site.c admin_delegation.c
            admin_snapshots.c admin_snapshot_keys.c admin_snapshot_list.c admin_snapshot_request.c
            admin_replication.c admin_replication_verify.c replication_status.c
    USES cluster erasure gateway_events gateway_request kms PkgConfig::CRYPTO m
    EXPORTS node node_provision node_tenancy notify http PkgConfig::JANSSON)
set_source_files_properties(process_metrics.c PROPERTIES
    COMPILE_DEFINITIONS SHALE_VERSION="${PROJECT_VERSION}")
