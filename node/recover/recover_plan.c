/* See recover_plan.h. */
#include "recover_plan.h"

#include "base/array.h"
#include "base/mem.h"

/* The hosts, followed by the backup, which therefore loses a tie. */
static const struct recover_response *holder(const struct recover_facts *facts, uint32_t at)
{
    return at < facts->host_count ? &facts->hosts[at] : facts->backup;
}

/* --- majorities --- */

static uint32_t count_survivors(const struct recover_facts *facts, uint64_t group,
                                const uint64_t *voters, uint32_t count)
{
    uint32_t found = 0; /* a mask */
    for (uint32_t i = 0; i < facts->host_count; i++) {
        for (uint32_t j = 0; j < facts->hosts[i].source_count; j++) {
            const struct recover_source *source = &facts->hosts[i].sources[j];
            bool runs = !source->is_down && !source->of.is_aside;
            for (uint32_t k = 0; source->of.range.group == group && k < count; k++)
                found |= (uint32_t)(runs && source->of.replica_id == voters[k]) << k;
        }
    }
    return (uint32_t)__builtin_popcount(found);
}

/* With half of the voters, the longest log has every committed entry (Raft §5.4.1). */
static void weigh_voters(const struct recover_facts *facts, struct recover_step *step)
{
    const struct range_source *best = &step->source->of;
    uint32_t current = count_survivors(facts, step->group, best->voters, best->voter_count);
    uint32_t old = count_survivors(facts, step->group, best->old_voters, best->old_voter_count);
    bool has_quorum = 2 * current > best->voter_count &&
                      (best->old_voter_count == 0 || 2 * old > best->old_voter_count);
    step->is_lossless =
        current > 0 && 2 * current >= best->voter_count && 2 * old >= best->old_voter_count;
    if (has_quorum && !step->is_entry)
        step->action = ACTION_KEEP;
}

/* --- sources --- */

struct meta_position recover_source_position(const struct range_source *source, uint64_t group)
{
    return group != META_ROOT_GROUP && source->kept_at.index != 0 ? source->kept_at : source->last;
}

/* Than the source that the step has. */
static bool is_better(const struct recover_source *source, const struct recover_step *step)
{
    if (step->source == NULL)
        return true;
    struct range_source a = source->of;
    struct range_source b = step->source->of;
    a.last = recover_source_position(&a, step->group);
    b.last = recover_source_position(&b, step->group);
    return range_source_is_better(&a, &b) ||
           (!range_source_is_better(&b, &a) && step->source->is_down && !source->is_down);
}

/* A damaged replica of the root can only become the root again. */
static void choose_source(const struct recover_facts *facts, struct recover_step *step)
{
    step->action = ACTION_NO_SOURCE;
    for (uint32_t i = 0; i <= facts->host_count; i++) {
        for (uint32_t j = 0; j < holder(facts, i)->source_count; j++) {
            const struct recover_source *source = &holder(facts, i)->sources[j];
            if (!key_range_contains(&source->of.range, step->start) ||
                (step->group == META_ROOT_GROUP ? source->of.is_aside : source->is_down) ||
                !is_better(source, step))
                continue;
            step->source = source;
            step->host = i;
            step->action = i < facts->host_count ? ACTION_FROM_REPLICA : ACTION_FROM_BACKUP;
        }
    }
}

/* End the step where its source does or a better one begins. Returns the group that follows. */
static uint64_t choose_end(const struct recover_facts *facts, struct recover_step *step)
{
    uint64_t next_group = 0;
    const struct key_range *own = step->source != NULL ? &step->source->of.range : NULL;
    if (own != NULL && key_position_compare(key_bound_position(&own->end), step->end) < 0) {
        step->end = key_bound_position(&own->end);
        next_group = own->next_group;
    }
    for (uint32_t i = 0; i <= facts->host_count; i++) {
        for (uint32_t j = 0; j < holder(facts, i)->source_count; j++) {
            const struct recover_source *source = &holder(facts, i)->sources[j];
            struct key_position start = key_bound_position(&source->of.range.start);
            int from_end = key_position_compare(start, step->end);
            if (key_position_compare(start, step->start) <= 0 || from_end > 0 ||
                (from_end == 0 ? source->of.range.group < next_group : !is_better(source, step)))
                continue;
            step->end = start;
            next_group = source->of.range.group;
        }
    }
    return next_group;
}

static void add_step(struct recover_plan *plan, struct recover_step step)
{
    ARRAY_RESIZE(plan->steps, plan->step_count + 1);
    plan->steps[plan->step_count++] = step;
}

static void plan_keys(const struct recover_facts *facts, struct recover_step rest,
                      struct recover_plan *plan)
{
    while (key_position_compare(rest.start, rest.end) < 0) {
        struct recover_step step = rest;
        choose_source(facts, &step);
        rest.group = choose_end(facts, &step);
        assert(key_position_compare(step.start, step.end) < 0);
        if (step.action == ACTION_FROM_REPLICA && step.source->of.range.group == step.group)
            weigh_voters(facts, &step);
        add_step(plan, step);
        rest.start = step.end;
        rest.is_entry = false;
    }
}

