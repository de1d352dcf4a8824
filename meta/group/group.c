/* Start, drives, status and stop of the group. */
#include "meta/group.h"
#include "base/log.h"
#include "base/mem.h"
#include "bucket_lease.h"
#include "group_compare.h"
#include "group_core.h"
#include "group_fence.h"
#include "group_hosts.h"
#include "group_load.h"
#include "group_preference.h"
#include "group_ranges.h"
#include "group_reactor.h"
#include "group_reconcile.h"
#include "group_start.h"
#include "group_survivor.h"
#include "meta/large_host.h"
#include "meta/replacement.h"
#include "server_core.h"
#include <assert.h>
#include <inttypes.h>
#include <string.h>

#define START_WAIT_NS (30 * IO_NS_PER_S) /* for the first leader */
#define HAND_OVER_NS IO_NS_PER_S

/* --- drives --- */

static struct group_drive *find_drive(const struct reconciler *r,
                                      const struct meta_group_drive *wanted)
{
    GROUP_DRIVE_EACH (drive, r) {
        if (strcmp(drive->directory, wanted->directory) == 0 &&
            memcmp(drive->drive, wanted->drive, sizeof drive->drive) == 0)
            return drive;
    }
    return NULL;
}

static void add_drive(struct reconciler *r, const struct meta_group_drive *wanted)
{
    struct group_drive *drive = mem_new(struct group_drive);
    *drive = (struct group_drive){.directory = mem_format("%s", wanted->directory),
                                  .budget = budget_ref(wanted->budget),
                                  .usable = wanted->usable,
                                  .hangs = wanted->hangs,
                                  .full = wanted->full,
                                  .rank = wanted->rank,
                                  .listed = true,
                                  .unknown = true,
                                  .leftovers = true};
    memcpy(drive->drive, wanted->drive, sizeof drive->drive);
    r->drives[r->drive_count++] = drive;
}

enum err meta_group_set_drives(struct io *io, struct meta_group *group,
                               const struct meta_group_drive *drives, uint32_t count)
{
    struct reconciler *r = group->reconciler;
    assert(io == group->home);
    uint32_t added = 0;
    for (uint32_t i = 0; i < count; i++)
        added += find_drive(r, &drives[i]) == NULL;
    uint32_t max = sizeof r->drives / sizeof r->drives[0];
    if (count > META_DRIVES_MAX || added > max - r->drive_count)
        return FAIL(ERR_LIMIT, "drives=%" PRIu32, count);
    GROUP_DRIVE_EACH (other, r)
        other->listed = false;
    for (uint32_t i = 0; i < count; i++) {
        struct group_drive *drive = find_drive(r, &drives[i]);
        if (drive == NULL) {
            add_drive(r, &drives[i]);
            continue;
        }
        AUTO(budget) former = drive->budget; /* a drive that comes back has a new one */
        drive->budget = budget_ref(drives[i].budget);
        drive->reopened |= former != NULL && drive->budget != NULL && drive->budget != former;
        drive->is_back |= drives[i].usable && !drive->usable;
        drive->listed = true;
        drive->usable = drives[i].usable;
        drive->hangs = drives[i].hangs;
        drive->rank = drives[i].rank;
        drive->full = drives[i].full || (drive->full && drives[i].tight);
    }
    group_reconcile_wake(group);
    if (group->ranges != NULL)
        group_ranges_set_drives(io, group->ranges, drives, count);
    return OK;
}

/* --- start --- */

/* A drive that has failed may still be readable, and would then fail the start again. */
static bool had_failed(const struct meta_commits *commits, const struct group_drive *drive)
{
    for (uint32_t i = 0; commits != NULL && i < commits->drive_count; i++) {
        if (memcmp(commits->drives[i], drive->drive, sizeof drive->drive) == 0)
            return false;
    }
    return commits != NULL;
}

