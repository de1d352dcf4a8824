/* Finding the background work of one key range; meta/range_tasks.h runs it. Errors: meta/client.h.
 */
#pragma once
#include "meta/client.h"
#include "meta/key_range.h"

/* The numbers are stored: append only. */
enum range_work {
    RANGE_WORK_EXPIRATION = 0,
    RANGE_WORK_TRANSITION = 1,
    RANGE_WORK_PACKING = 2,
    RANGE_WORK_EVENTS = 3,
    RANGE_WORK_RENAMES = 4,
    RANGE_WORK_SNAPSHOTS = 5,
    RANGE_WORK_REPLICATION = 6,
    RANGE_WORK_UPLOADS = 7,
};
enum { RANGE_WORK_KINDS = RANGE_WORK_UPLOADS + 1 };

struct range_bucket {
    uint64_t id;
    uint64_t finished_ms; /* of its last lifecycle pass; 0: none is known */
};
struct range_buckets {
    struct key_range range;
    struct range_bucket *of;
    uint32_t count;
};
void range_buckets_deinit(struct range_buckets *buckets);

/* The bounds of a group, and its buckets that have lifecycle rules or a schedule, versions in a
 * pack queue, preserved rows to sweep, replication, or uploads. Those whose last pass is oldest
 * come first, so that restarts starve none. `buckets` starts zeroed, and needs range_buckets_deinit
 * after a failure too. ERR_MOVED: the bounds have just changed. */
enum err meta_range_buckets(struct io *io, struct meta_client *client, uint64_t group,
                            enum range_work work, struct range_buckets *buckets);

/* As meta_version_list or meta_upload_list, for the keys of this range. ERR_MOVED: its group has
 * other bounds now. */
enum err meta_range_list(struct io *io, struct meta_client *client, const struct key_range *range,
                         bool uploads, const struct list_query *query, struct list_page **out_page);

/* Only the root knows the names of buckets. They are cached, for the fibers of one reactor, so a
 * bucket that was hidden or has returned (meta/retained.h) can appear under its former name. */
struct bucket_names;
struct bucket_names *bucket_names_new(void);
/* Accepts NULL. */
void bucket_names_free(struct bucket_names *names);
/* Sets only the id, the name and the time of creation. ERR_NOT_FOUND. */
enum err meta_bucket_of_id(struct io *io, struct meta_client *client, struct bucket_names *names,
                           uint64_t id, struct bucket *out_bucket);
