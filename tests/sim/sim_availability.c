/* What continues while followers are full (I113), a key range is down, a drive has failed or the
 * seal key is lost (I114). Each story can run under any seed.
 *
 * sim_availability [FIRST_SEED [SEEDS [STORY]]] */
#include "meta/settings.h"
#include "meta/voters.h"
#include "node/health.h"
#include "sim_story_ranges.h"

static struct host *start_gateway(struct world *world)
{
    start(&world->gateways[0]);
    wait_until(world, is_ready, &world->gateways[0]);
    return &world->gateways[0];
}

/* Host 0 is the root's leader, and the others follow it. */
static struct host *by_role(struct world *world, uint32_t number)
{
    uint32_t at = 0;
    while (at < world->host_count && gauge_of(&world->hosts[at], "shale_meta_leader") == 0)
        at++;
    CHECK(world, at < world->host_count);
    return &world->hosts[(at + number) % world->host_count];
}

/* --- full followers --- */

static enum err assess(struct io *io, struct host *host, void *out)
{
    *(struct assessment *)out = node_metadata_health(io, host->node);
    return OK;
}

static bool reports(struct host *host, enum redundancy_state state, int32_t tolerated_hosts)
{
    struct assessment found;
    return on(host, assess, &found) == OK && assessment_state(&found) == state &&
           found.tolerates.hosts == tolerated_hosts;
}

/* Settings may use the space that is reserved for deletions. */
static enum err grow_log(struct io *io, struct host *host, void *argument)
{
    static const uint8_t filler[META_SETTING_BYTES_MAX];
    (void)argument;
    return meta_setting_put(io, node_meta_client(host->node), SETTING_ROOT_VARIABLES, 2, NULL,
                            slice_of(filler, sizeof filler));
}

static uint32_t count_full_voters(const struct host *host)
{
    struct meta_voters voters;
    uint32_t full = 0;
    meta_group_voters(node_meta(host->node), &voters);
    for (uint32_t i = 0; i < voters.current.count; i++)
        full += voters.current.of[i].is_full;
    return full;
}

static void fill_voter(struct world *world, uint32_t number)
{
    struct host *host = by_role(world, number);
    sim_set_fault(host->machine, &(struct sim_fault){.prefix = "", .full = true});
    while (count_full_voters(host) < number)
        CHECK(world, on(by_role(world, 0), grow_log, NULL) == OK);
    pass_time(world, 5 * SECOND_NS);
    CHECK(world, gauge_of(&world->gateways[0], "shale_voters_full") >= number);
}

static bool is_refused_at_once(struct host *host, const char *method, const char *target)
{
    uint64_t begun_ns = sim_now_ns(host->world->sim);
    return call_s3_once(host, method, target, 0, 0) == 507 &&
           sim_now_ns(host->world->sim) - begun_ns < SECOND_NS;
}

static void exhaust_followers(struct world *world, struct host *gateway)
{
    struct host *leader = by_role(world, 0);
    while (on(leader, grow_log, NULL) == OK)
        ;
    for (uint64_t i = 30 + world->seed % 15; i > 0; i--) {
        pass_time(world, SECOND_NS);
        CHECK(world, call_s3_once(gateway, "GET", "/bucket/large", 2, LARGE) == 200);
        CHECK(world, call_s3_once(gateway, "GET", "/bucket/small", 1, SMALL) == 200);
    }
    CHECK(world, is_refused_at_once(gateway, "DELETE", "/bucket/large"));
    CHECK(world, is_refused_at_once(leader, "DELETE", "/bucket/large"));
    for (uint32_t i = 0; i < world->host_count; i++)
        sim_clear_faults(world->hosts[i].machine);
    pass_time(world, 30 * SECOND_NS);
    CHECK(world, put(gateway, "/bucket/large", 3, LARGE) && gateway->restarts == 0);
}

static void reads_continue_while_both_followers_are_full(struct world *world)
{
    struct host *gateway = start_gateway(world);
    split_at(&world->hosts[0], "m");
    fill_voter(world, 1);
    CHECK(world, reports(gateway, REDUNDANCY_BELOW_TARGET, 0));
    CHECK(world, reports(by_role(world, 2), REDUNDANCY_BELOW_TARGET, 0));
    CHECK(world, call_s3_once(gateway, "PUT", "/second", 0, 0) == 200);

    fill_voter(world, 2);
    CHECK(world, reports(gateway, REDUNDANCY_BELOW_TARGET, 0));
    CHECK(world, is_refused_at_once(gateway, "PUT", "/third"));
    CHECK(world, call_s3_once(gateway, "DELETE", "/second", 0, 0) == 204);
    exhaust_followers(world, gateway);
    CHECK(world, reports(gateway, REDUNDANCY_OK, 1));
}

static void reads_continue_while_the_only_learner_is_full(struct world *world)
{
    struct host *gateway = start_gateway(world);
    sim_set_fault(by_role(world, 1)->machine, &(struct sim_fault){.prefix = "", .full = true});
    exhaust_followers(world, gateway);
}

static const struct story stories[] = {
    STORY(reads_continue_while_both_followers_are_full, 3, 1),
    STORY(reads_continue_while_the_only_learner_is_full, 2, 1),
};

int main(int argc, char **argv)
{
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
