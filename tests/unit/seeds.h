/* The seeds of a randomized test: as many as it asks for, a quarter of them under sanitizers, where
 * each takes far longer. SHALE_SEED_BASE and SHALE_SEEDS choose others. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define SEEDS_SHARE 4
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define SEEDS_SHARE 4
#endif
#endif
#ifndef SEEDS_SHARE
#define SEEDS_SHARE 1
#endif

uint64_t seeds_first(void);
/* How many seeds to run of a test that asks for `count`. */
uint64_t seeds_count(uint64_t count);

/* Run the following statement for each seed. If it fails an assertion or crashes, the seed and the
 * command that repeats it are printed. */
#define SEEDS_EACH(seed, count)                                                                    \
    for (uint64_t seed __attribute__((cleanup(seeds_leave))) = seeds_enter(),                      \
                       seed##_end = (seed) + seeds_count(count);                                   \
         seeds_step(seed, seed##_end); (seed)++)

/* For SEEDS_EACH. */
uint64_t seeds_enter(void);
bool seeds_step(uint64_t seed, uint64_t end);
void seeds_leave(const uint64_t *seed);
