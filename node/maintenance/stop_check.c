/* See stop_check.h and node/maintenance.h. */
#include "stop_check.h"

#include "base/host_role.h"
#include "base/mem.h"
#include "cluster/diagnosis.h"
#include "meta/current_voters.h"
#include "meta/ranges.h"
#include "meta/storage_class.h"
#include "node/fencing.h"
#include "node/removal.h"
#include "node_core.h"
#include "runtime/deadline.h"
#include "runtime/fan_out.h"
#include "storaged/topology.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

enum { ASKERS_MAX = 32, PEERS_MIN = 3, PROBE_PAUSE_MS = 250 };
enum { KIND_STEADY = 0x0e8 };
#define ASK_NS (2 * IO_NS_PER_S)
#define READ_NS (3 * IO_NS_PER_S)
#define CHECK_NS (10 * IO_NS_PER_S)

/* --- hosts --- */

bool stop_hosts_include(const struct stop_hosts *hosts, uint64_t id)
{
    for (uint32_t i = 0; i < hosts->count; i++) {
        if (hosts->ids[i] == id)
            return true;
    }
    return false;
}

enum err node_find_host(struct node *node, struct slice name, struct stop_hosts *hosts)
{
    const struct members *members = cluster_members(node_cluster(node));
    uint64_t id = 0;
    for (uint32_t i = 0; i < members->count; i++) {
        if (!host_is_named(members->of[i].node_id, members->of[i].address, name))
            continue;
        if (id != 0)
            return ERR_INVALID;
        id = members->of[i].node_id;
    }
    if (id == 0)
        return ERR_NOT_FOUND;
    if (!stop_hosts_include(hosts, id)) {
        assert(hosts->count < META_HOSTS_MAX);
        hosts->ids[hosts->count++] = id;
    }
    return OK;
}

struct stop_hosts stop_peers(struct node *node)
{
    struct stop_hosts peers = {0};
    if (node_cluster(node) == NULL)
        return peers;
    const struct members *members = cluster_members(node_cluster(node));
    for (uint32_t i = 0; i < members->count; i++) {
        uint64_t id = members->of[i].node_id;
        if (id == node->cluster.own_id ||
            (storage_host_roles(node->storage, id) == storage_host_roles(node->storage, 0) &&
             host_removals_find(node_removals(node), id) == NULL))
            peers.ids[peers.count++] = id;
    }
    if (peers.count < PEERS_MIN || !stop_hosts_include(&peers, node->cluster.own_id))
        peers.count = 0;
    return peers;
}

struct stop_hosts stop_offline_hosts(struct node *node)
{
    struct stop_hosts offline = {0};
    AUTO_FREE struct host_state *states = mem_alloc_array(CLUSTER_HOSTS_MAX, sizeof *states);
    uint32_t count = connections_show(cluster_connections(node_cluster(node)), states);
    for (uint32_t i = 0; i < count; i++) {
        if (!states[i].here)
            offline.ids[offline.count++] = states[i].node_id;
    }
    return offline;
}

/* --- hosts that are starting or shutting down --- */

static bool is_steady(const struct maintenance *state)
{
    return atomic_load(&state->has_started) && !atomic_load(&state->is_stopping);
}

struct unreachable_call {
    struct node *node;
    struct bytes *out;
};

/* The ids of the members with which this host cannot exchange shards and log entries now. */
static void encode_unreachable(struct io *io, void *argument)
{
    const struct unreachable_call *call = argument;
    const struct connections *connections = cluster_connections(node_cluster(call->node));
    struct stop_hosts offline = stop_offline_hosts(call->node);
    struct process_ids unreliable = connections_list_unreliable(connections);
    for (uint32_t i = 0; i < offline.count; i++) {
        struct rpc_peer *peer = connections_find(io, connections, offline.ids[i]);
        struct rpc_peer_state state = {0};
        if (peer != NULL)
            rpc_peer_get_state(peer, &state);
        /* It may have returned since the list was made. */
        if (state.connections == 0 || io_now_ns(io) > state.heard_ns + ASK_NS)
            encode_u64(call->out, offline.ids[i]);
    }
    for (uint32_t i = 0; i < unreliable.count; i++)
        encode_u64(call->out, unreliable.of[i]);
}

