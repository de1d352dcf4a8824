/* Delivers the queued events of all targets (meta/events.h). The leader of each key range does it
 * for that range, and the next leader starts again from the oldest unacknowledged events.
 *
 * An event is sent only after all earlier events of its key were confirmed by the target or have
 * left the queue (I70). That holds for each host by itself, so a deposed leader that is still
 * sending causes duplicates, but never a first delivery out of order. */
#pragma once
#include "gateway/event_sender.h"

struct event_dispatcher;
struct range_tasks;

struct event_dispatcher_options {
    struct meta_client *meta;
    const struct event_transport *transport;
    const char *region; /* as in struct event_format */
};
/* Add the job to `tasks` (meta/range_tasks.h). */
struct event_dispatcher *event_dispatcher_start(struct range_tasks *tasks,
                                                const struct event_dispatcher_options *options);
/* After range_tasks_stop and before range_tasks_free: end the sends, acknowledge what the targets
 * have confirmed, and free the dispatcher. Accepts NULL. */
void event_dispatcher_stop(struct io *io, struct event_dispatcher *dispatcher);
