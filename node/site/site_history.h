/* Detects a site that went back in time, as after the restore of a disk image (I277).
 *
 * Each site stores a count of its contacts, and the highest count that it has seen of its peer. A
 * count rises only after the peer has shown that it has seen no higher one, so a site that was
 * rolled back cannot catch up unnoticed. It then takes a new incarnation, as after a recovery. */
#pragma once
#include "site_run.h"

/* Fill in the two counts of run->own. */
enum err site_history_load(struct site_run *run);
/* After a response of the peer, which is marked as recovered if it went back.
 * ERR_PRECONDITION: this site went back, so the run is outdated. */
enum err site_history_check(struct site_run *run, struct site_view *peer);
/* At a standby with a complete primary. A recovery begins a pass over every link, but a disk image
 * does not, so this does it once after each rollback. *out_has_begun is also set on failure. */
enum err site_history_compare(struct site_run *run, bool *out_has_begun);
