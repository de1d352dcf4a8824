/* See gateway/event_dispatcher.h. The task of each range hands its backlogs to the deliveries, of
 * which this file keeps one for each target. */
#include "gateway/event_dispatcher.h"

#include "event_delivery.h"
#include "meta/event_streams.h"
#include "meta/range_tasks.h"

enum {
    IDLE_MS = 3600 * 1000, /* a task is woken when a queue gets its first event */
    RETRY_MS = 200,
    RETRY_MS_MAX = 5000,
    LIST_TIMEOUT_MS = 5000,
};

struct event_dispatcher {
    struct event_dispatcher_options options;
    const struct range_tasks *tasks;
    struct delivery *deliveries[EVENT_TARGETS_MAX]; /* in no order; NULL: a free slot */
};

static bool is_listed(const struct event_target_list *list, uint64_t id)
{
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->targets[i].id == id)
            return true;
    }
    return false;
}

/* A range may merely not have installed the target, so a delivery that has work stays. */
static void stop_removed(struct io *io, struct event_dispatcher *dispatcher,
                         const struct event_target_list *list)
{
    for (unsigned i = 0; i < EVENT_TARGETS_MAX; i++) {
        const struct delivery *delivery = dispatcher->deliveries[i];
        if (delivery != NULL && delivery_is_idle(delivery) &&
            !is_listed(list, delivery_target_id(delivery)))
            delivery_stop(io, TAKE(dispatcher->deliveries[i]));
    }
}

/* ERR_BUSY: no slot or fiber is free. */
static enum err hand_over(struct io *io, struct event_dispatcher *dispatcher, uint64_t group,
                          const struct event_target *target)
{
    struct delivery **slot = NULL;
    for (unsigned i = 0; i < EVENT_TARGETS_MAX; i++) {
        struct delivery *delivery = dispatcher->deliveries[i];
        if (delivery == NULL) {
            slot = &dispatcher->deliveries[i];
        } else if (delivery_target_id(delivery) == target->id) {
            delivery_update(io, delivery, group, target);
            return OK;
        }
    }
    if (target->backlog.events == 0)
        return OK;
    if (slot != NULL)
        *slot = delivery_start(io, &dispatcher->options, dispatcher->tasks, target);
    if (slot == NULL || *slot == NULL)
        return FAIL(ERR_BUSY, "cannot start a delivery target=%s", target->name);
    delivery_update(io, *slot, group, target);
    return OK;
}

static enum err dispatch(struct io *io, struct task *task)
{
    struct range_task *own = range_task_begin(task);
    struct event_dispatcher *dispatcher = own->owner;
    AUTO(event_target_list) list = NULL;
    (void)range_task_take_change(own); /* this step covers it */
    TRY(meta_event_range_targets(io, dispatcher->options.meta, own->group, &list));
    stop_removed(io, dispatcher, list);
    enum err result = OK;
    for (uint32_t i = 0; i < list->count; i++) {
        enum err err = hand_over(io, dispatcher, own->group, &list->targets[i]);
        result = result != OK ? result : err;
    }
    return result;
}

static const struct task_type DISPATCH_TASK =
    TASK("event-dispatch", dispatch, IDLE_MS, .retry_ms = RETRY_MS, .retry_ms_max = RETRY_MS_MAX,
         .timeout_ms = LIST_TIMEOUT_MS);

struct event_dispatcher *event_dispatcher_start(struct range_tasks *tasks,
                                                const struct event_dispatcher_options *options)
{
    struct event_dispatcher *dispatcher = mem_new(struct event_dispatcher);
    dispatcher->options = *options;
    dispatcher->tasks = tasks;
    range_tasks_add(tasks, &(struct range_job){.work = RANGE_WORK_EVENTS,
                                               .type = &DISPATCH_TASK,
                                               .state_bytes = sizeof(struct range_task),
                                               .owner = dispatcher});
    return dispatcher;
}

void event_dispatcher_stop(struct io *io, struct event_dispatcher *dispatcher)
{
    if (dispatcher == NULL)
        return;
    for (unsigned i = 0; i < EVENT_TARGETS_MAX; i++) {
        if (dispatcher->deliveries[i] != NULL)
            delivery_cancel(io, dispatcher->deliveries[i]);
    }
    for (unsigned i = 0; i < EVENT_TARGETS_MAX; i++) {
        if (dispatcher->deliveries[i] != NULL)
            delivery_stop(io, dispatcher->deliveries[i]);
    }
    mem_free(dispatcher);
}
