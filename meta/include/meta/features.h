/* The feature level of the cluster: the newest format version that every member can read.
 *
 * A command, row or file that a format version introduces is written only once the cluster has
 * reached that level (I30). Until then hosts of the previous release keep working, and an upgraded
 * host can be rolled back. The level never falls. node/upgrade.h decides when it rises. */
#pragma once
#include "meta/client.h"

enum {
    FEATURE_LEVEL_4 = 4, /* of a cluster that has stored no level */
    FEATURE_LEVEL_5 = 5,
    FEATURE_LEVEL_6 = 6,
    FEATURE_LEVEL_7 = 7,
    FEATURE_LEVEL_8 = 8,
    FEATURE_LEVEL_9 = 9,
    FEATURE_LEVEL_10 = 10,
    FEATURE_LEVEL_11 = 11,
    FEATURE_LEVEL_LATEST = FEATURE_LEVEL_11,
};

/* The current level. A linearizable read until the level is FEATURE_LEVEL_LATEST; from then on the
 * call neither waits nor fails. */
enum err meta_feature_level(struct io *io, struct meta_client *client, uint32_t *out_level);

/* Raise the level, unless it is that high already. The caller has established that every member
 * supports it. */
enum err meta_feature_level_raise(struct io *io, struct meta_client *client, uint32_t level);
