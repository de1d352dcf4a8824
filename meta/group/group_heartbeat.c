/* See group_heartbeat.h. */
#include "group_heartbeat.h"

#include "group_holds.h"
#include "group_hosts.h"
#include "group_reconcile.h"
#include "group_remote.h"
#include "group_space.h"
#include "group_voters.h"
#include "server_core.h"

#include <assert.h>
#include <inttypes.h>

enum {
    HEARTBEAT_BYTES_MAX = 1024,
    ELECTION_POLL_MS = 100, /* a host without a replica does not see an election end */
    SEARCH_HOSTS_MAX = 8,   /* called in one round of a search */
};
#define OVERDUE_NS (2 * IO_NS_PER_MS * HEARTBEAT_MS)

/* --- encoding --- */

static void host_word_walk(struct codec *codec, struct host_word *word)
{
    codec_u64(codec, &word->host);
    codec_number(codec, &word->term, UINT64_MAX);
    CODEC_NUMBER(codec, word->leads, 1);
    CODEC_NUMBER(codec, word->settled, 1);
    codec_number(codec, &word->slowest, UINT64_MAX);
    codec_u64(codec, &word->unwanted);
    codec_count(codec, &word->replica_count, GROUP_REPLICAS_MAX, sizeof(uint64_t) + 1);
    for (uint32_t i = 0; i < word->replica_count; i++) {
        codec_u64(codec, &word->replicas[i].id);
        enum { HANGS = 2 * (SPACE_FOR_NOTHING + 1) };
        uint32_t state =
            HANGS * word->replicas[i].hangs + 2u * word->replicas[i].space + word->replicas[i].full;
        CODEC_NUMBER(codec, state, 2 * HANGS - 1);
        word->replicas[i].full = state % 2 != 0;
        word->replicas[i].space = state % HANGS / 2;
        word->replicas[i].hangs = state >= HANGS;
        if (codec_reading(codec) && word->replicas[i].id == 0)
            codec_fail(codec);
    }
}

static void voter_set_walk(struct codec *codec, struct meta_voter_set *set)
{
    codec_count(codec, &set->count, RAFT_VOTERS_MAX, sizeof(uint64_t) + 1);
    for (uint32_t i = 0; i < set->count; i++) {
        codec_u64(codec, &set->of[i].host);
        uint32_t state = set->of[i].runs ? 1u + set->of[i].is_full : 0;
        CODEC_NUMBER(codec, state, 2);
        set->of[i].runs = state > 0;
        set->of[i].is_full = state == 2;
        if (codec_reading(codec) && set->of[i].host == 0)
            codec_fail(codec);
    }
}

void voters_walk(struct codec *codec, struct meta_voters *voters)
{
    CODEC_NUMBER(codec, voters->wanted, RAFT_VOTERS_MAX);
    voter_set_walk(codec, &voters->current);
    voter_set_walk(codec, &voters->former);
}

void heartbeat_walk(struct codec *codec, struct heartbeat *heartbeat)
{
    host_word_walk(codec, &heartbeat->word);
    CODEC_NUMBER(codec, heartbeat->flags, 2 * HEARTBEAT_LACKS_DRIVE - 1);
    voters_walk(codec, &heartbeat->voters);
}

static enum err decode(struct slice fields, struct heartbeat *out)
{
    struct codec codec = codec_reader(fields);
    heartbeat_walk(&codec, out);
    return codec_finish(&codec, "heartbeat");
}

/* --- what this host says --- */

struct host_replica group_describe_replica(const struct meta_group *group,
                                           const struct meta_server *server)
{
    uint64_t id = server->options.replica_id;
    enum replica_space space = group_replica_space(group, id);
    return (struct host_replica){.id = id,
                                 .full = group_replica_is_full(group, server),
                                 .space = space,
                                 .hangs = space == SPACE_FOR_NOTHING ? group_drive_hangs(server)
                                                                     : group_replica_hangs(server)};
}

static void describe_replicas(const struct meta_group *group, struct host_word *word)
{
    const struct reconciler *r = group->reconciler;
    GROUP_DRIVE_EACH (drive, r) {
        const struct meta_server *server = drive->server;
        if (server == NULL || server->failed || word->replica_count == GROUP_REPLICAS_MAX)
            continue;
        uint64_t term = server_leader_term_min(server);
        word->term = term > word->term ? term : word->term;
        word->replicas[word->replica_count++] = group_describe_replica(group, server);
    }
}

static uint16_t own_flags(const struct meta_group *group)
{
    const struct reconciler *r = group->reconciler;
    return HEARTBEAT_CAPPED | (r->options.replicaless ? HEARTBEAT_REPLICALESS : 0) |
           (group_offers_room(group->home, r) ? HEARTBEAT_HAS_ROOM : 0) |
           (r->copying ? HEARTBEAT_COPYING : 0) |
           (group_lacks_drive(group) ? HEARTBEAT_LACKS_DRIVE : 0);
}

static void name_own_host(const struct meta_group *group, struct meta_voter_set *set)
{
    for (uint32_t i = 0; i < set->count; i++)
        set->of[i].host = set->of[i].host == 0 ? group->peers.own_host : set->of[i].host;
}