static enum err survey_drives(struct io *io, const struct reconciler *r,
                              struct group_survey *out_survey)
{
    const struct meta_commits *commits = r->group->range == NULL ? r->options.commits : NULL;
    const char *directories[META_DRIVES_MAX] = {0};
    /* An unusable drive has no replica as long as it is. */
    for (uint32_t i = 0; i < r->drive_count; i++) {
        if (!r->drives[i]->usable || had_failed(commits, r->drives[i]))
            continue;
        directories[i] = r->drives[i]->directory;
        (void)meta_replacement_finish(io, r->options.kv, directories[i]); /* the survey fails too */
    }
    TRY(group_survey_load(io, directories, r->drive_count, out_survey));
    out_survey->committed = commits != NULL ? &commits->of[0].last : NULL;
    group_survey_judge(out_survey);
    return OK;
}

static enum err create_first(struct io *io, struct reconciler *r)
{
    if (!r->options.create) {
        log_error("meta: no metadata found on any drive; reattach the drives that hold it");
        return FAIL(ERR_CORRUPT, "no replica on %" PRIu32 " drives", r->drive_count);
    }
    GROUP_DRIVE_EACH (drive, r)
        if (drive->usable && !drive->full) {
            drive->unknown = false;
            return group_create_first(io, r, drive);
        }
    return FAIL(ERR_NOT_FOUND, "no usable drive");
}

/* What cannot be opened is treated as lost if it is damage of its own. */
static enum err open_one(struct io *io, struct reconciler *r, struct group_survey *survey,
                         uint32_t at, bool reads_only)
{
    struct group_drive *drive = r->drives[at];
    drive->unknown = false;
    enum err err = group_open_replica(io, r, drive, reads_only);
    if (err != ERR_CORRUPT && err != ERR_IO && err != ERR_NO_SPACE && err != ERR_NOT_FOUND)
        return err;
    if (err != OK) {
        drive->broken = true;
        survey->replicas[at].whole = false;
    }
    return OK;
}

static void close_all(struct io *io, struct reconciler *r)
{
    GROUP_DRIVE_EACH (drive, r)
        group_close_replica(io, r, drive);
}

/* All whole members; then those that opened are a quorum, or not. */
static enum err open_quorum(struct io *io, struct reconciler *r, struct group_survey *survey)
{
    for (uint32_t i = 0; i < r->drive_count; i++) {
        const struct survey_replica *replica = &survey->replicas[i];
        r->drives[i]->broken = replica->found && !replica->whole;
        if (replica->whole &&
            raft_membership_has(&survey->membership, replica->log.found.replica_id))
            TRY(open_one(io, r, survey, i, false));
    }
    group_survey_judge(survey);
    return OK;
}

static void report_replicas(const struct group_survey *survey)
{
    for (uint32_t i = 0; i < survey->count; i++) {
        const struct survey_replica *replica = &survey->replicas[i];
        if (replica->found)
            log_error("meta: found replica=%016" PRIx64 " directory=%s last term=%" PRIu64
                      " last index=%" PRIu64 " %s",
                      replica->log.found.replica_id, replica->directory,
                      replica->log.found.last_term, replica->log.found.last_index,
                      replica->whole         ? "whole"
                      : replica->rolled_back ? "outdated"
                                             : "damaged");
    }
}

static enum err refuse(const struct group_survey *survey)
{
    report_replicas(survey);
    log_error("meta: too few of the %" PRIu32
              " voters remain, and they may lack acknowledged changes; reattach the other drives, "
              "or accept the loss with `shale recover --accept-loss DIR...`",
              survey->membership.voter_count);
    return FAIL(ERR_CORRUPT, "no quorum of metadata voters");
}

/* ERR_NOT_FOUND: the best replica is damaged. */
static enum err open_for_reading(struct io *io, struct reconciler *r, struct group_survey *survey)
{
    TRY(open_one(io, r, survey, survey->best, true));
    struct meta_server *server = r->drives[survey->best]->server;
    if (server == NULL)
        return ERR_NOT_FOUND;
    while (server->applied < server->committed && !server->failed)
        TRY(signal_wait(io, &r->group->changed, 0));
    return server->failed ? ERR_CORRUPT : OK;
}

