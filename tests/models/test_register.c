/* The leaders, recoveries and faults of the model in register.h, which states their rules. */
#include "register.h"

enum {
    STEPS = 1500,
    CALM_ROUNDS_MAX = 20,
    LEASE_MS = 10 * 1000,
    WAIT_MS = 15 * 1000,
    CLOCK_UNITS_PER_MS = 100, /* a clock with clock_percent 100 is exact */
    SLOW_MESSAGE_PERCENT = 10,
    LOSSY_MESSAGE_PERCENT = 65,
    DUPLICATE_PERCENT = 5,
    TIMEOUT_PERCENT = 25, /* that a step abandons a round in progress */
};

static uint64_t clock_of(const struct world *world, const struct process *process)
{
    return world->now_ms * process->clock_percent;
}

static uint64_t duration(uint64_t ms)
{
    return ms * CLOCK_UNITS_PER_MS;
}

static unsigned index_of(const struct world *world, const struct process *process)
{
    return (unsigned)(process - world->processes);
}

static struct process *draw_root_leader(struct world *world)
{
    return &world->processes[model_draw(world->model, ROOT_LEADERS)];
}

static struct process *draw_recovery(struct world *world)
{
    return &world->processes[ROOT_LEADERS + model_draw(world->model, RECOVERIES)];
}

static struct process *draw_object_leader(struct world *world)
{
    return &world->processes[PROCESSES - 1 - model_draw(world->model, OBJECT_LEADERS)];
}

static bool is_cut(const struct world *world, unsigned a, unsigned b)
{
    return set_has(world->partition, a) != set_has(world->partition, b);
}

/* It keeps the last value that it knew, or has slept since the first. */
static void restart(struct world *world, struct process *process, unsigned incarnation)
{
    unsigned known = process->known == 0 || model_chance(world->model, 25) ? 1 : process->known;
    *process = (struct process){.id = ++world->id_count,
                                .clock_percent = 80 + 40 * model_draw(world->model, 2),
                                .incarnation = incarnation,
                                .known = known};
}

/* The last few values are left for the rounds that are in progress and for the end of the run. */
static bool may_begin_round(struct world *world, const struct process *process)
{
    return world->value_count < VALUES_MAX - PROCESSES - 2 * CALM_ROUNDS_MAX &&
           (process->round.phase == PHASE_IDLE || model_chance(world->model, TIMEOUT_PERCENT));
}

/* --- writes: rule 12 --- */

static bool has_lease(const struct world *world, const struct process *leader)
{
    return clock_of(world, leader) < leader->lease_end;
}

static void acknowledge(struct world *world, const struct process *leader)
{
    struct model *model = world->model;
    unsigned ancestor = leader->incarnation;
    while (ancestor > world->acknowledging)
        ancestor = world->predecessors[ancestor];
    MODEL_TRACE(model, "process %u: incarnation %u acknowledges at %llu ms",
                index_of(world, leader), leader->incarnation, (unsigned long long)world->now_ms);
    model_require(model, ancestor == world->acknowledging, TWO_INCARNATIONS);
    world->acknowledging = leader->incarnation;
    if (leader->incarnation != 0)
        model_reach(model, EVENT_SUCCESSOR_ACKNOWLEDGED);
    if (index_of(world, leader) >= ROOT_LEADERS)
        model_reach(model, EVENT_OBJECT_LEADER_ACKNOWLEDGED);
    if (world->values[world->chosen].is_sealed)
        model_reach(model, EVENT_ACKNOWLEDGED_WHILE_SEALED);
}

/* One write commits, and the next one arrives. */
static void write_through(struct world *world, struct process *leader)
{
    if (world->bug == BUG_CHECK_ON_ARRIVAL ? leader->had_lease : has_lease(world, leader))
        acknowledge(world, leader);
    else if (leader->had_lease && leader->incarnation < world->acknowledging)
        model_reach(world->model, EVENT_OLD_LEADER_FENCED);
    leader->had_lease = has_lease(world, leader);
}

static void write_everywhere(struct world *world)
{
    for (unsigned i = 0; i < PROCESSES; i++)
        write_through(world, &world->processes[i]);
}