static enum err handle_steady(struct io *io, void *state, const struct rpc_arrival *arrival,
                              struct rpc_answer *answer)
{
    struct node *node = ((struct maintenance *)state)->node;
    (void)arrival; /* it has no fields */
    if (!is_steady(state))
        return ERR_PRECONDITION;
    io_call(io, node->home, encode_unreachable, &(struct unreachable_call){node, &answer->head});
    return OK;
}

void stop_check_serve(struct node *node)
{
    rpc_handle(cluster_rpc(node_cluster(node)), KIND_STEADY, handle_steady, node->maintenance);
}

static void note_unsteady(struct stop_check *check, struct impact_host *host)
{
    host->stops = true;
    check->unsteady.ids[check->unsteady.count++] = host->id;
}

struct steady_round {
    struct node *node;
    struct stop_check *check;
};

static void note_broken_links(struct stop_check *check, uint32_t from, struct slice unreachable)
{
    struct decoder decoder = decoder_of(unreachable);
    while (decoder.rest.bytes >= sizeof(uint64_t)) {
        const struct impact_host *host = impact_find(&check->hosts, decode_u64(&decoder));
        uint32_t to = host != NULL ? (uint32_t)(host - check->hosts.of) : from;
        check->is_broken[from][to] = check->is_broken[to][from] = to != from;
    }
}

static void ask_steady(struct io *io, uint32_t index, void *context)
{
    const struct steady_round *round = context;
    struct impact_host *host = &round->check->hosts.of[index];
    if (host->id == round->node->cluster.own_id) {
        AUTO_VALUE(bytes) own = {.max = RPC_HEAD_BYTES_MAX};
        encode_unreachable(io, &(struct unreachable_call){round->node, &own});
        note_broken_links(round->check, index, bytes_slice(&own));
        return;
    }
    struct rpc_peer *peer =
        connections_find(io, cluster_connections(node_cluster(round->node)), host->id);
    struct rpc_request request = {.kind = KIND_STEADY, .class = RPC_CONSENSUS};
    AUTO_VALUE(rpc_answer) answer = {0};
    SCOPED_TIMEOUT(io, ASK_NS);
    enum err err = peer != NULL ? rpc_call(io, peer, &request, &answer) : ERR_CLOSED;
    if (err != OK)
        note_unsteady(round->check, host);
    else
        note_broken_links(round->check, index, bytes_slice(&answer.head));
}

/* --- broken links --- */

/* 0 if it reaches all remaining hosts. Links to stopping hosts break a tie, because they show which
 * end is at fault. */
static uint32_t weigh_broken_links(const struct stop_check *check, uint32_t host)
{
    uint32_t remaining = 0, all = 0;
    for (uint32_t i = 0; i < check->hosts.count && !check->hosts.of[host].stops; i++) {
        remaining += check->is_broken[host][i] && !check->hosts.of[i].stops;
        all += check->is_broken[host][i];
    }
    return remaining > 0 ? remaining * META_HOSTS_MAX + all : 0;
}

/* A lossy link or a very slow host passes some questions, but a quorum cannot depend on it. If
 * all hosts are slow it already does, and the remedy may be a restart with higher limits. */
