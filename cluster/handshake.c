/* Decides whether the other side of a connection is admitted, and as which member. */
#include "base/mem.h"
#include "cluster/no_secret.h"
#include "cluster_core.h"

#include <inttypes.h>

/* Part of the protocol: the refused process recognizes it. */
#define COPY_REFUSAL "process %016" PRIx64 " uses copies of the drives of a running host"

struct judgement {
    struct cluster *cluster;
    struct rpc_identity *peer;
    struct bytes *out_reason;
    uint64_t whom; /* was to be reached; 0: anybody */
    enum err result;
};

/* A member that is still starting shows no cluster id, but the table knows it. */
static bool is_of_this_cluster(struct cluster *cluster, const struct hello *hello)
{
    if (!cluster_id_is_set(hello->cluster_id))
        return members_find(&cluster->members, hello->node_id) != NULL;
    return memcmp(hello->cluster_id, cluster->hello.cluster_id, CLUSTER_ID_BYTES) == 0;
}

/* I34. A connection to a member is refused outright, because the caller sends on it whatever id the
 * other side has. */
static void judge_incarnation(struct io *io, struct judgement *judgement, const struct hello *hello,
                              bool *member)
{
    struct cluster *cluster = judgement->cluster;
    if (cluster->admit == NULL)
        return;
    bool is_listed = members_find(&cluster->members, hello->node_id) != NULL;
    struct cluster_visitor visitor = {.is_of_cluster = is_of_this_cluster(cluster, hello),
                                      .member = is_listed ? hello->node_id : 0,
                                      .address = judgement->peer->address,
                                      .incarnation = hello->incarnation,
                                      .format_version =
                                          judgement->peer->version_max + RPC_FORMAT_VERSION_OFFSET};
    enum err err = cluster->admit(io, cluster->admit_context, &visitor, judgement->out_reason);
    if (err != OK)
        *member = false;
    if (err == ERR_STALE && judgement->whom == 0)
        bytes_clear(judgement->out_reason);
    else
        judgement->result = err;
}

/* I407. A member that has proved its key does not depend on the DNS. */
static bool is_stranger(struct io *io, struct cluster *cluster, const struct rpc_identity *peer)
{
    if (peer->called != NULL || !slice_equal_text(cluster_secret(cluster), CLUSTER_NO_SECRET))
        return false;
    for (uint32_t i = 0; i < cluster->members.count && host_key_is_set(peer->key); i++) {
        if (memcmp(cluster->members.of[i].key, peer->key, HOST_KEY_BYTES) == 0)
            return false;
    }
    return !host_list_resolves_to(io, &cluster->list, peer->address);
}

bool cluster_is_refused_as_copy(const struct cluster *cluster, struct rpc_peer *peer)
{
    struct rpc_peer_state state;
    AUTO_STRING refusal = mem_format(COPY_REFUSAL, cluster->hello.life);
    rpc_peer_get_state(peer, &state);
    return strstr(state.trouble, refusal) != NULL;
}

uint64_t cluster_find_objector(struct io *io, struct cluster *cluster)
{
    AUTO_STRING refusal = mem_format(HELLO_OUTDATED_REFUSAL, cluster->hello.life);
    for (uint32_t i = 0; i < cluster->members.count; i++) {
        uint64_t id = cluster->members.of[i].node_id;
        struct rpc_peer *peer = connections_find(io, cluster->connections, id);
        struct rpc_peer_state state = {0};
        if (peer != NULL)
            rpc_peer_get_state(peer, &state);
        uint64_t life = cluster->members.of[i].life;
        bool refuses = strstr(state.trouble, refusal) != NULL;
        /* Its later changes remain when it stops, so the refusal stands until it connects. */
        if (refuses)
            cluster->refuser_life = life;
        else if (cluster->refuser_life == life && state.connections > 0)
            cluster->refuser_life = 0;
        if (refuses ||
            (life != 0 && (cluster->withdrawn_life == life || cluster->refuser_life == life)))
            return id;
    }
    return 0;
}

