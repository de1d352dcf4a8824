/* `hosts can-stop` and announced stops (I320 to I323). A verdict is judged by cutting the power of
 * the hosts and using the cluster: after a yes every request succeeds, and after a no one fails. */
#include "base/host_role.h"
#include "base/mem.h"
#include "node/maintenance.h"
#include "sim_admin_call.h"
#include "sim_story_ranges.h"

#include <stdio.h>
#include <stdlib.h>

enum { OBJECTS = 48, OBJECT_BYTES = 17000, TRIALS = 4, REBUILD_S = 20 };

/* Sets of hosts have a bit for each. */
#define EACH_HOST(host, world, set)                                                                \
    for (struct host * (host) = (world)->hosts; (host) < (world)->hosts + (world)->host_count;     \
         (host)++)                                                                                 \
        if (((set) >> ((host) - (world)->hosts) & 1) != 0)

static uint32_t draw(struct world *world, uint32_t bound)
{
    return (uint32_t)sim_draw(world->sim, bound);
}

static uint32_t all_of(const struct world *world)
{
    return (1u << world->host_count) - 1;
}

static uint32_t one_of(struct world *world, uint32_t set)
{
    for (uint32_t skip = draw(world, (uint32_t)__builtin_popcount(set)); skip > 0; skip--)
        set &= set - 1;
    return set & -set;
}

static struct host *first_of(struct world *world, uint32_t set)
{
    return &world->hosts[__builtin_ctz(set)];
}

static void stop_hosts(struct world *world, uint32_t set)
{
    EACH_HOST(host, world, set) cut_power(host);
}

static void start_hosts(struct world *world, uint32_t set)
{
    EACH_HOST(host, world, set) start(host);
    EACH_HOST(host, world, set) wait_until(world, is_ready, host);
}

static enum err remove_drives(struct io *io, struct host *host, void *argument)
{
    (void)io_remove_tree(io, drives[1]); /* it may have only one */
    return wipe(io, host, argument);
}

static void replace_with_empty(struct host *host)
{
    cut_power(host);
    CHECK(host->world, on(host, remove_drives, NULL) == OK);
    kv_memory_world_free(host->stores);
    host->stores = kv_memory_world_new();
    start(host);
}

/* --- the operator --- */

struct question {
    const char *method, *target;
    unsigned status;
    bool can_stop;
    bool fears_new_data; /* only objects that are yet to be written stand against the stop */
};

static enum err ask_api(struct io *io, struct host *host, void *argument)
{
    struct question *question = argument;
    AUTO_VALUE(admin_response)
    response = admin_call(io, host->node, host->metrics, question->method, question->target);
    const json_t *reason = json_array_get(json_object_get(response.body, "reasons"), 0);
    const char *code = json_string_value(json_object_get(reason, "code"));
    question->status = response.status;
    question->can_stop = json_is_true(json_object_get(response.body, "can_stop"));
    question->fears_new_data = code != NULL && strcmp(code, "new_data") == 0;
    return OK;
}

static struct question ask(struct host *through, const char *method, const char *path, uint32_t set)
{
    AUTO_VALUE(bytes) target = {.max = 256};
    bytes_append_format(&target, "%shosts=", path);
    EACH_HOST(host, through->world, set) bytes_append_format(&target, "%s,", host->name);
    target.data[target.bytes - 1] = 0;
    struct question question = {.method = method, .target = (const char *)target.data};
    CHECK(through->world, on(through, ask_api, &question) == OK);
    question.target = NULL;
    return question;
}

static bool can_stop(struct host *through, uint32_t set)
{
    struct question question = ask(through, "GET", "/hosts/can-stop?", set);
    CHECK(through->world, question.status == 200);
    return question.can_stop;
}

static bool announce(struct host *through, uint32_t set, unsigned seconds)
{
    AUTO_STRING path = mem_format("/hosts/announce-stop?seconds=%u&", seconds);
    return ask(through, "POST", path, set).status == 200;
}

static bool pre_stop(struct host *host)
{
    struct question question = {.method = "POST", .target = "/hosts/pre-stop"};
    CHECK(host->world, on(host, ask_api, &question) == OK && question.status == 200);
    return question.can_stop;
}

static enum err probe_gate(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    return node_eviction_obstacle(io, host->node) == NULL ? OK : ERR_BUSY;
}

static uint32_t count_ready_pods(struct world *world)
{
    uint32_t count = 0;
    EACH_HOST(host, world, all_of(world))
    count += is_ready(host) && on(host, probe_gate, NULL) == OK;
    return count;
}