static enum err start_reading(struct io *io, struct reconciler *r, struct group_survey *survey)
{
    report_replicas(survey);
    log_error(
        survey->complete
            ? "meta: quorum lost, writes are disabled; reads continue from the longest log, which "
              "has all acknowledged changes; stop the server and run `shale recover DIR...`"
            : "meta: the only voter's drive is missing, writes are disabled; reads continue from "
              "its standby replica, which lacks only changes acknowledged while the standby was "
              "offline; stop the server and run `shale recover --accept-loss DIR...`");
    r->read_only = true;
    r->start_outage = survey->complete ? META_OUTAGE_HALF : META_OUTAGE_STANDBY;
    enum err err = open_for_reading(io, r, survey);
    return err == ERR_NOT_FOUND ? refuse(survey) : err;
}

/* Without a quorum nothing may be opened that could vote. */
static enum err start_without_quorum(struct io *io, struct reconciler *r,
                                     struct group_survey *survey)
{
    close_all(io, r);
    if (survey->best == survey->count || !(survey->complete || survey->standby))
        return refuse(survey);
    if ((!r->options.auto_recover && survey->committed == NULL) || !survey->complete)
        return start_reading(io, r, survey);
    TRY(group_survey_recover(io, survey, r->options.log_segment_bytes));
    r->incarnation = survey->incarnation;
    GROUP_DRIVE_EACH (drive, r)
        drive->broken = false;
    TRY(open_one(io, r, survey, survey->best, false));
    return r->drives[survey->best]->server != NULL ? OK : ERR_CORRUPT;
}

/* A lone replica: the errors of its own start say what is wrong with it. */
static enum err open_lone(struct io *io, struct reconciler *r, const struct group_survey *survey)
{
    for (uint32_t i = 0; i < survey->count; i++)
        if (survey->replicas[i].found) {
            r->drives[i]->unknown = false;
            return group_open_replica(io, r, r->drives[i], false);
        }
    return ERR_NOT_FOUND;
}

static bool is_lone(const struct group_survey *survey)
{
    return survey->found == 1 && survey->membership.old_voter_count == 0 &&
           survey->membership.voter_count <= 1 && (survey->quorum || survey->best == survey->count);
}

/* The root only reads and has said why, so its ranges do the same. One whose replicas may lack
 * acknowledged changes stays unavailable. */
static enum err read_with_root(struct io *io, struct reconciler *r, struct group_survey *survey)
{
    r->read_only = true;
    r->start_outage = survey->complete  ? META_OUTAGE_HALF
                      : survey->standby ? META_OUTAGE_STANDBY
                                        : META_OUTAGE_UNKNOWN;
    enum err err =
        survey->complete || survey->standby ? open_for_reading(io, r, survey) : ERR_CORRUPT;
    r->group->returning = false;
    group_update(r->group);
    return err;
}

static enum err open_replicas(struct io *io, struct reconciler *r, struct group_survey *survey)
{
    if (r->group->range != NULL && group_root(r->group)->reconciler->read_only)
        return read_with_root(io, r, survey);
    /* A range never recovers by itself, and its other replicas may be about to be split off. */
    bool among_hosts = r->group->hosts != NULL || r->group->range != NULL;
    if (survey->found == 0 && among_hosts && !r->options.create)
        return OK; /* it gets a copy, if it is to have one */
    if (survey->found == 0)
        return create_first(io, r);
    if (among_hosts)
        return open_quorum(io, r, survey); /* or the others are one */
    if (is_lone(survey))
        return open_lone(io, r, survey);
    if (survey->quorum)
        TRY(open_quorum(io, r, survey));
    return survey->quorum ? OK : start_without_quorum(io, r, survey);
}

