/* See group_led.h. */
#include "group_led.h"

#include "group_ranges.h"
#include "server_core.h"

struct visit {
    struct meta_group *root;
    led_group_fn *fn;
    void *context;
};

static void visit_at_home(struct io *io, void *argument)
{
    (void)io; /* nothing waits */
    const struct visit *visit = argument;
    for (uint32_t i = 0; i <= group_range_count(visit->root); i++) {
        const struct meta_group *group = group_at(visit->root, i);
        if (group_is_in_use(group) && group_leads(group))
            visit->fn(visit->context, group->range != NULL ? group->range->id : META_ROOT_GROUP,
                      group->leader->applied, group->leader->state);
    }
}

enum err group_visit_led(struct io *io, struct meta_group *root, led_group_fn *visit, void *context)
{
    return group_call_at_home(io, root, visit_at_home, &(struct visit){root, visit, context});
}
