/* What administrators do with the links of a bucket, for every interface that offers it.
 *
 * All functions explain a failure in `out_error` (gateway/replication_target.h). ERR_NOT_FOUND: no
 * such bucket or target. ERR_INVALID: bad input. ERR_IO: the target is unusable. ERR_LOCKED: the
 * link is a site's. Others as for replication_change. */
#pragma once
#include "gateway/replication_store.h"

/* The settings of a link. NULL: the link keeps what it has, and a new one gets the default. */
struct link_settings {
    const char *access_key, *secret_key;
    const char *region;
    const char *ca;                   /* PEM; "": the system's authorities */
    const uint64_t *bytes_per_second; /* 0: no limit */
    const bool *is_paused;
    const char *annotation; /* without one, a change of the region removes the link's */
};

struct link_request {
    struct slice bucket;
    const char *url;               /* http[s]://HOST[:PORT]/BUCKET */
    const char *id;                /* of a new target; NULL: a random one */
    struct link_settings settings; /* the keys are required */
    /* Its rule, which includes existing objects and delete markers. It replaces the link's rule for
     * the same prefix, or else precedes all others. */
    bool has_no_rule; /* only define the target */
    struct slice prefix;
    bool has_deletions;
    struct slice storage_class; /* empty: that of each version */
    bool is_dry_run;            /* only check, and tell what would be done */
};

/* What was done, also after a failure. */
struct link_outcome {
    uint64_t link_id;
    bool has_created_bucket, has_enabled_target_versioning, has_enabled_versioning;
    bool has_added_link, has_changed;
    bool may_unlock; /* the key may shorten GOVERNANCE retention and release legal holds */
    bool has_object_lock;
};

/* Check the target, and change nothing anywhere if it is unusable. Otherwise create its bucket if
 * necessary, enable versioning on both sides, and store the link. Repeating it changes nothing. It
 * takes up to about ten seconds for each request to the target. */
enum err replication_add(struct io *io, struct gateway *gateway, const struct link_request *request,
                         struct link_outcome *out_outcome, struct bytes *out_error);

/* In the following, `target` is an id or a URL; NULL: the only one of the bucket. Site links are
 * refused unless a function says otherwise. */

/* The link that `name` means, also a site's. */
enum err replication_draft_choose(struct replication_draft *draft, const char *name,
                                  struct replication_link **out_link, struct bytes *out_error);
/* New credentials, a CA or a region must pass a heartbeat. The rest, which site links accept too,
 * needs no contact. */
enum err replication_set(struct io *io, struct gateway *gateway, struct slice bucket,
                         const char *target, const struct link_settings *settings,
                         struct bytes *out_error);
/* Begin a pass that compares every selected version with the target. Also for site links. */
enum err replication_resync(struct io *io, struct gateway *gateway, struct slice bucket,
                            const char *target, struct bytes *out_error);
/* Let deletions pass those of the existing versions that fail, until the next resync. Likewise. */
enum err replication_skip(struct io *io, struct gateway *gateway, struct slice bucket,
                          const char *target, struct bytes *out_error);
/* Forget the link, its rules and its backlog. Needs no contact, and deletes no object. */
enum err replication_remove(struct io *io, struct gateway *gateway, struct slice bucket,
                            const char *target, struct bytes *out_error);