/* Nothing here can do without them. */
static enum err wait_for_hosts(struct io *io, struct meta_group *group)
{
    while (!meta_group_ready(group)) {
        if (group->reconciler->stopping)
            return FAIL(ERR_FENCED, "superseded during startup");
        enum err err = signal_wait(io, &group->changed, io_now_ns(io) + IO_NS_PER_S);
        if (err != OK && err != ERR_TIMEOUT)
            return err;
    }
    return OK;
}

/* Until somebody leads; a start that takes longer goes on and is not ready yet. */
static enum err wait_for_leader(struct io *io, struct reconciler *r)
{
    struct meta_group *group = r->group;
    uint64_t until_ns = io_now_ns(io) + START_WAIT_NS;
    while (!meta_group_ready(group)) {
        uint32_t running = 0;
        GROUP_REPLICA_EACH (server, group)
            running += !server->failed;
        if (running == 0)
            return io_canceled(io) ? ERR_CANCELED
                                   : FAIL(ERR_FENCED, "all replicas stopped during startup");
        enum err err = signal_wait(io, &group->changed, until_ns);
        if (err == ERR_TIMEOUT)
            return OK;
        TRY(err);
    }
    return OK;
}

enum err group_open(struct io *io, struct reconciler *r)
{
    struct group_survey survey;
    TRY(survey_drives(io, r, &survey));
    enum err err = group_fence_survey(io, r, &survey);
    if (err == OK)
        err = open_replicas(io, r, &survey);
    group_survey_deinit(&survey);
    return err;
}

/* I425. Entries and block ids are told apart by their terms. A crash loop must not use those up. */
static void doubt_logs(struct io *io, struct meta_group *group)
{
    enum { SKIPPED_MIN = 32, SKIPPED_SPREAD = 96 };
    GROUP_REPLICA_EACH (server, group) {
        uint32_t random = 0;
        io_random(io, &random, sizeof random);
        struct raft_status status = group_raft_status(server);
        bool has_terms = status.term % RECOVERY_TERMS < RECOVERY_TERMS / 4;
        raft_doubt_log(server->raft, has_terms ? SKIPPED_MIN + random % SKIPPED_SPREAD : 0);
    }
}

enum err group_run(struct io *io, struct reconciler *r)
{
    if (r->group->hosts != NULL) /* a single host has compared all logs instead (I423) */
        doubt_logs(io, r->group);
    group_hurry(r->group);
    TRY(fiber_group_spawn(io, &r->fibers, group_reconcile_fiber, r));
    if (r->group->hosts == NULL)
        return OK;
    TRY(fiber_group_spawn(io, &r->group->hosts->fibers, group_heartbeat_fiber, r->group));
    return fiber_group_spawn(io, &r->fibers, group_compare_fiber, r);
}

static enum err check_opened(struct io *io, struct meta_group *group, void *context)
{
    (void)io;
    (void)context;
    bool is_opening =
        group->range != NULL && !group->range->is_open && !group->reconciler->stopping;
    return is_opening ? ERR_BUSY : OK;
}

/* A replica that only reads refuses calls while it replays its log. */
static enum err wait_for_reading_ranges(struct io *io, struct meta_group *root)
{
    enum { POLL_MS = 10 };
    uint64_t until_ns = io_now_ns(io) + START_WAIT_NS;
    while (io_now_ns(io) < until_ns &&
           (root->ranges->scan_count > 0 || group_visit_all(io, root, check_opened, NULL) != OK))
        TRY(io_sleep_ms(io, POLL_MS));
    return OK;
}

/* It does not wait for leaders of the ranges: one without a quorum affects only its keys. */
static enum err start(struct io *io, struct reconciler *r)
{
    TRY(group_open(io, r));
    TRY(group_run(io, r));
    TRY(group_ranges_start(io, r->group->ranges));
    if (r->read_only)
        return wait_for_reading_ranges(io, r->group);
    return r->group->hosts == NULL ? wait_for_leader(io, r) : wait_for_hosts(io, r->group);
}

