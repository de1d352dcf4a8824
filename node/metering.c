/* See node/metering.h. */
#include "node/metering.h"

#include "activity.h"
#include "base/log.h"
#include "bill_days.h"
#include "gateway/key_uses.h"
#include "meta/features.h"
#include "meta/site_fence.h"
#include "node_core.h"
#include "runtime/deadline.h"

#include <inttypes.h>

enum {
    STORE_MS = 15 * 60000,
    STORE_BEFORE_SLEEP_MS = 20000, /* a late write would keep the drives awake */
    RETRY_MS = 60000,
    CLOSE_MS = 60000,
    CALL_ROUNDS_MAX = 3,
};
#define STOP_NS (5 * IO_NS_PER_S)
#define CALLED_NS (30 * IO_NS_PER_S)

struct metering {
    struct fiber_mutex mutex; /* held while storing */
    struct fiber_group calls; /* of other hosts */
    struct bill_batch batch;  /* not empty after a failure */
    uint64_t stored_ns;       /* when all usage last was */
    uint64_t interval_ns;
    uint32_t closed_before; /* the day before this one needs no closing */
    bool has_begun, has_failed, is_stopped;
};

/* --- storing --- */

/* On full drives the counts stay in memory. */
static enum err check_writable(struct io *io, struct node *node)
{
    uint32_t level = 0;
    TRY(meta_feature_level(io, node->meta_client, &level));
    if (!level_has(level, FEATURE_ACCOUNTS))
        return FAIL(ERR_UNSUPPORTED, "the bill needs feature level %d", FEATURE_ACCOUNTS);
    if (node->reads_only)
        return FAIL(ERR_FENCED, "the metadata has no quorum");
    return storage_check_space(node->storage_client);
}

static void add_reading(void *batch, const struct meter_reading *reading)
{
    struct bill_entry entry = bill_entry_of(reading->owner, reading->bucket, reading->day);
    memcpy(entry.values, reading->counts, sizeof entry.values);
    bill_batch_add(batch, &entry);
}

static enum err store_usage(struct io *io, struct node *node)
{
    struct metering *metering = node->metering;
    TRY(bill_batch_store(io, node->meta_client, &metering->batch));
    load_table_drain(node->activity->loads[LOAD_OF_BUCKETS]);
    uint64_t dropped = meter_empty(node->activity->meter, add_reading, &metering->batch);
    if (dropped > 0)
        log_warn("bill: usage could not be stored for too long, and some is lost requests=%" PRIu64,
                 dropped);
    TRY(bill_batch_store(io, node->meta_client, &metering->batch));
    metering->stored_ns = io_now_ns(io);
    return OK;
}

static enum err store_locked(struct io *io, struct node *node, bool with_usage)
{
    struct metering *metering = node->metering;
    if (metering->is_stopped)
        return OK;
    TRY(check_writable(io, node));
    if (!metering->has_begun) {
        TRY(bill_begin(io, node->meta_client, bill_day_of(io_wall_ms(io))));
        TRY(key_uses_begin(io, node->meta_client, false));
        metering->has_begun = true;
    }
    if (with_usage)
        TRY(store_usage(io, node));
    return key_notes_store(io, node->meta_client, gateway_key_notes(node->gateway));
}

static enum err store(struct io *io, struct node *node, bool with_usage)
{
    TRY(fiber_mutex_lock(io, &node->metering->mutex));
    enum err err = store_locked(io, node, with_usage);
    fiber_mutex_unlock(io, &node->metering->mutex);
    return err;
}

enum err metering_store(struct io *io, struct node *node)
{
    return store(io, node, true);
}

enum err metering_store_key_uses(struct io *io, struct node *node)
{
    return key_notes_are_stored(gateway_key_notes(node->gateway)) ? OK : store(io, node, false);
}

static bool has_unstored(struct node *node)
{
    load_table_drain(node->activity->loads[LOAD_OF_BUCKETS]);
    return meter_count(node->activity->meter) > 0 || node->metering->batch.count > 0 ||
           !key_notes_are_stored(gateway_key_notes(node->gateway));
}

static enum err handle_store(struct io *io, void *context, struct codec *, struct codec *)
{
    struct node *node = context;
    SCOPED_DETACHED_TIMEOUT(io, CALLED_NS); /* the caller may ask again */
    fiber_group_enter(&node->metering->calls);
    enum err err = has_unstored(node) ? metering_store(io, node) : OK;
    fiber_group_leave(io, &node->metering->calls);
    return err;
}

/* A call is short, so a host that has much to store is called again. */
static void call_others(struct io *io, struct node *node)
{
    AUTO(callees) callees = callees_find(io, node);
    callees->of[0].is_offline = true; /* this host */
    bool is_waiting = true;
    for (unsigned round = 0; is_waiting && round < CALL_ROUNDS_MAX; round++) {
        host_calls_run(io, node, callees, &(struct host_call){.kind = HOST_CALL_STORE_USAGE});
        is_waiting = false;
        for (struct callee *callee = callees->of; callee < callees->of + callees->count; callee++) {
            callee->is_offline = callee->result != ERR_TIMEOUT;
            is_waiting |= !callee->is_offline;
        }
    }
}

