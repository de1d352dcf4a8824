/* What the record of a request tells besides its changes: which objects it has read, and which
 * credentials it has issued. It exists only while requests are logged. */
#pragma once
#include "gateway/object_changes.h"

enum { OBJECT_READS_MAX = 32 }; /* the sources of a compose */

struct object_read {
    struct slice bucket, key; /* the bucket may be the alias of a snapshot */
    struct changed_version version;
};

/* It owns all texts. */
struct request_trail {
    struct object_read source; /* that a copy names, even if it is refused; without a version */
    struct object_read *reads; /* the versions that were opened for their contents */
    uint32_t read_count, read_capacity;
    struct {
        char *access_key, *parent, *subject; /* NULL: nothing was issued */
        uint64_t expires_ms;
    } issued;
};

/* Accepts NULL. */
void request_trail_free(struct request_trail *trail);
/* These two copy the texts. The first is called at most once. */
void request_trail_set_source(struct request_trail *trail, struct slice bucket, struct slice key);
/* A read of the same version again is not listed twice. */
void request_trail_add_read(struct request_trail *trail, struct object_read read);
