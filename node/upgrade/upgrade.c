/* See upgrade.h. */
#include "upgrade.h"

#include "base/log.h"
#include "base/mem.h"
#include "meta/availability.h"
#include "meta/features.h"
#include "meta/gateways.h"
#include "meta/quota.h"
#include "rpc/gateway_id.h"
#include "runtime/deadline.h"
#include "runtime/task.h"
#include "storaged/format.h"
#include "storaged/profiles.h"
#include "upgrade_core.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

enum {
    /* Request: the level to prepare for u8, or 0. Response: struct member_report. */
    KIND_FEATURE_LEVEL = 0x011,
    RETRY_MS = 500,
    COUNT_PAUSE_MS = 5, /* between steps of the count, on average over all hosts */
};
#define CALL_NS (5 * IO_NS_PER_S)
#define REMINDER_NS (UINT64_C(3600) * IO_NS_PER_S)

/* --- requests of other hosts --- */

/* Before format version 11, a report is only its first byte, and no other is accepted. */
static void encode_report(struct upgrade *upgrade, const struct rpc_identity *peer,
                          struct bytes *out)
{
    bytes_append_byte(out, FEATURE_LEVEL_LATEST);
    if (!level_has(peer->version_max + RPC_FORMAT_VERSION_OFFSET, FEATURE_RELEASE_REPORTS))
        return;
    bytes_append_byte(out, atomic_load(&upgrade->wants_hold));
    bytes_append(out, slice_of(upgrade->release.version, RELEASE_TEXT_BYTES));
    bytes_append(out, slice_of(upgrade->release.commit, RELEASE_TEXT_BYTES));
}

/* A later release may append fields. */
static enum err decode_report(struct slice bytes, struct member_report *out)
{
    if (bytes.bytes != 1 && bytes.bytes < 2 + 2 * RELEASE_TEXT_BYTES)
        return FAIL(ERR_INVALID, "invalid feature level response bytes=%zu", bytes.bytes);
    *out = (struct member_report){.release.format_version = bytes.data[0]};
    if (bytes.bytes > 1) {
        out->wants_hold = bytes.data[1] != 0;
        memcpy(out->release.version, bytes.data + 2, RELEASE_TEXT_BYTES - 1);
        memcpy(out->release.commit, bytes.data + 2 + RELEASE_TEXT_BYTES, RELEASE_TEXT_BYTES - 1);
    }
    return OK;
}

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
    encode_report(context, arrival->peer, &answer->head);
    return preparation.result;
}

/* --- raising the level --- */

enum err upgrade_call_member(struct io *io, struct upgrade *upgrade, uint64_t node_id,
                             uint8_t prepare, uint64_t timeout_ns, struct member_report *out_report)
{
    struct rpc_peer *peer = connections_find(io, cluster_connections(upgrade->cluster), node_id);
    if (peer == NULL)
        return ERR_CLOSED; /* it was just replaced; the next attempt asks its successor */
    struct rpc_request request = {.kind = KIND_FEATURE_LEVEL, .head = slice_of(&prepare, 1)};
    AUTO_VALUE(rpc_answer) answer = {0};
    TRY(WITH_DETACHED_TIMEOUT(io, timeout_ns, rpc_call(io, peer, &request, &answer)));
    return decode_report(bytes_slice(&answer.head), out_report);
}

/* ERR_UNSUPPORTED: the host runs an older release. ERR_PRECONDITION: it holds the upgrade. */
static enum err ask_member(struct io *io, struct upgrade *upgrade, uint64_t node_id,
                           uint8_t prepare, enum initiator initiator)
{
    struct member_report report;
    TRY(upgrade_call_member(io, upgrade, node_id, prepare, CALL_NS, &report));
    if (report.release.format_version < FEATURE_LEVEL_LATEST)
        return ERR_UNSUPPORTED;
    return report.wants_hold && prepare == 0 && initiator == BY_ITSELF ? ERR_PRECONDITION : OK;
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
    else if (err == ERR_PRECONDITION)
        log_info("upgrade: held by a host with --hold-upgrade host=%s", host->address);
    else
        log_info("upgrade: waiting for an unreachable host; start it, or leave it out of "
                 "--cluster host=%s cause=%s",
                 host->address, err_text(err));
}

