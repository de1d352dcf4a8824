/* See upgrade.h. */
#include "upgrade.h"

#include "base/log.h"
#include "base/mem.h"
#include "meta/availability.h"
#include "meta/features.h"
#include "meta/gateways.h"
#include "meta/quota.h"
#include "rpc/gateway_id.h"
#include "runtime/sync.h"
#include "storaged/format.h"

#include <string.h>

enum {
    /* Request: the level to prepare for u8, or 0. Response: the latest supported level u8. */
    KIND_FEATURE_LEVEL = 0x011,
    RETRY_MS = 500,
    COUNT_PAUSE_MS = 5, /* between steps of the count, on average over all hosts */
};
#define CALL_NS (5 * IO_NS_PER_S)

struct upgrade {
    struct io *home;
    struct storage *storage;
    struct cluster *cluster;
    struct host_list hosts;
    struct meta_group *root;
    struct meta_client *meta;
    struct gauge *level_gauge;
    struct fiber_group users; /* of the storage: the worker and RPC handlers */
    struct fiber *worker;
    bool stopping;
    bool is_counting;    /* and has logged that */
    uint64_t blocker_id; /* the last one logged, with its reason */
    enum err blocker_err;
};

/* --- requests of other hosts --- */

struct preparation {
    struct upgrade *upgrade;
    uint32_t level;
    enum err result;
};

static void prepare_at_home(struct io *io, void *argument)
{
    struct preparation *preparation = argument;
    struct upgrade *upgrade = preparation->upgrade;
    if (upgrade->stopping) {
        preparation->result = ERR_CLOSED;
        return;
    }
    fiber_group_enter(&upgrade->users);
    preparation->result = storage_raise_format_version(io, upgrade->storage, preparation->level);
    fiber_group_leave(io, &upgrade->users);
}

static enum err handle_level(struct io *io, void *context, const struct rpc_arrival *arrival,
                             struct rpc_answer *answer)
{
    if (arrival->peer->id == 0 || arrival->head.bytes != 1)
        return FAIL(ERR_INVALID, "invalid feature level request address=%s",
                    arrival->peer->address);
    struct preparation preparation = {.upgrade = context, .level = arrival->head.data[0]};
    if (preparation.level > FEATURE_LEVEL_LATEST)
        return FAIL(ERR_UNSUPPORTED, "unsupported feature level=%u", preparation.level);
    if (preparation.level > 0)
        io_call(io, preparation.upgrade->home, prepare_at_home, &preparation);
    bytes_append_byte(&answer->head, FEATURE_LEVEL_LATEST);
    return preparation.result;
}

/* --- raising the level --- */

/* ERR_UNSUPPORTED: the host runs an older release. */
static enum err ask_member(struct io *io, struct upgrade *upgrade, uint64_t node_id,
                           uint8_t prepare)
{
    struct rpc_peer *peer = connections_find(io, cluster_connections(upgrade->cluster), node_id);
    if (peer == NULL)
        return ERR_CLOSED; /* it was just replaced; the next attempt asks its successor */
    struct rpc_request request = {.kind = KIND_FEATURE_LEVEL, .head = slice_of(&prepare, 1)};
    AUTO_VALUE(rpc_answer) answer = {0};
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + CALL_NS);
    enum err err = rpc_call(io, peer, &request, &answer);
    (void)io_set_deadline(io, former_ns);
    TRY(err);
    if (answer.head.bytes != 1 || answer.head.data[0] < FEATURE_LEVEL_LATEST)
        return ERR_UNSUPPORTED;
    return OK;
}

static bool is_listed(const struct upgrade *upgrade, const char *address)
{
    for (uint32_t i = 0; i < upgrade->hosts.count; i++) {
        if (strcmp(upgrade->hosts.hosts[i], address) == 0)
            return true;
    }
    return false;
}

