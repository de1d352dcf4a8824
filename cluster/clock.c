/* See cluster/clock.h. */
#include "cluster/clock.h"

#include "base/log.h"
#include "base/mem.h"
#include "cluster/clock_agreement.h"
#include "runtime/task.h"
#include "runtime/wall_clock.h"

#include <assert.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdlib.h>

enum {
    KIND_CLOCK = 0x012, /* no request fields -> the times of a struct host_report */
    POLL_MS = 2000,
    POLL_UNSET_MS = 200,
};
/* A reading is off by at most half of this. */
#define CALL_NS (CLOCK_NOISE_MS * IO_NS_PER_MS)

enum clock_state {
    CLOCK_UNSET,
    CLOCK_LOCAL,  /* no other clock can be asked; dropped as soon as one contradicts it */
    CLOCK_AGREED, /* kept until another time is agreed */
};

struct cluster_clock {
    struct connections *connections;
    clock_quorum_fn *quorum;
    void *context;
    bool follows; /* this process is no member, and its clock has no say */
    _Atomic enum clock_state state;
    _Atomic int64_t offset_ms;
    _Atomic bool needs_peer, sees_outlier; /* at the last poll */
    struct gauge *offset_gauge, *set_gauge;
    struct signal polled;
    uint64_t polls_begun, polls_ended;
};

/* One round of questions to all other hosts. */
struct poll {
    struct cluster_clock *clock;
    struct clock_readings readings;
    bool has_borrowed;
    int64_t borrowed_epoch_ms;
};

struct question {
    struct poll *poll;
    uint64_t node_id;
};

static void report_codec(struct codec *codec, struct host_report *report)
{
    codec_number(codec, &report->system_ms, REPORTED_MS_MAX);
    codec_number(codec, &report->agreed_ms, REPORTED_MS_MAX);
}

static void describe(struct io *io, const void *context, struct host_report *report)
{
    const struct cluster_clock *clock = context;
    report->system_ms = wall_clock_system_ms(io);
    report->agreed_ms = atomic_load(&clock->state) == CLOCK_AGREED ? io_wall_ms(io) : 0;
    report->sees_outlier = atomic_load(&clock->sees_outlier);
}

static enum err handle_clock(struct io *io, void *context, const struct rpc_arrival *arrival,
                             struct rpc_answer *answer)
{
    (void)arrival; /* whoever passed the handshake may read the time */
    struct host_report report = {0};
    describe(io, context, &report);
    struct codec codec = codec_writer(&answer->head);
    report_codec(&codec, &report);
    return codec_finish(&codec, "clock report");
}

/* --- deciding --- */

static void publish_offset(struct io *io, struct cluster_clock *clock)
{
    int64_t offset_ms = (int64_t)wall_clock_system_ms(io) - (int64_t)io_wall_ms(io);
    bool was_far = llabs(atomic_exchange(&clock->offset_ms, offset_ms)) > CLOCK_SKEW_MS_MAX;
    bool is_far = llabs(offset_ms) > CLOCK_SKEW_MS_MAX;
    gauge_set(clock->offset_gauge, offset_ms / 1000);
    if (is_far && !was_far)
        log_error("cluster: this host's clock differs from cluster time, so it reports not ready; "
                  "correct the clock offset_seconds=%+" PRId64,
                  offset_ms / 1000);
    else if (was_far && !is_far)
        log_info("cluster: this host's clock matches cluster time again");
}

static void set_time(struct io *io, struct cluster_clock *clock, enum clock_state state,
                     int64_t epoch_ms)
{
    assert(state != CLOCK_UNSET);
    int64_t own_ms = wall_clock_epoch_ms(wall_clock_system_ms(io), io_now_ns(io));
    if (clock->follows && llabs(own_ms - epoch_ms) <= CLOCK_NOISE_MS)
        epoch_ms = own_ms; /* which has no network jitter */
    wall_clock_anchor(io, epoch_ms);
    publish_offset(io, clock);
    atomic_store(&clock->state, state);
    gauge_set(clock->set_gauge, 1);
    signal_wake_all(io, &clock->polled);
}

/* As soon as a majority agrees, so that a host which does not respond delays nothing. */
static void decide_early(struct io *io, struct poll *poll)
{
    int64_t epoch_ms = 0;
    if (atomic_load(&poll->clock->state) == CLOCK_AGREED || poll->readings.count < 2 ||
        !clock_has_majority(&poll->readings) || !clock_agree(&poll->readings, &epoch_ms))
        return;
    set_time(io, poll->clock, CLOCK_AGREED, epoch_ms);
}

static bool has_outlier(const struct clock_readings *readings)
{
    int64_t earliest_ms = readings->epochs_ms[0];
    int64_t latest_ms = earliest_ms;
    for (uint32_t i = 1; i < readings->count; i++) {
        if (readings->epochs_ms[i] < earliest_ms)
            earliest_ms = readings->epochs_ms[i];
        if (readings->epochs_ms[i] > latest_ms)
            latest_ms = readings->epochs_ms[i];
    }
    return latest_ms - earliest_ms > CLOCK_SKEW_MS_MAX;
}