static void apply_diagnosis(struct io *io, struct node *node, struct stop_check *check)
{
    AUTO(diagnosis) diagnosis = connections_diagnose(io, cluster_connections(node_cluster(node)));
    if (diagnosis == NULL)
        return;
    for (uint32_t i = 0; i < check->hosts.count; i++) {
        const struct host_diagnosis *host = diagnosis_find(diagnosis, check->hosts.of[i].id);
        if (host != NULL && host->is_slow && !diagnosis->are_all_slow && !check->hosts.of[i].stops)
            note_unsteady(check, &check->hosts.of[i]);
    }
    for (uint32_t i = 0; i < diagnosis->link_count; i++) {
        const struct link_diagnosis *link = &diagnosis->links[i];
        const struct impact_host *a =
            impact_find(&check->hosts, diagnosis->hosts[link->ends[0]].node_id);
        const struct impact_host *b =
            impact_find(&check->hosts, diagnosis->hosts[link->ends[1]].node_id);
        if (link->state < LINK_LOSSY || a == NULL || b == NULL)
            continue;
        check->is_broken[a - check->hosts.of][b - check->hosts.of] = true;
        check->is_broken[b - check->hosts.of][a - check->hosts.of] = true;
    }
}

/* I491: rely only on hosts that all reach each other. One end of each broken link therefore counts
 * as stopping, and every host that checks chooses the same one. */
static void exclude_cut_off(struct stop_check *check)
{
    for (;;) {
        struct impact_host *worst = NULL;
        uint32_t most = 0;
        for (uint32_t i = 0; i < check->hosts.count; i++) {
            uint32_t weight = weigh_broken_links(check, i);
            if (weight > most ||
                (weight == most && worst != NULL && check->hosts.of[i].id < worst->id)) {
                worst = &check->hosts.of[i];
                most = weight;
            }
        }
        if (worst == NULL)
            return;
        worst->stops = true;
        check->cut_off.ids[check->cut_off.count++] = worst->id;
    }
}

/* --- reasons --- */

static __attribute__((format(printf, 3, 4))) void
add_reason(struct stop_verdict *verdict, const char *code, const char *format, ...)
{
    assert(verdict->count < STOP_REASONS_MAX);
    struct stop_reason *reason = &verdict->reasons[verdict->count++];
    va_list arguments;
    va_start(arguments, format);
    reason->code = code;
    (void)vsnprintf(reason->text, sizeof reason->text, format, arguments); /* may be cut off */
    va_end(arguments);
}

void stop_verdict_add_failure(struct stop_verdict *verdict, enum err err)
{
    add_reason(verdict, "unknown", "the cluster cannot be checked (%s); see `shale admin status`",
               err_text(err));
}

static void explain_storage(const struct storage_impact *impact, struct stop_verdict *verdict)
{
    if (impact->reads[IMPACT_ALREADY_UNAVAILABLE])
        add_reason(verdict, "data_unavailable",
                   "some objects have too few shards already; see `shale admin status`");
    if (impact->is_degraded)
        add_reason(verdict, "data",
                   "objects that lack shards would become unreadable; see `shale admin repair`");
    else if (impact->reads[IMPACT_UNAVAILABLE])
        add_reason(verdict, "data",
                   "objects would become unreadable: the other hosts have too few of their shards");
    else if (impact->exposed_classes != 0 &&
             (impact->exposed_classes >> STORAGE_CLASS_STANDARD & 1) == 0)
        add_reason(
            verdict, "new_data",
            "objects that are written until the stop could become unreadable in a storage class "
            "with little parity; see `shale admin classes`, and reset it if it is unused");
    else if (impact->exposed_classes != 0)
        add_reason(verdict, "new_data",
                   "objects that are written until the stop could become unreadable");
    if (impact->writes[IMPACT_ALREADY_UNAVAILABLE])
        add_reason(verdict, "writes_unavailable",
                   "new objects are refused already: too few drives are online and have space");
    else if (impact->writes[IMPACT_UNAVAILABLE])
        add_reason(verdict, "writes",
                   "new objects would be refused: too few drives with space would remain");
}

enum absence {
    ABSENCE_OFFLINE,
    ABSENCE_UNSTEADY,
    ABSENCE_ANNOUNCED,
    ABSENCE_CUT_OFF,
    ABSENCE_NONE
};