/* NULL: the connections have not published this member yet. */
static const struct host_state *find_state(const struct host_state *states, uint32_t count,
                                           uint64_t node_id)
{
    for (uint32_t i = 0; i < count; i++) {
        if (states[i].node_id == node_id)
            return &states[i];
    }
    return NULL;
}

static void log_blocker(struct upgrade *upgrade, const struct host_state *host, enum err err)
{
    if (upgrade->blocker_id == host->node_id && upgrade->blocker_err == err)
        return;
    upgrade->blocker_id = host->node_id;
    upgrade->blocker_err = err;
    if (err == ERR_UNSUPPORTED)
        log_info("upgrade: waiting for a host that runs an older release host=%s", host->address);
    else
        log_info("upgrade: waiting for an unreachable host; start it, replace it, or remove it "
                 "from --cluster host=%s cause=%s",
                 host->address, err_text(err));
}

/* OK: every member supports the latest level and, unless `prepare` is 0, has recorded it. */
static enum err ask_members(struct io *io, struct upgrade *upgrade, uint8_t prepare,
                            bool skips_offline)
{
    if (upgrade->cluster == NULL)
        return OK;
    struct connections *connections = cluster_connections(upgrade->cluster);
    uint64_t ids[CLUSTER_HOSTS_MAX];
    struct host_state states[CLUSTER_HOSTS_MAX];
    uint32_t count = connections_list(io, connections, ids);
    uint32_t state_count = connections_show(connections, states);
    for (uint32_t i = 0; i < count; i++) {
        enum err err = ask_member(io, upgrade, ids[i], prepare);
        if (err == OK)
            continue;
        const struct host_state *host = find_state(states, state_count, ids[i]);
        if (host == NULL || err == ERR_CANCELED)
            return err;
        if (err != ERR_UNSUPPORTED && !host->here &&
            (skips_offline || !is_listed(upgrade, host->address)))
            continue;
        log_blocker(upgrade, host, err);
        return err;
    }
    return OK;
}

static void note_level(struct upgrade *upgrade, uint32_t level)
{
    gauge_set(upgrade->level_gauge, level);
    meta_group_note_feature_level(upgrade->root, level);
    if (upgrade->cluster != NULL && level >= FEATURE_LEVEL_9)
        cluster_allow_growth(upgrade->cluster);
}

/* ERR_UNSUPPORTED: a gateway runs an older release. */
static enum err check_gateways(struct io *io, struct upgrade *upgrade)
{
    AUTO(gateway_list) gateways = NULL;
    TRY(meta_gateways_list(io, upgrade->meta, &gateways));
    for (uint32_t i = 0; i < gateways->count; i++) {
        const struct gateway_record *gateway = &gateways->of[i];
        if (gateway->expired || gateway->format_version >= FEATURE_LEVEL_LATEST)
            continue;
        if (upgrade->blocker_id != gateway->id)
            log_info("upgrade: waiting for a gateway that runs an older release gateway=%s",
                     gateway->name);
        upgrade->blocker_id = gateway->id;
        return ERR_UNSUPPORTED;
    }
    return OK;
}

/* OK: the level is the latest. */
static enum err raise_level(struct io *io, struct upgrade *upgrade, bool skips_offline)
{
    uint32_t level = 0;
    TRY(meta_feature_level(io, upgrade->meta, &level));
    note_level(upgrade, level);
    /* This host may have joined or returned since the level rose. */
    TRY(storage_raise_format_version(io, upgrade->storage, level));
    if (level >= FEATURE_LEVEL_LATEST)
        return OK;

    TRY(ask_members(io, upgrade, 0, skips_offline));
    if (upgrade->cluster != NULL)
        TRY(check_gateways(io, upgrade));
    TRY(ask_members(io, upgrade, FEATURE_LEVEL_LATEST, skips_offline));
    TRY(storage_raise_format_version(io, upgrade->storage, FEATURE_LEVEL_LATEST));
    TRY(meta_feature_level_raise(io, upgrade->meta, FEATURE_LEVEL_LATEST));
    note_level(upgrade, FEATURE_LEVEL_LATEST);
    log_info("upgrade: all hosts support the new format feature_level=%d", FEATURE_LEVEL_LATEST);
    return OK;
}

