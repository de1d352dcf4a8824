/* See mistakes.h. The members are in random order, so a mistake takes the first ones. */
#include "mistakes.h"

#include "base/mem.h"
#include "cluster/cluster.h"
#include "node/removal.h"
#include "oracle.h"
#include "storaged/drive_file.h"

static bool chance(struct run *run, uint32_t one_in)
{
    return run_draw(run, one_in) == 0;
}

/* Often so short that the next step interrupts a start. */
static void pause_briefly(struct run *run)
{
    run_pass(run, run_draw(run, chance(run, 2) ? 300 : 4000));
}

static struct machine *last_member(struct run *run)
{
    return run->members[run->member_count - 1];
}

static void restart(struct run *run, struct machine *machine)
{
    machine_end(run, machine);
    machine_start(machine);
}

static void cut_from_members(struct run *run, struct machine *machine)
{
    for (uint32_t i = 0; i < run->member_count; i++)
        run_cut(machine, run->members[i]);
}

/* Perhaps restart one of these machines, or cut a link between two. */
static void disturb(struct run *run, struct machine *const *machines)
{
    struct machine *machine = machines[run_draw(run, run->member_count)];
    pause_briefly(run);
    if (chance(run, 3))
        restart(run, machine);
    else if (chance(run, 2))
        run_cut(machine, machines[run_draw(run, run->member_count)]);
}

/* Two replacements complete, so the originals return with replicas that the group has dropped. */
static void swap_one_at_a_time(struct run *run)
{
    struct machine *spares[] = {machine_new(run, run->members[0]->name),
                                machine_new(run, run->members[1]->name)};
    for (uint32_t step = 0; step < 4; step++) {
        struct machine *former = run->members[step % 2];
        machine_end(run, former);
        run->members[step % 2] = spares[step % 2];
        spares[step % 2] = former;
        machine_start(run->members[step % 2]);
        oracle_expect_health(run);
        oracle_use(run, last_member(run), false);
    }
}

/* One host, two, or all of them, which then form another cluster. */
static void start_without_volumes(struct run *run)
{
    struct machine *running[MEMBERS_MAX];
    uint32_t count = chance(run, 8) ? run->member_count : 1 + run_draw(run, 2);
    bool is_all = count == run->member_count;
    memcpy(running, run->members, sizeof running);
    for (uint32_t i = 0; i < count; i++)
        machine_end(run, running[i]);
    for (uint32_t i = 0; i < count; i++) {
        running[i] = machine_new(run, running[i]->name);
        running[i]->is_exempt = is_all;
        machine_start(running[i]);
    }
    disturb(run, running);
    run_pass(run, run_draw(run, 10000));
    oracle_use(run, last_member(run), count > 1);
    bool is_together = is_all || chance(run, 2);
    for (uint32_t i = 0; is_together && i < count; i++)
        machine_end(run, running[i]);
    for (uint32_t i = 0; i < count; i++) {
        machine_end(run, running[i]);
        running[i] = run->members[i];
        machine_start(running[i]);
        if (!is_together)
            disturb(run, running);
    }
    disturb(run, running);
    pause_briefly(run);
    run_heal(run);
}

/* An empty container, or a copy, has the name of a running member. */
static void start_a_twin(struct run *run)
{
    struct machine *member = run->members[0];
    struct machine *twin =
        chance(run, 3) ? machine_copy(run, member, member->name) : machine_new(run, member->name);
    run->guards_members = true;
    machine_set_resolvable(member, chance(run, 2));
    if (chance(run, 2))
        run_cut(twin, member);
    for (uint32_t i = 1 + run_draw(run, 2); i > 0; i--)
        oracle_expect_refusal(run, twin);
    machine_end(run, twin);
    machine_set_resolvable(member, true);
    run_heal(run);
}