static enum absence absence_of(struct stop_check *check, uint64_t id)
{
    const struct impact_host *host = impact_find(&check->hosts, id);
    if (host != NULL && !host->responds)
        return ABSENCE_OFFLINE;
    if (stop_hosts_include(&check->unsteady, id))
        return ABSENCE_UNSTEADY;
    if (stop_hosts_include(&check->cut_off, id))
        return ABSENCE_CUT_OFF;
    return planned_stops_find(&check->stops, id).until_ms != 0 ? ABSENCE_ANNOUNCED : ABSENCE_NONE;
}

/* No obstacle by themselves, but usually its cause. */
static void explain_absent(struct node *node, struct stop_check *check)
{
    static const char *const words[ABSENCE_NONE][2] = {
        {"offline", "offline already"},
        {"restarting", "starting, shutting down or slow to respond"},
        {"announced", "announced to stop"},
        {"link", "has a lossy or broken link to a remaining host (see `shale admin status`)"}};
    const struct members *members = cluster_members(node_cluster(node));
    for (unsigned absence = 0; absence < ABSENCE_NONE; absence++) {
        AUTO_VALUE(bytes) list = {.max = sizeof *members};
        for (uint32_t i = 0; i < members->count; i++) {
            if (absence_of(check, members->of[i].node_id) == absence)
                bytes_append_format(&list, "%s%s", list.bytes > 0 ? ", " : "",
                                    members->of[i].address);
        }
        if (list.bytes > 0)
            add_reason(&check->verdict, words[absence][0], "%s: %.*s", words[absence][1],
                       SLICE_PRINT(bytes_slice(&list)));
    }
}

/* --- the metadata --- */

static enum impact impact_on_majority(struct impact_hosts *hosts, const struct meta_voter_set *set)
{
    struct fragment fragments[META_VOTER_SET_MAX];
    for (uint32_t i = 0; i < set->count; i++)
        fragments[i] = (struct fragment){.host = set->of[i].host,
                                         .state = !set->of[i].runs     ? FRAGMENT_OFFLINE
                                                  : set->of[i].is_full ? FRAGMENT_MISSING
                                                                       : FRAGMENT_GOOD};
    enum impact writes = impact_of(hosts, fragments, set->count, set->count / 2 + 1);
    /* Full voters are still needed for reads. */
    for (uint32_t i = 0; i < set->count; i++)
        fragments[i].state = set->of[i].runs ? FRAGMENT_GOOD : FRAGMENT_OFFLINE;
    enum impact reads = impact_of(hosts, fragments, set->count, set->count / 2 + 1);
    assert(reads <= writes);
    return writes;
}

struct range_check {
    struct meta_client *meta;
    struct impact_hosts *hosts;
    const struct range_directory *directory;
    uint32_t affected;
    uint64_t failed_group;
    enum err err;
};

static void ask_leader(struct io *io, uint32_t index, void *context)
{
    struct range_check *ranges = context;
    uint64_t group = ranges->directory->entries[index].range.group;
    struct meta_voters voters;
    if (ranges->err != OK)
        return;
    SCOPED_TIMEOUT(io, READ_NS);
    enum err err = meta_range_current_voters(io, ranges->meta, group, &voters);
    if (err != OK) {
        ranges->err = err;
        ranges->failed_group = group;
        return;
    }
    bool is_affected = impact_on_majority(ranges->hosts, &voters.current) != IMPACT_NONE;
    if (voters.former.count > 0)
        is_affected |= impact_on_majority(ranges->hosts, &voters.former) != IMPACT_NONE;
    ranges->affected += is_affected;
}

