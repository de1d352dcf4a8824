/* Raises the cluster's feature level (meta/features.h).
 *
 * A start raises it to the floor before the host serves. That needs only a quorum, because the
 * handshake keeps out the releases below the floor.
 *
 * The step from the floor to the latest level completes a rolling upgrade. Any host may take it.
 * It asks every member for its latest level. If all support the new one and no operator holds the
 * upgrade, it commits that decision (upgrade_decision.h). It has each member raise the format
 * version of its drives, after which no member can be rolled back. Only then does it commit the
 * level (I30). An offline member blocks this, unless it has been removed from the --cluster list.
 *
 * Every host also helps to count the buckets of a store from before level 6 (meta/quota.h).
 * All functions are called on reactor 0. */
#pragma once
#include "meta/group.h"
#include "storaged/server.h"
#include "upgrade_control.h"

struct upgrade_options {
    struct storage *storage;
    struct metrics *metrics;
    struct cluster *cluster;       /* this and `hosts` are NULL on a single host */
    const struct host_list *hosts; /* of --cluster; copied */
    const char *version, *commit;  /* of the program; may be NULL */
    bool holds_upgrade;
};

/* For --hold-upgrade, before anything is written to these drives. ERR_PRECONDITION, with a log
 * line: they are below the floor. */
enum err upgrade_check_flag(struct io *io, const char *const *directories, uint32_t count);

/* Respond to other hosts from now on. */
struct upgrade *upgrade_new(struct io *io, const struct upgrade_options *options);

/* Wait until the root has the floor, unless it has no space to commit that. Then work in the
 * background until the level is the latest and the buckets are counted. A single host and the
 * founder of a cluster need nobody's consent and make the first attempt, with one step of the
 * count, before this returns. ERR_PRECONDITION, with a log line: a lower level is held. */
enum err upgrade_start(struct io *io, struct upgrade *upgrade, struct meta_group *root,
                       struct meta_client *meta);

/* Once a recovered root has adopted the key ranges: wait until they have the root's level. One that
 * stays unavailable gets it from the coordinator when it returns. Fails only with ERR_CANCELED. */
enum err upgrade_await_ranges(struct io *io, struct upgrade *upgrade);

/* Raise the level now, for a recovery, even if it is held. The offline members must be upgraded
 * before they return. ERR_UNSUPPORTED: an online host or gateway runs an older release. */
enum err upgrade_without_offline_hosts(struct io *io, struct upgrade *upgrade);

/* Stop using the storage and the metadata. Accepts NULL. */
void upgrade_stop(struct io *io, struct upgrade *upgrade);

/* After the cluster's RPC handlers have ended. Accepts NULL. */
void upgrade_free(struct upgrade *upgrade);
