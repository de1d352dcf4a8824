/* What `shale recover` tells the operator; see recover_session.h. */
#include "recover_session.h"

#include "base/mem.h"
#include "s3/date.h"

#include <inttypes.h>
#include <stdio.h>

#define SAY(session, ...) ((void)REPORT((session)->options, OK, __VA_ARGS__))

void recover_report_hosts(const struct recover_session *session)
{
    for (uint32_t i = 0; i < session->host_count; i++) {
        const struct recover_response *host = &session->hosts[i];
        const char *address = session->addresses[i];
        if (host->phase == HOST_UNREACHABLE)
            SAY(session, "%s: unreachable: %s", address, host->problem);
        else if (host->is_new && host->source_count == 0)
            SAY(session, "%s: empty drives", address);
        else
            SAY(session, "%s: %" PRIu32 " metadata replica%s", address, host->source_count,
                host->source_count == 1 ? "" : "s");
        for (uint32_t j = 0; j < host->unusable_count; j++)
            SAY(session, "  not used: %s is damaged or cannot be opened; see the host's log",
                host->unusable[j]);
    }
}

/* --- the plan --- */

static const char *find_bucket(const struct recover_session *session, uint64_t id)
{
    for (uint32_t i = 0; i < session->host_count; i++) {
        for (uint32_t j = 0; j < session->hosts[i].bucket_count; j++) {
            if (session->hosts[i].buckets[j].id == id)
                return session->hosts[i].buckets[j].name;
        }
    }
    return NULL;
}

/* A key must not be able to forge a line of the plan. */
static void append_position(const struct recover_session *session, struct key_position position,
                            struct bytes *out)
{
    const char *bucket = find_bucket(session, position.bucket_id);
    if (position.bucket_id == 0 || position.bucket_id == UINT64_MAX)
        bytes_append_text(out, position.bucket_id == 0 ? "the start" : "the end");
    else if (bucket != NULL)
        bytes_append_format(out, "%s/", bucket);
    else
        bytes_append_format(out, "(bucket %" PRIu64 ")/", position.bucket_id);
    for (size_t i = 0; i < position.key.bytes; i++) {
        uint8_t byte = position.key.data[i];
        bytes_append_format(out, byte < ' ' || byte > '~' || byte == '%' ? "%%%02X" : "%c", byte);
    }
}

static void report_source(const struct recover_session *session, const struct recover_step *step)
{
    const struct range_source *source = &step->source->of;
    char time[S3_DATE_EXTENDED_CHARS + 1] = "that index";
    struct meta_position last = recover_source_position(source, step->group);
    if (source->tick_ms != 0 && step->chain.count == 0 && !meta_position_before(last, source->last))
        s3_date_format_extended(source->tick_ms, time);
    if (step->action == ACTION_FROM_BACKUP)
        SAY(session, "  source: the backup");
    else
        SAY(session,
            "  source: the %sreplica of range %" PRIu64 " on %s, at term %" PRIu64
            ", index %" PRIu64,
            step->source->is_down || source->is_damaged ? "damaged "
            : source->is_aside                          ? "former "
                                                        : "",
            source->range.group, session->addresses[step->host], last.term, last.index);
    if (step->chain.count > 0)
        SAY(session,
            "  adds:   the intact entries of all logs, up to term %" PRIu64 ", index %" PRIu64,
            log_chain_end(&step->chain).term, log_chain_end(&step->chain).index);
    if (step->is_lossless)
        SAY(session, "  loses:  nothing");
    else
        SAY(session, "  loses:  at most the changes to %s after %s",
            step->group == META_ROOT_GROUP ? "buckets, users, settings and these keys"
                                           : "these keys",
            time);
    if (!step->is_lossless && step->group == META_ROOT_GROUP)
        SAY(session, "  undoes: any later change of quotas, settings, the root password, or the "
                     "backup schedule and its passphrase; check them afterwards. Revocations and "
                     "policies are kept only if a surviving host was running when they were made");
}

