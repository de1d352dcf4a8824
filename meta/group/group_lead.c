/* Which replica leads, serves and takes the calls.
 *
 * Why reads need neither hop nor message (I7). `serving` is set while a replica L of this process
 * (1) leads its term T and has applied the no-op of T, so it has applied everything that was
 * acknowledged in earlier terms, and itself acknowledges only after its own apply; and (2) the
 * voters that run in this process form a quorum in every part of L's membership, and none of them
 * knows a term above T. Whoever else could acknowledge a write was elected in a term above T by a
 * quorum that shares a voter with (2), and one of another membership needs a quorum of a joint one
 * that L has or had. That voter moved to the higher term on this reactor, in a step of its driver
 * that ended with group_update, before its vote was written, hence before that leader existed. So
 * while a reader finds L here, nobody else has acknowledged anything that L has not applied. A
 * voter that failed never votes again in this process; that its successor under another id votes
 * needs a membership entry of L itself.
 *
 * Nor has anybody shown what L has not applied: a leader tells of a commit only after its own apply
 * (raft/replicate.c). So a replica that follows, or led when a read began, is never ahead of what
 * a later read sees. On a single host, group_survivor.c may put another replica in L's place. */
#include "base/compare.h"
#include "base/log.h"
#include "bucket_lease.h"
#include "group_compare.h"
#include "group_core.h"
#include "group_hosts.h"
#include "group_load.h"
#include "group_space.h"
#include "group_survivor.h"
#include "server_core.h"
#include <assert.h>
#include <inttypes.h>

#define RETAIN_NS (1800 * IO_NS_PER_S)

/* --- who serves --- */

static bool knows_no_later_term(const struct meta_group *group, uint64_t term)
{
    GROUP_REPLICA_EACH (server, group)
        if (group_replica_runs(server) && server->term > term)
            return false;
    return true;
}

static struct meta_server *find_reads_only(const struct meta_group *group)
{
    GROUP_REPLICA_EACH (server, group)
        if (server->reads_only && group_replica_runs(server) &&
            server->applied == server->committed)
            return server;
    return NULL;
}

static void publish(struct meta_group *group)
{
    struct meta_server *leader = group->leader;
    bool has_applied = group_replica_leads(leader) && leader->applied_term == leader->term;
    bool serves = has_applied && group_has_local_quorum(leader, group_replica_runs) &&
                  knows_no_later_term(group, leader->term);
    struct meta_server *serving = group_survivor_choose(group, serves ? leader : NULL);
    atomic_store(&group->serving, serving != NULL ? serving : find_reads_only(group));
    group->forward.was_current |= has_applied;
    if (group_replica_leads(leader))
        leader->led_term = leader->term;
    atomic_store(&group->leading, group_replica_leads(leader) ? leader : NULL);
    const struct group_host *host = has_applied ? NULL : group_leading_host(group);
    bool led = has_applied || host != NULL;
    /* Hosts without a replica take no part in elections, so a new leader tells them at once. */
    if (has_applied && atomic_load(&group->leading_host) != group->peers.own_host)
        group_hosts_tell(group);
    atomic_store(&group->leading_host, has_applied    ? group->peers.own_host
                                       : host != NULL ? host->id
                                                      : 0);
    const struct meta_server *reader = group_reader(group);
    atomic_store(&group->has_quorum,
                 reader != NULL && group_has_local_quorum(reader, group_replica_runs));
    atomic_store(&group->ready, led && group->session != 0);
    gauge_set(group->ready_gauge, has_applied);
    signal_wake_all(group->home, &group->changed);
}

/* A new leader: what was proposed elsewhere may be in its log or not; only the results of the
 * session tell, so all of it is proposed again, under the same sequences, when the new leader has
 * applied the no-op of its term (group_settle.c: FATE_VOID). */
static void follow(struct meta_group *group, struct meta_server *leader)
{
    if (group->leader == leader)
        return;
    group->leader = leader;
    group->quorum_space = SPACE_FOR_ALL;
    if (leader != NULL)
        leader->quorum_logged_ns = io_now_ns(group->home);
    group->session_opening = false;
    LIST_EACH(struct call, call, &group->outstanding, node)
    proposal_of(call)->uncertain = true;
}