static void register_metrics(struct reconciler *r)
{
    struct metrics *metrics = r->options.metrics;
    r->rebuilt_total = metrics_counter(
        metrics, "shale_meta_replicas_rebuilt_total", NULL,
        "Metadata replicas created by copying another replica, including initial copies.");
    r->voters =
        metrics_gauge(metrics, "shale_meta_voters", NULL, "Running metadata voters, on all hosts.");
    r->voters_missing =
        metrics_gauge(metrics, "shale_voters_missing", NULL,
                      "Metadata voters that the layout requires but that are not running.");
}

struct meta_group *group_new(struct io *io, const struct meta_group_options *options)
{
    struct meta_group *group = mem_new(struct meta_group);
    struct reconciler *r = mem_new(struct reconciler);
    group_init(io, group, options->metrics);
    group->reconciler = r;
    group->command_bytes_max = LOG_ENTRY_BYTES_MAX; /* until a log here says otherwise */
    r->group = group;
    r->options = *options;
    group->lease = options->lease;
    signal_init(&r->wake);
    fiber_group_init(&r->fibers);
    register_metrics(r);
    if (options->peers != NULL || host_is_large(io))
        group->load = load_meter_new(io_reactor_count(io));
    if (options->peers != NULL) {
        group->peers = *options->peers;
        group_hosts_start(io, group);
    }
    return group;
}

enum err meta_group_start(struct io *io, const struct meta_group_options *options,
                          const struct meta_group_drive *drives, uint32_t count,
                          struct meta_group **out_group)
{
    assert(count > 0 || options->replicaless);
    assert(!options->replicaless || (options->peers != NULL && !options->create));
    assert(count <= META_DRIVES_MAX);
    struct meta_group *group = group_new(io, options);
    group->ranges = group_ranges_new(group);
    if (options->peers != NULL) {
        group->grants = bucket_grants_new();
        group->holder = bucket_holder_new();
    }
    if (group->peers.attach != NULL)
        group->peers.attach(io, group->peers.context, group);
    enum err err = meta_group_set_drives(io, group, drives, count);
    if (err == OK)
        err = start(io, group->reconciler);
    if (err != OK) {
        meta_group_stop(io, group);
        return err;
    }
    *out_group = group;
    return OK;
}

enum err meta_group_settle(struct io *io, struct meta_group *group, uint64_t deadline_ns)
{
    while (!group->reconciler->settled) {
        if (group->reconciler->read_only)
            return FAIL(ERR_NOT_LEADER, "no quorum of metadata voters");
        TRY(signal_wait(io, &group->changed, deadline_ns));
    }
    return OK;
}

/* --- stop --- */

/* The others need not find out that the leader is gone. */
static void hand_over(struct io *io, struct meta_group *group)
{
    uint64_t until_ns = io_now_ns(io) + HAND_OVER_NS;
    const struct raft_membership *m = group_settled_membership(group);
    for (uint32_t i = 0; m != NULL && i < m->voter_count; i++) {
        if (group_online_host_of(group, m->voters[i]) == NULL ||
            !group_keeps_up(group->leader, m->voters[i]) ||
            raft_transfer_leader(group->leader->raft, m->voters[i]) != OK)
            continue;
        server_wake(group->leader);
        while (group_leads(group) && signal_wait(io, &group->changed, until_ns) == OK)
            ;
        return;
    }
}

void group_shut_down(struct io *io, struct meta_group *group)
{
    struct reconciler *r = group->reconciler;
    assert(io == group->home);
    bucket_holder_stop(io, group);
    hand_over(io, group);
    group_end_calls(io, group);
    bucket_grants_stop(group);
    group_forward_stop(io, group);
    /* Once detached, the leader hears no acknowledgement, so these would never commit. Their hosts
     * propose them again to the next leader. */
    group_foreign_give_up(group);
    if (group->peers.attach != NULL)
        group->peers.attach(io, group->peers.context, NULL);
    r->stopping = true;
    signal_wake_all(io, &r->wake);
    fiber_group_wait(io, &r->fibers);
    group_hosts_stop(io, group);
    close_all(io, r);
}

