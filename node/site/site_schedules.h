/* The snapshot schedules of a bucket are each site's own, but a planned switch must not end the
 * protection that its clients had. */
#pragma once
#include "site_run.h"

/* At a switching primary: add the schedules to the description of a bucket. */
enum err site_schedules_describe(struct io *io, struct site_run *run, const struct bucket *bucket,
                                 json_t *item);
/* At the standby: add those whose names it lacks. Changing one of its own could delete snapshots.
 * ERR_INVALID: there is no room, and run->cause says so. */
enum err site_schedules_adopt(struct site_run *run, const json_t *item);
