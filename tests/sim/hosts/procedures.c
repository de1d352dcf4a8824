/* See procedures.h. A procedure need not await its repair, so the next one often interrupts it. */
#include "procedures.h"

#include "base/log.h"
#include "base/mem.h"
#include "oracle.h"

enum { STEPS_MIN = 3, STEPS_MAX = 8, HOSTS_GROWN_MAX = 5, DRAIN_S_MAX = 900 };
enum { HANG_MS_MAX = 90000, START_COUNT_PERIOD_MS = 300000 };

struct walk {
    struct run *run;
    uint64_t random;
    /* The members that have lost data since the cluster was last healthy. */
    bool is_damaged[MEMBERS_MAX];
    uint32_t focus; /* the member of the last step, which is the most likely one of the next */
    bool imitates_old_release; /* see machine_strip_new_drives */
    struct machine *hung;      /* was replaced, and is still unreachable; or NULL */
    struct machine *resumed;   /* likewise, but is reachable at its own IP address */
    uint64_t hung_until_ns;
};

/* Apart from the simulator's draws, so that a seed keeps its steps when the product changes. */
static uint32_t draw(struct walk *walk, uint32_t bound)
{
    uint64_t drawn = 0;
    noise_fill((uint8_t *)&drawn, sizeof drawn, walk->random++);
    return (uint32_t)(drawn % bound);
}

static bool chance(struct walk *walk, uint32_t one_in)
{
    return draw(walk, one_in) == 0;
}

static struct machine *draw_member(struct walk *walk)
{
    if (chance(walk, 2))
        walk->focus = draw(walk, walk->run->member_count);
    return walk->run->members[walk->focus];
}

static void pause_briefly(struct walk *walk)
{
    run_pass(walk->run, draw(walk, chance(walk, 2) ? 300 : 4000));
}

static void use(struct walk *walk)
{
    oracle_use(walk->run, walk->run->members[draw(walk, walk->run->member_count)], chance(walk, 4));
}

/* `shale admin status --wait` */
static void await_health(struct walk *walk)
{
    oracle_expect_health(walk->run);
    memset(walk->is_damaged, 0, sizeof walk->is_damaged);
}

/* Before the member in focus loses data: wait for the repair, unless this failure is tolerated. */
static void allow_damage(struct walk *walk)
{
    uint32_t others = 0;
    for (uint32_t i = 0; i < walk->run->member_count; i++)
        others += walk->is_damaged[i] && i != walk->focus;
    if (others >= (walk->run->member_count >= 5 ? 2 : 1))
        await_health(walk);
    walk->is_damaged[walk->focus] = true;
}

/* --- restarts --- */

/* The name of a stopped host still resolves in DNS, but not in Kubernetes. */
static void end(struct walk *walk, struct machine *machine, bool is_clean)
{
    if (is_clean && machine->host->node != NULL)
        machine_stop(walk->run, machine);
    else
        machine_crash(machine);
    machine_set_resolvable(machine, !chance(walk, 3));
    if (walk->imitates_old_release)
        machine_strip_new_drives(machine, chance(walk, 2));
}

/* Nobody has disabled its service. Its name still leads to the replacement, or nowhere. */
static void perhaps_boot_old_machine(struct walk *walk)
{
    if (walk->resumed == NULL || !chance(walk, 3))
        return;
    machine_crash(walk->resumed);
    log_info("operator: %s boots", walk->resumed->host->name);
    start(walk->resumed->host);
}

static void switch_off_old_machine(struct walk *walk)
{
    struct machine *old = walk->hung != NULL ? TAKE(walk->hung) : TAKE(walk->resumed);
    if (old != NULL)
        machine_crash(old);
}

static void end_all(struct walk *walk, bool is_clean)
{
    struct run *run = walk->run;
    uint32_t first = draw(walk, run->member_count);
    bool is_simultaneous = chance(walk, 2);
    for (uint32_t i = 0; is_clean && is_simultaneous && i < run->member_count; i++)
        run->members[i]->host->stopping = true;
    for (uint32_t i = 0; i < run->member_count; i++)
        end(walk, run->members[(first + i) % run->member_count], is_clean);
}

