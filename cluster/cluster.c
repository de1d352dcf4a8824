/* See cluster/cluster.h. What belongs to the cluster is touched on its home reactor alone; judges
 * and handlers, which run on any, go there. */
#include "cluster/cluster.h"
#include "base/log.h"
#include "base/mem.h"
#include "cluster/endpoints.h"
#include "cluster/host_file.h"
#include "cluster_core.h"
#include "kept.h"
#include "key_wrap.h"
#include "runtime/deadline.h"
#include "runtime/task.h"
#include <assert.h>
#include <openssl/crypto.h>
#include <stdio.h>

enum {
    ASK_MS = 200,
    EXCHANGE_MS = 2000,
    COMPLAIN_MS = 10000,
};
#define ASK_NS (2 * IO_NS_PER_S)
#define NO_FOUNDER_NS (2 * IO_NS_PER_S) /* lets the other hosts notice it too */
#define WITNESS_NS (5 * IO_NS_PER_S)    /* for another member to say who has a seat */
#define COMPARE_NS IO_NS_PER_S
#define POOL_BYTES_DEFAULT (64 << 20)

/* --- hellos --- */

static void write_hellos(const struct cluster *cluster, struct hello hello, struct bytes *out,
                         struct bytes *out_plain)
{
    hello_prove(&hello, cluster_secret(cluster), cluster->key);
    struct codec codec = codec_writer(out);
    hello_walk(&codec, &hello);
    if (!cluster->is_plain)
        return;
    hello_prove(&hello, cluster_secret(cluster), (uint8_t[HOST_KEY_BYTES]){0});
    codec = codec_writer(out_plain);
    hello_walk(&codec, &hello);
}

void cluster_show_hello(struct cluster *cluster)
{
    AUTO_VALUE(bytes) text = {.max = RPC_HELLO_BYTES_MAX};
    AUTO_VALUE(bytes) plain = {.max = RPC_HELLO_BYTES_MAX};
    write_hellos(cluster, cluster->hello, &text, &plain);
    rpc_set_hello(cluster->rpc, bytes_slice(&text), bytes_slice(&plain));
}

/* --- answers to others --- */

struct question {
    struct cluster *cluster;
    const struct rpc_arrival *arrival;
    struct rpc_answer *answer;
    cluster_respond_fn *respond;
    enum err result;
};

static void respond_at_home(struct io *io, void *argument)
{
    struct question *question = argument;
    question->result =
        question->respond(io, question->cluster, question->arrival, &question->answer->head);
}

static enum err bring_home(struct io *io, void *context, const struct rpc_arrival *arrival,
                           struct rpc_answer *answer, cluster_respond_fn *respond)
{
    struct question question = {
        .cluster = context, .arrival = arrival, .answer = answer, .respond = respond};
    io_call(io, question.cluster->home, respond_at_home, &question);
    return question.result;
}

static enum err say_founding(struct io *io, struct cluster *cluster,
                             const struct rpc_arrival *arrival, struct bytes *out_response)
{
    (void)io; /* it is the home */
    if (arrival->head.bytes != 1)
        return FAIL(ERR_INVALID, "malformed request bytes=%zu", arrival->head.bytes);
    struct founding_word word = founding_answer(&cluster->founding, arrival->head.data[0] != 0);
    struct codec codec = codec_writer(out_response);
    founding_word_walk(&codec, &word);
    return OK;
}

static enum err handle_founding(struct io *io, void *context, const struct rpc_arrival *arrival,
                                struct rpc_answer *answer)
{
    return bring_home(io, context, arrival, answer, say_founding);
}

static void write_members(struct cluster *cluster, struct bytes *out)
{
    struct codec codec = codec_writer(out);
    members_walk(&codec, &cluster->members);
}

static enum err say_members(struct io *io, struct cluster *cluster,
                            const struct rpc_arrival *arrival, struct bytes *out_response)
{
    TRY(cluster_take_members(io, cluster, arrival->head, arrival->peer->id,
                             arrival->peer->address));
    write_members(cluster, out_response);
    return OK;
}

static enum err handle_members(struct io *io, void *context, const struct rpc_arrival *arrival,
                               struct rpc_answer *answer)
{
    if (arrival->peer->id == 0)
        return FAIL(ERR_MISMATCH, "member list requested by a non-member address=%s",
                    arrival->peer->address);
    return bring_home(io, context, arrival, answer, say_members);
}

static enum err handle_claim(struct io *io, void *context, const struct rpc_arrival *arrival,
                             struct rpc_answer *answer)
{
    return bring_home(io, context, arrival, answer, cluster_judge_claim);
}

