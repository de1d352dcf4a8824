/* Which replicas a group is to have; see group_plan.h. */
#include "base/compare.h"
#include "group_plan.h"

/* --- the candidates --- */

const struct plan_replica *plan_find(const struct plan_view *view, uint64_t id)
{
    for (uint32_t i = 0; i < view->replica_count; i++) {
        if (view->replicas[i].id == id && view->replicas[i].runs)
            return &view->replicas[i];
    }
    return NULL;
}

const struct plan_replica *plan_find_voter_on(const struct plan_view *view, uint64_t host)
{
    for (uint32_t i = 0; i < view->membership.voter_count; i++) {
        const struct plan_replica *voter = plan_find(view, view->membership.voters[i]);
        if (voter != NULL && voter->host == host)
            return voter;
    }
    return NULL;
}

const struct plan_replica *plan_find_hinted_voter(const struct plan_view *view)
{
    uint64_t to_host = view->hints.to_host;
    bool is_open = to_host != 0 && plan_find_voter_on(view, to_host) == NULL;
    return is_open ? plan_find_voter_on(view, view->hints.from_host) : NULL;
}

bool plan_is_current(const struct plan_view *view, uint64_t id)
{
    const struct plan_replica *replica = plan_find(view, id);
    return replica != NULL && replica->ready && !plan_is_absent(replica) && !replica->leaving;
}

/* The replica's failure domain is its drive, not its host. */
static bool counts_by_drive(const struct plan_view *view, const struct plan_replica *replica)
{
    return !plan_spans_hosts(view) && replica->host == view->own_host;
}

static bool may_vote(const struct plan_view *view, const struct plan_replica *replica)
{
    return !replica->leaving && (plan_spans_hosts(view) || replica->host == view->own_host);
}

/* The voters come first, then the learners. */
static uint64_t member_at(const struct raft_membership *members, uint32_t at)
{
    uint32_t voters = members->voter_count;
    return at < voters ? members->voters[at] : members->learners[at - voters];
}

/* Another running member of `members` in the replica's failure domain, or NULL. One that has room
 * is preferred, and then a voter. */
static const struct plan_replica *find_neighbor(const struct plan_view *view,
                                                const struct raft_membership *members,
                                                const struct plan_replica *replica)
{
    const struct plan_replica *found = NULL;
    for (uint32_t i = 0; i < members->voter_count + members->learner_count; i++) {
        const struct plan_replica *other = plan_find(view, member_at(members, i));
        if (other != NULL && other != replica && other->host == replica->host &&
            (found == NULL || (found->full && !other->full)))
            found = other;
    }
    return counts_by_drive(view, replica) ? NULL : found;
}

/* --- how many --- */

struct plan_wanted plan_wanted_of(uint32_t drives)
{
    if (drives == 2)
        return (struct plan_wanted){.voters = 1, .learners = 1};
    return (struct plan_wanted){.voters = MIN(drives, META_VOTERS_WANTED_MAX)};
}

uint32_t plan_voters_on_hosts(uint32_t hosts)
{
    /* Four voters tolerate no more failures than three. */
    return hosts >= META_VOTERS_WANTED_MAX ? META_VOTERS_WANTED_MAX : 3;
}

struct census {
    struct plan_wanted wanted;
    uint32_t running_voters, current_voters, current_members;
    uint32_t own_replicas;  /* that run and count by drive */
    uint32_t own_members;   /* of those */
    uint32_t own_staying;   /* likewise: not to leave their drives */
    bool misplaced;         /* a voter is where none may be */
    bool moves, is_held_up; /* see plan_status */
};

