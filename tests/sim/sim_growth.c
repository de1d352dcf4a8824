/* See sim_growth.h. What a step may do, and what it expects, comes from promise.h and the layout
 * oracle alone. */
#include "sim_growth.h"

#include "base/mem.h"
#include "sim_admin.h"
#include "sim_leaks.h"
#include "sim_room.h"
#include "sim_snapshots.h"
#include "sim_splits.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum {
    LOG_SEGMENT_BYTES = 256 << 10,
    SEGMENT_BYTES = 4 << 20,
    REBALANCE_DELAY_S = 2,
    MEMBERS_MAX = 6,
    HOST_DRIVES_MAX = 3,
    POLL_MS = 500,
    NOTICE_MS = 5000, /* after which a failure is detected and worked around */
    PATIENCE_S = 180, /* for anything that must happen once the faults have ended */
    COLLECTION_S_MAX = 40,
};

struct growth {
    struct room room;
    struct world *world;
    struct layout_oracle *oracle;
    struct kv_provider *stores[HOSTS_MAX];
    struct redundancy settings[CLASSES]; /* zeros: not set */
    unsigned parity_committed;           /* the default profile does not fall below it */
    bool is_paused;
    bool is_settled; /* nothing has happened since the cluster converged */
};

static bool chance(struct growth *growth, unsigned one_in)
{
    return draw(growth->world, one_in) == 0;
}

static unsigned count_of(uint32_t hosts)
{
    return (unsigned)__builtin_popcount(hosts);
}

static uint64_t now_ns(const struct growth *growth)
{
    return sim_now_ns(growth->world->sim);
}

/* The cluster has had all the time that it can ask for since `since_ns` and the last fault. */
static bool is_overdue(const struct growth *growth, uint64_t since_ns)
{
    uint64_t from_ns =
        growth->room.faults_end_ns > since_ns ? growth->room.faults_end_ns : since_ns;
    return now_ns(growth) > from_ns + PATIENCE_S * IO_NS_PER_S;
}

/* --- targets --- */

static struct promised_profile target_for(const struct growth *growth, uint32_t hosts,
                                          struct redundancy setting)
{
    struct site site = {.data_shards = setting.data_shards, .parity_shards = setting.parity_shards};
    for (unsigned i = 0; i < growth->world->host_count; i++) {
        if ((hosts & host_bit(i)) != 0)
            site.drives[site.host_count++] = growth->world->hosts[i].drive_count;
    }
    return promised_profile(&site, growth->parity_committed);
}

static struct promised_profile target_of(const struct growth *growth, uint32_t hosts,
                                         unsigned class)
{
    bool is_defined = growth->settings[class].data_shards > 0;
    return target_for(growth, hosts, growth->settings[is_defined ? class : CLASS_STANDARD]);
}

/* Tell the oracle, before the cluster can learn of the change. */
static void retarget(struct growth *growth)
{
    for (unsigned class = 0; class < CLASSES; class++)
        layout_oracle_set_target(growth->oracle, class,
                                 target_of(growth, growth->room.members, class));
    growth->parity_committed = growth->oracle->targets[CLASS_STANDARD].parity_shards;
    growth->is_settled = false;
}

static unsigned drives_of(const struct growth *growth, uint32_t hosts)
{
    unsigned drives = 0;
    for (unsigned i = 0; i < growth->world->host_count; i++)
        drives += (hosts >> i & 1) * growth->world->hosts[i].drive_count;
    return drives;
}

/* --- the operator --- */

/* Repeats the request, through any member, until a host gives a definite response. */
static struct admin_response ask(struct growth *growth, const char *method, const char *target)
{
    struct room *room = &growth->room;
    for (uint64_t since_ns = now_ns(growth); !is_overdue(growth, since_ns);) {
        struct host *host = &growth->world->hosts[room_draw_host(room, room->members)];
        if (host->node != NULL && node_ready(host->node)) {
            struct admin_response response = admin_request(host, method, target);
            if (response.status != 0 && response.status < 500)
                return response;
            admin_response_deinit(&response);
        }
        room_wait_ms(room, POLL_MS);
    }
    die(growth->world, "no host serves the admin request", target);
}

