/* See group_sources.h. */
#include "group_sources.h"

#include "base/array.h"
#include "base/mem.h"
#include "group_aside.h"
#include "group_clone.h"
#include "group_lane.h"
#include "group_ranges.h"
#include "group_reactor.h"
#include "group_reconcile.h"
#include "server_core.h"
#include "state_range_recovery.h"

#define OPEN_WAIT_NS (10 * IO_NS_PER_S)
enum { POLL_MS = 20 };
static_assert((int)RAFT_VOTERS_MAX <= (int)RANGE_SOURCE_VOTERS_MAX);

struct meta_position group_source_last(const struct meta_server *server)
{
    struct meta_position last = {0};
    struct raft_status status = group_raft_status(server);
    last.index = status.last_index;
    (void)raft_term_get(server->raft, last.index, &last.term); /* it has its last entry */
    return last;
}

struct source_visit {
    uint64_t replica_id;
    group_source_fn *fn;
    void *context;
};

static enum err visit_replica(struct io *io, struct meta_group *group, void *context)
{
    const struct source_visit *visit = context;
    struct meta_server *server = group_replica(group, visit->replica_id);
    return visit->fn(io, server != NULL && !server->failed ? server : NULL, visit->context);
}

enum err group_source_visit(struct io *io, const struct meta_group *root,
                            const struct range_source *source, group_source_fn *fn, void *context)
{
    const struct range_group *range = group_ranges_find(root->ranges, source->range.group);
    struct source_visit visit = {source->replica_id, fn, context};
    assert(range != NULL || source->range.group == META_ROOT_GROUP);
    return group_visit(io, range != NULL ? range->group : root->ranges->root, visit_replica,
                       &visit);
}

uint32_t group_list_other_hosts(const struct meta_group *root, uint64_t out_hosts[META_HOSTS_MAX])
{
    return root->hosts != NULL ? root->peers.hosts(root->home, root->peers.context, out_hosts) : 0;
}

/* --- waiting for the replicas --- */

/* Until then its bounds may be old, and a child that it has split off may be missing. */
static bool has_replayed(const struct meta_group *group)
{
    GROUP_REPLICA_EACH (server, group) {
        const struct raft_membership *membership = raft_membership_get(server->raft, NULL);
        bool is_alone = raft_membership_has_sole_voter(membership) &&
                        membership->voters[0] == server->options.replica_id;
        uint64_t due = is_alone ? group_source_last(server).index : server->committed;
        if (!server->failed &&
            (server->is_handing_over || (server->applied < due && !meta_group_ready(group))))
            return false;
    }
    return true;
}

struct readiness {
    bool are_open, have_replayed;
};

static enum err note_readiness(struct io *io, struct meta_group *group, void *context)
{
    struct readiness *all = context;
    (void)io; /* nothing waits */
    all->are_open &= group->range == NULL || group->range->is_open || group->reconciler->stopping;
    all->have_replayed &= has_replayed(group);
    return OK;
}

/* ERR_BUSY: some are not open even after the wait. */
static enum err await_replicas(struct io *io, struct meta_group *root)
{
    const struct group_ranges *ranges = root->ranges;
    for (uint64_t until_ns = io_now_ns(io) + OPEN_WAIT_NS;;) {
        if (ranges->state == RANGES_FENCED || ranges->state == RANGES_STOPPING)
            return FAIL(ERR_CLOSED, "the metadata service is not running");
        struct readiness all = {.are_open =
                                    ranges->state == RANGES_RUNNING && ranges->scan_count == 0,
                                .have_replayed = true};
        uint32_t count = ranges->count;
        TRY(group_visit_all(io, root, note_readiness, &all));
        all.are_open &= count == ranges->count;
        if ((all.are_open && all.have_replayed) || io_now_ns(io) >= until_ns)
            return all.are_open ? OK : FAIL(ERR_BUSY, "replicas are still being opened");
        TRY(io_sleep_ms(io, POLL_MS));
    }
}

/* --- listing them --- */

struct inspection {
    struct key_range range;
    uint64_t kept_term;
    bool is_unplaced;
};

static enum err inspect(struct lane *lane, struct state *state, void *argument)
{
    struct inspection *found = argument;
    TRY(state_source_range(lane, state, &found->range));
    TRY(state_kept_term(lane, state, &found->kept_term));
    return group_clone_is_unplaced(lane, state, &found->is_unplaced);
}

