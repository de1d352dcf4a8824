# Master keys, named keys and the envelopes of data keys.
shale_library(kms
    SOURCES agreement.c envelope.c key_cache.c key_store.c key_wrap.c kms.c master_keys.c records.c
    HEADERS kms/envelope.h kms/kms.h kms/records.h
    USES PkgConfig::CRYPTO
    EXPORTS meta runtime base)