/* --- leases --- */

/* Every leader writes at once, so no overlap of leases goes unnoticed. */
static void extend_lease(struct world *world, struct process *leader, uint64_t end)
{
    if (end <= leader->lease_end)
        return;
    leader->lease_end = end;
    write_through(world, leader);
    write_everywhere(world);
}

static void begin_request(struct world *world, struct process *leader)
{
    leader->request = ++world->id_count;
    leader->requested_at = clock_of(world, leader);
    leader->grants = 0;
}

/* Rule 8. */
static bool may_renew(const struct world *world, const struct process *leader)
{
    const struct value *value = &world->values[leader->known];
    return (value->incarnation == leader->incarnation || world->bug == BUG_RENEW_FOR_RIVAL) &&
           (!value->is_sealed || world->bug == BUG_RENEW_WHILE_SEALED);
}

static void send_renew(struct world *world, struct process *leader)
{
    const struct value *value = &world->values[leader->known];
    if (!may_renew(world, leader))
        return;
    begin_request(world, leader);
    leader->requested_value = leader->known;
    struct message request = {.type = MESSAGE_RENEW,
                              .process = index_of(world, leader),
                              .request = leader->request,
                              .value = leader->known};
    message_broadcast(world, request, value->acceptors | value->joining);
}

static void renew_lease(struct world *world)
{
    send_renew(world, draw_root_leader(world));
}

/* Rule 9. */
static void receive_grant(struct world *world, struct process *leader, const struct message *grant)
{
    enum bug bug = world->bug;
    struct value value = world->values[leader->requested_value];
    if (grant->request != leader->request && bug != BUG_GRANT_OF_OLD_RENEW)
        return;
    if (bug == BUG_LEASE_WITHOUT_JOINING)
        value.joining = 0;
    leader->grants |= set_of(grant->acceptor);
    uint64_t start =
        bug == BUG_LEASE_FROM_RESPONSE ? clock_of(world, leader) : leader->requested_at;
    if (value_has_quorum(&value, leader->grants))
        extend_lease(world, leader, start + duration(LEASE_MS));
}

static void receive_refusal(struct world *world, struct process *leader,
                            const struct message *refusal)
{
    if (refusal->request != leader->request)
        return;
    leader->was_refused = world->bug != BUG_NO_READ_AFTER_REFUSAL;
}

/* Rules 7 and 10. */
static void read_if_needed(struct world *world, struct process *leader)
{
    if (leader->was_refused || !may_renew(world, leader) ||
        world->values[leader->known].joining != 0)
        round_begin(world, leader, CHANGE_FINISH);
}

static void read_register(struct world *world)
{
    struct process *leader = draw_root_leader(world);
    if (may_begin_round(world, leader))
        read_if_needed(world, leader);
}

static void change_acceptors(struct world *world)
{
    struct process *leader = draw_root_leader(world);
    if (may_begin_round(world, leader))
        round_begin(world, leader, CHANGE_JOIN);
}

/* Rule 11. A delay of the request could only shorten the lease, so it arrives at once. */
static void ask_root(struct world *world, struct process *leader, const struct process *root)
{
    if (root->incarnation != leader->incarnation || !has_lease(world, root) ||
        is_cut(world, ACCEPTORS + index_of(world, leader), ACCEPTORS + index_of(world, root)))
        return;
    begin_request(world, leader);
    uint64_t remainder = root->lease_end - clock_of(world, root);
    message_send(world,
                 (struct message){
                     .type = MESSAGE_SUBLEASE,
                     .process = index_of(world, leader),
                     .request = leader->request,
                     .number = world->bug == BUG_SUBLEASE_IN_FULL ? duration(LEASE_MS) : remainder,
                 });
}

static void renew_sublease(struct world *world)
{
    struct process *leader = draw_object_leader(world);
    ask_root(world, leader, draw_root_leader(world));
}

static void receive_sublease(struct world *world, struct process *leader,
                             const struct message *sublease)
{
    bool is_late = world->bug == BUG_SUBLEASE_FROM_RESPONSE;
    uint64_t start = is_late ? clock_of(world, leader) : leader->requested_at;
    if (sublease->request == leader->request)
        extend_lease(world, leader, start + sublease->number);
}

