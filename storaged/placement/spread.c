/* See spread.h. */
#include "spread.h"

#include <assert.h>

static uint32_t width_of(struct redundancy profile)
{
    uint32_t width = (uint32_t)profile.data_shards + profile.parity_shards;
    assert(width <= META_SHARDS_MAX);
    return width;
}

/* --- counting shards --- */

/* The shards assigned so far. */
struct tally {
    struct spread_site sites[META_SHARDS_MAX];
    uint32_t count;
};

/* How many shards share the host, the zone and the rack of a site. */
struct neighbors {
    uint32_t host, zone, rack;
};

static void tally_add(struct tally *tally, struct spread_site site)
{
    assert(tally->count < META_SHARDS_MAX);
    tally->sites[tally->count++] = site;
}

static struct neighbors neighbors_of(const struct tally *tally, struct spread_site site)
{
    struct neighbors neighbors = {0};
    for (uint32_t i = 0; i < tally->count; i++) {
        neighbors.host += tally->sites[i].host == site.host;
        neighbors.zone += site.zone != 0 && tally->sites[i].zone == site.zone;
        neighbors.rack += site.rack != 0 && tally->sites[i].rack == site.rack;
    }
    return neighbors;
}

static uint32_t in_domain(struct neighbors neighbors, enum failure_domain domain)
{
    return domain == DOMAIN_ZONE ? neighbors.zone : domain == DOMAIN_RACK ? neighbors.rack : 0;
}

static void drop_host(struct tally *tally, uint64_t host)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < tally->count; i++) {
        if (tally->sites[i].host != host)
            tally->sites[kept++] = tally->sites[i];
    }
    tally->count = kept;
}

/* The most shards that the failure of `hosts` hosts takes. */
static uint32_t worst_loss(struct tally tally, uint32_t hosts)
{
    uint32_t before = tally.count;
    for (uint32_t failed = 0; failed < hosts && tally.count > 0; failed++) {
        struct spread_site worst = tally.sites[0];
        for (uint32_t i = 1; i < tally.count; i++) {
            if (neighbors_of(&tally, tally.sites[i]).host > neighbors_of(&tally, worst).host)
                worst = tally.sites[i];
        }
        drop_host(&tally, worst.host);
    }
    return before - tally.count;
}

struct spread_rule spread_tolerance(struct spread_rule rule, struct redundancy profile,
                                    const struct spread_site *sites)
{
    struct tally tally = {.count = 0};
    for (uint32_t slot = 0; slot < width_of(profile); slot++)
        tally_add(&tally, sites[slot]);
    while (worst_loss(tally, rule.host_failures) > profile.parity_shards)
        rule.host_failures--;
    for (uint32_t slot = 0; slot < tally.count; slot++) {
        if (in_domain(neighbors_of(&tally, sites[slot]), rule.domain) > profile.parity_shards)
            rule.domain = DOMAIN_NONE;
    }
    return rule;
}

static bool is_same_rule(struct spread_rule a, struct spread_rule b)
{
    return a.host_failures == b.host_failures && a.domain == b.domain;
}

bool spread_satisfies(struct spread_rule rule, struct redundancy profile,
                      const struct spread_site *sites)
{
    return is_same_rule(spread_tolerance(rule, profile, sites), rule);
}

/* --- assigning one shard --- */

struct draw {
    struct spread_pool pool;
    uint8_t parity_shards;
    uint64_t *random;
    struct tally tally;
    bool taken[LADDER_DRIVES_MAX];
};

/* In MiB, so that the square of 2^27 of them and a sum over all drives fit. */
static uint64_t weight_of(const struct spread_drive *drive)
{
    uint64_t free_mib = drive->free_bytes >> 20;
    if (free_mib >= UINT64_C(1) << 27)
        free_mib = (UINT64_C(1) << 27) - 1;
    uint64_t weight = free_mib * free_mib / (1 + drive->load / 16);
    return weight > 0 ? weight : 1;
}

/* Lower is better. */
static uint32_t rank_of(struct neighbors neighbors, const struct spread_drive *drive)
{
    return neighbors.host << 24 | neighbors.zone << 16 | neighbors.rack << 8 |
           (uint32_t)!drive->preferred << 7 | drive->order;
}

/* With one more shard on `host`, do all sets of `failures` hosts that include it stay tolerable? */
static bool host_has_room(const struct draw *draw, uint64_t host, uint32_t failures)
{
    if (failures == 0)
        return true;
    struct tally others = draw->tally;
    drop_host(&others, host);
    uint32_t on_host = draw->tally.count - others.count + 1;
    return on_host + worst_loss(others, failures - 1) <= draw->parity_shards;
}

