/* Delivers the queued events of all targets (meta/events.h). The host of the metadata leader does
 * it, and the next leader starts again from the oldest unacknowledged events.
 *
 * An event is sent only after all earlier events of its key were confirmed by the target or have
 * left the queue (I70). That holds for each host by itself, so a deposed leader that is still
 * sending causes duplicates, but never a first delivery out of order. */
#pragma once
#include "gateway/event_sender.h"

struct event_dispatcher_options {
    struct meta_client *meta;
    const struct event_transport *transport;
    const char *region;             /* as in struct event_format */
    bool (*is_ours)(void *context); /* whether this host delivers now; does not wait */
    void *context;
};
/* Start the task, whose owner is `options` (runtime/task.h). ERR_BUSY. */
enum err event_dispatcher_start(struct io *io, struct event_dispatcher_options *options);
