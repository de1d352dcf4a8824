/* See sensors.h. */
#include "sensors.h"

#include "base/compare.h"
#include "base/log.h"
#include "link_meter.h"
#include "runtime/task.h"

#include <assert.h>
#include <stdlib.h>

enum {
    TICK_MS = 100,
    TESTS_MAX = 4, /* at a time */
    ROUTINE_TICKS = 30,
    ROUND_TESTS_MIN = 5, /* so that the few links of a small cluster are not tested more often */
    LATE_PERCENT = 60,   /* of a sample's time */
    SLOW_SAMPLES = 5,
    BUSY_BYTES = 512 << 10, /* in a sample */
    /* Below this share of its peak, a host's own transfers cannot fill its link. The peak may have
     * used both directions, and clients share the link. */
    PEAK_SHARE = 4,
    PEAK_SAMPLES = 3, /* in a row, because bytes are counted when they are queued */
    BUSY_SAMPLES = 2, /* of eight; fewer than it takes to diagnose a link */
};

#define PROMPT_PING_NS (100 * IO_NS_PER_MS)
#define SLOW_PING_NS (250 * IO_NS_PER_MS)
/* Short, so that the leadership does not keep circling when the links of all hosts slow down. */
#define ONSET_NS (4 * IO_NS_PER_S)
/* Longer than the verdicts of other hosts about a link that has recovered. */
#define BUSY_MEMORY_NS (600 * IO_NS_PER_S)

struct sensed_link {
    uint64_t distance; /* from this host on the ring of node ids; the sort key */
    uint64_t node_id;
    struct sensed_host host;
    struct link_meter meter;
    enum link_health state;
    bool is_testing;
    uint64_t prompt_ns; /* when its latest ping was last a prompt one */
    struct gauge *gauge;
};

struct sensors {
    struct rpc *rpc;
    struct metrics *metrics;
    struct symptoms *symptoms;
    bool is_member;

    struct sensed_link *links;
    uint32_t link_count, test_count;
    struct fiber_group tests;

    uint64_t due_ns;                          /* of this tick */
    uint64_t sampled_ns, late_ns, body_bytes; /* of the sample that is being taken */
    struct evidence lateness, traffic;
    uint64_t rates[PEAK_SAMPLES], peak_rate; /* in bytes per second; the newest first */
    uint64_t undelayed_ns;                   /* for how long no link has been slow or lossy */
    struct histogram *delays;
    uint64_t loaded_ns; /* when this process was last late or busy, which also delays pings */
    bool has_onset;     /* see detect_onset */
};

static struct sensed_link *find_link(const struct sensors *sensors, uint64_t node_id)
{
    for (uint32_t i = 0; i < sensors->link_count; i++) {
        if (sensors->links[i].node_id == node_id)
            return &sensors->links[i];
    }
    return NULL;
}

static bool is_online(const struct sensed_link *link)
{
    return link->host.state->here || link->host.state->is_cut_off;
}

/* --- this process --- */

static bool has_delays(const struct sensors *sensors)
{
    for (uint32_t i = 0; i < sensors->link_count; i++) {
        const struct link_meter *meter = &sensors->links[i].meter;
        if (evidence_last_was_bad(&meter->delay) || evidence_last_was_bad(&meter->loss))
            return true;
    }
    return false;
}

static bool has_bad_link(const struct sensors *sensors)
{
    for (uint32_t i = 0; i < sensors->link_count; i++) {
        if (sensors->links[i].state == LINK_SLOW || sensors->links[i].state == LINK_LOSSY)
            return true;
    }
    return false;
}

