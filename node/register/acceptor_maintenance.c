/* See acceptor_maintenance.h. */
#include "acceptor_maintenance.h"

#include "acceptor_placement.h"
#include "base/host_role.h"
#include "base/log.h"
#include "base/mem.h"
#include "meta/removal.h"
#include "meta/voters.h"
#include "runtime/deadline.h"
#include "runtime/sync.h"
#include "storaged/topology.h"

#include <inttypes.h>

static_assert((int)REGISTER_MEMBERS_MAX == (int)CLUSTER_HOSTS_MAX);
#define CALL_NS (3 * IO_NS_PER_S)
#define ONLINE_NS (3 * IO_NS_PER_S) /* after a host's request */
#define RETRY_NS (10 * IO_NS_PER_S) /* after a host has failed to create an acceptor */
#define REPLACE_NS (META_REPLACE_AFTER_S * IO_NS_PER_S)
#define RETIRE_NS (60 * IO_NS_PER_S) /* for which the layout must have ruled out a register */

struct tracked_host {
    uint64_t id;
    bool is_online;
    uint64_t asked_ns;  /* for a lease; 0: never */
    uint64_t stored_id; /* the register that it then had on its drives */
    uint64_t acceptor;  /* that it offered when it was last probed; 0: it failed */
    bool was_reached;   /* by that probe */
    uint64_t first_failed_ns, last_failed_ns; /* of consecutive probes; 0: the last succeeded */
};

struct acceptor_maintenance {
    struct acceptor_maintenance_options with;
    uint32_t host_count;
    struct tracked_host hosts[CLUSTER_HOSTS_MAX]; /* the members; only a step moves them */
    struct host_removals removals;
    struct acceptor_layout layout;
    uint32_t wanted_count;
    uint64_t first_unfit_ns, last_unfit_ns; /* of consecutive steps that wanted no register */
    bool has_vacated;
};

static uint64_t draw(struct io *io)
{
    uint64_t random = 0;
    io_random(io, &random, sizeof random);
    return random | 1;
}

/* --- the members --- */

/* host_count: it is no member. */
static uint32_t host_index(const struct acceptor_maintenance *m, uint64_t id)
{
    uint32_t i = 0;
    while (i < m->host_count && m->hosts[i].id != id)
        i++;
    return i;
}

static void follow_members(struct io *io, struct acceptor_maintenance *m)
{
    const struct members *members = cluster_members(m->with.cluster);
    struct tracked_host *hosts = mem_alloc_array(CLUSTER_HOSTS_MAX, sizeof *hosts);
    for (uint32_t i = 0; i < members->count; i++) {
        uint32_t at = host_index(m, members->of[i].node_id);
        hosts[i] =
            at < m->host_count ? m->hosts[at] : (struct tracked_host){.id = members->of[i].node_id};
        hosts[i].is_online =
            hosts[i].id == storage_identity_of(m->with.storage)->node_id ||
            (hosts[i].asked_ns != 0 && io_now_ns(io) < hosts[i].asked_ns + ONLINE_NS);
    }
    memcpy(m->hosts, hosts, sizeof m->hosts);
    m->host_count = members->count;
    mem_free(hosts);

    AUTO_FREE struct host_state *states = mem_alloc_array(CLUSTER_HOSTS_MAX, sizeof *states);
    uint32_t count = connections_show(cluster_connections(m->with.cluster), states);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t at = host_index(m, states[i].node_id);
        if (at < m->host_count)
            m->hosts[at].is_online |= states[i].here;
    }
}

bool acceptor_maintenance_note(struct io *io, struct acceptor_maintenance *m, uint64_t host,
                               const struct sublease_request *request)
{
    uint32_t at = host_index(m, host);
    if (at == m->host_count)
        return request->has_changed;
    struct tracked_host *tracked = &m->hosts[at];
    bool is_news = request->has_changed || tracked->stored_id != request->stored_id;
    tracked->asked_ns = io_now_ns(io);
    tracked->stored_id = request->stored_id;
    if (request->has_changed)
        tracked->last_failed_ns = 0;
    return is_news;
}

/* --- probes --- */

struct probe {
    struct acceptor_service *service;
    struct acceptor_origin origin;
    struct tracked_host *host;
};

