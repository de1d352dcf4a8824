/* Lanes whose number of threads follows the size of the host. */
#pragma once
#include "runtime/lane.h"

/* Starts with one thread, and adds another whenever a job would have to wait: up to three for every
 * two reactors, since some wait for a drive, but at least up to `small_host_threads`. */
enum err lane_new_pool(struct io *io, const char *name, unsigned small_host_threads,
                       struct lane **out_lane);
