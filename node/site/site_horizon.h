/* Moving a site's horizon (meta/access_history.h), so that a grant takes effect only when the
 * objects that were deleted before it are gone (I471). */
#pragma once
#include "meta/access_history.h"
#include "site_run.h"

enum { ACCESS_CACHE_S = 5 }; /* other hosts can use a removed key for so long (I144) */

/* The horizon under which the objects of the point are safe. */
uint64_t site_horizon_of(const struct recovery_point *point);
/* Set that of cuts->former, which begins a new role. */
enum err site_horizon_note_role(struct site_run *run, struct site_cuts *cuts);
/* Likewise for a cut that has completed. */
enum err site_horizon_note_point(struct site_run *run, struct recovery_point *point);

/* Before a new role changes any object. A standby gets a horizon. A promotion holds what is in
 * force at its point. */
enum err site_horizon_enter(struct site_run *run);
/* At the standby, before it copies settings. */
enum err site_horizon_follow(struct site_run *run, const struct site_view *peer);
enum err site_horizon_set(struct site_run *run, uint64_t generation);
/* Wait until no host can remember a later horizon than the present one. */
enum err site_horizon_await(struct site_run *run);

/* An operator lets a standby's horizon pass its newest point, although that is inexact. That
 * accepts the settings of buckets too, so it is refused for them without `accepts_buckets`. */
enum err site_horizon_accept(struct site_run *run, bool accepts_buckets, bool is_dry_run);
