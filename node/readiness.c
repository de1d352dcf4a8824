/* See readiness.h. */
#include "readiness.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/request_notes.h"
#include "cluster/clock_agreement.h"
#include "meta/availability.h"
#include "node_register.h"
#include "rpc/congestion.h"
#include "runtime/task.h"
#include "runtime/watchdog.h"
#include "storaged/topology.h"

#include <assert.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

enum { CHECK_MS = 250, PROBE_MS = 1000 };
/* Since the last successful read: longer than an election, and reported within 5 s. */
#define NOT_READY_NS (3500 * IO_NS_PER_MS)
/* A read waits several times in the queue of a full link, as it would on any other host. */
#define NOT_READY_CONGESTED_NS (2 * NOT_READY_NS)
#define REFUSE_NS (10 * IO_NS_PER_S)
/* Hosts that have just started are connected within this time. */
#define CUT_OFF_NS (1500 * IO_NS_PER_MS)
/* Shorter interruptions, such as elections, are not logged; longer ones are, repeatedly. */
#define LOG_AFTER_NS (2 * IO_NS_PER_S)
#define LOG_INTERVAL_NS (30 * IO_NS_PER_S)

struct readiness {
    const struct node_cluster *cluster;
    struct storage *storage; /* NULL during the start, as is `group` */
    struct meta_group *group;
    const struct gateway_lease *lease; /* NULL except on a gateway */
    const struct node_register *reg;
    struct readiness_report *report;
    struct readiness_report own_report; /* for the log, if the caller wants none */
    const char *step;

    _Atomic bool checks_pass, admits_requests;
    uint64_t stalled_ns;  /* when the checks began to find a stalled reactor; 0: they do not */
    uint64_t probed_ns;   /* when a read last succeeded */
    uint64_t cut_off_ns;  /* since when; 0: it is not */
    uint64_t log_next_ns; /* 0: the host is ready */
    bool is_logged, is_stalled;

    pthread_mutex_t mutex;
    struct cause_text cause; /* the reason, for other threads */
};

/* --- the other hosts --- */

struct peers {
    struct host_state hosts[CLUSTER_HOSTS_MAX];
    uint32_t count, unreachable;
};

static bool is_leaving(const struct node_cluster *cluster, uint64_t host)
{
    for (uint32_t i = 0; i < cluster->leaving_count; i++) {
        if (cluster->leaving[i] == host)
            return true;
    }
    return false;
}

/* Leaving hosts are left out, as they are from what the leader reports as reachable. */
static void list_peers(const struct readiness *readiness, struct peers *out)
{
    const struct cluster *cluster = readiness->cluster->cluster;
    uint32_t count =
        cluster == NULL ? 0 : connections_show(cluster_connections(cluster), out->hosts);
    out->count = out->unreachable = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (is_leaving(readiness->cluster, out->hosts[i].node_id))
            continue;
        out->unreachable += !out->hosts[i].here;
        out->hosts[out->count++] = out->hosts[i];
    }
}

static void append_unreachable(const struct peers *peers, struct bytes *out)
{
    const char *separator = "; unreachable: ";
    for (uint32_t i = 0; i < peers->count; i++) {
        if (peers->hosts[i].here)
            continue;
        bytes_append_text(out, separator);
        bytes_append_text(out, peers->hosts[i].address);
        separator = ", ";
    }
}

static bool has_full_link(struct io *io, const struct readiness *readiness,
                          const struct peers *peers)
{
    const struct connections *connections = cluster_connections(readiness->cluster->cluster);
    for (uint32_t i = 0; i < peers->count; i++) {
        const struct rpc_peer *peer = connections_find(io, connections, peers->hosts[i].node_id);
        if (peer != NULL && rpc_peer_is_congested(io, peer))
            return true;
    }
    return false;
}

/* 0: this process. */
static bool stores_shards(const struct readiness *readiness, uint64_t host)
{
    return host_roles_include(storage_host_roles(readiness->storage, host), HOST_ROLE_STORAGE);
}

