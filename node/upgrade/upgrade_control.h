/* What an operator sees of an upgrade, and how they hold and finalize it (node/upgrade/upgrade.h).
 * Call these on reactor 0. Other errors are those of meta/client.h. */
#pragma once
#include "runtime/io.h"

struct upgrade;

struct upgrade_status {
    uint32_t feature_level;
    bool is_held; /* at the latest level, the hold applies to the next release */
};
enum err upgrade_find_status(struct io *io, struct upgrade *upgrade,
                             struct upgrade_status *out_status);

/* Keep the feature level where it is until upgrade_finalize, across restarts and releases.
 * ERR_STALE: an upgrade is being finalized. */
enum err upgrade_hold(struct io *io, struct upgrade *upgrade);

/* End the hold, and wait until the level is the latest.
 * ERR_MISMATCH: a host is offline, or a host or gateway runs an older release; nothing changed. */
enum err upgrade_finalize(struct io *io, struct upgrade *upgrade);

enum { RELEASE_TEXT_BYTES = 48, UPGRADE_HOSTS_MAX = 129 };
struct host_release {
    uint64_t node_id;
    uint32_t format_version; /* the latest that it supports; 0: it did not respond */
    char version[RELEASE_TEXT_BYTES];
    char commit[RELEASE_TEXT_BYTES];
};
/* Ask the members which release they run, for at most two seconds. Returns their number. */
uint32_t upgrade_list_releases(struct io *io, struct upgrade *upgrade,
                               struct host_release out_hosts[UPGRADE_HOSTS_MAX]);