/* False: the cluster refuses it. */
static bool try_command(struct growth *growth, const char *target)
{
    AUTO_VALUE(admin_response) response = ask(growth, "POST", target);
    if (response.status != 200 && response.status != 409)
        die(growth->world, "a valid admin request is rejected:", target);
    return response.status == 200;
}

/* A change can be refused while a host is offline. */
static void command(struct growth *growth, const char *target)
{
    for (uint64_t since_ns = now_ns(growth); !try_command(growth, target);) {
        if (now_ns(growth) > growth->room.faults_end_ns + PATIENCE_S * IO_NS_PER_S &&
            now_ns(growth) > since_ns + 2 * NOTICE_MS * IO_NS_PER_MS)
            die(growth->world, "a feasible change is refused:", target);
        room_wait_ms(&growth->room, 4 * POLL_MS);
    }
}

/* Request a change that has been made to the members or settings. True: it is refused without
 * --allow-lower-parity, as any change must be that lowers the promise. */
static bool needs_consent(struct growth *growth, const char *target)
{
    struct promised_profile before[CLASSES];
    bool was_settled = growth->is_settled;
    bool lowers = false;
    memcpy(before, growth->oracle->targets, sizeof before);
    retarget(growth);
    for (unsigned class = 0; class < CLASSES; class++) {
        struct promised_profile after = growth->oracle->targets[class];
        if (class == CLASS_STANDARD || growth->room.workload.uses_cold_class)
            lowers |= after.parity_shards < before[class].parity_shards ||
                      after.hosts_survivable < before[class].host_failures;
    }
    if (!try_command(growth, target))
        return true;
    if (lowers && was_settled)
        die(growth->world, "a lower tolerance is accepted without consent:", target);
    return false;
}

static void consent(struct growth *growth, const char *target)
{
    AUTO_STRING allowed = mem_format("%s&allow-lower-parity=true", target);
    command(growth, allowed);
}

static void set_paused(struct growth *growth, bool paused)
{
    if (growth->is_paused != paused)
        command(growth, paused ? "/rebalance/pause" : "/rebalance/resume");
    growth->is_paused = paused;
}

static bool has_text(const json_t *object, const char *name, const char *text)
{
    const char *value = json_string_value(json_object_get(object, name));
    return value != NULL && strcmp(value, text) == 0;
}

static bool lists_host(const json_t *cluster, const struct host *host)
{
    AUTO_STRING address = mem_format("%s:9100", host->name);
    const json_t *hosts = json_object_get(cluster, "hosts");
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        if (has_text(json_array_get(hosts, i), "address", address))
            return true;
    }
    return false;
}

/* --- convergence --- */

static void await_faults_end(struct growth *growth)
{
    while (now_ns(growth) < growth->room.faults_end_ns)
        room_wait_ms(&growth->room, POLL_MS);
    room_await_ready(&growth->room, growth->room.members);
}

/* Until no host that was asked to leave is listed any more. */
static void await_removals(struct growth *growth)
{
    struct room *room = &growth->room;
    struct layout_oracle *oracle = growth->oracle;
    for (uint64_t since_ns = now_ns(growth); oracle->leaving != 0; room_wait_ms(room, POLL_MS)) {
        AUTO_VALUE(admin_response) cluster = ask(growth, "GET", "/cluster");
        for (unsigned i = 0; i < growth->world->host_count; i++) {
            if ((oracle->leaving & host_bit(i)) == 0 ||
                lists_host(cluster.body, &growth->world->hosts[i]))
                continue;
            room_say(room, "%s is removed", growth->world->hosts[i].name);
            oracle->leaving &= ~host_bit(i);
            oracle->removed |= host_bit(i);
            room->counts->hosts_removed++;
            layout_oracle_check_removed(oracle);
            room_discard(room, i);
        }
        if (is_overdue(growth, since_ns))
            die(growth->world, "the removal of a host does not end", "");
    }
}

