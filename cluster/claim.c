/* Before a starting host writes anything, it asks every address that it knows whether its node id
 * or seat is in use, outdated or removed (I430). An objection stops it. Silence does not, so that
 * hosts can move, and can start after a power failure.
 *
 * A running host asks in the same way before it takes its seat back from a replacement (I138). */
#include "base/log.h"
#include "base/mem.h"
#include "cluster_core.h"
#include "runtime/deadline.h"

#include <inttypes.h>

enum {
    CLAIM_VERSION = 1,
    QUORUM_POLL_MS = 1000,
    QUORUM_POLLS_MIN = 5, /* in a row: a leader notices within that time that it has no majority */
    QUORUM_POLLS_MAX = 20,
    RETURN_POLLS_MAX = 3,                      /* a single probe may time out */
    WITNESSES_MAX = 3 * CLUSTER_HOSTS_MAX + 1, /* listed, stored, endpoints, and its own */
};
#define CLAIM_NS ((INQUIRY_ROUNDS_MAX + 1) * PROBE_NS)

struct claim {
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    uint64_t node_id; /* 0: its drives are empty */
    uint64_t life;
    char address[HOST_ADDRESS_BYTES_MAX];
    bool stays_out; /* to protect changes that the witnesses lack (I426) */
};

struct verdict {
    uint64_t starts, life;              /* the last start known of this node id; zeros: none */
    char rival[HOST_ADDRESS_BYTES_MAX]; /* of the running incumbent; empty: there is none */
    bool has_quorum;
};

enum return_ruling {
    RETURN_NEEDLESS, /* no other member has the claimant's address */
    RETURN_ADMITTED,
    RETURN_DENIED,
};

static void walk_claim(struct codec *codec, struct claim *claim)
{
    codec_version(codec, CLAIM_VERSION);
    codec_raw(codec, claim->cluster_id, sizeof claim->cluster_id);
    codec_u64(codec, &claim->node_id);
    codec_u64(codec, &claim->life);
    codec_text(codec, claim->address, sizeof claim->address);
    CODEC_NUMBER(codec, claim->stays_out, 1);
}

static void walk_verdict(struct codec *codec, struct verdict *verdict)
{
    codec_u64(codec, &verdict->starts);
    codec_u64(codec, &verdict->life);
    codec_text(codec, verdict->rival, sizeof verdict->rival);
    CODEC_NUMBER(codec, verdict->has_quorum, 1);
}

/* --- the witness --- */

static enum err read_claim(const struct cluster *cluster, struct slice request, struct claim *claim)
{
    struct codec codec = codec_reader(request);
    walk_claim(&codec, claim);
    TRY(codec_finish(&codec, "claim"));
    bool is_ours = memcmp(claim->cluster_id, cluster->hello.cluster_id, CLUSTER_ID_BYTES) == 0;
    return is_ours ? OK : ERR_MISMATCH;
}

/* Of a member, or of the claimant's replacement that has since been removed. */
static bool wants_place_of_another(struct cluster *cluster, const struct claim *claim)
{
    bool is_vacated = members_find(&cluster->replaced, claim->node_id) != NULL &&
                      tombstones_have_address(&cluster->tombstones, claim->address);
    return members_find(&cluster->members, claim->node_id) == NULL &&
           (members_find_address(&cluster->members, claim->address) != NULL || is_vacated);
}

enum err cluster_judge_return(struct io *io, struct cluster *cluster,
                              const struct rpc_arrival *arrival, struct bytes *out_response)
{
    struct claim claim = {0};
    TRY(read_claim(cluster, arrival->head, &claim));
    enum return_ruling ruling = RETURN_NEEDLESS;
    if (wants_place_of_another(cluster, &claim)) {
        struct probe probe;
        bool is_reached =
            probe_open(io, cluster, claim.address, &probe) == OK && probe.hello.life == claim.life;
        probe_close(io, cluster, &probe);
        ruling =
            cluster_admits_return(cluster, claim.node_id, claim.life, claim.address, is_reached)
                ? RETURN_ADMITTED
                : RETURN_DENIED;
    }
    if (ruling == RETURN_DENIED) /* this host may have joined after the replacement */
        sightings_note_replaced(io, cluster, claim.node_id, claim.address, arrival->peer->address);
    encode_u8(out_response, (uint8_t)ruling);
    return OK;
}