static void measure_traffic(struct sensors *sensors, uint64_t bytes, uint64_t elapsed_ns)
{
    assert(elapsed_ns >= IO_NS_PER_S);
    uint64_t rate = bytes * 1000 / (elapsed_ns / IO_NS_PER_MS), sustained = rate;
    for (unsigned i = PEAK_SAMPLES - 1; i > 0; i--) {
        sensors->rates[i] = sensors->rates[i - 1];
        sustained = sensors->rates[i] < sustained ? sensors->rates[i] : sustained;
    }
    sensors->rates[0] = rate;
    /* Only a delay shows whose traffic causes it. Between delays, the verdict stands. */
    if (has_delays(sensors)) {
        sensors->undelayed_ns = 0;
        /* Later transfers do not explain a link that went bad without them. */
        if (sensors->traffic.holds || !has_bad_link(sensors))
            evidence_add(&sensors->traffic,
                         bytes >= BUSY_BYTES && rate >= sensors->peak_rate / PEAK_SHARE,
                         BUSY_SAMPLES);
        return;
    }
    sensors->peak_rate = sustained > sensors->peak_rate ? sustained : sensors->peak_rate;
    sensors->undelayed_ns += elapsed_ns;
    if (sensors->undelayed_ns > BUSY_MEMORY_NS)
        sensors->traffic = (struct evidence){0};
}

/* A pause of any length is one sample, so it takes several to make a host slow. */
static void measure_process(struct sensors *sensors, uint64_t now_ns)
{
    uint64_t late_ns =
        sensors->due_ns != 0 && now_ns > sensors->due_ns ? now_ns - sensors->due_ns : 0;
    histogram_record_ns(sensors->delays, late_ns);
    sensors->late_ns += late_ns;
    uint64_t elapsed_ns = now_ns - sensors->sampled_ns;
    uint64_t body_bytes = rpc_body_bytes(sensors->rpc);
    if (late_ns > PROMPT_PING_NS || body_bytes - sensors->body_bytes >= BUSY_BYTES)
        sensors->loaded_ns = now_ns;
    if (elapsed_ns < IO_NS_PER_S)
        return;
    evidence_add(&sensors->lateness, sensors->late_ns > elapsed_ns / 100 * LATE_PERCENT,
                 SLOW_SAMPLES);
    measure_traffic(sensors, body_bytes - sensors->body_bytes, elapsed_ns);
    if (sensors->lateness.holds && !sensors->symptoms->is_slow)
        log_warn("cluster: this host runs very slowly; check its processor limit, load and swap");
    else if (!sensors->lateness.holds && sensors->symptoms->is_slow)
        log_info("cluster: this host runs at normal speed again");
    sensors->symptoms->is_slow = sensors->lateness.holds;
    sensors->symptoms->is_busy = sensors->traffic.holds;
    sensors->sampled_ns = now_ns;
    sensors->body_bytes = body_bytes;
    sensors->late_ns = 0;
}

/* --- links --- */

static void measure_link(struct sensed_link *link, uint64_t now_ns)
{
    struct link_meter *meter = &link->meter;
    link_meter_note_totals(meter, rpc_peer_link_totals(link->host.peer), now_ns);
    if (!link->host.state->is_cut_off)
        meter->cut_ns = 0;
    else if (meter->cut_ns == 0)
        meter->cut_ns = now_ns;
    enum link_health state = link_meter_state(meter, now_ns);
    /* A host whose connections are all blocked seems offline, but still responds to tests. */
    if (!is_online(link) && state != LINK_MTU)
        state = LINK_OK;
    if (state == link->state)
        return;
    if (state != LINK_OK || is_online(link))
        log_write(state == LINK_OK ? LOG_INFO : LOG_WARN,
                  "cluster: the link to a host has changed address=%s state=%s",
                  link->host.state->address, link_health_name(state));
    link->state = state;
    gauge_set(link->gauge, state);
}

/* Whether the pings to all connected hosts have just become slow. A request needs a dozen round
 * trips through the leader, so that host cannot wait for the verdict of the tests. */
static bool detect_onset(struct sensors *sensors, uint64_t now_ns)
{
    uint32_t connected = 0, slowed = 0;
    for (uint32_t i = 0; i < sensors->link_count; i++) {
        struct sensed_link *link = &sensors->links[i];
        struct rpc_peer_state peer;
        rpc_peer_get_state(link->host.peer, &peer);
        if (peer.connections == 0 || peer.latency_ns == 0)
            continue;
        if (peer.latency_ns < PROMPT_PING_NS)
            link->prompt_ns = now_ns;
        connected++;
        slowed += peer.latency_ns > SLOW_PING_NS && now_ns - link->prompt_ns < ONSET_NS;
    }
    return slowed > 1 && slowed == connected && now_ns - sensors->loaded_ns > ONSET_NS;
}