/* NULL if the cluster reports that nothing remains, and the oracle agrees. */
static char *find_unfinished_work(struct growth *growth)
{
    AUTO_VALUE(admin_response) status = ask(growth, "GET", "/rebalance");
    if (!has_text(status.body, "state", "idle")) {
        char *text = json_dumps(status.body, JSON_COMPACT);
        char *work = mem_format("work remains: %s", text != NULL ? text : "");
        free(text);
        return work;
    }
    char *work = layout_oracle_find_off_target(growth->oracle, growth->room.members);
    if (work == NULL)
        work = layout_oracle_find_imbalance(growth->oracle, growth->room.members, ROOM_SEAL_BYTES);
    /* Otherwise a client or a fault may have caused the work since. */
    if (work != NULL && growth->room.workload.rests && growth->room.faults_end_ns == 0)
        die(growth->world, "the rebalance is reported as finished too early:", work);
    for (unsigned i = 0; work == NULL && i < growth->world->host_count; i++) {
        const struct host *host = &growth->world->hosts[i];
        if ((growth->room.members & host_bit(i)) != 0 && !host_is_whole(host))
            work = mem_format("%s is not healthy", host->name);
    }
    return work;
}

/* Without any command but the one that ends a pause. */
static void converge(struct growth *growth)
{
    struct room *room = &growth->room;
    set_paused(growth, false);
    await_removals(growth);
    bool rests = room->workload.rests;
    if (room->faults_end_ns == 0 && chance(growth, 2))
        workload_rest(&room->workload);
    if (room->workload.rests)
        snapshots_pause(growth->world);
    for (uint64_t since_ns = now_ns(growth); !growth->is_settled;) {
        await_faults_end(growth);
        AUTO_STRING work = find_unfinished_work(growth);
        if (work != NULL && is_overdue(growth, since_ns))
            die(growth->world, "the cluster does not converge:", work);
        if (work != NULL)
            room_wait_ms(room, POLL_MS);
        growth->is_settled = work == NULL;
    }
    room_say(room, "converged");
    room->workload.rests = rests;
    snapshots_resume(growth->world);
    room->faults_armed = 0;
    room->workload.hosts = room->members;
    layout_oracle_settle(growth->oracle);
}

/* --- steps; false: this layout does not allow it --- */

static void restart(struct growth *growth, unsigned host)
{
    growth->room.workload.expects_service = false;
    room_stop(&growth->room, host);
    room_start(&growth->room, host);
}

/* The profiles that are set keep their parity on these hosts. */
static bool can_shrink_to(const struct growth *growth, uint32_t hosts, unsigned hosts_min)
{
    bool fits = count_of(hosts) >= hosts_min;
    for (unsigned class = 0; class < CLASSES; class++)
        fits = fits && drives_of(growth, hosts) > growth->settings[class].parity_shards;
    return fits;
}

static uint32_t add_machines(struct growth *growth, unsigned count)
{
    uint32_t added = 0;
    unsigned usual = 1 + chance(growth, 4);
    for (unsigned i = 0; i < count; i++) {
        struct host *host = world_add_host(growth->world);
        host->drive_count =
            chance(growth, 6) ? 1 + (unsigned)draw(growth->world, HOST_DRIVES_MAX) : usual;
        growth->stores[host->number] =
            observer_wrap(growth->oracle->observer, kv_memory_provider(host->stores));
        added |= host_bit(host->number);
        /* A replacement makes up for the drives that a profile needs. */
        while (host->drive_count < DRIVES_MAX &&
               !can_shrink_to(growth, growth->room.members | added, 1))
            host->drive_count++;
    }
    growth->room.members |= added;
    return added;
}