static void probe_fiber(struct io *io, void *argument)
{
    struct probe probe = *(const struct probe *)argument;
    struct tracked_host *host = probe.host;
    uint64_t id = 0;
    (void)io_set_deadline(io, io_now_ns(io) + CALL_NS);
    enum err err = host->is_online
                       ? acceptor_service_ask_id(io, probe.service, host->id, &probe.origin, &id)
                       : ERR_CLOSED;
    host->was_reached = err != ERR_CLOSED && err != ERR_STARTING;
    host->acceptor = id;
    host->last_failed_ns = id == 0 ? io_now_ns(io) : 0;
    if (id != 0 || host->first_failed_ns == 0)
        host->first_failed_ns = host->last_failed_ns;
}

/* Ask the hosts of `set` for their acceptors. */
static enum err probe_hosts(struct io *io, struct acceptor_maintenance *m,
                            const struct register_info *info, const struct acceptor_set *set)
{
    struct probe probe = {.service = m->with.service,
                          .origin = {.register_id = info->id, .generation = info->generation}};
    struct fiber_group probes;
    enum err err = OK;
    fiber_group_init(&probes);
    for (uint32_t i = 0; err == OK && i < m->host_count; i++) {
        probe.host = &m->hosts[i];
        if (acceptor_set_find_host(set, probe.host->id) != NULL)
            err = fiber_group_spawn(io, &probes, probe_fiber, &probe);
    }
    fiber_group_wait(io, &probes);
    return err;
}

static uint64_t offered_by(const struct acceptor_maintenance *m, uint64_t host)
{
    uint32_t at = host_index(m, host);
    return at < m->host_count ? m->hosts[at].acceptor : 0;
}

/* --- the layout --- */

static bool is_available(struct io *io, const struct tracked_host *host, bool is_acceptor)
{
    if (is_acceptor)
        return host->first_failed_ns == 0 || io_now_ns(io) < host->first_failed_ns + REPLACE_NS;
    return host->is_online &&
           (host->last_failed_ns == 0 || io_now_ns(io) >= host->last_failed_ns + RETRY_NS);
}

static bool has_voter(const struct meta_voter_set *voters, uint64_t host, uint64_t own_host)
{
    for (uint32_t i = 0; i < voters->count; i++) {
        if ((voters->of[i].host == 0 ? own_host : voters->of[i].host) == host)
            return true;
    }
    return false;
}

/* False: the voters are changing, or are fewer than the roles imply, which may not be known yet. */
static bool describe_layout(struct io *io, struct acceptor_maintenance *m)
{
    const struct storage *storage = m->with.storage;
    const struct acceptor_set *current = &m->with.lease->current.value.acceptors;
    struct meta_voters voters;
    uint32_t voter_hosts = 0;
    meta_group_voters(m->with.group, &voters);
    m->layout.count = m->host_count;
    m->layout.parity_shards = storage_policy(storage).profile.parity_shards;
    m->layout.tolerates_domain = storage_metadata_domain(storage) != DOMAIN_NONE;
    for (uint32_t i = 0; i < m->host_count; i++) {
        uint64_t host = m->hosts[i].id;
        uint8_t domains[2];
        storage_host_domains(storage, host, domains);
        bool is_acceptor = acceptor_set_find_host(current, host) != NULL;
        bool stays = host_removals_find(&m->removals, host) == NULL;
        uint32_t roles = storage_host_roles(storage, host);
        m->layout.of[i] = (struct acceptor_candidate){
            .host = host,
            .domain = domains[0],
            .stores_data = stays && host_roles_include(roles, HOST_ROLE_STORAGE),
            .may_vote = stays && host_roles_include(roles, HOST_ROLE_META),
            .is_voter = has_voter(&voters.current, host, storage_identity_of(storage)->node_id),
            .is_available = is_available(io, &m->hosts[i], is_acceptor),
            .is_acceptor = is_acceptor};
        voter_hosts += m->layout.of[i].is_voter;
    }
    return voters.former.count == 0 && voter_hosts >= acceptor_layout_voter_hosts(&m->layout);
}

/* The hosts of `set` that could be given a new acceptor. */
static struct acceptor_set newcomers_of(const struct acceptor_maintenance *m,
                                        const struct acceptor_set *set)
{
    struct acceptor_set newcomers = {0};
    for (uint32_t i = 0; i < set->count; i++) {
        const struct acceptor_candidate *candidate = &m->layout.of[host_index(m, set->of[i].host)];
        if (candidate->is_available && !candidate->is_acceptor)
            newcomers.of[newcomers.count++] = set->of[i];
    }
    return newcomers;
}