void group_named_voters(const struct meta_group *group, struct meta_voters *out_voters)
{
    meta_group_voters(group, out_voters);
    name_own_host(group, &out_voters->current);
    name_own_host(group, &out_voters->former);
}

static void add_orders(const struct meta_group *group, struct group_host *receiver,
                       struct heartbeat *heartbeat)
{
    struct host_orders *orders = group_host_orders(group, receiver);
    orders->sent = true;
    heartbeat->word.unwanted = orders->unwanted;
    heartbeat->flags |= HEARTBEAT_LISTED | (orders->invited ? HEARTBEAT_INVITED : 0) |
                        (orders->retired ? HEARTBEAT_RETIRED : 0);
}

/* `receiver` NULL: it is no member. */
static void encode(const struct meta_group *group, struct group_host *receiver, struct bytes *out)
{
    struct heartbeat heartbeat = {.word = {.host = group->peers.own_host},
                                  .flags = own_flags(group)};
    describe_replicas(group, &heartbeat.word);
    group_named_voters(group, &heartbeat.voters);
    if (group_serves_as_leader(group)) {
        heartbeat.word.leads = true;
        heartbeat.word.term = group->leader->term;
        heartbeat.word.settled = group->reconciler->settled;
        heartbeat.word.slowest = group_slowest(group->leader);
        heartbeat.flags |= group->reconciler->complete ? HEARTBEAT_COMPLETE : 0;
        if (receiver != NULL)
            add_orders(group, receiver, &heartbeat);
    }
    struct codec codec = codec_writer(out);
    heartbeat_walk(&codec, &heartbeat);
    assert(!out->overflow);
}

/* --- what others say --- */

static bool is_news(const struct group_host *host, const struct heartbeat *heartbeat)
{
    const struct host_word *before = &host->word;
    const struct host_word *word = &heartbeat->word;
    bool news = before->leads != word->leads || before->settled != word->settled ||
                before->unwanted != word->unwanted ||
                before->replica_count != word->replica_count || host->flags != heartbeat->flags;
    for (uint32_t i = 0; !news && i < word->replica_count; i++)
        news = before->replicas[i].id != word->replicas[i].id ||
               before->replicas[i].full != word->replicas[i].full ||
               before->replicas[i].hangs != word->replicas[i].hangs;
    return news;
}

/* The leader's view counts. Without a leader that of a replica does, and hearsay is still a place
 * to begin the search. */
static void take_voters(struct meta_group *group, const struct group_host *sender,
                        const struct heartbeat *heartbeat)
{
    struct group_hosts *hosts = group->hosts;
    const struct group_host *leader = group_leading_host(group);
    bool is_first_hand = sender->word.replica_count > 0 && sender->word.term > hosts->voters_term;
    if (heartbeat->voters.current.count == 0 ||
        !(sender == leader || (leader == NULL && is_first_hand) ||
          hosts->voters.current.count == 0))
        return;
    hosts->voters = heartbeat->voters;
    hosts->voters_term = sender->word.term;
}

static void take(struct io *io, struct meta_group *group, struct group_host *sender,
                 const struct heartbeat *heartbeat)
{
    bool news = !group_host_is_here(group, sender) || is_news(sender, heartbeat);
    sender->heard_ns = io_now_ns(io);
    sender->word = heartbeat->word;
    sender->flags = heartbeat->flags;
    for (uint32_t i = 0; i < sender->word.replica_count; i++) {
        if (sender->word.replicas[i].full)
            sender->full_until_ns = sender->heard_ns + HOST_OUT_NS;
    }
    if (group_host_of_replica(group, sender->orders.unwanted) != sender) { /* it is gone */
        sender->orders.unwanted = 0;
        sender->orders.retired = false;
    }
    take_voters(group, sender, heartbeat);
    if (news) {
        group_update(group);
        group_reconcile_wake(group);
    }
}

enum err group_serve_heartbeat(struct io *io, struct meta_group *group, struct slice fields,
                               struct bytes *out_fields)
{
    struct heartbeat heartbeat = {0};
    /* A replica that is still being opened would be taken for lost. */
    if (group->hosts == NULL || group->hosts->pacer == NULL || group->hosts->stopping)
        return ERR_CLOSED;
    TRY(decode(fields, &heartbeat));
    struct group_host *sender = group_host_find(group, heartbeat.word.host);
    if (sender == NULL && heartbeat.word.replica_count > 0)
        return FAIL(ERR_NOT_FOUND, "heartbeat from an unexpected host=%016" PRIx64,
                    heartbeat.word.host);
    if (sender != NULL)
        take(io, group, sender, &heartbeat);
    encode(group, sender, out_fields);
    return OK;
}

/* --- one call --- */