static void start_hosts(struct growth *growth, uint32_t hosts)
{
    for (; hosts != 0; hosts &= hosts - 1)
        room_start(&growth->room, (unsigned)__builtin_ctz(hosts));
}

/* As the manual says: the new hosts start, and the others restart in turn with the longer list. */
static void join(struct growth *growth, unsigned count)
{
    struct room *room = &growth->room;
    uint32_t former = room->members;
    uint32_t added = add_machines(growth, count);
    retarget(growth);
    start_hosts(growth, added);
    while (former != 0) {
        unsigned host = room_draw_host(room, former);
        former &= ~host_bit(host);
        restart(growth, host);
        room_await_ready(room, host_bit(host));
    }
    room_await_ready(room, added);
    room->workload.hosts = room->members;
}

static unsigned room_for_hosts(const struct growth *growth)
{
    unsigned members = MEMBERS_MAX - count_of(growth->room.members);
    unsigned machines = HOSTS_MAX - growth->world->host_count;
    return count_of(growth->room.members) > MEMBERS_MAX ? 0
           : members < machines                         ? members
                                                        : machines;
}

static bool add_hosts(struct growth *growth)
{
    unsigned count_max = room_for_hosts(growth);
    if (count_max == 0)
        return false;
    join(growth, 1 + (unsigned)draw(growth->world, count_max < 3 ? count_max : 3));
    return true;
}

static bool add_drives(struct growth *growth)
{
    unsigned number = room_draw_host(&growth->room, growth->room.members);
    struct host *host = &growth->world->hosts[number];
    if (host->drive_count == DRIVES_MAX || drives_of(growth, growth->room.members) >= 9)
        return false;
    room_stop(&growth->room, number);
    growth->room.workload.expects_service = false;
    host->drive_count += 1 + (unsigned)draw(growth->world, DRIVES_MAX - host->drive_count);
    retarget(growth);
    room_start(&growth->room, number);
    room_await_ready(&growth->room, host_bit(number));
    return true;
}

/* One that fits the members as it is. */
static struct redundancy draw_profile(struct growth *growth)
{
    unsigned drives = drives_of(growth, growth->room.members);
    unsigned parity_max = drives - 1 < 3 ? drives - 1 : 3;
    struct redundancy wanted = {(uint8_t)(1 + draw(growth->world, 5)),
                                (uint8_t)(1 + draw(growth->world, parity_max))};
    wanted.data_shards = (uint8_t)target_for(growth, growth->room.members, wanted).data_shards;
    return wanted;
}

static bool change_profile(struct growth *growth, unsigned class)
{
    if (drives_of(growth, growth->room.members) < 3)
        return false;
    struct redundancy profile = draw_profile(growth);
    AUTO_STRING target = mem_format(
        "%sprofile=%u%%2B%u", class == CLASS_COLD ? "/classes?class=STANDARD_IA&" : "/redundancy?",
        profile.data_shards, profile.parity_shards);
    growth->settings[class] = profile;
    if (needs_consent(growth, target))
        consent(growth, target);
    return true;
}

static bool change_redundancy(struct growth *growth)
{
    return change_profile(growth, CLASS_STANDARD);
}

static bool change_class(struct growth *growth)
{
    return growth->room.workload.uses_cold_class && change_profile(growth, CLASS_COLD);
}

