/* Versions that a restored standby has, and that the primary has deleted since (I288).
 *
 * Tombstones last only days. A primary therefore records that it is *complete* once it has all that
 * its standby has, and until its next recovery refuses every version that it lacks. Those stay at
 * the standby as failures of its links, because absence is no reason to delete. */
#pragma once
#include "site_run.h"

/* Whether the first failure of the link is such a version. */
enum err site_extras_find(struct io *io, struct site_run *run, const struct bucket *bucket,
                          uint64_t link_id, bool *out_has_any);
/* Delete them. ERR_INVALID, with run->cause: there are none, or some remain. */
enum err site_extras_discard(struct site_run *run, const struct bucket *bucket);
