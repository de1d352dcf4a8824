/* The removal of hosts from a cluster. A host passes through three stages:
 *
 *     draining   meta_drive_list reports its drives as DRIVE_DRAINING; can be cancelled
 *     stopping   it holds no slot and no vote, and can get no slot; it ends its requests and exits
 *     removed    it has no open lease either, and only its tombstone remains (I59, I60)
 *
 * Errors beside those named: meta/client.h. */
#pragma once
#include "meta/client.h"

enum {
    META_LEAVING_MAX = 13,         /* at a time: they share one row */
    META_HOST_ADDRESS_BYTES = 260, /* with the NUL */
};

/* A host as the member table knew it when its removal began (cluster/members.h). */
struct departing_host {
    uint64_t id, seat, number;
    char address[META_HOST_ADDRESS_BYTES];
};

struct leaving_host {
    struct departing_host host;
    bool stopping;
    bool lowers_parity; /* the operator allowed the remaining hosts less parity */
};

/* All removals in progress. They share one row, so that each is checked against all others. */
struct host_removals {
    uint64_t generation;    /* rises with every change */
    uint64_t removed_count; /* tombstones so far */
    uint32_t count;
    struct leaving_host of[META_LEAVING_MAX];
};

/* NULL: the host is not leaving. */
const struct leaving_host *host_removals_find(const struct host_removals *removals, uint64_t host);

/* All zeros if no removal was ever begun. */
enum err meta_removals_find(struct io *io, struct meta_client *client,
                            struct host_removals *out_removals);

/* Begin or cancel removals: replace `expected` by `wanted`, whose generation is set here.
 * ERR_PRECONDITION: the row has changed. */
enum err meta_removals_replace(struct io *io, struct meta_client *client,
                               const struct host_removals *expected,
                               const struct host_removals *wanted);

/* The lowest id, from `from` on, of a volume that has a slot or a repair target on a draining or
 * stopping host. ERR_NOT_FOUND: there is none. */
enum err meta_removals_next_volume(struct io *io, struct meta_client *client, uint64_t from,
                                   uint64_t *out_volume);

/* What meta_group_has_moved_votes says of the root, for the groups of all key ranges. Check the
 * root first, since a range that it splits off meanwhile inherits its voters. A group without a
 * leader is passed over unless meta_group_may_need_leaving. From the home reactor. */
enum err meta_ranges_have_moved_votes(struct io *io, struct meta_client *client, bool *out_have);

/* Advance a draining host to stopping. Votes are not part of the state, so the caller is the leader
 * of `term` and has found that the host has none.
 * ERR_NOT_FOUND: it is not leaving. ERR_STALE: another term. ERR_NOT_EMPTY: it holds a slot, or
 * a recovery holds blocks (meta/recovery.h). */
enum err meta_host_stop(struct io *io, struct meta_client *client, uint64_t host, uint64_t term);

/* Replace a stopping host and its drives by a tombstone. Errors as meta_host_stop; ERR_NOT_FOUND
 * also if it is still draining, and ERR_NOT_EMPTY also for a lease. */
enum err meta_host_remove(struct io *io, struct meta_client *client, uint64_t host, uint64_t term);

struct host_tombstone {
    struct departing_host host;
    uint64_t sequence; /* of the removal, from 1 */
};

/* Call `visit` for every tombstone, in no particular order. */
enum err meta_tombstones_visit(struct io *io, struct meta_client *client,
                               void (*visit)(void *context, const struct host_tombstone *tombstone),
                               void *context);
