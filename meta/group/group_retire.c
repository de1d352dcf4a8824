/* See group_retire.h. */
#include "group_retire.h"

#include "base/log.h"
#include "base/mem.h"
#include "group_ranges.h"
#include "group_reconcile.h"
#include "group_start.h"
#include "meta/range_recovery.h"
#include "query_cluster.h"
#include "replica_path.h"
#include "runtime/boot_clock.h"
#include "runtime/deadline.h"
#include "server_core.h"

/* An early renewal delays its caller by at most so long, and the next one begins no sooner. */
#define EARLY_RENEWAL_NS (250 * IO_NS_PER_MS)

/* --- the lease --- */

static enum err renew(struct io *io, struct range_group *range)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct setting_find_query query = {
        .kind = SETTING_RETIRED_GROUP, .id = range->id, .value = {.out = &value}};
    uint64_t asked_ns = boot_clock_ns(io);
    enum err err = meta_group_query(io, range->ranges->root, &setting_find_query, &query);
    if (err == OK)
        atomic_store(&range->is_retired, true);
    if (err == ERR_NOT_FOUND)
        atomic_store(&range->lease_until_ns, asked_ns + RANGE_LEASE_NS);
    return err == ERR_NOT_FOUND ? OK : err;
}

static bool page_has(const struct setting_page *page, uint64_t id)
{
    for (uint32_t i = 0; i < page->count; i++) {
        if (page->settings[i].id == id)
            return true;
    }
    return false;
}

/* Read one page of the retired groups, and renew the leases of the others in its span of ids.
 * *from advances, and becomes 0 after the last page. */
static enum err renew_page(struct io *io, struct group_ranges *ranges, uint64_t *from)
{
    struct setting_list_query query = {.kind = SETTING_RETIRED_GROUP, .from = *from};
    uint64_t asked_ns = boot_clock_ns(io);
    TRY(meta_group_query(io, ranges->root, &setting_list_query, &query));
    AUTO(setting_page) page = query.page;
    uint64_t last = page->truncated ? page->settings[page->count - 1].id : UINT64_MAX;
    for (uint32_t slot = 0; slot < RANGE_TABLE_SLOTS; slot++) {
        struct range_group *range = atomic_load(&ranges->table[slot]);
        if (range != NULL && range->id >= *from && range->id <= last && !page_has(page, range->id))
            atomic_store(&range->lease_until_ns, asked_ns + RANGE_LEASE_NS);
    }
    *from = last + 1;
    return OK;
}

/* Twice per lease, one caller renews the leases of all ranges while the others go on. The root's
 * work so depends on neither the ranges nor the requests of a host, a busy host never waits for it,
 * and a write rarely outlasts the lease that it began with. */
static void renew_early(struct io *io, struct group_ranges *ranges)
{
    uint64_t now_ns = boot_clock_ns(io);
    uint64_t due_ns = atomic_load(&ranges->renewal_due_ns);
    if (now_ns < due_ns || !atomic_compare_exchange_strong(&ranges->renewal_due_ns, &due_ns,
                                                           now_ns + EARLY_RENEWAL_NS))
        return;
    SCOPED_TIMEOUT(io, EARLY_RENEWAL_NS);
    uint64_t from = 0;
    enum err err = OK;
    do
        err = renew_page(io, ranges, &from);
    while (err == OK && from != 0);
    if (err == OK) /* otherwise each range asks for itself once its lease has ended */
        atomic_store(&ranges->renewal_due_ns, now_ns + RANGE_LEASE_NS / 2);
}

enum err group_range_await_lease(struct io *io, void *context)
{
    struct range_group *range = context;
    TRY(group_await_lease(io, range->ranges->root));
    renew_early(io, range->ranges);
    if (!atomic_load(&range->is_retired) &&
        boot_clock_ns(io) >= atomic_load(&range->lease_until_ns))
        TRY(renew(io, range));
    if (range->ranges->state == RANGES_FENCED)
        return FAIL(ERR_FENCED, "the metadata is superseded%s", range->label);
    if (atomic_load(&range->is_retired))
        return FAIL(ERR_NOT_LEADER, "the group is retired%s", range->label);
    return OK;
}

/* --- setting aside --- */

bool meta_group_has_ranges(const struct meta_group *root)
{
    return group_range_count(root) > 0;
}

uint64_t *group_list_unlisted(const struct meta_group *root, uint32_t *out_count)
{
    uint64_t *groups = mem_alloc_array(group_range_count(root) + 1, sizeof *groups);
    *out_count = 0;
    for (uint32_t i = 0; i < group_range_count(root); i++) {
        const struct range_group *range = root->ranges->of[i];
        if ((!range->is_listed || atomic_load(&range->is_retired)) && !range->is_set_aside)
            groups[(*out_count)++] = range->id;
    }
    return groups;
}

static enum err rename_replica(struct io *io, const struct range_group *range,
                               const char *directory)
{
    bool has_replica = false;
    TRY(meta_server_probe(io, directory, &has_replica));
    if (!has_replica)
        return OK;
    AUTO_STRING place = replica_path_parent(directory);
    AUTO_STRING aside = group_aside_path(place, ASIDE_SUPERSEDED, group_new_replica_id(io));
    TRY(io_rename(io, place, aside));
    log_warn("meta: set aside the replica of a key range that a recovery or restore has replaced; "
             "it may have changes that were lost%s directory=%s",
             range->label, aside);
    return io_sync_parent(io, aside);
}

static void fence_and_shut_down(struct io *io, void *group)
{
    meta_group_fence(io, group);
    group_shut_down(io, group);
}

enum err group_set_range_aside(struct io *io, struct meta_group *root, uint64_t group)
{
    struct group_ranges *ranges = root->ranges;
    struct range_group *range = group_ranges_find(ranges, group);
    if (ranges->state != RANGES_RUNNING || !range->is_open)
        return ERR_BUSY;
    atomic_store(&range->is_retired, true);
    range->is_set_aside = true;
    fiber_group_enter(&ranges->adoptions); /* a stop of the root waits for these */
    io_call(io, range->group->home, fence_and_shut_down, range->group);
    for (uint32_t i = 0; i < ranges->drive_count; i++) {
        AUTO_STRING directory = replica_path_of_range(ranges->drives[i].directory, group);
        if (ranges->drives[i].usable)
            (void)rename_replica(io, range, directory); /* or the next start comes here again */
    }
    fiber_group_leave(io, &ranges->adoptions);
    return OK;
}