static void start_all(struct walk *walk)
{
    struct run *run = walk->run;
    struct machine *order[MEMBERS_MAX];
    for (uint32_t i = 0; i < run->member_count; i++) {
        uint32_t j = draw(walk, i + 1);
        order[i] = run->members[i];
        order[i] = order[j];
        order[j] = run->members[i];
    }
    for (uint32_t i = 0; i < run->member_count; i++) {
        perhaps_boot_old_machine(walk);
        run_pass(run, draw(walk, chance(walk, 8) ? 30000 : 1000));
        machine_start(order[i]);
    }
}

static void restart_host(struct walk *walk)
{
    struct machine *member = draw_member(walk);
    end(walk, member, chance(walk, 2));
    perhaps_boot_old_machine(walk);
    run_pass(walk->run, draw(walk, chance(walk, 2) ? 20000 : 1000));
    use(walk);
    machine_start(member);
}

static void restart_all(struct walk *walk)
{
    end_all(walk, chance(walk, 2));
    start_all(walk);
}

/* Long enough for what hosts do only now and then. */
static void idle(struct walk *walk)
{
    run_pass(walk->run, chance(walk, 3) ? START_COUNT_PERIOD_MS + 10000 : 20000);
}

/* --- drives --- */

static void await_start(struct walk *walk, struct machine *member)
{
    if (!is_ready(member->host))
        await_health(walk);
}

/* Some drives fail before they are pulled. */
static void swap_while_running(struct walk *walk, struct machine *member, uint32_t index)
{
    AUTO_STRING prefix = mem_format("%s/", member->directories[index]);
    if (chance(walk, 5)) {
        log_info("operator: %s of %s fails", prefix, member->host->name);
        sim_set_fault(member->host->machine, &(struct sim_fault){.prefix = prefix,
                                                                 .read_fails = chance(walk, 2),
                                                                 .write_fails = true});
        use(walk);
        pause_briefly(walk);
    }
    machine_pull_drive(member, member->directories[index]);
    sim_clear_faults(member->host->machine);
    run_pass(walk->run, draw(walk, 2) * draw(walk, 5000));
    use(walk);
    machine_insert_drive(member, member->directories[index]);
}

/* The host may stop just as it formats the drive. Otherwise the operator waits for the listing. */
static void finish_swap(struct walk *walk, struct machine *member, uint32_t index)
{
    enum { FORMAT_POLL_MS = 5, FORMAT_POLLS_MAX = 600 };
    if (chance(walk, 6)) {
        for (uint32_t i = 0; i < FORMAT_POLLS_MAX && !machine_has_superblock(member, index); i++)
            run_pass(walk->run, FORMAT_POLL_MS);
        run_pass(walk->run, draw(walk, 150));
        end(walk, member, chance(walk, 4));
        machine_start(member);
    }
    oracle_expect_drives(walk->run, member);
}

static void swap_now(struct machine *member, uint32_t index)
{
    machine_pull_drive(member, member->directories[index]);
    machine_insert_drive(member, member->directories[index]);
}

static void replace_drive(struct walk *walk)
{
    struct machine *member = draw_member(walk);
    uint32_t index = draw(walk, member->drive_count);
    await_start(walk, member);
    allow_damage(walk);
    if (chance(walk, 5)) {
        end(walk, member, chance(walk, 2));
        swap_now(member, index);
        machine_start(member);
    } else {
        swap_while_running(walk, member, index);
    }
    finish_swap(walk, member, index);
}

/* They count as one failure, so the operator need not wait for each repair. */
static void renew_member(struct walk *walk)
{
    struct machine *member = walk->run->members[walk->focus];
    for (uint32_t i = 0; i < member->drive_count; i++) {
        if (chance(walk, 2))
            await_health(walk);
        await_start(walk, member);
        allow_damage(walk);
        swap_while_running(walk, member, i);
        finish_swap(walk, member, i);
    }
}

static void replace_drives_of_host(struct walk *walk)
{
    struct machine *member = draw_member(walk);
    if (!chance(walk, 3)) {
        renew_member(walk);
        return;
    }
    await_start(walk, member);
    allow_damage(walk);
    bool is_stopped = chance(walk, 2);
    if (is_stopped)
        end(walk, member, chance(walk, 2));
    uint32_t kept = is_stopped && member->drive_count > 1 ? 1 : 0; /* else it is a new host */
    for (uint32_t i = 0; i < member->drive_count - kept; i++)
        swap_now(member, i);
    if (is_stopped)
        machine_start(member);
    finish_swap(walk, member, 0);
}