/* True if it took consent, which `consents` gives at once. */
static bool request_removal(struct growth *growth, uint32_t hosts, bool consents)
{
    AUTO_VALUE(bytes) names = {.max = 256};
    for (unsigned i = 0; i < growth->world->host_count; i++) {
        if ((hosts & host_bit(i)) != 0)
            bytes_append_format(&names, "%s%s:9100", names.bytes > 0 ? "," : "",
                                growth->world->hosts[i].name);
    }
    AUTO_STRING target = mem_format("/hosts/remove?hosts=%.*s", SLICE_PRINT(bytes_slice(&names)));
    for (unsigned i = 0; i < growth->world->host_count; i++)
        growth->world->hosts[i].hurt |= (hosts >> i & 1) != 0; /* it may refuse to start */
    growth->room.members &= ~hosts;
    growth->oracle->leaving |= hosts;
    if (!consents && !needs_consent(growth, target))
        return false;
    growth->parity_committed = 0;
    retarget(growth);
    consent(growth, target);
    return true;
}

/* It is too late once the host is drained. */
static void cancel_removal(struct growth *growth, unsigned host)
{
    AUTO_STRING target =
        mem_format("/hosts/cancel-removal?host=%s:9100", growth->world->hosts[host].name);
    AUTO_VALUE(admin_response) response = ask(growth, "POST", target);
    if (response.status == 409 || growth->world->hosts[host].has_left)
        return;
    growth->oracle->leaving &= ~host_bit(host);
    growth->oracle->kept |= host_bit(host);
    growth->room.members |= host_bit(host);
    retarget(growth);
}

static bool remove_live_hosts(struct growth *growth)
{
    struct room *room = &growth->room;
    uint32_t hosts = host_bit(chance(growth, 2) ? room_prefer_coordinator(room, room->members)
                                                : room_draw_host(room, room->members));
    uint32_t second = host_bit(room_draw_host(room, room->members));
    unsigned hosts_min = chance(growth, 6) ? 1 : 3;
    if (!can_shrink_to(growth, room->members & ~hosts, hosts_min))
        return false;
    if (chance(growth, 2) && can_shrink_to(growth, room->members & ~hosts & ~second, hosts_min))
        hosts |= second;
    if (!request_removal(growth, hosts, false) && chance(growth, 4)) {
        (void)room_await_job(room, 1000); /* or before any */
        cancel_removal(growth, room_draw_host(room, hosts));
    }
    return true;
}

/* The cluster loses as many hosts as it promises to survive, perhaps the worker of a job, and the
 * operator removes them, after adding replacements with new names if too few would remain. */
static bool remove_dead_hosts(struct growth *growth)
{
    struct room *room = &growth->room;
    if (count_of(room->members) < 3 || growth->world->host_count + 2 > HOSTS_MAX)
        return false;
    unsigned faults = room->faults_armed;
    converge(growth);
    unsigned count = count_of(room->members) >= 5 && chance(growth, 2) ? 2 : 1;
    uint32_t victims = room->members;
    if (chance(growth, 2) && change_redundancy(growth) && room_await_job(room, NOTICE_MS))
        victims = growth->oracle->last_job.destinations;
    for (unsigned class = 0; class < CLASSES; class++) {
        unsigned promised = growth->oracle->floors[class].host_failures;
        count = promised < count ? promised : count;
    }
    uint32_t dead = 0;
    for (unsigned i = 0; i < count; i++, victims = room->members) {
        unsigned host = chance(growth, 2) ? room_prefer_coordinator(room, victims)
                                          : room_draw_host(room, victims);
        dead |= host_bit(host);
        room_destroy(room, host);
    }
    growth->is_settled = false;
    room_wait_ms(room, NOTICE_MS + draw(growth->world, ROOM_OUT_S * 1000));
    /* The replacements can raise the committed parity while the dead hosts still count. */
    bool replaces = !can_shrink_to(growth, room->members, 3);
    if (replaces)
        join(growth, count);
    room->faults_armed = faults;
    (void)request_removal(growth, dead, replaces); /* either way */
    return true;
}

/* Blocks that are written meanwhile are narrow, or lack a shard. */
static bool cause_outage(struct growth *growth)
{
    struct room *room = &growth->room;
    if (count_of(room->members) < 3)
        return false;
    uint64_t ms = NOTICE_MS + draw(growth->world, ROOM_OUT_S * 1000);
    room_take_down(room, room_draw_host(room, room->members), ms);
    growth->is_settled = false;
    room_wait_ms(room, ms);
    return true;
}