static void choose_leader(struct meta_group *group)
{
    struct meta_server *best = group_replica_leads(group->leader) ? group->leader : NULL;
    GROUP_REPLICA_EACH (server, group) {
        if (group_replica_leads(server) && (best == NULL || server->term > best->term))
            best = server;
    }
    if (best != NULL)
        follow(group, best);
}

/* --- calls that nobody here can take --- */

/* ERR_FENCED: no replica goes on. ERR_NOT_LEADER: one in another process leads. OK: one of them
 * will lead, or the caller's deadline passes first. */
static enum err outlook(const struct meta_group *group)
{
    if (group->hosts != NULL && group->hosts->ended)
        return ERR_FENCED;
    if (group->hosts != NULL)
        return group_hosts_hope(group) ? OK : ERR_NOT_LEADER;
    uint32_t running = 0;
    GROUP_REPLICA_EACH (server, group) {
        if (!group_replica_runs(server))
            continue;
        running++;
        if (server->reads_only)
            return ERR_NOT_LEADER;
        uint64_t leader = raft_leader(server->raft);
        bool elsewhere = server->seams.send != NULL && leader != 0;
        if (elsewhere && group_replica(group, leader) == NULL)
            return ERR_NOT_LEADER;
    }
    return running > 0 || group->returning ? OK : ERR_FENCED;
}

static void refuse_calls(struct meta_group *group)
{
    if (group_replica_leads(group->leader))
        return;
    enum err err = outlook(group);
    if (err == OK)
        return;
    group_answer_all(group, &group->inbox, err);
    group_answer_all(group, &group->waiting, err);
    if (err == ERR_FENCED) {
        group_answer_all(group, &group->forward.asking, err);
        group_answer_all(group, &group->outstanding, ERR_OUTCOME_UNKNOWN);
        group->outstanding_bytes = 0;
    }
    group_send_answers(group);
}

/* Reads that a replica has not granted are asked again of the next leader; the others wait for its
 * state, whoever leads. */
static void take_back_reads(struct meta_group *group)
{
    GROUP_REPLICA_EACH (server, group) {
        if (group_replica_leads(server))
            continue;
        LIST_EACH(struct call, call, &server->reads, node)
        {
            if (!group_replica_runs(server) || read_of(call)->index == 0)
                call_move(call, &server->reads, &group->inbox);
        }
    }
}

void group_repeat_own_proposals(struct meta_group *group)
{
    LIST_EACH(struct call, call, &group->outstanding, node)
    {
        struct proposal *proposal = proposal_of(call);
        if (proposal->forwarded)
            continue;
        group_take_out(group, proposal);
        proposal->uncertain = true;
        group_repeat(group, proposal);
    }
}

void group_update(struct meta_group *group)
{
    choose_leader(group);
    bucket_grants_note_term(group);
    publish(group);
    take_back_reads(group);
    if (!group_replica_leads(group->leader))
        group_foreign_give_up(group);
    refuse_calls(group);
    /* A former leader that has failed or gone applies nothing more, so it settles no proposal. */
    if (group->hosts != NULL && (group->leader == NULL || !group_replica_runs(group->leader)))
        group_repeat_own_proposals(group);
    group_wake(group);
}

/* Time decides in Raft who tries when, never what is true (§5.6): where it is known that nobody
 * leads, the time until the first one tries may pass at once. */
void group_hurry(struct meta_group *group)
{
    GROUP_REPLICA_EACH (other, group)
        if (group_replica_leads(other))
            return;
    for (uint32_t tick = 0; tick < 2 * RAFT_ELECTION_TICKS; tick++)
        GROUP_REPLICA_EACH (server, group) {
            if (!group_replica_runs(server) || server->reads_only)
                continue;
            raft_tick(server->raft);
            server_wake(server);
            if (group_raft_status(server).role != RAFT_FOLLOWER)
                return;
        }
}