static struct census take_census(const struct plan_view *view)
{
    const struct raft_membership *m = &view->membership;
    struct census census = {.wanted = plan_wanted_of(view->drives_able)};
    bool has_full_voter = false;
    bool has_successor = view->place;
    if (plan_spans_hosts(view))
        census.wanted =
            (struct plan_wanted){.voters = plan_voters_on_hosts(plan_hosts_remaining(view))};
    for (uint32_t i = 0; i < view->replica_count; i++) {
        const struct plan_replica *replica = &view->replicas[i];
        bool votes = raft_membership_is_voter(m, replica->id);
        bool is_member = raft_membership_has(m, replica->id);
        bool is_current = plan_is_current(view, replica->id);
        bool is_own = replica->runs && counts_by_drive(view, replica);
        census.running_voters += votes && replica->runs;
        census.current_voters += votes && is_current;
        census.current_members += is_current && is_member;
        census.own_replicas += is_own;
        census.own_members += is_own && is_member;
        census.is_held_up |= replica->stalled || (!is_member && plan_postpones(view, replica));
        census.own_staying += is_own && !replica->full;
        census.misplaced |= votes && !may_vote(view, replica);
        has_full_voter |= is_own && votes && replica->full;
        has_successor |= is_own && !votes && !replica->full;
    }
    census.moves = has_full_voter && has_successor && census.running_voters == m->voter_count &&
                   m->voter_count >= census.wanted.voters;
    return census;
}

/* The number of voters that remains when those without a drive are left out. That is done only if
 * three are left, or if the host now has fewer drives. */
static uint32_t size_after_shrinking(const struct plan_view *view, const struct census *census)
{
    uint32_t voters = view->membership.voter_count;
    uint32_t running = census->running_voters;
    uint32_t wanted = census->wanted.voters;
    uint32_t listed = plan_wanted_of(view->drives).voters;
    if (plan_spans_hosts(view) || running < wanted || (listed >= voters && running < 3))
        return voters;
    return MIN(running, wanted > listed ? wanted : listed);
}

static uint32_t choose_size(const struct plan_view *view, const struct census *census)
{
    if (plan_spans_hosts(view))
        return census->wanted.voters;
    if (census->misplaced)
        return 1; /* the votes first return to the leader's host */
    if (census->running_voters < census->wanted.voters)
        return census->wanted.voters;
    return view->shrinks ? size_after_shrinking(view, census) : view->membership.voter_count;
}

struct plan_status plan_assess(const struct plan_view *view)
{
    struct census census = take_census(view);
    uint32_t voters = view->membership.voter_count;
    uint32_t wanted = census.wanted.voters + census.wanted.learners;
    uint32_t hosts = plan_is_capped(view) ? PLAN_REPLICA_HOSTS_MAX : plan_hosts_remaining(view);
    /* A single host does not wait for a lost drive, since nothing else could take its place. */
    uint32_t awaited = view->hosts == 1 ? census.running_voters : voters;
    return (struct plan_status){
        .complete = census.current_voters >= census.wanted.voters &&
                    census.current_voters == awaited && census.current_members >= wanted &&
                    census.current_members >= hosts,
        .misses_voter = census.running_voters < voters,
        .moves = census.moves,
        .is_held_up = census.is_held_up,
        .shrinks = size_after_shrinking(view, &census) < voters,
        .makes = !plan_spans_hosts(view) && !census.misplaced && view->place &&
                 (census.own_replicas < wanted + census.moves ||
                  (census.wanted.learners > 0 && census.own_staying < wanted))};
}

/* --- where: the cost of a set of voters --- */

/* An unknown domain (0) counts as shared. Otherwise a host that was just replaced, and so has left
 * the layout, would look like the best location for a voter until its heartbeat expires. */
static bool may_share_domain(uint8_t a, uint8_t b)
{
    return a == 0 || b == 0 || a == b;
}

/* Lower is better. In order of importance: voters that are gone (NULL), pairs of voters that share
 * a zone, pairs that share a rack, and voters on full drives. The fewest pairs also means the
 * fewest voters in any one domain. */
static uint32_t voter_cost(const struct plan_replica *const *voters, uint32_t count)
{
    uint32_t gone = 0;
    uint32_t pairs[2] = {0};
    uint32_t full = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct plan_replica *voter = voters[i];
        gone += voter == NULL || voter->overdue;
        full += voter != NULL && voter->full;
        for (uint32_t j = 0; voter != NULL && j < i; j++) {
            const struct plan_replica *other = voters[j];
            for (unsigned level = 0; other != NULL && level < 2; level++)
                pairs[level] += may_share_domain(voter->domains[level], other->domains[level]);
        }
    }
    return gone << 24 | pairs[0] << 16 | pairs[1] << 8 | full;
}

