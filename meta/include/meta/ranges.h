/* The directory of key ranges, which the root group keeps, and the steps of a split.
 *
 *     begin    the root records (parent, position, child id)
 *     commit   the parent gives [position, end) to the child, and the root updates the directory
 *     end      the parent may change its membership again, and split again
 *     clean    each side drops the rows of the other, in bounded steps
 *
 * Every step can be repeated by anyone, and a recorded split is never abandoned.
 * tests/models/split.h specifies the protocol. Errors: meta/client.h. */
#pragma once
#include "meta/client.h"
#include "meta/key_range.h"
#include "meta/voters.h"

/* Where the balancer wants a group. Each host is 0 if there is no preference. A hint never
 * overrides failure domains or the number of voters. */
struct range_hints {
    uint64_t leader_host;
    uint64_t from_host, to_host; /* one voter is to move */
};

struct range_entry {
    struct key_range range; /* lags behind the group's own bounds during a split */
    uint64_t pending_child; /* of a recorded split; 0: none */
    struct key_bound pending_at;
    struct range_hints hints;
};

struct range_directory {
    uint64_t version;            /* changes with every entry; 0: the root has never split */
    struct range_entry *entries; /* in key order, so the root comes first */
    uint32_t count;              /* at least 1 */
};
/* Accepts NULL. */
void range_directory_free(struct range_directory *directory);
DEFINE_AUTO(range_directory, range_directory_free)

/* The ranges that can have keys of the bucket; at least 1. */
uint32_t range_directory_count_of_bucket(const struct range_directory *directory,
                                         uint64_t bucket_id);

/* Linearizable. */
enum err meta_ranges_list(struct io *io, struct meta_client *client,
                          struct range_directory **out_directory);
/* ERR_NOT_FOUND: no such group. */
enum err meta_range_hint(struct io *io, struct meta_client *client, uint64_t group,
                         const struct range_hints *hints);

/* Whether a range may start inside a bucket. The numbers are stored. */
enum bucket_splits {
    SPLITS_BY_DEFAULT = 0, /* it may, until a protocol needs the bucket in one range */
    SPLITS_FORBIDDEN = 1,
    SPLITS_ALLOWED = 2,
};
enum err meta_bucket_splits_find(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                 enum bucket_splits *out_splits);
/* Splits that are recorded already take place. */
enum err meta_bucket_splits_put(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                enum bucket_splits splits);

/* Record a split. ERR_NOT_FOUND: no such group. ERR_INVALID: `at` is not strictly inside its range.
 * ERR_BUSY: its last split is not complete. ERR_LIMIT: META_RANGES_MAX.
 * ERR_PRECONDITION: `at` is inside a bucket with SPLITS_FORBIDDEN. */
enum err meta_range_split_begin(struct io *io, struct meta_client *client, uint64_t group,
                                struct key_position at, uint64_t *out_child);
/* Take the group's next step after `begin`, if it has one: commit, end, or one step of cleaning.
 * *out_done: none remains. ERR_BUSY: the step has to wait, for instance for the child's voters. */
enum err meta_range_advance(struct io *io, struct meta_client *client, uint64_t group,
                            bool *out_done);

/* What the leader of a group reports. */
struct range_report {
    struct key_range range;
    uint64_t leader_host;
    struct meta_voters voters;
    bool is_settled;   /* the wanted voters exist and keep up, and no change is in progress */
    bool is_splitting; /* it has a split to end, or foreign rows to drop */
    /* Every voter of the committed membership has responded to this leader. */
    bool have_voters_started;
    uint64_t bytes;      /* of its object rows; an estimate */
    uint64_t operations; /* reads and writes of keys per second, over about the last ten seconds */
};
/* Fails within seconds if the group has no leader. */
enum err meta_range_report(struct io *io, struct meta_client *client, uint64_t group,
                           struct range_report *out_report);

enum range_split_reason { SPLIT_BY_SIZE, SPLIT_BY_LOAD };
/* A position that roughly halves the group's bytes or its recent operations. ERR_NOT_FOUND: there
 * is none, as for a single key or for keys that only ascend. */
enum err meta_range_split_point(struct io *io, struct meta_client *client, uint64_t group,
                                enum range_split_reason reason, struct key_bound *out_position);
