/* Comparing a bucket with a replication target, one page at a time. It first looks up each selected
 * version at the target, and then each version of the target here. It changes nothing. */
#pragma once
#include "gateway/replication_target.h"

struct gateway;

struct verify_request {
    struct slice bucket;
    const char *target; /* an id or a URL; NULL: the only one of the bucket */
    struct slice prefix;
    bool with_data;
    struct slice cursor; /* the `next` of the previous page; empty: from the start */
};

enum verify_finding_kind {
    VERIFY_MISSING,
    VERIFY_DIFFERENT,
    VERIFY_EXTRA,
    VERIFY_FAILED,     /* sending it fails */
    VERIFY_UNVERIFIED, /* the comparison fails */
};
struct verify_finding {
    enum verify_finding_kind kind;
    char *key;
    char *version_id; /* of VERIFY_EXTRA: at the target */
    char detail[REPLICATION_REASON_BYTES_MAX + 1];
};

/* Starts zeroed, and needs its deinit after a failure too. */
struct verify_page {
    struct verify_finding *findings;
    uint32_t finding_count;
    uint64_t matching, pending; /* versions */
    uint64_t kept;   /* deleted here, under a rule that does not replicate permanent deletions */
    uint64_t unread; /* of the matching ones: SSE-C, so that only their presence was checked */
    uint64_t unconfirmed; /* likewise: their data is equal, but was not checked against an MD5 */
    uint64_t compared_bytes;
    char *next; /* NULL after the last page */
};
void verify_page_deinit(struct verify_page *page);

/* Works for a few seconds. Errors as in gateway/replication_setup.h. */
enum err replication_verify(struct io *io, struct gateway *gateway,
                            const struct verify_request *request, struct verify_page *page,
                            struct bytes *out_error);