static enum err exchange(struct io *io, struct group_host *host)
{
    struct meta_group *group = host->hosts->group;
    AUTO_VALUE(bytes) fields = {.max = HEARTBEAT_BYTES_MAX};
    AUTO_VALUE(remote_answer) answer = {0};
    struct heartbeat reply = {0};
    encode(group, host, &fields);
    TRY(group_request(io, group, host->id, REMOTE_HEARTBEAT, bytes_slice(&fields), &answer));
    TRY(decode(bytes_slice(&answer.fields), &reply));
    if (reply.word.host != host->id)
        return FAIL(ERR_MISMATCH, "heartbeat from an unexpected host=%016" PRIx64, reply.word.host);
    take(io, group, host, &reply);
    return OK;
}

static void call_fiber(struct io *io, void *argument)
{
    struct group_host *host = argument;
    host->caller = io_self(io);
    (void)io_set_deadline(io, io_now_ns(io) + HOST_SILENT_NS);
    (void)exchange(io, host); /* the host stays unheard */
    host->caller = NULL;
}

/* --- whom to call --- */

enum audience {
    AUDIENCE_ALL,
    AUDIENCE_LEADER,
    AUDIENCE_REPLICAS,
    AUDIENCE_REPLICAS_AND_UNINFORMED,
    AUDIENCE_REPLICAS_AND_SEARCH,
};

static bool is_punctual(const struct meta_group *group, const struct group_host *host)
{
    return host != NULL && host->heard_ns != 0 &&
           io_now_ns(group->home) - host->heard_ns < OVERDUE_NS;
}

static enum audience choose_audience(const struct meta_group *group)
{
    bool has_replica = group_reader(group) != NULL;
    bool is_led = is_punctual(group, group_leading_host(group));
    if (group_leads(group))
        return AUDIENCE_REPLICAS_AND_UNINFORMED;
    if (is_led)
        return has_replica ? AUDIENCE_REPLICAS : AUDIENCE_LEADER;
    /* Voters cannot elect anybody before they have found each other. */
    if (has_replica && !group_knows_voter_hosts(group))
        return AUDIENCE_ALL;
    bool is_lost = group->hosts->voters.current.count == 0 || !group_hosts_hope(group);
    return is_lost ? AUDIENCE_REPLICAS_AND_SEARCH : AUDIENCE_REPLICAS;
}

static bool may_have_replica(const struct group_host *host)
{
    return host->word.replica_count > 0 || group_voters_name(&host->hosts->voters, host->id);
}

static bool is_in_audience(const struct meta_group *group, enum audience audience,
                           struct group_host *host)
{
    const struct group_hosts *hosts = group->hosts;
    uint32_t windows = (hosts->used + SEARCH_HOSTS_MAX - 1) / SEARCH_HOSTS_MAX;
    switch (audience) {
    case AUDIENCE_ALL:
        return true;
    case AUDIENCE_LEADER:
        return host->word.leads && host == group_leading_host(group);
    case AUDIENCE_REPLICAS:
        return may_have_replica(host);
    case AUDIENCE_REPLICAS_AND_UNINFORMED:
        return host->word.replica_count > 0 || !group_host_is_here(group, host) ||
               !group_host_orders(group, host)->sent;
    case AUDIENCE_REPLICAS_AND_SEARCH:
        return may_have_replica(host) ||
               (uint32_t)(host - hosts->of) / SEARCH_HOSTS_MAX == hosts->round % windows;
    }
    assert(false);
    return false;
}

static void call_audience(struct io *io, struct meta_group *group, enum audience audience)
{
    struct group_hosts *hosts = group->hosts;
    hosts->round++;
    GROUP_HOST_EACH (host, group) {
        if (host->listed && host->caller == NULL && is_in_audience(group, audience, host))
            (void)fiber_group_spawn(io, &hosts->fibers, call_fiber, host); /* or next round */
    }
}

/* The ranges of a host keep in step, so that their heartbeats share requests. */
static uint64_t next_round_ns(const struct meta_group *group, uint64_t wait_ms)
{
    uint64_t now_ns = io_now_ns(group->home);
    uint64_t wait_ns = wait_ms * IO_NS_PER_MS;
    return now_ns + wait_ns - (group->range != NULL ? now_ns % wait_ns : 0);
}

void group_heartbeat_fiber(struct io *io, void *argument)
{
    struct meta_group *group = argument;
    struct group_hosts *hosts = group->hosts;
    hosts->pacer = io_self(io);
    (void)io_set_deadline(io, 0);
    while (!hosts->stopping) {
        /* The reconciler cannot note the leader while it copies or deletes a replica. */
        group_hosts_complain(io, group);
        group_publish_summary(group);
        enum audience audience = choose_audience(group);
        call_audience(io, group, audience);
        bool has_replica = group_reader(group) != NULL;
        if (!has_replica) /* otherwise its driver does this */
            group_expire(group, io_now_ns(io));
        bool awaits_election = !has_replica && audience != AUDIENCE_LEADER &&
                               audience != AUDIENCE_ALL && group_hosts_hope(group);
        uint64_t wait_ms = awaits_election ? ELECTION_POLL_MS : HEARTBEAT_MS;
        if (signal_wait(io, &hosts->tell, next_round_ns(group, wait_ms)) == ERR_CANCELED)
            break;
    }
    hosts->pacer = NULL;
}