enum err metering_store_everywhere(struct io *io, struct node *node)
{
    TRY(metering_store(io, node));
    call_others(io, node);
    return OK;
}

/* --- tasks --- */

static bool meter_is_filling(const struct node *node)
{
    return meter_count(node->activity->meter) >= METER_READINGS_MAX / 2;
}

static enum err store_step(struct io *io, struct task *task)
{
    struct node *node = task->owner;
    struct metering *metering = node->metering;
    uint64_t due_ns = task->next_ns = metering->stored_ns + metering->interval_ns;
    if (task->steps == 1) /* a start writes nothing */
        return task_idle(task);
    enum err err = store(io, node, io_now_ns(io) >= due_ns || meter_is_filling(node));
    metering->has_failed = err != OK;
    task->next_ns = metering->has_failed ? io_now_ns(io) + RETRY_MS * IO_NS_PER_MS
                                         : metering->stored_ns + metering->interval_ns;
    return err == ERR_NO_SPACE ? task_idle(task) : err;
}

static const struct task_type STORE_TASK = TASK("bill_store", store_step, STORE_MS);

void metering_tick(struct io *io, struct node *node)
{
    meter_set_day(node->activity->meter, bill_day_of(io_wall_ms(io)));
    if (node->metering != NULL && !node->metering->has_failed &&
        (meter_is_filling(node) || !key_notes_are_stored(gateway_key_notes(node->gateway))))
        task_wake(io, &STORE_TASK, node);
}

static enum err close_day(struct io *io, struct node *node, uint32_t today)
{
    struct site_fence fence;
    TRY(check_writable(io, node));
    TRY(bill_close_day(io, node->meta_client, today));
    /* A standby does not see the uses of keys at the primary. */
    TRY(meta_site_fence(io, node->meta_client, &fence));
    return fence.is_closed ? key_uses_begin(io, node->meta_client, true) : OK;
}

static enum err close_step(struct io *io, struct task *task)
{
    struct node *node = task->owner;
    uint32_t today = bill_day_of(io_wall_ms(io));
    if (task->steps == 1 || !node_is_coordinator(node) || !node_time_is_confirmed(node))
        return task_idle(task);
    if (node->metering->closed_before == today)
        return OK;
    enum err err = close_day(io, node, today);
    if (err == OK)
        node->metering->closed_before = today;
    return err == ERR_NO_SPACE || err == ERR_NOT_FOUND ? task_idle(task) : err;
}

static const struct task_type CLOSE_TASK =
    TASK("bill_sample", close_step, CLOSE_MS, .retry_ms = RETRY_MS, .retry_ms_max = 30 * RETRY_MS);

/* --- starting and stopping --- */

enum err metering_start(struct io *io, struct node *node, bool lets_drives_sleep)
{
    struct metering *metering = node->metering = mem_new(struct metering);
    metering->batch.kind = SETTING_BILL_REQUESTS;
    metering->stored_ns = io_now_ns(io);
    metering->interval_ns =
        (uint64_t)(lets_drives_sleep ? STORE_BEFORE_SLEEP_MS : STORE_MS) * IO_NS_PER_MS;
    fiber_group_init(&metering->calls);
    fiber_mutex_init(&metering->mutex);
    host_calls_handle(node, HOST_CALL_STORE_USAGE, (struct host_handler){handle_store, node});
    if (node->reads_only)
        return OK;
    TRY(task_start(io, &STORE_TASK, node, NULL));
    return task_start(io, &CLOSE_TASK, node, NULL);
}

/* The quorum may end with this host, so the others store theirs too. */
static void store_finally(struct io *io, struct node *node)
{
    SCOPED_DETACHED_TIMEOUT(io, STOP_NS);
    enum err err = has_unstored(node) ? metering_store(io, node) : OK;
    if (err != OK && err != ERR_UNSUPPORTED)
        log_warn("bill: cannot store the usage of the last minutes before stopping: %s",
                 cause_of(err).text);
    if (err == OK && node_cluster(node) != NULL && node->lease == NULL)
        call_others(io, node);
}

void metering_stop(struct io *io, struct node *node)
{
    struct metering *metering = node->metering;
    if (metering == NULL)
        return;
    task_stop(io, &CLOSE_TASK, node);
    task_stop(io, &STORE_TASK, node);
    if (node->serves_since_ns != 0 && !node->reads_only && !node_must_restart(node) &&
        !node_was_removed(node))
        store_finally(io, node);
    metering->is_stopped = true;
    /* A call of another host may still be storing, and needs the metadata client. */
    fiber_group_wait(io, &metering->calls);
}

void metering_free(struct metering *metering)
{
    if (metering != NULL)
        bill_batch_deinit(&metering->batch);
    mem_free(metering);
}
