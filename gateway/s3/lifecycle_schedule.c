/* Tells where and when lifecycle rules can have an effect. See s3/lifecycle.h. */
#include "lifecycle_rule.h"

#include <stdlib.h>

/* --- where --- */

static bool has_action(const struct lifecycle_rule *rule, enum lifecycle_action action)
{
    switch (action) {
    case LIFECYCLE_EXPIRE:
        return rule->days != 0 || rule->date_ms != 0 || rule->lone_markers ||
               rule->noncurrent_days != 0 || rule->newer_noncurrent != 0 || rule->deleted_days != 0;
    case LIFECYCLE_ABORT:
        return rule->upload_days != 0;
    case LIFECYCLE_TRANSITION:
        break;
    }
    return rule->transitions.count + rule->noncurrent_transitions.count > 0;
}

static int compare_prefixes(const void *a, const void *b)
{
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

uint32_t lifecycle_prefixes(const struct lifecycle *lifecycle, enum lifecycle_action action,
                            struct slice *out)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < lifecycle->rule_count; i++) {
        if (lifecycle->rules[i].enabled && has_action(&lifecycle->rules[i], action))
            out[count++] = lifecycle->rules[i].prefix;
    }
    qsort(out, count, sizeof *out, compare_prefixes);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (kept == 0 || !slice_starts_with(out[i], out[kept - 1]))
            out[kept++] = out[i];
    }
    return kept;
}

/* --- when --- */

/* The search for the first deadline from `from_ms` on. */
struct search {
    uint64_t since_ms, day_ms, from_ms;
    uint64_t first_ms;
};

static void add_time(struct search *search, uint64_t ms)
{
    if (ms >= search->from_ms && ms < search->first_ms)
        search->first_ms = ms;
}

static void add_days(struct search *search, uint32_t days)
{
    add_time(search, lifecycle_due_ms(search->since_ms, days, search->day_ms));
}

static void add_rule(struct search *search, const struct lifecycle_rule *rule,
                     enum lifecycle_action action, bool is_noncurrent)
{
    if (action == LIFECYCLE_TRANSITION) {
        const struct lifecycle_transitions *list =
            is_noncurrent ? &rule->noncurrent_transitions : &rule->transitions;
        for (uint32_t i = 0; i < list->count; i++) {
            if (list->items[i].date_ms != 0)
                add_time(search, list->items[i].date_ms);
            else
                add_days(search, list->items[i].days);
        }
        return;
    }
    uint32_t days = action == LIFECYCLE_ABORT ? rule->upload_days
                    : is_noncurrent           ? rule->noncurrent_days
                                              : rule->days;
    if (days != 0)
        add_days(search, days);
    if (action == LIFECYCLE_EXPIRE && !is_noncurrent && rule->date_ms != 0)
        add_time(search, rule->date_ms);
}

uint64_t lifecycle_next_ms(const struct lifecycle *lifecycle, enum lifecycle_action action,
                           const struct lifecycle_object *object, const struct lifecycle_age *age,
                           uint64_t day_ms, uint64_t now_ms)
{
    struct search search = {
        .since_ms = age->since_ms, .day_ms = day_ms, .from_ms = now_ms + 1, .first_ms = UINT64_MAX};
    for (uint32_t i = 0; i < lifecycle->rule_count; i++) {
        if (lifecycle_rule_matches(&lifecycle->rules[i], object))
            add_rule(&search, &lifecycle->rules[i], action, age->is_noncurrent);
    }
    return search.first_ms;
}

/* A new version changes the number of versions of its key, and that takes no time. */
static bool counts_versions(const struct lifecycle_rule *rule, enum lifecycle_action action)
{
    if (action != LIFECYCLE_TRANSITION)
        return action == LIFECYCLE_EXPIRE && (rule->lone_markers || rule->newer_noncurrent != 0);
    for (uint32_t i = 0; i < rule->noncurrent_transitions.count; i++) {
        if (rule->noncurrent_transitions.items[i].newer_noncurrent != 0)
            return true;
    }
    return false;
}

uint64_t lifecycle_soonest_ms(const struct lifecycle *lifecycle, enum lifecycle_action action,
                              uint64_t since_ms, uint64_t day_ms)
{
    struct search search = {.since_ms = since_ms, .day_ms = day_ms, .first_ms = UINT64_MAX};
    for (uint32_t i = 0; i < lifecycle->rule_count; i++) {
        const struct lifecycle_rule *rule = &lifecycle->rules[i];
        if (!rule->enabled)
            continue;
        if (counts_versions(rule, action))
            add_time(&search, since_ms);
        if (action == LIFECYCLE_EXPIRE && rule->deleted_days != 0)
            add_days(&search, rule->deleted_days);
        add_rule(&search, rule, action, false);
        add_rule(&search, rule, action, true);
    }
    return search.first_ms;
}
