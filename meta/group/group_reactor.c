/* See group_reactor.h. */
#include "group_reactor.h"

#include "group_ranges.h"
#include "runtime/visit.h"

struct io *group_reactor(struct io *io, uint64_t id)
{
    return io_reactor(io, (unsigned)((id - META_ROOT_GROUP) % io_reactor_count(io)));
}

struct visit {
    struct meta_group *group;
    group_visit_fn *fn;
    void *context;
};

static enum err visit_one(struct io *io, void *argument)
{
    const struct visit *visit = argument;
    return visit->fn(io, visit->group, visit->context);
}

enum err group_visit(struct io *io, struct meta_group *group, group_visit_fn *fn, void *context)
{
    return io_visit(io, group->home, visit_one, &(struct visit){group, fn, context});
}

static enum err visit_residents(struct io *io, void *argument)
{
    const struct visit *visit = argument;
    for (uint32_t i = 0; i <= group_range_count(visit->group); i++) {
        struct meta_group *group = group_at(visit->group, i);
        if (group->home == io)
            TRY(visit->fn(io, group, visit->context));
    }
    return OK;
}

static bool has_residents(struct meta_group *root, const struct io *reactor)
{
    for (uint32_t i = 0; i <= group_range_count(root); i++) {
        if (group_at(root, i)->home == reactor)
            return true;
    }
    return false;
}

enum err group_visit_all(struct io *io, struct meta_group *root, group_visit_fn *fn, void *context)
{
    struct visit visit = {root, fn, context};
    for (unsigned i = 0; i < io_reactor_count(io); i++) {
        if (has_residents(root, io_reactor(io, i)))
            TRY(io_visit(io, io_reactor(io, i), visit_residents, &visit));
    }
    return OK;
}

void group_post(const struct range_group *range, fiber_fn *fn, void *argument)
{
    struct io *home = range->group->home;
    if (home == range->ranges->root->home)
        fn(home, argument);
    else
        io_post(home, fn, argument);
}

struct group_summary group_summary(struct meta_group *group)
{
    pthread_mutex_lock(&group->summary_mutex);
    struct group_summary summary = group->summary;
    pthread_mutex_unlock(&group->summary_mutex);
    return summary;
}