/* --- the client, which uses a gateway so that any host can stop --- */

static bool succeeds(struct world *world, const char *method, const char *name, uint32_t number)
{
    AUTO_STRING target = mem_format("/bucket/%c-%s%u", "aku"[number % 3], name, number);
    for (unsigned tries = 0; tries < 3; tries++) {
        if (call_s3_once(world->gateways, method, target, 10 + number, OBJECT_BYTES) == 200)
            return true;
        pass_time(world, 2 * SECOND_NS);
    }
    return false;
}

static bool all_succeed(struct world *world, const char *method, const char *name, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (!succeeds(world, method, name, i))
            return false;
    }
    return true;
}

/* Reads every object that exists, and writes to every range. */
static bool serves_everything(struct world *world)
{
    return all_succeed(world, "GET", "old", OBJECTS) && all_succeed(world, "GET", "new", 3) &&
           all_succeed(world, "PUT", "new", 3);
}

static void fill(struct world *world)
{
    start(world->gateways);
    wait_until(world, is_ready, world->gateways);
    CHECK(world, call_s3(world->gateways, "DELETE", "/bucket/large", 0, 0) == 204);
    CHECK(world, all_succeed(world, "PUT", "old", OBJECTS) && all_succeed(world, "PUT", "new", 3));
}

/* --- verdicts --- */

/* No drive is given up, so that the cluster stays as degraded as the story has made it. */
static void configure_uneven(struct host *host, struct node_options *options)
{
    uint64_t number = (uint64_t)(host - host->world->hosts);
    if (host->is_gateway)
        return;
    uint64_t traits = (host->world->seed * 31 + number) * 0x9e3779b97f4a7c15 >> 40;
    options->out_s = options->out_no_spare_s = 1000000;
    options->directory_count = 1 + traits % 2;
    if (number >= 3 && host->world->seed % 3 == 0)
        options->roles = HOST_ROLE_STORAGE;
}

/* The first three hosts keep one drive until they restart, and data moves only when it must. */
static void grow_unevenly(struct world *world)
{
    world->configure = configure_uneven;
    world->host_count = 3 + (uint32_t)(world->seed % 5);
    stop_hosts(world, 7);
    start_hosts(world, all_of(world));
    pass_time(world, 20 * SECOND_NS);
    fill(world);
    if (draw(world, 2) == 0) {
        split_at(world->hosts, "j");
        split_at(world->hosts, "t");
        settle_ranges(world->hosts);
    }
}

/* Returns the hosts that still run. */
static uint32_t degrade(struct world *world)
{
    uint32_t victim = one_of(world, all_of(world));
    struct sim_fault broken = {
        .prefix = "/d2/", .read_fails = true, .write_fails = true, .sync_fails = true};
    uint32_t kind = draw(world, 3);
    if (kind == 0)
        stop_hosts(world, victim);
    else if (kind == 1)
        sim_set_fault(first_of(world, victim)->machine, &broken);
    CHECK(world, all_succeed(world, "PUT", "old", OBJECTS / 2));
    pass_time(world, 80 * SECOND_NS); /* votes have moved */
    return all_of(world) & ~(kind == 0 ? victim : 0);
}

static void verdicts_hold_in_both_directions(struct world *world)
{
    grow_unevenly(world);
    uint32_t running = degrade(world);
    for (unsigned trial = 0; trial < TRIALS; trial++) {
        uint32_t set = 0;
        for (uint32_t count = 1 + draw(world, (world->host_count + 1) / 2); count > 0; count--)
            set |= one_of(world, running);
        struct host *asked = trial == 0 ? world->gateways : first_of(world, one_of(world, running));
        struct question verdict = ask(asked, "GET", "/hosts/can-stop?", set);
        CHECK(world, verdict.status == 200);
        /* A verdict covers what is written between it and the stop. */
        for (unsigned i = 0; verdict.fears_new_data; i++) {
            CHECK(world, i < 20 && !verdict.can_stop && all_succeed(world, "PUT", "old", OBJECTS));
            verdict = ask(asked, "GET", "/hosts/can-stop?", set);
        }
        CHECK(world, !verdict.can_stop || all_succeed(world, "PUT", "old", OBJECTS / 4));
        stop_hosts(world, set);
        pass_time(world, 5 * SECOND_NS);
        CHECK(world, serves_everything(world) == verdict.can_stop);
        printf("%s ", verdict.can_stop ? "yes" : "no");
        start_hosts(world, set);
        pass_time(world, 20 * SECOND_NS);
        CHECK(world, serves_everything(world));
    }
}

