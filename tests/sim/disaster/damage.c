/* See damage.h. */
#include "damage.h"

#include "base/log.h"
#include "oracle.h"

enum { GROUPS_MAX = 32, REPLACEMENT_INTERVAL_S = 30, SPLIT_PATIENCE_S = 60 };

struct damage damage_draw(struct run *run)
{
    static const unsigned host_quarters[] = {0, 2, 2, 4};
    unsigned scope = run_draw(run, 4);
    struct damage damage = {
        .hits_root = scope != 0, .hits_ranges = scope != 1, .hits_all_ranges = scope == 3};
    damage.spares_no_root = damage.hits_root && run_draw(run, 4) == 0;
    damage.host_quarters =
        damage.hits_root || run_draw(run, 4) == 0 ? host_quarters[run_draw(run, 4)] : 0;
    return damage;
}

static uint32_t hosts_of_group(const struct evidence *evidence, uint64_t group)
{
    uint32_t hosts = 0;
    for (unsigned i = 0; i < evidence->replica_count; i++)
        hosts |=
            (uint32_t)(evidence->replicas[i].group == group && !evidence->replicas[i].is_removed)
            << evidence->replicas[i].host;
    return hosts;
}

/* Usually the lagging hosts, because an outdated survivor is the harder case. */
static uint32_t draw_minority(struct run *run, uint32_t hosts)
{
    uint32_t chosen = 0;
    for (unsigned left = 1 + run_draw(run, __builtin_popcount(hosts) >= 5 ? 2 : 1); left > 0;
         left--) {
        uint32_t lagging = hosts & ~chosen & run->lagging;
        chosen |= 1U << run_draw_host(run, run_draw(run, 5) > 0 && lagging != 0 ? lagging
                                                                                : hosts & ~chosen);
    }
    return chosen;
}

/* Mark the replicas that are lost, and return their hosts. */
static uint32_t choose_replicas(struct run *run, const struct damage *damage,
                                uint32_t *out_root_survivors)
{
    struct evidence *evidence = &run->evidence;
    uint32_t victims = 0;
    bool has_hit_range = false;
    for (uint64_t group = GROUPS_MAX; group >= META_ROOT_GROUP; group--) {
        uint32_t hosts = hosts_of_group(evidence, group);
        bool is_root = group == META_ROOT_GROUP;
        if (hosts == 0)
            continue;
        bool is_last_chance = group == META_ROOT_GROUP + 1 && !has_hit_range;
        bool is_hit = is_root ? damage->hits_root
                              : damage->hits_ranges && (damage->hits_all_ranges || is_last_chance ||
                                                        run_draw(run, 2) == 0);
        bool spares_none =
            is_root ? damage->spares_no_root : run_draw(run, damage->spares_no_root ? 2 : 5) == 0;
        uint32_t survivors = !is_hit ? hosts : spares_none ? 0 : draw_minority(run, hosts);
        for (unsigned i = 0; i < evidence->replica_count; i++) {
            struct found_replica *replica = &evidence->replicas[i];
            replica->is_lost |=
                replica->group == group && set_has(hosts & ~survivors, replica->host);
        }
        victims |= hosts & ~survivors;
        has_hit_range |= is_hit;
        *out_root_survivors = survivors;
    }
    return victims;
}

/* A recovery needs one host with the cluster's drives, and without a backup its replica of the
 * root. */
static void choose_lost_hosts(struct run *run, const struct damage *damage, uint32_t victims,
                              uint32_t root_survivors)
{
    uint32_t *const fates[] = {&run->emptied, &run->absent, &run->late};
    static const enum total totals[] = {TOTAL_EMPTIED, TOTAL_ABSENT, TOTAL_LATE};
    unsigned spared = run_draw_host(run, root_survivors != 0 ? root_survivors : run->storage_hosts);
    for (unsigned i = 0; i < run->world.host_count; i++) {
        unsigned fate = run_draw(run, 3);
        if (run_draw(run, set_has(victims, i) ? 4 : 16) >= damage->host_quarters || i == spared)
            continue;
        *fates[fate] |= 1U << i;
        run->totals[totals[fate]]++;
    }
    log_info("disaster: emptied=%#x absent=%#x late=%#x", run->emptied, run->absent, run->late);
}

