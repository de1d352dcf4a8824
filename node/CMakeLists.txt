# All roles of one host, assembled.
shale_library(node
    SOURCES credentials.c health.c node.c node_cluster.c node_fence.c node_metadata.c
            node_recovery.c readiness.c root_sync.c seal_key.c traffic.c upgrade.c
            decommission.c removal.c removal_files.c
    HEADERS node/credentials.h node/health.h node/node.h node/readiness_report.h node/traffic.h
            node/removal.h
    USES cluster cluster_metadata PkgConfig::CRYPTO
    EXPORTS gateway kv meta storaged runtime)

add_subdirectory(admin)
add_subdirectory(console)
