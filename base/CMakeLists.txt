shale_library(base
    SOURCES err.c mem.c slice.c bytes.c buf.c codec.c encode.c crc.c crc64.c hash.c hmac.c log.c
            md5.c secret_file.c sha256.c size.c text.c
    HEADERS base/err.h base/own.h base/mem.h base/slice.h base/bytes.h base/list.h base/buf.h
            base/codec.h base/encode.h base/crc.h base/hash.h base/hmac.h base/log.h base/md5.h
            base/sha256.h base/secret_file.h base/size.h base/text.h base/host_role.h
    USES PkgConfig::ISAL PkgConfig::XXHASH Threads::Threads
    EXPORTS PkgConfig::CRYPTO)

# Only x86 builds of libxxhash have the dispatcher, and only if the packager enabled it.
include(CheckSymbolExists)
set(CMAKE_REQUIRED_LIBRARIES PkgConfig::XXHASH)
check_symbol_exists(XXH3_128bits_update_dispatch xxh_x86dispatch.h HAVE_XXH_DISPATCH)
unset(CMAKE_REQUIRED_LIBRARIES)
if(HAVE_XXH_DISPATCH)
    set_source_files_properties(hash.c PROPERTIES COMPILE_DEFINITIONS HAVE_XXH_DISPATCH)
endif()
