/* See group_compare.h. */
#include "group_compare.h"

#include "base/log.h"
#include "group_core.h"
#include "group_hosts.h"
#include "group_ranges.h"
#include "group_reconcile.h"
#include "server_core.h"

#include <assert.h>
#include <inttypes.h>

enum {
    BALLOTS_MAX = 16, /* of hosts in one round; fewer than that have a member */
    VOTES_MAX = BALLOTS_MAX * GROUP_REPLICAS_MAX,
    QUESTION_BYTES_MAX = 16,
};
#define ROUND_NS (2 * IO_NS_PER_S)
#define FIRST_ROUND_NS (100 * IO_NS_PER_MS) /* until one had an answer */
#define CATCH_UP_NS (200 * IO_NS_PER_MS)
#define ASK_NS (500 * IO_NS_PER_MS)

/* --- history and verdict --- */

static uint32_t count_votes(const struct hash_vote *votes, uint32_t count, uint64_t hash)
{
    uint32_t same = 0;
    for (uint32_t i = 0; i < count; i++)
        same += votes[i].hash == hash;
    return same;
}

static bool is_outvoted(const struct hash_vote *votes, uint32_t count, const struct hash_vote *own,
                        bool all_voted)
{
    for (uint32_t i = 0; i < count; i++) {
        uint32_t rival = votes[i].hash == own->hash ? 0 : count_votes(votes, count, votes[i].hash);
        bool wins_tie = votes[i].leads && !own->is_voter && all_voted;
        if (2 * rival > count || (2 * rival == count && wins_tie))
            return true;
    }
    return false;
}

enum hash_verdict hash_judge(const struct hash_vote *votes, uint32_t count,
                             const struct hash_vote *own, bool all_voted)
{
    if (count_votes(votes, count, own->hash) == count)
        return HASH_AGREED;
    if (is_outvoted(votes, count, own, all_voted))
        return HASH_OUTVOTED;
    for (uint32_t i = 0; i < count; i++) {
        if (votes[i].hash != own->hash && !is_outvoted(votes, count, &votes[i], all_voted))
            return HASH_UNDECIDED;
    }
    return HASH_PREVAILS;
}

/* --- the votes of one host --- */

struct ballot {
    uint32_t count;
    struct hash_vote votes[GROUP_REPLICAS_MAX];
};

static void ballot_walk(struct codec *codec, struct ballot *ballot)
{
    codec_count(codec, &ballot->count, GROUP_REPLICAS_MAX, sizeof(uint64_t) + 2);
    for (uint32_t i = 0; i < ballot->count; i++) {
        codec_u64(codec, &ballot->votes[i].hash);
        CODEC_NUMBER(codec, ballot->votes[i].leads, 1);
        CODEC_NUMBER(codec, ballot->votes[i].is_voter, 1);
    }
}

/* False: it has no hash for the index. */
static bool cast_vote(const struct meta_server *server, uint64_t index, struct hash_vote *out_vote)
{
    if (server->failed || server->stopping)
        return false;
    const struct raft_membership *membership = raft_membership_get(server->raft, NULL);
    *out_vote = (struct hash_vote){
        .hash = server->position.hash, /* also before it has applied anything in this run */
        .leads = server == server->group->leader && group_leads(server->group),
        .is_voter = raft_membership_is_voter(membership, server->options.replica_id)};
    return index == server->applied ||
           hash_history_find(&server->hash_history, index, &out_vote->hash);
}

static struct ballot own_ballot(const struct meta_group *group, uint64_t index)
{
    struct ballot ballot = {0};
    GROUP_REPLICA_EACH (server, group) {
        if (cast_vote(server, index, &ballot.votes[ballot.count]))
            ballot.count++;
    }
    return ballot;
}

static bool is_behind(const struct meta_group *group, uint64_t index)
{
    const struct meta_server *furthest = group_reader(group);
    return furthest != NULL && furthest->applied < index;
}

enum err group_serve_hashes(struct io *io, struct meta_group *group, struct slice fields,
                            struct bytes *out_fields)
{
    struct decoder decoder = decoder_of(fields);
    uint64_t index = decode_varint(&decoder);
    TRY(decode_finish(&decoder, "comparison index"));
    uint64_t until_ns = io_now_ns(io) + CATCH_UP_NS;
    while (is_behind(group, index) && signal_wait(io, &group->changed, until_ns) == OK)
        ;
    struct ballot ballot = own_ballot(group, index);
    struct codec codec = codec_writer(out_fields);
    ballot_walk(&codec, &ballot);
    return OK;
}

/* --- a round --- */

struct round {
    struct meta_group *group;
    uint64_t index;
    bool all_voted; /* who can */
    uint32_t count;
    struct hash_vote votes[VOTES_MAX];
};

static void add_ballot(struct round *round, const struct ballot *ballot)
{
    assert(round->count + ballot->count <= VOTES_MAX);
    memcpy(round->votes + round->count, ballot->votes, ballot->count * sizeof ballot->votes[0]);
    round->count += ballot->count;
}

static enum err ask_host(struct io *io, const struct round *round, uint64_t host,
                         struct ballot *out_ballot)
{
    AUTO_VALUE(bytes) question = {.max = QUESTION_BYTES_MAX};
    AUTO_VALUE(remote_answer) answer = {0};
    encode_varint(&question, round->index);
    (void)io_set_deadline(io, io_now_ns(io) + ASK_NS);
    TRY(group_request(io, round->group, host, REMOTE_HASHES, bytes_slice(&question), &answer));
    struct codec codec = codec_reader(bytes_slice(&answer.fields));
    ballot_walk(&codec, out_ballot);
    return codec_finish(&codec, "remote state hashes");
}