struct exchange {
    uint32_t gain; /* 0: there is none */
    uint32_t at;   /* of the voter, in the membership */
    const struct plan_replica *successor;
};

/* The voter that `candidate` best replaces. Every exchange lowers the cost or fulfils the hint, so
 * exchanges end. A domain with too many voters has one besides the leader to give up, so the leader
 * is replaced only to leave its drive, and last. */
static struct exchange find_exchange(const struct plan_view *view,
                                     const struct plan_replica *candidate)
{
    const struct raft_membership *m = &view->membership;
    const struct plan_replica *voters[RAFT_VOTERS_MAX] = {0};
    for (uint32_t i = 0; i < m->voter_count; i++)
        voters[i] = plan_find(view, m->voters[i]);
    const struct plan_replica *neighbor =
        counts_by_drive(view, candidate) ? NULL : plan_find_voter_on(view, candidate->host);
    const struct plan_replica *hinted =
        candidate->host == view->hints.to_host ? plan_find_hinted_voter(view) : NULL;
    uint32_t before = voter_cost(voters, m->voter_count);
    struct exchange best = {.successor = candidate};
    for (uint32_t i = 0; i < m->voter_count; i++) {
        const struct plan_replica *voter = voters[i];
        bool leads = m->voters[i] == view->leader;
        if ((neighbor != NULL && voter != neighbor) || (leads && plan_spans_hosts(view)))
            continue;
        voters[i] = candidate;
        uint32_t cost = voter_cost(voters, m->voter_count);
        voters[i] = voter;
        uint32_t gain = cost < before ? 4 * (before - cost) - leads : 0;
        gain += cost <= before && hinted != NULL && voter == hinted;
        if (gain > best.gain)
            best = (struct exchange){.gain = gain, .at = i, .successor = candidate};
    }
    return best;
}

/* --- voters --- */

static void add_voter(const struct plan_view *view, struct raft_membership *target, uint64_t id,
                      uint32_t size)
{
    const struct plan_replica *replica = plan_find(view, id);
    if (replica != NULL && may_vote(view, replica) && target->voter_count < size &&
        !raft_membership_is_voter(target, id) && find_neighbor(view, target, replica) == NULL)
        target->voters[target->voter_count++] = id;
}

/* Whether there are `size` voters already, all running, permitted and in separate domains. */
static bool voters_fit(const struct plan_view *view, uint32_t size)
{
    struct raft_membership kept = {0};
    for (uint32_t i = 0; i < view->membership.voter_count; i++)
        add_voter(view, &kept, view->membership.voters[i], size);
    return kept.voter_count == size && view->membership.voter_count == size;
}

/* Choose `size` voters: the leader, then current voters, then current learners. Voters that lag or
 * are silent only fill up, and never form the majority. False: there are not that many. */
static bool choose_voters(const struct plan_view *view, uint32_t size, struct raft_membership *out)
{
    const struct raft_membership *m = &view->membership;
    struct raft_membership target = {0};
    add_voter(view, &target, view->leader, size);
    for (uint32_t i = 0; i < m->voter_count + m->learner_count; i++) {
        if (plan_is_current(view, member_at(m, i)))
            add_voter(view, &target, member_at(m, i), size);
    }
    bool has_majority = target.voter_count > size / 2;
    for (uint32_t i = 0; i < m->voter_count; i++)
        add_voter(view, &target, m->voters[i], size);
    if (!has_majority || target.voter_count < size)
        return false;
    *out = target;
    return true;
}

/* Choose other voters if the present ones are too few, too many or not permitted. All votes move in
 * one joint change. On the way to five hosts a group stops at three voters, never at an even
 * number, which tolerates no more failures than one less. */