/* --- recoveries --- */

static void begin_wait(struct world *world, struct process *recovery)
{
    uint64_t wait_ms = world->bug == BUG_WAIT_IGNORES_RATES ? LEASE_MS : WAIT_MS;
    recovery->wait_end = clock_of(world, recovery) + duration(wait_ms);
}

static void continue_recovery(struct world *world, struct process *recovery)
{
    switch (recovery->step) {
    case RECOVERY_IDLE:
        recovery->replaces = world->values[world->chosen].incarnation;
        recovery->step = RECOVERY_SEALING;
        begin_wait(world, recovery); /* for BUG_WAIT_FROM_START */
        break;
    case RECOVERY_WAITING:
        if (clock_of(world, recovery) < recovery->wait_end)
            return;
        recovery->incarnation = world->incarnation_count++;
        world->predecessors[recovery->incarnation] = recovery->replaces;
        recovery->step = RECOVERY_REPLACING;
        break;
    case RECOVERY_SEALING:
    case RECOVERY_REPLACING:
        break; /* the round has timed out */
    }
    round_begin(world, recovery, recovery->step == RECOVERY_SEALING ? CHANGE_SEAL : CHANGE_REPLACE);
}

static void recover(struct world *world)
{
    struct process *recovery = draw_recovery(world);
    bool hesitates = recovery->step == RECOVERY_IDLE && model_chance(world->model, 75);
    if (!hesitates && world->incarnation_count < INCARNATIONS_MAX - CALM_ROUNDS_MAX &&
        may_begin_round(world, recovery))
        continue_recovery(world, recovery);
}

/* Rules 13 and 14. */
static void end_sealing(struct world *world, struct process *recovery)
{
    const struct value *value = &world->values[recovery->known];
    bool has_sealed = recovery->round.proposed != recovery->round.found;
    bool is_named = value->incarnation == recovery->replaces;
    recovery->step = is_named ? RECOVERY_WAITING : RECOVERY_IDLE;
    if (value->joining != 0)
        model_reach(world->model, EVENT_SEALED_WHILE_JOINT);
    if (world->bug != BUG_WAIT_FROM_START)
        begin_wait(world, recovery);
    if (world->bug == BUG_NO_WAIT_IF_SEALED && !has_sealed)
        recovery->wait_end = 0;
    model_require(world->model, is_named || !has_sealed, WRONG_SEAL);
}

/* The recovered replica starts as a root leader. */
static void start_successor(struct world *world, const struct process *recovery, unsigned value)
{
    if (world->values[value].incarnation != recovery->incarnation)
        return;
    struct process *leader = draw_root_leader(world);
    restart(world, leader, recovery->incarnation);
    leader->known = value;
    send_renew(world, leader);
}

/* Rule 15. */
static void end_replacing(struct world *world, struct process *recovery)
{
    recovery->step = RECOVERY_IDLE;
    start_successor(world, recovery, recovery->known);
    if (world->values[recovery->known].incarnation != recovery->incarnation)
        model_reach(world->model, EVENT_RECOVERY_LOST);
}

/* --- the network --- */

static void receive_round(struct world *world, struct process *process,
                          const struct message *response)
{
    const struct round *round = &process->round;
    bool has_ended = round_receive(world, process, response);
    if (world->bug == BUG_START_BEFORE_CHOSEN && round->change == CHANGE_REPLACE &&
        round->phase == PHASE_ACCEPT && response->type == MESSAGE_ACCEPTED)
        start_successor(world, process, round->proposed);
    if (!has_ended)
        return;
    process->was_refused = false;
    if (round->change == CHANGE_SEAL)
        end_sealing(world, process);
    else if (round->change == CHANGE_REPLACE)
        end_replacing(world, process);
    else if (round->change == CHANGE_FINISH && round->proposed != round->found)
        model_reach(world->model, EVENT_ACCEPTORS_CHANGED);
}

