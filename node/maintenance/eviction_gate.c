/* node_eviction_obstacle of node/maintenance.h.
 *
 * Kubernetes evicts a pod only while the others are ready, and sends requests only to ready pods.
 * While the cluster needs some pod, one that it does not need therefore reports not ready. That
 * uses up the disruption budget, and the others keep serving (I323). Every pod checks by itself
 * whether it is that one. A new process waits until no pod is needed, or until the chosen one has
 * had time to take over. node_prepare_stop catches the evictions that this lets through. */
#include "base/log.h"
#include "node/health.h"
#include "node_core.h"
#include "runtime/deadline.h"
#include "runtime/task.h"
#include "stop_check.h"
#include "storaged/audit.h"
#include "storaged/write_state.h"

enum {
    /* A check asks every host, so open gates check less often in a larger cluster. */
    OPEN_CHECK_MS = 2000,
    OPEN_CHECK_MS_PER_HOST = 100,
    KUBELET_MS = 8000, /* until a pod whose probe fails counts as not ready */
};
#define AUDIT_NS (4 * IO_NS_PER_S)

enum gate_finding { NONE_IS_NEEDED, IS_CHOSEN, IS_NOT_CHOSEN };

/* From published results, which cost a healthy cluster next to nothing. */
static bool tolerates_any_host(struct io *io, struct node *node)
{
    SCOPED_TIMEOUT(io, AUDIT_NS);
    return storage_write_state_now(io, node->storage).state == STORAGE_WRITES_WHOLE &&
           node_metadata_health(io, node).tolerates.hosts > 0 &&
           audit_recent(io, node->storage).tolerates.hosts > 0;
}

static enum err examine(struct io *io, struct node *node, const struct stop_hosts *peers,
                        enum gate_finding *out_finding)
{
    AUTO(stop_check) check = NULL;
    TRY(stop_check_begin(io, node, &check));
    TRY(stop_check_run(io, node, check));
    struct stop_hosts offline = stop_offline_hosts(node);
    uint64_t chosen = UINT64_MAX;
    bool is_any_needed = false, is_budget_used = false;
    for (uint32_t i = 0; i < peers->count; i++) {
        const struct impact_host *host = impact_find(&check->hosts, peers->ids[i]);
        if (host == NULL)
            return ERR_STALE;
        is_any_needed |= host->is_needed;
        is_budget_used |= stop_hosts_include(&offline, host->id) ||
                          planned_stops_find(&check->stops, host->id).is_terminating;
        if (!host->is_needed && host->id < chosen)
            chosen = host->id;
    }
    *out_finding = !is_any_needed                                      ? NONE_IS_NEEDED
                   : !is_budget_used && chosen == node->cluster.own_id ? IS_CHOSEN
                                                                       : IS_NOT_CHOSEN;
    return OK;
}

static enum err step(struct io *io, struct task *task)
{
    struct maintenance *state = task->owner;
    struct node *node = state->node;
    struct stop_hosts peers = stop_peers(node);
    uint64_t open_check_ms = OPEN_CHECK_MS + (uint64_t)OPEN_CHECK_MS_PER_HOST * peers.count;
    enum gate_finding finding = NONE_IS_NEEDED;
    if (peers.count > 0 && !(state->gate == GATE_OPEN && tolerates_any_host(io, node)) &&
        examine(io, node, &peers, &finding) != OK)
        finding = state->gate == GATE_CLOSED ? IS_CHOSEN : IS_NOT_CHOSEN;

    bool was_closed = state->gate == GATE_CLOSED;
    bool is_new =
        state->gate == GATE_STARTING &&
        io_now_ns(io) - state->gate_since_ns < (2 * open_check_ms + KUBELET_MS) * IO_NS_PER_MS;
    /* An open gate closes only after two checks, so an election takes no pod out of service. */
    if (finding == NONE_IS_NEEDED || (finding == IS_NOT_CHOSEN && !is_new))
        state->gate = GATE_OPEN;
    else if (!is_new && (state->gate != GATE_OPEN || state->was_chosen))
        state->gate = GATE_CLOSED;
    state->was_chosen = finding == IS_CHOSEN;
    if (was_closed != (state->gate == GATE_CLOSED))
        log_info("maintenance: %s", was_closed ? "no longer blocking evictions"
                                               : "reporting not ready to block evictions");
    task->pause_ms = state->gate == GATE_STARTING ? open_check_ms / 4 : open_check_ms;
    return OK;
}

const char *node_eviction_obstacle(struct io *io, struct node *node)
{
    static const struct task_type type = TASK("eviction-gate", step, OPEN_CHECK_MS);
    struct maintenance *state = node->maintenance;
    assert(io == node->home);
    if (state->gate == GATE_UNUSED) {
        state->gate = GATE_STARTING;
        state->gate_since_ns = io_now_ns(io);
        if (task_start(io, &type, state, NULL) != OK)
            state->gate = GATE_UNUSED; /* the next probe tries again */
    }
    return state->gate == GATE_OPEN
               ? NULL
               : "blocking evictions until the cluster can do without any one host; see `shale "
                 "admin hosts can-stop`";
}