/* Objects are readable without one storage host of several, or two of five or more. */
static bool lacks_storage_hosts(const struct readiness *readiness, const struct peers *peers)
{
    if (peers->unreachable == 0)
        return false;
    uint32_t hosts = stores_shards(readiness, 0);
    uint32_t unreachable = 0;
    for (uint32_t i = 0; i < peers->count; i++) {
        bool stores = stores_shards(readiness, peers->hosts[i].node_id);
        hosts += stores;
        unreachable += stores && !peers->hosts[i].here;
    }
    uint32_t tolerated = hosts >= 5 ? 2 : hosts >= 2 ? 1 : 0;
    return unreachable > tolerated;
}

/* If too many hosts are unreachable from here while the leader reaches all, the fault is on this
 * host's side and the others can do better. */
static bool is_cut_off(struct readiness *readiness, const struct peers *peers, uint64_t now_ns)
{
    if (!lacks_storage_hosts(readiness, peers) ||
        !meta_group_leader_sees_all_hosts(readiness->group))
        readiness->cut_off_ns = 0;
    else if (readiness->cut_off_ns == 0)
        readiness->cut_off_ns = now_ns;
    return readiness->cut_off_ns != 0 && now_ns - readiness->cut_off_ns >= CUT_OFF_NS;
}

/* --- checks: each appends a reason and returns false when it fails --- */

static const char *obstacle_text(enum meta_obstacle obstacle)
{
    switch (obstacle) {
    case META_OBSTACLE_NO_LEADER:
        return "waiting for a metadata leader, which needs a majority of the voters";
    case META_OBSTACLE_NO_REPLICA:
        return "waiting for a working metadata replica on this host";
    case META_OBSTACLE_DISK_FULL:
        return "waiting for free space: the disk with this host's metadata replica is full";
    case META_OBSTACLE_LEADER_UNREACHABLE:
        return "waiting for the metadata leader, which does not respond to this host";
    case META_OBSTACLE_BEHIND:
        return "waiting for this host's metadata replica to receive and apply the leader's log";
    }
    assert(false);
    return "";
}

static bool check_clock(const struct cluster_clock *clock, struct bytes *out)
{
    int64_t offset_ms = cluster_clock_offset_ms(clock);
    if (!cluster_clock_is_set(clock)) {
        bytes_append_text(out, "waiting for cluster time: the reachable hosts' clocks disagree; "
                               "correct them or start the other hosts");
        return false;
    }
    if (llabs(offset_ms) <= CLOCK_SKEW_MS_MAX)
        return true;
    bytes_append_format(out, "this host's clock is %lld s %s cluster time; correct it",
                        llabs(offset_ms) / 1000, offset_ms > 0 ? "ahead of" : "behind");
    return false;
}

static bool lacks_lease(const struct readiness *readiness)
{
    return readiness->lease != NULL && !gateway_lease_is_held(readiness->lease);
}

static bool check_cluster(struct io *io, struct readiness *readiness, const struct peers *peers,
                          uint64_t now_ns, struct bytes *out)
{
    const struct cluster_clock *clock = readiness->cluster->clock;
    uint64_t unread_ns = now_ns - readiness->probed_ns;
    atomic_store(&readiness->admits_requests, unread_ns < REFUSE_NS);
    if (readiness->cluster->departs) {
        bytes_append_text(out, "stopping: this host has been removed from the cluster");
        return false;
    }
    if (cluster_is_displaced(readiness->cluster->cluster)) {
        bytes_append_text(out, "stopping: this host conflicts with the cluster; see its log");
        return false;
    }
    if (unread_ns >= NOT_READY_CONGESTED_NS ||
        (unread_ns >= NOT_READY_NS && !has_full_link(io, readiness, peers))) {
        const char *obstacle = node_register_obstacle(readiness->reg);
        if (obstacle == NULL)
            obstacle = obstacle_text(meta_group_obstacle(readiness->group));
        bytes_append_text(out, obstacle);
        return false;
    }
    if (lacks_lease(readiness)) {
        bytes_append_text(out,
                          "waiting for the metadata service to renew this gateway's registration");
        return false;
    }
    if (is_cut_off(readiness, peers, now_ns)) {
        bytes_append_text(out, "waiting for connections to hosts that the leader can reach");
        return false;
    }
    return check_clock(clock, out);
}

