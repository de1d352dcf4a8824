/* The groups that this host leads, for background work that follows their leaders. */
#pragma once
#include "meta/group.h"

struct state;

/* It must not wait. `state` is the leader's, and may lack committed entries. */
typedef void led_group_fn(void *context, uint64_t group, uint64_t applied, struct state *state);
/* Visit the root, and the key ranges of its directory, if their leader is on this host. The visits
 * run on the home of each group, one at a time, and cost no message. ERR_CLOSED. */
enum err group_visit_led(struct io *io, struct meta_group *root, led_group_fn *visit,
                         void *context);
