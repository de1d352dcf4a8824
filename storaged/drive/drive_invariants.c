/* See drive_invariants.h. The sizes and counts of a recovered segment come from the disk, so
 * nothing is asserted about them. */
#include "drive_invariants.h"

#include "runtime/visit.h"
#include <assert.h>

/* The extents cover everything from the watermark to the end (I420). Returns how many of them wait
 * for the index. */
static uint32_t assert_extents(const struct segment_file *segment)
{
    assert(segment->extents_first + segment->extents_count <= segment->extents_capacity);
    assert(segment->extents_settled <= segment->extents_count);
    if (segment->extents_count == 0 && segment->state != SEGMENT_OPEN)
        return 0;
    assert(segment->state != SEGMENT_SEALED);
    uint64_t offset = segment->watermark;
    uint32_t active_count = 0;
    uint32_t durable_count = 0;
    for (uint32_t i = 0; i < segment->extents_count; i++) {
        const struct segment_extent *extent = &segment->extents[segment->extents_first + i];
        assert(extent->offset == offset);
        assert(i > 0 || extent->state != EXTENT_DONE);
        if (i <= segment->extents_settled)
            assert((extent->state >= EXTENT_DURABLE) == (i < segment->extents_settled));
        offset += extent->bytes;
        active_count += extent->state == EXTENT_ACTIVE;
        durable_count += extent->state == EXTENT_DURABLE;
    }
    assert(offset == segment->end);
    assert(segment->users >= active_count + durable_count); /* their writers and pending rows */
    assert(segment->entries_count + active_count <= SEGMENT_ENTRIES_MAX);
    return durable_count;
}

static uint32_t count_files(const struct segment_file *segment)
{
    return (uint32_t)(segment->direct != NULL) + (segment->buffered != NULL);
}

static void assert_segments(const struct drive *drive)
{
    uint32_t file_count = 0;
    uint32_t durable_count = 0;
    for (uint32_t i = 0; i < drive->segment_count; i++) {
        const struct segment_file *segment = drive->segments[i];
        assert(i == 0 || segment->identity.segment > drive->segments[i - 1]->identity.segment);
        assert(segment->identity.segment < drive->segment_next);
        assert(!segment->doomed);
        durable_count += assert_extents(segment);
        file_count += count_files(segment);
    }
    LIST_EACH(const struct segment_file, segment, &drive->doomed, doomed_node)
    {
        assert(segment->doomed);
        assert(segment->users > 0); /* or nobody would free it */
        file_count += count_files(segment);
    }
    assert(file_count == drive->open_files);
    assert(durable_count == drive->pending_queue.count);
}

void drive_assert_valid(struct drive *drive)
{
    if (!io_is_simulated(drive->home))
        return;
    pthread_mutex_lock(&drive->mutex);
    assert_segments(drive);
    for (uint32_t i = 1; i < drive->absent_count; i++)
        assert(drive->absent[i] > drive->absent[i - 1]);
    pthread_mutex_unlock(&drive->mutex);
}
