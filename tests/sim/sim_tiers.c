/* See sim_tiers.h. */
#include "sim_tiers.h"

#include "base/compare.h"
#include "base/log.h"
#include "base/mem.h"
#include "runtime/deadline.h"
#include "sim_admin_call.h"
#include "sim_census.h"
#include "storaged/audit.h"
#include "storaged/backlog.h"
#include "storaged/profiles.h"
#include "storaged/rebalance.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define TIMEOUT_NS (20 * IO_NS_PER_S)

enum err tiers_set_class(struct io *io, struct node *node, struct redundancy profile, bool fast)
{
    SCOPED_TIMEOUT(io, TIMEOUT_NS);
    struct storage *storage = node_storage(node);
    log_info("operator: the fast class gets %u+%u fast=%d", profile.data_shards,
             profile.parity_shards, fast);
    TRY(storage_profiles_refresh(io, storage));
    return storage_class_set(io, storage, FAST_CLASS, storage_class_setting(storage, FAST_CLASS),
                             (struct class_setting){.profile = profile, .fast = fast}, true);
}

bool tiers_set_bucket(struct io *io, struct node *node, struct metrics *metrics, const char *bucket)
{
    AUTO_STRING target = mem_format("/buckets/class?bucket=%s&class=EXPRESS_ONEZONE", bucket);
    AUTO_VALUE(admin_response) response = admin_call(io, node, metrics, "POST", target);
    return response.status == 200;
}

uint32_t tiers_drain(struct io *io, struct node *node, uint32_t count_max)
{
    SCOPED_TIMEOUT(io, TIMEOUT_NS);
    struct storage *storage = node_storage(node);
    struct drive_status drives[STORAGE_DRIVES_MAX];
    uint32_t drive_count = storage_drives(io, storage, drives, STORAGE_DRIVES_MAX);
    uint32_t count = 0;
    for (uint32_t i = 0; i < drive_count && count < count_max; i++)
        count += drives[i].fast && storage_drain(io, storage, &drives[i].id, true) == OK;
    log_info("operator: drains fast drives count=%u", count);
    return count;
}

enum err tiers_undrain(struct io *io, struct node *node)
{
    SCOPED_TIMEOUT(io, TIMEOUT_NS);
    AUTO(drive_page) drives = NULL;
    TRY(meta_drive_list(io, node_meta_client(node), &drives));
    for (uint32_t i = 0; i < drives->count; i++) {
        if (drives->drives[i].fast && drives->drives[i].standing == DRIVE_DRAINING)
            TRY(storage_drain(io, node_storage(node), &drives->drives[i].id, false));
    }
    return OK;
}

/* --- the oracle --- */

_Noreturn static void violate(const char *what)
{
    fprintf(stderr, "sim_tiers: %s\n", what);
    abort();
}

/* Of the volumes that have blocks. */
struct census {
    unsigned misplaced;
    struct tier_promise survives[2]; /* the least; UINT_MAX: there is no such volume */
};

static void add_volume(struct census *census, const struct volume *volume, bool fast,
                       const struct drive_page *drives)
{
    uint64_t hosts[META_SHARDS_MAX] = {0};
    unsigned width = volume->data_shards + volume->parity_shards;
    bool is_misplaced = false;
    for (const struct drive_record *drive = drives->drives; drive < drives->drives + drives->count;
         drive++) {
        for (unsigned slot = 0; slot < width; slot++) {
            if (!drive_id_equal(&drive->id, &volume->slots[slot]))
                continue;
            hosts[slot] = drive->node_id;
            is_misplaced |= drive->fast != fast;
        }
    }
    struct tier_promise *least = &census->survives[fast];
    unsigned survived = (unsigned)survival_of(hosts, width, volume->data_shards).hosts;
    census->misplaced += is_misplaced;
    least->drives = MIN(least->drives, volume->parity_shards);
    least->hosts = MIN(least->hosts, survived);
}

static enum err take_census(struct io *io, struct node *node, struct census *out)
{
    struct meta_client *meta = node_meta_client(node);
    bool is_fast = storage_class_setting(node_storage(node), FAST_CLASS).fast;
    AUTO(drive_page) drives = NULL;
    AUTO(volume_page) volumes = NULL;
    TRY(meta_drive_list(io, meta, &drives));
    TRY(meta_volume_list(io, meta, &volumes));
    *out = (struct census){.survives = {{UINT_MAX, UINT_MAX}, {UINT_MAX, UINT_MAX}}};
    for (const struct volume *v = volumes->volumes; v < volumes->volumes + volumes->count; v++) {
        AUTO(block_page) blocks = NULL;
        if (v->state == VOLUME_RETIRED || v->state == VOLUME_FILLING)
            continue;
        TRY(meta_volume_blocks(io, meta, v->id, 0, 1, &blocks));
        if (blocks->count > 0)
            add_volume(out, v, is_fast && v->storage_class == FAST_CLASS, drives);
    }
    return OK;
}

static bool keeps(struct tier_promise survives, struct tier_promise promise)
{
    return survives.drives >= promise.drives && survives.hosts >= promise.hosts;
}

/* A job can wait for an unreadable block for ever. The status explains that; the plan does not. */
static bool are_jobs_blocked(struct io *io, struct storage *storage)
{
    AUTO_FREE struct rebalance_status *status = mem_new(struct rebalance_status);
    return rebalance_status(io, storage, false, status) == OK &&
           status->state == REBALANCE_BLOCKED && status->backlog.blocked[0] != '\0';
}

/* The status is read between two equal censuses, so that no job makes it look wrong. */
enum tiers_state tiers_inspect(struct io *io, struct node *node,
                               const struct tier_promise *promises)
{
    SCOPED_TIMEOUT(io, TIMEOUT_NS);
    struct storage *storage = node_storage(node);
    struct census before, census;
    struct storage_backlog backlog;
    struct assessment worst, claims[TIER_COUNT];
    AUTO(audit) audit = NULL;
    if (!storage_backlog(storage, &backlog) || take_census(io, node, &before) != OK ||
        storage_backlog_refresh(io, storage, &backlog) != OK ||
        audit_open(io, storage, &audit) != OK || audit_tiers(io, audit, &worst, claims) != OK)
        return TIERS_MOVING;
    struct tier_state status = storage_tier_state(io, storage);
    if (take_census(io, node, &census) != OK || memcmp(&before, &census, sizeof census) != 0)
        return TIERS_MOVING;
    if (backlog.jobs > 0)
        return are_jobs_blocked(io, storage) ? TIERS_BLOCKED : TIERS_MOVING;
    if (census.misplaced > 0 && backlog.settled)
        violate("the backlog is settled, but blocks are outside their tier");
    if (census.misplaced > status.misplaced_volumes[0] + status.misplaced_volumes[1])
        violate("the status omits volumes that are outside their tier");
    if (census.misplaced > 0)
        return backlog.blocked[0] != '\0' ? TIERS_BLOCKED : TIERS_MOVING;
    for (unsigned tier = 0; tier < TIER_COUNT; tier++) {
        struct tier_promise claimed = {(unsigned)MAX(claims[tier].tolerates.drives, 0),
                                       (unsigned)MAX(claims[tier].tolerates.hosts, 0)};
        if (!keeps(census.survives[tier], claimed))
            violate("the status claims more tolerance than a tier has");
        if (promises != NULL && !claims[tier].empty && !keeps(claimed, promises[tier]))
            return TIERS_MOVING;
    }
    return TIERS_AT_REST;
}