static enum err handle_return(struct io *io, void *context, const struct rpc_arrival *arrival,
                              struct rpc_answer *answer)
{
    return bring_home(io, context, arrival, answer, cluster_judge_return);
}

static enum err handle_failed_start(struct io *io, void *context, const struct rpc_arrival *arrival,
                                    struct rpc_answer *answer)
{
    return bring_home(io, context, arrival, answer, sightings_take_report);
}

/* --- removed hosts --- */

static enum err say_removed(struct io *io, struct cluster *cluster,
                            const struct rpc_arrival *arrival, struct bytes *out_response)
{
    struct decoder decoder = decoder_of(arrival->head);
    uint64_t node_id = decode_u64(&decoder);
    (void)io; /* it is the home */
    encode_u8(out_response, tombstones_have_id(&cluster->tombstones, node_id));
    return decode_finish(&decoder, "node id");
}

static enum err handle_removed(struct io *io, void *context, const struct rpc_arrival *arrival,
                               struct rpc_answer *answer)
{
    return bring_home(io, context, arrival, answer, say_removed);
}

void cluster_ask_if_removed(struct io *io, struct cluster *cluster, struct rpc_peer *peer)
{
    AUTO_VALUE(bytes) head = {.max = sizeof(uint64_t)};
    AUTO_VALUE(rpc_answer) answer = {0};
    encode_u64(&head, cluster->hello.node_id);
    struct rpc_request request = {.kind = KIND_REMOVED, .head = bytes_slice(&head)};
    enum err err = WITH_DETACHED_TIMEOUT(io, ASK_NS, rpc_call(io, peer, &request, &answer));
    cluster->was_removed |= err == OK && answer.head.bytes == 1 && answer.head.data[0] == 1;
}

/* The address is still in this host's list, but its host was removed and has no successor. */
static bool is_vacated(const struct cluster *cluster, const char *address)
{
    for (uint32_t i = 0; i < cluster->members.count; i++) {
        if (strcmp(cluster->members.of[i].address, address) == 0)
            return false;
    }
    return strcmp(address, cluster->list.own_address) != 0 &&
           tombstones_have_address(&cluster->tombstones, address);
}

const struct tombstones *cluster_tombstones(const struct cluster *cluster)
{
    return &cluster->tombstones;
}

void cluster_set_tombstones(struct cluster *cluster, const struct tombstones *tombstones)
{
    cluster->tombstones = *tombstones;
    if (!tombstones_prune(tombstones, &cluster->members, cluster->hello.node_id))
        return;
    cluster->table_changed = true;
    task_wake(cluster->home, NULL, cluster);
}

bool cluster_was_removed(const struct cluster *cluster)
{
    return cluster->was_removed;
}

/* --- seeds: the others of the list --- */

static void free_seeds(struct io *io, struct cluster *cluster)
{
    while (cluster->seed_count > 0)
        rpc_peer_free(io, cluster->seeds[--cluster->seed_count].peer);
}

/* Anew, so that the connections show what this host is now. */
static void make_seeds(struct io *io, struct cluster *cluster)
{
    free_seeds(io, cluster);
    for (uint32_t i = 0; i < cluster->list.count; i++) {
        if (i != cluster->list.own)
            cluster->seeds[cluster->seed_count++] =
                (struct seed){.cluster = cluster,
                              .place = i,
                              .peer = rpc_peer_new(io, cluster->rpc, cluster->list.hosts[i])};
    }
}

void cluster_complain(struct io *io, struct cluster *cluster, const char *what)
{
    uint64_t now_ns = io_now_ns(io);
    if (now_ns - cluster->said_ns < COMPLAIN_MS * IO_NS_PER_MS)
        return;
    cluster->said_ns = now_ns;
    for (uint32_t i = 0; i < cluster->seed_count; i++) {
        struct rpc_peer_state state;
        rpc_peer_get_state(cluster->seeds[i].peer, &state);
        if (state.connections == 0)
            log_warn("cluster: %s; %s is unreachable: %s", what,
                     cluster->list.hosts[cluster->seeds[i].place],
                     state.trouble[0] != '\0' ? state.trouble : "no response yet");
    }
}

/* --- founding --- */

static bool is_undecided(const struct cluster *cluster)
{
    return cluster->founding.own.state == FOUNDING_EMPTY && !cluster->stopping;
}