static void report_step(const struct recover_session *session, const struct recover_step *step)
{
    AUTO_VALUE(bytes) keys = {.max = REPORT_LINE_BYTES};
    append_position(session, step->start, &keys);
    bytes_append_text(&keys, " to ");
    append_position(session, step->end, &keys);
    SAY(session, "range %" PRIu64 "%s, keys from %.*s", step->group,
        step->group == META_ROOT_GROUP ? " (the root)" : "", SLICE_PRINT(bytes_slice(&keys)));
    if (!recover_takes_step(session->options, step))
        SAY(session, "  stays down: %s",
            step->action == ACTION_NO_SOURCE ? "no replica or backup of it was found"
                                             : "--range names another");
    else if (step->action == ACTION_NO_SOURCE)
        SAY(session, "  source: none; the range is abandoned\n  loses:  all its objects, except "
                     "those that are rescued from the drives");
    else
        report_source(session, step);
}

static void report_fencing(const struct recover_session *session)
{
    const struct recover_plan *plan = &session->plan;
    bool lacks_hosts = false;
    for (uint32_t i = 0; i < session->host_count; i++)
        lacks_hosts |= session->hosts[i].phase == HOST_UNREACHABLE || session->hosts[i].is_new;
    if (plan->fencing == FENCING_LACKS_ACCEPTORS)
        SAY(session,
            "fencing: no; only %" PRIu32 " of the register's %" PRIu32
            " acceptors survive, so it must be reset. Keep the missing hosts off until this "
            "command has finished",
            plan->acceptors_found, plan->acceptors);
    else if (plan->steps[0].action == ACTION_KEEP)
        SAY(session, "fencing: yes; the root retires the old replicas");
    else if (plan->fencing == FENCING_BY_REGISTER)
        SAY(session, "fencing: yes; %" PRIu32 " of the register's %" PRIu32 " acceptors survive",
            plan->acceptors_found, plan->acceptors);
    else if (session->is_offline)
        SAY(session, "fencing: no; never start the missing drives without these");
    else if (lacks_hosts)
        SAY(session, "fencing: no; this cluster has no register. Missing or replaced hosts can "
                     "serve the old metadata until they meet a recovered one, so keep clients away "
                     "from them");
    else
        SAY(session, "fencing: yes; all hosts respond");
}

/* Such a replica cannot become the root by itself. */
static void report_former_roots(const struct recover_session *session)
{
    const struct recover_step *root = &session->plan.steps[0];
    struct meta_position reached = {0};
    if (root->source != NULL)
        reached = root->chain.count > 0 ? log_chain_end(&root->chain) : root->source->of.last;
    for (uint32_t i = 0; i < session->host_count && root->action != ACTION_KEEP; i++) {
        for (uint32_t j = 0; j < session->hosts[i].source_count; j++) {
            const struct range_source *source = &session->hosts[i].sources[j].of;
            if (source->is_aside && source->range.group == META_ROOT_GROUP &&
                meta_position_before(reached, source->last))
                SAY(session,
                    "warning: %s has set aside a newer replica of the root (term %" PRIu64
                    ", index %" PRIu64 "); to use it, stop that host and run `shale meta recover "
                    "--from DIR/meta.*-%016" PRIx64 "` there first",
                    session->addresses[i], source->last.term, source->last.index,
                    source->replica_id);
        }
    }
}

/* A host that has failed to start, for example with full drives, looks like one that is lost. */
static void report_missing_hosts(const struct recover_session *session)
{
    uint32_t missing = 0;
    for (uint32_t i = 0; i < session->host_count; i++)
        missing += session->hosts[i].phase == HOST_UNREACHABLE;
    if (missing > 0 && recover_may_lose_changes(&session->plan, session->options))
        SAY(session,
            "warning: the unreachable host%s may have the changes that this plan loses; if any of "
            "%s drives have survived, start %s first",
            missing == 1 ? "" : "s", missing == 1 ? "its" : "their",
            missing == 1 ? "it" : "those hosts");
}