static enum err check_ranges(struct io *io, struct node *node, struct stop_check *check)
{
    AUTO(range_directory) directory = NULL;
    TRY(meta_ranges_list(io, node->meta_client, &directory));
    struct range_check ranges = {
        .meta = node->meta_client, .hosts = &check->hosts, .directory = directory};
    TRY(fan_out(io, directory->count, ASKERS_MAX, ask_leader, &ranges));
    if (ranges.affected > 0)
        add_reason(&check->verdict, "quorum",
                   "the metadata would lack a majority of working voters in %" PRIu32 " of %" PRIu32
                   " key ranges",
                   ranges.affected, directory->count);
    if (ranges.err != OK)
        add_reason(&check->verdict, "range_unavailable",
                   "key range %" PRIu64 " has no leader; see `shale admin ranges`",
                   ranges.failed_group);
    return ranges.err;
}

/* Nothing is served without a majority of the acceptors (I89). */
static void check_register(struct io *io, struct node *node, struct stop_check *check)
{
    struct node_fencing fencing = node_fencing(io, node);
    struct meta_voter_set set = {.count = fencing.acceptor_count};
    for (uint32_t i = 0; i < set.count; i++) {
        uint64_t host = fencing.acceptors[i].host;
        set.of[i] = (struct meta_voter){.host = host != 0 ? host : node->cluster.own_id,
                                        .runs = fencing.acceptors[i].is_online};
    }
    if (set.count > 0 && impact_on_majority(&check->hosts, &set) != IMPACT_NONE)
        add_reason(&check->verdict, "register",
                   "the register would lack a majority of its %" PRIu32 " acceptors", set.count);
}

/* A removal may have yet to move its votes, and any remaining host can get one. */
static void check_removals(struct node *node, struct stop_check *check)
{
    struct impact_host *staying[META_HOSTS_MAX];
    uint32_t count = 0, leaving = 0, absent = 0;
    for (struct impact_host *host = check->hosts.of; host < check->hosts.of + check->hosts.count;
         host++) {
        if (!host_roles_include(storage_host_roles(node->storage, host->id), HOST_ROLE_META))
            continue;
        if (host_removals_find(&check->removals, host->id) != NULL) {
            leaving++;
            continue;
        }
        staying[count++] = host;
        absent += host->stops || !host->responds;
    }
    uint32_t tolerated = count >= 5 ? 2 : count >= 3 ? 1 : 0;
    if (leaving == 0 || absent < tolerated)
        return;
    for (uint32_t i = 0; i < count && tolerated > 0; i++)
        staying[i]->is_needed |= !staying[i]->stops && staying[i]->responds;
    if (absent > tolerated)
        add_reason(&check->verdict, "removal",
                   "the metadata could lack a majority on the %" PRIu32
                   " hosts that remain after the removal in progress",
                   count);
}

/* --- a check --- */

void stop_check_free(struct stop_check *check)
{
    mem_free(check);
}

enum err stop_check_begin(struct io *io, struct node *node, struct stop_check **out_check)
{
    assert(io == node->home);
    assert(node_cluster(node) != NULL);
    AUTO(stop_check) check = mem_new(struct stop_check);
    TRY(WITH_TIMEOUT(io, READ_NS, meta_planned_stops_find(io, node->meta_client, &check->stored)));
    TRY(WITH_TIMEOUT(io, READ_NS, meta_removals_find(io, node->meta_client, &check->removals)));
    const struct members *members = cluster_members(node_cluster(node));
    for (uint32_t i = 0; i < members->count; i++) {
        struct planned_stop stop = planned_stops_find(&check->stored, members->of[i].node_id);
        if (member_has_restarted(stop.starts, members->of[i].starts))
            stop = (struct planned_stop){.host = stop.host};
        if (!planned_stop_is_announced(stop, io_wall_ms(io))) {
            stop.until_ms = 0;
            stop.is_forced = false;
        }
        if (stop.until_ms != 0 || stop.is_terminating)
            check->stops.of[check->stops.count++] = stop;
        check->hosts.of[check->hosts.count++] =
            (struct impact_host){.id = stop.host, .stops = stop.until_ms != 0};
        if (stop.host == node->cluster.own_id && !is_steady(node->maintenance))
            note_unsteady(check, &check->hosts.of[i]);
    }
    *out_check = TAKE(check);
    return OK;
}

