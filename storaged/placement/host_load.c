/* See host_load.h. */
#include "host_load.h"

#include "base/log.h"
#include "base/mem.h"
#include "hosts.h"
#include "peer.h"
#include "placement.h"
#include "runtime/task.h"
#include <inttypes.h>
#include <stdio.h>

enum {
    TICK_MS = 1000,
    IDLE_TICKS = 5, /* between the reports of a host that has nothing to report */
    CALL_S = 2,
    RECONCILE_S = 10,
    PENALTIES_VALID_S = 30,
};

struct host_load {
    bool is_coordinator;             /* `saturation` is in use */
    struct saturation saturation;    /* of the coordinator */
    struct load_penalties penalties; /* as decided here, or heard last */
    uint64_t heard_s;
    struct load_report report;
    struct gauge *hosts_gauge, *penalty_gauge;
};

struct host_load *host_load_new(struct metrics *metrics)
{
    struct host_load *load = mem_new(struct host_load);
    load->hosts_gauge = metrics_gauge(metrics, "shale_hosts_saturated", NULL,
                                      "Hosts that write shards much more slowly than the others.");
    load->penalty_gauge = metrics_gauge(
        metrics, "shale_host_saturation", NULL,
        "0 if this host is not saturated. Otherwise 1 to 4: it is eligible for all, a half, a "
        "quarter or an eighth of the new blocks that could avoid it.");
    return load;
}

static uint64_t now_s(struct io *io)
{
    return io_now_ns(io) / IO_NS_PER_S;
}

static uint64_t host_of(const struct target *target)
{
    return target->host != 0 ? target->host : target->storage->identity.node_id;
}

/* --- measuring --- */

void host_load_record(struct target *const *targets, const struct shard_timing *shards,
                      uint32_t count)
{
    uint32_t lagging = 0;
    if (!saturation_compare(shards, count, &lagging))
        return;
    for (uint32_t i = 0; i < count; i++)
        atomic_fetch_add(
            (lagging >> i & 1) != 0 ? &targets[i]->lagging_shards : &targets[i]->prompt_shards, 1);
}

static void collect_samples(const struct storage *storage, struct load_report *report)
{
    report->count = 0;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        struct target *target = storage->targets[i];
        uint32_t lagging = atomic_exchange(&target->lagging_shards, 0);
        uint32_t shards = lagging + atomic_exchange(&target->prompt_shards, 0);
        uint32_t at = 0;
        while (shards > 0 && at < report->count && report->samples[at].host != host_of(target))
            at++;
        if (shards == 0 || at == META_HOSTS_MAX)
            continue;
        if (at == report->count)
            report->samples[report->count++] = (struct load_sample){.host = host_of(target)};
        report->samples[at].shards += shards;
        report->samples[at].lagging += lagging;
    }
}

/* --- the coordinator --- */

static void add_samples(struct io *io, struct host_load *load, const struct load_report *report)
{
    if (!load->is_coordinator)
        saturation_resume(&load->saturation, &load->penalties, now_s(io));
    load->is_coordinator = true;
    for (uint32_t i = 0; i < report->count; i++)
        saturation_add(&load->saturation, report->samples[i], now_s(io));
}

enum err host_load_serve(struct io *io, struct storage *storage, struct slice request,
                         struct bytes *out_reply)
{
    struct load_report report = {.count = 0};
    struct codec codec = codec_reader(request);
    load_report_walk(&codec, &report);
    TRY(codec_finish(&codec, "load report"));
    if (!storage_is_steward(storage))
        return ERR_NOT_LEADER;
    add_samples(io, storage->load, &report);
    codec = codec_writer(out_reply);
    load_penalties_walk(&codec, &storage->load->penalties);
    return OK;
}

/* --- every host --- */