static enum err ask_word(struct io *io, const struct seed *seed, bool claims, uint64_t patience_ns,
                         struct founding_word *out_word)
{
    uint8_t head = claims;
    struct rpc_request request = {.kind = KIND_FOUNDING, .head = slice_of(&head, 1)};
    AUTO_VALUE(rpc_answer) answer = {0};
    (void)io_set_deadline(io, io_now_ns(io) + patience_ns);
    enum err err = rpc_call(io, seed->peer, &request, &answer);
    (void)io_set_deadline(io, 0);
    TRY(err);
    struct codec codec = codec_reader(bytes_slice(&answer.head));
    founding_word_walk(&codec, out_word);
    return codec_finish(&codec, "host status");
}

static void ask_once(struct io *io, const struct seed *seed)
{
    struct founding *founding = &seed->cluster->founding;
    uint64_t round = founding->round;
    struct founding_word word = {0};
    if (ask_word(io, seed, founding->claims, ASK_NS, &word) == OK)
        founding_hear(founding, seed->place, round, &word);
}

static void ask_fiber(struct io *io, void *argument)
{
    const struct seed *seed = argument;
    while (is_undecided(seed->cluster)) {
        ask_once(io, seed);
        if (is_undecided(seed->cluster) && io_sleep_ms(io, ASK_MS) == ERR_CANCELED)
            return;
    }
    signal_wake_all(io, &seed->cluster->changed);
}

/* A member does not need the others to start; but where they are of another cluster it was started
 * with the wrong drives or the wrong list. */
static void compare_fiber(struct io *io, void *argument)
{
    const struct seed *seed = argument;
    struct cluster *cluster = seed->cluster;
    struct founding_word word = {0};
    if (seed->is_silent || ask_word(io, seed, false, COMPARE_NS, &word) != OK ||
        word.state != FOUNDING_MEMBER)
        return;
    if (memcmp(word.cluster_id, cluster->hello.cluster_id, CLUSTER_ID_BYTES) == 0)
        cluster->same++;
    else
        cluster->foreign++;
}

static enum err compare(struct io *io, struct cluster *cluster)
{
    for (uint32_t i = 0; i < cluster->seed_count; i++)
        TRY(fiber_group_spawn(io, &cluster->fibers, compare_fiber, &cluster->seeds[i]));
    fiber_group_wait(io, &cluster->fibers);
    /* The members that it knows may be yet to start, and the other cluster may be the mistake. */
    bool may_be_right = cluster->members.count > 1 && 2 * cluster->foreign <= cluster->seed_count;
    if (cluster->foreign == 0 || cluster->same > 0 || may_be_right)
        return OK;
    log_error("cluster: cannot join: this host's drives hold data of a different cluster; "
              "check --cluster, and that each host has its own volumes mounted");
    return FAIL(ERR_MISMATCH, "drives belong to another cluster");
}

static enum err find_cluster(struct io *io, struct cluster *cluster)
{
    const uint8_t *own_id = cluster->founding.own.cluster_id;
    for (uint32_t i = 0; i < cluster->seed_count && is_undecided(cluster); i++)
        TRY(fiber_group_spawn(io, &cluster->fibers, ask_fiber, &cluster->seeds[i]));
    uint64_t hopeful_ns = io_now_ns(io);
    bool gives_up = false;
    while (is_undecided(cluster)) {
        uint64_t until_ns = io_now_ns(io) + ASK_MS * IO_NS_PER_MS;
        if (signal_wait(io, &cluster->changed, until_ns) == ERR_CANCELED)
            cluster->stopping = true;
        cluster_complain(io, cluster, "waiting for the other hosts to start");
        /* A gateway lists only some of the members, so the founder may be another one. */
        if (cluster->is_gateway || !founding_lacks_founder(&cluster->founding))
            hopeful_ns = io_now_ns(io);
        gives_up = io_now_ns(io) - hopeful_ns >= NO_FOUNDER_NS;
        cluster->stopping |= gives_up;
    }
    fiber_group_wait(io, &cluster->fibers);
    if (gives_up) {
        log_error("cluster: cannot create a cluster: no host of --cluster can keep the metadata; "
                  "list at least one host that runs `shale meta` or `shale server`");
        return ERR_INVALID;
    }
    if (cluster->stopping)
        return ERR_CANCELED;
    if (cluster_id_is_set(cluster->hello.cluster_id) && cluster_id_is_set(own_id) &&
        memcmp(cluster->hello.cluster_id, own_id, CLUSTER_ID_BYTES) != 0) {
        if (cluster->leave_own_cluster != NULL) {
            TRY(cluster->leave_own_cluster(io, cluster->context));
            return ERR_MISMATCH;
        }
        log_error("cluster: cannot join: this host's drives were initialized for a different "
                  "cluster; check --cluster, and that each host has its own volumes mounted");
        return FAIL(ERR_MISMATCH, "drives belong to another cluster");
    }
    if (!cluster_id_is_set(own_id))
        memcpy(cluster->founding.own.cluster_id, cluster->hello.cluster_id, CLUSTER_ID_BYTES);
    return OK;
}