static void receive(struct world *world, const struct message *message)
{
    struct process *process = &world->processes[message->process];
    MODEL_TRACE(world->model, "message type=%d process=%u acceptor=%u request=%#llx value=%u",
                (int)message->type, message->process, message->acceptor,
                (unsigned long long)message->request, message->value);
    if (message->type < MESSAGE_PROMISE)
        acceptor_receive(world, message);
    else if (message->type == MESSAGE_GRANTED)
        receive_grant(world, process, message);
    else if (message->type == MESSAGE_REFUSED)
        receive_refusal(world, process, message);
    else if (message->type == MESSAGE_SUBLEASE)
        receive_sublease(world, process, message);
    else
        receive_round(world, process, message);
}

/* A partition holds messages back until it heals or the network is full. */
static void deliver(struct world *world)
{
    struct model *model = world->model;
    for (unsigned i = 0; i < 3 && world->message_count > 0; i++) {
        struct message *place = &world->messages[model_draw(model, world->message_count)];
        struct message message = *place;
        if (is_cut(world, message.acceptor, ACCEPTORS + message.process) ||
            (message.type == world->slow_type && !model_chance(model, SLOW_MESSAGE_PERCENT)))
            continue;
        if (!model_chance(model, DUPLICATE_PERCENT))
            *place = world->messages[--world->message_count];
        if (!model_chance(model, message.type == world->lossy_type ? LOSSY_MESSAGE_PERCENT
                                                                   : world->loss_percent))
            receive(world, &message);
    }
}

/* --- time and faults --- */

/* Often to the very moment at which a recovery may continue. */
static void pass_time(struct world *world)
{
    const struct process *recovery = draw_recovery(world);
    uint64_t percent = recovery->clock_percent;
    if (recovery->step == RECOVERY_WAITING && clock_of(world, recovery) < recovery->wait_end &&
        model_chance(world->model, 30))
        world->now_ms = (recovery->wait_end + percent - 1) / percent;
    else
        world->now_ms += model_draw(world->model, world->tick_ms_max);
}

static void partition(struct world *world)
{
    bool heals = model_chance(world->model, 60);
    world->partition = heals ? 0 : model_draw(world->model, 1u << (ACCEPTORS + PROCESSES));
}

static void crash_acceptor(struct world *world)
{
    unsigned id = model_draw(world->model, ACCEPTORS);
    acceptor_crash(world, id);
    world->down &= ~set_of(id);
    if (model_chance(world->model, 15))
        world->down |= set_of(id);
}

/* Whether every value that was ever proposed keeps a quorum without these acceptors. */
static bool is_tolerated(const struct world *world, uint64_t lost)
{
    for (unsigned value = 1; value < world->value_count; value++)
        if (!value_has_quorum(&world->values[value], ~lost))
            return false;
    return true;
}

static void wipe_acceptor(struct world *world)
{
    unsigned id = model_draw(world->model, ACCEPTORS);
    if (!is_tolerated(world, world->wiped | set_of(id)))
        return;
    if (world->acceptors[id].value != 0)
        model_reach(world->model, EVENT_ACCEPTOR_WIPED);
    world->acceptors[id] = (struct acceptor){0};
    if (world->bug != BUG_WIPED_KEEPS_ID)
        world->wiped |= set_of(id);
}

/* A leader of any recent incarnation, even one that lost or has not been chosen yet. */
static void elect(struct world *world)
{
    unsigned count = world->incarnation_count;
    unsigned incarnation = count - 1 - model_draw(world->model, count < 3 ? count : 3);
    bool is_root = model_chance(world->model, 60);
    restart(world, is_root ? draw_root_leader(world) : draw_object_leader(world), incarnation);
}

static void crash_recovery(struct world *world)
{
    restart(world, draw_recovery(world), 0);
}

/* --- a run --- */

static const struct model_action actions[] = {
    {deliver, 100, false},     {write_everywhere, 1, false}, {pass_time, 8, false},
    {renew_lease, 8, false},   {recover, 8, false},          {renew_sublease, 6, false},
    {read_register, 4, true},  {crash_acceptor, 4, true},    {change_acceptors, 1, true},
    {elect, 2, true},          {partition, 1, true},         {wipe_acceptor, 1, true},
    {crash_recovery, 1, true},
};

