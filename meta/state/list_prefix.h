/* Common prefixes, which the state lists and the client continues behind. */
#pragma once
#include "meta/client.h"

/* The common prefix of `key` in this query, or nothing: up to and with the first delimiter
 * behind the prefix. */
static inline struct slice list_common_prefix(const struct list_query *query, struct slice key)
{
    struct slice delimiter = query->delimiter;
    if (delimiter.bytes == 0 || !slice_starts_with(key, query->prefix))
        return slice_of(NULL, 0);
    for (size_t at = query->prefix.bytes; at + delimiter.bytes <= key.bytes; at++)
        if (memcmp(key.data + at, delimiter.data, delimiter.bytes) == 0)
            return slice_first(key, at + delimiter.bytes);
    return slice_of(NULL, 0);
}
