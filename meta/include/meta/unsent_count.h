/* The count of a link's versions that were deleted or replaced while pending (`unsent_deleted` of
 * struct link_report). Their data may have moved to a later write, so whoever waits for earlier
 * writes has to wait for those too (I267).
 *
 * Temporary files end in this way on any link. An *overdue* version, which had time to arrive, does
 * so only while the link is behind. It has a weight that sums over ranges and buckets preserve. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

enum { UNSENT_OVERDUE_MS = 30000, UNSENT_OVERDUE_WEIGHT = 1 << 24 };

/* So many temporary files also pass for one, which only causes another wait. */
static inline bool unsent_has_overdue(uint64_t count_before, uint64_t count_after)
{
    return count_before / UNSENT_OVERDUE_WEIGHT != count_after / UNSENT_OVERDUE_WEIGHT;
}
