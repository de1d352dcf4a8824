/* Announces stops and ends them. See node/maintenance.h. */
#include "base/log.h"
#include "node_core.h"
#include "readiness.h"
#include "runtime/deadline.h"
#include "runtime/task.h"
#include "stop_check.h"
#include "storaged/topology.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    TRIES_MAX = 8,
    TERMINATION_S = 120, /* covers the shutdown, after which the host counts as offline anyway */
};
#define STORE_NS (5 * IO_NS_PER_S)
#define HOLD_NS (60 * IO_NS_PER_S) /* a supervisor that still waits asks again sooner */
#define EXPLAIN_NS (5 * IO_NS_PER_S)

/* The entry of one of check->hosts, which is added if there is none. */
static struct planned_stop *entry_of(struct node *node, struct stop_check *check, uint64_t host)
{
    struct planned_stops *stops = &check->stops;
    for (uint32_t i = 0; i < stops->count; i++) {
        if (stops->of[i].host == host)
            return &stops->of[i];
    }
    assert(stops->count < check->hosts.count);
    const struct members *members = cluster_members(node_cluster(node));
    struct planned_stop *stop = &stops->of[stops->count++];
    *stop = (struct planned_stop){.host = host};
    for (uint32_t i = 0; i < members->count; i++) {
        if (members->of[i].node_id == host)
            stop->starts = members->of[i].starts;
    }
    return stop;
}

/* ERR_PRECONDITION: the stops have changed since the check began, which voids it (I321). */
static enum err store(struct io *io, struct node *node, struct stop_check *check)
{
    SCOPED_TIMEOUT(io, STORE_NS);
    TRY(meta_planned_stops_put(io, node->meta_client, &check->stored, &check->stops));
    check->stored = check->stops;
    return OK;
}

/* The same for a stop that the check has granted. A removal that began meanwhile voids the check
 * too; see commit_removal. */
static enum err store_granted(struct io *io, struct node *node, struct stop_check *check)
{
    struct planned_stops former = check->stored;
    struct host_removals removals;
    TRY(store(io, node, check));
    TRY(WITH_TIMEOUT(io, STORE_NS, meta_removals_find(io, node->meta_client, &removals)));
    if (removals.generation == check->removals.generation)
        return OK;
    check->stops = former;
    TRY(store(io, node, check));
    return ERR_PRECONDITION;
}

/* --- by the operator --- */

enum err node_list_stops(struct io *io, struct node *node, struct planned_stops *out_stops)
{
    AUTO(stop_check) check = NULL;
    if (node_cluster(node) != NULL)
        TRY(stop_check_begin(io, node, &check));
    *out_stops = check != NULL ? check->stops : (struct planned_stops){0};
    return OK;
}

enum err node_announce_stop(struct io *io, struct node *node, const struct stop_hosts *hosts,
                            uint32_t seconds, bool force, struct stop_verdict *out_verdict)
{
    assert(seconds > 0 && seconds <= PLANNED_STOP_S_MAX);
    enum err err = ERR_PRECONDITION;
    for (unsigned i = 0; err == ERR_PRECONDITION && i < TRIES_MAX; i++) {
        AUTO(stop_check) check = NULL;
        TRY(stop_check_begin(io, node, &check));
        TRY(stop_check_add(check, hosts));
        if (!force)
            (void)stop_check_run(io, node, check); /* the verdict has the error */
        *out_verdict = check->verdict;
        if (check->verdict.count > 0)
            return OK;
        for (uint32_t j = 0; j < hosts->count; j++) {
            struct planned_stop *stop = entry_of(node, check, hosts->ids[j]);
            stop->until_ms = io_wall_ms(io) + seconds * UINT64_C(1000);
            stop->is_forced = force;
        }
        err = store_granted(io, node, check);
    }
    return err;
}

enum err node_cancel_stop(struct io *io, struct node *node, const struct stop_hosts *hosts)
{
    enum err err = ERR_PRECONDITION;
    for (unsigned i = 0; err == ERR_PRECONDITION && i < TRIES_MAX; i++) {
        AUTO(stop_check) check = NULL;
        TRY(stop_check_begin(io, node, &check));
        struct planned_stops *stops = &check->stops;
        for (uint32_t j = stops->count; j > 0; j--) {
            if (stop_hosts_include(hosts, stops->of[j - 1].host))
                stops->of[j - 1] = stops->of[--stops->count];
        }
        err = stops->count == check->stored.count ? OK : store(io, node, check);
    }
    return err;
}

/* --- by a supervisor --- */

/* As when a StatefulSet is deleted or scaled to zero. No host would come back to let the next one
 * go. Hosts with other roles belong to another StatefulSet, and may stay. */
static bool are_all_terminating(struct node *node, const struct stop_check *check)
{
    struct stop_hosts offline = stop_offline_hosts(node);
    for (uint32_t i = 0; i < check->hosts.count; i++) {
        uint64_t host = check->hosts.of[i].id;
        if (storage_host_roles(node->storage, host) != storage_host_roles(node->storage, 0))
            continue;
        if (!stop_hosts_include(&offline, host) &&
            !planned_stops_find(&check->stops, host).is_terminating)
            return false;
    }
    return true;
}

/* A cluster whose metadata is full must be able to restart with more space. */
static enum err unless_full(enum err err)
{
    return err == ERR_NO_SPACE ? OK : err;
}

