/* The harness of the protocol models: seeded schedules, invariants and deliberate bugs.
 *
 * A model is a `struct world` and a table of actions, each of which takes one small step. A seed
 * determines the weights of the actions and then their order. Varying the weights reaches states
 * that one fixed mix almost never does (Groce et al., "Swarm Testing", ISSTA 2012).
 *
 * Each rule of a protocol has a deliberate bug that breaks it, and the model must report the
 * expected violation for that bug. A seed that fails is run again with its steps printed. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#define COUNT_OF(array) ((unsigned)(sizeof(array) / sizeof((array)[0])))

struct world; /* each model defines its own */

/* One run. */
struct model {
    uint64_t random;
    unsigned bug;          /* 0: the protocol as specified */
    const char *violation; /* the first one, which ends the run */
    uint64_t events;       /* a bit for each one that occurred */
    bool traces;
};

typedef void model_run_fn(struct model *model);

struct model_action {
    void (*step)(struct world *world);
    unsigned weight;
    bool is_fault; /* some seeds leave it out */
};

struct model_bug {
    const char *name, *violation;
    /* The search starts here. After a change to the model it continues with the following seeds,
     * and prints the one to enter. */
    uint64_t seed;
    /* Or a fixed schedule, where random ones are too unlikely to find the bug. */
    model_run_fn *script;
};
#define MODEL_BUG(bug, violation, seed) [bug] = {#bug, violation, seed, NULL}
#define MODEL_SCRIPTED_BUG(bug, violation, script) [bug] = {#bug, violation, 1, script}
#define MODEL_EVENT(event) [event] = #event

struct model_spec {
    model_run_fn *run;
    uint64_t seed_count;          /* see seeds.h */
    const struct model_bug *bugs; /* by number; entry 0 is unused */
    unsigned bug_count;
    const char *const *events; /* situations that the seeds must reach, by number */
    unsigned event_count;
};

/* The tests of a model; returns the exit status. */
int model_main(const struct model_spec *spec);

/* Take `step_count` random actions, or fewer after a violation. */
void model_explore(struct model *model, struct world *world, const struct model_action *actions,
                   unsigned action_count, unsigned step_count);

/* Uniform in [0, bound), by SplitMix64. */
static inline unsigned model_draw(struct model *model, unsigned bound)
{
    uint64_t z = model->random += 0x9e3779b97f4a7c15;
    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9;
    z = (z ^ z >> 27) * 0x94d049bb133111eb;
    return (unsigned)((z >> 32) * bound >> 32);
}

static inline bool model_chance(struct model *model, unsigned percent)
{
    return model_draw(model, 100) < percent;
}

static inline void model_require(struct model *model, bool holds, const char *violation)
{
    if (!holds && model->violation == NULL)
        model->violation = violation;
}

static inline void model_reach(struct model *model, unsigned event)
{
    model->events |= UINT64_C(1) << event;
}

#define MODEL_TRACE(model, format, ...)                                                            \
    ((model)->traces ? (void)printf(format "\n", __VA_ARGS__) : (void)0)

/* Sets of small numbers are bit masks. */
static inline uint64_t set_of(unsigned member)
{
    return UINT64_C(1) << member;
}

static inline bool set_has(uint64_t set, unsigned member)
{
    return (set >> member & 1) != 0;
}

static inline unsigned set_size(uint64_t set)
{
    return (unsigned)__builtin_popcountll(set);
}

static inline unsigned set_first(uint64_t set)
{
    return (unsigned)__builtin_ctzll(set);
}

static inline bool set_has_majority(uint64_t set, uint64_t of)
{
    return 2 * set_size(set & of) > set_size(of);
}