void group_free(struct meta_group *group)
{
    struct reconciler *r = group->reconciler;
    GROUP_DRIVE_EACH (drive, r)
        group_drive_free(drive);
    group_deinit(group);
    load_meter_free(group->load);
    mem_free(group->grants);
    mem_free(group->holder);
    mem_free(r);
    mem_free(group);
}

/* The ranges go first, since they reach their peers through the root. */
void meta_group_stop(struct io *io, struct meta_group *group)
{
    group_survivor_keep_drives(group);
    group_ranges_stop(io, group->ranges);
    group_shut_down(io, group);
    group_survivor_keep_commits(group);
    group_ranges_free(io, group->ranges);
    group_free(group);
}

bool meta_group_may_wait(const struct meta_group *group)
{
    return atomic_load(&group->returning) || atomic_load(&group->has_quorum);
}

/* --- status --- */

static void replica_status(const struct raft_membership *membership, struct meta_server *server,
                           struct meta_replica_status *out)
{
    uint64_t id = server->options.replica_id;
    struct raft_status status = group_raft_status(server);
    out->id = id;
    out->term = status.term;
    out->applied = server->applied;
    out->state_hash = server->position.hash;
    out->failed = server->failed;
    out->role = META_OUTSIDER;
    if (raft_membership_has(membership, id))
        out->role = raft_membership_is_voter(membership, id) ? META_FOLLOWER : META_LEARNER;
    if (status.role == RAFT_LEADER && !server->failed)
        out->role = META_LEADER;
}

static void fill_leader(struct meta_server *leader, struct meta_group_status *out)
{
    struct raft_status status = group_raft_status(leader);
    out->leader = leader->options.replica_id;
    out->term = status.term;
    out->commit = status.commit_index;
    out->applied = leader->applied;
    out->log_bytes = meta_log_bytes(leader->log);
}

/* The replica whose membership is told: the leader, or any. */
static struct meta_server *spokesman(const struct meta_group *group)
{
    if (group->leader != NULL)
        return group->leader;
    return group->replica_count > 0 ? group->replicas[0] : NULL;
}

static enum err read_status(struct io *io, struct meta_group *group, void *context)
{
    const struct reconciler *r = group->reconciler;
    struct meta_group_status *out = context;
    struct raft_membership membership = {0};
    struct meta_server *server = spokesman(group);
    (void)io; /* it is the home */
    *out = (struct meta_group_status){.read_only = r->read_only || meta_group_has_survivor(group)};
    if (server != NULL)
        membership = *raft_membership_get(server->raft, NULL);
    out->voters_of_all_hosts = membership.voter_count;
    if (server == NULL && group->hosts != NULL)
        out->voters_of_all_hosts = group->hosts->voters.current.count;
    if (server != NULL && server->role == RAFT_LEADER && !server->failed)
        fill_leader(server, out);
    out->voters_wanted = plan_wanted_of(group_voting_drives(r)).voters;
    for (uint32_t i = 0; i < r->drive_count && out->replica_count < META_DRIVES_MAX; i++) {
        struct meta_replica_status *replica = &out->replicas[out->replica_count++];
        memcpy(replica->drive, r->drives[i]->drive, sizeof replica->drive);
        if (r->drives[i]->server == NULL)
            continue;
        replica_status(&membership, r->drives[i]->server, replica);
        bool runs = !replica->failed;
        out->voters += runs && (replica->role == META_FOLLOWER || replica->role == META_LEADER);
        out->learners += runs && replica->role == META_LEARNER;
    }
    if (out->voters < out->voters_wanted)
        out->voters_missing = out->voters_wanted - out->voters;
    return OK;
}

void meta_group_status(struct io *io, struct meta_group *group,
                       struct meta_group_status *out_status)
{
    (void)group_visit(io, group, read_status, out_status); /* it cannot fail */
}