static bool resize(const struct plan_view *view, const struct census *census,
                   struct raft_membership *out)
{
    uint32_t size = choose_size(view, census);
    if (voters_fit(view, size))
        return false;
    if (choose_voters(view, size, out))
        return true;
    bool grows = plan_spans_hosts(view) && !census->misplaced && view->membership.voter_count <= 3;
    return grows && !voters_fit(view, 3) && choose_voters(view, 3, out);
}

static bool stays_on_host(const struct plan_view *view, struct exchange exchange)
{
    const struct plan_replica *voter = plan_find(view, view->membership.voters[exchange.at]);
    return voter != NULL && voter->host == exchange.successor->host;
}

/* The best exchange of a voter for a current learner. A move within a host discards the former
 * replica, so it waits until the group has its full size. */
static struct exchange choose_exchange(const struct plan_view *view, const struct census *census)
{
    const struct raft_membership *m = &view->membership;
    struct exchange best = {0};
    for (uint32_t i = 0; i < m->learner_count; i++) {
        const struct plan_replica *learner = plan_find(view, m->learners[i]);
        if (!plan_is_current(view, m->learners[i]) || !may_vote(view, learner))
            continue;
        struct exchange exchange = find_exchange(view, learner);
        if (exchange.gain > best.gain &&
            (m->voter_count >= census->wanted.voters || !stays_on_host(view, exchange)))
            best = exchange;
    }
    return best;
}

/* --- the cap (I75) ---
 *
 * With more than five hosts, five have a voter and the others have nothing. A voter is replaced by
 * inviting a spare host, whose copy joins as a learner, catches up and is exchanged for the voter,
 * which is then removed and deleted. */

/* One replica of each host that has one for which no successor is sought. */
struct holders {
    uint32_t count;
    const struct plan_replica *of[PLAN_REPLICAS_MAX];
};

static bool holds(const struct holders *holders, uint64_t host)
{
    for (uint32_t i = 0; i < holders->count; i++) {
        if (holders->of[i]->host == host)
            return true;
    }
    return false;
}

/* With `counts_joining`, replicas that are about to become members count too. */
static struct holders list_holders(const struct plan_view *view, bool counts_joining)
{
    struct holders holders = {0};
    for (uint32_t i = 0; i < view->replica_count; i++) {
        const struct plan_replica *replica = &view->replicas[i];
        bool joins = counts_joining && !replica->silent && !replica->retiring;
        if (replica->runs && !replica->overdue && !replica->leaving &&
            (joins || raft_membership_has(&view->membership, replica->id)) &&
            !holds(&holders, replica->host))
            holders.of[holders.count++] = replica;
    }
    return holders;
}

/* Whether the cap leaves a replica that is no voter a use as a learner. */
static bool fits_under_cap(const struct plan_view *view, const struct plan_replica *replica)
{
    /* Its host ignores this leader, so it would neither serve nor delete the replica. As a learner
     * it rejects the leader's entries, which starts an election for a later term. */
    if (replica->ahead)
        return true;
    if (replica->leaving)
        return false;
    if (!plan_is_capped(view) || plan_find_voter_on(view, replica->host) != NULL)
        return true; /* the latter: a voter moves to another drive of its host */
    if (replica->overdue)
        return false;
    struct holders members = list_holders(view, false);
    uint32_t others = members.count - holds(&members, replica->host);
    return others < PLAN_REPLICA_HOSTS_MAX || find_exchange(view, replica).gain > 0;
}

/* Ranks `candidate` as an addition to the holders or, if there are five, as a replacement for one.
 * Lower is better; UINT32_MAX: it is of no use. */
static uint32_t cost_with(const struct plan_view *view, struct holders *holders,
                          const struct plan_replica *candidate)
{
    if (holds(holders, candidate->host))
        return UINT32_MAX;
    if (holders->count == PLAN_REPLICA_HOSTS_MAX)
        return UINT32_MAX - find_exchange(view, candidate).gain;
    holders->of[holders->count] = candidate;
    return voter_cost(holders->of, holders->count + 1);
}

/* The best spare host. A copy that has begun is finished, and an invitation stands among equals.
 * False: none is of use. */
