/* See gateway_registry.h. */
#include "gateway_registry.h"

#include "base/log.h"
#include "base/mem.h"
#include "meta/availability.h"
#include "meta/features.h"
#include "meta/settings.h"
#include "runtime/sync.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>

enum { RETRY_MS = 250, EXPIRY_TICK_MS = 1000 };
#define ATTEMPT_NS (3 * IO_NS_PER_S)
#define LEASE_NS (GATEWAY_LEASE_S * IO_NS_PER_S)
#define PASS_NS (5 * IO_NS_PER_S)

/* --- the lease --- */

struct gateway_lease {
    struct meta_client *meta;
    struct gateway_record record;
    bool may_be_registered;
    uint64_t until_ns;
    _Atomic bool is_held, is_lost;
    struct fiber_group fibers;
    struct fiber *renewer, *timer;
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
    fiber_group_init(&lease->fibers);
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

static void renew_fiber(struct io *io, void *argument)
{
    struct gateway_lease *lease = argument;
    enum err err = OK;
    lease->renewer = io_self(io);
    while (!is_final(err) && io_sleep_ms(io, err == OK ? GATEWAY_RENEW_S * 1000 : RETRY_MS) == OK)
        err = renew(io, lease);
    if (is_final(err)) {
        log_warn("gateway: its registration has ended; restarting with a new id id=%016" PRIx64,
                 lease->record.id);
        atomic_store(&lease->is_held, false);
        atomic_store(&lease->is_lost, true);
    }
    lease->renewer = NULL;
}

/* A fiber of its own, so that the lease ends on time however long a renewal takes. */
static void timer_fiber(struct io *io, void *argument)
{
    struct gateway_lease *lease = argument;
    lease->timer = io_self(io);
    for (enum err err = OK; err == OK;) {
        bool has_lapsed = io_now_ns(io) >= lease->until_ns;
        if (has_lapsed)
            atomic_store(&lease->is_held, false);
        err = has_lapsed ? io_sleep_ms(io, RETRY_MS) : io_sleep_until(io, lease->until_ns);
    }
    lease->timer = NULL;
}

enum err gateway_lease_acquire(struct io *io, struct gateway_lease *lease)
{
    lease->may_be_registered = true;
    TRY(meta_gateway_register(io, lease->meta, &lease->record));
    TRY(renew(io, lease)); /* an earlier attempt may have stored the record, long ago */
    if (lease->timer == NULL)
        TRY(fiber_group_spawn(io, &lease->fibers, timer_fiber, lease));
    return fiber_group_spawn(io, &lease->fibers, renew_fiber, lease);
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
    if (lease->renewer != NULL)
        io_cancel(io, lease->renewer);
    if (lease->timer != NULL)
        io_cancel(io, lease->timer);
    fiber_group_wait(io, &lease->fibers);
    atomic_store(&lease->is_held, false);
    if (!lease->may_be_registered)
        return;
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + ATTEMPT_NS);
    (void)meta_gateway_release(io, lease->meta, &lease->record); /* else the record expires */
    (void)io_set_deadline(io, former_ns);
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
    struct fiber_group fibers;
    struct fiber *worker;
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

static void expiry_fiber(struct io *io, void *argument)
{
    struct gateway_expiry *expiry = argument;
    const struct gateway_expiry_options *options = &expiry->options;
    expiry->worker = io_self(io);
    while (io_sleep_ms(io, EXPIRY_TICK_MS) == OK) {
        AUTO(gateway_list) list = NULL;
        (void)io_set_deadline(io, io_now_ns(io) + PASS_NS);
        if (options->is_coordinator(options->context) &&
            meta_gateways_list(io, options->meta, &list) == OK) {
            (void)expire_overdue(io, expiry, list); /* the next pass continues */
        } else { /* time in which gateways may have had no leader does not count against them */
            memset(expiry->sightings, 0, sizeof expiry->sightings);
            gauge_set(expiry->registered, 0);
        }
    }
    expiry->worker = NULL;
}

enum err gateway_expiry_start(struct io *io, const struct gateway_expiry_options *options,
                              struct gateway_expiry **out_expiry)
{
    struct gateway_expiry *expiry = mem_new(struct gateway_expiry);
    expiry->options = *options;
    expiry->registered = metrics_gauge(options->metrics, "shale_gateways", NULL,
                                       "Registered gateways; 0 except on the coordinator.");
    expiry->expired =
        metrics_counter(options->metrics, "shale_gateways_expired_total", NULL,
                        "Gateways that this host unregistered because they no longer responded.");
    fiber_group_init(&expiry->fibers);
    *out_expiry = expiry;
    return fiber_group_spawn(io, &expiry->fibers, expiry_fiber, expiry);
}

void gateway_expiry_stop(struct io *io, struct gateway_expiry *expiry)
{
    if (expiry == NULL)
        return;
    if (expiry->worker != NULL)
        io_cancel(io, expiry->worker);
    fiber_group_wait(io, &expiry->fibers);
    mem_free(expiry);
}
