/* Merges the member table of another host into that of this one. */
#include "base/log.h"
#include "base/mem.h"
#include "cluster_core.h"
#include "runtime/task.h"

/* Earlier releases cannot decode a longer table, so one that exists proves that they are gone. */
uint32_t cluster_members_max(const struct cluster *cluster)
{
    return cluster->allows_growth || cluster->members.count > CLUSTER_HOSTS_FORMAT_8_MAX
               ? CLUSTER_HOSTS_MAX
               : CLUSTER_HOSTS_FORMAT_8_MAX;
}

void cluster_allow_growth(struct cluster *cluster)
{
    cluster->allows_growth = true;
}

void cluster_leave_seat(struct cluster *cluster, struct member *own)
{
    log_warn("cluster: this host was replaced while it was away; rejoining as an additional host");
    member_leave_seat(own);
    memcpy(own->address, cluster->list.own_address, sizeof own->address);
    cluster->is_displaced = false;
    cluster->has_left_seat = true;
    cluster->table_changed = true;
}

/* A host never drops itself from its table, or its next start would take the seat back from its
 * replacement. False: `other` is that replacement, and the two have the same address. */
static bool make_room_for(struct cluster *cluster, const struct member *other)
{
    struct member *own = members_find(&cluster->members, cluster->hello.node_id);
    if (own == NULL || other->seat != own->seat || member_precedes(other, own))
        return true;
    if (strcmp(other->address, cluster->list.own_address) != 0) {
        cluster_leave_seat(cluster, own);
        return true;
    }
    if (!cluster->is_displaced)
        log_error("cluster: cannot rejoin: another host has replaced this one at %s; run the "
                  "replacement there, and start this host with its drives at a new address",
                  other->address);
    cluster->is_displaced = true;
    return false;
}

bool cluster_is_displaced(const struct cluster *cluster)
{
    return cluster->is_displaced;
}

/* A joining host knows of no holder whom a doubtful entry could evict. It therefore gives the other
 * members time to name one, before it takes the word of the entry's owner. */
static bool awaits_witness(struct cluster *cluster, const struct member *member, uint64_t sender)
{
    return member->node_id == sender && member_is_doubtful(member) &&
           members_find_seat(&cluster->members, member->seat) == NULL &&
           io_now_ns(cluster->home) < cluster->witness_due_ns;
}

/* Each host alone knows what is true of itself. */
enum err cluster_take_members(struct cluster *cluster, struct slice text, uint64_t sender)
{
    bool is_deferred = false;
    struct members *members = mem_new(struct members);
    struct codec codec = codec_reader(text);
    members_walk(&codec, members);
    enum err err = codec_finish(&codec, "cluster members");
    if (err == OK && members->count > CLUSTER_HOSTS_FORMAT_8_MAX)
        cluster_allow_growth(cluster);
    for (uint32_t i = 0; err == OK && i < members->count; i++) {
        bool changed = false;
        const struct member *member = &members->of[i];
        if (awaits_witness(cluster, member, sender))
            is_deferred = true;
        else if (member->node_id != cluster->hello.node_id &&
                 members_trust_claim(&cluster->members, member, sender) &&
                 !tombstones_cover(&cluster->tombstones, member) && make_room_for(cluster, member))
            err = members_put_within(&cluster->members, member, cluster_members_max(cluster),
                                     &changed);
        cluster->table_changed |= changed;
    }
    mem_free(members);
    if (cluster->table_changed)
        task_wake(cluster->home, NULL, cluster);
    return err == OK && is_deferred ? ERR_BUSY : err;
}