static enum err find_obstacles(struct io *io, struct node *node, struct stop_check *check)
{
    /* First, so that the drives of a steady host are reported as they were after its start. */
    TRY(fan_out(io, check->hosts.count, META_HOSTS_MAX, ask_steady,
                &(struct steady_round){node, check}));
    apply_diagnosis(io, node, check);
    exclude_cut_off(check);
    SCOPED_TIMEOUT(io, CHECK_NS);
    struct storage_impact impact;
    TRY(impact_poll(io, node->storage, &check->hosts));
    TRY(check_ranges(io, node, check));
    check_register(io, node, check);
    check_removals(node, check);
    TRY(storage_impact(io, node->storage, &check->hosts, &impact));
    explain_storage(&impact, &check->verdict);
    return OK;
}

enum err stop_check_run(struct io *io, struct node *node, struct stop_check *check)
{
    assert(check->verdict.count == 0);
    enum err err = find_obstacles(io, node, check);
    if (err != OK)
        stop_verdict_add_failure(&check->verdict, err);
    if (check->verdict.count > 0)
        explain_absent(node, check);
    return err;
}

void node_can_stop(struct io *io, struct node *node, const struct stop_hosts *hosts,
                   struct stop_verdict *out_verdict)
{
    AUTO(stop_check) check = NULL;
    out_verdict->count = 0;
    if (node_cluster(node) == NULL) {
        add_reason(out_verdict, "single_host", "this server has no other hosts");
        return;
    }
    enum err err = stop_check_begin(io, node, &check);
    if (err == OK)
        err = stop_check_add(check, hosts);
    if (err != OK) {
        stop_verdict_add_failure(out_verdict, err);
        return;
    }
    (void)stop_check_run(io, node, check); /* the verdict has the error */
    *out_verdict = check->verdict;
}

enum err stop_check_add(struct stop_check *check, const struct stop_hosts *hosts)
{
    for (uint32_t i = 0; i < hosts->count; i++) {
        struct impact_host *host = impact_find(&check->hosts, hosts->ids[i]);
        if (host == NULL)
            return ERR_STALE;
        host->stops = true;
    }
    return OK;
}

/* --- the probe --- */

struct probe_call {
    struct maintenance *maintenance;
    bool can_stop;
};

/* A caller takes only the result of a check that began after it arrived. */
static void probe_at_home(struct io *io, void *argument)
{
    struct probe_call *call = argument;
    struct maintenance *state = call->maintenance;
    uint64_t arrival = state->probes;
    SCOPED_TIMEOUT(io, CHECK_NS);
    if (fiber_mutex_lock(io, &state->probing) != OK)
        return;
    if (state->probes == arrival) {
        struct stop_hosts self = {.count = 1, .ids = {state->node->cluster.own_id}};
        struct stop_verdict verdict;
        if (io_now_ns(io) - state->probed_ns < PROBE_PAUSE_MS * IO_NS_PER_MS)
            (void)io_sleep_ms(io, PROBE_PAUSE_MS); /* the check then fails too */
        state->probes++;
        node_can_stop(io, state->node, &self, &verdict);
        state->can_stop = verdict.count == 0;
        state->probed_ns = io_now_ns(io);
    }
    call->can_stop = state->can_stop;
    fiber_mutex_unlock(io, &state->probing);
}

bool node_can_stop_self(struct io *io, struct node *node)
{
    if (storage_host_roles(node->storage, 0) == HOST_ROLE_GATEWAY)
        return true;
    struct probe_call call = {.maintenance = node->maintenance};
    io_call(io, node->home, probe_at_home, &call);
    return call.can_stop;
}
