/* See storaged/tolerance.h. */
#include "storaged/tolerance.h"

#include "base/compare.h"

#include <assert.h>

enum { GROUPS_MAX = TOLERANCE_HOSTS_MAX, HOSTS_FOR_SPREAD_VOTERS = 3 };
static_assert((int)TOLERANCE_FRAGMENTS_MAX <= (int)GROUPS_MAX, "each fragment can be a group");

static struct tolerance least_of(struct tolerance a, struct tolerance b)
{
    return (struct tolerance){MIN(a.drives, b.drives), MIN(a.hosts, b.hosts),
                              MIN(a.zones, b.zones)};
}

static bool meets(struct tolerance actual, struct tolerance target)
{
    return actual.drives >= target.drives && actual.hosts >= target.hosts &&
           actual.zones >= target.zones;
}

/* --- failure domains --- */

/* How many fragments, or drives, each host or each zone has. */
struct groups {
    uint32_t count;
    uint64_t ids[GROUPS_MAX];
    uint32_t sizes[GROUPS_MAX];
};

static void groups_add(struct groups *groups, uint64_t id, uint32_t size)
{
    uint32_t at = 0;
    while (at < groups->count && groups->ids[at] != id)
        at++;
    if (at == groups->count) {
        assert(groups->count < GROUPS_MAX);
        groups->ids[groups->count++] = id;
    }
    groups->sizes[at] += size;
}

/* No choice of n groups holds more fragments than the n largest, so those fail first. */
static int32_t failures_survived(struct groups groups, uint32_t spare)
{
    for (int32_t failures = 0;; failures++) {
        uint32_t largest = 0;
        for (uint32_t i = 1; i < groups.count; i++)
            largest = groups.sizes[i] > groups.sizes[largest] ? i : largest;
        assert(groups.sizes[largest] > 0); /* the needed fragments are still there */
        if (groups.sizes[largest] > spare)
            return failures;
        spare -= groups.sizes[largest];
        groups.sizes[largest] = 0;
    }
}

/* Deal `count` fragments out in turn, to each group at most as many as it has drives. */
static struct groups spread_evenly(const struct groups *drives, uint32_t count)
{
    struct groups spread = {.count = drives->count};
    for (uint32_t at = 0; count > 0; at = (at + 1) % drives->count) {
        if (spread.sizes[at] < drives->sizes[at]) {
            spread.sizes[at]++;
            count--;
        }
    }
    return spread;
}

/* --- tolerance --- */

struct tolerance tolerance_of(const struct fragment *fragments, uint32_t count, uint32_t needed)
{
    assert(needed > 0);
    assert(count <= TOLERANCE_FRAGMENTS_MAX);
    struct groups hosts = {0};
    struct groups zones = {0};
    uint32_t good = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (fragments[i].state != FRAGMENT_GOOD)
            continue;
        good++;
        groups_add(&hosts, fragments[i].host, 1);
        groups_add(&zones, fragments[i].zone, 1);
    }
    if (good < needed)
        return (struct tolerance){TOLERANCE_UNAVAILABLE, TOLERANCE_UNAVAILABLE,
                                  TOLERANCE_UNAVAILABLE};
    uint32_t spare = good - needed;
    return (struct tolerance){(int32_t)spare, failures_survived(hosts, spare),
                              failures_survived(zones, spare)};
}

struct tolerance tolerance_best(const struct tolerance_layout *layout, uint32_t count,
                                uint32_t needed)
{
    assert(needed > 0);
    struct groups hosts = {0};
    struct groups zones = {0};
    uint32_t drives = 0;
    for (uint32_t i = 0; i < layout->host_count; i++) {
        const struct tolerance_host *host = &layout->hosts[i];
        drives += host->drives;
        groups_add(&hosts, host->id, host->drives);
        groups_add(&zones, host->zone, host->drives);
    }
    count = count < drives ? count : drives;
    if (count < needed)
        return (struct tolerance){0};
    uint32_t spare = count - needed;
    return (struct tolerance){(int32_t)spare,
                              failures_survived(spread_evenly(&hosts, count), spare),
                              failures_survived(spread_evenly(&zones, count), spare)};
}

struct tolerance tolerance_metadata_target(const struct tolerance_layout *layout, uint32_t voters)
{
    int32_t minority = voters == 0 ? 0 : (int32_t)(voters - 1) / 2;
    if (layout->host_count < HOSTS_FOR_SPREAD_VOTERS)
        return (struct tolerance){.drives = minority};
    struct tolerance_layout one_each = *layout;
    for (uint32_t i = 0; i < one_each.host_count; i++)
        one_each.hosts[i].drives = 1;
    int32_t zones = tolerance_best(&one_each, voters, voters / 2 + 1).zones;
    return (struct tolerance){minority, minority, MIN(zones, 1)};
}

/* --- assessments --- */

