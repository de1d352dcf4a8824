/* Keeps the leadership of all groups away from slow replicas and hosts. From the home reactor. */
#pragma once
#include "meta/group.h"

enum { META_AVOIDED_HOSTS_MAX = 16, META_SLOW_DIRECTORY_BYTES = 64 };

struct slow_replica {
    char directory[META_SLOW_DIRECTORY_BYTES]; /* the end of it; empty: there is none */
};
/* A replica here, of any key range, whose log is much slower than those of its peers. */
struct slow_replica meta_group_find_slow_replica(struct meta_group *root);

/* A leader on one of these hosts hands over to a voter elsewhere that keeps up. Replaces the former
 * list. Unused places are 0. */
void meta_group_avoid_hosts(struct meta_group *root, const uint64_t hosts[META_AVOIDED_HOSTS_MAX]);
/* While set, the same applies to this host in every group but the root. */
void meta_group_yield_ranges(struct meta_group *root, bool yields);
