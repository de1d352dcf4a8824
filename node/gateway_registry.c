/* See gateway_registry.h. */
#include "gateway_registry.h"

#include "base/log.h"
#include "base/mem.h"
#include "meta/availability.h"
#include "meta/features.h"
#include "meta/settings.h"
#include "node/node.h"
#include "runtime/deadline.h"
#include "runtime/task.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>

enum { RETRY_MS = 250, EXPIRY_TICK_MS = 1000, PASS_MS = 5000 };
#define ATTEMPT_NS (3 * IO_NS_PER_S)
#define LEASE_NS (GATEWAY_LEASE_S * IO_NS_PER_S)

/* --- the lease --- */

struct gateway_lease {
    struct meta_client *meta;
    struct gateway_record record;
    bool may_be_registered;
    uint64_t until_ns;
    _Atomic bool is_held, is_lost;
};

struct gateway_lease *gateway_lease_new(struct io *io, struct meta_client *meta, uint64_t id,
                                        const char *name)
{
    struct gateway_lease *lease = mem_new(struct gateway_lease);
    lease->meta = meta;
    lease->record = (struct gateway_record){.slot = (uint32_t)(id / 2 % META_GATEWAYS_MAX),
                                            .id = id,
                                            .format_version = FEATURE_LEVEL_LATEST,
                                            .started_ms = io_wall_ms(io)};
    (void)snprintf(lease->record.name, sizeof lease->record.name, "%s", name); /* may be cut */
    return lease;
}

/* An upgrade waits for the gateways that it finds registered, and this stops one that registered
 * just too late for that. meta_feature_level does not look beyond the level of this release. */
static enum err check_level(struct io *io, struct meta_client *meta)
{
    AUTO_VALUE(bytes) level = {.max = META_SETTING_BYTES_MAX};
    TRY(meta_setting_find(io, meta, SETTING_FEATURE_LEVEL, 0, &level));
    if (level.bytes == 1 && level.data[0] <= FEATURE_LEVEL_LATEST)
        return OK;
    log_error("gateway: cannot serve: the cluster uses a newer format; upgrade this gateway");
    return ERR_MISMATCH;
}

static enum err renew(struct io *io, struct gateway_lease *lease)
{
    uint64_t begun_ns = io_now_ns(io);
    uint64_t former_ns = io_set_deadline(io, begun_ns + ATTEMPT_NS);
    enum err err = meta_gateway_renew(io, lease->meta, &lease->record);
    /* The record was read and is live, and a full log refuses its expiry too. Reads must go on. */
    if (err == OK || err == ERR_NO_SPACE)
        err = check_level(io, lease->meta);
    (void)io_set_deadline(io, former_ns);
    TRY(err);
    lease->until_ns = begun_ns + LEASE_NS;
    atomic_store(&lease->is_held, io_now_ns(io) < lease->until_ns);
    return OK;
}

static bool is_final(enum err err)
{
    return err == ERR_STALE || err == ERR_MISMATCH;
}

static enum err keep_lease(struct io *io, struct task *task)
{
    struct gateway_lease *lease = task->owner;
    enum err err = renew(io, lease);
    if (!is_final(err))
        return err;
    log_warn("gateway: its registration has ended; restarting with a new id id=%016" PRIx64,
             lease->record.id);
    atomic_store(&lease->is_held, false);
    atomic_store(&lease->is_lost, true);
    return task_done(task);
}

/* A task of its own, so that the lease ends on time however long a renewal takes. */
static enum err time_lease(struct io *io, struct task *task)
{
    struct gateway_lease *lease = task->owner;
    if (io_now_ns(io) >= lease->until_ns)
        atomic_store(&lease->is_held, false);
    else
        task->next_ns = lease->until_ns;
    return OK;
}

static const struct task_type RENEW_TASK =
    TASK("gateway-lease", keep_lease, GATEWAY_RENEW_S * 1000, .delay_ms = GATEWAY_RENEW_S * 1000,
         .retry_ms = RETRY_MS);
static const struct task_type TIMER_TASK = TASK("gateway-lease-timer", time_lease, RETRY_MS);

enum err gateway_lease_acquire(struct io *io, struct gateway_lease *lease)
{
    lease->may_be_registered = true;
    TRY(meta_gateway_register(io, lease->meta, &lease->record));
    TRY(renew(io, lease));      /* an earlier attempt may have stored the record, long ago */
    task_stop(io, NULL, lease); /* the timer of such an attempt */
    TRY(task_start(io, &TIMER_TASK, lease, NULL));
    return task_start(io, &RENEW_TASK, lease, NULL);
}