void group_wake(struct meta_group *group)
{
    group_survivor_answer(group);
    if (group->hosts == NULL && list_empty(&group->inbox) && list_empty(&group->waiting))
        return;
    if (group_replica_leads(group->leader))
        server_wake(group->leader);
    else
        refuse_calls(group);
    group_forward(group);
}

void group_attach(struct meta_server *server)
{
    struct meta_group *group = server->group;
    assert(group->replica_count < GROUP_REPLICAS_MAX);
    group->replicas[group->replica_count++] = server;
    group->command_bytes_max = meta_log_entry_bytes_max(server->log);
}

static void forget_hashes(struct meta_group *group, const struct meta_server *server)
{
    for (uint32_t i = 0; i < GROUP_HASHES_MAX; i++) {
        struct group_hash *hash = &group->hashes[i];
        for (uint32_t j = 0; j < hash->count; j++)
            if (hash->servers[j] == server)
                hash->servers[j] = NULL;
    }
}

void group_detach(struct meta_server *server)
{
    struct meta_group *group = server->group;
    uint32_t at = 0;
    while (at < group->replica_count && group->replicas[at] != server)
        at++;
    if (at == group->replica_count)
        return; /* its start failed */
    struct list_node *node = NULL;
    while ((node = list_pop_front(&server->reads)) != NULL)
        list_push_back(&group->inbox, node);
    for (group->replica_count--; at < group->replica_count; at++)
        group->replicas[at] = group->replicas[at + 1];
    forget_hashes(group, server);
    if (group->leader == server)
        follow(group, NULL);
    group_update(group);
}

/* --- deadlines --- */

static void expire_list(struct meta_group *group, struct list *calls, uint64_t now_ns, enum err err)
{
    LIST_EACH(struct call, call, calls, node)
    {
        if (call->deadline_ns > now_ns)
            continue;
        list_remove(calls, &call->node);
        if (calls == &group->outstanding)
            group->outstanding_bytes -= proposal_of(call)->command.bytes;
        group_answer(group, call, err);
    }
}

void group_expire(struct meta_group *group, uint64_t now_ns)
{
    expire_list(group, &group->inbox, now_ns, ERR_TIMEOUT);
    expire_list(group, &group->waiting, now_ns, ERR_TIMEOUT);
    expire_list(group, &group->forward.asking, now_ns, ERR_TIMEOUT);
    /* Reads that have their index wait for entries, which only a leader can send. */
    bool is_leaderless = group->hosts != NULL && !group_leads(group) && !group_hosts_hope(group);
    GROUP_REPLICA_EACH (server, group)
        expire_list(group, &server->reads, is_leaderless ? UINT64_MAX : now_ns, ERR_TIMEOUT);
    expire_list(group, &group->outstanding, now_ns, ERR_OUTCOME_UNKNOWN);
    group_send_answers(group);
}

/* --- session --- */

/* A process has one session at a time. One that was closed while the process was idle, or whose
 * opening was lost with the leadership, is followed by another. */
static void ensure_session(struct meta_group *group, struct meta_server *server)
{
    if (group->session != 0 || group->session_opening)
        return;
    AUTO_VALUE(bytes) encoded = {.max = LOG_BLOCK_BYTES};
    struct command command = {
        .type = COMMAND_OPEN_SESSION,
        .session = {.holder = server->options.replica_id, .boot = group->boot}};
    struct entry_header header = {.wall_ms = io_wall_ms(group->home)};
    if (command_encode(&encoded, &command) == OK &&
        server_propose_entry(server, &header, bytes_slice(&encoded), &group->opening.index,
                             &group->opening.term) == OK)
        group->session_opening = true;
}

void group_session_opened(struct meta_group *group, struct slice result)
{
    struct result decoded;
    group->session_opening = false;
    if (group->session != 0 || result.bytes == 0 || result_decode(result, &decoded) != OK ||
        decoded.err != OK)
        return; /* tried again by the next step */
    group->session = decoded.written.stamp;
    group->sequence_next = 1;
    publish(group);
}