/* The first yes counts, from whichever host gives it. */
static void hosts_are_emptied_as_fast_as_any_host_permits(struct world *world)
{
    grow_unevenly(world);
    for (uint32_t next = 1; next < all_of(world); next <<= 1) {
        for (unsigned polls = 0;; polls++) {
            struct host *asked = first_of(world, one_of(world, all_of(world)));
            if (asked->node != NULL && can_stop(asked, next))
                break;
            CHECK(world, polls < 600);
            pass_time(world, SECOND_NS / 5);
        }
        replace_with_empty(first_of(world, next));
        if (draw(world, 2) == 0)
            CHECK(world, serves_everything(world));
    }
    CHECK(world, serves_everything(world));
    wait_until(world, is_united, world);
}

static void pods_are_emptied_as_fast_as_the_budget_permits(struct world *world)
{
    fill(world);
    EACH_HOST(host, world, all_of(world))
    {
        for (uint32_t polls = 0, ready; (ready = count_ready_pods(world)) < 3; polls++) {
            /* Only an election interrupts the others. */
            CHECK(world, polls < 600 && (ready == 2 || polls < 20));
            pass_time(world, SECOND_NS / 5);
        }
        replace_with_empty(host);
    }
    CHECK(world, serves_everything(world));
    wait_until(world, is_united, world);
}

static void a_degraded_cluster_blocks_evictions_and_keeps_serving(struct world *world)
{
    fill(world);
    uint32_t victim = one_of(world, all_of(world));
    struct host *needed = first_of(world, ~victim);
    (void)count_ready_pods(world);
    pass_time(world, 5 * SECOND_NS);
    CHECK(world, count_ready_pods(world) == 3);
    sim_set_fault(first_of(world, victim)->machine,
                  &(struct sim_fault){.prefix = "/d2/", .read_fails = true, .write_fails = true});
    CHECK(world, all_succeed(world, "PUT", "old", OBJECTS / 2));
    pass_time(world, 30 * SECOND_NS);
    CHECK(world, count_ready_pods(world) == 2 && on(needed, probe_gate, NULL) == OK);
    CHECK(world, !pre_stop(needed));

    stop_hosts(world, all_of(world));
    start_hosts(world, all_of(world) & ~victim);
    (void)count_ready_pods(world);
    pass_time(world, 20 * SECOND_NS);
    CHECK(world, count_ready_pods(world) == 2);

    /* The whole cluster can be shut down. */
    CHECK(world, !pre_stop(needed));
    CHECK(world, pre_stop(&world->hosts[victim == 4 ? 1 : 2]) && pre_stop(needed));
}

/* It keeps its identity and its vote, and only a comparison with the metadata shows the loss. */
static enum err remove_segments(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    if (host->world->seed % 2 == 0)
        TRY(io_remove_tree(io, "/d1/index"));
    TRY(io_remove_tree(io, "/d1/segments"));
    TRY(io_make_directory(io, "/d1/segments"));
    return io_sync_directory(io, "/d1");
}

static void a_host_that_lost_its_shards_is_not_relied_on(struct world *world)
{
    uint32_t victim = one_of(world, all_of(world)), next = one_of(world, all_of(world) & ~victim);
    fill(world);
    stop_hosts(world, victim);
    CHECK(world, on(first_of(world, victim), remove_segments, NULL) == OK);
    start(first_of(world, victim));
    for (unsigned polls = 0; !can_stop(first_of(world, next), next); polls++) {
        CHECK(world, polls < 3000);
        pass_time(world, SECOND_NS / 50);
    }
    stop_hosts(world, next);
    CHECK(world, serves_everything(world));
}

/* --- announcements --- */

static void of_simultaneous_stops_one_is_permitted(struct world *world)
{
    struct question questions[] = {
        {.method = "POST", .target = "/hosts/pre-stop"},
        {.method = "POST", .target = "/hosts/pre-stop"},
        {.method = "POST", .target = "/hosts/announce-stop?hosts=h3&seconds=60"}};
    struct task tasks[3];
    for (unsigned round = 0; round < 2; round++) {
        for (unsigned i = 0; i < 3; i++) {
            tasks[i] = (struct task){&world->hosts[i], ask_api, &questions[i], OK, false};
            task_begin(&tasks[i]);
        }
        pass_time(world, 10 * SECOND_NS);
        CHECK(world, questions[0].can_stop + questions[1].can_stop + questions[2].can_stop == 1);
    }
}