/* A member claims its identity before it shows it. A new host must first find the cluster. */
enum err cluster_meet(struct io *io, struct cluster *cluster)
{
    bool is_settled = cluster->founding.own.state == FOUNDING_MEMBER;
    bool claims_first = is_settled || (cluster->was_member && !cluster->lacks_host_file);
    if (!claims_first)
        TRY(find_cluster(io, cluster));
    if (cluster->lacks_host_file)
        TRY(reentry_recall(io, cluster));
    if (cluster->is_gateway || (cluster->founding.founds && !cluster->was_member))
        return OK;
    TRY(cluster_claim(io, cluster, cluster->hello.node_id));
    if (!claims_first)
        return OK;
    return is_settled ? compare(io, cluster) : find_cluster(io, cluster);
}

/* Hosts of release 0.13.0 can have data and yet say that they are empty. When they return as
 * members, this host restarts in order to join them. */
static void doubt_founding(struct io *io, struct cluster *cluster)
{
    for (uint32_t i = 0; i < cluster->seed_count && cluster->founding.founds &&
                         cluster->members.count == 1 && !cluster->stopping;
         i++) {
        struct probe probe;
        const char *address = cluster->list.hosts[cluster->seeds[i].place];
        if (probe_open(io, cluster, address, &probe) == OK &&
            cluster_is_foreign(cluster, &probe.hello) && cluster->members.count == 1) {
            log_warn("cluster: a listed host already has another cluster address=%s", address);
            cluster->is_displaced = true;
        }
        probe_close(io, cluster, &probe);
    }
}

/* --- the table of members --- */

/* 0: this process is not in the table. */
static uint64_t own_seat(struct cluster *cluster)
{
    const struct member *own = members_find(&cluster->members, cluster->hello.node_id);
    return own != NULL ? own->seat : 0;
}

/* `text` is a valid table. */
static bool has_seat(struct slice text, uint64_t seat)
{
    AUTO_FREE struct members *members = mem_new(struct members);
    struct codec codec = codec_reader(text);
    members_walk(&codec, members);
    return members_find_seat(members, seat) != NULL;
}

static uint64_t id_of_peer(struct io *io, const struct cluster *cluster,
                           const struct rpc_peer *peer)
{
    for (uint32_t i = 0; i < cluster->seed_count; i++) {
        if (cluster->seeds[i].peer == peer)
            return cluster->seeds[i].node_id;
    }
    return connections_whom(io, cluster->connections, peer);
}

static enum err exchange_with(struct io *io, struct cluster *cluster, struct rpc_peer *peer)
{
    AUTO_VALUE(bytes) text = {.max = RPC_HEAD_BYTES_MAX};
    AUTO_VALUE(rpc_answer) answer = {0};
    uint64_t seat = own_seat(cluster);
    write_members(cluster, &text);
    struct rpc_request request = {.kind = KIND_MEMBERS, .head = bytes_slice(&text)};
    enum err err = WITH_DETACHED_TIMEOUT(io, ASK_NS, rpc_call(io, peer, &request, &answer));
    /* A copy that kept trying would be admitted as soon as its original restarts. */
    cluster->is_displaced |= err == ERR_CLOSED && cluster_is_refused_as_copy(cluster, peer);
    TRY(err);
    TRY(cluster_take_members(io, cluster, bytes_slice(&answer.head), id_of_peer(io, cluster, peer),
                             NULL));
    if (seat == 0 || has_seat(bytes_slice(&answer.head), seat))
        return OK;
    /* A tombstone covers the seat: that of this host, or of its replacement. */
    cluster_ask_if_removed(io, cluster, peer);
    if (!cluster->was_removed && !cluster->has_left_seat && cluster_may_rejoin(io, cluster) &&
        !cluster->has_left_seat)
        cluster_leave_seat(cluster, members_find(&cluster->members, cluster->hello.node_id));
    return OK;
}

static void exchange_or_inquire(struct io *io, struct cluster *cluster, struct rpc_peer *peer,
                                const char *address)
{
    AUTO_STRING own_copy = mem_format("%s", address); /* the table may change */
    enum err err = exchange_with(io, cluster, peer);
    if (err == ERR_MISMATCH)
        cluster_ask_if_removed(io, cluster, peer);
    if (err == ERR_CLOSED && own_copy[0] != '\0')
        reentry_introduce(io, cluster, peer, own_copy);
}