/* The hosts that the empty twin reaches cannot reach the member, so they may admit the twin. */
static void start_a_twin_in_a_partition(struct run *run)
{
    struct machine *member = run->members[0];
    struct machine *twin = machine_new(run, member->name);
    uint32_t deceived_count = 1 + run_draw(run, run->member_count - 1);
    run_cut(twin, member);
    for (uint32_t i = 1; i < run->member_count; i++)
        run_cut(run->members[i], i <= deceived_count ? member : twin);
    machine_set_resolvable(member, false);
    machine_start(twin);
    run_pass(run, run_draw(run, 15000));
    oracle_use(run, last_member(run), false);
    run_heal(run);
    pause_briefly(run);
    machine_end(run, twin);
    machine_set_resolvable(member, true);
    run_pass(run, 15000); /* it exits if it has found that its name led to the twin */
    if (!member->host->running)
        machine_start(member);
}

/* Snapshots of running hosts start under other names, perhaps after `shale meta recover`. */
static void restore_beside(struct run *run)
{
    struct machine *copies[MEMBERS_MAX];
    uint32_t count = 1 + run_draw(run, run->member_count);
    bool is_isolated = chance(run, 2);
    for (uint32_t i = 0; i < count; i++) {
        copies[i] = machine_copy(run, run->members[i], NULL);
        copies[i]->is_drill = true;
    }
    oracle_use(run, last_member(run), false);
    bool recovers = run->member_count == MEMBERS_MAX || chance(run, 3);
    for (uint32_t i = 0; i < count && recovers; i++)
        recovers = on(copies[i]->host, recover, NULL) != OK; /* it may have no replica */
    run->guards_members = true;
    for (uint32_t i = 0; i < count; i++) {
        if (is_isolated) {
            copies[i]->is_exempt = true; /* the copies vote among themselves */
            cut_from_members(run, copies[i]);
            machine_start(copies[i]);
            continue;
        }
        if (chance(run, 2))
            run_cut(copies[i], run->members[i]);
        oracle_expect_refusal(run, copies[i]);
    }
    if (is_isolated) {
        pause_briefly(run);
        run_heal(run);
        run_pass(run, run->member_count == MEMBERS_MAX ? 20000 : 8000); /* a lease ends */
    }
    oracle_use(run, last_member(run), false);
    for (uint32_t i = 0; i < count; i++) {
        machine_end(run, copies[i]);
        copies[i]->is_drill = false;
    }
    run_heal(run);
}

/* Up to three times. That must not make a copy current. */
static void start_in_isolation(struct run *run, struct machine *copy)
{
    cut_from_members(run, copy);
    for (uint32_t i = run_draw(run, 4); i > 0; i--) {
        machine_start(copy);
        run_pass(run, 3000);
        machine_end(run, copy);
    }
    run_heal(run);
    run_pass(run, 1000);
}

/* The first attempt is interrupted, often just as it sets its votes aside. */
static void start_accepting_loss(struct run *run, struct machine *machine)
{
    machine->accepts_loss = true;
    machine_start(machine);
    run_pass(run, 4000 + run_draw(run, 200));
    restart(run, machine);
    wait_until(&run->world, is_ready, machine->host);
    machine->accepts_loss = false;
}

/* The others have seen a later start of the host, which may have been replaced since. */
static void start_an_outdated_copy(struct run *run)
{
    struct machine *member = run->members[0];
    struct machine *copy = machine_copy(run, member, chance(run, 3) ? NULL : member->name);
    restart(run, member);
    oracle_expect_health(run);
    oracle_use(run, member, false);
    machine_end(run, member);
    if (chance(run, 2)) {
        run->members[0] = machine_new(run, member->name);
        machine_start(run->members[0]);
        oracle_expect_health(run);
        machine_end(run, run->members[0]);
        run->members[0] = member;
    }
    if (chance(run, 2)) { /* what they know must be on their drives */
        for (uint32_t i = 1; i < run->member_count; i++)
            restart(run, run->members[i]);
        run_pass(run, 500);
    }
    if (chance(run, 2)) { /* nobody can object to this start */
        cut_from_members(run, copy);
        machine_start(copy);
        pause_briefly(run);
        run_heal(run);
        run_pass(run, 5000);
        machine_end(run, copy);
    }
    start_in_isolation(run, copy);
    for (uint32_t i = 0; i < 2; i++)
        oracle_expect_refusal(run, copy);
    machine_end(run, copy);
    if (strcmp(copy->name, member->name) != 0 || chance(run, 2)) {
        machine_start(member);
        return;
    }
    run->members[0] = copy; /* the current volumes are lost */
    start_accepting_loss(run, copy);
}

