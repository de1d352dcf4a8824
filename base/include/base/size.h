/* Sizes as people type them. */
#pragma once
#include "base/err.h"
#include "base/slice.h"
#include <stdint.h>

/* A decimal number with an optional fraction and unit, such as "1.5TiB" or "500 GB", in bytes,
 * rounded down. The units are B, KiB to PiB and kB to PB, in any case. As in Kubernetes, the B
 * can be omitted: "10G" is decimal and "10Gi" binary.
 * ERR_INVALID: anything else, or a size above UINT64_MAX. */
enum err size_parse(const char *text, uint64_t *out_bytes);

/* Rates are printed with "/s", and so may be typed with it. This is `text` without it. */
struct slice rate_amount(const char *text);
/* A size per second. "50Mb" is refused, because for a rate it usually means bits. */
enum err size_parse_rate(const char *text, uint64_t *out_bytes);