/* Prepare and Accept reach only the given acceptors. Everything else arrives. */
static void deliver_to(struct world *world, uint64_t preparing, uint64_t accepting)
{
    while (world->message_count > 0) {
        struct message message = world->messages[--world->message_count];
        if ((message.type != MESSAGE_PREPARE || set_has(preparing, message.acceptor)) &&
            (message.type != MESSAGE_ACCEPT || set_has(accepting, message.acceptor)))
            receive(world, &message);
    }
}

static void deliver_all(struct world *world)
{
    deliver_to(world, UINT64_MAX, UINT64_MAX);
}

/* True: an object leader has acknowledged a write. */
static bool try_to_serve(struct world *world)
{
    struct process *root = &world->processes[0];
    struct process *recovery = &world->processes[ROOT_LEADERS];
    struct process *leader = &world->processes[PROCESSES - 1];
    world->now_ms += 2 * WAIT_MS;
    if (world->values[world->chosen].is_sealed) {
        continue_recovery(world, recovery);
        deliver_all(world);
        return false;
    }
    unsigned incarnation = world->values[world->chosen].incarnation;
    if (root->incarnation != incarnation)
        restart(world, root, incarnation);
    restart(world, leader, incarnation);
    read_if_needed(world, root);
    deliver_all(world);
    send_renew(world, root);
    deliver_all(world);
    ask_root(world, leader, root);
    deliver_all(world);
    write_through(world, leader);
    return has_lease(world, leader);
}

/* As many acceptors stay offline as the quorums allow. A recovery runs only to complete a seal. */
static void check_progress(struct world *world)
{
    unsigned first = model_draw(world->model, ACCEPTORS);
    world->down = world->partition = world->message_count = 0;
    for (unsigned i = 0; i < ACCEPTORS; i++) {
        uint64_t down = world->down | set_of((first + i) % ACCEPTORS);
        if (is_tolerated(world, down | world->wiped))
            world->down = down;
    }
    unsigned round = 0;
    while (round < CALM_ROUNDS_MAX && !try_to_serve(world))
        round++;
    model_require(world->model, round < CALM_ROUNDS_MAX, PROGRESS);
}

static void create_register(struct world *world, uint64_t acceptors)
{
    world->values[1].acceptors = acceptors;
    world->value_count = 2;
    world->chosen = 1;
    world->incarnation_count = 1;
    for (unsigned id = 0; id < ACCEPTORS; id++)
        if (set_has(acceptors, id))
            world->acceptors[id] = (struct acceptor){.promised = 1, .accepted = 1, .value = 1};
    for (unsigned i = 0; i < PROCESSES; i++)
        restart(world, &world->processes[i], 0);
}

static void run(struct model *model)
{
    struct world world = {.model = model, .bug = model->bug};
    world.loss_percent = 10 * model_draw(model, 4);
    world.tick_ms_max = 100u << 2 * model_draw(model, 4);
    world.slow_type = model_draw(model, MESSAGE_TYPES + 2);
    /* Values that only a minority accepts lead to the hardest cases of Paxos. */
    world.lossy_type = model_chance(model, 40) ? MESSAGE_ACCEPT : MESSAGE_TYPES;
    create_register(&world, draw_acceptors(&world));
    model_explore(model, &world, actions, COUNT_OF(actions), STEPS);
    if (model->violation == NULL)
        check_progress(&world);
}

/* A majority holds the first recovery's value, but under different ballots, and the second wins. */
static void race_two_recoveries(struct model *model)
{
    static const struct {
        unsigned recovery;
        uint64_t preparing, accepting;
    } rounds[] = {
        {0, 0x7, 0x7}, {1, 0x7, 0x7}, /* both seal */
        {0, 0x3, 0x1}, {1, 0x6, 0x2}, {0, 0x5, 0x4}, {1, 0x3, 0x3},
    };
    struct world world = {.model = model, .bug = model->bug};
    create_register(&world, 0x7);
    for (unsigned i = 0; i < COUNT_OF(rounds); i++) {
        continue_recovery(&world, &world.processes[ROOT_LEADERS + rounds[i].recovery]);
        deliver_to(&world, rounds[i].preparing, rounds[i].accepting);
        world.now_ms += 2 * WAIT_MS;
    }
    model_require(model, world.acknowledging == 2, PROGRESS);
}

