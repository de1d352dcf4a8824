/* The rows that state_size_estimate has sampled, so that an idle range is not read again. */
#pragma once
#include "change.h"

#include <pthread.h>

enum { SIZED_TABLES = 4 };

struct size_sample {
    uint64_t row_bytes, inline_bytes;
    bool is_complete;
};

struct size_cache {
    struct kept_sample {
        const struct key_range *range; /* of state_bounds, whose versions stay allocated */
        uint64_t changes;
        struct size_sample sample;
    } kept[SIZED_TABLES]; /* first, or GCC 14 takes a write to it for one beyond `changes` */
    _Atomic uint64_t changes;
    pthread_mutex_t mutex;
};

/* After the change has been written. */
void size_cache_note_change(struct size_cache *cache, const struct change *change);
