/* See meta/availability.h. */
#include "meta/availability.h"

#include "group_core.h"
#include "group_hosts.h"
#include "group_space.h"
#include "server_core.h"

enum err meta_group_probe(struct io *io, struct meta_group *group)
{
    return meta_group_query(io, group, &probe_query, NULL);
}

enum meta_obstacle meta_group_obstacle(const struct meta_group *group)
{
    const struct meta_server *reader = group_reader(group);
    if (reader == NULL && group->hosts == NULL)
        return META_OBSTACLE_NO_REPLICA;
    if (reader == NULL)
        return group_leading_host(group) == NULL ? META_OBSTACLE_NO_LEADER
                                                 : META_OBSTACLE_LEADER_UNREACHABLE;
    if (!group_replica_has_space(reader))
        return META_OBSTACLE_DISK_FULL;
    if (group_leads(group))
        return META_OBSTACLE_BEHIND;
    if (group_leading_host(group) == NULL)
        return META_OBSTACLE_NO_LEADER;
    return group->forward.leader_responds ? META_OBSTACLE_BEHIND : META_OBSTACLE_LEADER_UNREACHABLE;
}

bool meta_group_leader_sees_all_hosts(const struct meta_group *group)
{
    const struct group_host *host = group_leading_host(group);
    return host != NULL && host->word.settled && group_host_is_here(group, host);
}

uint64_t meta_group_full_log_refusals(const struct meta_group *group)
{
    return group->full_log_refusals;
}
