/* The group reads the feature level from its own replicas, because it needs it before anybody can
 * make a call: below level 9 every host must have a replica, and from then on most have none. */
#pragma once
#include "group_core.h"

/* Sets `capped` or `uncapped_term` of the hosts; ends with the former. `argument` is the
 * reconciler. */
void group_level_fiber(struct io *io, void *argument);
