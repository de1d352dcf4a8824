/* The delivery of one target's queue, on fibers of its own so that it delays no other target.
 *
 * It works in rounds: read the oldest events of one key range, send those of different keys in
 * parallel and those of one key in order, and commit one acknowledgement. */
#pragma once
#include "gateway/event_dispatcher.h"
#include "runtime/sync.h"

struct delivery;

/* Start delivering to this revision of a target. Its fiber counts in `group`. NULL: no fiber is
 * available. */
struct delivery *delivery_start(struct io *io, const struct event_dispatcher_options *options,
                                const struct event_target *target, struct fiber_group *group);
/* The target as it was given. */
const struct event_target *delivery_target(const struct delivery *delivery);
/* The queue has events. Does not shorten a backoff. */
void delivery_wake(struct io *io, struct delivery *delivery);
/* Ask it to end, without waiting. Can be repeated. */
void delivery_stop(struct io *io, struct delivery *delivery);
/* Whether it has ended after delivery_stop, and can be freed. */
bool delivery_has_ended(const struct delivery *delivery);
/* It has ended. Accepts NULL. */
void delivery_free(struct delivery *delivery);
