/* See gateway/event_dispatcher.h. This file keeps one delivery for each target. */
#include "gateway/event_dispatcher.h"

#include "event_delivery.h"
#include "runtime/task.h"

enum {
    /* Polling bounds the latency of an event. It costs one read for all targets together. */
    POLL_MS = 50,
    POLL_QUIET_MS = 200,
    POLL_UNUSED_MS = 1000, /* without targets */
    QUIET_AFTER_MS = 60 * 1000,
    LIST_TIMEOUT_MS = 5000,
};

struct dispatcher {
    const struct event_dispatcher_options *options;
    struct delivery *deliveries[EVENT_TARGETS_MAX]; /* in no order; NULL: a free slot */
    struct fiber_group fibers;
    uint64_t busy_until_ns;
};

/* `list` is NULL if this host delivers to no target. */
static bool is_current(const struct event_target_list *list, const struct event_target *target)
{
    for (uint32_t i = 0; list != NULL && i < list->count; i++) {
        if (list->targets[i].id == target->id)
            return list->targets[i].revision == target->revision;
    }
    return false;
}

static void stop_outdated(struct io *io, struct dispatcher *dispatcher,
                          const struct event_target_list *list)
{
    for (unsigned i = 0; i < EVENT_TARGETS_MAX; i++) {
        struct delivery *delivery = dispatcher->deliveries[i];
        if (delivery == NULL)
            continue;
        if (delivery_has_ended(delivery))
            delivery_free(TAKE(dispatcher->deliveries[i]));
        else if (!is_current(list, delivery_target(delivery)))
            delivery_stop(io, delivery);
    }
}

/* If the target's previous delivery is still ending, or no slot or fiber is free, a later poll
 * tries again. */
static void wake(struct io *io, struct dispatcher *dispatcher, const struct event_target *target)
{
    struct delivery **free_slot = NULL;
    for (unsigned i = 0; i < EVENT_TARGETS_MAX; i++) {
        struct delivery *delivery = dispatcher->deliveries[i];
        if (delivery == NULL) {
            free_slot = &dispatcher->deliveries[i];
        } else if (delivery_target(delivery)->id == target->id) {
            delivery_wake(io, delivery);
            return;
        }
    }
    if (free_slot == NULL)
        return;
    *free_slot = delivery_start(io, dispatcher->options, target, &dispatcher->fibers);
    if (*free_slot != NULL)
        delivery_wake(io, *free_slot);
}

static enum err poll_targets(struct io *io, struct task *task)
{
    struct dispatcher *dispatcher = task->state;
    const struct event_dispatcher_options *options = dispatcher->options;
    if (!options->is_ours(options->context)) {
        stop_outdated(io, dispatcher, NULL);
        return task_idle(task);
    }
    AUTO(event_target_list) list = NULL;
    TRY(meta_event_target_list(io, options->meta, &list));
    stop_outdated(io, dispatcher, list);
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->targets[i].backlog.events > 0) {
            dispatcher->busy_until_ns = io_now_ns(io) + QUIET_AFTER_MS * IO_NS_PER_MS;
            wake(io, dispatcher, &list->targets[i]);
        }
    }
    if (list->count == 0)
        task->pause_ms = POLL_UNUSED_MS;
    else if (io_now_ns(io) < dispatcher->busy_until_ns)
        task->pause_ms = POLL_MS;
    return OK;
}

static void stop_deliveries(struct io *io, struct task *task)
{
    struct dispatcher *dispatcher = task->state;
    stop_outdated(io, dispatcher, NULL);
    fiber_group_wait(io, &dispatcher->fibers);
    for (unsigned i = 0; i < EVENT_TARGETS_MAX; i++)
        delivery_free(dispatcher->deliveries[i]);
}

static const struct task_type DISPATCH_TASK =
    TASK("event-dispatch", poll_targets, POLL_QUIET_MS, .finish = stop_deliveries,
         .delay_ms = POLL_MS, .timeout_ms = LIST_TIMEOUT_MS);

enum err event_dispatcher_start(struct io *io, struct event_dispatcher_options *options)
{
    struct dispatcher *dispatcher = mem_new(struct dispatcher);
    dispatcher->options = options;
    fiber_group_init(&dispatcher->fibers);
    return task_start(io, &DISPATCH_TASK, options, dispatcher);
}