/* OK: every member supports the latest level and, unless `prepare` is 0, has recorded it. */
static enum err ask_members(struct io *io, struct upgrade *upgrade, uint8_t prepare,
                            enum initiator initiator)
{
    if (upgrade->cluster == NULL)
        return OK;
    struct connections *connections = cluster_connections(upgrade->cluster);
    uint64_t ids[CLUSTER_HOSTS_MAX];
    struct host_state states[CLUSTER_HOSTS_MAX];
    uint32_t count = connections_list(io, connections, ids);
    uint32_t state_count = connections_show(connections, states);
    for (uint32_t i = 0; i < count; i++) {
        enum err err = ask_member(io, upgrade, ids[i], prepare, initiator);
        if (err == OK)
            continue;
        const struct host_state *host = find_state(states, state_count, ids[i]);
        if (host == NULL || err == ERR_CANCELED)
            return err;
        if (err != ERR_UNSUPPORTED && err != ERR_PRECONDITION && !host->here &&
            (initiator == BY_RECOVERY || !is_listed(upgrade, host->address)))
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
    if (upgrade->cluster != NULL && level_has(level, FEATURE_LARGE_CLUSTERS))
        cluster_allow_growth(upgrade->cluster);
    if (upgrade->cluster != NULL && level_has(level, FEATURE_ADVANCING_STARTS))
        cluster_advance_starts(upgrade->cluster);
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

enum err upgrade_check_support(struct io *io, struct upgrade *upgrade, enum initiator initiator)
{
    TRY(ask_members(io, upgrade, 0, initiator));
    return upgrade->cluster != NULL ? check_gateways(io, upgrade) : OK;
}

static void remind_of_hold(struct io *io, struct upgrade *upgrade, uint32_t level)
{
    if (io_now_ns(io) < upgrade->reminder_ns)
        return;
    upgrade->reminder_ns = io_now_ns(io) + REMINDER_NS;
    log_warn("upgrade: held, so the features of the new format are off; to complete it, %s "
             "feature_level=%u latest=%d",
             level_has(level, FEATURE_UPGRADE_HOLD) ? "run `shale admin upgrade finalize`"
                                                    : "restart the hosts without --hold-upgrade",
             level, FEATURE_LEVEL_LATEST);
}

/* Store the hold of --hold-upgrade, so that it binds every host and outlasts the flag.
 * ERR_PRECONDITION: the upgrade is held. */
static enum err check_hold(struct io *io, struct upgrade *upgrade, uint32_t level,
                           struct upgrade_decision decision)
{
    /* Once these drives have the new format, there is no way back that a hold could keep open. */
    if (decision.finalized_level >= FEATURE_LEVEL_LATEST ||
        storage_format_version(upgrade->storage) >= FEATURE_LEVEL_LATEST) {
        atomic_store(&upgrade->wants_hold, false);
        return OK;
    }
    if (!decision.is_held && !atomic_load(&upgrade->wants_hold))
        return OK;
    /* Level 4 has no settings, so only the flag holds it. */
    if (level_has(level, FEATURE_UPGRADE_HOLD)) {
        if (!decision.is_held)
            TRY(upgrade_decision_replace(io, upgrade->meta, decision, UPGRADE_HELD));
        atomic_store(&upgrade->wants_hold, false);
    }
    remind_of_hold(io, upgrade, level);
    return ERR_PRECONDITION;
}

/* An upgrade does not change how objects are stored (I631). A store that is being founded has no
 * level row, like one of level 4, but no buckets either. */
static enum err keep_uncompressed(struct io *io, struct upgrade *upgrade, uint32_t level)
{
    if (level_has(level, FEATURE_COMPRESSION))
        return OK;
    if (level == FEATURE_LEVEL_4) {
        AUTO(bucket_page) page = NULL;
        TRY(meta_bucket_list(io, upgrade->meta, SLICE_LITERAL(""), SLICE_LITERAL(""), 1, &page));
        /* The buckets may be younger than a raise by another host. */
        TRY(meta_feature_level(io, upgrade->meta, &level));
        if (page->count == 0 || level_has(level, FEATURE_COMPRESSION))
            return OK;
        TRY(meta_feature_level_raise(io, upgrade->meta, FEATURE_LEVEL_5)); /* for settings */
    }
    return storage_keep_uncompressed(io, upgrade->meta);
}

static bool is_alone(const struct upgrade *upgrade)
{
    return upgrade->cluster == NULL || cluster_founds(upgrade->cluster);
}

/* OK: the level is the latest. */
static enum err raise_level(struct io *io, struct upgrade *upgrade, enum initiator initiator)
{
    uint32_t level = 0;
    TRY(meta_feature_level(io, upgrade->meta, &level));
    /* The drives of a new store have this version before its metadata has a level. */
    if (level < FEATURE_LEVEL_FLOOR &&
        storage_format_version(upgrade->storage) >= FEATURE_LEVEL_FLOOR && is_alone(upgrade)) {
        TRY(keep_uncompressed(io, upgrade, level));
        TRY(meta_feature_level_raise(io, upgrade->meta, FEATURE_LEVEL_FLOOR));
        level = FEATURE_LEVEL_FLOOR;
    }
    note_level(upgrade, level);
    /* This host may have joined or returned since the level rose. */
    TRY(storage_raise_format_version(io, upgrade->storage, level));
    if (level >= FEATURE_LEVEL_LATEST) {
        atomic_store(&upgrade->wants_hold, false);
        return OK;
    }

    struct upgrade_decision decision = {0};
    if (level_has(level, FEATURE_UPGRADE_HOLD))
        TRY(upgrade_decision_find(io, upgrade->meta, &decision));
    if (initiator == BY_ITSELF)
        TRY(check_hold(io, upgrade, level, decision));
    TRY(upgrade_check_support(io, upgrade, initiator));
    if (level_has(level, FEATURE_UPGRADE_HOLD) && decision.finalized_level < FEATURE_LEVEL_LATEST)
        TRY(upgrade_decision_replace(io, upgrade->meta, decision, UPGRADE_FINALIZED));

    TRY(ask_members(io, upgrade, FEATURE_LEVEL_LATEST, initiator));
    TRY(storage_raise_format_version(io, upgrade->storage, FEATURE_LEVEL_LATEST));
    TRY(keep_uncompressed(io, upgrade, level));
    TRY(meta_feature_level_raise(io, upgrade->meta, FEATURE_LEVEL_LATEST));
    note_level(upgrade, FEATURE_LEVEL_LATEST);
    log_info("upgrade: all hosts support the new format feature_level=%d", FEATURE_LEVEL_LATEST);
    return OK;
}

enum err upgrade_without_offline_hosts(struct io *io, struct upgrade *upgrade)
{
    if (upgrade->meta == NULL)
        return ERR_NOT_LEADER;
    enum err err = ERR_PRECONDITION; /* another host has changed the decision meanwhile */
    for (unsigned tries = 0; err == ERR_PRECONDITION && tries < UPGRADE_RACES_MAX; tries++)
        err = raise_level(io, upgrade, BY_RECOVERY);
    return err;
}

enum err upgrade_follow_level(struct io *io, struct upgrade *upgrade)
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
        return upgrade_follow_level(io, upgrade);
    if (!upgrade->is_counting)
        TRY(raise_level(io, upgrade, BY_ITSELF));
    TRY(meta_bucket_usage_count(io, upgrade->meta, &done));
    if (!done && !upgrade->is_counting)
        log_info("upgrade: counting the objects of the existing buckets");
    if (done && upgrade->is_counting)
        log_info("upgrade: all buckets are counted");
    upgrade->is_counting = !done;
    return done ? OK : ERR_WOULD_BLOCK;
}

static enum err step(struct io *io, struct task *task)
{
    struct upgrade *upgrade = task->owner;
    enum err err = attempt(io, upgrade);
    if (err == ERR_WOULD_BLOCK)
        task->pause_ms =
            (uint64_t)COUNT_PAUSE_MS * (upgrade->cluster != NULL ? upgrade->hosts.count : 1);
    task->is_done = err == OK;
    task->is_idle = !upgrade->is_counting; /* it waits for other hosts, and has logged which */
    return err == ERR_WOULD_BLOCK ? OK : err;
}

static const struct task_type UPGRADE_TASK = TASK("upgrade", step, RETRY_MS);

/* --- life cycle --- */

static void copy_release_text(char out[RELEASE_TEXT_BYTES], const char *text)
{
    (void)snprintf(out, RELEASE_TEXT_BYTES, "%s", text != NULL ? text : ""); /* may be cut */
}

struct upgrade *upgrade_new(struct io *io, const struct upgrade_options *options)
{
    struct storage *storage = options->storage;
    struct cluster *cluster = options->cluster;
    assert((cluster == NULL) == (options->hosts == NULL));
    struct upgrade *upgrade = mem_new(struct upgrade);
    upgrade->home = io;
    upgrade->storage = storage;
    upgrade->cluster = cluster;
    upgrade->level_gauge = metrics_gauge(options->metrics, "shale_feature_level", NULL,
                                         "Newest format version that all hosts can read.");
    upgrade->release = (struct host_release){.node_id = storage_identity_of(storage)->node_id,
                                             .format_version = FEATURE_LEVEL_LATEST};
    copy_release_text(upgrade->release.version, options->version);
    copy_release_text(upgrade->release.commit, options->commit);
    atomic_init(&upgrade->wants_hold, options->holds_upgrade);
    fiber_group_init(&upgrade->users);
    if (cluster != NULL) {
        upgrade->hosts = *options->hosts;
        rpc_handle(cluster_rpc(cluster), KIND_FEATURE_LEVEL, handle_level, upgrade);
    }
    return upgrade;
}

enum err upgrade_start(struct io *io, struct upgrade *upgrade, struct meta_group *root,
                       struct meta_client *meta)
{
    upgrade->root = root;
    upgrade->meta = meta;
    if (is_alone(upgrade) && attempt(io, upgrade) == OK)
        return OK;
    return task_start(io, &UPGRADE_TASK, upgrade, NULL);
}

void upgrade_stop(struct io *io, struct upgrade *upgrade)
{
    if (upgrade == NULL)
        return;
    upgrade->stopping = true;
    task_stop(io, NULL, upgrade);
    fiber_group_wait(io, &upgrade->users);
}

void upgrade_free(struct upgrade *upgrade)
{
    mem_free(upgrade);
}