enum err cluster_judge_claim(struct io *io, struct cluster *cluster,
                             const struct rpc_arrival *arrival, struct bytes *out_response)
{
    struct claim claim = {0};
    struct verdict verdict = {0};
    TRY(read_claim(cluster, arrival->head, &claim));
    if (wants_place_of_another(cluster, &claim) &&
        members_find(&cluster->replaced, claim.node_id) != NULL)
        sightings_note_replaced(io, cluster, claim.node_id, claim.address, arrival->peer->address);
    const struct member *known = cluster_last_start(cluster, claim.node_id);
    if (known != NULL)
        verdict = (struct verdict){.starts = known->starts, .life = known->life};
    const struct member *incumbent = members_find(&cluster->members, claim.node_id);
    if (incumbent == NULL)
        incumbent = members_find_address(&cluster->members, claim.address);
    if (incumbent != NULL) {
        memcpy(verdict.rival, incumbent->address, sizeof verdict.rival);
        if (incumbent->node_id != cluster->hello.node_id &&
            incumbent_await(io, cluster, incumbent, claim.life) != ERR_EXISTS)
            verdict.rival[0] = '\0';
    }
    if (claim.stays_out && verdict.rival[0] == '\0')
        cluster->withdrawn_life = verdict.life;
    verdict.has_quorum = cluster->has_quorum != NULL && cluster->has_quorum(cluster->context);
    struct codec codec = codec_writer(out_response);
    walk_verdict(&codec, &verdict);
    return OK;
}

/* --- the claimant --- */

struct witness {
    struct poll *poll;
    char address[HOST_ADDRESS_BYTES_MAX];
};

struct poll {
    struct cluster *cluster;
    struct claim claim;
    char rival[HOST_ADDRESS_BYTES_MAX];
    uint64_t missed_start; /* the latest that the drives do not know of; 0: none */
    const char *objector;  /* has recorded it */
    bool has_quorum;       /* according to any witness */
    bool may_return;       /* likewise */
    const char *denier;    /* of its return; NULL: none */
    uint32_t count;
    struct witness witnesses[WITNESSES_MAX];
};

static enum err send_claim(struct io *io, struct poll *poll, struct rpc_peer *peer, uint16_t kind,
                           struct rpc_answer *out_answer)
{
    AUTO_VALUE(bytes) head = {.max = RPC_HEAD_BYTES_MAX};
    struct codec codec = codec_writer(&head);
    walk_claim(&codec, &poll->claim);
    struct rpc_request request = {.kind = kind, .head = bytes_slice(&head)};
    return WITH_DETACHED_TIMEOUT(io, CLAIM_NS, rpc_call(io, peer, &request, out_answer));
}

static void ask_ruling(struct io *io, const struct witness *witness, struct rpc_peer *peer)
{
    struct poll *poll = witness->poll;
    AUTO_VALUE(rpc_answer) answer = {0};
    enum err err = send_claim(io, poll, peer, KIND_RETURN, &answer);
    uint8_t ruling = err == OK && answer.head.bytes == 1 ? answer.head.data[0] : RETURN_NEEDLESS;
    poll->may_return |= ruling == RETURN_ADMITTED;
    bool is_replacement = strcmp(witness->address, poll->claim.address) == 0;
    if (ruling == RETURN_DENIED && (poll->denier == NULL || !is_replacement)) /* for the message */
        poll->denier = witness->address;
}

static void ask_verdict(struct io *io, const struct witness *witness, struct rpc_peer *peer)
{
    struct poll *poll = witness->poll;
    AUTO_VALUE(rpc_answer) answer = {0};
    struct verdict verdict = {0};
    if (send_claim(io, poll, peer, KIND_CLAIM, &answer) != OK)
        return;
    struct codec codec = codec_reader(bytes_slice(&answer.head));
    walk_verdict(&codec, &verdict);
    if (codec_finish(&codec, "verdict on a claim") != OK)
        return;
    if (verdict.rival[0] != '\0')
        memcpy(poll->rival, verdict.rival, sizeof poll->rival);
    poll->has_quorum |= verdict.has_quorum;
    if (start_count_lacks(poll->cluster, verdict.starts, verdict.life) &&
        verdict.starts > poll->missed_start) {
        poll->missed_start = verdict.starts;
        poll->objector = witness->address;
    }
}

