# Master keys, named keys and the envelopes of data keys.
shale_library(kms
    SOURCES agreement.c envelope.c inventory.c key_cache.c key_file.c key_store.c key_wrap.c kms.c
            manage.c master_keys.c monitor.c records.c rewrap_envelopes.c rewrap_versions.c
            merge.c secret_load.c vault.c vault_logins.c
    HEADERS kms/config.h kms/envelope.h kms/key_file.h kms/kms.h kms/manage.h kms/master_keys.h
            kms/merge.h kms/records.h
    USES http_client PkgConfig::CRYPTO PkgConfig::JANSSON
    EXPORTS meta runtime base)
