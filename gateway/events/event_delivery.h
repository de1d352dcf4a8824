/* The delivery of one target's queues in the key ranges that this host serves. It is a task of its
 * own, so it delays no other target.
 *
 * It works in rounds: read the oldest events of one range, send those of different keys in parallel
 * and those of one key in order, and commit one acknowledgement. The ranges take turns, and share
 * one connection, one backoff and the pause that the target asks for. */
#pragma once
#include "gateway/event_dispatcher.h"

struct delivery;

/* NULL: no fiber is available. Borrows `options` and `tasks`. */
struct delivery *delivery_start(struct io *io, const struct event_dispatcher_options *options,
                                const struct range_tasks *tasks, const struct event_target *target);
/* The id of its target. */
uint64_t delivery_target_id(const struct delivery *delivery);
/* `target` is as this group has it. Deliver its backlog, which does not shorten a backoff. A newer
 * revision ends the sends in progress, and delivery begins again with the new settings. */
void delivery_update(struct io *io, struct delivery *delivery, uint64_t group,
                     const struct event_target *target);
/* Whether it has nothing to deliver. */
bool delivery_is_idle(const struct delivery *delivery);
/* End the sends in progress. What the target has confirmed is still acknowledged. Does not wait. */
void delivery_cancel(struct io *io, struct delivery *delivery);
/* The same; then wait for its end, and free it. */
void delivery_stop(struct io *io, struct delivery *delivery);