static const struct step {
    const char *name;
    bool (*run)(struct growth *growth);
    unsigned weight;
} STEPS[] = {
    {"add-hosts", add_hosts, 4},           {"add-drives", add_drives, 2},
    {"redundancy", change_redundancy, 2},  {"class", change_class, 2},
    {"remove-live", remove_live_hosts, 4}, {"remove-dead", remove_dead_hosts, 2},
    {"outage", cause_outage, 2},
};
enum { STEP_COUNT = sizeof STEPS / sizeof STEPS[0] };
static_assert((int)STEP_COUNT <= (int)SCENARIOS_MAX, "each is counted");

static const struct step *draw_step(struct growth *growth)
{
    unsigned total = 0;
    for (unsigned i = 0; i < STEP_COUNT; i++)
        total += STEPS[i].weight;
    const struct step *step = STEPS;
    for (uint64_t left = draw(growth->world, total); left >= step->weight; step++)
        left -= step->weight;
    return step;
}

/* The next step begins in the middle of this one's work, or after all of it. */
static void take_step(struct growth *growth, unsigned faults)
{
    struct room *room = &growth->room;
    room->faults_armed = faults;
    if (chance(growth, 6))
        set_paused(growth, true);
    const struct step *step = NULL;
    do {
        step = draw_step(growth);
        growth->world->scenario = step->name;
        room_say(room, "step %s", step->name);
    } while (!step->run(growth));
    room->counts->steps[step - STEPS]++;
    if (chance(growth, 2)) {
        converge(growth);
        room->workload.expects_service = true;
    } else if (room_await_job(room, NOTICE_MS) && chance(growth, 4)) {
        set_paused(growth, !growth->is_paused);
    }
}

/* --- the end --- */

static void collect_fiber(struct io *io, void *argument)
{
    struct host *host = argument;
    struct node *node = host_acquire_node(io, host);
    if (node == NULL)
        return;
    struct storage *storage = node_storage(node);
    (void)storage_collect(io, storage); /* the oracle sees the result */
    (void)storage_scrub(io, storage);
    host_release_node(io, host);
}

static void collect_orphans(struct growth *growth)
{
    for (uint32_t hosts = growth->room.members; hosts != 0; hosts &= hosts - 1) {
        struct host *host = &growth->world->hosts[__builtin_ctz(hosts)];
        if (sim_spawn(host->machine, 0, collect_fiber, host) != OK)
            die(growth->world, "no fiber", "");
    }
}

/* Superseded records go within seconds. Only a fault can leave some to the pass over all records,
 * or to the scrub if a delayed write duplicates a shard that repair has already written. Both run
 * rarely and are therefore started here. */
static void await_collection(struct growth *growth)
{
    for (unsigned seconds = 0;; seconds++, room_wait_ms(&growth->room, 1000)) {
        AUTO_STRING found = layout_oracle_find_superseded(growth->oracle, growth->room.members);
        if (found == NULL)
            return;
        if (seconds == COLLECTION_S_MAX / 4 && growth->room.faults_end_ns > 0)
            collect_orphans(growth);
        if (seconds == COLLECTION_S_MAX)
            die(growth->world, "space is not reclaimed:", found);
    }
}

/* The records that the oracle has counted also have the right bytes. */
static void read_without_hosts(struct growth *growth)
{
    struct room *room = &growth->room;
    uint32_t left = room->members;
    int count = layout_oracle_host_tolerance(growth->oracle);
    for (; count > 0 && left != 0; count--) {
        unsigned number = room_draw_host(room, left);
        left &= ~host_bit(number);
        for (unsigned drive = 0; drive < DRIVES_MAX; drive++) {
            AUTO_STRING prefix = mem_format("%s/segments/", sim_directories[drive]);
            sim_set_fault(growth->world->hosts[number].machine,
                          &(struct sim_fault){.prefix = prefix, .read_fails = true});
        }
    }
    workload_verify(&room->workload, "without the hosts that it tolerates, cannot read");
}

