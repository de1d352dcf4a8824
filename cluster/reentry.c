/* A member whose drives lack the host file has lost its key, its count of starts and the member
 * table, but not its data. Release 0.13.0 left such drives for minutes after a replacement, and a
 * crash just after formatting still can.
 *
 * The others refuse its new key, so it calls them as a guest, the way that a gateway does, and
 * every release admits that. It fetches its last entry before it claims its identity, and hands in
 * the new entry once that is durable (I562). */
#include "base/log.h"
#include "base/mem.h"
#include "cluster_core.h"
#include "rpc/gateway_id.h"
#include "rpc/quiet.h"
#include "runtime/deadline.h"

enum { ASK_MS = 200 };
#define CALL_NS (2 * IO_NS_PER_S)
/* Added to a witness's count, which may be months behind that of another member. */
#define STARTS_MARGIN (UINT64_C(1) << 24)
/* For a witness that is not listed: more than a host counts in its lifetime. */
#define STARTS_UNKNOWN (UINT64_C(1) << 31)

struct guest {
    struct rpc *rpc;
    struct rpc_peer *peer;
};

/* It shows the host's own incarnation back to it, and so fences nobody (I430). */
static enum err guest_open(struct io *io, struct cluster *cluster, const char *address,
                           const struct hello *host, struct guest *guest)
{
    struct hello hello = {.life = ~cluster->hello.life, .incarnation = host->incarnation};
    memcpy(hello.cluster_id, cluster->hello.cluster_id, CLUSTER_ID_BYTES);
    hello.node_id = gateway_id_from(hello.life);
    TRY(cluster_open_rpc(io, cluster, NULL, &hello, probe_judge, &guest->rpc));
    guest->peer = rpc_peer_new(io, guest->rpc, address);
    rpc_peer_set_quiet(guest->peer);
    return OK;
}

static void guest_close(struct io *io, const struct guest *guest)
{
    if (guest->rpc == NULL)
        return;
    rpc_peer_free(io, guest->peer);
    rpc_free(io, guest->rpc);
}

/* Sends `table`, and replaces it with the host's. */
static enum err guest_exchange(struct io *io, const struct guest *guest, struct members *table)
{
    AUTO_VALUE(bytes) text = {.max = RPC_HEAD_BYTES_MAX};
    AUTO_VALUE(rpc_answer) answer = {0};
    struct codec codec = codec_writer(&text);
    members_walk(&codec, table);
    struct rpc_request request = {.kind = KIND_MEMBERS, .head = bytes_slice(&text)};
    TRY(WITH_DETACHED_TIMEOUT(io, CALL_NS, rpc_call(io, guest->peer, &request, &answer)));
    codec = codec_reader(bytes_slice(&answer.head));
    members_walk(&codec, table);
    return codec_finish(&codec, "cluster members");
}

/* --- before the claim --- */

struct recall {
    struct cluster *cluster;
    uint32_t next_seed;
    uint32_t answers;
    bool has_met_member; /* one that has a table */
    bool is_outdated;
    struct members table; /* with the latest entry of this host; empty: nobody has one */
};

static enum err fetch_table(struct io *io, struct recall *recall, const struct guest *guest,
                            struct members *table)
{
    struct cluster *cluster = recall->cluster;
    TRY(guest_exchange(io, guest, table));
    bool is_outdated = false;
    if (cluster->check_outdated != NULL) /* a member that does not respond is asked again */
        TRY(cluster->check_outdated(io, cluster->context, guest->peer, &is_outdated));
    recall->is_outdated |= is_outdated;
    const struct member *entry = members_find(table, cluster->hello.node_id);
    const struct member *latest = members_find(&recall->table, cluster->hello.node_id);
    if (entry != NULL && (latest == NULL || entry->starts > latest->starts))
        recall->table = *table;
    recall->has_met_member |= table->count > 0;
    return OK;
}

