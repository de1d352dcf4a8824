/* See all_ranges.h. */
#include "all_ranges.h"

#include "client_core.h"
#include "query_block.h"

/* For all groups together that do not seem to be up. */
#define DOUBTFUL_WAIT_NS IO_NS_PER_S
/* After that wait has failed, unless the group becomes ready. One repair job makes many sweeps. */
#define DOUBTFUL_SKIP_NS (5 * IO_NS_PER_S)

/* A split root refuses every swept query, and hosts of all releases know this one. */
enum err ranges_are_split(struct io *io, struct meta_client *client, bool *out_is_split)
{
    struct block_find_query nothing = {0};
    enum err err =
        client_is_split(client) ? ERR_MOVED : client_query(io, client, &block_find_query, &nothing);
    *out_is_split = err == ERR_MOVED;
    return *out_is_split ? OK : err;
}

enum err ranges_fail_unavailable(void)
{
    return FAIL(ERR_NOT_LEADER, "a metadata range is unavailable");
}

struct range_visits {
    struct range_directory *directory;
    bool is_doubtful[META_RANGES_MAX];
    uint32_t doubtful_count;
    client_visit_fn *visit;
    void *context;
    bool may_skip, has_skipped;
};

static void range_visits_deinit(struct range_visits *visits)
{
    range_directory_free(visits->directory);
}

static enum err find_ranges(struct io *io, struct meta_client *client, struct range_visits *visits)
{
    TRY(client_ranges(io, client, &visits->directory));
    assert(visits->directory->count <= META_RANGES_MAX);
    for (uint32_t i = 0; i < visits->directory->count; i++) {
        uint64_t group = visits->directory->entries[i].range.group;
        visits->is_doubtful[i] = group != META_ROOT_GROUP && !client_group_is_ready(client, group);
        visits->doubtful_count += visits->is_doubtful[i];
    }
    return OK;
}

/* The directory only divides the work: if the group has split since, the sweep follows its link. */
static enum err visit_entry(struct io *io, struct meta_client *client,
                            const struct range_visits *visits, uint32_t index)
{
    const struct key_range *range = &visits->directory->entries[index].range;
    struct key_position from = key_bound_position(&range->start);
    struct key_position to = key_bound_position(&range->end);
    if (!visits->is_doubtful[index])
        return client_sweep(io, client, from, to, visits->visit, visits->context);
    if (range_cache_is_skipped(client->ranges, range->group, io_now_ns(io)))
        return FAIL(ERR_TIMEOUT, "a metadata range is still unavailable");
    uint64_t former_ns = io_deadline(io);
    uint64_t deadline_ns = io_now_ns(io) + DOUBTFUL_WAIT_NS / visits->doubtful_count;
    (void)io_set_deadline(io, former_ns != 0 && former_ns < deadline_ns ? former_ns : deadline_ns);
    enum err err = client_sweep(io, client, from, to, visits->visit, visits->context);
    (void)io_set_deadline(io, former_ns);
    if (meta_err_passes(err) && !client_group_is_ready(client, range->group))
        range_cache_skip(client->ranges, range->group, io_now_ns(io) + DOUBTFUL_SKIP_NS);
    return err;
}

static enum err visit_entries(struct io *io, struct meta_client *client,
                              struct range_visits *visits, bool doubtful)
{
    for (uint32_t i = 0; i < visits->directory->count; i++) {
        enum err err = visits->is_doubtful[i] == doubtful ? visit_entry(io, client, visits, i) : OK;
        if (!visits->may_skip || (!meta_err_passes(err) && err != ERR_FENCED))
            TRY(err);
        visits->has_skipped |= err != OK;
    }
    return OK;
}

/* The doubtful groups come first, so that a sweep that fails has cost the others nothing. */
enum err ranges_visit_all(struct io *io, struct meta_client *client, client_visit_fn *visit,
                          void *context)
{
    AUTO_VALUE(range_visits) visits = {.visit = visit, .context = context};
    TRY(find_ranges(io, client, &visits));
    TRY(visit_entries(io, client, &visits, true));
    return visit_entries(io, client, &visits, false);
}

enum err ranges_visit_available(struct io *io, struct meta_client *client, client_visit_fn *visit,
                                void *context, bool *out_is_complete)
{
    AUTO_VALUE(range_visits) visits = {.visit = visit, .context = context, .may_skip = true};
    TRY(find_ranges(io, client, &visits));
    enum err err = visit_entries(io, client, &visits, false);
    if (err == OK)
        err = visit_entries(io, client, &visits, true);
    if (err != ERR_EXISTS)
        TRY(err);
    *out_is_complete = err == ERR_EXISTS || !visits.has_skipped;
    return OK;
}
