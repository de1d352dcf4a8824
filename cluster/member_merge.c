/* Merges the member table of another host into that of this one. */
#include "base/log.h"
#include "base/mem.h"
#include "cluster_core.h"
#include "runtime/task.h"

void cluster_leave_seat(struct cluster *cluster, struct member *own)
{
    assert(own->node_id == cluster->hello.node_id);
    log_warn("cluster: this host was replaced while it was away; rejoining as an additional host");
    member_leave_seat(own);
    memcpy(own->address, cluster->list.own_address, sizeof own->address);
    cluster->has_left_seat = true;
    cluster->table_changed = true;
}

const struct member *cluster_last_start(struct cluster *cluster, uint64_t node_id)
{
    const struct member *member = members_find(&cluster->members, node_id);
    const struct member *replaced = members_find(&cluster->replaced, node_id);
    return member == NULL || (replaced != NULL && replaced->starts > member->starts) ? replaced
                                                                                     : member;
}

enum err cluster_put_member(struct cluster *cluster, const struct member *member)
{
    const struct member *incumbent = members_find_superseded(&cluster->members, member);
    bool changed = false;
    if (incumbent != NULL && incumbent->node_id != member->node_id)
        members_remember(&cluster->replaced, incumbent);
    TRY(members_put(&cluster->members, member, &changed));
    cluster->table_changed |= changed;
    return OK;
}

/* Whether the host has taken its seat back. A replacement has counted one change from the start. */
static bool has_returned(const struct member *member)
{
    return member->changes > (member->seat != member->node_id);
}

/* The operator shows which machine is meant by giving it the name. An IP address shows nothing,
 * since the old machine keeps it, so there it takes a new start. */
bool cluster_admits_return(struct cluster *cluster, uint64_t node_id, uint64_t life,
                           const char *address, bool is_reached)
{
    const struct member *replaced = members_find(&cluster->replaced, node_id);
    return host_address_is_number(address) ? replaced == NULL || replaced->life != life
                                           : is_reached;
}

void cluster_take_seat_back(struct io *io, struct cluster *cluster)
{
    struct member *own = members_find(&cluster->members, cluster->hello.node_id);
    if (own->seat != cluster->rival.seat || member_precedes(&cluster->rival, own))
        return;
    log_warn("cluster: this host was replaced while it was away; taking its place back. Keep the "
             "replacement stopped, and its drives until the cluster is fully redundant");
    members_remember(&cluster->replaced, &cluster->rival);
    member_take_seat_back(own, &cluster->rival, io_wall_ms(io));
    cluster->has_taken_seat = true;
    cluster->table_changed = true;
}

static void note_rival(struct cluster *cluster, const struct member *other)
{
    if (!cluster->is_seat_contested || member_precedes(&cluster->rival, other))
        cluster->rival = *other;
    cluster->is_seat_contested = true;
}

