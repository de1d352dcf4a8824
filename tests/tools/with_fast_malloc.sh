#!/usr/bin/env bash
# Runs a command with glibc's malloc tuned for the simulators, which allocate and free hundreds of
# MiB per seed: huge pages, a heap that does not shrink, and a large cache of small blocks.
#
#   tests/tools/with_fast_malloc.sh COMMAND [ARGS]
#
# The result of a seed does not depend on it. Do not use it for tests that measure memory.
tunables=""
for setting in hugetlb=1 tcache_count=4000 top_pad=$((64 << 20)) trim_threshold=$((1 << 30)) \
    mmap_threshold=$((32 << 20)); do
    tunables+=${tunables:+:}glibc.malloc.$setting
done
GLIBC_TUNABLES=$tunables${GLIBC_TUNABLES:+:$GLIBC_TUNABLES} exec "$@"