/* Those of the list that are in the table are connected as members. */
static void exchange_with_all(struct io *io, struct cluster *cluster)
{
    uint64_t ids[CLUSTER_HOSTS_MAX];
    bool is_refresh = cluster->refreshes_done < cluster->refreshes_asked; /* reports may be older */
    uint32_t count = is_refresh ? connections_list(io, cluster->connections, ids)
                                : connections_list_unsynchronized(io, cluster->connections, ids);
    for (uint32_t i = 0; i < count && !cluster->stopping; i++) {
        struct rpc_peer *peer = connections_find(io, cluster->connections, ids[i]);
        /* Only this fiber frees peers. After any other error the host is asked again soon. */
        const struct member *member = members_find(&cluster->members, ids[i]);
        if (peer != NULL)
            exchange_or_inquire(io, cluster, peer, member != NULL ? member->address : "");
    }
    for (uint32_t i = 0; i < cluster->seed_count && !cluster->stopping; i++) {
        const char *address = cluster->list.hosts[cluster->seeds[i].place];
        bool is_unknown = cluster->seeds[i].has_successor ||
                          members_find_address(&cluster->members, address) == NULL;
        cluster->seeds[i].has_successor = false;
        if (is_unknown && !is_vacated(cluster, address))
            exchange_or_inquire(io, cluster, cluster->seeds[i].peer, address);
    }
}

/* The other lists have the format of the host file, without a key. */
static enum err keep_file(struct io *io, struct cluster *cluster, const struct members *list,
                          cluster_keep_fn *write)
{
    struct kept *kept = OPENSSL_secure_zalloc(sizeof *kept);
    AUTO_VALUE(bytes) text = {.max = CLUSTER_KEPT_BYTES_MAX};
    assert(kept != NULL); /* its size is reckoned with */
    if (list == &cluster->members)
        memcpy(kept->key, cluster->secrets->key, sizeof kept->key);
    kept->starts = cluster->stored_starts;
    kept->members = *list;
    enum err err = kept_encode(kept, &text);
    OPENSSL_secure_clear_free(kept, sizeof *kept);
    if (err == OK)
        err = write(io, cluster->context, bytes_slice(&text));
    OPENSSL_cleanse(text.data, text.bytes);
    return err;
}

/* I432: an entry is in the list of replaced hosts before it leaves the host file. */
static enum err keep(struct io *io, struct cluster *cluster, cluster_keep_fn *write)
{
    if (cluster->is_gateway)
        return OK;
    for (uint64_t saved = 0; saved != members_hash(&cluster->replaced);) {
        saved = members_hash(&cluster->replaced); /* it can change during the write */
        TRY(keep_file(io, cluster, &cluster->replaced, cluster->keep_replaced));
    }
    return keep_file(io, cluster, &cluster->members, write);
}

enum err cluster_keep_everywhere(struct io *io, struct cluster *cluster)
{
    return keep(io, cluster, cluster->keep_everywhere);
}

static void follow_table(struct io *io, struct cluster *cluster)
{
    while (cluster->table_changed && !cluster->stopping) {
        cluster->table_changed = false;
        enum err err = keep(io, cluster, cluster->keep);
        if (err != OK && err != ERR_CANCELED)
            log_warn("cluster: cannot persist the member list on any drive: %s", err_text(err));
        connections_follow(io, cluster->connections, &cluster->members, cluster->hello.node_id);
    }
}

static enum err exchange_step(struct io *io, struct task *task)
{
    struct cluster *cluster = task->owner;
    uint64_t asked = cluster->refreshes_asked;
    start_count_step(io, cluster);
    follow_table(io, cluster);
    exchange_with_all(io, cluster);
    cluster_contest_seat(io, cluster);
    if (asked == cluster->refreshes_done && !cluster->table_changed) /* nobody waits */
        doubt_founding(io, cluster);
    task->pause_ms = cluster->table_changed ? 0 : EXCHANGE_MS;
    if (!cluster->table_changed) {
        cluster->refreshes_done = asked;
        signal_wake_all(io, &cluster->refreshed);
    }
    return OK;
}

static const struct task_type EXCHANGE_TASK = TASK("member-exchange", exchange_step, EXCHANGE_MS);

enum err cluster_refresh(struct io *io, struct cluster *cluster, uint64_t until_ns)
{
    uint64_t asked = ++cluster->refreshes_asked;
    task_wake(io, NULL, cluster);
    while (cluster->refreshes_done < asked)
        TRY(signal_wait(io, &cluster->refreshed, until_ns));
    return OK;
}

/* --- joining --- */

