# The part of MinIO's admin protocol that `mc admin` uses in init scripts, on the S3 listener.
shale_module(node_mc
    SOURCES mc_api.c mc_call.c mc_crypto.c mc_keys.c mc_ldap.c mc_policies.c mc_replication.c
            mc_server.c mc_trace.c mc_users.c ldap_groups.c minio_scrape.c minio_series.c
    USES PkgConfig::ARGON2 PkgConfig::CRYPTO
    EXPORTS node_admin)
