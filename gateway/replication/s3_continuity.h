/* Whether a bucket at another S3 service is still the one that has confirmed a link's versions.
 *
 * Its incarnation is a hash of its creation date, but Amazon S3 also changes that date when the
 * bucket's policy is edited. A version there from before the last contact proves that the bucket
 * is the same. Without such a proof, it counts as a new one. If the key may not read the date, the
 * bucket counts as new when it is empty although it has confirmed a current version. */
#pragma once
#include "sender.h"

enum {
    UNDATED_INCARNATION = 1,
    IDLE_HEARTBEAT_MS = 20 * 60 * 1000, /* such a service bills every request */
};

enum continuity {
    CONTINUITY_SAME = 0,
    CONTINUITY_REDATED, /* the same bucket, with another incarnation */
    CONTINUITY_LOST,
};

struct continuity_query {
    struct gateway *gateway;
    struct remote *remote;
    const struct replication_target *target;
    uint64_t bucket_id;
    const struct replication_config *config;
    const struct link_report *state;
    const struct heartbeat *heartbeat; /* a recent one, which has found the bucket */
};

/* Changes nothing on either side. ERR_IO, with *out_error. */
enum err s3_continuity_find(struct io *io, const struct continuity_query *query,
                            enum continuity *out_continuity, struct explanation *out_error);