/* Of those with a sequence, which come first. */
static uint64_t first_sequence(const struct meta_group *group, const struct list *proposals)
{
    LIST_EACH(struct call, call, proposals, node)
    {
        const struct proposal *proposal = proposal_of(call);
        if (proposal->sequence == 0)
            return group->sequence_next;
        if (proposal->session == group->session)
            return proposal->sequence;
    }
    return group->sequence_next;
}

/* The smallest sequence whose result may still be asked for: of those proposed, and of those that
 * are about to be proposed again. */
static uint64_t done_below(const struct meta_group *group)
{
    uint64_t outstanding = first_sequence(group, &group->outstanding);
    uint64_t waiting = first_sequence(group, &group->waiting);
    return outstanding < waiting ? outstanding : waiting;
}

/* --- proposals --- */

/* By sequence, so that the first one of the session bounds done_below; those without one last. */
static void insert_by_sequence(struct list *proposals, struct proposal *proposal)
{
    struct list_node *at = &proposals->head;
    while (at->previous != &proposals->head) {
        const struct proposal *before = proposal_of(CONTAINER_OF(at->previous, struct call, node));
        if (before->sequence != 0 &&
            (before->session != proposal->session || before->sequence < proposal->sequence))
            break;
        at = at->previous;
    }
    list_insert_before(proposals, at, &proposal->call.node);
}

/* None of its attempts had an effect or can have one any more, so it may be proposed again under
 * any session; unless that is uncertain: then only under its own. */
void group_repeat(struct meta_group *group, struct proposal *proposal)
{
    if (proposal->session != group->session) {
        if (proposal->uncertain) {
            group_answer(group, &proposal->call, ERR_OUTCOME_UNKNOWN);
            return;
        }
        proposal->session = proposal->sequence = 0;
    }
    proposal->index = 0;
    if (proposal->sequence != 0)
        insert_by_sequence(&group->waiting, proposal);
    else
        list_push_back(&group->waiting, &proposal->call.node);
    group_wake(group);
}

static bool window_is_full(const struct meta_group *group)
{
    return group->outstanding.count >= GROUP_OUTSTANDING_MAX ||
           group->outstanding_bytes >= GROUP_OUTSTANDING_BYTES_MAX ||
           group->sequence_next - done_below(group) >= GROUP_OUTSTANDING_MAX;
}

/* The leader's drive is full: of the voters with room the one that has most takes over. False:
 * there is none. */
static bool hand_over_to_room(const struct meta_group *group, struct meta_server *server,
                              struct slice command)
{
    const struct raft_membership *membership = raft_membership_get(server->raft, NULL);
    const struct meta_server *best = NULL;
    uint64_t best_match = 0;
    for (uint32_t i = 0; i < membership->voter_count; i++) {
        const struct meta_server *other = group_replica(group, membership->voters[i]);
        struct raft_progress_status progress;
        if (other == NULL || other == server || !group_replica_runs(other) ||
            !group_has_room(other, command) ||
            raft_progress_get(server->raft, membership->voters[i], &progress) != OK ||
            progress.match <= best_match)
            continue;
        best = other;
        best_match = progress.match;
    }
    if (best == NULL || raft_transfer_leader(server->raft, best->options.replica_id) != OK)
        return false;
    log_info("meta: the leader's drive is full, transferring leadership directory=%s",
             server->directory);
    return true;
}

/* For a command that does not fit: another voter takes over, or may be about to. */
static bool awaits_successor(const struct meta_group *group, struct meta_server *server,
                             struct slice command)
{
    if (server_stalls_for_space(server))
        return !server_log_hangs(server, io_now_ns(group->home)); /* the others may only be slow */
    return hand_over_to_room(group, server, command) || group_transfer_to_host_with_space(server);
}

struct entry_header group_number(struct meta_group *group, struct proposal *proposal)
{
    if (proposal->session == 0) {
        proposal->session = group->session;
        proposal->sequence = group->sequence_next++;
    }
    uint64_t below = done_below(group);
    return (struct entry_header){
        .wall_ms = io_wall_ms(group->home),
        .session = proposal->session,
        .sequence = proposal->sequence,
        .done_below = below < proposal->sequence ? below : proposal->sequence,
    };
}

