/* See upgrade.h. */
#include "upgrade.h"

#include "base/log.h"
#include "base/mem.h"
#include "meta/features.h"
#include "meta/gateways.h"
#include "meta/quota.h"
#include "rpc/gateway_id.h"
#include "runtime/deadline.h"
#include "runtime/task.h"
#include "storaged/format.h"
#include "upgrade_core.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

enum {
    /* Request: the level to prepare for u8, or 0. Response: struct member_report. */
    KIND_FEATURE_LEVEL = 0x011,
    REPORT_BYTES_MIN = 2 + 2 * RELEASE_TEXT_BYTES,
    RETRY_MS = 500,
    START_RETRY_MS = 100,
    START_TRIES_MAX = 3, /* on a single host, where no other leader can come */
    COUNT_PAUSE_MS = 5,  /* between steps of the count, on average over all hosts */
};
#define REMINDER_NS (UINT64_C(3600) * IO_NS_PER_S)

/* --- requests of other hosts --- */

static void encode_report(struct upgrade *upgrade, uint32_t drives_version, struct bytes *out)
{
    bytes_append_byte(out, FEATURE_LEVEL_LATEST);
    bytes_append_byte(out, atomic_load(&upgrade->wants_hold));
    bytes_append(out, slice_of(upgrade->release.version, RELEASE_TEXT_BYTES));
    bytes_append(out, slice_of(upgrade->release.commit, RELEASE_TEXT_BYTES));
    bytes_append_byte(out, (uint8_t)drives_version);
}

/* A later release may append fields. */
static enum err decode_report(struct slice bytes, struct member_report *out)
{
    if (bytes.bytes < REPORT_BYTES_MIN)
        return FAIL(ERR_INVALID, "invalid feature level response bytes=%zu", bytes.bytes);
    *out = (struct member_report){
        .release.format_version = bytes.data[0],
        .wants_hold = bytes.data[1] != 0,
        .drives_version = bytes.bytes > REPORT_BYTES_MIN ? bytes.data[REPORT_BYTES_MIN] : 0};
    memcpy(out->release.version, bytes.data + 2, RELEASE_TEXT_BYTES - 1);
    memcpy(out->release.commit, bytes.data + 2 + RELEASE_TEXT_BYTES, RELEASE_TEXT_BYTES - 1);
    return OK;
}

struct preparation {
    struct upgrade *upgrade;
    uint32_t level, drives_version;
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
    if (preparation->level > 0)
        preparation->result =
            storage_raise_format_version(io, upgrade->storage, preparation->level);
    preparation->drives_version = storage_format_version(upgrade->storage);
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
    io_call(io, preparation.upgrade->home, prepare_at_home, &preparation);
    encode_report(context, preparation.drives_version, &answer->head);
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
    TRY(upgrade_call_member(io, upgrade, node_id, prepare, UPGRADE_CALL_NS, &report));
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
    if (upgrade->cluster != NULL)
        cluster_advance_starts(upgrade->cluster);
}

static bool is_gateway(const struct upgrade *upgrade)
{
    return node_id_is_gateway(upgrade->release.node_id);
}

/* OK: *out_level is at least the floor. */
static enum err reach_floor(struct io *io, struct upgrade *upgrade, uint32_t *out_level)
{
    uint32_t level = 0;
    TRY(meta_feature_level(io, upgrade->meta, &level));
    if (level < FEATURE_LEVEL_FLOOR) {
        upgrade->had_old_level = true;
        TRY(is_gateway(upgrade) ? ERR_BUSY : upgrade_raise_to_floor(io, upgrade, level));
        TRY(meta_feature_level(io, upgrade->meta, &level));
    }
    note_level(upgrade, level);
    upgrade->has_floor = true;
    *out_level = level;
    return OK;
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
    log_warn("upgrade: held, so the features of the new format are off; to complete it, run `shale "
             "admin upgrade finalize` feature_level=%u latest=%d",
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
    if (!decision.is_held)
        TRY(upgrade_decision_replace(io, upgrade->meta, decision, UPGRADE_HELD));
    atomic_store(&upgrade->wants_hold, false);
    remind_of_hold(io, upgrade, level);
    return ERR_PRECONDITION;
}

/* OK: the level is the latest. */
static enum err raise_level(struct io *io, struct upgrade *upgrade, enum initiator initiator)
{
    uint32_t level = 0;
    TRY(reach_floor(io, upgrade, &level));
    /* This host may have joined or returned since the level rose. */
    TRY(storage_raise_format_version(io, upgrade->storage, level));
    if (level >= FEATURE_LEVEL_LATEST) {
        atomic_store(&upgrade->wants_hold, false);
        return OK;
    }

    struct upgrade_decision decision;
    TRY(upgrade_decision_find(io, upgrade->meta, &decision));
    if (initiator == BY_ITSELF)
        TRY(check_hold(io, upgrade, level, decision));
    TRY(upgrade_check_support(io, upgrade, initiator));
    if (decision.finalized_level < FEATURE_LEVEL_LATEST)
        TRY(upgrade_decision_replace(io, upgrade->meta, decision, UPGRADE_FINALIZED));

    TRY(ask_members(io, upgrade, FEATURE_LEVEL_LATEST, initiator));
    TRY(storage_raise_format_version(io, upgrade->storage, FEATURE_LEVEL_LATEST));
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

/* ERR_WOULD_BLOCK: the count has advanced and needs further steps. */
static enum err count_buckets(struct io *io, struct upgrade *upgrade)
{
    bool done = false;
    TRY(meta_bucket_usage_count(io, upgrade->meta, &done));
    if (!done && !upgrade->is_counting)
        log_info("upgrade: counting the objects of the existing buckets");
    if (done && upgrade->is_counting)
        log_info("upgrade: all buckets are counted");
    upgrade->is_counting = !done;
    upgrade->is_counted = done;
    return done ? OK : ERR_WOULD_BLOCK;
}

/* OK: the upgrade is complete. ERR_WOULD_BLOCK: the next attempt is due at once. */
static enum err attempt(struct io *io, struct upgrade *upgrade)
{
    if (is_gateway(upgrade))
        return upgrade_follow_level(io, upgrade);
    enum err raised = upgrade->is_counting ? ERR_WOULD_BLOCK : raise_level(io, upgrade, BY_ITSELF);
    /* The count waits neither for a hold nor for an offline host. */
    if (upgrade->has_floor && !upgrade->is_counted)
        TRY(count_buckets(io, upgrade));
    return raised;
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
    upgrade->had_old_drives = storage_format_version(storage) < FEATURE_LEVEL_FLOOR;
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
    uint32_t level = 0;
    enum err err = reach_floor(io, upgrade, &level);
    for (unsigned tries = 1;
         meta_err_passes(err) && (upgrade->cluster != NULL || tries < START_TRIES_MAX); tries++) {
        TRY(io_sleep_ms(io, START_RETRY_MS));
        err = reach_floor(io, upgrade, &level);
    }
    /* On a full drive the host must serve reads, and deletions as soon as they fit. The floor takes
     * no more space than they do, and the task tries again. */
    if (err != ERR_NO_SPACE)
        TRY(err);
    if (!is_gateway(upgrade)) /* after a failure the task tries again, too */
        (void)storage_raise_format_version(io, upgrade->storage, level);
    bool is_alone = upgrade->cluster == NULL || cluster_founds(upgrade->cluster);
    if (is_alone && attempt(io, upgrade) == OK)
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