static enum err prepare_stop(struct io *io, struct node *node, bool *out_is_needed)
{
    AUTO(stop_check) check = NULL;
    TRY(stop_check_begin(io, node, &check));
    struct impact_host *self = impact_find(&check->hosts, node->cluster.own_id);
    if (self == NULL)
        return OK; /* it was removed */
    struct planned_stop *stop = entry_of(node, check, self->id);
    if (!stop->is_terminating) {
        stop->is_terminating = true;
        TRY(unless_full(store(io, node, check)));
        log_info("maintenance: this host will stop as soon as the cluster can do without it");
    }
    if (stop->is_forced || are_all_terminating(node, check))
        return OK;
    self->stops = false; /* even if that was announced: the cluster may have changed since */
    TRY(stop_check_run(io, node, check));
    *out_is_needed = self->is_needed;
    if (self->is_needed)
        return OK;
    uint64_t until_ms = io_wall_ms(io) + TERMINATION_S * UINT64_C(1000);
    stop->until_ms = stop->until_ms > until_ms ? stop->until_ms : until_ms;
    return unless_full(store_granted(io, node, check));
}

/* A supervisor hides the output of its hook, so the reasons go to the log and the probe. */
static void explain_hold(struct io *io, struct node *node)
{
    struct maintenance *state = node->maintenance;
    struct stop_hosts self = {.count = 1, .ids = {node->cluster.own_id}};
    struct stop_verdict *verdict = mem_new(struct stop_verdict);
    AUTO_VALUE(bytes) reasons = {.max = sizeof *verdict};
    SCOPED_TIMEOUT(io, EXPLAIN_NS);
    node_can_stop(io, node, &self, verdict);
    for (uint32_t i = 0; i < verdict->count; i++)
        bytes_append_format(&reasons, "%s%s", i > 0 ? "; " : ": ", verdict->reasons[i].text);
    mem_free(verdict);
    AUTO_STRING text = mem_format(
        "the cluster needs this host%.*s. Bring back or remove the absent hosts, or accept an "
        "outage with `shale admin hosts announce-stop %016" PRIx64 " --for 10m --force`",
        SLICE_PRINT(slice_first(bytes_slice(&reasons), HOLD_REASONS_BYTES)), self.ids[0]);
    if (strcmp(text, state->hold) != 0)
        log_warn("maintenance: cannot stop yet: %s", text);
    (void)snprintf(state->hold, sizeof state->hold, "%s", text); /* it fits */
    state->held_until_ns = io_now_ns(io) + HOLD_NS;
}

const char *node_stop_obstacle(struct io *io, struct node *node)
{
    assert(io == node->home);
    return io_now_ns(io) < node->maintenance->held_until_ns ? node->maintenance->hold : NULL;
}

enum err node_prepare_stop(struct io *io, struct node *node, struct stop_verdict *out_verdict)
{
    bool is_needed = false;
    out_verdict->count = 0;
    if (stop_peers(node).count == 0)
        return OK;
    if (!readiness_admits_requests(node->readiness))
        return ERR_NOT_LEADER;
    enum err err = ERR_PRECONDITION;
    for (unsigned i = 0; err == ERR_PRECONDITION && i < TRIES_MAX; i++)
        err = prepare_stop(io, node, &is_needed);
    if (err != OK)
        stop_verdict_add_failure(out_verdict, err);
    else if (is_needed)
        out_verdict->reasons[out_verdict->count++] = (struct stop_reason){
            "needed", "the cluster needs this host; `shale admin hosts can-stop` says why"};
    if (out_verdict->count == 0)
        node->maintenance->held_until_ns = 0;
    else if (err == OK)
        explain_hold(io, node);
    return OK;
}

/* --- life cycle --- */

/* Repair does not know of restarts, and would also sit out a later failure of this host. */
static enum err end_own_stop(struct io *io, struct task *task)
{
    const struct maintenance *maintenance = task->owner;
    TRY(node_cancel_stop(io, maintenance->node, &(struct stop_hosts){0}));
    return task_done(task);
}

static enum err await_inventory(struct io *io, struct task *task)
{
    struct maintenance *maintenance = task->owner;
    if (impact_awaits_inventory(io, maintenance->node->storage))
        return task_skip(task);
    atomic_store(&maintenance->has_started, true);
    return task_done(task);
}

struct maintenance *maintenance_new(struct node *node)
{
    struct maintenance *maintenance = mem_new(struct maintenance);
    maintenance->node = node;
    fiber_mutex_init(&maintenance->probing);
    return maintenance;
}

enum err maintenance_start(struct io *io, struct node *node)
{
    static const struct task_type ending = TASK("end-planned-stop", end_own_stop, 1000);
    static const struct task_type awaiting = TASK("await-inventory", await_inventory, 100);
    if (node_cluster(node) == NULL || node->lease != NULL || node->reads_only)
        return OK;
    TRY(task_start(io, &awaiting, node->maintenance, NULL));
    return task_start(io, &ending, node->maintenance, NULL);
}

void node_note_shutdown(struct node *node)
{
    atomic_store(&node->maintenance->is_stopping, true);
}

void maintenance_stop(struct io *io, struct maintenance *maintenance)
{
    node_note_shutdown(maintenance->node);
    task_stop(io, NULL, maintenance);
}
