# The binary as `mc`, in the image that replaces MinIO's.
shale_module(cli_mc
    SOURCES client_admin.c client_alias.c client_anonymous.c client_buckets.c client_config.c
            client_copy.c client_local.c client_main.c client_objects.c client_request.c
            client_rules.c client_transfer.c
    USES cli_terminal node_mc node_provision runtime_linux PkgConfig::CRYPTO
    EXPORTS http_client s3_remote PkgConfig::JANSSON)