static void configure_five_voters(struct host *host, struct node_options *options)
{
    if (!host->is_gateway && host - host->world->hosts >= 5)
        options->roles = HOST_ROLE_STORAGE;
}

/* Five hosts with voters can do without two, but the four that a removal leaves cannot. The other
 * hosts keep the data from deciding the matter. */
static void a_removal_and_two_stops_are_not_both_permitted(struct world *world)
{
    struct question questions[] = {
        {.method = "POST", .target = "/hosts/announce-stop?hosts=h1,h2&seconds=3600"},
        {.method = "POST", .target = "/hosts/remove?hosts=h5"}};
    struct task tasks[2];
    fill(world);
    for (unsigned polls = 0; !can_stop(world->gateways, 3); polls++) {
        CHECK(world, polls < PATIENCE_S);
        pass_time(world, SECOND_NS);
    }
    /* In either order, from overlapping to well apart. */
    uint32_t first = world->seed % 2;
    uint64_t delay_ns = world->seed % 6 < 2 ? SECOND_NS / 2 : draw(world, 20) * SECOND_NS / 1000;
    for (unsigned i = 0; i < 2; i++) {
        tasks[i] = (struct task){&world->hosts[2 + i], ask_api, &questions[first ^ i], OK, false};
        task_begin(&tasks[i]);
        pass_time(world, delay_ns);
    }
    pass_time(world, 20 * SECOND_NS);
    CHECK(world, (questions[0].status == 200) != (questions[1].status == 200));
    if (questions[0].status == 200)
        stop_hosts(world, 3);
    CHECK(world, serves_everything(world));
    world->hosts[4].is_gone = questions[1].status == 200;
}

static void configure_impatient(struct host *host, struct node_options *options)
{
    (void)host;
    options->out_s = options->out_no_spare_s = REBUILD_S;
}

static enum err count_drives(struct io *io, struct host *host, void *out_count)
{
    AUTO(drive_page) page = NULL;
    TRY(meta_drive_list(io, node_meta_client(host->node), &page));
    for (uint32_t i = 0; i < page->count; i++)
        *(uint32_t *)out_count += page->drives[i].standing == DRIVE_IN_SERVICE;
    return OK;
}

static uint32_t hosts_given_up_after(struct world *world, unsigned seconds)
{
    uint32_t count = 0;
    pass_time(world, seconds * SECOND_NS);
    CHECK(world, on(world->gateways, count_drives, &count) == OK);
    return world->host_count - count / world->drive_count;
}

static void an_announced_stop_starts_no_rebuild(struct world *world)
{
    struct host *gateway = world->gateways;
    uint32_t away = one_of(world, all_of(world));
    world->configure = configure_impatient;
    stop_hosts(world, all_of(world));
    start_hosts(world, all_of(world));
    fill(world);
    pass_time(world, 10 * SECOND_NS);
    bool expires = world->seed % 4 == 0;
    CHECK(world, announce(gateway, away, expires ? 4 * REBUILD_S : 3600));
    stop_hosts(world, away);
    CHECK(world, hosts_given_up_after(world, 3 * REBUILD_S) == 0);
    if (world->seed % 4 == 1) { /* a restart ends it */
        start_hosts(world, away);
        pass_time(world, 3 * SECOND_NS);
        stop_hosts(world, away);
    } else if (world->seed % 4 == 2) { /* it does not cover the failure of another host */
        stop_hosts(world, one_of(world, all_of(world) & ~away));
    } else if (!expires) {
        CHECK(world, ask(gateway, "POST", "/hosts/cancel-stop?", away).status == 200);
    }
    CHECK(world, hosts_given_up_after(world, 2 * REBUILD_S) == 1);
    CHECK(world, serves_everything(world));
}

static const struct story stories[] = {
    STORY(verdicts_hold_in_both_directions, 3, 1),
    STORY(hosts_are_emptied_as_fast_as_any_host_permits, 3, 1),
    STORY(pods_are_emptied_as_fast_as_the_budget_permits, 3, 1),
    STORY(a_degraded_cluster_blocks_evictions_and_keeps_serving, 3, 2),
    STORY(a_host_that_lost_its_shards_is_not_relied_on, 3, 1),
    STORY(of_simultaneous_stops_one_is_permitted, 3, 1),
    CONFIGURED_STORY(a_removal_and_two_stops_are_not_both_permitted, 9, 1, 1,
                     configure_five_voters),
    STORY(an_announced_stop_starts_no_rebuild, 7, 1),
};

int main(int argc, char **argv)
{
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
