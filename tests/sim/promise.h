/* The failures that docs/operate/clusters.md promises a cluster survives, derived from its layout
 * alone.
 *
 * This is the simulator's oracle. It restates the manual and includes nothing of the product, so a
 * mistake in placement or status cannot be repeated here. Change it only with the manual. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

enum { PROMISE_HOSTS_MAX = 7, PROMISE_DRIVES_MAX = 4 };

/* What the operator set up: two or more hosts. */
struct site {
    unsigned host_count;
    unsigned drives[PROMISE_HOSTS_MAX];
    unsigned zones[PROMISE_HOSTS_MAX];   /* from 1; 0: no --zone */
    unsigned data_shards, parity_shards; /* --redundancy; zeros: not given */
    unsigned voting_host; /* of two: the first, or the one that the metadata was recovered on */
};

/* Stored objects survive the loss of any `drives` drives, or any `hosts` hosts, or any one zone. */
struct durability {
    unsigned drives, hosts;
    bool zone;
};

/* What clients get from the remaining hosts. */
enum service { SERVICE_NONE, SERVICE_READS, SERVICE_ALL };

/* Sets of hosts are masks with a bit per host. */
static inline uint32_t site_hosts(const struct site *site)
{
    return (UINT32_C(1) << site->host_count) - 1;
}

/* The hosts of a zone. */
uint32_t site_zone(const struct site *site, unsigned zone);

/* The drives of a set of hosts. */
unsigned site_drives(const struct site *site, uint32_t hosts);

/* Of objects written while the hosts `down` were, once the cluster has had time to repair. */
struct durability promised_durability(const struct site *site, uint32_t down);

/* The profile of a class and the host failures that it tolerates, with all hosts online. */
struct promised_profile {
    unsigned data_shards, parity_shards, host_failures;
    unsigned hosts_survivable; /* with the best placement, which can be more than is promised */
};

/* Also for a single host. The site's shard counts are the class's setting. Without one, the parity
 * is at least `parity_min`, which is what the cluster has committed to. */
struct promised_profile promised_profile(const struct site *site, unsigned parity_min);

/* What holds for objects written under either promise. */
struct durability durability_of_both(struct durability a, struct durability b);

/* While the hosts `down` are, if the stored objects have the durability `stored`. */
enum service promised_service(const struct site *site, struct durability stored, uint32_t down);

/* How many drives can fail, wherever they are, with reads going on. */
unsigned promised_drive_failures(const struct site *site, struct durability stored);

/* How many hosts the metadata stays available without. */
unsigned promised_metadata_hosts(const struct site *site);
