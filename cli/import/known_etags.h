/* The ETags by which a repair judges copies and renamed versions, in bounded memory. */
#pragma once
#include "base/err.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

/* Starts zeroed. */
struct known_etags {
    json_t *misread;    /* maps the ETag to a text that names the original */
    bool lacks_misread; /* there were too many */
    uint8_t *right;     /* a Bloom filter */
    uint64_t right_count;
};
void known_etags_deinit(struct known_etags *etags);

void known_etags_add_misread(struct known_etags *etags, const char *etag, const char *original);
/* Add those that the log or report of an import by 0.11.0 names, with an empty `original`.
 * ERR_IO: errno says why. */
enum err known_etags_read_log(struct known_etags *etags, const char *path);
/* The `original`, or NULL. */
const char *known_etags_find_misread(const struct known_etags *etags, const char *etag);

/* Misread data has this size. */
void known_etags_add_size(struct known_etags *etags, uint64_t bytes);
bool known_etags_has_size(const struct known_etags *etags, uint64_t bytes);

/* MinIO has data with this ETag. Beyond five million, ETags are not remembered. */
void known_etags_add_right(struct known_etags *etags, const char *etag);
/* Wrongly true less than once in 10^9. */
bool known_etags_is_right(const struct known_etags *etags, const char *etag);