static void finish(struct growth *growth)
{
    struct room *room = &growth->room;
    growth->world->scenario = "end";
    converge(growth);
    splits_finish(growth->world);
    uint64_t emptied_id = snapshots_finish(growth->world);
    workload_rest(&room->workload);
    growth->is_settled = false;
    converge(growth);
    await_collection(growth);
    layout_oracle_check_records(growth->oracle);
    leaks_await_bucket_freed(growth->world, emptied_id);
    read_without_hosts(growth);
    workload_stop(&room->workload);
    for (unsigned i = 0; i < growth->world->host_count; i++)
        sim_clear_faults(growth->world->hosts[i].machine);
    room_list_hosts(room, 0);
    world_finish(growth->world, room->members, NULL, NULL);
    for (unsigned i = 0; i < growth->world->host_count; i++)
        host_end(&growth->world->hosts[i], false);
}

static void configure(void *context, const struct host *host, struct node_options *options)
{
    const struct growth *growth = context;
    options->kv = growth->stores[host->number];
    options->storage_segment_bytes = SEGMENT_BYTES;
    options->out_s = options->out_no_spare_s = ROOM_OUT_S;
    options->rebalance_delay_s = REBALANCE_DELAY_S;
    options->seal_bytes_min = ROOM_SEAL_BYTES;
}

static void begin(struct growth *growth, unsigned hosts)
{
    static const unsigned char counts[] = {1, 1, 1, 1, 2, 3, 3, 3, 4, 4, 4, 5, 6};
    struct room *room = &growth->room;
    growth->world->scenario = "start";
    start_hosts(
        growth,
        add_machines(growth, hosts != 0 ? hosts : counts[draw(growth->world, sizeof counts)]));
    retarget(growth);
    layout_oracle_settle(growth->oracle);
    room_await_ready(room, room->members);
    room->workload.hosts = room->members;
    room->workload.uses_cold_class = chance(growth, 2);
    workload_start(&room->workload);
}

void growth_run(struct world *world, unsigned hosts, unsigned steps, struct growth_counts *counts)
{
    struct growth *growth = mem_new(struct growth);
    struct layout_oracle *oracle = layout_oracle_new(world);
    growth->world = growth->room.world = growth->room.workload.world = world;
    growth->oracle = growth->room.oracle = oracle;
    growth->room.counts = counts;
    world->log_segment_bytes = LOG_SEGMENT_BYTES;
    world->configure = configure;
    world->context = growth;
    begin(growth, hosts);
    bool has_faults = !chance(growth, 5);
    for (unsigned i = 0; i < steps; i++)
        take_step(growth, has_faults ? (unsigned)draw(world, 3) : 0);
    finish(growth);
    counts->jobs += oracle->jobs_started;
    counts->blocks_moved += oracle->blocks_moved;
    counts->blocks_reencoded += oracle->blocks_reencoded;
    layout_oracle_free(oracle);
    mem_free(growth);
}

void growth_print(const struct growth_counts *counts)
{
    printf(" %" PRIu64 " jobs, %" PRIu64 " blocks moved, %" PRIu64 " blocks re-encoded, %" PRIu64
           " hosts removed, %" PRIu64 " faults, %" PRIu64 " faults during jobs, scenarios:",
           counts->jobs, counts->blocks_moved, counts->blocks_reencoded, counts->hosts_removed,
           counts->faults, counts->faults_in_jobs);
    for (unsigned i = 0; i < STEP_COUNT; i++)
        printf(" %s %" PRIu64, STEPS[i].name, counts->steps[i]);
}
