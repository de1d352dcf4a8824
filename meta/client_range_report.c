/* What the groups of the key ranges report about themselves; see meta/ranges.h and
 * meta/removal.h. */
#include "base/mem.h"
#include "client_core.h"
#include "group_of_range.h"
#include "group_report.h"
#include "meta/current_voters.h"
#include "meta/removal.h"
#include "query_split.h"

#include <inttypes.h>

#define SIZE_NS (10 * IO_NS_PER_S)

static enum err ask_leader(struct io *io, struct meta_client *client, uint64_t id,
                           struct meta_group **out_group, struct group_report *out_report)
{
    TRY(group_of_range(io, client->root, id, out_group));
    return group_report(io, *out_group, out_report);
}

static enum err read_size(struct io *io, struct meta_client *client, uint64_t id,
                          struct size_query *query)
{
    uint64_t former_ns = io_deadline(io);
    if (former_ns == 0 || former_ns > io_now_ns(io) + SIZE_NS)
        (void)io_set_deadline(io, io_now_ns(io) + SIZE_NS);
    enum err err = client_query_at(io, client, id, &size_query, query);
    (void)io_set_deadline(io, former_ns);
    return err;
}

static uint64_t read_operations_per_s(struct io *io, struct meta_group *group,
                                      const struct group_report *report)
{
    AUTO_FREE struct host_load *loads = mem_alloc_array(report->host_count, sizeof *loads);
    uint64_t operations = 0;
    group_report_loads(io, group, report, false, loads);
    for (uint32_t i = 0; i < report->host_count; i++) {
        for (unsigned p = 0; p < LOAD_PERIODS; p++)
            operations += loads[i].periods[p].operations;
    }
    return operations / ((uint64_t)LOAD_PERIODS * LOAD_PERIOD_S);
}

enum err meta_range_report(struct io *io, struct meta_client *client, uint64_t id,
                           struct range_report *out_report)
{
    struct meta_group *group = NULL;
    struct group_report report;
    struct size_query size = {0};
    TRY(ask_leader(io, client, id, &group, &report));
    TRY(read_size(io, client, id, &size));
    *out_report = (struct range_report){
        .range = size.bounds.range,
        .leader_host = report.leader_host,
        .voters = report.voters,
        .is_settled = report.is_settled,
        .is_splitting = size.bounds.splitting != 0 || size.bounds.is_cleaning,
        .have_voters_started = report.have_voters_started,
        .bytes = size.bytes,
        .operations = read_operations_per_s(io, group, &report),
    };
    return OK;
}

enum err meta_range_current_voters(struct io *io, struct meta_client *client, uint64_t id,
                                   struct meta_voters *out_voters)
{
    struct meta_group *group = NULL;
    struct group_report report;
    TRY(group_of_range(io, client->root, id, &group));
    TRY(group_report_voters(io, group, &report));
    *out_voters = report.voters;
    return OK;
}

/* --- split points --- */

static enum err split_point_by_size(struct io *io, struct meta_client *client, uint64_t id,
                                    struct key_bound *out_position)
{
    struct size_query size = {.wants_middle = true};
    TRY(client_query_at(io, client, id, &size_query, &size));
    if (!size.has_middle)
        return FAIL(ERR_NOT_FOUND, "no position divides the rows of group=%" PRIu64, id);
    *out_position = size.middle;
    return OK;
}

static enum err split_point_by_load(struct io *io, struct meta_client *client, uint64_t id,
                                    struct key_bound *out_position)
{
    struct meta_group *group = NULL;
    struct group_report report;
    struct bounds_query query = {0};
    TRY(ask_leader(io, client, id, &group, &report));
    TRY(client_query_at(io, client, id, &bounds_query, &query));
    AUTO_FREE struct host_load *loads = mem_alloc_array(report.host_count, sizeof *loads);
    group_report_loads(io, group, &report, true, loads);
    return load_split_point(loads, report.host_count, &query.bounds.range, out_position);
}

enum err meta_range_split_point(struct io *io, struct meta_client *client, uint64_t id,
                                enum range_split_reason reason, struct key_bound *out_position)
{
    switch (reason) {
    case SPLIT_BY_SIZE:
        return split_point_by_size(io, client, id, out_position);
    case SPLIT_BY_LOAD:
        return split_point_by_load(io, client, id, out_position);
    }
    return FAIL(ERR_INVALID, "unknown reason for a split=%d", (int)reason);
}

/* --- leaving hosts --- */

/* Without a leader, the directory says which range follows. A split that has begun may have created
 * a range that it lacks. */
static enum err pass_leaderless(struct io *io, const struct range_directory *directory,
                                struct meta_group *group, uint64_t *id)
{
    for (uint32_t i = 1; i < directory->count; i++) {
        const struct range_entry *entry = &directory->entries[i];
        if (entry->range.group != *id || entry->pending_child != 0 ||
            meta_group_may_need_leaving(io, group))
            continue;
        *id = i + 1 < directory->count ? directory->entries[i + 1].range.group : 0;
        return OK;
    }
    return FAIL(ERR_NOT_LEADER, "an unavailable range may need a leaving host group=%" PRIu64, *id);
}

/* Each link is read after the report, so a child that is missed has inherited voters that were
 * checked. */
enum err meta_ranges_have_moved_votes(struct io *io, struct meta_client *client, bool *out_have)
{
    AUTO(range_directory) directory = NULL;
    TRY(meta_ranges_list(io, client, &directory));
    struct group_report report = {.has_moved_votes = true};
    uint64_t id =
        directory->count > 1 || directory->entries[0].pending_child != 0 ? META_ROOT_GROUP : 0;
    for (uint32_t visited = 0; id != 0 && report.has_moved_votes; visited++) {
        struct meta_group *group = NULL;
        struct bounds_query query = {0};
        if (visited == META_RANGES_MAX)
            return FAIL(ERR_CORRUPT, "the links between the key ranges do not end");
        TRY(group_of_range(io, client->root, id, &group));
        enum err err = group_report(io, group, &report);
        if (meta_err_passes(err) && meta_group_leading_host(group) == 0) {
            report.has_moved_votes = true;
            TRY(pass_leaderless(io, directory, group, &id));
            continue;
        }
        TRY(err);
        TRY(client_query_at(io, client, id, &bounds_query, &query));
        id = query.bounds.range.next_group;
    }
    *out_have = report.has_moved_votes;
    return OK;
}
