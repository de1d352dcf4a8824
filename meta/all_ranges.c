/* See all_ranges.h. */
#include "all_ranges.h"

#include "client_core.h"
#include "query_block.h"
#include "runtime/fan_out.h"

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
    struct meta_client *client;
    client_visit_fn *visit;
    void *context;
    bool may_skip;
    uint64_t deadline_ns; /* the caller's */
    struct range_directory *directory;
    bool is_doubtful[META_RANGES_MAX];
    uint32_t doubtful_count;
    bool visits_doubtful; /* and not the others, at the moment */
    bool has_skipped;
    enum err err; /* the first that ends the sweep */
};

static void range_visits_deinit(struct range_visits *visits)
{
    range_directory_free(visits->directory);
}

static enum err find_ranges(struct io *io, struct range_visits *visits)
{
    struct meta_client *client = visits->client;
    assert(!client->is_visiting); /* such a client serves one fiber only */
    visits->deadline_ns = io_deadline(io);
    TRY(client_ranges(io, client, &visits->directory));
    assert(visits->directory->count <= META_RANGES_MAX);
    for (uint32_t i = 0; i < visits->directory->count; i++) {
        uint64_t group = visits->directory->entries[i].range.group;
        visits->is_doubtful[i] = group != META_ROOT_GROUP && !client_group_is_ready(client, group);
        visits->doubtful_count += visits->is_doubtful[i];
    }
    return OK;
}

static uint64_t deadline_of(struct io *io, const struct range_visits *visits, uint32_t index)
{
    if (!visits->is_doubtful[index])
        return visits->deadline_ns;
    uint32_t turns = (visits->doubtful_count + RANGE_VISITS_MAX - 1) / RANGE_VISITS_MAX;
    uint64_t own_ns = io_now_ns(io) + DOUBTFUL_WAIT_NS / turns;
    return visits->deadline_ns != 0 && visits->deadline_ns < own_ns ? visits->deadline_ns : own_ns;
}

/* The directory only divides the work: if the group has split since, the sweep follows its link.
 * Each entry is therefore covered on its own, and none depends on the answer for another. */
static enum err sweep_entry(struct io *io, const struct range_visits *visits, uint32_t index)
{
    struct meta_client *client = visits->client;
    const struct key_range *range = &visits->directory->entries[index].range;
    bool is_doubtful = visits->is_doubtful[index];
    if (is_doubtful && range_cache_is_skipped(client->ranges, range->group, io_now_ns(io)))
        return FAIL(ERR_TIMEOUT, "a metadata range is still unavailable");
    (void)io_set_deadline(io, deadline_of(io, visits, index)); /* fan_out resets it */
    enum err err = client_sweep(io, client, key_bound_position(&range->start),
                                key_bound_position(&range->end), visits->visit, visits->context);
    if (is_doubtful && meta_err_passes(err) && !client_group_is_ready(client, range->group))
        range_cache_skip(client->ranges, range->group, io_now_ns(io) + DOUBTFUL_SKIP_NS);
    return err;
}

static void visit_entry(struct io *io, uint32_t index, void *context)
{
    struct range_visits *visits = context;
    if (visits->err != OK || visits->is_doubtful[index] != visits->visits_doubtful)
        return;
    enum err err = sweep_entry(io, visits, index);
    if (visits->may_skip && (meta_err_passes(err) || err == ERR_FENCED))
        visits->has_skipped = true;
    else if (visits->err == OK)
        visits->err = err;
}

static enum err visit_entries(struct io *io, struct range_visits *visits, bool doubtful)
{
    if (doubtful && visits->doubtful_count == 0)
        return OK;
    visits->visits_doubtful = doubtful;
    TRY(fan_out(io, visits->directory->count, RANGE_VISITS_MAX, visit_entry, visits));
    return visits->err;
}

/* The doubtful groups come first, so that a sweep that fails has cost the others nothing. */
enum err ranges_visit_all(struct io *io, struct meta_client *client, client_visit_fn *visit,
                          void *context)
{
    AUTO_VALUE(range_visits) visits = {.client = client, .visit = visit, .context = context};
    TRY(find_ranges(io, &visits));
    TRY(visit_entries(io, &visits, true));
    return visit_entries(io, &visits, false);
}

enum err ranges_visit_available(struct io *io, struct meta_client *client, client_visit_fn *visit,
                                void *context, bool *out_is_complete)
{
    AUTO_VALUE(range_visits)
    visits = {.client = client, .visit = visit, .context = context, .may_skip = true};
    TRY(find_ranges(io, &visits));
    enum err err = visit_entries(io, &visits, false);
    if (err == OK)
        err = visit_entries(io, &visits, true);
    if (err != ERR_EXISTS)
        TRY(err);
    *out_is_complete = err == ERR_EXISTS || !visits.has_skipped;
    return OK;
}