/* Who joins needs to know whose place it takes. */
static enum err learn_members(struct io *io, struct cluster *cluster)
{
    bool joins = cluster->founding.own.state == FOUNDING_DECIDED && !cluster->founding.founds;
    if (joins)
        cluster->witness_due_ns = io_now_ns(io) + WITNESS_NS;
    while (joins && cluster->members.count == 0) {
        for (uint32_t i = 0; i < cluster->seed_count; i++) {
            enum err err = exchange_with(io, cluster, cluster->seeds[i].peer);
            if (err == ERR_CANCELED)
                return err;
        }
        if (cluster->members.count == 0 && io_sleep_ms(io, ASK_MS) == ERR_CANCELED)
            return ERR_CANCELED;
        cluster_complain(io, cluster, "joins");
    }
    return OK;
}

static enum err add_own(struct io *io, struct cluster *cluster)
{
    assert(!cluster->is_gateway); /* I82 */
    const struct member *known = members_find(&cluster->members, cluster->hello.node_id);
    struct member own = known != NULL ? *known : (struct member){.node_id = cluster->hello.node_id};
    memcpy(own.key, cluster->is_plain ? (uint8_t[HOST_KEY_BYTES]){0} : cluster->key,
           sizeof own.key);
    memcpy(own.address, cluster->list.own_address, sizeof own.address);
    own.starts = cluster->hello.starts;
    own.life = cluster->hello.life;
    if (known == NULL && cluster->was_member)
        members_reseat(&cluster->members, &own);
    else if (known == NULL)
        members_seat(&cluster->members, &own, io_wall_ms(io));
    cluster->has_taken_seat = !cluster->was_member && own.seat != own.node_id;
    enum err err = cluster_put_member(cluster, &own);
    if (err == ERR_LIMIT)
        log_error("cluster: cannot add a host: the cluster already has the maximum of %d",
                  CLUSTER_HOSTS_MAX);
    cluster->table_changed = true;
    TRY(err);
    start_count_add(cluster, &own);
    if (cluster->keep_starts != NULL) /* a failure only shortens the lineage */
        (void)keep_file(io, cluster, &cluster->lineage, cluster->keep_starts);
    return OK;
}

enum err cluster_join(struct io *io, struct cluster *cluster,
                      const uint8_t cluster_id[CLUSTER_ID_BYTES], uint64_t node_id)
{
    cluster->has_met = true;
    memcpy(cluster->hello.cluster_id, cluster_id, CLUSTER_ID_BYTES);
    memcpy(cluster->founding.own.cluster_id, cluster_id, CLUSTER_ID_BYTES);
    cluster->hello.node_id = node_id;
    cluster->stored_starts = cluster->durable_starts = cluster->hello.starts;
    cluster_show_hello(cluster);
    make_seeds(io, cluster);
    TRY(learn_members(io, cluster));
    cluster->is_entry_pending = true;
    if (!cluster->is_gateway)
        TRY(add_own(io, cluster));
    TRY(keep(io, cluster, cluster->keep));
    cluster->is_entry_pending = false;
    connections_follow(io, cluster->connections, &cluster->members, node_id);
    return task_start(io, &EXCHANGE_TASK, cluster, NULL);
}

void cluster_settle(struct cluster *cluster)
{
    if (cluster->founding.own.state == FOUNDING_DECIDED)
        founding_settle(&cluster->founding, cluster->hello.cluster_id);
}

/* --- what others ask --- */

bool cluster_founds(const struct cluster *cluster)
{
    return cluster->founding.founds;
}

const uint8_t *cluster_id_of(const struct cluster *cluster)
{
    return cluster->founding.own.cluster_id;
}

struct rpc *cluster_rpc(const struct cluster *cluster)
{
    return cluster->rpc;
}

struct connections *cluster_connections(const struct cluster *cluster)
{
    return cluster->connections;
}

const char *cluster_own_address(const struct cluster *cluster)
{
    return cluster->list.own_address;
}

uint32_t cluster_hosts_listed(const struct cluster *cluster)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < cluster->list.count; i++)
        count += !is_vacated(cluster, cluster->list.hosts[i]);
    return count;
}

const struct members *cluster_members(const struct cluster *cluster)
{
    return &cluster->members;
}

/* --- keys for others --- */

struct slice cluster_seal_request(void)
{
    return key_wrap_request();
}

void cluster_seal(struct io *io, const struct cluster *cluster, const uint8_t key[32],
                  struct bytes *out)
{
    uint8_t nonce[AEAD_NONCE_BYTES];
    io_random(io, nonce, sizeof nonce);
    key_wrap(cluster_secret(cluster), nonce, key, out);
}

enum err cluster_unseal(const struct cluster *cluster, struct slice sealed, uint8_t out_key[32])
{
    return key_unwrap(cluster_secret(cluster), sealed, out_key);
}

/* --- life --- */

