/* The valid values of struct rate_limits, and their stored form in BUCKET_CONFIG_LIMITS:
 *
 *     | requests u64 | bytes u64 | */
#pragma once
#include "base/encode.h"
#include "base/size.h"
#include "base/text.h"
#include "meta/types.h"

enum { RATE_REQUESTS_MAX = 1000000, RATE_BYTES_MIN = 64 << 10, RATE_LIMITS_STORED_BYTES = 16 };
#define RATE_BYTES_MAX (UINT64_C(1) << 40)
#define RATE_REQUESTS_RULE "a number of requests per second from 1 to 1000000"
#define RATE_BYTES_RULE "a size per second from 64KiB to 1TiB, such as 50MiB"

/* False: `text` breaks the rule above. */
static inline bool rate_requests_parse(const char *text, uint64_t *out_requests)
{
    return text_parse_u64(rate_amount(text), RATE_REQUESTS_MAX, out_requests) == OK &&
           *out_requests > 0;
}

static inline bool rate_bytes_parse(const char *text, uint64_t *out_bytes)
{
    return size_parse_rate(text, out_bytes) == OK && *out_bytes >= RATE_BYTES_MIN &&
           *out_bytes <= RATE_BYTES_MAX;
}

static inline bool rate_limits_are_set(struct rate_limits limits)
{
    return limits.requests != 0 || limits.bytes != 0;
}

/* Empty if none is set. */
static inline struct slice rate_limits_encode(struct rate_limits limits,
                                              uint8_t out[RATE_LIMITS_STORED_BYTES])
{
    store_u64(out, limits.requests);
    store_u64(out + 8, limits.bytes);
    return slice_of(out, rate_limits_are_set(limits) ? RATE_LIMITS_STORED_BYTES : 0);
}

/* A malformed value sets no limit, so that the bucket stays usable and can be given another. */
static inline struct rate_limits rate_limits_decode(struct slice value)
{
    if (value.bytes != RATE_LIMITS_STORED_BYTES)
        return (struct rate_limits){0};
    return (struct rate_limits){load_u64(value.data), load_u64(value.data + 8)};
}