/* `quorum` held during the whole poll. */
static void decide(struct io *io, struct poll *poll, enum clock_quorum quorum)
{
    struct cluster_clock *clock = poll->clock;
    const struct clock_readings *readings = &poll->readings;
    bool is_enough = clock_has_majority(readings) || quorum != CLOCK_QUORUM_NONE;
    int64_t epoch_ms = 0;
    atomic_store(&clock->needs_peer, readings->members > 1);
    atomic_store(&clock->sees_outlier, has_outlier(readings));
    if (readings->count >= 2 && is_enough && clock_agree(readings, &epoch_ms)) {
        set_time(io, clock, CLOCK_AGREED, epoch_ms);
    } else if (atomic_load(&clock->state) == CLOCK_AGREED) {
        publish_offset(io, clock);
    } else if (poll->has_borrowed) {
        set_time(io, clock, CLOCK_AGREED, poll->borrowed_epoch_ms);
    } else if (readings->count == 1 && quorum == CLOCK_QUORUM_LOCAL) {
        set_time(io, clock, CLOCK_LOCAL, readings->epochs_ms[0]);
    } else if (readings->count >= 2) {
        atomic_store(&clock->state, CLOCK_UNSET);
        gauge_set(clock->set_gauge, 0);
    }
}

/* --- polling --- */

static enum err ask(struct io *io, struct poll *poll, uint64_t node_id)
{
    struct rpc_peer *peer = connections_find(io, poll->clock->connections, node_id);
    if (peer == NULL)
        return ERR_CLOSED;
    struct rpc_request request = {.kind = KIND_CLOCK};
    AUTO_VALUE(rpc_answer) answer = {0};
    uint64_t sent_ns = io_now_ns(io);
    (void)io_set_deadline(io, sent_ns + CALL_NS);
    TRY(rpc_call(io, peer, &request, &answer));
    uint64_t round_trip_ns = io_now_ns(io) - sent_ns;
    if (round_trip_ns > CALL_NS)
        return ERR_TIMEOUT; /* this process was paused */

    struct host_report report = {0};
    struct codec codec = codec_reader(bytes_slice(&answer.head));
    report_codec(&codec, &report);
    TRY(codec_finish(&codec, "clock report"));
    uint64_t read_ns = sent_ns + round_trip_ns / 2;
    poll->readings.epochs_ms[poll->readings.count++] =
        wall_clock_epoch_ms(report.system_ms, read_ns);
    if (report.agreed_ms != 0) {
        poll->has_borrowed = true;
        poll->borrowed_epoch_ms = wall_clock_epoch_ms(report.agreed_ms, read_ns);
    }
    return OK;
}

static void ask_fiber(struct io *io, void *argument)
{
    const struct question *question = argument;
    struct poll *poll = question->poll;
    (void)ask(io, poll, question->node_id); /* its reading is missing */
    decide_early(io, poll);
}

static bool is_near(uint64_t reported_ms, uint64_t own_ms)
{
    return llabs((int64_t)reported_ms - (int64_t)own_ms) <= CLOCK_NOISE_MS;
}

/* The delay of a status report is unknown, so it spares the question only if it shows the time
 * that both clocks of this host have. */
static bool read_report(struct io *io, struct poll *poll, uint64_t node_id)
{
    struct host_report report;
    if (atomic_load(&poll->clock->state) != CLOCK_AGREED ||
        !connections_report(io, poll->clock->connections, node_id, &report) ||
        !is_near(report.system_ms, wall_clock_system_ms(io)) ||
        !is_near(report.system_ms, io_wall_ms(io)))
        return false;
    poll->readings.epochs_ms[poll->readings.count++] =
        wall_clock_epoch_ms(report.system_ms, io_now_ns(io));
    return true;
}

static void poll_hosts(struct io *io, struct cluster_clock *clock)
{
    uint64_t ids[CLUSTER_HOSTS_MAX];
    struct question questions[CLUSTER_HOSTS_MAX];
    uint32_t others = connections_list(io, clock->connections, ids);
    assert(others + !clock->follows <= CLUSTER_HOSTS_MAX);
    uint32_t own = clock->follows ? 0 : 1;
    struct poll poll = {.clock = clock, .readings = {.count = own, .members = others + own}};
    poll.readings.epochs_ms[0] = wall_clock_epoch_ms(wall_clock_system_ms(io), io_now_ns(io));
    enum clock_quorum quorum = clock->quorum(clock->context);

    struct fiber_group askers;
    fiber_group_init(&askers);
    for (uint32_t i = 0; i < others; i++) {
        questions[i] = (struct question){.poll = &poll, .node_id = ids[i]};
        if (!read_report(io, &poll, ids[i])) /* without a fiber, it counts as offline */
            (void)fiber_group_spawn(io, &askers, ask_fiber, &questions[i]);
    }
    fiber_group_wait(io, &askers);
    decide(io, &poll, clock->quorum(clock->context) == quorum ? quorum : CLOCK_QUORUM_NONE);
}

