/* See group_report.h. */
#include "group_report.h"

#include "base/mem.h"
#include "group_hosts.h"
#include "group_leaving.h"
#include "group_reactor.h"
#include "group_reconcile.h"
#include "runtime/deadline.h"
#include "server_core.h"

enum { RETRY_MS = 20 };
#define REPORT_NS (3 * IO_NS_PER_S)
#define LOAD_NS IO_NS_PER_S

/* --- encoding --- */

struct host_list {
    uint32_t count;
    uint64_t of[META_HOSTS_MAX];
};

static void walk_hosts(struct codec *codec, uint64_t *hosts, uint32_t *count, uint32_t max)
{
    codec_count(codec, count, max, sizeof(uint64_t));
    for (uint32_t i = 0; i < *count; i++)
        codec_u64(codec, &hosts[i]);
}

void group_report_walk(struct codec *codec, struct group_report *report)
{
    codec_u64(codec, &report->leader_host);
    voters_walk(codec, &report->voters);
    CODEC_NUMBER(codec, report->is_settled, 1);
    CODEC_NUMBER(codec, report->have_voters_started, 1);
    CODEC_NUMBER(codec, report->has_moved_votes, 1);
    walk_hosts(codec, report->hosts, &report->host_count, REPORT_HOSTS_MAX);
}

/* --- at the leader --- */

/* An acknowledgement shows that the replica is in its place and has its log on disk. */
static bool have_voters_started(const struct meta_group *group)
{
    const struct raft_membership *membership = group_settled_membership(group);
    for (uint32_t i = 0; membership != NULL && i < membership->voter_count; i++) {
        struct raft_progress_status progress;
        uint64_t voter = membership->voters[i];
        if (voter != group->leader->options.replica_id &&
            (raft_progress_get(group->leader->raft, voter, &progress) != OK || progress.match == 0))
            return false;
    }
    return membership != NULL;
}

static bool has_moved_votes(const struct meta_group *group, const struct host_list *leaving)
{
    uint64_t term = 0;
    for (uint32_t i = 0; i < leaving->count; i++) {
        if (!group_host_is_leaving(group, leaving->of[i]))
            return false;
    }
    return meta_group_has_moved_votes(group, &term);
}

static void list_replica_hosts(const struct meta_group *group, struct group_report *report)
{
    report->hosts[report->host_count++] = group->peers.own_host;
    GROUP_HOST_EACH (host, group) {
        if (host->word.replica_count > 0 && group_host_is_here(group, host) &&
            report->host_count < REPORT_HOSTS_MAX)
            report->hosts[report->host_count++] = host->id;
    }
}

static void discount_lagging(const struct meta_group *group, struct meta_voters *voters)
{
    uint64_t index = 0;
    const struct raft_membership *membership = raft_membership_get(group->leader->raft, &index);
    assert(voters->current.count == membership->voter_count);
    assert(voters->former.count == membership->old_voter_count);
    for (uint32_t i = 0; i < voters->current.count; i++)
        voters->current.of[i].runs &= group_keeps_up(group->leader, membership->voters[i]);
    for (uint32_t i = 0; i < voters->former.count; i++)
        voters->former.of[i].runs &= group_keeps_up(group->leader, membership->old_voters[i]);
}

static enum err report_as_leader(struct io *io, struct meta_group *group, enum remote_kind kind,
                                 const struct host_list *leaving, struct group_report *out)
{
    uint64_t index = 0;
    TRY(group_read_index(io, group, &index));
    if (!group_leads(group))
        return FAIL(ERR_NOT_LEADER, "report requested from a non-leader");
    *out = (struct group_report){.leader_host = group->peers.own_host,
                                 .is_settled = group->reconciler->complete &&
                                               group_settled_membership(group) != NULL,
                                 .have_voters_started = have_voters_started(group),
                                 .has_moved_votes = has_moved_votes(group, leaving)};
    group_named_voters(group, &out->voters);
    if (kind == REMOTE_VOTERS)
        discount_lagging(group, &out->voters);
    list_replica_hosts(group, out);
    return OK;
}

static enum err serve(struct io *io, struct meta_group *group, enum remote_kind kind,
                      struct slice fields, struct bytes *out_fields)
{
    struct host_list leaving = {0};
    struct group_report report;
    struct codec reader = codec_reader(fields);
    walk_hosts(&reader, leaving.of, &leaving.count, META_HOSTS_MAX);
    TRY(codec_finish(&reader, "report request"));
    if (group->hosts == NULL)
        return ERR_CLOSED;
    TRY(report_as_leader(io, group, kind, &leaving, &report));
    struct codec writer = codec_writer(out_fields);
    group_report_walk(&writer, &report);
    return OK;
}

enum err group_serve_report(struct io *io, struct meta_group *group, struct slice fields,
                            struct bytes *out_fields)
{
    return serve(io, group, REMOTE_REPORT, fields, out_fields);
}

