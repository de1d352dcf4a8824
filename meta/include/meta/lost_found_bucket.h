/* How the lost-and-found bucket (node/lost_found.h) is told from the buckets of clients. */
#pragma once
#include "meta/types.h"

/* No client can be this owner, because access keys contain no slash. */
#define LOST_FOUND_OWNER "shale/lost-and-found"

static inline bool bucket_is_lost_found(const struct bucket *bucket)
{
    return strcmp(bucket->owner, LOST_FOUND_OWNER) == 0;
}