/* One finding is not enough: after a pause of the process, the others may not have run yet. */
static bool check_reactors(struct io *io, struct readiness *readiness, uint64_t now_ns,
                           struct bytes *out)
{
    if (!io_has_stalled_reactor(io))
        readiness->stalled_ns = 0;
    else if (readiness->stalled_ns == 0)
        readiness->stalled_ns = now_ns;
    readiness->is_stalled =
        readiness->stalled_ns != 0 && now_ns - readiness->stalled_ns >= CHECK_MS * IO_NS_PER_MS;
    if (readiness->is_stalled)
        bytes_append_text(out, "a thread that serves requests has stalled");
    return !readiness->is_stalled;
}

static void find_reason(struct io *io, struct readiness *readiness, uint64_t now_ns,
                        struct bytes *out)
{
    struct peers peers;
    list_peers(readiness, &peers);
    if (readiness->group == NULL) {
        bytes_append_format(out, "starting: %s", readiness->step);
    } else {
        bool passes = check_reactors(io, readiness, now_ns, out) &&
                      (readiness->cluster->cluster == NULL ||
                       check_cluster(io, readiness, &peers, now_ns, out));
        atomic_store(&readiness->checks_pass, passes);
        /* node_ready looks at these two itself, without the delay of a background check. */
        if (passes && !meta_group_ready(readiness->group))
            bytes_append_text(out, obstacle_text(meta_group_obstacle(readiness->group)));
        else if (passes && !storage_ready(readiness->storage))
            bytes_append_text(out, "waiting for a usable drive on this host");
        readiness->report->state = out->bytes > 0 ? READINESS_FAILING : READINESS_READY;
    }
    readiness->report->unreachable_hosts = peers.unreachable;
    if (out->bytes > 0)
        append_unreachable(&peers, out);
}

/* --- reporting --- */

static void log_reason(struct readiness *readiness, uint64_t now_ns)
{
    const char *reason = readiness->report->reason;
    if (readiness->report->state == READINESS_READY) {
        if (readiness->is_logged)
            log_info("server: ready");
        readiness->is_logged = false;
        readiness->log_next_ns = 0;
    } else if (readiness->log_next_ns == 0) {
        bool is_confirmed = readiness->group != NULL && !atomic_load(&readiness->checks_pass);
        readiness->log_next_ns = now_ns + (is_confirmed ? 0 : LOG_AFTER_NS);
    }
    if (readiness->log_next_ns != 0 && now_ns >= readiness->log_next_ns) {
        log_warn("server: not ready: %s", reason);
        readiness->is_logged = true;
        readiness->log_next_ns = now_ns + LOG_INTERVAL_NS;
    }
}

static void check(struct io *io, struct readiness *readiness)
{
    AUTO_VALUE(bytes) reason = {.max = (size_t)CLUSTER_HOSTS_MAX * READINESS_REASON_BYTES};
    uint64_t now_ns = io_now_ns(io);
    find_reason(io, readiness, now_ns, &reason);
    (void)snprintf(readiness->report->reason, READINESS_REASON_BYTES, "%.*s",
                   SLICE_PRINT(bytes_slice(&reason))); /* a long list of hosts is cut off */
    pthread_mutex_lock(&readiness->mutex);
    (void)snprintf(readiness->cause.text, CAUSE_BYTES, "%.*s",
                   SLICE_PRINT(bytes_slice(&reason))); /* likewise */
    pthread_mutex_unlock(&readiness->mutex);
    log_reason(readiness, now_ns);
}