uint64_t cluster_kept_starts(struct slice text)
{
    struct kept *kept = OPENSSL_secure_zalloc(sizeof *kept);
    assert(kept != NULL); /* its size is reckoned with */
    uint64_t starts = kept_decode(text, kept) == OK ? kept->starts : 0;
    OPENSSL_secure_clear_free(kept, sizeof *kept);
    return starts;
}

static enum err take_kept(struct io *io, struct cluster *cluster, struct slice text)
{
    io_random(io, cluster->secrets->key, HOST_KEY_BYTES);
    if (text.bytes == 0)
        return OK;
    struct kept *kept = OPENSSL_secure_zalloc(sizeof *kept);
    assert(kept != NULL); /* its size is reckoned with */
    enum err err = kept_decode(text, kept);
    if (err == OK) {
        memcpy(cluster->secrets->key, kept->key, HOST_KEY_BYTES);
        cluster->hello.starts = kept->starts;
        cluster->members = kept->members;
        cluster->was_member = kept->members.count > 0;
    }
    OPENSSL_secure_clear_free(kept, sizeof *kept);
    return err;
}

static void begin_founding(struct cluster *cluster, const struct cluster_options *options)
{
    if (options->settled)
        founding_begin_member(&cluster->founding, &cluster->list, cluster->hello.life,
                              cluster->hello.cluster_id);
    else if (options->joins_only)
        founding_begin_abstaining(&cluster->founding, &cluster->list, cluster->hello.life);
    else
        founding_begin(&cluster->founding, &cluster->list, cluster->hello.life);
}

enum err cluster_open_rpc(struct io *io, struct cluster *cluster, const char *listen,
                          const struct hello *shown, rpc_judge_fn *judge, struct rpc **out_rpc)
{
    AUTO_VALUE(bytes) hello = {.max = RPC_HELLO_BYTES_MAX};
    AUTO_VALUE(bytes) plain = {.max = RPC_HELLO_BYTES_MAX};
    write_hellos(cluster, *shown, &hello, &plain);
    struct rpc_options options = {.listen = listen,
                                  .private_key = cluster->secrets->key,
                                  .hello = bytes_slice(&hello),
                                  .plain_hello = bytes_slice(&plain),
                                  .judge = judge,
                                  .judge_context = cluster,
                                  .pool = cluster->pool};
    return rpc_new(io, &options, out_rpc);
}

/* An address in numbers is that of an interface; behind a name others may find several. */
static enum err listen_for_hosts(struct io *io, struct cluster *cluster)
{
    const char *address = cluster->list.own_address;
    const char *listen = cluster->is_gateway               ? NULL
                         : host_address_is_number(address) ? address
                                                           : strrchr(address, ':');
    /* Until it has met the others a host does not say which cluster it is of, so that it can ask
     * those of another one. */
    struct hello hello = cluster->hello;
    memset(hello.cluster_id, 0, sizeof hello.cluster_id);
    enum err err = cluster_open_rpc(io, cluster, listen, &hello, cluster_judge, &cluster->rpc);
    if (err != OK)
        log_error("cluster: cannot listen on %s: %s", address, err_text(err));
    return err;
}

static enum err start(struct io *io, struct cluster *cluster, const struct cluster_options *options)
{
    TRY(take_kept(io, cluster, options->kept));
    if (options->replaced.bytes > 0)
        TRY(host_file_members(options->replaced, &cluster->replaced));
    bytes_append(&cluster->saved_endpoints, options->endpoints);
    rpc_public_key(cluster->secrets->key, cluster->key);
    memcpy(cluster->hello.cluster_id, options->cluster_id, CLUSTER_ID_BYTES);
    cluster->hello.node_id = options->node_id;
    cluster->lacks_host_file = options->may_lack_host_file && options->node_id != 0 &&
                               !options->gateway && cluster->members.count <= 1;
    if (options->tombstones != NULL)
        cluster_set_tombstones(cluster, options->tombstones);
    if (cluster->hello.starts < options->starts_min)
        cluster->hello.starts = options->starts_min;
    TRY(start_count_load(cluster, options->starts));
    cluster->hello.starts++;
    assert(options->incarnation.bytes <= sizeof cluster->incarnation);
    if (options->incarnation.bytes > 0)
        memcpy(cluster->incarnation, options->incarnation.data, options->incarnation.bytes);
    cluster->hello.incarnation = slice_of(cluster->incarnation, options->incarnation.bytes);
    io_random(io, &cluster->hello.life, sizeof cluster->hello.life);
    cluster->hello.life |= 1; /* never 0 */
    begin_founding(cluster, options);
    /* With a life of its own, a probe can reach this process too. */
    struct hello anonymous = {.life = ~cluster->hello.life};
    TRY(cluster_open_rpc(io, cluster, NULL, &anonymous, probe_judge, &cluster->probe_rpc));
    TRY(listen_for_hosts(io, cluster));
    TRY(connections_new(io, cluster->rpc, options->metrics, &cluster->connections));
    rpc_handle(cluster->rpc, KIND_FOUNDING, handle_founding, cluster);
    rpc_handle(cluster->rpc, KIND_MEMBERS, handle_members, cluster);
    rpc_handle(cluster->rpc, KIND_REMOVED, handle_removed, cluster);
    rpc_handle(cluster->rpc, KIND_CLAIM, handle_claim, cluster);
    rpc_handle(cluster->rpc, KIND_RETURN, handle_return, cluster);
    rpc_handle(cluster->rpc, KIND_FAILED_START, handle_failed_start, cluster);
    make_seeds(io, cluster);
    cluster->said_ns = io_now_ns(io);
    return OK;
}