static bool choose_spare(const struct plan_view *view, struct holders holders,
                         struct plan_replica *out)
{
    uint64_t best_rank = UINT64_MAX;
    for (uint32_t i = 0; i < view->spare_count; i++) {
        const struct plan_spare *spare = &view->spares[i];
        struct plan_replica candidate = {.host = spare->host,
                                         .runs = true,
                                         .full = spare->full,
                                         .domains = {spare->domains[0], spare->domains[1]}};
        uint32_t cost = cost_with(view, &holders, &candidate);
        uint64_t rank = (uint64_t)!spare->copying << 33 | (uint64_t)cost << 1 | !spare->invited;
        if (cost != UINT32_MAX && rank < best_rank) {
            *out = candidate;
            best_rank = rank;
        }
    }
    return best_rank != UINT64_MAX;
}

/* Five online voters and nothing else. They need not keep up: one on a full drive cannot. */
static bool is_at_rest(const struct plan_view *view, const struct holders *holders)
{
    for (uint32_t i = 0; i < holders->count; i++) {
        if (holders->of[i]->silent ||
            !raft_membership_is_voter(&view->membership, holders->of[i]->id))
            return false;
    }
    return holders->count == PLAN_REPLICA_HOSTS_MAX && view->membership.learner_count == 0;
}

struct plan_invitations plan_invite(const struct plan_view *view)
{
    struct plan_invitations chosen = {0};
    struct plan_replica added[PLAN_REPLICA_HOSTS_MAX];
    if (!plan_is_capped(view))
        return chosen;
    struct holders holders = list_holders(view, true);
    /* A sixth replica improves a group at rest, by one exchange at a time. */
    uint32_t holders_max = PLAN_REPLICA_HOSTS_MAX + is_at_rest(view, &holders);
    while (holders.count < holders_max && chosen.count < PLAN_REPLICA_HOSTS_MAX &&
           choose_spare(view, holders, &added[chosen.count])) {
        holders.of[holders.count++] = &added[chosen.count];
        chosen.hosts[chosen.count] = added[chosen.count].host;
        chosen.count++;
    }
    return chosen;
}

/* --- learners --- */

bool plan_moves_within_host(const struct plan_view *view, uint64_t host)
{
    const struct raft_membership *m = &view->membership;
    uint32_t running = 0;
    bool must_move = false;
    for (uint32_t i = 0; i < view->replica_count; i++) {
        const struct plan_replica *replica = &view->replicas[i];
        if (replica->host != host || !replica->runs)
            continue;
        running++;
        must_move =
            replica->full && (!plan_is_capped(view) || raft_membership_is_voter(m, replica->id));
    }
    return running == 1 && must_move;
}

/* A sole voter has let go of a learner on its own host, and that has no successor. */
static bool misses_own_learner(const struct plan_view *view)
{
    struct census census = take_census(view);
    return view->membership.voter_count == 1 &&
           census.own_members < census.wanted.voters + census.wanted.learners;
}

bool plan_postpones(const struct plan_view *view, const struct plan_replica *outsider)
{
    return outsider->unfit && view->membership.voter_count == 1;
}

bool plan_admits(const struct plan_view *view, const struct plan_replica *outsider)
{
    if (counts_by_drive(view, outsider))
        return outsider->joins || misses_own_learner(view);
    const struct plan_replica *neighbor = find_neighbor(view, &view->membership, outsider);
    bool relieves = neighbor != NULL && neighbor->full && !outsider->full;
    return (neighbor == NULL || relieves) && fits_under_cap(view, outsider);
}

static void add_learner(const struct plan_view *view, struct raft_membership *target, uint64_t id)
{
    const struct plan_replica *replica = plan_find(view, id);
    /* A sole voter commits nothing without its learners. */
    if (replica != NULL && !(plan_is_absent(replica) && target->voter_count == 1) &&
        !raft_membership_is_voter(target, id) && target->learner_count < RAFT_LEARNERS_MAX)
        target->learners[target->learner_count++] = id;
}

