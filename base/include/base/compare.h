/* Three-way comparisons, for qsort and bsearch. */
#pragma once
#include <stdint.h>

static inline int compare_u64(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

/* Of two elements of an array of uint64_t. */
static inline int compare_u64_at(const void *a, const void *b)
{
    return compare_u64(*(const uint64_t *)a, *(const uint64_t *)b);
}
