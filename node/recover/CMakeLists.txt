# `shale recover`: its messages, its plan and the sequence of its steps.
shale_module(node_recover
    SOURCES recover_message.c recover_plan.c recover_report.c recover_steps.c recover_survey.c
            log_chain.c recover_logs.c recover_tails.c
    USES meta_format s3 PkgConfig::CRYPTO
    EXPORTS node_backup meta_register cluster meta runtime)

# What a host does for a recovery or a restore, and afterwards: merging catalogs, checking every
# version and rescuing lost objects.
shale_part(node
    SOURCES catalog_merger.c check_record.c checker.c lost_found.c lost_versions.c node_recovery.c
            recover.c recover_agent.c recover_drives.c recovery_accept.c rescue.c rescue_records.c
            rescue_replicas.c restore.c version_audit.c)