static void ask_fiber(struct io *io, void *argument)
{
    const struct witness *witness = argument;
    struct poll *poll = witness->poll;
    struct cluster *cluster = poll->cluster;
    struct probe probe;
    enum err err = probe_open(io, cluster, witness->address, &probe);
    for (uint32_t i = 0; i < cluster->seed_count; i++) {
        if (strcmp(cluster->list.hosts[cluster->seeds[i].place], witness->address) == 0)
            cluster->seeds[i].is_silent = err == ERR_TIMEOUT;
    }
    if (err == OK && probe.hello.life != poll->claim.life) {
        if (poll->claim.node_id != 0 && probe.hello.node_id == poll->claim.node_id)
            memcpy(poll->rival, witness->address, sizeof poll->rival);
        ask_verdict(io, witness, probe.peer);
        if (cluster->was_member || cluster->has_met)
            ask_ruling(io, witness, probe.peer);
        cluster_ask_if_removed(io, cluster, probe.peer);
    }
    probe_close(io, cluster, &probe);
}

static void add_witness(struct poll *poll, const char address[HOST_ADDRESS_BYTES_MAX])
{
    /* This process has bound its IP address, but its name may also lead to another one. */
    bool is_needless = strcmp(address, poll->claim.address) == 0 && host_address_is_number(address);
    for (uint32_t i = 0; i < poll->count; i++)
        is_needless |= strcmp(poll->witnesses[i].address, address) == 0;
    if (is_needless)
        return;
    assert(poll->count < WITNESSES_MAX);
    poll->witnesses[poll->count].poll = poll;
    memcpy(poll->witnesses[poll->count++].address, address, HOST_ADDRESS_BYTES_MAX);
}

static enum err ask_witnesses(struct io *io, struct poll *poll)
{
    const struct cluster *cluster = poll->cluster;
    add_witness(poll, cluster->list.own_address);
    for (uint32_t i = 0; i < cluster->list.count; i++)
        add_witness(poll, cluster->list.hosts[i]);
    for (uint32_t i = 0; i < cluster->members.count; i++) {
        char endpoint[HOST_ADDRESS_BYTES_MAX] = "";
        add_witness(poll, cluster->members.of[i].address);
        if (probe_find_endpoint(io, cluster, &cluster->members.of[i], endpoint))
            add_witness(poll, endpoint);
    }
    struct fiber_group asking;
    fiber_group_init(&asking);
    enum err err = OK;
    for (uint32_t i = 0; i < poll->count && err == OK; i++)
        err = fiber_group_spawn(io, &asking, ask_fiber, &poll->witnesses[i]);
    fiber_group_wait(io, &asking);
    return io_canceled(io) ? ERR_CANCELED : err;
}

static enum err ask_until_admitted(struct io *io, struct poll *poll)
{
    TRY(ask_witnesses(io, poll));
    for (uint32_t i = 1; i < RETURN_POLLS_MAX && poll->denier != NULL && poll->rival[0] == '\0';
         i++) {
        poll->denier = NULL;
        TRY(io_sleep_ms(io, QUORUM_POLL_MS));
        TRY(ask_witnesses(io, poll));
    }
    return OK;
}

static enum err check_objections(const struct poll *poll)
{
    if (poll->cluster->was_removed)
        return ERR_FENCED;
    if (poll->denier != NULL) {
        log_error("cluster: cannot join: this host was replaced, and %s does not find it at %s; "
                  "keep it stopped. To undo that, stop the replacement and give this machine "
                  "the name. To run both, start this one at a new address",
                  poll->denier, poll->claim.address);
        return ERR_MISMATCH;
    }
    if (poll->rival[0] != '\0') {
        log_error("cluster: cannot join: this host is already running at %s; stop that server "
                  "first if this one is to take its place. Copies for a restore drill need "
                  "another SHALE_CLUSTER_SECRET",
                  poll->rival);
        return ERR_MISMATCH;
    }
    return OK;
}