/* False: it cannot be read, or it is what an interrupted recovery or restore has left. */
static bool describe(struct io *io, struct meta_server *server, struct range_source *source)
{
    const struct raft_membership *membership = raft_membership_get(server->raft, NULL);
    *source = (struct range_source){.last = group_source_last(server),
                                    .stored = {server->position.term, server->position.index},
                                    .tick_ms = server->position.tick_ms,
                                    .replica_id = server->options.replica_id,
                                    .voter_count = membership->voter_count,
                                    .old_voter_count = membership->old_voter_count};
    memcpy(source->voters, membership->voters, sizeof membership->voters);
    memcpy(source->old_voters, membership->old_voters, sizeof membership->old_voters);
    bool is_current = server->applied == source->last.index || meta_group_ready(server->group);
    struct inspection found = {.is_unplaced = false};
    struct fiber_group *readers = &server->readers[io_reactor_index(io)];
    fiber_group_enter(readers); /* so that it is not closed */
    enum err err = group_read_state(io, server, inspect, &found, true);
    source->range = found.range;
    if (server->options.group_id == META_ROOT_GROUP)
        group_source_date_kept_rows(server->group, found.kept_term, source);
    fiber_group_leave(io, readers);
    return err == OK && !(found.is_unplaced && is_current);
}

struct source_list {
    struct range_source *of; /* has room for one more */
    uint32_t count;
};

static enum err add_replicas(struct io *io, struct meta_group *group, void *context)
{
    struct source_list *found = context;
    GROUP_REPLICA_EACH (server, group) {
        if (!server->failed && describe(io, server, &found->of[found->count]))
            ARRAY_RESIZE(found->of, ++found->count + 1);
    }
    return OK;
}

static enum err list(struct io *io, struct meta_group *root, struct range_source **out_sources,
                     uint32_t *out_count)
{
    struct source_list found = {.of = mem_new(struct range_source)};
    for (uint32_t i = 0; i <= root->ranges->count; i++)
        (void)group_visit(io, group_at(root, i), add_replicas, &found); /* it cannot fail */
    if (io_canceled(io)) {
        mem_free(found.of);
        return ERR_CANCELED;
    }
    *out_sources = found.of;
    *out_count = found.count;
    return OK;
}

enum err meta_range_sources(struct io *io, struct meta_group *root,
                            struct range_source **out_sources, uint32_t *out_count,
                            struct bytes *unusable)
{
    TRY(await_replicas(io, root));
    TRY(list(io, root, out_sources, out_count));
    enum err err = group_aside_add_sources(io, root, out_sources, out_count, unusable);
    if (err != OK)
        mem_free(TAKE(*out_sources));
    return err;
}

enum err group_list_sources(struct io *io, struct meta_group *root,
                            struct range_source **out_sources, uint32_t *out_count)
{
    enum err err = await_replicas(io, root);
    return err == OK || err == ERR_BUSY ? list(io, root, out_sources, out_count) : err;
}

/* --- verifying them --- */

static enum err verify_on_lane(struct lane *lane, void *kv)
{
    return kv_verify(lane, kv);
}

enum err group_source_verify_store(struct io *io, struct lane *lane, struct kv *kv)
{
    enum err err = lane_try(io, lane, verify_on_lane, kv);
    return err == ERR_IO ? ERR_CORRUPT : err;
}

static bool is_closing(const struct reconciler *r)
{
    GROUP_DRIVE_EACH (drive, r) {
        if (drive->server != NULL ? drive->server->failed : drive->broken && drive->busy)
            return !r->stopping;
    }
    return false;
}

static enum err verify_running(struct io *io, struct meta_server *server, void *context)
{
    (void)context;
    if (server == NULL || meta_group_ready(server->group))
        return OK;
    const struct reconciler *r = server->group->reconciler;
    struct fiber_group *readers = &server->readers[io_reactor_index(io)];
    fiber_group_enter(readers); /* so that it is not closed */
    enum err err = group_source_verify_store(io, server->read_lane, server->kv);
    if (err == ERR_CORRUPT)
        server_fail(server, err, "verification");
    fiber_group_leave(io, readers);
    uint64_t until_ns = io_now_ns(io) + OPEN_WAIT_NS;
    while (err == ERR_CORRUPT && is_closing(r) && io_now_ns(io) < until_ns)
        TRY(io_sleep_ms(io, POLL_MS));
    return err;
}

static enum err verify_aside(struct io *io, const struct offline_log *log,
                             const struct stopped_store *store, void *context)
{
    (void)log, (void)context;
    return group_source_verify_store(io, store->lane, store->kv);
}

/* A replica that the first pass stops returns in the second as one that is set aside. */
enum err meta_range_sources_verify(struct io *io, struct meta_group *root)
{
    struct range_source *sources = NULL;
    uint32_t count = 0;
    enum err err = OK;
    TRY(group_list_sources(io, root, &sources, &count));
    while (count > 0 && (err == OK || err == ERR_CORRUPT))
        err = group_source_visit(io, root, &sources[--count], verify_running, NULL);
    if (err == OK || err == ERR_CORRUPT)
        err = group_aside_add_sources(io, root, &sources, &count, NULL);
    while (count > 0 && (err == OK || err == ERR_CORRUPT || err == ERR_NOT_FOUND))
        err = group_aside_read(io, root, group_aside_find(root, &sources[--count]), verify_aside,
                               NULL);
    mem_free(sources);
    return err == ERR_CORRUPT || err == ERR_NOT_FOUND ? OK : err;
}