static void list_bad_links(const struct sensors *sensors, struct symptoms *out)
{
    out->link_count = 0;
    for (enum link_health state = LINK_MTU; state != LINK_OK; state--) {
        for (uint32_t i = 0; i < sensors->link_count && out->link_count < SYMPTOM_LINKS_MAX; i++) {
            if (sensors->links[i].state == state)
                out->links[out->link_count++] =
                    (struct link_symptom){sensors->links[i].node_id, state};
        }
    }
}

static void list_slow_peers(const struct sensors *sensors, struct symptoms *out)
{
    out->slow_peer_count = 0;
    for (uint32_t i = 0; i < sensors->link_count && out->slow_peer_count < SYMPTOM_PEERS_MAX; i++) {
        if (is_online(&sensors->links[i]) && link_meter_blames_peer(&sensors->links[i].meter))
            out->slow_peers[out->slow_peer_count++] = sensors->links[i].node_id;
    }
}

static struct process_ids list_peers(const struct sensors *sensors,
                                     bool (*matches)(const struct link_meter *meter))
{
    struct process_ids ids = {.count = 0};
    for (uint32_t i = 0; i < sensors->link_count; i++) {
        if (matches(&sensors->links[i].meter))
            ids.of[ids.count++] = sensors->links[i].node_id;
    }
    return ids;
}

struct process_ids sensors_list_blocked(const struct sensors *sensors)
{
    return list_peers(sensors, link_meter_is_blocked);
}

struct process_ids sensors_list_unreliable(const struct sensors *sensors)
{
    return list_peers(sensors, link_meter_is_unreliable);
}

bool sensors_suspect_own_network(const struct sensors *sensors)
{
    uint32_t failing = 0, blocked = 0;
    for (uint32_t i = 0; i < sensors->link_count; i++) {
        failing += sensors->links[i].meter.large_failures > 0;
        blocked += link_meter_is_blocked(&sensors->links[i].meter);
    }
    return (blocked > 0 && failing > 1) || sensors->has_onset;
}

/* --- tests --- */

struct test_order {
    struct sensors *sensors;
    uint64_t node_id;
};

static void test_fiber(struct io *io, void *argument)
{
    struct test_order order = *(const struct test_order *)argument; /* the spawner's */
    struct sensed_link *link = find_link(order.sensors, order.node_id);
    link->is_testing = true;
    order.sensors->test_count++;
    struct rpc_link_test test =
        rpc_peer_test_link(io, link->host.peer, link_meter_test_options(&link->meter));
    order.sensors->test_count--;
    link = find_link(order.sensors, order.node_id);
    if (link == NULL)
        return;
    link->is_testing = false;
    bool was_slow = link_meter_blames_peer(&link->meter);
    link_meter_note_test(&link->meter, test, io_now_ns(io));
    if (link_meter_blames_peer(&link->meter) && !was_slow)
        log_warn("cluster: a host responds very slowly address=%s", link->host.state->address);
    /* A second link shows which end is at fault. */
    struct sensed_link *links = order.sensors->links;
    if (test.outcome == LINK_TEST_ONLY_SMALL && link->meter.large_failures == 1)
        links[(link - links + 1) % order.sensors->link_count].meter.is_suspect = true;
    /* If this fails too, the host is no longer left to the monitors. */
    if (test.outcome == LINK_TEST_UNREACHABLE)
        rpc_peer_connect(io, link->host.peer, RPC_CONSENSUS);
}

/* A test covers both directions, so each host takes the half of the ring that follows it. */
static void schedule_routine_test(struct sensors *sensors, uint64_t turn)
{
    uint32_t half = (sensors->link_count + 1) / 2;
    uint64_t at = turn % (half > ROUND_TESTS_MIN ? half : ROUND_TESTS_MIN);
    if (sensors->is_member && at < half)
        sensors->links[at].meter.is_suspect = true;
}

