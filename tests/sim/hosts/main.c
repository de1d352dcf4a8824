/* An operator works on the hosts of a cluster, amid crashes and partitions. On odd seeds, the
 * operator follows the guides (procedures.h). Even seeds begin with each mistake in turn, and some
 * seeds of either kind then draw further ones (mistakes.h).
 *
 * sim_hosts [--seeds N] [--base SEED] [--verbose] */
#include "base/log.h"
#include "mistakes.h"
#include "oracle.h"
#include "procedures.h"
#include "sim_seeds.h"
#include "sim_story_ranges.h"

#include <stdlib.h>

static void shuffle_members(struct run *run)
{
    for (uint32_t i = 1; i < run->member_count; i++) {
        uint32_t j = run_draw(run, i + 1);
        struct machine *member = run->members[i];
        run->members[i] = run->members[j];
        run->members[j] = member;
    }
}

static void make_mistakes(struct run *run, uint64_t *totals)
{
    uint32_t rounds = 1 + (run_draw(run, 4) == 0);
    for (uint32_t round = 0; round < rounds; round++) {
        uint64_t index = round == 0 && run->world.seed % 2 == 0
                             ? run->world.seed / 2 % MISTAKE_COUNT
                             : run_draw(run, MISTAKE_COUNT);
        run->world.story = mistakes[index].name;
        log_info("operator: %s", run->world.story);
        shuffle_members(run);
        for (uint32_t i = 0; i < KEYS; i++)
            oracle_use(run, run->members[i % run->member_count], i == 0);
        mistakes[index].make_and_reverse(run);
        oracle_expect_health(run);
        run->guards_members = false;
        totals[index]++;
    }
}

static void verify(void *run)
{
    oracle_expect_health(run);
}

static void run_seed(struct seed_options options, uint64_t *totals)
{
    if (options.is_verbose)
        setenv("SIM_VERBOSE", "1", true);
    bool follows_guides = options.seed % 2 == 1;
    struct run *run = run_new(options.seed, follows_guides);
    if (run_draw(run, 4) == 0) {
        oracle_expect_health(run);
        split_at(run->members[0]->host, "key3");
    }
    oracle_expect_health(run);
    if (follows_guides)
        procedures_follow(run, totals + MISTAKE_COUNT);
    if (!follows_guides || (options.seed % 6 == 1 && run->machine_count <= MACHINES_MAX / 4))
        make_mistakes(run, totals);
    for (uint32_t i = 0; i < run->member_count; i++) { /* some were added since the start */
        run->members[i]->host->directories = run->members[i]->directories;
        run->members[i]->host->directory_count = run->members[i]->drive_count;
    }
    world_end(&run->world, verify, run);
    run_free(run);
}

int main(int argc, char **argv)
{
    const char *names[MISTAKE_COUNT + PROCEDURE_COUNT];
    for (uint32_t i = 0; i < MISTAKE_COUNT; i++)
        names[i] = mistakes[i].name;
    for (uint32_t i = 0; i < PROCEDURE_COUNT; i++)
        names[MISTAKE_COUNT + i] = procedures[i].name;
    struct seeds_program program = {.name = "sim_hosts",
                                    .total_names = names,
                                    .total_count = MISTAKE_COUNT + PROCEDURE_COUNT,
                                    .run_seed = run_seed};
    return seeds_main(&program, argc, argv);
}