/* It misses what the host writes meanwhile, and may later be the only one that is not replaced. */
static void unplug_drive(struct walk *walk)
{
    struct machine *member = draw_member(walk);
    const char *directory = member->directories[draw(walk, member->drive_count)];
    await_start(walk, member);
    allow_damage(walk);
    machine_pull_drive(member, directory);
    run_pass(walk->run, 3000 + draw(walk, 20000));
    use(walk);
    bool is_running = chance(walk, 2);
    if (!is_running)
        end(walk, member, chance(walk, 2));
    machine_return_drive(member, directory);
    if (is_running) {
        AUTO_STRING target = mem_format("/drives/add?directory=%s", directory);
        AUTO_VALUE(admin_response) response = machine_admin(member, "POST", target);
        if (response.status != 200)
            run_fail(walk->run, "a drive that is back cannot be added", member);
    } else {
        machine_start(member);
    }
    oracle_expect_drives(walk->run, member);
}

/* Of all hosts, or of all but one. */
static void replace_drives_of_cluster(struct walk *walk)
{
    uint32_t count = walk->run->member_count;
    bool spares_one = chance(walk, 2);
    (void)draw_member(walk); /* moves the focus */
    for (uint32_t i = spares_one; i < count; i++) {
        renew_member(walk);
        walk->focus = (walk->focus + 1) % count;
    }
}

static void add_drive(struct walk *walk)
{
    struct machine *member = draw_member(walk);
    bool is_running = !chance(walk, 4);
    if (member->drive_count == MACHINE_DRIVES_MAX || member->bay_count == BAYS_MAX)
        return;
    await_start(walk, member);
    const char *directory = drives[member->bay_count++];
    machine_insert_drive(member, directory);
    member->directories[member->drive_count++] = directory;
    if (is_running) {
        AUTO_STRING target = mem_format("/drives/add?directory=%s", directory);
        AUTO_VALUE(admin_response) response = machine_admin(member, "POST", target);
        if (response.status != 200)
            run_fail(walk->run, "an empty drive cannot be added", member);
    } else {
        end(walk, member, true);
        machine_start(member);
    }
    oracle_expect_drives(walk->run, member);
}

/* The entry of `shale admin drives`; owned. */
static json_t *describe_drive(struct machine *member, const char *directory)
{
    AUTO_VALUE(admin_response) response = machine_admin(member, "GET", "/drives");
    return json_incref(oracle_find_drive(&response, directory));
}

static void await_drain(struct walk *walk, struct machine *member, const char *directory)
{
    for (uint32_t seconds = 0; seconds < DRAIN_S_MAX; seconds += 2) {
        json_auto_t *drive = describe_drive(member, directory);
        if (json_is_true(json_object_get(drive, "removable")))
            return;
        run_pass(walk->run, 2000);
    }
    run_fail(walk->run, "a drain does not end", member);
}

/* The oldest drive of a host that has got a new one, so that enough drives remain. */
static void exchange_drive(struct walk *walk)
{
    add_drive(walk);
    struct machine *member = walk->run->members[walk->focus];
    await_health(walk);
    if (member->drive_count == 1)
        return;
    json_auto_t *drive = describe_drive(member, member->directories[0]);
    AUTO_STRING target =
        mem_format("/drives/drain?id=%s", json_string_value(json_object_get(drive, "id")));
    AUTO_VALUE(admin_response) response = machine_admin(member, "POST", target);
    if (response.status == 409) /* the profile needs every drive */
        return;
    await_drain(walk, member, member->directories[0]);
    end(walk, member, !chance(walk, 3));
    machine_pull_drive(member, member->directories[0]);
    memmove(member->directories, member->directories + 1,
            --member->drive_count * sizeof member->directories[0]);
    machine_start(member);
}

/* --- hosts --- */

/* Give the stopped member in focus empty drives, in its own machine or in a new one. */
static struct machine *make_empty(struct walk *walk, bool is_new_machine)
{
    struct machine *member = walk->run->members[walk->focus];
    if (is_new_machine) {
        struct machine *successor = machine_new(walk->run, member->name);
        machine_set_resolvable(member, false);
        return walk->run->members[walk->focus] = successor;
    }
    for (uint32_t i = 0; i < member->drive_count; i++)
        swap_now(member, i);
    return member;
}

