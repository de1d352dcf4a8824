/* Key ranges and forced recoveries.
 *
 * The root decides which group serves a range. A group that has lost its majority is never revived:
 * the root retires it, and a copy of a surviving replica continues under a new id. A host uses a
 * group only under a short lease, which it renews by asking the root whether the group is retired
 * (I107). A recovery of the root leaves the other groups as they are, and the root then learns the
 * splits that it has lost from their links.
 *
 * `root` is the client's group. Everything is called on its home reactor. Other errors:
 * meta/client.h. */
#pragma once
#include "meta/backup.h"

/* What a recovery on this host would continue from. */
struct range_survivor {
    struct meta_position last; /* the end of its log */
};

/* Check that the range can be recovered here, and change nothing. ERR_NOT_FOUND: the directory has
 * no such group besides the root. ERR_EXISTS: it has a leader. ERR_PRECONDITION: this host runs no
 * replica of it. ERR_STALE: that replica lacks a split which the root has recorded. */
enum err meta_range_check_recovery(struct io *io, struct meta_client *client,
                                   struct meta_group *root, uint64_t group,
                                   struct range_survivor *out_survivor);
/* Make these checks, turn the recovery hold on, and replace the group by a new one whose only voter
 * is on this host. Takes some seconds plus the time to copy the replica, and sets its own
 * deadlines. After a failure the range may stay unavailable until the call is repeated, on any
 * host. ERR_MISMATCH: another attempt has overtaken this one. ERR_NO_SPACE. */
enum err meta_range_recover(struct io *io, struct meta_client *client, struct meta_group *root,
                            uint64_t group, struct range_survivor *out_survivor,
                            uint64_t *out_successor);

/* If this host knows a group that the directory lacks, bring the directory and the links into
 * agreement. Once they agree, such a group belongs to an abandoned history, and its replicas here
 * are set aside (I106). ERR_BUSY: that is not decided yet. Does not wait if there is no such
 * group. */
enum err meta_ranges_reconcile(struct io *io, struct meta_client *client, struct meta_group *root);
/* After a recovery or restore of the root: have its rows installed in all ranges again, once. */
enum err meta_ranges_reinstall(struct io *io, struct meta_client *client);
/* Whether this host knows any group besides the root. Does not wait. */
bool meta_group_has_ranges(const struct meta_group *root);
