/* A cursor over the key ranges on the drives. It keeps one open besides the root, because each is
 * copied to the scratch directory.
 *
 * The root's directory says where to begin, and the bounds of each replica where it ends. */
#pragma once
#include "meta/ranges.h"
#include "offline_node.h"

/* Begins with `node`, whose root is open and which is located, and with `report`. */
struct offline_ranges {
    struct offline_node *node;
    const struct report *report;       /* as for offline_node_read_metadata */
    struct key_range range;            /* the current one */
    const struct offline_group *group; /* its replica: the root or `opened`; NULL at first */
    struct offline_group opened;
    struct range_directory *directory;
};
void offline_ranges_deinit(struct offline_ranges *ranges);

/* Go to the range that has this position, even if the drives have no replica of it, and tell the
 * layout whether it is current. ERR_PRECONDITION: after a complaint. ERR_CORRUPT. */
enum err offline_ranges_seek(struct offline_ranges *ranges, struct key_position position);
/* The same for the end of the current range, which is not the last. */
enum err offline_ranges_next(struct offline_ranges *ranges);

/* Whether the range has any key of the bucket. */
static inline bool offline_range_meets(const struct key_range *range, uint64_t bucket_id)
{
    return range->start.bucket_id == bucket_id ||
           key_range_contains(range, (struct key_position){.bucket_id = bucket_id});
}
