add_subdirectory(activity)
add_subdirectory(backup)
add_subdirectory(bill)
add_subdirectory(ranges)
add_subdirectory(register)
add_subdirectory(snapshots)
add_subdirectory(site)
add_subdirectory(health)
add_subdirectory(pack)
add_subdirectory(upgrade)

# All roles of one host, assembled.
shale_library(node
    SOURCES activity.c audit.c gateway_registry.c gateway_start.c host_calls.c host_traces.c
            metering.c node.c node_cluster.c node_fence.c node_health.c node_kms.c
            node_metadata.c node_purge.c node_ranges.c node_register.c node_state.c
            outdated_host.c readiness.c trace.c traffic.c
    HEADERS node/recover.h node/host_calls.h node/trace.h
            node/audit.h node/maintenance.h node/metering.h
            node/credentials.h node/health.h node/node.h node/readiness_report.h node/removal.h
            node/restore.h node/generated_key.h node/traffic.h node/fencing.h
            node/catalog_merge.h node/lost_found.h node/purge.h
            node/recovery_check.h node/version_audit.h
    USES chunk_cipher node_register cluster cluster_metadata PkgConfig::CRYPTO
    EXPORTS node_activity node_backup node_bill node_health node_recover node_ranges node_site
            node_snapshots node_pack node_upgrade gateway kv meta storaged runtime)

add_subdirectory(credentials)
add_subdirectory(maintenance)
add_subdirectory(recover)

add_subdirectory(provision)
add_subdirectory(tenancy)
add_subdirectory(admin)
add_subdirectory(console)
add_subdirectory(mc)
