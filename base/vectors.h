/* Streams side by side in the lanes of vector registers, for hashes whose block is 16 words. */
#pragma once
#include <stdint.h>
#include <string.h>

enum { WORDS = 16 };

enum vector_unit { VECTOR_UNIT_ANY, VECTOR_UNIT_AVX2, VECTOR_UNIT_AVX512 };

#ifdef __x86_64__
#define AVX2 __attribute__((target("avx2")))
#define AVX512 __attribute__((target("avx512f,avx512vl")))
#endif

/* The best of this processor; it has those before it too. */
static inline enum vector_unit vector_unit_best(void)
{
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx512vl"))
        return VECTOR_UNIT_AVX512;
    if (__builtin_cpu_supports("avx2"))
        return VECTOR_UNIT_AVX2;
#endif
    return VECTOR_UNIT_ANY;
}

typedef uint32_t vector4 __attribute__((vector_size(16)));
typedef uint32_t vector8 __attribute__((vector_size(32)));
typedef uint32_t vector16 __attribute__((vector_size(64)));

/* A matrix is transposed by swapping, at every power of two below its size, the blocks beside the
 * diagonal. These name the elements of two rows `h` apart that make the new upper and lower one. */
#define UPPER(n, h, i) ((i) & (h) ? (n) + (i) - (h) : (i))
#define LOWER(n, h, i) ((i) & (h) ? (n) + (i) : (i) + (h))
#define INDICES4(row, n, h, i)                                                                     \
    row(n, h, i), row(n, h, (i) + 1), row(n, h, (i) + 2), row(n, h, (i) + 3)
#define INDICES8(row, n, h, i) INDICES4(row, n, h, i), INDICES4(row, n, h, (i) + 4)
#define INDICES16(row, n, h, i) INDICES8(row, n, h, i), INDICES8(row, n, h, (i) + 8)
#define SWAP(n, h)                                                                                 \
    _Pragma("GCC unroll 16") for (int i = 0; i < WORDS; i++)                                       \
    {                                                                                              \
        if ((i & (h)) != 0)                                                                        \
            continue;                                                                              \
        vector##n upper = words[i], lower = words[i + (h)];                                        \
        words[i] = __builtin_shufflevector(upper, lower, INDICES##n(UPPER, n, h, 0));              \
        words[i + (h)] = __builtin_shufflevector(upper, lower, INDICES##n(LOWER, n, h, 0));        \
    }
#define TRANSPOSE4 SWAP(4, 2) SWAP(4, 1)
#define TRANSPOSE8 SWAP(8, 4) SWAP(8, 2) SWAP(8, 1)
#define TRANSPOSE16 SWAP(16, 8) SWAP(16, 4) SWAP(16, 2) SWAP(16, 1)

/* Declares `words`: words[i] holds word i of the block at data[lane] + at, for n lanes. The blocks
 * are WORDS / n matrices, one below the other. */
#define LOAD_WORDS(n, data, at)                                                                    \
    vector##n words[WORDS] = {0};                                                                  \
    _Pragma("GCC unroll 16") for (int i = 0; i < WORDS; i++) memcpy(                               \
        &words[i], (data)[i % (n)] + (at) + (size_t)(i / (n)) * sizeof words[0], sizeof words[0]); \
    TRANSPOSE##n