static void start_test(struct io *io, struct sensors *sensors)
{
    const struct sensed_link *oldest = NULL;
    for (uint32_t i = 0; i < sensors->link_count; i++) {
        const struct sensed_link *link = &sensors->links[i];
        if (!link->is_testing && (is_online(link) || link->meter.large_failures > 0) &&
            link_meter_wants_test(&link->meter, sensors->link_count + 1, io_now_ns(io)) &&
            (oldest == NULL || link->meter.tested_ns < oldest->meter.tested_ns))
            oldest = link;
    }
    if (oldest != NULL && sensors->test_count < TESTS_MAX) /* without a fiber, at the next tick */
        (void)fiber_group_spawn(io, &sensors->tests, test_fiber,
                                &(struct test_order){sensors, oldest->node_id});
}

static enum err tick(struct io *io, struct task *task)
{
    struct sensors *sensors = task->owner;
    uint64_t now_ns = io_now_ns(io);
    measure_process(sensors, now_ns);
    for (uint32_t i = 0; i < sensors->link_count; i++)
        measure_link(&sensors->links[i], now_ns);
    list_bad_links(sensors, sensors->symptoms);
    list_slow_peers(sensors, sensors->symptoms);
    sensors->has_onset = detect_onset(sensors, now_ns);
    if (task->steps % ROUTINE_TICKS == 0)
        schedule_routine_test(sensors, task->steps / ROUTINE_TICKS);
    struct sensed_link *warned = find_link(sensors, rpc_take_link_warning(sensors->rpc));
    if (warned != NULL)
        warned->meter.is_suspect = true;
    start_test(io, sensors);
    task->next_ns = sensors->due_ns = now_ns + TICK_MS * IO_NS_PER_MS;
    return OK;
}

const struct task_type SENSORS_TASK = TASK("links", tick, TICK_MS);

/* --- life cycle --- */

void sensors_follow(struct sensors *sensors, uint64_t own_node_id, const struct sensed_host *hosts,
                    uint32_t count)
{
    struct sensed_link *links = mem_alloc_array(count + 1, sizeof *links);
    for (uint32_t i = 0; i < sensors->link_count; i++)
        gauge_set(sensors->links[i].gauge, LINK_OK);
    for (uint32_t i = 0; i < count; i++) {
        uint64_t node_id = hosts[i].state->node_id;
        const struct sensed_link *known = find_link(sensors, node_id);
        AUTO_STRING labels = mem_format("host=\"%s\"", hosts[i].state->address);
        links[i] = known != NULL ? *known : (struct sensed_link){.node_id = node_id};
        links[i].distance = node_id - own_node_id;
        links[i].host = hosts[i];
        links[i].gauge = metrics_gauge(
            sensors->metrics, "shale_link_state", labels,
            "Link to another host: 0 no fault, 1 slow, 2 lossy, 3 down, 4 drops large packets.");
        gauge_set(links[i].gauge, links[i].state);
    }
    static_assert(offsetof(struct sensed_link, distance) == 0);
    qsort(links, count, sizeof *links, compare_u64_at);
    mem_free(sensors->links);
    sensors->links = links;
    sensors->link_count = count;
    sensors->is_member = own_node_id != 0;
}

struct sensors *sensors_new(struct rpc *rpc, struct metrics *metrics, struct symptoms *out)
{
    struct sensors *sensors = mem_new(struct sensors);
    *sensors =
        (struct sensors){.rpc = rpc,
                         .metrics = metrics,
                         .symptoms = out,
                         .delays = metrics_histogram(metrics, "shale_timer_delay_seconds", NULL,
                                                     "How late the timers of this process run.")};
    fiber_group_init(&sensors->tests);
    rpc_serve_link_tests(rpc);
    return sensors;
}

void sensors_free(struct io *io, struct sensors *sensors)
{
    assert(sensors->link_count == 0);
    task_stop(io, NULL, sensors);
    fiber_group_wait(io, &sensors->tests);
    mem_free(sensors->links);
    mem_free(sensors);
}