/* Snapshots of running hosts, whose originals then ran for long or were stopped. */
static void restore_old_snapshots(struct run *run)
{
    struct machine *copies[MEMBERS_MAX];
    uint32_t count = 1 + run_draw(run, run->member_count - 1);
    bool is_aged = run->member_count == 3 && chance(run, 2);
    for (uint32_t i = 0; i < count; i++)
        copies[i] = machine_copy(run, run->members[i], run->members[i]->name);
    oracle_use(run, last_member(run), false);
    run_pass(run, is_aged ? 610000 : 0);
    for (uint32_t i = 0; i < count; i++) {
        if (is_aged)
            machine_crash(run->members[i]);
        else
            machine_stop(run, run->members[i]);
    }
    run_pass(run, 3000);
    if (chance(run, 2))
        restart(run, last_member(run));
    start_in_isolation(run, copies[0]);
    for (uint32_t i = 0; i < count; i++) {
        copies[i]->accepts_loss = count == run->member_count - 1 && chance(run, 2); /* no quorum */
        oracle_expect_refusal(run, copies[i]);
        machine_end(run, copies[i]);
    }
    for (uint32_t i = 0; i < count; i++)
        machine_start(run->members[i]);
}

/* Snapshots from just before a crash are admitted, even as a majority, but the remaining voter must
 * prevail. The originals then return with the shards that were written in between. */
static void restore_recent_snapshots(struct run *run)
{
    enum { COUNT = 2 };
    struct machine *originals[COUNT] = {run->members[0], run->members[1]};
    for (uint32_t i = 0; i < COUNT; i++) {
        run->members[i] = machine_copy(run, originals[i], originals[i]->name);
        run->members[i]->is_exempt = true;
    }
    for (uint32_t i = 0; i < KEYS; i++)
        oracle_use(run, last_member(run), chance(run, 2));
    run_pass(run, 1000);
    for (uint32_t i = 0; i < COUNT; i++)
        machine_crash(originals[i]);
    if (chance(run, 2))
        restart(run, last_member(run));
    run_pass(run, run_draw(run, 2) * 3000); /* or the remaining voter may still lead */
    for (uint32_t i = 0; i < COUNT; i++) {
        machine_start(run->members[i]);
        run_pass(run, run_draw(run, 300));
    }
    for (uint32_t i = 0; i < COUNT; i++) {
        run_pass(run, 30000); /* the metadata regains its voters */
        oracle_use(run, last_member(run), true);
        machine_end(run, run->members[i]);
        run->members[i] = originals[i];
        /* The copy has voted in its place, so the oracle must accept no vote from its state. */
        memset(originals[i]->responses, 0, sizeof originals[i]->responses);
        oracle_expect_refusal(run, originals[i]);
        start_accepting_loss(run, originals[i]);
    }
}

static enum err delete_conflict_files(struct io *io, struct host *host, void *argument)
{
    const struct machine *machine = argument;
    (void)host;
    for (uint32_t i = 0; i < machine->drive_count; i++)
        TRY(drive_file_remove(io, machine->directories[i], "history-conflict"));
    return OK;
}

static enum err find_objector(struct io *io, struct host *host, void *unused)
{
    (void)unused;
    return cluster_find_objector(io, node_cluster(host->node)) != 0 ? OK : ERR_NOT_FOUND;
}

/* Recent snapshots of all hosts but one elect a leader before that one starts. Going back to the
 * originals must bring back every write. */
