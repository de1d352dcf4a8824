/* See group_led.h. */
#include "group_led.h"

#include "group_ranges.h"
#include "group_reactor.h"
#include "server_core.h"

struct visit {
    led_group_fn *fn;
    void *context;
};

static enum err visit_if_led(struct io *io, struct meta_group *group, void *context)
{
    (void)io; /* nothing waits */
    const struct visit *visit = context;
    if (group_is_in_use(group) && group_leads(group))
        visit->fn(visit->context, group->range != NULL ? group->range->id : META_ROOT_GROUP,
                  group->leader->applied, group->leader->state);
    return OK;
}

static enum err visit_at_home(struct io *io, struct meta_group *root, void *visit)
{
    return group_visit_all(io, root, visit_if_led, visit);
}

enum err group_visit_led(struct io *io, struct meta_group *root, led_group_fn *visit, void *context)
{
    return group_call_at_home(io, root, visit_at_home, &(struct visit){visit, context});
}