static bool is_in_two_packs(const struct run *run, unsigned change)
{
    struct block_id first = {0};
    for (unsigned i = 0; i < run->evidence.replica_count; i++) {
        struct block_id block = run->evidence.replicas[i].blocks[change].first;
        if (first.volume == 0)
            first = block;
        if (block.volume != 0 && !block_id_equal(block, first))
            return run->history.changes[change].bytes <= META_INLINE_BYTES_MAX;
    }
    return false;
}

static void count_damage(struct run *run)
{
    for (uint64_t group = META_ROOT_GROUP; group <= GROUPS_MAX; group++) {
        const struct found_replica *newest = evidence_newest(run, group, false);
        bool is_root = group == META_ROOT_GROUP;
        if (newest == NULL)
            continue;
        run->totals[TOTAL_SPLITS] += !is_root;
        run->totals[TOTAL_TRANSITIONS] += newest->cold_count;
        if (evidence_newest(run, group, true) == NULL)
            run->totals[is_root ? TOTAL_ROOT_GONE : TOTAL_RANGE_GONE]++;
        else if (!evidence_has_majority(run, group))
            run->totals[is_root ? TOTAL_ROOT_DOWN : TOTAL_RANGE_DOWN]++;
    }
    for (unsigned change = 1; change <= run->history.last; change++)
        run->totals[TOTAL_REPACKED] += is_in_two_packs(run, change);
}

void damage_strike(struct run *run, const struct damage *damage)
{
    struct evidence *evidence = &run->evidence;
    uint32_t root_survivors = 0;
    run->history.before_disaster = run->history.last;
    evidence->has_fresh_reencoding = sim_now_ns(run->world.sim) - run->reencoded_ns < SECOND_NS;
    evidence_list_replicas(run);
    uint32_t victims = choose_replicas(run, damage, &root_survivors);
    choose_lost_hosts(run, damage, victims, root_survivors);
    bool is_blackout = run_draw(run, 3) == 0;
    run_stop(run, is_blackout ? UINT32_MAX : victims | run->emptied | run->absent | run->late);
    evidence_read(run);
    for (unsigned i = 0; i < evidence->replica_count; i++) {
        struct found_replica *replica = &evidence->replicas[i];
        if (set_has(run->late, replica->host))
            replica->is_lost = true;
        else if (replica->is_lost)
            evidence_destroy_replica(run, replica);
    }
    for (unsigned i = 0; i < run->world.host_count; i++) {
        if (set_has(run->emptied | run->absent, i))
            evidence_destroy_host(run, i);
    }
    count_damage(run);
    run_start(run, ~(run->absent | run->late));
}

/* A split lasts until every voter has its replica of the child, and both halves are cleaned. */
static bool is_any_range_splitting(const struct run *run)
{
    for (uint64_t group = META_ROOT_GROUP; group <= GROUPS_MAX; group++) {
        const struct found_replica *newest = evidence_newest(run, group, false);
        if (newest != NULL &&
            (newest->is_cleaning || (run->lagging & ~hosts_of_group(&run->evidence, group)) != 0))
            return true;
    }
    return false;
}

void damage_prolong(struct run *run)
{
    bool is_served[CHANGES_MAX] = {false};
    oracle_find_served(run, is_served);
    oracle_check_other_ranges(run, is_served);
    if (run_draw(run, 3) == 0)
        return;
    if (is_any_range_splitting(run)) /* it keeps its voters for so long (I95) */
        pass_time(&run->world, SPLIT_PATIENCE_S * SECOND_NS);
    uint32_t remaining = run->storage_hosts;
    for (unsigned left = __builtin_popcount(remaining) > 3 ? 3 : 2; left > 0; left--) {
        unsigned host = run_draw_host(run, remaining);
        remaining &= ~(1U << host);
        pass_time(&run->world, REPLACEMENT_INTERVAL_S * SECOND_NS);
        run_stop(run, 1U << host);
        evidence_destroy_host(run, host);
        run->host_lost_ns = sim_now_ns(run->world.sim);
        run_start(run, 1U << host);
        oracle_check_other_ranges(run, is_served);
        run->totals[TOTAL_SUCCESSIVE]++;
    }
    evidence_list_replicas(run);
    evidence_read(run);
}