void recover_report_plan(const struct recover_session *session)
{
    const struct recover_plan *plan = &session->plan;
    uint32_t kept = recover_plan_count(plan, ACTION_KEEP);
    for (uint32_t i = 0; i < plan->step_count; i++) {
        if (plan->steps[i].action != ACTION_KEEP)
            report_step(session, &plan->steps[i]);
    }
    report_former_roots(session);
    report_missing_hosts(session);
    if (kept > 0)
        SAY(session, "unchanged: %" PRIu32 " range%s with a majority", kept, kept == 1 ? "" : "s");
    bool has_old_format = false;
    for (uint32_t i = 0; i < session->host_count; i++)
        has_old_format |= session->hosts[i].has_old_format && !session->hosts[i].is_new;
    if (has_old_format && kept < plan->step_count)
        SAY(session, "upgrade: the recovery completes the upgrade to this release, even if it is "
                     "held; earlier releases can then neither start nor join");
    if (plan->lacks_seal_key && session->backup.source_count > 0)
        SAY(session, "seal key: no host has it; it is taken from the backup");
    if (kept < plan->step_count || plan->fencing == FENCING_LACKS_ACCEPTORS)
        report_fencing(session);
}

/* --- the result --- */

/* For the errors of struct range_order. */
static const char *explain(const struct range_order *order)
{
    static const struct {
        enum err err;
        const char *text;
    } causes[] = {
        {ERR_PRECONDITION, "its source there has stopped or no longer has these keys; repeat the "
                           "command with --dry-run to see the next best one"},
        {ERR_NOT_FOUND, "it has been replaced meanwhile; see `shale admin ranges`"},
        {ERR_EXISTS, "it has a leader again, and needs no recovery"},
        {ERR_MISMATCH, "another recovery of it has begun; let that finish, and repeat the command"},
        {ERR_NO_SPACE, "no drive there has room for a copy of the source; free some space or add a "
                       "drive, and repeat the command"},
        {ERR_STALE, "its source has changed since the plan was made; repeat the command"},
        {ERR_BUSY, "its source is changing or being opened; repeat the command"},
        {ERR_CORRUPT, "its source is damaged; repeat the command with --dry-run to see the next "
                      "best one"},
    };
    for (size_t i = 0; i < sizeof causes / sizeof causes[0]; i++) {
        if (causes[i].err == order->err)
            return causes[i].text;
    }
    return NULL;
}

void recover_report_failure(const struct recover_session *session, uint32_t host,
                            const struct range_order *order, const char *problem)
{
    const char *cause = problem != NULL ? problem : explain(order);
    SAY(session, "warning: cannot recover range %" PRIu64 " on %s: %s%s", order->group,
        session->addresses[host], cause != NULL ? cause : err_text(order->err),
        cause != NULL ? "" : "; see that host's log, and repeat the command");
}

void recover_report_result(const struct recover_session *session,
                           const struct recover_result *result)
{
    if (!result->holds) {
        SAY(session, "done: there is no loss to accept; `shale admin status` shows the state of "
                     "the data");
        return;
    }
    SAY(session,
        "object versions: %" PRIu64 " checked, %" PRIu64 " unreadable, %" PRIu64 " unknown%s",
        result->checked, result->unreadable, result->unknown,
        result->unreadable + result->unknown > 0 ? "; see `shale admin unreadable`" : "");
    if (result->unknown_ranges > 0)
        SAY(session, "ranges that could not be checked: %" PRIu32, result->unknown_ranges);
    if (result->rescued > 0)
        SAY(session, "rescued objects: %" PRIu64 ", which root can read in s3://%s",
            result->rescued, result->bucket);
    if (result->not_rescued > 0)
        SAY(session, "remains that could not be rescued: %" PRIu64 "; see `shale admin recovery`",
            result->not_rescued);
    if (session->outcome.down_ranges == 0)
        SAY(session, "done: check your data, and then run `shale admin recovery accept` to reclaim "
                     "the space that is held");
}
