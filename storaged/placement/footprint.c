/* See footprint.h. */
#include "footprint.h"

#include "base/compare.h"
#include "meta/volumes.h"
#include "record.h"
#include <assert.h>

enum { PAGE_BYTES = RECORD_ALIGN_BYTES };

static_assert((int)PAGE_BYTES == (int)VOLUME_PADDING_UNIT_BYTES);
static_assert((int)PAGE_BYTES == (int)RECORD_HEADER_BYTES);

static uint64_t divide_up(uint64_t value, uint64_t divisor)
{
    return value / divisor + (value % divisor != 0);
}

struct footprint footprint_of(struct block_sum sum, struct redundancy profile)
{
    assert(profile.data_shards > 0);
    if (sum.bytes == 0)
        return (struct footprint){0};
    uint64_t data = profile.data_shards;
    uint64_t width = data + profile.parity_shards;
    uint64_t pages = divide_up(MAX(sum.padded_bytes, sum.bytes), PAGE_BYTES);
    uint64_t blocks = MIN(MAX(sum.blocks, 1), pages); /* a count can be a guess */

    uint64_t parity_min = MAX(blocks, divide_up(pages, data));
    uint64_t parity_max = (pages + blocks * (data - 1)) / data;
    assert(parity_min <= parity_max);
    /* Only long records have a footer, so judging by the average costs little accuracy. */
    bool has_footers =
        parity_min * PAGE_BYTES > blocks * record_one_shot_bytes_max(profile.data_shards);
    uint64_t framing = blocks * (1 + has_footers);

    uint64_t known = pages + width * framing;
    uint64_t bytes =
        known * PAGE_BYTES + profile.parity_shards * (parity_min + parity_max) * (PAGE_BYTES / 2);
    return (struct footprint){.bytes = bytes,
                              .bytes_max =
                                  (known + profile.parity_shards * parity_max) * PAGE_BYTES,
                              .slot_bytes = divide_up(bytes, width),
                              .slot_bytes_max = (framing + parity_max) * PAGE_BYTES};
}

struct footprint footprint_of_block(uint64_t bytes, struct redundancy profile)
{
    return footprint_of((struct block_sum){.bytes = bytes, .blocks = 1}, profile);
}
