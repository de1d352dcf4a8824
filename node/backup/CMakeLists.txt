# Backups of the metadata: their format, destinations and schedule.
shale_module(node_backup
    SOURCES backup_check.c backup_config.c backup_control.c backup_file.c backup_runner.c
            backup_schedule.c backup_store.c backup_transfer.c store_directory.c store_s3.c
            range_holds.c
    USES s3 s3_remote PkgConfig::CRYPTO
    EXPORTS meta storaged runtime)