/* I432: the votes are given up only if the metadata works without them. */
static enum err await_quorum(struct io *io, struct poll *poll)
{
    for (uint32_t i = 0, in_a_row = 0; i < QUORUM_POLLS_MAX; i++) {
        in_a_row = poll->has_quorum ? in_a_row + 1 : 0;
        if (in_a_row == QUORUM_POLLS_MIN)
            return OK;
        poll->has_quorum = false;
        TRY(io_sleep_ms(io, QUORUM_POLL_MS));
        TRY(ask_witnesses(io, poll));
        TRY(check_objections(poll));
    }
    log_error("cluster: cannot join: this host's drives are outdated copies, and the other hosts "
              "lack a majority of the voters, so --accept-loss has changed nothing; start the "
              "offline hosts, or run `shale recover`");
    return ERR_STALE;
}

static enum err refuse_start(const struct poll *poll)
{
    if (poll->cluster->has_conflict)
        log_error("cluster: cannot join: this host has changes that the other hosts lack, so those "
                  "were restored from older copies. To keep the changes, stop those hosts, give "
                  "them their original drives, and delete the file " CLUSTER_CONFLICT_FILE
                  " from this host's drives. To erase the changes, start this host once with "
                  "--accept-loss");
    else
        log_error("cluster: cannot join: this host's drives are outdated copies; start it with its "
                  "current drives, on which %s has seen it run. To use these instead, start it "
                  "once with --accept-loss, which erases the objects that the other hosts do not "
                  "know. If those hosts are the restored ones, stop them instead",
                  poll->objector);
    return ERR_STALE;
}

static enum err conclude(struct io *io, struct poll *poll)
{
    struct cluster *cluster = poll->cluster;
    TRY(check_objections(poll));
    if (poll->missed_start == 0 && !cluster->has_conflict)
        return OK;
    if (cluster->discard_votes == NULL)
        return refuse_start(poll);
    TRY(await_quorum(io, poll));
    TRY(cluster->discard_votes(io, cluster->context));
    cluster->lineage.count = 0;
    start_count_forget_others(cluster);
    if (cluster->hello.starts <= poll->missed_start)
        cluster->hello.starts = poll->missed_start + 1;
    return OK;
}

static struct poll *poll_new(struct cluster *cluster, uint64_t node_id)
{
    struct poll *poll = mem_new(struct poll);
    poll->cluster = cluster;
    poll->claim =
        (struct claim){.node_id = node_id,
                       .life = cluster->hello.life,
                       .stays_out = cluster->has_conflict && cluster->discard_votes == NULL};
    memcpy(poll->claim.cluster_id,
           node_id != 0 ? cluster->hello.cluster_id : cluster_id_of(cluster), CLUSTER_ID_BYTES);
    memcpy(poll->claim.address, cluster->list.own_address, sizeof poll->claim.address);
    return poll;
}

enum err cluster_claim(struct io *io, struct cluster *cluster, uint64_t node_id)
{
    struct poll *poll = poll_new(cluster, node_id);
    enum err err = ask_until_admitted(io, poll);
    if (err == OK)
        err = conclude(io, poll);
    mem_free(poll);
    return err;
}

/* A restart ends in a refusal, so that no member that has missed the replacement keeps this host.
 * At an IP address it would pass for the operator's wish, so there the process stays. */
static void give_up_seat(struct cluster *cluster)
{
    cluster->has_lost_seat = true;
    if (host_address_is_number(cluster->list.own_address))
        log_error("cluster: this host was replaced while it was running, and stays out; turn this "
                  "machine off. To undo that, stop the replacement and restart this server");
    else
        cluster->is_displaced = true;
}

bool cluster_may_rejoin(struct io *io, struct cluster *cluster)
{
    if (cluster->has_lost_seat)
        return false;
    struct poll *poll = poll_new(cluster, cluster->hello.node_id);
    enum err err = ask_until_admitted(io, poll);
    if (err == OK && poll->denier != NULL)
        give_up_seat(cluster);
    mem_free(poll);
    return err == OK && !cluster->has_lost_seat;
}

void cluster_contest_seat(struct io *io, struct cluster *cluster)
{
    if (!cluster->is_seat_contested || cluster->has_lost_seat)
        return;
    struct poll *poll = poll_new(cluster, cluster->hello.node_id);
    enum err err = ask_until_admitted(io, poll);
    if (err == OK && poll->denier != NULL)
        give_up_seat(cluster);
    else if (err == OK && poll->may_return)
        cluster_take_seat_back(io, cluster);
    cluster->is_seat_contested = false; /* without a ruling, the next table raises it again */
    mem_free(poll);
}
