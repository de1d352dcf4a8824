add_subdirectory(activity)
add_subdirectory(backup)
add_subdirectory(ranges)
add_subdirectory(register)
add_subdirectory(recover)
add_subdirectory(snapshots)
add_subdirectory(site)
add_subdirectory(health)
add_subdirectory(pack)
add_subdirectory(upgrade)

# All roles of one host, assembled.
shale_library(node
    SOURCES catalog_merger.c credentials.c decommission.c gateway_registry.c gateway_start.c
            host_traces.c node_health.c node.c node_cluster.c node_fence.c node_metadata.c
            outdated_host.c
            node_recovery.c readiness.c removal.c removal_files.c restore.c root_sync.c seal_key.c
            traffic.c node_kms.c node_register.c node_roles.c node_state.c node_ranges.c
            lost_found.c lost_versions.c rescue.c rescue_records.c rescue_replicas.c
            activity.c host_calls.c trace.c
            abandoned_key.c audit.c seal_key_search.c eviction_gate.c planned_stop.c stop_check.c
            import_search.c check_record.c checker.c recovery_accept.c version_audit.c
            recover.c recover_agent.c recover_drives.c
    HEADERS node/recover.h node/host_calls.h node/trace.h
            node/audit.h node/maintenance.h
            node/credentials.h node/health.h node/node.h node/readiness_report.h node/removal.h
            node/restore.h node/generated_key.h node/traffic.h node/fencing.h
            node/catalog_merge.h node/lost_found.h
            node/recovery_check.h node/version_audit.h
    USES chunk_cipher node_register cluster cluster_metadata PkgConfig::CRYPTO
    EXPORTS node_activity node_backup node_health node_recover node_ranges node_site node_snapshots
            node_pack node_upgrade gateway kv meta storaged runtime)

add_subdirectory(provision)
add_subdirectory(tenancy)
add_subdirectory(admin)
add_subdirectory(console)
add_subdirectory(mc)