enum err group_append(struct meta_server *leader, const struct entry_header *header,
                      struct slice command, uint64_t *out_index, uint64_t *out_term)
{
    load_meter_note_command(leader->home, leader->group->load, command);
    TRY(server_propose_entry(leader, header, command, out_index, out_term));
    bucket_grants_note_entry(leader->group, command, *out_index);
    if (command_peek_type(command) == COMMAND_SPLIT) /* the child needs its followers at once */
        raft_announce(leader->raft, *out_index);
    return OK;
}

static enum err propose(struct meta_group *group, struct meta_server *server,
                        struct proposal *proposal)
{
    TRY(group_split_admit(server, proposal->command));
    struct entry_header header = group_number(group, proposal);
    return group_append(server, &header, proposal->command, &proposal->index, &proposal->term);
}

/* The window bounds new sequences; one that was given out before is within it. */
bool group_may_propose(const struct meta_group *group, const struct proposal *proposal)
{
    return group->session != 0 && (proposal->sequence != 0 || !window_is_full(group));
}

void group_note_outstanding(struct meta_group *group, struct proposal *proposal)
{
    insert_by_sequence(&group->outstanding, proposal);
    group->outstanding_bytes += proposal->command.bytes;
}

void group_take_out(struct meta_group *group, struct proposal *proposal)
{
    list_remove(&group->outstanding, &proposal->call.node);
    group->outstanding_bytes -= proposal->command.bytes;
}

void group_propose_waiting(struct meta_server *server)
{
    struct meta_group *group = server->group;
    if (server != group->leader || !group_replica_leads(server) ||
        raft_is_transferring(server->raft))
        return; /* they wait for the leader, or the next one */
    if (server->applied_term == server->term)
        ensure_session(group, server);
    LIST_EACH(struct call, call, &group->waiting, node)
    {
        struct proposal *proposal = proposal_of(call);
        if (!group_may_propose(group, proposal))
            return;
        enum admission admission = group_admit(server, proposal->command);
        if (admission == ADMISSION_WAIT || !bucket_grants_admit(group, proposal->command))
            continue; /* the others overtake it */
        if (admission == ADMISSION_ELSEWHERE && awaits_successor(group, server, proposal->command))
            return; /* it waits for the next leader */
        list_remove(&group->waiting, &call->node);
        enum err err = admission == ADMISSION_ACCEPT
                           ? propose(group, server, proposal)
                           : group_refuse_for_space(group, proposal->command);
        if (err != OK) {
            group_answer(group, call, err);
            continue;
        }
        group_note_outstanding(group, proposal);
    }
}

void group_settle(struct meta_group *group, struct proposal *proposal, struct slice result)
{
    struct result decoded;
    if (result_decode(result, &decoded) != OK) {
        group_answer(group, &proposal->call, ERR_OUTCOME_UNKNOWN);
    } else if (decoded.outcome == RESULT_SESSION_CLOSED) {
        if (proposal->session == group->session)
            group->session = 0;
        group_repeat(group, proposal);
    } else {
        bytes_append(proposal->result, result);
        group_answer(group, &proposal->call, OK);
    }
}

/* --- the leader's step --- */

static void take_read(struct meta_group *group, struct meta_server *server, struct call *call)
{
    struct raft_read_ticket ticket;
    struct read_call *read = read_of(call);
    if (raft_read(server->raft, &ticket) != OK) {
        list_push_back(&group->inbox, &call->node); /* the next leader's */
        return;
    }
    counter_add(group->leader_reads_total, 1);
    read->server = server;
    read->ticket = ticket.number;
    read->index = ticket.index;
    if (ticket.index != 0 && ticket.index <= server->applied)
        group_answer(group, call, OK);
    else
        list_push_back(&server->reads, &call->node);
}

void group_take_calls(struct meta_server *server)
{
    struct meta_group *group = server->group;
    if (server != group->leader || !group_replica_leads(server))
        return;
    for (uint32_t left = group->inbox.count; left > 0; left--) {
        struct call *call = CONTAINER_OF(list_pop_front(&group->inbox), struct call, node);
        if (call->kind == CALL_PROPOSAL)
            list_push_back(&group->waiting, &call->node);
        else
            take_read(group, server, call);
    }
}

