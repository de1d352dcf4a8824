shale_library(base
    SOURCES aead.c err.c mem.c slice.c bytes.c buf.c codec.c encode.c crc.c crc64.c hash.c hmac.c
            log.c md5.c report.c secret_file.c sha256.c size.c text.c duration.c housekeeping.c
            cause.c request_notes.c evidence.c thread.c log_queue.c choice.c xor.c cache.c s2.c
    HEADERS base/err.h base/own.h base/mem.h base/slice.h base/bytes.h base/list.h base/buf.h
            base/codec.h base/encode.h base/crc.h base/hash.h base/hmac.h base/log.h base/md5.h
            base/sha256.h base/secret_file.h base/size.h base/text.h base/host_role.h
            base/report.h base/text_list.h base/aead.h base/compare.h base/duration.h base/utf16.h
            base/housekeeping.h base/cause.h base/request_notes.h base/evidence.h
            base/thread.h base/log_queue.h base/log_redirect.h base/array.h base/choice.h
            base/xor.h base/cache.h base/s2.h
    USES PkgConfig::ISAL PkgConfig::XXHASH Threads::Threads
    EXPORTS PkgConfig::CRYPTO)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    target_sources(base PRIVATE hash_avx2.c)
    set_source_files_properties(hash_avx2.c PROPERTIES COMPILE_OPTIONS -mavx2)
endif()
