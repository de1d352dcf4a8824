/* See xor.h. ISA-L's xor_gen needs aligned buffers. */
#include "base/xor.h"

#include <string.h>

typedef uint8_t xor_vector __attribute__((vector_size(32)));

__attribute__((always_inline)) static inline void
xor_vectors(uint8_t *restrict target, const uint8_t *restrict source, size_t bytes)
{
    size_t at = 0;
#pragma GCC unroll 8
    for (; at + sizeof(xor_vector) <= bytes; at += sizeof(xor_vector)) {
        xor_vector sum, other;
        memcpy(&sum, target + at, sizeof sum);
        memcpy(&other, source + at, sizeof other);
        sum ^= other;
        memcpy(target + at, &sum, sizeof sum);
    }
    for (; at < bytes; at++)
        target[at] ^= source[at];
}

#ifdef __x86_64__
__attribute__((target("avx2"))) static void xor_avx2(uint8_t *restrict target,
                                                     const uint8_t *restrict source, size_t bytes)
{
    xor_vectors(target, source, bytes);
}
#endif

void xor_into(uint8_t *restrict target, const uint8_t *restrict source, size_t bytes)
{
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx2")) {
        xor_avx2(target, source, bytes);
        return;
    }
#endif
    xor_vectors(target, source, bytes);
}