static void restore_a_majority(struct run *run)
{
    struct machine *copies[MEMBERS_MAX];
    struct machine *witness = last_member(run);
    uint32_t count = run->member_count - 1;
    for (uint32_t i = 0; i < count; i++) {
        copies[i] = machine_copy(run, run->members[i], run->members[i]->name);
        copies[i]->is_exempt = true;
    }
    for (uint32_t i = 0; i < KEYS; i++)
        oracle_use(run, witness, false);
    run_pass(run, 1000);
    machine_stop(run, witness);
    for (uint32_t i = 0; i < count; i++)
        machine_crash(run->members[i]);
    for (uint32_t i = 0; i < count; i++)
        machine_start(copies[i]);
    wait_until(&run->world, is_ready, copies[0]->host);
    run_pass(run, 5000);
    machine_start(witness);
    run_pass(run, 30000);
    bool has_joined = witness->host->running;
    if (has_joined && run->member_count == 3)
        run_fail(run, "a voter with later changes has joined restored copies", witness);
    if (!has_joined && on(copies[0]->host, find_objector, NULL) != OK)
        run_fail(run, "the copies do not report the host that stays out", witness);
    machine_end(run, witness);
    for (uint32_t i = 0; i < count; i++)
        machine_end(run, copies[i]);
    CHECK(&run->world, on(witness->host, delete_conflict_files, witness) == OK);
    for (uint32_t i = 0; i < count + !has_joined; i++)
        machine_start(run->members[i]);
    if (has_joined) { /* it has recorded the copies, and can only be replaced */
        run->members[count] = machine_new(run, witness->name);
        machine_start(last_member(run));
    }
}

/* A snapshot from just before a crash looks like that crash, so its votes are exempt. The cluster
 * must still return to health. */
static void roll_back_unwitnessed(struct run *run)
{
    struct machine *member = run->members[0];
    struct machine *copy = machine_copy(run, member, member->name);
    oracle_use(run, member, true);
    run_pass(run, 1000); /* the write reaches every replica */
    machine_crash(member);
    run_pass(run, run_draw(run, 2) * 3000);
    memcpy(copy->responses, member->responses, sizeof copy->responses);
    run->members[0] = copy;
    machine_start(copy);
}

/* No mistake: stopped hosts continue on other machines under new names. */
static void move_hosts(struct run *run)
{
    uint32_t count = 1 + run_draw(run, run->member_count);
    for (uint32_t i = 0; i < count; i++) {
        struct machine *former = run->members[i];
        machine_end(run, former);
        machine_set_resolvable(former, chance(run, 2));
        isolate(former->host, chance(run, 2));
        run->members[i] = machine_copy(run, former, NULL);
    }
    for (uint32_t i = 0; i < count; i++)
        machine_start(run->members[i]);
    disturb(run, run->members);
    pause_briefly(run);
    run_heal(run);
}

static enum err remove_host(struct io *io, struct host *host, void *name)
{
    struct removal_request request = {
        .names = {slice_of_text(name)}, .name_count = 1, .allows_lower_parity = true};
    struct removal_outcome *outcome = mem_new(struct removal_outcome);
    enum err err = node_remove_hosts(io, host->node, &request, outcome);
    mem_free(outcome);
    return err;
}

/* It was offline during its removal, so its drives do not know of it. */
static void start_a_removed_host(struct run *run)
{
    if (run->member_count == 3) {
        run->members[run->member_count++] = machine_new(run, NULL);
        machine_start(last_member(run));
        oracle_expect_health(run);
    }
    struct machine *removed = run->members[0];
    run->members[0] = last_member(run);
    run->member_count--;
    machine_end(run, removed);
    for (uint32_t i = 0; on(last_member(run)->host, remove_host, removed->name) != OK; i++) {
        CHECK(&run->world, i < PATIENCE_S);
        run_pass(run, 1000);
    }
    oracle_expect_health(run);
    run->guards_members = true;
    if (chance(run, 2))
        cut_from_members(run, removed);
    machine_start(removed);
    pause_briefly(run);
    run_heal(run);
    for (uint32_t i = 0; removed->host->running; i++) {
        if (i == PATIENCE_S)
            run_fail(run, "a removed host keeps running", removed);
        run_pass(run, 1000);
    }
    oracle_expect_refusal(run, removed);
    machine_end(run, removed);
}

const struct mistake mistakes[MISTAKE_COUNT] = {
    {"without-volumes", start_without_volumes},
    {"swaps", swap_one_at_a_time},
    {"twin", start_a_twin},
    {"partitioned-twin", start_a_twin_in_a_partition},
    {"drill", restore_beside},
    {"outdated-copy", start_an_outdated_copy},
    {"rollback", roll_back_unwitnessed},
    {"move", move_hosts},
    {"removed-host", start_a_removed_host},
    {"old-snapshots", restore_old_snapshots},
    {"recent-snapshots", restore_recent_snapshots},
    {"restored-majority", restore_a_majority},
};
