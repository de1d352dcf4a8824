/* See group_led.h. */
#include "group_led.h"

#include "group_ranges.h"
#include "server_core.h"

struct visit {
    struct meta_group *root;
    led_group_fn *fn;
    void *context;
};

static void visit_group(const struct visit *visit, const struct meta_group *group, uint64_t id)
{
    if (group_leads(group))
        visit->fn(visit->context, id, group->leader->applied, group->leader->state);
}

static void visit_at_home(struct io *io, void *argument)
{
    (void)io; /* nothing waits */
    const struct visit *visit = argument;
    visit_group(visit, visit->root, META_ROOT_GROUP);
    for (uint32_t i = 0; i < group_range_count(visit->root); i++) {
        const struct range_group *range = visit->root->ranges->of[i];
        if (range->is_listed && !atomic_load(&range->is_retired))
            visit_group(visit, range->group, range->id);
    }
}

enum err group_visit_led(struct io *io, struct meta_group *root, led_group_fn *visit, void *context)
{
    return group_call_at_home(io, root, visit_at_home, &(struct visit){root, visit, context});
}