static enum err send_report(struct io *io, struct storage *storage)
{
    struct host_load *load = storage->load;
    uint64_t coordinator = storage->peers.steward(storage->peers.context);
    if (coordinator == 0 || coordinator == storage->identity.node_id)
        return ERR_NOT_LEADER;
    AUTO_VALUE(bytes) head = {.max = RPC_HEAD_BYTES_MAX};
    AUTO_VALUE(rpc_answer) answer = {0};
    struct codec codec = codec_writer(&head);
    load_report_walk(&codec, &load->report);
    TRY(codec_finish(&codec, "load report"));
    struct rpc_request request = {
        .kind = WIRE_LOAD_REPORT, .class = RPC_CONSENSUS, .head = bytes_slice(&head)};
    TRY(peer_ask(io, storage, coordinator, &request, &answer));
    struct load_penalties penalties = {.count = 0};
    codec = codec_reader(bytes_slice(&answer.head));
    load_penalties_walk(&codec, &penalties);
    TRY(codec_finish(&codec, "reply to a load report"));
    load->penalties = penalties;
    load->heard_s = now_s(io);
    return OK;
}

static void update_penalties(struct io *io, struct storage *storage, bool polls)
{
    struct host_load *load = storage->load;
    if (storage_is_steward(storage)) {
        add_samples(io, load, &load->report);
        saturation_update(&load->saturation, hosts_count_storage(storage).known, now_s(io),
                          &load->penalties);
        load->heard_s = now_s(io);
        return;
    }
    load->is_coordinator = false;
    if (polls || load->report.count > 0)
        (void)send_report(io, storage); /* later samples say the same */
    if (now_s(io) - load->heard_s >= PENALTIES_VALID_S)
        load->penalties.count = 0;
}

static void log_change(const struct storage *storage, uint64_t host, bool is_saturated)
{
    char name[STORAGE_HOST_NAME_BYTES] = "self";
    if (host != storage->identity.node_id)
        (void)snprintf(name, sizeof name, "%016" PRIx64, host); /* it fits */
    if (storage->peers.name != NULL)
        storage->peers.name(storage->peers.context, host, name);
    if (is_saturated)
        log_warn("storage: a host is saturated; new blocks avoid it where the layout allows "
                 "host=%s",
                 name);
    else
        log_info("storage: a host is no longer saturated host=%s", name);
}

/* Log the hosts that are in `some` and not in `others`, and return whether there are any. */
static bool log_difference(const struct storage *storage, const struct load_penalties *some,
                           const struct load_penalties *others, bool is_saturated)
{
    bool differs = false;
    for (uint32_t i = 0; i < some->count; i++) {
        if (load_penalties_find(others, some->hosts[i].host) > 0)
            continue;
        log_change(storage, some->hosts[i].host, is_saturated);
        differs = true;
    }
    return differs;
}

/* True: the set of saturated hosts is not the one `before`. */
static bool apply_penalties(struct storage *storage, const struct load_penalties *before)
{
    const struct host_load *load = storage->load;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        struct target *target = storage->targets[i];
        atomic_store(&target->penalty, load_penalties_find(&load->penalties, host_of(target)));
    }
    gauge_set(load->hosts_gauge, load->penalties.count);
    gauge_set(load->penalty_gauge,
              load_penalties_find(&load->penalties, storage->identity.node_id));
    bool has_grown = log_difference(storage, &load->penalties, before, true);
    return log_difference(storage, before, &load->penalties, false) || has_grown;
}

static enum err tick(struct io *io, struct task *task)
{
    struct storage *storage = task->owner;
    bool polls = task->steps % IDLE_TICKS == 1;
    struct host_load *load = storage->load;
    collect_samples(storage, &load->report);
    struct load_penalties before = load->penalties;
    update_penalties(io, storage, polls);
    (void)io_set_deadline(io, io_now_ns(io) + RECONCILE_S * IO_NS_PER_S);
    /* After a failure, placement_tick repeats it. */
    return apply_penalties(storage, &before) ? placement_reconcile(io, storage) : OK;
}

const struct task_type HOST_LOAD_TASK = TASK("host-load", tick, TICK_MS, .delay_ms = TICK_MS,
                                             .timeout_ms = CALL_S * 1000, .completes_step = true);