static void recall_fiber(struct io *io, void *argument)
{
    struct recall *recall = argument;
    struct cluster *cluster = recall->cluster;
    const char *address = cluster->list.hosts[cluster->seeds[recall->next_seed++].place];
    AUTO_FREE struct members *table = mem_new(struct members);
    struct probe probe;
    struct guest guest = {0};
    enum err err = probe_open(io, cluster, address, &probe);
    if (err == OK && probe.hello.node_id != 0 && !cluster_is_foreign(cluster, &probe.hello)) {
        err = guest_open(io, cluster, address, &probe.hello, &guest);
        if (err == OK)
            err = fetch_table(io, recall, &guest, table);
    }
    recall->answers += err == OK;
    guest_close(io, &guest);
    probe_close(io, cluster, &probe);
}

/* With a partial table, a replacement would join beside its predecessor, and too few voters would
 * be wanted. A host without data may never have joined, and learns the table when it does. */
static bool has_heard_enough(const struct recall *recall)
{
    const struct cluster *cluster = recall->cluster;
    return recall->table.count > 0 || recall->answers == cluster->seed_count ||
           (recall->has_met_member && cluster->founding.own.state != FOUNDING_MEMBER);
}

static enum err ask_seeds(struct io *io, struct recall *recall)
{
    struct fiber_group asking;
    fiber_group_init(&asking);
    for (;;) {
        recall->next_seed = recall->answers = 0;
        for (uint32_t i = 0; i < recall->cluster->seed_count; i++)
            (void)fiber_group_spawn(io, &asking, recall_fiber, recall); /* in the next round */
        fiber_group_wait(io, &asking);
        if (has_heard_enough(recall))
            return OK;
        cluster_complain(io, recall->cluster, "waiting for a host that knows this one");
        TRY(io_sleep_ms(io, ASK_MS));
    }
}

/* Then the file was not lost, and the claim tells whether it is an outdated copy. */
static bool is_own_entry(struct cluster *cluster, const struct member *entry)
{
    const struct member *own = members_find(&cluster->members, entry->node_id);
    return own != NULL && (own->number == entry->number ||
                           memcmp(entry->key, cluster->key, sizeof entry->key) == 0);
}

static void continue_from(struct cluster *cluster, struct recall *recall)
{
    const struct member *entry = members_find(&recall->table, cluster->hello.node_id);
    if (entry != NULL ? is_own_entry(cluster, entry)
                      : cluster->founding.own.state != FOUNDING_MEMBER)
        return;
    cluster->lineage.count = 0;
    if (entry != NULL) {
        cluster->members = recall->table;
        cluster->was_member = true;
    }
    if (recall->is_outdated)
        return; /* with its low count, the claim refuses it */
    uint64_t starts =
        entry != NULL ? entry->starts + STARTS_MARGIN + 1 : cluster->hello.starts | STARTS_UNKNOWN;
    if (cluster->hello.starts < starts)
        cluster->hello.starts = starts;
    log_warn("cluster: the drives lack the host file, as after a crash that followed their "
             "replacement; rejoining with a new key");
}

enum err reentry_recall(struct io *io, struct cluster *cluster)
{
    assert(cluster->hello.node_id != 0);
    assert(!cluster->has_met);
    AUTO_FREE struct recall *recall = mem_new(struct recall);
    recall->cluster = cluster;
    TRY(ask_seeds(io, recall));
    continue_from(cluster, recall);
    return OK;
}

/* --- after joining --- */

void reentry_introduce(struct io *io, struct cluster *cluster, struct rpc_peer *peer,
                       const char *address)
{
    struct rpc_peer_state state;
    rpc_peer_get_state(peer, &state);
    if (cluster->is_gateway || cluster->is_entry_pending ||
        strstr(state.trouble, HELLO_KEY_REFUSAL) == NULL)
        return;
    AUTO_FREE struct members *table = mem_copy(&cluster->members, sizeof *table);
    struct probe probe;
    struct guest guest = {0};
    if (probe_open(io, cluster, address, &probe) == OK &&
        guest_open(io, cluster, address, &probe.hello, &guest) == OK)
        (void)guest_exchange(io, &guest, table); /* or after the next refusal */
    guest_close(io, &guest);
    probe_close(io, cluster, &probe);
}