enum err group_serve_voters(struct io *io, struct meta_group *group, struct slice fields,
                            struct bytes *out_fields)
{
    return serve(io, group, REMOTE_VOTERS, fields, out_fields);
}

enum err group_serve_load(struct io *io, struct meta_group *group, struct slice fields,
                          struct bytes *out_fields)
{
    if (fields.bytes != 1 || fields.data[0] > 1)
        return FAIL(ERR_INVALID, "malformed load request bytes=%zu", fields.bytes);
    AUTO_FREE struct host_load *load = mem_new(struct host_load);
    struct codec writer = codec_writer(out_fields);
    load_meter_read(io, group->load, fields.data[0] != 0, load);
    host_load_walk(&writer, load);
    return OK;
}

/* --- asking --- */

struct inquiry {
    enum remote_kind kind;
    struct group_report *report;
    bool with_samples;
    struct host_load *loads;
};

static enum err ask_leader(struct io *io, struct meta_group *group, enum remote_kind kind,
                           struct group_report *out)
{
    struct host_list leaving = {.count = group->reconciler->leaving_count};
    memcpy(leaving.of, group->reconciler->leaving, sizeof leaving.of);
    if (group_leads(group))
        return report_as_leader(io, group, kind, &leaving, out);
    const struct group_host *host = group_leading_host(group);
    if (host == NULL)
        return FAIL(ERR_NOT_LEADER, "no leader%s", group->label);
    AUTO_VALUE(bytes) fields = {.max = META_REQUEST_BYTES_MAX};
    AUTO_VALUE(remote_answer) answer = {0};
    struct codec writer = codec_writer(&fields);
    walk_hosts(&writer, leaving.of, &leaving.count, META_HOSTS_MAX);
    if (group_ask(io, group, host->id, kind, bytes_slice(&fields), &answer) != OK)
        return ERR_NOT_LEADER;
    TRY(answer.verdict);
    struct codec reader = codec_reader(bytes_slice(&answer.fields));
    *out = (struct group_report){0};
    group_report_walk(&reader, out);
    return codec_finish(&reader, "group report");
}

static enum err report_at_home(struct io *io, struct meta_group *group, void *context)
{
    const struct inquiry *inquiry = context;
    SCOPED_TIMEOUT(io, REPORT_NS);
    for (;;) {
        enum err err = ask_leader(io, group, inquiry->kind, inquiry->report);
        if (err != ERR_NOT_LEADER || group->draining || io_now_ns(io) >= io_deadline(io) ||
            io_sleep_ms(io, RETRY_MS) != OK)
            return err;
    }
}

static enum err inquire(struct io *io, struct meta_group *group, enum remote_kind kind,
                        struct group_report *out_report)
{
    if (group->reconciler == NULL)
        return FAIL(ERR_UNSUPPORTED, "a replica without drives makes no reports");
    return group_call_at_home(io, group, report_at_home,
                              &(struct inquiry){.kind = kind, .report = out_report});
}

enum err group_report(struct io *io, struct meta_group *group, struct group_report *out_report)
{
    return inquire(io, group, REMOTE_REPORT, out_report);
}

enum err group_report_voters(struct io *io, struct meta_group *group,
                             struct group_report *out_report)
{
    return inquire(io, group, REMOTE_VOTERS, out_report);
}

static enum err ask_load(struct io *io, struct meta_group *group, uint64_t host,
                         uint8_t with_samples, struct host_load *out_load)
{
    AUTO_VALUE(remote_answer) answer = {0};
    TRY(group_request(io, group, host, REMOTE_LOAD, slice_of(&with_samples, 1), &answer));
    struct codec reader = codec_reader(bytes_slice(&answer.fields));
    host_load_walk(&reader, out_load);
    return codec_finish(&reader, "load report");
}

static enum err loads_at_home(struct io *io, struct meta_group *group, void *context)
{
    const struct inquiry *inquiry = context;
    SCOPED_TIMEOUT(io, LOAD_NS);
    for (uint32_t i = 0; i < inquiry->report->host_count; i++) {
        if (ask_load(io, group, inquiry->report->hosts[i], inquiry->with_samples,
                     &inquiry->loads[i]) != OK)
            load_meter_read(io, NULL, false, &inquiry->loads[i]);
    }
    return OK;
}

void group_report_loads(struct io *io, struct meta_group *group, const struct group_report *report,
                        bool with_samples, struct host_load *out_loads)
{
    struct group_report hosts = *report;
    struct inquiry inquiry = {.report = &hosts, .with_samples = with_samples, .loads = out_loads};
    for (uint32_t i = 0; i < report->host_count; i++)
        load_meter_read(io, NULL, false, &out_loads[i]);
    (void)group_call_at_home(io, group, loads_at_home, &inquiry); /* it is stopping: zeros */
}
