# Reactors on the kernel: io_uring, or threads and poll().
shale_library(runtime_linux
    SOURCES offload.c page_cache.c place.c poller.c reactor.c resolver.c ring.c runtime.c tcp.c
            threads.c transfer.c
    HEADERS runtime/runtime.h
    USES PkgConfig::URING PkgConfig::CRYPTO Threads::Threads
    EXPORTS runtime)
target_include_directories(runtime_linux PRIVATE ${PROJECT_SOURCE_DIR}/runtime)