/* Assign the next shard to a drive of the best rank. */
static uint32_t assign(struct draw *draw, struct spread_rule rule)
{
    assert(draw->pool.count <= LADDER_DRIVES_MAX);
    uint32_t best = SPREAD_NO_DRIVE;
    uint32_t best_rank = UINT32_MAX;
    uint64_t weights = 0;
    for (uint32_t i = 0; i < draw->pool.count; i++) {
        const struct spread_drive *drive = &draw->pool.drives[i];
        struct neighbors neighbors = neighbors_of(&draw->tally, drive->site);
        uint32_t rank = rank_of(neighbors, drive);
        bool domain_is_full =
            rule.domain != DOMAIN_NONE && in_domain(neighbors, rule.domain) >= draw->parity_shards;
        if (draw->taken[i] || domain_is_full || rank > best_rank)
            continue;
        /* Weighted reservoir sampling among the drives of one rank. */
        weights = weight_of(drive) + (rank == best_rank ? weights : 0);
        best_rank = rank;
        if (random_below(draw->random, weights) < weight_of(drive))
            best = i;
    }
    /* No other host has fewer shards, so none has room if this one does not. */
    if (best == SPREAD_NO_DRIVE ||
        !host_has_room(draw, draw->pool.drives[best].site.host, rule.host_failures))
        return SPREAD_NO_DRIVE;
    draw->taken[best] = true;
    tally_add(&draw->tally, draw->pool.drives[best].site);
    return best;
}

/* --- new volumes --- */

/* Returns how many slots of the profile could be assigned. */
static uint32_t assign_all(struct spread_rule rule, struct redundancy profile,
                           struct spread_pool pool, uint64_t *random, uint32_t *out_drives)
{
    struct draw draw = {.pool = pool, .parity_shards = profile.parity_shards};
    draw.random = random;
    for (uint32_t slot = 0; slot < width_of(profile); slot++) {
        out_drives[slot] = assign(&draw, rule);
        if (out_drives[slot] == SPREAD_NO_DRIVE)
            break;
    }
    if (draw.tally.count == width_of(profile))
        assert(spread_satisfies(rule, profile, draw.tally.sites)); /* I26 */
    return draw.tally.count;
}

struct redundancy spread_profile(struct spread_rule rule, struct redundancy wanted,
                                 uint8_t parity_min, struct spread_pool pool)
{
    uint64_t random = 1; /* the width does not depend on how ties are broken */
    uint32_t drives[META_SHARDS_MAX];
    for (int parity = wanted.parity_shards; parity >= parity_min; parity--) {
        struct redundancy profile = {wanted.data_shards, (uint8_t)parity};
        uint32_t width = assign_all(rule, profile, pool, &random, drives);
        if (width > profile.parity_shards)
            return (struct redundancy){(uint8_t)(width - profile.parity_shards), (uint8_t)parity};
    }
    return (struct redundancy){0};
}

bool spread_draw(struct spread_rule rule, struct redundancy profile, struct spread_pool pool,
                 uint64_t *random, uint32_t out_drives[META_SHARDS_MAX])
{
    if (assign_all(rule, profile, pool, random, out_drives) < width_of(profile))
        return false;
    /* Reads use the data slots; without a shuffle the emptiest drives would hold all of them. */
    for (uint32_t i = width_of(profile); i > 1; i--) {
        uint32_t other = (uint32_t)random_below(random, i);
        uint32_t drive = out_drives[i - 1];
        out_drives[i - 1] = out_drives[other];
        out_drives[other] = drive;
    }
    return true;
}

/* --- existing volumes --- */

/* Drives that stay keep their slots; the new ones take the remaining slots. */
static uint32_t moves_to(const uint32_t *chosen, uint32_t width, uint32_t *out_drives)
{
    uint32_t moving = (1u << width) - 1;
    for (uint32_t i = 0; i < width; i++) {
        if (chosen[i] < width)
            moving &= ~(1u << chosen[i]);
    }
    uint32_t open = moving;
    for (uint32_t i = 0; i < width; i++) {
        if (chosen[i] < width)
            continue;
        out_drives[__builtin_ctz(open)] = chosen[i];
        open &= open - 1;
    }
    return moving;
}

uint32_t spread_relocate(struct spread_rule rule, struct redundancy profile,
                         struct spread_pool pool, uint64_t *random,
                         uint32_t out_drives[META_SHARDS_MAX])
{
    uint32_t width = width_of(profile);
    assert(pool.count >= width);
    struct spread_site sites[META_SHARDS_MAX] = {{0}};
    for (uint32_t slot = 0; slot < width; slot++)
        sites[slot] = pool.drives[slot].site;
    struct spread_rule now = spread_tolerance(rule, profile, sites);

    /* Try the goals from the whole rule down to what the volume already satisfies. */
    const enum failure_domain domains[] = {rule.domain, now.domain};
    for (int hosts = rule.host_failures; hosts >= now.host_failures; hosts--) {
        for (unsigned i = 0; i < 2; i++) {
            struct spread_rule goal = {(uint8_t)hosts, domains[i]};
            uint32_t chosen[META_SHARDS_MAX] = {0};
            if (!is_same_rule(goal, now) &&
                assign_all(goal, profile, pool, random, chosen) == width)
                return moves_to(chosen, width, out_drives);
        }
    }
    return 0;
}