/* In a large cluster only the monitors read all clocks regularly. Their time can confirm the one
 * that this host has, but only a poll of its own changes it (I32). False: that poll is needed. */
static bool confirm_time(struct io *io, struct cluster_clock *clock)
{
    uint64_t ids[MONITORS_MAX];
    uint32_t count = connections_list_monitors(io, clock->connections, ids);
    for (uint32_t i = 0; i < count && atomic_load(&clock->state) == CLOCK_AGREED; i++) {
        struct host_report report;
        if (!connections_report(io, clock->connections, ids[i], &report) ||
            !is_near(report.agreed_ms, io_wall_ms(io)))
            continue;
        atomic_store(&clock->sees_outlier, report.sees_outlier);
        publish_offset(io, clock);
        return true;
    }
    return false;
}

static enum err poll_step(struct io *io, struct task *task)
{
    struct cluster_clock *clock = task->owner;
    clock->polls_begun++;
    if (!confirm_time(io, clock))
        poll_hosts(io, clock);
    clock->polls_ended++;
    signal_wake_all(io, &clock->polled);
    task->pause_ms = atomic_load(&clock->state) == CLOCK_AGREED ? POLL_MS : POLL_UNSET_MS;
    return atomic_load(&clock->state) == CLOCK_UNSET ? ERR_TIMEOUT : OK;
}

static const struct task_type POLL_TASK =
    TASK("cluster-clock", poll_step, POLL_MS, .completes_step = true);

/* --- life cycle --- */

struct cluster_clock *cluster_clock_new(struct io *io, struct rpc *rpc,
                                        struct connections *connections, struct metrics *metrics)
{
    struct cluster_clock *clock = mem_new(struct cluster_clock);
    clock->connections = connections;
    clock->offset_gauge = metrics_gauge(
        metrics, "shale_clock_offset_seconds", NULL,
        "Offset of this host's clock from cluster time in seconds; positive if ahead.");
    clock->set_gauge =
        metrics_gauge(metrics, "shale_clock_agreed", NULL,
                      "1 if the hosts' clocks agree on a cluster time, otherwise 0.");
    signal_init(&clock->polled);
    wall_clock_anchor(io, 0);
    rpc_handle(rpc, KIND_CLOCK, handle_clock, clock);
    connections_announce_clock(connections, describe, clock);
    return clock;
}

enum err cluster_clock_start(struct io *io, struct cluster_clock *clock, clock_quorum_fn *quorum,
                             void *context)
{
    clock->quorum = quorum;
    clock->context = context;
    return task_start(io, &POLL_TASK, clock, NULL);
}

enum err cluster_clock_follow(struct io *io, struct cluster_clock *clock, clock_quorum_fn *quorum,
                              void *context)
{
    clock->follows = true;
    return cluster_clock_start(io, clock, quorum, context);
}

enum err cluster_clock_settle(struct io *io, struct cluster_clock *clock)
{
    uint64_t wanted = clock->polls_begun + 1;
    if (atomic_load(&clock->state) != CLOCK_AGREED)
        task_wake(io, NULL, clock);
    while (atomic_load(&clock->state) != CLOCK_AGREED && clock->polls_ended < wanted) {
        if (signal_wait(io, &clock->polled, io_now_ns(io) + 2 * CALL_NS) == ERR_CANCELED)
            return ERR_CANCELED;
    }
    return OK;
}

void cluster_clock_stop(struct io *io, struct cluster_clock *clock)
{
    if (clock == NULL)
        return;
    task_stop(io, NULL, clock);
    atomic_store(&clock->state, CLOCK_UNSET);
    wall_clock_anchor(io, 0);
}

void cluster_clock_free(struct cluster_clock *clock)
{
    mem_free(clock);
}

bool cluster_clock_is_set(const struct cluster_clock *clock)
{
    return atomic_load(&clock->state) != CLOCK_UNSET;
}

bool cluster_clock_is_confirmed(const struct cluster_clock *clock)
{
    enum clock_state state = atomic_load(&clock->state);
    return state == CLOCK_AGREED || (state == CLOCK_LOCAL && !atomic_load(&clock->needs_peer));
}

bool cluster_clock_sees_outlier(const struct cluster_clock *clock)
{
    return atomic_load(&clock->sees_outlier) ||
           llabs(atomic_load(&clock->offset_ms)) > CLOCK_SKEW_MS_MAX;
}

int64_t cluster_clock_offset_ms(const struct cluster_clock *clock)
{
    return atomic_load(&clock->offset_ms);
}
