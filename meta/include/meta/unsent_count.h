/* The count of a link's versions that were deleted or replaced while pending (`unsent_deleted` of
 * struct link_report). Their data may have moved to a later write, so whoever waits for earlier
 * writes has to wait for those too (I267).
 *
 * Temporary files end in this way on any link. An *overdue* version, which had time to arrive, does
 * so only while the link is behind. Its weight is part of the stored count. */
#pragma once

enum { UNSENT_OVERDUE_MS = 30000, UNSENT_OVERDUE_WEIGHT = 1 << 24 };