bool gateway_lease_is_held(const struct gateway_lease *lease)
{
    return atomic_load(&lease->is_held);
}

bool gateway_lease_is_lost(const struct gateway_lease *lease)
{
    return lease != NULL && atomic_load(&lease->is_lost);
}

void gateway_lease_release(struct io *io, struct gateway_lease *lease)
{
    if (lease == NULL)
        return;
    task_stop(io, NULL, lease);
    atomic_store(&lease->is_held, false);
    if (!lease->may_be_registered)
        return;
    SCOPED_DETACHED_TIMEOUT(io, ATTEMPT_NS);
    (void)meta_gateway_release(io, lease->meta, &lease->record); /* else the record expires */
}

void gateway_lease_free(struct gateway_lease *lease)
{
    mem_free(lease);
}

/* --- expiry --- */

struct sighting {
    uint64_t id, renewals;
    uint64_t since_ns;
};

struct gateway_expiry {
    struct gateway_expiry_options options;
    struct sighting sightings[META_GATEWAYS_MAX]; /* by slot */
    uint64_t full_log_refusals;                   /* when the sightings began */
    struct gauge *registered;
    struct counter *expired;
};

/* `read_ns` is after the record was read. */
static bool is_overdue(struct gateway_expiry *expiry, const struct gateway_record *record,
                       uint64_t read_ns)
{
    /* Any refusal may have been that of a renewal, which has extended a lease all the same. */
    uint64_t refusals = meta_group_full_log_refusals(expiry->options.root);
    if (refusals != expiry->full_log_refusals)
        memset(expiry->sightings, 0, sizeof expiry->sightings);
    expiry->full_log_refusals = refusals;
    struct sighting *sighting = &expiry->sightings[record->slot];
    if (sighting->id != record->id || sighting->renewals != record->renewals)
        *sighting = (struct sighting){record->id, record->renewals, read_ns};
    return read_ns - sighting->since_ns >= GATEWAY_EXPIRY_S * IO_NS_PER_S;
}

static enum err expire(struct io *io, struct gateway_expiry *expiry, struct gateway_record *record)
{
    enum err err = meta_gateway_expire(io, expiry->options.meta, record);
    if (err != OK)
        return err == ERR_PRECONDITION ? OK : err; /* it was renewed after all */
    record->expired = true;
    counter_add(expiry->expired, 1);
    log_warn("cluster: a gateway no longer responds; closing its leases gateway=%s id=%016" PRIx64,
             record->name, record->id);
    return OK;
}

/* All records are marked before any is released, because the collector waits for the marks. */
static enum err expire_overdue(struct io *io, struct gateway_expiry *expiry,
                               struct gateway_list *list)
{
    uint64_t read_ns = io_now_ns(io);
    int64_t live = 0;
    for (uint32_t i = 0; i < list->count; i++) {
        if (!list->of[i].expired && is_overdue(expiry, &list->of[i], read_ns))
            TRY(expire(io, expiry, &list->of[i]));
        live += !list->of[i].expired;
    }
    gauge_set(expiry->registered, live);
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->of[i].expired)
            TRY(meta_gateway_release(io, expiry->options.meta, &list->of[i]));
    }
    return OK;
}

static enum err expire_gateways(struct io *io, struct task *task)
{
    struct gateway_expiry *expiry = task->state;
    const struct gateway_expiry_options *options = &expiry->options;
    AUTO(gateway_list) list = NULL;
    task->is_idle = !node_is_coordinator(options->node);
    enum err err = task->is_idle ? OK : meta_gateways_list(io, options->meta, &list);
    if (!task->is_idle && err == OK)
        return expire_overdue(io, expiry, list);
    /* Time in which gateways may have had no leader does not count against them. */
    memset(expiry->sightings, 0, sizeof expiry->sightings);
    gauge_set(expiry->registered, 0);
    return err;
}

const struct task_type GATEWAY_EXPIRY_TASK =
    TASK("gateway-expiry", expire_gateways, EXPIRY_TICK_MS, .delay_ms = EXPIRY_TICK_MS,
         .timeout_ms = PASS_MS);

enum err gateway_expiry_start(struct io *io, const struct gateway_expiry_options *options)
{
    struct gateway_expiry *expiry = mem_new(struct gateway_expiry);
    expiry->options = *options;
    expiry->registered = metrics_gauge(options->metrics, "shale_gateways", NULL,
                                       "Registered gateways; 0 except on the coordinator.");
    expiry->expired =
        metrics_counter(options->metrics, "shale_gateways_expired_total", NULL,
                        "Gateways that this host unregistered because they no longer responded.");
    return task_start(io, &GATEWAY_EXPIRY_TASK, options->node, expiry);
}
