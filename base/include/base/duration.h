/* Durations as people type them. */
#pragma once
#include "base/err.h"
#include "base/slice.h"
#include <stdint.h>

/* Go's syntax without a sign, and also days, weeks, the units' names and spaces, in any letter
 * case: "250ms", "1h30m", "1.5D", "2 weeks". "M" counts only after hours, because elsewhere it can
 * mean months. ERR_INVALID: anything else, or more than INT64_MAX nanoseconds. */
enum err duration_parse_ns(struct slice text, uint64_t *out_ns);
/* The same, but only a whole number of seconds from 1 to UINT32_MAX. */
enum err duration_parse(const char *text, uint64_t *out_seconds);

struct duration_text {
    char text[24];
};
/* In the largest of s, m, h and d that is exact. */
struct duration_text duration_format(uint64_t seconds);
