/* See promise.h. */
#include "promise.h"

#include <assert.h>

static unsigned least(unsigned a, unsigned b)
{
    return a < b ? a : b;
}

static unsigned size_of(uint32_t hosts)
{
    return (unsigned)__builtin_popcount(hosts);
}

uint32_t site_zone(const struct site *site, unsigned zone)
{
    uint32_t hosts = 0;
    for (unsigned i = 0; i < site->host_count; i++)
        hosts |= (uint32_t)(site->zones[i] == zone) << i;
    return hosts;
}

unsigned site_drives(const struct site *site, uint32_t hosts)
{
    unsigned drives = 0;
    for (unsigned i = 0; i < site->host_count; i++)
        drives += (hosts >> i & 1) * site->drives[i];
    return drives;
}

/* Zones of `hosts_min` or more hosts; none unless every host is labelled. */
static unsigned count_zones(const struct site *site, unsigned hosts_min)
{
    unsigned count = 0;
    for (unsigned zone = 1; site_zone(site, 0) == 0 && zone <= PROMISE_HOSTS_MAX; zone++)
        count += size_of(site_zone(site, zone)) >= hosts_min;
    return count;
}

/* Five voters cannot be spread over three zones of which two have a single host. */
static bool survives_a_zone(const struct site *site)
{
    unsigned zones = count_zones(site, 1);
    return zones >= 3 && !(site->host_count >= 5 && zones == 3 && count_zones(site, 2) == 1);
}

static unsigned usual_parity(const struct site *site)
{
    if (site->data_shards > 0)
        return site->parity_shards;
    return site_drives(site, site_hosts(site)) <= 3 ? 1 : 2;
}

struct durability promised_durability(const struct site *site, uint32_t down)
{
    unsigned parity = usual_parity(site);
    unsigned left = site_drives(site, site_hosts(site) & ~down);
    if (site->data_shards == 0) /* the default gives up parity before it gives up writes */
        parity = least(parity, left > 1 ? left - 1 : 1);
    return (struct durability){.drives = parity,
                               .hosts = least(parity, site->host_count >= 5 ? 2 : 1),
                               .zone = parity > 0 && survives_a_zone(site)};
}

/* The most shards that `failures` hosts hold when `shards` are spread as evenly as possible. */
static unsigned shards_at_risk(const struct site *site, unsigned shards, unsigned failures)
{
    unsigned at_risk = 0;
    for (unsigned round = 0; shards > 0; round++) {
        unsigned takers = 0;
        for (unsigned i = 0; i < site->host_count; i++)
            takers += site->drives[i] > round;
        takers = least(takers, shards);
        shards -= takers;
        at_risk += least(takers, failures);
    }
    return at_risk;
}

struct promised_profile promised_profile(const struct site *site, unsigned parity_min)
{
    unsigned drives = site_drives(site, site_hosts(site));
    unsigned parity = drives == 1 ? 0 : usual_parity(site);
    if (site->data_shards == 0 && parity < parity_min)
        parity = least(parity_min, drives - 1);
    assert(parity < drives);
    unsigned failures = least(least(parity, site->host_count - 1), site->host_count >= 5 ? 2 : 1);
    unsigned data = least(site->data_shards > 0 ? site->data_shards : 4, drives - parity);
    while (data > 1 && shards_at_risk(site, data + parity, failures) > parity)
        data--;
    unsigned survivable = failures;
    while (shards_at_risk(site, data + parity, survivable + 1) <= parity)
        survivable++;
    return (struct promised_profile){data, parity, failures, survivable};
}

struct durability durability_of_both(struct durability a, struct durability b)
{
    return (struct durability){least(a.drives, b.drives), least(a.hosts, b.hosts),
                               a.zone && b.zone};
}

unsigned promised_metadata_hosts(const struct site *site)
{
    return site->host_count >= 5 ? 2 : site->host_count >= 3 ? 1 : 0;
}

static bool is_within_a_zone(const struct site *site, uint32_t down)
{
    return (down & ~site_zone(site, site->zones[__builtin_ctz(down)])) == 0;
}

enum service promised_service(const struct site *site, struct durability stored, uint32_t down)
{
    if (down == 0)
        return SERVICE_ALL;
    if (site->host_count == 2)
        return (down >> site->voting_host & 1) == 0 && stored.hosts > 0 ? SERVICE_READS
                                                                        : SERVICE_NONE;
    bool in_zone = is_within_a_zone(site, down);
    bool data = size_of(down) <= stored.hosts || (stored.zone && in_zone);
    bool metadata =
        size_of(down) <= promised_metadata_hosts(site) || (survives_a_zone(site) && in_zone);
    if (!data || !metadata)
        return SERVICE_NONE;
    /* Parity that the operator asked for is never given up. */
    bool fits =
        site->data_shards == 0 || site_drives(site, site_hosts(site) & ~down) > site->parity_shards;
    return fits ? SERVICE_ALL : SERVICE_READS;
}

unsigned promised_drive_failures(const struct site *site, struct durability stored)
{
    return least(stored.drives, promised_metadata_hosts(site)); /* each can hold a voter */
}