/* ERR_WOULD_BLOCK: one has failed, so the hosts must be chosen again. */
static enum err probe_newcomers(struct io *io, struct acceptor_maintenance *m,
                                const struct register_info *info, struct acceptor_set *newcomers)
{
    TRY(probe_hosts(io, m, info, newcomers));
    for (uint32_t i = 0; i < newcomers->count; i++) {
        newcomers->of[i].id = offered_by(m, newcomers->of[i].host);
        if (newcomers->of[i].id == 0)
            return ERR_WOULD_BLOCK;
    }
    return OK;
}

/* --- changes --- */

/* Each attempt has a generation of its own, and only the last one can commit its record. */
static enum err create(struct io *io, struct acceptor_maintenance *m,
                       const struct acceptor_set *wanted)
{
    struct root_lease *lease = m->with.lease;
    struct acceptor_set acceptors = newcomers_of(m, wanted);
    if (wanted->count == 0 || acceptors.count < acceptors_count(&m->layout) ||
        !storage_is_bootstrapped(m->with.storage))
        return OK;
    TRY(root_lease_drop(io, lease, 0));
    struct register_record record = {
        .info = {.id = draw(io), .generation = lease->record.info.generation}};
    TRY(probe_newcomers(io, m, &record.info, &acceptors));
    record.info.value = (struct register_value){
        .id = draw(io), .incarnation = lease->incarnation, .acceptors = acceptors};
    TRY(proposer_create(io, lease->proposer, &record.info.value));
    TRY(root_lease_store(io, lease, &record));
    log_info("register: created the register that fences recoveries acceptors=%" PRIu32,
             acceptors.count);
    return ERR_WOULD_BLOCK;
}

static enum err change(struct io *io, struct root_lease *lease, const struct register_value *next)
{
    TRY(proposer_change(io, lease->proposer, &lease->current.value, next));
    return ERR_WOULD_BLOCK;
}

/* A host that cannot offer an acceptor keeps its own, or gets an id that never responds. The latter
 * is like a lost acceptor, and is replaced when the host returns. */
static enum err move_acceptors(struct io *io, struct acceptor_maintenance *m,
                               struct acceptor_set wanted)
{
    struct root_lease *lease = m->with.lease;
    struct register_value next = register_value_next(&lease->current.value, draw(io));
    struct acceptor_set newcomers = newcomers_of(m, &wanted);
    uint32_t intact = 0;
    TRY(probe_newcomers(io, m, &lease->current, &newcomers));
    for (uint32_t i = 0; i < wanted.count; i++) {
        uint64_t host = wanted.of[i].host;
        const struct acceptor_name *present = acceptor_set_find_host(&next.acceptors, host);
        bool is_probed = present != NULL || acceptor_set_find_host(&newcomers, host) != NULL;
        uint64_t offered = is_probed ? offered_by(m, host) : 0;
        intact += offered != 0;
        wanted.of[i].id = offered != 0 ? offered : present != NULL ? present->id : draw(io);
    }
    if (acceptor_set_equal(&wanted, &next.acceptors))
        return OK;
    if (2 * intact <= wanted.count)
        return ERR_CLOSED;
    next.joining = wanted;
    return change(io, lease, &next);
}

/* The record must follow each change before the next begins, or a new leader that starts from it
 * could find none of the acceptors that it names. */
static enum err complete_change(struct io *io, struct root_lease *lease)
{
    struct register_value next = register_value_next(&lease->current.value, draw(io));
    if (next.joining.count > 0) {
        next.acceptors = next.joining;
        next.joining = (struct acceptor_set){0};
        return change(io, lease, &next);
    }
    if (lease->record.info.value.id == lease->current.value.id)
        return OK;
    struct register_record record = lease->record;
    record.info = lease->current;
    TRY(root_lease_store(io, lease, &record));
    log_info("register: changed the acceptors acceptors=%" PRIu32, next.acceptors.count);
    return OK;
}

/* The layout can be wrong for a while: a host that replaces another joins before its roles and its
 * zone are known. A removal is deliberate, and waits for the register. */
static bool is_retirement_due(struct io *io, struct acceptor_maintenance *m)
{
    uint64_t now_ns = io_now_ns(io);
    if (m->last_unfit_ns == 0 || now_ns > m->last_unfit_ns + RETIRE_NS / 2) /* another has led */
        m->first_unfit_ns = now_ns;
    m->last_unfit_ns = now_ns;
    return m->removals.count > 0 || now_ns >= m->first_unfit_ns + RETIRE_NS;
}

