/* Completes a rolling upgrade: raises the cluster's feature level (meta/features.h) once every
 * member runs a release that supports it.
 *
 * Any host may do so, in four steps. It asks every member for its latest level. If all support the
 * new one and no operator holds the upgrade, it commits that decision (upgrade_decision.h). It has
 * each member raise the format version of its drives, after which no member can be rolled back.
 * Only then does it commit the level (I30).
 *
 * A cluster can skip levels. Once it is at level 6, every host helps to count the existing buckets
 * (meta/quota.h).
 *
 * An offline member blocks the upgrade, unless it has been removed from the --cluster list.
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

/* Respond to other hosts from now on. */
struct upgrade *upgrade_new(struct io *io, const struct upgrade_options *options);

/* Work in the background until the level is the latest and the buckets are counted. A single host
 * and the host that bootstraps a cluster need nobody's consent and make the first attempt, with one
 * step of the count, before this returns. */
enum err upgrade_start(struct io *io, struct upgrade *upgrade, struct meta_group *root,
                       struct meta_client *meta);

/* Raise the level now, for a recovery, even if it is held. The offline members must be upgraded
 * before they return. ERR_UNSUPPORTED: an online host or gateway runs an older release. */
enum err upgrade_without_offline_hosts(struct io *io, struct upgrade *upgrade);

/* Stop using the storage and the metadata. Accepts NULL. */
void upgrade_stop(struct io *io, struct upgrade *upgrade);

/* After the cluster's RPC handlers have ended. Accepts NULL. */
void upgrade_free(struct upgrade *upgrade);
