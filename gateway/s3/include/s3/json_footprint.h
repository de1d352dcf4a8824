/* The memory of parsed JSON, for caches that are bounded in bytes. */
#pragma once
#include <jansson.h>

/* An estimate from jansson's structures and the allocator's overhead. `value` may be NULL, and its
 * depth is bounded. */
size_t json_footprint(json_t *value);