static enum err retire(struct io *io, struct root_lease *lease)
{
    struct register_value next = register_value_next(&lease->current.value, draw(io));
    next.state = REGISTER_RETIRED;
    TRY(proposer_change(io, lease->proposer, &lease->current.value, &next));
    log_warn("register: retired the register, because this layout would lose it together with the "
             "voters; recoveries are fenced only on contact");
    return ERR_WOULD_BLOCK; /* the next renewal drops the record */
}

/* --- who knows of the register --- */

static bool is_informed(const struct register_record *record, uint64_t host)
{
    for (uint32_t i = 0; i < record->informed_count; i++) {
        if (record->informed[i] == host)
            return true;
    }
    return false;
}

static enum err record_informed(struct io *io, struct acceptor_maintenance *m)
{
    struct root_lease *lease = m->with.lease;
    struct register_record record = {.info = lease->record.info};
    bool has_grown = false;
    for (uint32_t i = 0; i < m->host_count; i++) {
        bool was_informed = is_informed(&lease->record, m->hosts[i].id);
        if (!was_informed && m->hosts[i].stored_id != record.info.id)
            continue;
        record.informed[record.informed_count++] = m->hosts[i].id;
        has_grown |= !was_informed;
    }
    return has_grown ? root_lease_store(io, lease, &record) : OK;
}

/* --- a step --- */

static enum err maintain(struct io *io, struct acceptor_maintenance *m)
{
    struct root_lease *lease = m->with.lease;
    const struct acceptor_set *current = &lease->current.value.acceptors;
    TRY(meta_removals_find(io, lease->meta, &m->removals));
    follow_members(io, m);
    /* A removed host is no longer leaving, but is a member until its tombstone has been read. */
    bool knows_members = cluster_tombstones(m->with.cluster)->count >= m->removals.removed_count;
    (void)io_set_deadline(io, 0);
    if (lease->current.id != 0) {
        TRY(complete_change(io, lease));
        TRY(probe_hosts(io, m, &lease->current, current));
        (void)record_informed(io, m); /* only the status depends on it */
    }
    if (!knows_members)
        return ERR_BUSY;
    bool knows_voters = describe_layout(io, m);
    struct acceptor_set wanted = acceptors_place(&m->layout);
    if (wanted.count > 0)
        m->last_unfit_ns = 0;
    if (!knows_voters && wanted.count < current->count)
        return ERR_BUSY;
    m->wanted_count = wanted.count;
    if (lease->current.id == 0)
        return knows_voters ? create(io, m, &wanted) : OK;
    if (wanted.count > 0)
        return move_acceptors(io, m, wanted);
    return is_retirement_due(io, m) ? retire(io, lease) : ERR_BUSY;
}

enum err acceptor_maintenance_step(struct io *io, struct acceptor_maintenance *m)
{
    const struct register_value *value = &m->with.lease->current.value;
    m->has_vacated = false;
    if (value->state != REGISTER_OPEN)
        return ERR_STALE;
    enum err err = WITH_DETACHED_TIMEOUT(io, CALL_NS, maintain(io, m));
    m->has_vacated = err == OK;
    for (uint32_t i = 0; i < value->acceptors.count; i++)
        m->has_vacated &= host_removals_find(&m->removals, value->acceptors.of[i].host) == NULL;
    return err;
}

void acceptor_maintenance_describe(const struct acceptor_maintenance *m,
                                   struct register_status *status)
{
    const struct acceptor_set *acceptors = &status->info.value.acceptors;
    const struct members *members = cluster_members(m->with.cluster);
    status->wanted_count = m->wanted_count;
    status->lost_mask = 0;
    for (uint32_t i = 0; i < acceptors->count; i++) {
        uint32_t at = host_index(m, acceptors->of[i].host);
        if (at < m->host_count && m->hosts[at].was_reached &&
            m->hosts[at].acceptor != acceptors->of[i].id)
            status->lost_mask |= 1u << i;
    }
    status->is_known_to_all = true;
    for (uint32_t i = 0; i < members->count; i++)
        status->is_known_to_all &= is_informed(&m->with.lease->record, members->of[i].node_id);
}

bool acceptor_maintenance_has_vacated(const struct acceptor_maintenance *m,
                                      uint64_t removals_generation)
{
    return m->has_vacated && m->removals.generation == removals_generation;
}

struct acceptor_maintenance *
acceptor_maintenance_new(const struct acceptor_maintenance_options *options)
{
    struct acceptor_maintenance *m = mem_new(struct acceptor_maintenance);
    m->with = *options;
    return m;
}

void acceptor_maintenance_free(struct acceptor_maintenance *maintenance)
{
    mem_free(maintenance);
}
