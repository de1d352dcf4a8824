/* A few prefixes that together cover a set of object keys of any size. They are the keys themselves
 * while those are few. After that, the neighbours with the most in common are joined. */
#pragma once
#include "rows.h"

enum { COVER_PREFIXES_MAX = 32, COVER_PREFIX_BYTES_MAX = 128 };

/* Zero-initialized, it covers nothing. It borrows the keys that are added. */
struct prefix_cover {
    uint32_t count;
    struct slice of[COVER_PREFIXES_MAX + 1]; /* ascending; none starts with another */
};
DECLARE_ROW(prefix_cover)

/* Cover all keys that start with `prefix`. False: they were covered already. */
bool prefix_cover_add(struct prefix_cover *cover, struct slice prefix);
/* The prefix that covers `key`, or else the first one after it. NULL: there is neither. */
const struct slice *prefix_cover_seek(const struct prefix_cover *cover, struct slice key);