struct question {
    struct round *round;
    uint64_t host;
};

static void ask_fiber(struct io *io, void *argument)
{
    struct question question = *(const struct question *)argument; /* the spawner's */
    struct ballot ballot = {0};
    enum err err = ask_host(io, question.round, question.host, &ballot);
    if (err == OK && ballot.count > 0)
        add_ballot(question.round, &ballot);
    else
        question.round->all_voted = false;
}

static void collect_votes(struct io *io, struct round *round)
{
    const struct meta_group *group = round->group;
    struct fiber_group asking;
    uint32_t asked = 0;
    fiber_group_init(&asking);
    round->all_voted = group_knows_voter_hosts(group);
    GROUP_HOST_EACH (host, group) {
        struct question question = {.round = round, .host = host->id};
        if (host->word.replica_count == 0)
            continue;
        if (!group_host_is_here(group, host) || ++asked >= BALLOTS_MAX ||
            fiber_group_spawn(io, &asking, ask_fiber, &question) != OK)
            round->all_voted = false;
    }
    fiber_group_wait(io, &asking);
}

struct comparer {
    struct meta_group *group;
    struct gauge *compared_index, *disputed;
    enum hash_verdict logged; /* the verdict of the round before */
    bool had_answer;
};

static void log_dispute(struct comparer *comparer, enum hash_verdict verdict, uint64_t index)
{
    if (verdict == HASH_PREVAILS && comparer->logged != verdict)
        log_warn("meta: a replica on another host has diverged and will be replaced index=%" PRIu64,
                 index);
    if (verdict == HASH_UNDECIDED && comparer->logged != verdict)
        log_error(
            "meta: the replicas have diverged and no majority agrees; start or upgrade the other "
            "hosts, or stop the faulty one and run `shale meta set-aside` there index=%" PRIu64,
            index);
    comparer->logged = verdict;
}

/* The gravest verdict on the replicas here. */
static enum hash_verdict judge_replicas(const struct round *round)
{
    struct meta_group *group = round->group;
    enum hash_verdict gravest = HASH_AGREED;
    GROUP_REPLICA_EACH (server, group) {
        struct hash_vote own;
        /* Raft first: a different log is no faulty memory, and must not be replaced (I426). */
        if (!cast_vote(server, round->index, &own) || raft_leader(server->raft) == 0 ||
            server->applied_term != server->term)
            continue;
        enum hash_verdict verdict = hash_judge(round->votes, round->count, &own, round->all_voted);
        if (verdict == HASH_OUTVOTED)
            group_replica_diverged(group, server, round->index);
        gravest = verdict > gravest ? verdict : gravest;
    }
    return gravest;
}

static void compare(struct io *io, struct comparer *comparer)
{
    struct meta_group *group = comparer->group;
    const struct meta_server *furthest = group_reader(group);
    if (furthest == NULL) /* the replica has moved away, or its range was retired */
        group->reconciler->differs = group->reconciler->disputed = false;
    if (furthest == NULL || furthest->applied == 0)
        return;
    struct round round = {.group = group, .index = furthest->applied};
    collect_votes(io, &round);
    struct ballot own = own_ballot(group, round.index);
    comparer->had_answer |= round.count > 0 || round.all_voted;
    if (own.count == 0 || round.count == 0 || group->reconciler->stopping)
        return;
    add_ballot(&round, &own);
    enum hash_verdict verdict = judge_replicas(&round);
    log_dispute(comparer, verdict, round.index);
    group->reconciler->disputed = verdict == HASH_UNDECIDED;
    group->reconciler->differs = verdict != HASH_AGREED;
    if (verdict == HASH_AGREED)
        gauge_set(comparer->compared_index, (int64_t)round.index);
}

bool meta_group_is_disputed(const struct meta_group *group)
{
    for (uint32_t i = 0; i < group_range_count(group); i++) {
        if (meta_group_is_disputed(group->ranges->of[i]->group))
            return true;
    }
    return group->reconciler->disputed;
}

/* Only the root's metrics are exported, so its gauge covers the key ranges too. */
static bool any_state_differs(const struct meta_group *group)
{
    bool differs = group->reconciler->differs;
    for (uint32_t i = 0; i < group_range_count(group); i++)
        differs |= group->ranges->of[i]->group->reconciler->differs;
    return differs;
}

void group_compare_fiber(struct io *io, void *argument)
{
    struct reconciler *r = argument;
    struct metrics *metrics = r->options.metrics;
    struct comparer comparer = {
        .group = r->group,
        .compared_index =
            metrics_gauge(metrics, "shale_meta_hash_agreed_index", NULL,
                          "Last log index at which the state matched that of other hosts."),
        .disputed = metrics_gauge(metrics, "shale_meta_hash_disputed", NULL,
                                  "1 while the hosts' replicas disagree on the state."),
    };
    while (!r->stopping) {
        compare(io, &comparer);
        gauge_set(comparer.disputed, any_state_differs(r->group));
        uint64_t next_ns = io_now_ns(io) + (comparer.had_answer ? ROUND_NS : FIRST_ROUND_NS);
        enum err err = OK;
        while (err == OK && !r->stopping)
            err = signal_wait(io, &r->wake, next_ns);
        if (err == ERR_CANCELED)
            return;
    }
}