enum err upgrade_without_offline_hosts(struct io *io, struct upgrade *upgrade)
{
    return upgrade->meta != NULL ? raise_level(io, upgrade, true) : ERR_NOT_LEADER;
}

/* A gateway only reports the level. OK: it is the latest. */
static enum err follow_level(struct io *io, struct upgrade *upgrade)
{
    uint32_t level = 0;
    TRY(meta_feature_level(io, upgrade->meta, &level));
    note_level(upgrade, level);
    return level >= FEATURE_LEVEL_LATEST ? OK : ERR_UNSUPPORTED;
}

/* OK: the upgrade is complete. ERR_WOULD_BLOCK: the count has advanced and needs further steps. */
static enum err attempt(struct io *io, struct upgrade *upgrade)
{
    bool done = false;
    if (node_id_is_gateway(storage_identity_of(upgrade->storage)->node_id))
        return follow_level(io, upgrade);
    if (!upgrade->is_counting)
        TRY(raise_level(io, upgrade, false));
    TRY(meta_bucket_usage_count(io, upgrade->meta, &done));
    if (!done && !upgrade->is_counting)
        log_info("upgrade: counting the objects of the existing buckets");
    if (done && upgrade->is_counting)
        log_info("upgrade: all buckets are counted");
    upgrade->is_counting = !done;
    return done ? OK : ERR_WOULD_BLOCK;
}

static void work(struct io *io, void *argument)
{
    struct upgrade *upgrade = argument;
    upgrade->worker = io_self(io);
    uint32_t pause_ms = COUNT_PAUSE_MS * (upgrade->cluster != NULL ? upgrade->hosts.count : 1);
    while (!upgrade->stopping) {
        enum err err = attempt(io, upgrade);
        if (err == OK || upgrade->stopping ||
            io_sleep_ms(io, err == ERR_WOULD_BLOCK ? pause_ms : RETRY_MS) != OK)
            break;
    }
    upgrade->worker = NULL;
}

/* --- life cycle --- */

struct upgrade *upgrade_new(struct io *io, struct storage *storage, struct cluster *cluster,
                            const struct host_list *hosts, struct metrics *metrics)
{
    assert((cluster == NULL) == (hosts == NULL));
    struct upgrade *upgrade = mem_new(struct upgrade);
    upgrade->home = io;
    upgrade->storage = storage;
    upgrade->cluster = cluster;
    upgrade->level_gauge = metrics_gauge(metrics, "shale_feature_level", NULL,
                                         "Newest format version that all hosts can read.");
    fiber_group_init(&upgrade->users);
    if (cluster != NULL) {
        upgrade->hosts = *hosts;
        rpc_handle(cluster_rpc(cluster), KIND_FEATURE_LEVEL, handle_level, upgrade);
    }
    return upgrade;
}

enum err upgrade_start(struct io *io, struct upgrade *upgrade, struct meta_group *root,
                       struct meta_client *meta)
{
    upgrade->root = root;
    upgrade->meta = meta;
    bool is_alone = upgrade->cluster == NULL || cluster_founds(upgrade->cluster);
    if (is_alone && attempt(io, upgrade) == OK)
        return OK;
    return fiber_group_spawn(io, &upgrade->users, work, upgrade);
}

void upgrade_stop(struct io *io, struct upgrade *upgrade)
{
    if (upgrade == NULL)
        return;
    upgrade->stopping = true;
    if (upgrade->worker != NULL)
        io_cancel(io, upgrade->worker);
    fiber_group_wait(io, &upgrade->users);
}

void upgrade_free(struct upgrade *upgrade)
{
    mem_free(upgrade);
}
