/* Digests of sequences of numbers, by which hosts notice that a state has changed. */
#pragma once
#include "base/encode.h"
#include "base/hash.h"

/* Never 0, which stored digests use for "none". */
static inline uint64_t digest_add(uint64_t digest, uint64_t value)
{
    uint8_t bytes[2 * sizeof value];
    store_u64(bytes, digest);
    store_u64(bytes + sizeof value, value);
    return hash64_of(slice_of(bytes, sizeof bytes)) | 1;
}