static enum err check_step(struct io *io, struct task *task)
{
    check(io, task->owner);
    return OK;
}

static enum err probe(struct io *io, struct task *task)
{
    struct readiness *readiness = task->owner;
    if (readiness->group == NULL)
        return task_idle(task);
    uint64_t begun_ns = io_now_ns(io);
    TRY(meta_group_ready(readiness->group) ? meta_group_probe(io, readiness->group)
                                           : ERR_NOT_LEADER);
    readiness->probed_ns = io_now_ns(io);
    /* On a full link, a pause after a slow probe would use up the time of the next. */
    task->next_ns = begun_ns + PROBE_MS * IO_NS_PER_MS;
    return check_step(io, task);
}

static const struct task_type CHECK_TASK =
    TASK("readiness", check_step, CHECK_MS, .delay_ms = CHECK_MS);
static const struct task_type PROBE_TASK =
    TASK("metadata-probe", probe, PROBE_MS, .delay_ms = PROBE_MS, .retry_ms = CHECK_MS,
         .timeout_ms = NOT_READY_NS / IO_NS_PER_MS, .completes_step = true);

/* --- life cycle --- */

struct readiness *readiness_new(const struct node_cluster *cluster, struct readiness_report *report)
{
    struct readiness *readiness = mem_new(struct readiness);
    readiness->cluster = cluster;
    readiness->report = report != NULL ? report : &readiness->own_report;
    readiness->admits_requests = true;
    int result = pthread_mutex_init(&readiness->mutex, NULL);
    assert(result == 0);
    return readiness;
}

void readiness_begin_step(struct readiness *readiness, enum readiness_state state, const char *step)
{
    readiness->report->state = state;
    readiness->report->unreachable_hosts = 0; /* until the next check */
    readiness->step = step;
    (void)snprintf(readiness->report->reason, READINESS_REASON_BYTES, "starting: %s",
                   step); /* it fits */
}

void readiness_require_lease(struct readiness *readiness, const struct gateway_lease *lease)
{
    readiness->lease = lease;
}

void readiness_require_register(struct readiness *readiness, const struct node_register *reg)
{
    readiness->reg = reg;
}

enum err readiness_watch(struct io *io, struct readiness *readiness)
{
    assert(readiness->step != NULL);
    TRY(task_start(io, &CHECK_TASK, readiness, NULL));
    if (readiness->cluster->cluster == NULL)
        return OK; /* a single host reads without the network */
    return task_start(io, &PROBE_TASK, readiness, NULL);
}

void readiness_end_start(struct io *io, struct readiness *readiness, struct storage *storage,
                         struct meta_group *group)
{
    readiness->storage = storage;
    readiness->group = group;
    readiness->probed_ns = io_now_ns(io);
    check(io, readiness);
}

void readiness_stop(struct io *io, struct readiness *readiness)
{
    task_stop(io, NULL, readiness);
    readiness->report->state = READINESS_STOPPING;
    (void)snprintf(readiness->report->reason, READINESS_REASON_BYTES, "stopping"); /* it fits */
}

void readiness_free(struct readiness *readiness)
{
    if (readiness != NULL)
        pthread_mutex_destroy(&readiness->mutex);
    mem_free(readiness);
}

void readiness_note_refusal(struct readiness *readiness)
{
    pthread_mutex_lock(&readiness->mutex);
    struct cause_text cause = readiness->cause;
    pthread_mutex_unlock(&readiness->mutex);
    request_note_fault(&cause);
}

bool readiness_checks_pass(const struct readiness *readiness)
{
    return atomic_load(&readiness->checks_pass);
}

bool readiness_has_stalled_reactor(const struct readiness *readiness)
{
    return readiness->is_stalled;
}

bool readiness_admits_requests(const struct readiness *readiness)
{
    const struct cluster_clock *clock = readiness->cluster->clock;
    return atomic_load(&readiness->admits_requests) && !lacks_lease(readiness) &&
           (clock == NULL || cluster_clock_is_set(clock));
}
