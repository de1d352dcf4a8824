/* See target_status.h. */
#include "target_status.h"

#include "admin_json.h"
#include "runtime/deadline.h"

#include <inttypes.h>

/* Short, because monitoring must keep responding while the quorum is being lost. */
#define READ_TIMEOUT_NS (2 * IO_NS_PER_S)

static bool is_full(const struct event_target *target)
{
    return target->backlog.longest >= target->backlog_max;
}

static bool is_failing(const struct event_target *target)
{
    return target->backlog.failing_since_ms != 0;
}

const char *target_state_name(const struct event_target *target)
{
    if (is_full(target))
        return "full";
    return is_failing(target) ? "failing" : "ok";
}

uint64_t target_seconds_since(uint64_t since_ms, uint64_t now_ms)
{
    return since_ms == 0 || since_ms > now_ms ? 0 : (now_ms - since_ms) / 1000;
}

/* NULL if the targets cannot be read. */
static struct event_target_list *read_targets(struct io *io, struct node *node)
{
    struct event_target_list *list = NULL;
    if (node == NULL || !node_ready(node))
        return NULL;
    SCOPED_TIMEOUT(io, READ_TIMEOUT_NS);
    return meta_event_target_list(io, node_meta_client(node), &list) == OK ? list : NULL;
}

/* --- metrics --- */

static const struct {
    const char *name, *type, *help;
} SERIES[] = {
    {"shale_notification_queue_events", "gauge", "Events that wait for delivery."},
    {"shale_notification_queue_limit_events", "gauge", "The limit of the queue."},
    {"shale_notification_queue_bytes", "gauge", "Stored size of the queued events."},
    {"shale_notification_queue_oldest_seconds", "gauge", "Age of the oldest queued event."},
    {"shale_notification_target_failing", "gauge", "1 while deliveries fail."},
    {"shale_notification_delivered_total", "counter", "Events that the target has confirmed."},
    {"shale_notification_dropped_total", "counter", "Events that were dropped or purged."},
    {"shale_notification_failures_total", "counter", "Failed attempts to deliver an event."},
};
enum { SERIES_COUNT = sizeof SERIES / sizeof SERIES[0] };

static uint64_t sample(const struct event_target *target, unsigned series, uint64_t now_ms)
{
    const struct event_backlog *backlog = &target->backlog;
    const uint64_t values[] = {
        backlog->events,    target->backlog_max,
        backlog->bytes,     target_seconds_since(backlog->oldest_ms, now_ms),
        is_failing(target), backlog->delivered,
        backlog->dropped,   backlog->failures,
    };
    static_assert(sizeof values / sizeof values[0] == SERIES_COUNT, "one for each series");
    return values[series];
}

void target_status_render_metrics(struct io *io, struct node *node, struct bytes *out)
{
    AUTO(event_target_list) list = read_targets(io, node);
    uint64_t now_ms = io_wall_ms(io);
    for (unsigned series = 0; list != NULL && list->count > 0 && series < SERIES_COUNT; series++) {
        const char *name = SERIES[series].name;
        bytes_append_format(out, "# HELP %s %s\n# TYPE %s %s\n", name, SERIES[series].help, name,
                            SERIES[series].type);
        /* Valid names have no character that a label would need escaped. */
        for (uint32_t i = 0; i < list->count; i++) {
            /* A counter that lacks a range would seem to have been reset. */
            if (list->targets[i].backlog.is_partial && strcmp(SERIES[series].type, "counter") == 0)
                continue;
            bytes_append_format(out, "%s{target=\"%s\"} %" PRIu64 "\n", name, list->targets[i].name,
                                sample(&list->targets[i], series, now_ms));
        }
    }
}

/* --- the status of the cluster --- */

void target_status_describe(struct io *io, struct node *node, json_t *cluster)
{
    AUTO(event_target_list) list = read_targets(io, node);
    uint64_t events = 0;
    uint64_t dropped = 0;
    uint64_t oldest_s = 0;
    if (list == NULL || list->count == 0)
        return;
    for (uint32_t i = 0; i < list->count; i++) {
        const struct event_target *target = &list->targets[i];
        uint64_t age_s = target_seconds_since(target->backlog.oldest_ms, io_wall_ms(io));
        events += target->backlog.events;
        dropped += target->backlog.dropped;
        oldest_s = age_s > oldest_s ? age_s : oldest_s;
    }
    (void)json_object_set_new(
        cluster, "notifications",
        json_pack("{s:o, s:o, s:o, s:o}", "targets", admin_json_number(list->count), "events",
                  admin_json_number(events), "oldest_seconds", admin_json_number(oldest_s),
                  "dropped", admin_json_number(dropped)));
}
