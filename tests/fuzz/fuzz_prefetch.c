/* A prefetch request that is accepted is within its bounds, and is encoded to the same bytes. */
#include "job_wire.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct prefetch prefetch = {0};
    struct codec reader = codec_reader(slice_of(data, bytes));
    prefetch_walk(&reader, &prefetch);
    if (codec_finish(&reader, "input") != OK)
        return 0;
    assert(prefetch.count <= PREFETCH_SHARDS_MAX);
    assert(prefetch.slot < META_SHARDS_MAX);
    AUTO_VALUE(bytes) again = {.max = bytes};
    struct codec writer = codec_writer(&again);
    prefetch_walk(&writer, &prefetch);
    assert(slice_equal(bytes_slice(&again), slice_of(data, bytes)));
    return 0;
}
