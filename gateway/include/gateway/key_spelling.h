/* The key that an S3 request would access (gateway/bucket_slashes.h), without such a request. */
#pragma once
#include "meta/client.h"

/* Both names are valid. *spelling is empty before, and afterwards unless `key` stands for another.
 * ERR_NOT_FOUND: no such bucket. */
enum err key_spelling_find(struct io *io, struct meta_client *meta, struct slice bucket_name,
                           struct slice key, struct bytes *spelling);
