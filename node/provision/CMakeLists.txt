# Provisioning files: from YAML to a validated list of steps, and applying them.
shale_module(node_provision
    SOURCES plan.c plan_access.c plan_account.c plan_bucket.c plan_document.c plan_files.c
            plan_reader.c provision_account.c
            plan_replication.c plan_secret.c plan_services.c yaml_tree.c
            provision_apply.c provision_history.c provision_postponed.c provision_replication.c
            provision_step.c plan_grants.c provision_ledger.c provision_version.c
            provision_withdraw.c policy_terms.c
    USES kms notify PkgConfig::CRYPTO PkgConfig::YAML
    EXPORTS node meta PkgConfig::JANSSON)
