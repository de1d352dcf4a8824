add_subdirectory(drives)

# shale import.
shale_module(cli_import
    SOURCES admin_remote.c bucket_copy.c bucket_settings.c denial.c drive_config.c
            drive_iam.c drive_object.c
            drive_session.c drive_settings.c drive_source.c equivalence.c foreign_policy.c
            history.c iam_copy.c iam_export.c import_command.c import_report.c import_run.c
            key_sync.c listing.c policy_copy.c
            origin.c properties.c tiers.c version_copy.c witness.c
            ldap_copy.c
    USES node_mc runtime_linux PkgConfig::ZIP
    EXPORTS cli_admin cli_minio_drives http_client s3_remote PkgConfig::CRYPTO PkgConfig::JANSSON)
