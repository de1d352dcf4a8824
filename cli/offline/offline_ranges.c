/* See offline_ranges.h. */
#include "offline_ranges.h"

#include <inttypes.h>

static void close_opened(struct offline_ranges *ranges)
{
    meta_offline_close(ranges->node->io, TAKE(ranges->opened.meta));
}

void offline_ranges_deinit(struct offline_ranges *ranges)
{
    close_opened(ranges);
    range_directory_free(ranges->directory);
}

static const struct key_range *listed_range(const struct offline_ranges *ranges,
                                            struct key_position position)
{
    const struct range_entry *entries = ranges->directory->entries;
    uint32_t i = ranges->directory->count - 1;
    while (key_position_compare(key_bound_position(&entries[i].range.start), position) > 0)
        i--;
    return &entries[i].range;
}

/* `expected` stands in for the bounds if there is no replica. */
static enum err open_range(struct offline_ranges *ranges, const struct key_range *expected)
{
    struct offline_node *node = ranges->node;
    close_opened(ranges);
    ranges->range = *expected;
    ranges->group = expected->group == META_ROOT_GROUP ? &node->root : &ranges->opened;
    if (ranges->group == &ranges->opened &&
        !offline_node_read_group(node, expected->group, ranges->report, &ranges->opened))
        return ERR_PRECONDITION;
    if (ranges->group->meta != NULL)
        ranges->range = *meta_offline_range(ranges->group->meta);
    offline_layout_set_current(node->layout, node->root.is_current && ranges->group->is_current);
    return OK;
}

/* The link is newer than the directory during a split. The directory is newer after the recovery of
 * a range, whose new group has the higher id. */
enum err offline_ranges_next(struct offline_ranges *ranges)
{
    struct key_bound start = ranges->range.end;
    struct key_position position = key_bound_position(&start);
    struct key_range next = *listed_range(ranges, position);
    bool is_listed = key_position_compare(key_bound_position(&next.start), position) == 0;
    if (!is_listed || next.group < ranges->range.next_group)
        next.group = ranges->range.next_group;
    next.start = start;
    TRY(open_range(ranges, &next));
    return key_range_contains(&ranges->range, position)
               ? OK
               : FAIL(ERR_CORRUPT, "unexpected bounds of group=%" PRIu64, next.group);
}

/* The operator asked for this replica, so no other may stand in for it. The keys before it and
 * those after it each count as a range without a replica. */
static enum err seek_given(struct offline_ranges *ranges, struct key_position position)
{
    static const struct offline_group absent = {0};
    if (ranges->opened.meta == NULL)
        TRY(open_range(ranges, &(struct key_range){.group = ranges->node->given_group}));
    const struct key_range *given = meta_offline_range(ranges->opened.meta);
    bool is_inside = key_range_contains(given, position);
    ranges->group = is_inside ? &ranges->opened : &absent;
    if (is_inside)
        ranges->range = *given;
    else if (key_position_compare(position, key_bound_position(&given->start)) < 0)
        ranges->range = (struct key_range){.end = given->start};
    else
        ranges->range =
            (struct key_range){.start = given->end, .end.bucket_id = KEY_POSITION_END.bucket_id};
    return OK;
}

enum err offline_ranges_seek(struct offline_ranges *ranges, struct key_position position)
{
    const struct offline_node *node = ranges->node;
    if (offline_node_is_given_range(node))
        return seek_given(ranges, position);
    if (ranges->directory == NULL)
        TRY(meta_offline_ranges(node->io, node->root.meta, &ranges->directory));
    if (ranges->group == NULL ||
        key_position_compare(position, key_bound_position(&ranges->range.end)) != 0)
        TRY(open_range(ranges, listed_range(ranges, position)));
    while (!key_range_contains(&ranges->range, position))
        TRY(offline_ranges_next(ranges));
    return OK;
}
