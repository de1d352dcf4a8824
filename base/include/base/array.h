/* Arrays on the heap that grow. An array is three variables of its owner: a pointer to the
 * elements, their count, and the capacity. All zero is an empty array; release the pointer with
 * mem_free. The count and the capacity have the same unsigned type.
 *
 * Growing moves the elements, so it invalidates every pointer to them. It neither zeroes the new
 * elements nor wipes the old memory, so an array must not hold secrets. No macro evaluates an
 * argument twice. */
#pragma once
#include "base/mem.h"

#include <assert.h>
#include <stdbool.h>
#include <stdint.h>

/* The length of an array of fixed size. The compiler warns if the argument is a pointer. */
#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

enum { ARRAY_CAPACITY_FIRST = 16 };

static inline void *array_resize(void *items, size_t count, size_t item_bytes)
{
    size_t bytes = 0;
    return mem_resize(items, __builtin_mul_overflow(count, item_bytes, &bytes) ? SIZE_MAX : bytes);
}

static inline size_t array_next_capacity(size_t capacity, size_t max)
{
    assert(capacity < max);
    if (capacity == 0)
        return max < ARRAY_CAPACITY_FIRST ? max : ARRAY_CAPACITY_FIRST;
    return capacity > max / 2 ? max : 2 * capacity;
}

/* Make room for exactly `count` elements, in an array that keeps no capacity. */
#define ARRAY_RESIZE(items, count)                                                                 \
    do {                                                                                           \
        __auto_type resized_ = &(items);                                                           \
        *resized_ = array_resize(*resized_, (count), sizeof **resized_);                           \
    } while (0)

/* The common part of the macros below. */
#define ARRAY_GROW_TOWARDS_(items, count, capacity, max)                                           \
    do {                                                                                           \
        __auto_type capacity_ = &(capacity);                                                       \
        if ((count) == *capacity_) {                                                               \
            *capacity_ = (__typeof__(*capacity_))array_next_capacity(*capacity_, (max));           \
            ARRAY_RESIZE(items, *capacity_);                                                       \
        }                                                                                          \
    } while (0)

/* Make room for the element at `count`, or return false if the array has `max` elements. The
 * capacity never exceeds `max`, which must fit its type. */
#define ARRAY_TRY_GROW(items, count, capacity, max)                                                \
    __extension__({                                                                                \
        size_t used_ = (count), max_ = (max);                                                      \
        if (used_ < max_)                                                                          \
            ARRAY_GROW_TOWARDS_(items, used_, capacity, max_);                                     \
        used_ < max_;                                                                              \
    })

/* The same where the caller has bounded the count already. */
#define ARRAY_GROW(items, count, capacity)                                                         \
    ARRAY_GROW_TOWARDS_(items, count, capacity, (__typeof__(capacity))-1)

/* ARRAY_GROW, and store the last argument as a new element. That argument is evaluated after the
 * elements have moved and before the count rises. */
#define ARRAY_APPEND(items, count, capacity, ...)                                                  \
    do {                                                                                           \
        __auto_type items_ = &(items);                                                             \
        __auto_type count_ = &(count);                                                             \
        ARRAY_GROW(*items_, *count_, capacity);                                                    \
        __typeof__(**items_) *item_ = &(*items_)[*count_];                                         \
        *item_ = (__VA_ARGS__);                                                                    \
        ++*count_;                                                                                 \
    } while (0)
