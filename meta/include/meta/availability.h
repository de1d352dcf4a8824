/* Whether the metadata can be read from this host, and why not. For readiness checks. */
#pragma once
#include "meta/group.h"

/* Wait for a linearizable point, as every read does, at most until the fiber's deadline. */
enum err meta_group_probe(struct io *io, struct meta_group *group);

enum meta_obstacle {
    META_OBSTACLE_NO_LEADER,
    META_OBSTACLE_NO_REPLICA, /* on this host; it is being copied or has failed */
    META_OBSTACLE_DISK_FULL,  /* this host's replica cannot store what the leader sends */
    META_OBSTACLE_LEADER_UNREACHABLE,
    META_OBSTACLE_BEHIND, /* the leader's entries do not arrive, or are applied too slowly */
};
/* The likely cause of a probe that failed. From the home reactor. */
enum meta_obstacle meta_group_obstacle(const struct meta_group *group);

/* Another host leads and reports that all hosts are up to date. From the home reactor. */
bool meta_group_leader_sees_all_hosts(const struct meta_group *group);

/* How often the leader on this host had no space even for a command that frees some. From the home
 * reactor. */
uint64_t meta_group_full_log_refusals(const struct meta_group *group);