/* --- what is kept and compared --- */

void group_retain(const struct meta_server *source)
{
    struct meta_group *group = source->group;
    group->retain_from = MIN(group_retained(source), source->applied);
    group->retain_until_ns = io_now_ns(group->home) + RETAIN_NS;
}

uint64_t group_retained(const struct meta_server *server)
{
    const struct meta_group *group = server->group;
    if (group->retain_from != UINT64_MAX && io_now_ns(group->home) < group->retain_until_ns)
        return group->retain_from;
    return UINT64_MAX;
}

uint64_t group_slowest(const struct meta_server *server)
{
    const struct meta_group *group = server->group;
    const struct meta_server *leader = group->leader;
    if (!group_replica_leads(leader)) {
        const struct group_host *host = group_leading_host(group);
        return host == NULL ? 0 : host->word.slowest;
    }
    uint64_t slowest = UINT64_MAX, changed = 0;
    const struct raft_membership *m = raft_membership_get(leader->raft, &changed);
    if (changed > group_raft_status(leader).commit_index)
        return 0; /* who leads next may still need those that were in the one before */
    uint64_t ids[RAFT_PEERS_MAX];
    for (uint32_t i = 0, count = raft_membership_ids(m, ids); i < count; i++) {
        struct raft_progress_status progress;
        /* It cannot log the deletions that would free its drive, so only a new copy helps. */
        if (group_replica_space(group, ids[i]) == SPACE_FOR_NOTHING &&
            raft_has_quorum_without(leader->raft, ids[i]))
            continue;
        if (raft_progress_get(leader->raft, ids[i], &progress) == OK)
            slowest = MIN(slowest, progress.match);
    }
    return slowest;
}

static struct group_hash *hash_slot(struct meta_group *group, uint64_t index)
{
    struct group_hash *slot = &group->hashes[index / SERVER_HASH_EVERY % GROUP_HASHES_MAX];
    if (slot->index > index)
        return NULL; /* a replica that is far behind; the others have been compared */
    if (slot->index < index)
        *slot = (struct group_hash){.index = index};
    return slot;
}

void group_replica_diverged(struct meta_group *group, struct meta_server *server, uint64_t index)
{
    log_error("meta: a replica has diverged from the others; it will be stopped, set aside and "
              "replaced. Check this host's memory and drive index=%" PRIu64 " replica=%016" PRIx64
              " directory=%s",
              index, server->options.replica_id, server->directory);
    counter_add(group->hash_mismatches_total, 1);
    server->diverged = true;
    server_fail(server, ERR_CORRUPT, "state comparison");
}

/* All replicas are here, so in a tie each of them yields to the leader, as a learner does. */
static void compare_hashes(struct meta_group *group, struct group_hash *slot)
{
    struct hash_vote votes[GROUP_REPLICAS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < slot->count; i++) {
        if (slot->servers[i] != NULL)
            votes[count++] = (struct hash_vote){.hash = slot->hashes[i],
                                                .leads = slot->servers[i] == group->leader};
    }
    for (uint32_t i = 0, at = 0; i < slot->count; i++) {
        struct meta_server *server = slot->servers[i];
        if (server != NULL && hash_judge(votes, count, &votes[at++], true) == HASH_OUTVOTED &&
            !server->failed)
            group_replica_diverged(group, server, slot->index);
    }
}

void group_note_hash(struct meta_server *server, uint64_t index, uint64_t hash)
{
    struct meta_group *group = server->group;
    struct group_hash *slot = hash_slot(group, index);
    if (slot == NULL || slot->count == GROUP_REPLICAS_MAX)
        return;
    slot->servers[slot->count] = server;
    slot->hashes[slot->count++] = hash;
    /* With three and more, wait for the third: of two nobody knows which one is right. */
    uint32_t running = 0;
    GROUP_REPLICA_EACH (other, group)
        running += group_replica_runs(other);
    if (slot->count >= (running < 3 ? running : 3))
        compare_hashes(group, slot);
}