static void replace_host(struct walk *walk)
{
    struct machine *member = draw_member(walk);
    allow_damage(walk);
    end(walk, member, chance(walk, 4));
    pause_briefly(walk);
    use(walk);
    struct machine *successor = make_empty(walk, chance(walk, 2));
    machine_start(successor);
    if (successor != member && chance(walk, 2)) { /* somebody repairs the old one */
        await_health(walk);
        switch_off_old_machine(walk);
        walk->resumed = member;
    }
}

static void lose_host_in_outage(struct walk *walk)
{
    if (chance(walk, 2))
        walk->focus = 0; /* the host that would found a cluster */
    allow_damage(walk);
    end_all(walk, chance(walk, 4));
    (void)make_empty(walk, chance(walk, 2)); /* it starts with the others */
    start_all(walk);
}

static void add_host(struct walk *walk)
{
    struct run *run = walk->run;
    if (run->member_count >= HOSTS_GROWN_MAX)
        return;
    await_health(walk);
    walk->focus = run->member_count++;
    run->members[walk->focus] = machine_new(run, NULL);
    machine_set_drive_count(run->members[walk->focus], 1 + draw(walk, 2));
    machine_start(run->members[walk->focus]);
    await_health(walk);
}

/* Online or offline. */
static void remove_member(struct walk *walk)
{
    struct run *run = walk->run;
    struct machine *removed = run->members[walk->focus];
    await_health(walk);
    memmove(run->members + walk->focus, run->members + walk->focus + 1,
            (--run->member_count - walk->focus) * sizeof run->members[0]);
    walk->focus = 0;
    if (chance(walk, 2))
        end(walk, removed, false);
    AUTO_STRING target =
        mem_format("/hosts/remove?hosts=%s&allow-lower-parity=true", removed->name);
    for (uint32_t seconds = 0;; seconds++) {
        AUTO_VALUE(admin_response) response = machine_admin(run->members[0], "POST", target);
        if (response.status == 200)
            break;
        if (seconds == PATIENCE_S)
            run_fail(run, "a host cannot be removed", removed);
        run_pass(run, 1000);
    }
    for (uint32_t seconds = 0; removed->host->node != NULL; seconds++) {
        if (seconds == DRAIN_S_MAX)
            run_fail(run, "the removal of a host does not end", removed);
        removed->host->stopping = node_was_removed(removed->host->node); /* as cli/server.c */
        run_pass(run, 1000);
    }
    await_health(walk);
}

/* --- a machine that hangs --- */

static void resume_old_machine(struct walk *walk)
{
    while (sim_now_ns(walk->run->world.sim) < walk->hung_until_ns)
        run_pass(walk->run, 1000);
    walk->resumed = TAKE(walk->hung);
    log_info("operator: %s resumes", walk->resumed->host->name);
    isolate(walk->resumed->host, false);
}

static void replace_hung_host(struct walk *walk)
{
    struct run *run = walk->run;
    struct machine *member = draw_member(walk);
    switch_off_old_machine(walk);
    await_start(walk, member);
    allow_damage(walk);
    struct machine *absentee = run->members[(walk->focus + 1) % run->member_count];
    bool has_absentee = run->member_count >= 5 && chance(walk, 2);
    if (has_absentee) { /* it will know only the old machine */
        await_health(walk);
        end(walk, absentee, chance(walk, 2));
    }
    log_info("operator: %s hangs", member->host->name);
    walk->hung = member;
    walk->hung_until_ns = sim_now_ns(run->world.sim) +
                          draw(walk, HANG_MS_MAX / (1 + 2 * draw(walk, 2))) * IO_NS_PER_MS;
    sim_pause(member->host->machine, walk->hung_until_ns);
    isolate(member->host, true);
    run_pass(run, draw(walk, 15000));
    struct machine *replacement = make_empty(walk, true);
    machine_start(replacement);
    if (has_absentee) {
        wait_until(&run->world, is_ready, replacement->host);
        oracle_use(run, replacement, false);
        resume_old_machine(walk);
        pause_briefly(walk);
        machine_start(absentee);
    }
    await_health(walk);
    use(walk);
}

