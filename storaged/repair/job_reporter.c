/* See job_reporter.h. */
#include "job_reporter.h"

#include "base/mem.h"
#include "jobs.h"
#include "peer.h"
#include "repair.h"
#include "runtime/deadline.h"
#include "runtime/task.h"
#include "worker.h"

#define SEND_NS (2 * IO_NS_PER_S)

void job_reporter_init(struct job_reporter *reporter)
{
    fiber_mutex_init(&reporter->sending);
}

/* --- findings --- */

static struct pending_finding *find(struct job_reporter *reporter, struct block_id block)
{
    for (uint32_t i = 0; i < reporter->finding_count; i++) {
        if (block_id_equal(reporter->findings[i].finding.block, block))
            return &reporter->findings[i];
    }
    return NULL;
}

/* A block that was reported unreadable is remembered, so that reading it later is reported too. */
static void drop_sent(struct job_reporter *reporter, bool unreadable_too)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < reporter->finding_count; i++) {
        const struct pending_finding *pending = &reporter->findings[i];
        if (!pending->sent || (pending->finding.unreadable && !unreadable_too))
            reporter->findings[kept++] = *pending;
    }
    reporter->finding_count = kept;
}

void job_reporter_note(struct job_reporter *reporter, struct block_id block, bool unreadable)
{
    struct pending_finding *pending = find(reporter, block);
    if (pending == NULL && unreadable) {
        if (reporter->finding_count == JOB_FINDINGS_MAX)
            drop_sent(reporter, true);
        /* The coordinator remembers no more than a full list either. */
        if (reporter->finding_count < JOB_FINDINGS_MAX)
            pending = &reporter->findings[reporter->finding_count++];
    }
    if (pending != NULL)
        *pending = (struct pending_finding){.finding = {block, unreadable}};
}

static void mark_sent(struct job_reporter *reporter, const struct job_report *report)
{
    for (uint32_t i = 0; i < report->finding_count; i++) {
        struct pending_finding *pending = find(reporter, report->findings[i].block);
        if (pending != NULL && pending->finding.unreadable == report->findings[i].unreadable)
            pending->sent = true;
    }
    drop_sent(reporter, report->job_count == 0);
}

/* --- sending --- */

static enum err deliver(struct io *io, struct storage *storage, struct job_report *report,
                        struct job_reply *out_reply)
{
    if (storage_is_steward(storage))
        return jobs_take_report(io, storage, storage->identity.node_id, report, out_reply);
    uint64_t coordinator = storage->peers.steward(storage->peers.context);
    if (coordinator == 0 || coordinator == storage->identity.node_id)
        return ERR_NOT_LEADER;
    AUTO_VALUE(bytes) head = {.max = RPC_HEAD_BYTES_MAX};
    AUTO_VALUE(rpc_answer) answer = {0};
    struct codec codec = codec_writer(&head);
    job_report_walk(&codec, report);
    TRY(codec_finish(&codec, "job report"));
    struct rpc_request request = {
        .kind = WIRE_JOB_REPORT, .class = RPC_CONSENSUS, .head = bytes_slice(&head)};
    TRY(WITH_DETACHED_TIMEOUT(io, SEND_NS, peer_ask(io, storage, coordinator, &request, &answer)));
    codec = codec_reader(bytes_slice(&answer.head));
    job_reply_walk(&codec, out_reply);
    return codec_finish(&codec, "reply to a job report");
}

static void fill(struct io *io, struct storage *storage, struct job_report *report)
{
    struct repair *repair = storage->repair;
    struct job_reporter *reporter = &repair->reporter;
    worker_describe(storage, report);
    report->throttled = report->throttled || throttle_has_debt(io, storage);
    report->demand_ppm = throttle_demand_ppm(io, storage);
    report->changed = reporter->changed;
    report->bytes = repair->job_bytes - reporter->bytes;
    report->blocks = counter_value(repair->blocks) - reporter->blocks;
    for (uint32_t i = 0; i < reporter->finding_count; i++) {
        if (!reporter->findings[i].sent)
            report->findings[report->finding_count++] = reporter->findings[i].finding;
    }
}

static enum err send_report(struct io *io, struct storage *storage)
{
    struct job_reporter *reporter = &storage->repair->reporter;
    TRY(fiber_mutex_lock(io, &reporter->sending));
    struct job_report *report = mem_new(struct job_report);
    struct job_reply reply = {0};
    fill(io, storage, report);
    reporter->changed = false; /* if this one is lost, the coordinator looks within a second */
    enum err err = deliver(io, storage, report, &reply);
    if (err == OK) {
        reporter->bytes += report->bytes;
        reporter->blocks += report->blocks;
        mark_sent(reporter, report);
        throttle_hear(storage, &reply);
    }
    mem_free(report);
    fiber_mutex_unlock(io, &reporter->sending);
    return err;
}

enum err job_reporter_flush(struct io *io, struct storage *storage)
{
    const struct job_reporter *reporter = &storage->repair->reporter;
    for (uint32_t i = 0; i < reporter->finding_count; i++) {
        if (!reporter->findings[i].sent)
            return send_report(io, storage);
    }
    return OK;
}

void job_reporter_wake(struct io *io, struct storage *storage)
{
    storage->repair->reporter.changed = true;
    task_wake(io, &JOB_REPORT_TASK, storage);
}

static enum err report_step(struct io *io, struct task *task)
{
    return send_report(io, task->owner);
}

const struct task_type JOB_REPORT_TASK =
    TASK("repair-report", report_step, 1000, .delay_ms = 1000, .completes_step = true);
