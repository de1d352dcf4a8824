/* The snapshot of a backup (meta/backup.h), section by section.
 *
 * The sections follow the links between the groups, so they cover the key space whatever splits
 * happen meanwhile (I105). The root comes last: it then has every bucket, volume and encryption key
 * that the objects of the other sections refer to. If it has split again by then, its new children
 * are taken first. */
#include "base/mem.h"
#include "calls.h"
#include "client_backup.h"
#include "group_of_range.h"
#include "group_snapshot.h"
#include "meta/install.h"
#include "query_split.h"

#include <inttypes.h>

enum { RETRY_MS = 100 };
#define SECTION_WAIT_NS (20 * IO_NS_PER_S)

struct meta_snapshot {
    struct meta_client *client;
    struct meta_group *root;
    struct group_snapshot *section; /* being read; NULL: between two */
    uint64_t group;                 /* of that section */
    /* The positions from `covered` on are done. While `next_group` is not 0, so are those from
     * `run_start` to the start of that group. */
    struct key_bound covered, run_start;
    uint64_t next_group;
};

/* The snapshot must include the entry `index`, and so everything before it. */
static enum err open_after(struct io *io, struct meta_snapshot *snapshot, uint64_t index,
                           struct meta_snapshot_info *out_info)
{
    struct meta_group *group = NULL;
    TRY(group_of_range(io, snapshot->root, snapshot->group, &group));
    TRY(group_snapshot_open(io, group, out_info, &snapshot->section));
    return out_info->position.index >= index ? OK
                                             : FAIL(ERR_NOT_LEADER, "the snapshot is outdated");
}

static enum err read_range(struct io *io, const struct meta_snapshot *snapshot,
                           struct key_range *out_range)
{
    struct bounds_query query = {0};
    TRY(client_query_at(io, snapshot->client, snapshot->group, &bounds_query, &query));
    *out_range = query.bounds.range;
    return OK;
}

static int compare_end(const struct key_range *range, const struct key_bound *bound)
{
    return key_position_compare(key_bound_position(&range->end), key_bound_position(bound));
}

/* `end` only falls, so the snapshot has the bounds that the group had both before and after it. */
static enum err open_section(struct io *io, struct meta_snapshot *snapshot,
                             const struct key_range *before)
{
    struct meta_snapshot_info info;
    struct meta_holds holds;
    struct key_range after;
    uint64_t index = 0;
    bool is_releasing = false;
    TRY(meta_holds_find(io, snapshot->client, snapshot->group, &holds, &is_releasing));
    if (!holds.enabled) {
        TRY(meta_install_cluster(io, snapshot->client));
        return FAIL(ERR_BUSY, "holds are not enabled in group=%" PRIu64, snapshot->group);
    }
    TRY(client_holds_index(io, snapshot->client, snapshot->group, &index));
    TRY(open_after(io, snapshot, index, &info));
    TRY(read_range(io, snapshot, &after));
    return compare_end(&after, &before->end) == 0 ? OK : FAIL(ERR_BUSY, "the group has split");
}

static enum err try_next_section(struct io *io, struct meta_snapshot *snapshot)
{
    struct key_range range;
    if (snapshot->next_group == 0) {
        snapshot->group = META_ROOT_GROUP;
        TRY(read_range(io, snapshot, &range));
        if (compare_end(&range, &snapshot->covered) == 0)
            return open_section(io, snapshot, &range);
        snapshot->run_start = range.end;
        snapshot->next_group = range.next_group;
    }
    snapshot->group = snapshot->next_group;
    TRY(read_range(io, snapshot, &range));
    TRY(open_section(io, snapshot, &range));
    snapshot->next_group = range.next_group;
    if (compare_end(&range, &snapshot->covered) >= 0) {
        snapshot->covered = snapshot->run_start;
        snapshot->next_group = 0;
    }
    return OK;
}

static enum err next_section(struct io *io, struct meta_snapshot *snapshot)
{
    uint64_t until_ns = io_now_ns(io) + SECTION_WAIT_NS;
    for (;;) {
        uint64_t former_ns = io_set_deadline(io, until_ns);
        enum err err = try_next_section(io, snapshot);
        (void)io_set_deadline(io, former_ns);
        if (err == OK)
            return OK;
        group_snapshot_close(io, TAKE(snapshot->section));
        if (!meta_err_passes(err) || io_now_ns(io) >= until_ns)
            return err;
        TRY(io_sleep_ms(io, RETRY_MS));
    }
}

/* A split is recorded before it takes effect, so without a directory the root's snapshot is all. */
static enum err begin(struct io *io, struct meta_snapshot *snapshot,
                      struct meta_snapshot_info *out_info)
{
    AUTO(range_directory) directory = NULL;
    uint64_t index = 0;
    TRY(meta_holds_enable(io, snapshot->client, &index));
    TRY(open_after(io, snapshot, index, out_info));
    TRY(meta_ranges_list(io, snapshot->client, &directory));
    if (directory->version != 0)
        group_snapshot_close(io, TAKE(snapshot->section));
    return OK;
}

enum err meta_snapshot_open(struct io *io, struct meta_client *client, struct meta_group *root,
                            struct meta_snapshot_info *out_info,
                            struct meta_snapshot **out_snapshot)
{
    struct meta_snapshot *snapshot = mem_new(struct meta_snapshot);
    *snapshot = (struct meta_snapshot){.client = client, .root = root, .group = META_ROOT_GROUP};
    key_bound_set(&snapshot->covered, KEY_POSITION_END);
    enum err err = begin(io, snapshot, out_info);
    if (err == OK)
        *out_snapshot = snapshot;
    else
        meta_snapshot_close(io, snapshot);
    return err;
}

enum err meta_snapshot_next(struct io *io, struct meta_snapshot *snapshot, struct bytes *out_rows,
                            bool *out_ended)
{
    bool ends_section = false;
    if (snapshot->section == NULL)
        TRY(next_section(io, snapshot));
    TRY(group_snapshot_next(io, snapshot->section, out_rows, &ends_section));
    if (ends_section)
        group_snapshot_close(io, TAKE(snapshot->section));
    *out_ended = ends_section && snapshot->group == META_ROOT_GROUP;
    return OK;
}

uint64_t meta_snapshot_group(const struct meta_snapshot *snapshot)
{
    return snapshot->group;
}

void meta_snapshot_close(struct io *io, struct meta_snapshot *snapshot)
{
    if (snapshot != NULL)
        group_snapshot_close(io, snapshot->section);
    mem_free(snapshot);
}