static void plan_entries(const struct recover_facts *facts, struct recover_plan *plan)
{
    for (uint32_t i = 0; i < facts->directory->source_count; i++) {
        const struct recover_source *entry = &facts->directory->sources[i];
        struct recover_step step = {.group = entry->of.range.group,
                                    .start = key_bound_position(&entry->of.range.start),
                                    .end = key_bound_position(&entry->of.range.end),
                                    .is_entry = true};
        if (entry->is_down && i > 0)
            plan_keys(facts, step, plan);
        else
            add_step(plan, step);
    }
}

/* --- fencing --- */

static bool is_later(const struct register_file *a, const struct register_file *b)
{
    if (a->info.generation != b->info.generation)
        return a->info.generation > b->info.generation;
    return a->info.value.sequence > b->info.value.sequence;
}

/* A root that serves proves nothing, because its lease outlasts the acceptors. Its host may reach
 * some that this command cannot, though. */
static uint32_t count_acceptors(const struct recover_facts *facts, const struct acceptor_set *set)
{
    uint32_t found = 0; /* a mask */
    for (uint32_t i = 0; i <= facts->host_count; i++) {
        const struct recover_response *witness =
            i < facts->host_count ? &facts->hosts[i] : facts->directory;
        for (uint32_t j = 0; j < witness->acceptor_count; j++) {
            for (uint32_t k = 0; k < set->count; k++)
                found |= (uint32_t)(set->of[k].id == witness->acceptors[j]) << k;
        }
    }
    return (uint32_t)__builtin_popcount(found);
}

static void plan_fencing(const struct recover_facts *facts, struct recover_plan *plan)
{
    const struct register_file *newest = &facts->hosts[0].register_file;
    for (uint32_t i = 1; i < facts->host_count; i++) {
        if (is_later(&facts->hosts[i].register_file, newest))
            newest = &facts->hosts[i].register_file;
    }
    if (newest->info.id == 0)
        return;
    const struct acceptor_set *joining = &newest->info.value.joining;
    plan->acceptors = newest->info.value.acceptors.count;
    plan->acceptors_found = count_acceptors(facts, &newest->info.value.acceptors);
    bool has_quorum = 2 * plan->acceptors_found > plan->acceptors &&
                      (joining->count == 0 || 2 * count_acceptors(facts, joining) > joining->count);
    plan->fencing = has_quorum ? FENCING_BY_REGISTER : FENCING_LACKS_ACCEPTORS;
}

/* --- the plan --- */

void recover_plan_make(const struct recover_facts *facts, struct recover_plan *plan)
{
    struct recover_step all = {
        .group = META_ROOT_GROUP, .start = KEY_POSITION_FIRST, .end = KEY_POSITION_END};
    assert(facts->host_count > 0);
    recover_plan_deinit(plan);
    if (facts->directory->source_count > 0)
        plan_entries(facts, plan);
    else
        plan_keys(facts, all, plan);
    assert(plan->step_count > 0);
    plan_fencing(facts, plan);
    plan->lacks_seal_key = true;
    for (uint32_t i = 0; i < facts->host_count; i++) {
        plan->lacks_seal_key &= !facts->hosts[i].has_seal_key;
        if (facts->hosts[i].has_root_leader) /* perhaps one that this command cannot reach */
            plan->steps[0].action = ACTION_KEEP;
    }
}

static uint64_t origin_of(const struct recover_step *step)
{
    if (step->action == ACTION_KEEP)
        return step->group;
    return step->source != NULL ? step->source->of.range.group : 0;
}

struct key_range *recover_plan_origins(const struct recover_plan *plan)
{
    struct key_range *origins = mem_alloc_array(plan->step_count, sizeof *origins);
    for (uint32_t i = 0; i < plan->step_count; i++) {
        origins[i].group = origin_of(&plan->steps[i]);
        key_bound_set(&origins[i].start, plan->steps[i].start);
        key_bound_set(&origins[i].end, plan->steps[i].end);
    }
    return origins;
}

const struct key_range *recover_plan_find_setback(const struct recover_plan *plan,
                                                  const struct key_range *origins, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t j = 0; j < plan->step_count; j++) {
            const struct recover_step *step = &plan->steps[j];
            if (origin_of(step) < origins[i].group &&
                key_position_compare(step->start, key_bound_position(&origins[i].end)) < 0 &&
                key_position_compare(key_bound_position(&origins[i].start), step->end) < 0)
                return &origins[i];
        }
    }
    return NULL;
}

void recover_plan_deinit(struct recover_plan *plan)
{
    for (uint32_t i = 0; i < plan->step_count; i++)
        log_chain_deinit(&plan->steps[i].chain);
    mem_free(plan->steps);
    *plan = (struct recover_plan){0};
}

uint32_t recover_plan_count(const struct recover_plan *plan, enum recover_action action)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < plan->step_count; i++)
        count += plan->steps[i].action == action;
    return count;
}

bool recover_takes_step(const struct recover_options *options, const struct recover_step *step)
{
    if (step->action == ACTION_KEEP ||
        (options->only_range != 0 && options->only_range != step->group))
        return false;
    return step->action != ACTION_NO_SOURCE ||
           (options->abandons && step->group != META_ROOT_GROUP);
}

bool recover_may_lose_changes(const struct recover_plan *plan,
                              const struct recover_options *options)
{
    for (uint32_t i = 0; i < plan->step_count; i++) {
        if (recover_takes_step(options, &plan->steps[i]) && !plan->steps[i].is_lossless)
            return true;
    }
    return false;
}