/* I431, I432. A starting host is judged too: its incarnation could fence this one, and
 * a connection to it outlasts its start. */
static enum err judge_process(struct io *io, const struct judgement *judgement,
                              const struct hello *hello, bool is_member)
{
    struct cluster *cluster = judgement->cluster;
    const struct member *known = members_find(&cluster->members, hello->node_id);
    enum err err = OK;
    if (known != NULL && known->life != hello->life)
        err = hello->node_id == cluster->hello.node_id
                  ? ERR_EXISTS
                  : incumbent_await(io, cluster, known, hello->life);
    if (err == ERR_EXISTS)
        bytes_append_format(judgement->out_reason, COPY_REFUSAL, hello->life);
    TRY(err);
    known = cluster_last_start(cluster, hello->node_id);
    bool carries_votes = is_member || judgement->whom != 0;
    return known != NULL && carries_votes ? hello_judge_start(known, hello, judgement->out_reason)
                                          : OK;
}

/* If all members that this host knows were replaced, only their successors can tell it so. */
static void note_successor(struct cluster *cluster, uint64_t node_id)
{
    const struct member *called = members_find(&cluster->members, node_id);
    for (uint32_t i = 0; called != NULL && i < cluster->seed_count; i++) {
        struct seed *seed = &cluster->seeds[i];
        seed->has_successor |= strcmp(cluster->list.hosts[seed->place], called->address) == 0;
    }
}

static void judge_at_home(struct io *io, void *argument)
{
    struct judgement *judgement = argument;
    struct cluster *cluster = judgement->cluster;
    struct rpc_identity *peer = judgement->peer;
    struct hello hello = {0};
    bool member = false;
    struct codec codec = codec_reader(peer->hello);
    hello_walk(&codec, &hello);
    if (is_stranger(io, cluster, peer)) {
        bytes_append_text(
            judgement->out_reason,
            "the cluster has no secret, so it admits only the addresses of its listed hosts; "
            "check that the DNS resolves their names, or set MINIO_ROOT_USER and "
            "MINIO_ROOT_PASSWORD on every host");
        judgement->result = ERR_MISMATCH;
        return;
    }
    struct hello own = cluster->hello;
    if (!cluster->has_met && peer->called != NULL)
        memset(own.cluster_id, 0, sizeof own.cluster_id); /* as it was shown */
    judgement->result = codec_finish(&codec, "hello");
    if (judgement->result != OK)
        bytes_append_text(judgement->out_reason, "the hosts run incompatible releases");
    else
        judgement->result = hello_judge(&own, &cluster->members, cluster_secret(cluster), &hello,
                                        peer->key, &member, judgement->out_reason);
    if (judgement->result == OK && judgement->whom != 0 && judgement->whom != hello.node_id) {
        if (member)
            note_successor(cluster, judgement->whom);
        bytes_append_text(judgement->out_reason, "a different host responds at this address");
        judgement->result = ERR_MISMATCH;
    }
    if (judgement->result == OK)
        judgement->result = judge_process(io, judgement, &hello, member);
    /* The handshake completes, so that a removed host can ask why it is no member. */
    if (tombstones_have_id(&cluster->tombstones, hello.node_id))
        member = false;
    else if (judgement->result == OK)
        judge_incarnation(io, judgement, &hello, &member);
    peer->id = member ? hello.node_id : 0;
    for (uint32_t i = 0; i < cluster->seed_count; i++) {
        if (cluster->seeds[i].peer == peer->called)
            cluster->seeds[i].node_id = peer->id;
    }
}

enum err cluster_judge(struct io *io, void *context, struct rpc_identity *peer,
                       struct bytes *out_reason)
{
    struct cluster *cluster = context;
    struct judgement judgement = {.cluster = cluster, .peer = peer, .out_reason = out_reason};
    if (peer->called != NULL && cluster->connections != NULL)
        judgement.whom = connections_whom(io, cluster->connections, peer->called);
    io_call(io, cluster->home, judge_at_home, &judgement);
    return judgement.result;
}