/* Give `target` the present learners that it can keep. */
static void keep_learners(const struct plan_view *view, struct raft_membership *target)
{
    target->learner_count = 0;
    for (uint32_t i = 0; i < view->membership.learner_count; i++)
        add_learner(view, target, view->membership.learners[i]);
}

/* A former voter becomes a learner, unless its failure domain has another member. */
static void demote_voters(const struct plan_view *view, struct raft_membership *target)
{
    for (uint32_t i = 0; i < view->membership.voter_count; i++) {
        const struct plan_replica *voter = plan_find(view, view->membership.voters[i]);
        if (voter != NULL && find_neighbor(view, target, voter) == NULL)
            add_learner(view, target, voter->id);
    }
}

/* While a voter is in doubt, a learner that works is kept: it may be the successor. */
static bool is_surplus(const struct plan_view *view, const struct census *census,
                       const struct raft_membership *members, const struct plan_replica *learner)
{
    uint32_t voters = members->voter_count;
    bool has_size = voters >= census->wanted.voters;
    if (counts_by_drive(view, learner)) {
        uint32_t own_learners = 0;
        for (uint32_t i = 0; i < members->learner_count; i++) {
            const struct plan_replica *other = plan_find(view, members->learners[i]);
            /* Those that are to leave their drives go first. */
            own_learners += counts_by_drive(view, other) && (learner->full || !other->full);
        }
        /* Its drive filled up before it could take the place of a voter. */
        bool is_useless = census->wanted.learners == 0 && learner->full;
        return has_size && census->running_voters == voters &&
               (is_useless || own_learners > census->wanted.learners + census->moves);
    }
    /* A host needs a second replica only to relieve one that is on a full drive. The leader's host
     * keeps its copies until the group has grown. */
    bool may_go = !learner->silent && (has_size || learner->host != view->own_host);
    const struct plan_replica *other = find_neighbor(view, members, learner);
    if (other != NULL && may_go && (!other->full || learner->full) &&
        (other->ready || raft_membership_is_voter(members, other->id)))
        return true;
    bool are_current = has_size && census->current_voters == voters;
    return (are_current || learner->overdue) && !fits_under_cap(view, learner);
}

static void drop_surplus(const struct plan_view *view, const struct census *census,
                         struct raft_membership *target)
{
    for (uint32_t at = target->learner_count; at-- > 0;) {
        if (!is_surplus(view, census, target, plan_find(view, target->learners[at])))
            continue;
        target->learner_count--;
        for (uint32_t i = at; i < target->learner_count; i++)
            target->learners[i] = target->learners[i + 1];
    }
}

/* --- the choice --- */

struct plan_choice plan_choose_survivors(const struct plan_view *view)
{
    struct plan_choice choice = {.members = view->membership};
    keep_learners(view, &choice.members);
    if (choice.members.learner_count < view->membership.learner_count)
        choice.why = "a learner is missing";
    return choice;
}

struct plan_choice plan_choose(const struct plan_view *view)
{
    struct census census = take_census(view);
    struct plan_choice choice = plan_choose_survivors(view);
    struct raft_membership *target = &choice.members;
    if (choice.why != NULL)
        return choice;
    if (resize(view, &census, target)) {
        keep_learners(view, target);
        demote_voters(view, target);
        choice.why = "the voters are being adjusted to the hosts and drives";
        return choice;
    }
    choice.waits = census.misplaced ||
                   (!plan_spans_hosts(view) && census.running_voters < census.wanted.voters);
    if (census.misplaced)
        return choice;
    struct exchange exchange = choose_exchange(view, &census);
    if (exchange.gain > 0) {
        target->voters[exchange.at] = exchange.successor->id;
        keep_learners(view, target);
        choice.why = "a voter is moving to a better drive";
        if (stays_on_host(view, exchange))
            return choice;
        demote_voters(view, target);
        choice.why = "a learner is a better location for a voter";
        return choice;
    }
    drop_surplus(view, &census, target);
    if (target->learner_count < view->membership.learner_count)
        choice.why = "a learner is no longer needed";
    return choice;
}
