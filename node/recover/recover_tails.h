/* The log entries that a host has been sent for its next installation or recovery of ranges. They
 * are kept in memory only, because the logs that they come from do not change. */
#pragma once
#include "meta/log_tail.h"

struct recover_request;

/* Zeros: none. */
struct recover_tails {
    struct range_tail {
        uint64_t group; /* that is to be recovered */
        struct log_tail tail;
    } *of;
    uint32_t count;
    uint64_t bytes;
};

/* Leaves zeros. */
void recover_tails_deinit(struct recover_tails *tails);
/* RECOVER_STAGE. A request with `staged_bytes` 0 begins anew. ERR_STALE: the host has restarted, or
 * another command has interfered. ERR_CORRUPT, ERR_LIMIT. */
enum err recover_tails_stage(struct recover_tails *tails, const struct recover_request *request);
/* Move them into the request that uses them, unless it needs none. ERR_STALE as above. */
enum err recover_tails_take(struct recover_tails *tails, struct recover_request *request);
/* NULL: the group has none. */
const struct log_tail *recover_tails_find(const struct recover_tails *tails, uint64_t group);