static const struct model_bug bugs[BUG_COUNT] = {
    MODEL_BUG(BUG_PROMISE_NOT_SYNCED, FORK, 1018),
    MODEL_BUG(BUG_VALUE_NOT_SYNCED, FORK, 1),
    MODEL_BUG(BUG_WIPED_KEEPS_ID, FORK, 121),
    MODEL_BUG(BUG_PROMISE_LOWERED, FORK, 100),
    MODEL_BUG(BUG_ACCEPT_IGNORES_PROMISE, FORK, 122),
    MODEL_BUG(BUG_ACCEPT_KEEPS_PROMISE, FORK, 1995),
    MODEL_BUG(BUG_BALLOT_WITHOUT_ID, FORK, 8),
    MODEL_BUG(BUG_QUORUM_OF_KNOWN_VALUE, FORK, 42),
    MODEL_BUG(BUG_READ_WITHOUT_ACCEPT, FORK, 1),
    MODEL_BUG(BUG_NO_JOINT_VALUE, FORK, 4),
    MODEL_BUG(BUG_JOINT_NOT_CHOSEN, FORK, 8716),
    MODEL_BUG(BUG_RENEW_WHILE_SEALED, TWO_INCARNATIONS, 136),
    MODEL_BUG(BUG_RENEW_FOR_RIVAL, TWO_INCARNATIONS, 21),
    MODEL_BUG(BUG_GRANT_BY_INCARNATION, TWO_INCARNATIONS, 130),
    MODEL_BUG(BUG_LEASE_WITHOUT_JOINING, TWO_INCARNATIONS, 500),
    MODEL_BUG(BUG_LEASE_FROM_RESPONSE, TWO_INCARNATIONS, 144),
    MODEL_BUG(BUG_GRANT_OF_OLD_RENEW, TWO_INCARNATIONS, 2433),
    MODEL_BUG(BUG_NO_READ_AFTER_REFUSAL, PROGRESS, 3),
    MODEL_BUG(BUG_SUBLEASE_IN_FULL, TWO_INCARNATIONS, 342),
    MODEL_BUG(BUG_SUBLEASE_FROM_RESPONSE, TWO_INCARNATIONS, 356),
    MODEL_BUG(BUG_CHECK_ON_ARRIVAL, TWO_INCARNATIONS, 3),
    MODEL_BUG(BUG_SEAL_ANY_INCARNATION, WRONG_SEAL, 34),
    MODEL_BUG(BUG_WAIT_IGNORES_RATES, TWO_INCARNATIONS, 7),
    MODEL_BUG(BUG_WAIT_FROM_START, TWO_INCARNATIONS, 7),
    MODEL_BUG(BUG_NO_WAIT_IF_SEALED, TWO_INCARNATIONS, 21),
    MODEL_BUG(BUG_REPLACE_ANY_SEAL, TWO_INCARNATIONS, 9),
    MODEL_SCRIPTED_BUG(BUG_START_BEFORE_CHOSEN, TWO_INCARNATIONS, race_two_recoveries),
};

static const char *const events[EVENT_COUNT] = {
    MODEL_EVENT(EVENT_SUCCESSOR_ACKNOWLEDGED),
    MODEL_EVENT(EVENT_OBJECT_LEADER_ACKNOWLEDGED),
    MODEL_EVENT(EVENT_ACKNOWLEDGED_WHILE_SEALED),
    MODEL_EVENT(EVENT_OLD_LEADER_FENCED),
    MODEL_EVENT(EVENT_RECOVERY_LOST),
    MODEL_EVENT(EVENT_SEALED_WHILE_JOINT),
    MODEL_EVENT(EVENT_ACCEPTORS_CHANGED),
    MODEL_EVENT(EVENT_ACCEPTOR_WIPED),
};

int main(void)
{
    return model_main(&(struct model_spec){.run = run,
                                           .seed_count = 2000,
                                           .bugs = bugs,
                                           .bug_count = BUG_COUNT,
                                           .events = events,
                                           .event_count = EVENT_COUNT});
}
