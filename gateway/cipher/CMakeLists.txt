# The format of encrypted object data.
shale_library(chunk_cipher
    SOURCES chunk_cipher.c
    HEADERS gateway/chunk_cipher.h
    USES PkgConfig::CRYPTO
    EXPORTS meta base)