/* Often the replacement is restarted just then, or soon after. */
static void resume_hung_host(struct walk *walk)
{
    struct run *run = walk->run;
    if (walk->hung == NULL)
        replace_hung_host(walk);
    if (walk->hung == NULL)
        return; /* it has resumed already */
    for (uint32_t i = 0; i < run->member_count; i++) {
        if (strcmp(run->members[i]->name, walk->hung->name) == 0)
            walk->focus = i;
    }
    struct machine *replacement = run->members[walk->focus];
    bool is_watched = chance(walk, 2), is_down = chance(walk, 4);
    if (is_watched)
        await_health(walk);
    if (is_down)
        end(walk, replacement, chance(walk, 2));
    resume_old_machine(walk);
    if (is_watched)
        oracle_expect_report(run, walk->resumed);
    run_pass(run, draw(walk, chance(walk, 2) ? 20000 : 1000));
    if (is_down)
        machine_start(replacement);
    if (chance(walk, 2))
        restart_host(walk);
}

/* Some hosts have replaced a machine that resumes only afterwards. */
static void remove_host(struct walk *walk)
{
    if (walk->run->member_count == 3)
        add_host(walk);
    if (chance(walk, 2))
        replace_hung_host(walk);
    else
        (void)draw_member(walk); /* moves the focus */
    remove_member(walk);
    if (walk->hung != NULL && chance(walk, 2)) {
        resume_old_machine(walk);
        oracle_expect_report(walk->run, walk->resumed);
    }
}

/* --- the walk --- */

const struct procedure procedures[PROCEDURE_COUNT] = {
    {"restart-host", 5, restart_host, .stops_hosts = true},
    {"restart-all", 5, restart_all, .stops_hosts = true},
    {"idle", 2, .follow = idle},
    {"replace-drive", 4, replace_drive, .mounts_drives = true},
    {"replace-drives-of-host", 2, replace_drives_of_host, .mounts_drives = true},
    {"replace-drives-of-cluster", 3, replace_drives_of_cluster, .mounts_drives = true},
    {"unplug-drive", 2, .follow = unplug_drive},
    {"add-drive", 2, add_drive, .mounts_drives = true},
    {"exchange-drive", 1, .follow = exchange_drive},
    {"replace-host", 2, .follow = replace_host},
    {"lose-host-in-outage", 4, lose_host_in_outage, .stops_hosts = true},
    {"add-host", 1, .follow = add_host},
    {"remove-host", 1, .follow = remove_host},
    {"replace-hung-host", 1, .follow = replace_hung_host},
    {"resume-hung-host", 3, .follow = resume_hung_host},
};

/* A start shows what a new drive lacks, and also mends it, so often nothing comes in between. */
static const struct procedure *draw_procedure(struct walk *walk, const struct procedure *previous)
{
    enum { WEIGHT_MAX = 5 };
    bool must_stop = previous != NULL && previous->mounts_drives && chance(walk, 2);
    for (;;) {
        const struct procedure *next = &procedures[draw(walk, PROCEDURE_COUNT)];
        assert(next->weight <= WEIGHT_MAX);
        if (draw(walk, WEIGHT_MAX) < next->weight && (next->stops_hosts || !must_stop))
            return next;
    }
}

void procedures_follow(struct run *run, uint64_t *totals)
{
    struct walk walk = {.run = run, .random = run->world.seed << 20};
    const struct procedure *procedure = NULL;
    walk.imitates_old_release = chance(&walk, 3);
    run->forbids_emptying = true;
    for (uint32_t i = 0; i < KEYS; i++)
        use(&walk);
    for (uint32_t steps = STEPS_MIN + draw(&walk, STEPS_MAX - STEPS_MIN + 1); steps > 0; steps--) {
        procedure = draw_procedure(&walk, procedure);
        run->world.story = procedure->name;
        log_info("operator: %s", run->world.story);
        procedure->follow(&walk);
        totals[procedure - procedures]++;
        if (chance(&walk, 2))
            await_health(&walk);
        pause_briefly(&walk);
        use(&walk);
    }
    await_health(&walk);
    switch_off_old_machine(&walk);
    oracle_expect_no_error(run);
    run->forbids_emptying = false;
}