struct assessment assessment_of(const struct fragment *fragments, uint32_t count, uint32_t needed,
                                const struct tolerance_layout *layout, struct tolerance target)
{
    struct assessment result = {
        .known = true, .tolerates = tolerance_of(fragments, count, needed), .target = target};
    if (meets(result.tolerates, target))
        return result;
    struct fragment intact[TOLERANCE_FRAGMENTS_MAX] = {0};
    for (uint32_t i = 0; i < count; i++) {
        intact[i] = (struct fragment){.host = fragments[i].host, .zone = fragments[i].zone};
        if (fragments[i].state != FRAGMENT_GOOD)
            result.shortfalls |=
                fragments[i].state == FRAGMENT_OFFLINE ? SHORTFALL_OFFLINE : SHORTFALL_MISSING;
    }
    if (!meets(tolerance_of(intact, count, needed), target))
        result.shortfalls |= meets(tolerance_best(layout, count, needed), target)
                                 ? SHORTFALL_PLACEMENT
                                 : SHORTFALL_PROFILE;
    assert(result.shortfalls != 0);
    return result;
}

struct assessment assessment_empty(struct tolerance target)
{
    return (struct assessment){.known = true, .empty = true, .tolerates = target, .target = target};
}

struct assessment assessment_lost(struct tolerance target)
{
    return (struct assessment){
        .known = true,
        .tolerates = {TOLERANCE_UNAVAILABLE, TOLERANCE_UNAVAILABLE, TOLERANCE_UNAVAILABLE},
        .target = target,
        .shortfalls = SHORTFALL_MISSING};
}

void assessment_merge(struct assessment *worst, const struct assessment *other)
{
    if (!worst->known || !other->known) {
        *worst = (struct assessment){.target = worst->target};
    } else if (worst->empty) {
        *worst = *other;
    } else if (!other->empty) {
        worst->tolerates = least_of(worst->tolerates, other->tolerates);
        if (worst->shortfalls == 0)
            worst->target =
                other->shortfalls != 0 ? other->target : least_of(worst->target, other->target);
        worst->shortfalls |= other->shortfalls;
    }
}

enum redundancy_state assessment_state(const struct assessment *assessment)
{
    if (!assessment->known)
        return REDUNDANCY_UNKNOWN;
    if (assessment->tolerates.drives == TOLERANCE_UNAVAILABLE)
        return REDUNDANCY_UNAVAILABLE;
    return assessment->shortfalls != 0 ? REDUNDANCY_BELOW_TARGET : REDUNDANCY_OK;
}

/* --- words --- */

const char *redundancy_state_text(enum redundancy_state state)
{
    switch (state) {
    case REDUNDANCY_OK:
        return "ok";
    case REDUNDANCY_BELOW_TARGET:
        return "below_target";
    case REDUNDANCY_UNAVAILABLE:
        return "unavailable";
    case REDUNDANCY_UNKNOWN:
        break;
    }
    return "unknown";
}

const char *assessment_data_advice(const struct assessment *data)
{
    switch (assessment_state(data)) {
    case REDUNDANCY_OK:
        return NULL;
    case REDUNDANCY_UNKNOWN:
        if ((data->shortfalls & SHORTFALL_UNVERIFIED) != 0)
            return "wait for the drives to be compared with the metadata, which follows an unclean "
                   "stop; requests are served meanwhile";
        return "restore the connection to the metadata leader (shale admin hosts), or query "
               "another host";
    case REDUNDANCY_UNAVAILABLE:
        if ((data->shortfalls & SHORTFALL_UNVERIFIED) != 0)
            return "bring back any offline drives or hosts, complete any upgrade, and wait until "
                   "the "
                   "unreadable blocks have been verified again";
        return "bring back the offline drives or hosts; if they are gone for good, restore or "
               "delete the objects that shale admin unreadable lists, and delete the snapshots "
               "that keep them; if it lists none, run shale admin backup now, which releases "
               "held data";
    case REDUNDANCY_BELOW_TARGET:
        break;
    }
    if ((data->shortfalls & SHORTFALL_OFFLINE) != 0)
        return "bring back the offline drives or hosts (shale admin drives); shale admin repair "
               "shows the rebuild; if they are gone for good, replace them, set a narrower profile "
               "or, in a cluster, remove the lost hosts (shale admin hosts remove)";
    if ((data->shortfalls & SHORTFALL_MISSING) != 0)
        return "wait for missing shards to be repaired (shale admin repair); free space if their "
               "drives are full";
    if ((data->shortfalls & SHORTFALL_PROFILE) != 0)
        return "wait for objects to be re-encoded (shale admin rebalance): they were written with "
               "less redundancy than the cluster now provides";
    return "wait for shards to be spread over more hosts or zones (shale admin repair); free space "
           "or add drives if they do not move";
}

const char *assessment_metadata_advice(const struct assessment *metadata)
{
    switch (assessment_state(metadata)) {
    case REDUNDANCY_OK:
        return NULL;
    case REDUNDANCY_UNKNOWN:
        return "query another host: this one has no running metadata replica; see its log for the "
               "cause";
    case REDUNDANCY_UNAVAILABLE:
        return "bring back a majority of the metadata voters; if they are gone for good, run "
               "`shale recover --dry-run`";
    case REDUNDANCY_BELOW_TARGET:
        break;
    }
    if ((metadata->shortfalls & (SHORTFALL_OFFLINE | SHORTFALL_MISSING)) != 0)
        return "bring back the offline hosts or drives that hold metadata voters (shale "
               "admin hosts, shale admin drives)";
    return "wait for metadata voters to be added or moved; this needs the hosts and drives to be "
           "online and to have free space";
}
