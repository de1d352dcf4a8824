/* See model.h. */
#include "model.h"

#include "seeds.h"

#include <assert.h>
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { ACTIONS_MAX = 24, BUG_SEEDS_MAX = 100000, FAULT_OMITTED_PERCENT = 25 };

void model_explore(struct model *model, struct world *world, const struct model_action *actions,
                   unsigned action_count, unsigned step_count)
{
    assert(action_count <= ACTIONS_MAX);
    unsigned ends[ACTIONS_MAX] = {0};
    unsigned total = 0;
    for (unsigned i = 0; i < action_count; i++) {
        if (!actions[i].is_fault || !model_chance(model, FAULT_OMITTED_PERCENT))
            total += actions[i].weight << model_draw(model, 4);
        ends[i] = total;
    }
    for (unsigned step = 0; step < step_count && model->violation == NULL; step++) {
        unsigned drawn = model_draw(model, total);
        unsigned action = 0;
        while (action + 1 < action_count && drawn >= ends[action])
            action++;
        actions[action].step(world);
    }
}

static struct model run(model_run_fn *schedule, uint64_t seed, unsigned bug, bool traces)
{
    struct model model = {.random = seed, .bug = bug, .traces = traces};
    schedule(&model);
    return model;
}

/* Returns the events that occurred. */
static uint64_t check_seed(model_run_fn *schedule, uint64_t seed)
{
    struct model model = run(schedule, seed, 0, false);
    if (model.violation != NULL)
        fail_msg("seed %" PRIu64 ": %s", seed, run(schedule, seed, 0, true).violation);
    return model.events;
}

static void the_invariants_hold_for_every_seed(void **state)
{
    const struct model_spec *spec = *state;
    uint64_t events = 0;
    SEEDS_EACH (seed, spec->seed_count)
        events |= check_seed(spec->run, seed);
    if (seeds_count(spec->seed_count) < spec->seed_count / SEEDS_SHARE)
        return; /* too few were selected to reach everything */
    for (unsigned event = 0; event < spec->event_count; event++)
        if (!set_has(events, event))
            fail_msg("no seed reached %s", spec->events[event]);
}

static bool is_caught(const struct model_spec *spec, unsigned number)
{
    const struct model_bug *bug = &spec->bugs[number];
    model_run_fn *schedule = bug->script != NULL ? bug->script : spec->run;
    uint64_t end = bug->seed + (bug->script != NULL ? 1 : BUG_SEEDS_MAX);
    assert_non_null(bug->name);
    for (uint64_t seed = bug->seed; seed < end; seed++) {
        const char *violation = run(schedule, seed, number, false).violation;
        if (violation == NULL || strcmp(violation, bug->violation) != 0)
            continue;
        if (seed != bug->seed)
            print_message("%s is now caught by seed %" PRIu64 "\n", bug->name, seed);
        (void)check_seed(schedule, seed); /* the violation must be due to the bug */
        return true;
    }
    return false;
}

static void each_deliberate_bug_is_caught(void **state)
{
    const struct model_spec *spec = *state;
    for (unsigned number = 1; number < spec->bug_count; number++)
        if (!is_caught(spec, number))
            fail_msg("%s is not caught", spec->bugs[number].name);
}

int model_main(const struct model_spec *spec)
{
    struct model_spec state = *spec;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_prestate(the_invariants_hold_for_every_seed, &state),
        cmocka_unit_test_prestate(each_deliberate_bug_is_caught, &state),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