enum err cluster_open(struct io *io, const struct cluster_options *options,
                      struct cluster **out_cluster)
{
    assert(options->secret.bytes <= CLUSTER_SECRET_BYTES_MAX);
    assert(!options->gateway || options->list->own == HOST_OUTSIDE);
    size_t pool_bytes = options->buffer_bytes != 0 ? options->buffer_bytes : POOL_BYTES_DEFAULT;
    struct cluster *cluster = mem_new(struct cluster);
    *cluster = (struct cluster){.home = io,
                                .list = *options->list,
                                .is_gateway = options->gateway,
                                .is_plain = options->plain,
                                .keep = options->keep,
                                .keep_starts = options->keep_starts,
                                .has_conflict = options->has_conflict,
                                .keep_everywhere = options->keep_everywhere,
                                .has_quorum = options->has_quorum,
                                .check_outdated = options->check_outdated,
                                .leave_own_cluster = options->leave_own_cluster,
                                .keep_replaced = options->keep_replaced,
                                .discard_votes = options->discard_votes,
                                .saved_endpoints.max = ENDPOINTS_SAVED_BYTES_MAX,
                                .context = options->context,
                                .admit = options->admit,
                                .admit_context = options->admit_context,
                                .pool = buf_pool_new(pool_bytes)};
    cluster->secrets = OPENSSL_secure_zalloc(sizeof *cluster->secrets);
    assert(cluster->secrets != NULL); /* its size is reckoned with */
    memcpy(cluster->secrets->secret, options->secret.data, options->secret.bytes);
    cluster->secrets->secret_bytes = options->secret.bytes;
    fiber_group_init(&cluster->fibers);
    fiber_group_init(&cluster->searches);
    list_init(&cluster->probes);
    signal_init(&cluster->inquired);
    signal_init(&cluster->changed);
    signal_init(&cluster->refreshed);
    enum err err = start(io, cluster, options);
    if (err != OK) {
        cluster_free(io, cluster);
        return err;
    }
    *out_cluster = cluster;
    return OK;
}

void cluster_rest(struct io *io, struct cluster *cluster)
{
    cluster->stopping = true;
    signal_wake_all(io, &cluster->changed);
    task_stop(io, NULL, cluster);
    fiber_group_wait(io, &cluster->fibers);
    start_count_finish(io, cluster);
}

void cluster_withdraw(struct io *io, struct cluster *cluster)
{
    cluster->is_displaced = true;
    cluster_rest(io, cluster);
    cluster->is_entry_pending = true; /* no table is merged any more */
    start_count_forget_others(cluster);
    (void)keep(io, cluster, cluster->keep); /* or the originals need a recovery */
}

void cluster_stop(struct io *io, struct cluster *cluster)
{
    cluster->is_closed = true;
    cluster_rest(io, cluster);
    free_seeds(io, cluster);
    if (cluster->rpc != NULL)
        rpc_stop(io, cluster->rpc);
    fiber_group_wait(io, &cluster->searches);
}

void cluster_free(struct io *io, struct cluster *cluster)
{
    if (cluster == NULL)
        return;
    cluster_stop(io, cluster);
    if (cluster->connections != NULL)
        connections_free(io, cluster->connections);
    if (cluster->rpc != NULL)
        rpc_free(io, cluster->rpc);
    if (cluster->probe_rpc != NULL)
        rpc_free(io, cluster->probe_rpc);
    bytes_deinit(&cluster->saved_endpoints);
    sightings_free(cluster);
    buf_pool_free(cluster->pool);
    OPENSSL_secure_clear_free(cluster->secrets, sizeof *cluster->secrets);
    mem_free(cluster);
}