/* A host never drops itself from its table. False: `other` has its seat, and stays out (I138). */
static bool make_room_for(struct cluster *cluster, const struct member *other)
{
    struct member *own = members_find(&cluster->members, cluster->hello.node_id);
    if (own == NULL || other->seat != own->seat)
        return true;
    if (own->life != cluster->hello.life)
        return false; /* this start may yet be refused */
    bool has_same_address = strcmp(other->address, cluster->list.own_address) == 0;
    if (member_precedes(other, own)) {
        if (has_same_address && has_returned(own)) /* the sender may have refused that */
            note_rival(cluster, other);
        return false;
    }
    if (!has_same_address) {
        cluster_leave_seat(cluster, own);
        return true;
    }
    if (cluster->has_taken_seat) /* or two running hosts would take turns for ever */
        cluster->is_displaced = true;
    else
        note_rival(cluster, other);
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
static bool is_credible(struct cluster *cluster, const struct member *member, uint64_t sender)
{
    const struct member *known = cluster_last_start(cluster, member->node_id);
    return member->node_id != cluster->hello.node_id &&
           (known == NULL || !member_supersedes(known, member->starts, member->life)) &&
           members_trust_claim(&cluster->members, member, sender) &&
           !tombstones_cover(&cluster->tombstones, member);
}

/* The other process that must be absent before the entry is taken (I431); NULL: none. */
static const struct member *find_incumbent(struct io *io, struct cluster *cluster,
                                           const struct member *member)
{
    const struct member *incumbent = members_find_superseded(&cluster->members, member);
    if (incumbent == NULL || incumbent->life == member->life ||
        incumbent->node_id == cluster->hello.node_id)
        return NULL;
    /* Another member has checked an ordinary restart, and a large cluster connects on demand. */
    bool is_restart =
        incumbent->node_id == member->node_id && strcmp(incumbent->address, member->address) == 0;
    return is_restart && !incumbent_is_connected(io, cluster, incumbent) ? NULL : incumbent;
}

static void inquire(struct io *io, struct cluster *cluster, const struct members *members,
                    uint64_t sender, bool waits)
{
    for (uint32_t i = 0; i < members->count; i++) {
        const struct member *member = &members->of[i];
        const struct member *incumbent = find_incumbent(io, cluster, member);
        if (incumbent == NULL || !is_credible(cluster, member, sender))
            continue;
        if (!waits)
            incumbent_inquire(io, cluster, incumbent, member->life);
        else
            (void)incumbent_await(io, cluster, incumbent, member->life); /* merge looks it up */
    }
}

/* Each member checks a return itself. */
static bool may_supersede(struct io *io, struct cluster *cluster, const struct member *member,
                          const struct member *incumbent)
{
    const struct inquiry *absence = incumbent_find_absence(io, cluster, incumbent, member->life);
    bool is_return = incumbent->node_id != member->node_id && has_returned(member) &&
                     strcmp(incumbent->address, member->address) == 0;
    return absence != NULL &&
           (!is_return || cluster_admits_return(cluster, member->node_id, member->life,
                                                member->address, absence->has_found_claimant));
}

static void report_if_replaced(struct io *io, struct cluster *cluster, const struct member *sender,
                               const char *source)
{
    const struct member *holder = members_find_seat(&cluster->members, sender->seat);
    if (holder != NULL && holder->node_id != sender->node_id &&
        strcmp(holder->address, sender->address) == 0 &&
        (member_precedes(sender, holder) || has_returned(sender)))
        sightings_note_replaced(io, cluster, sender->node_id, sender->address, source);
}

static void report_copy(struct cluster *cluster, struct members *members)
{
    const struct member *entry = members_find(members, cluster->hello.node_id);
    if (entry == NULL || !cluster->has_met || cluster->has_reported_copy ||
        !member_supersedes(entry, cluster->hello.starts, cluster->hello.life))
        return;
    cluster->has_reported_copy = true;
    log_error("cluster: a copy of this host was admitted while this one was unreachable; stop the "
              "copy, then restart this host once with --accept-loss copy=%s",
              entry->address);
}

/* Does not wait. An entry that is left out comes again with the next exchange. */
static enum err merge(struct io *io, struct cluster *cluster, struct members *members,
                      uint64_t sender)
{
    /* If the entry were sent and then lost, the next start would be taken for a copy. */
    if (cluster->is_entry_pending)
        return ERR_BUSY;
    bool is_deferred = false;
    report_copy(cluster, members);
    for (uint32_t i = 0; i < members->count; i++) {
        const struct member *member = &members->of[i];
        const struct member *incumbent = find_incumbent(io, cluster, member);
        if (incumbent != NULL && !may_supersede(io, cluster, member, incumbent))
            continue;
        if (awaits_witness(cluster, member, sender))
            is_deferred = true;
        else if (is_credible(cluster, member, sender) && make_room_for(cluster, member))
            TRY(cluster_put_member(cluster, member));
    }
    return is_deferred ? ERR_BUSY : OK;
}

enum err cluster_take_members(struct io *io, struct cluster *cluster, struct slice text,
                              uint64_t sender, const char *source)
{
    assert(io == cluster->home);
    struct members *members = mem_new(struct members);
    struct codec codec = codec_reader(text);
    members_walk(&codec, members);
    enum err err = codec_finish(&codec, "cluster members");
    if (err == OK) {
        inquire(io, cluster, members, sender, false); /* so that all run in parallel */
        inquire(io, cluster, members, sender, true);
        err = merge(io, cluster, members, sender);
        if (source != NULL && members_find(members, sender) != NULL)
            report_if_replaced(io, cluster, members_find(members, sender), source);
    }
    mem_free(members);
    if (cluster->table_changed)
        task_wake(io, NULL, cluster);
    return err;
}
