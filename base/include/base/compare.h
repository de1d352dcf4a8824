/* Minimum and maximum, and three-way comparisons for qsort and bsearch. */
#pragma once
#include <stdint.h>

/* Of two integers, each evaluated once. The result has the type of their sum. If that is unsigned,
 * a signed operand must be a constant that is not negative; anything else does not compile. */
#define MIN(a, b) CHOOSE_(a, <, b, __COUNTER__)
#define MAX(a, b) CHOOSE_(a, >, b, __COUNTER__)

#define IS_SIGNED_(x)                                                                              \
    _Generic(x, signed char: 1, short: 1, int: 1, long: 1, long long: 1, default: 0)
#define IS_NEVER_NEGATIVE_(variable, x)                                                            \
    (!IS_SIGNED_(variable) ||                                                                      \
     __builtin_choose_expr(__builtin_constant_p(x), (intmax_t)(x), -1) >= 0)
/* The variables are numbered so that those of a nested call shadow nothing. An operator cannot be
 * parenthesized. */
/* NOLINTBEGIN(bugprone-macro-parentheses) */
#define CHOOSE_(a, op, b, number) CHOOSE_NUMBERED_(a, op, b, number)
#define CHOOSE_NUMBERED_(a, op, b, n)                                                              \
    __extension__({                                                                                \
        __auto_type a_##n = (a);                                                                   \
        __auto_type b_##n = (b);                                                                   \
        _Static_assert(IS_SIGNED_(a_##n + b_##n) ||                                                \
                           (IS_NEVER_NEGATIVE_(a_##n, a) && IS_NEVER_NEGATIVE_(b_##n, b)),         \
                       "MIN or MAX would convert a signed operand to an unsigned type");           \
        __typeof__(a_##n + b_##n) left_##n = a_##n, right_##n = b_##n;                             \
        left_##n op right_##n ? left_##n : right_##n;                                              \
    })
/* NOLINTEND(bugprone-macro-parentheses) */

static inline int compare_u64(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

/* Of two elements of an array of uint64_t. */
static inline int compare_u64_at(const void *a, const void *b)
{
    return compare_u64(*(const uint64_t *)a, *(const uint64_t *)b);
}
