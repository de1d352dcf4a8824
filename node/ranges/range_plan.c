/* See range_plan.h. */
#include "range_plan.h"

#include "meta/large_host.h"

#include <assert.h>

enum {
    NO_HOST = META_HOSTS_MAX,
    IDLE_LOG_BYTES = 6 << 20, /* three segments of the smallest size */
    TRANSFER_CHAINS_MAX = 8, /* of one plan; each transfer delays the writes of its range briefly */
    LOAD_GAIN_MIN = 500, /* operations per second that a transfer must take off the busiest host */
    LOAD_GAIN_SHARE = 5, /* and the least part of its load: a fifth */
};

static uint32_t host_index(const struct range_layout *layout, uint64_t id)
{
    for (uint32_t i = 0; i < layout->host_count; i++) {
        if (layout->hosts[i].id == id)
            return i;
    }
    return NO_HOST;
}

static bool has_voter(const struct range_facts *range, uint64_t host)
{
    for (uint32_t i = 0; i < range->voter_count; i++) {
        if (range->voters[i] == host)
            return true;
    }
    return false;
}

bool range_has_followed_hints(const struct range_facts *range)
{
    const struct range_hints *hints = &range->hints;
    return range->is_settled && (hints->leader_host == 0 || hints->leader_host == range->leader) &&
           (hints->from_host == 0 || !has_voter(range, hints->from_host));
}

static bool takes_hints(const struct range_facts *range)
{
    return range->group != META_ROOT_GROUP && range->is_settled && !range->has_refused_hints &&
           range_hints_are_empty(&range->hints);
}

/* --- splits --- */

uint32_t range_count_max(uint32_t hosts)
{
    uint32_t replicas = hosts < META_VOTERS_WANTED_MAX ? hosts : META_VOTERS_WANTED_MAX;
    if (hosts < RANGE_SPLIT_HOSTS_MIN)
        return 1;
    uint32_t count = RANGE_REPLICAS_PER_HOST_MAX * hosts / replicas;
    return count < META_RANGES_MAX ? count : META_RANGES_MAX;
}

uint32_t range_count_max_of_single_host(uint32_t reactors)
{
    static_assert(RANGE_REACTORS_MAX * META_VOTERS_WANTED_MAX <= RANGE_REPLICAS_PER_HOST_MAX);
    if (reactors < LARGE_HOST_REACTORS_MIN)
        return 1;
    return reactors < RANGE_REACTORS_MAX ? reactors : RANGE_REACTORS_MAX;
}

bool range_count_fills_drives(uint32_t count, uint32_t hosts, uint64_t drive_bytes)
{
    uint64_t replicas =
        hosts > META_VOTERS_WANTED_MAX ? (uint64_t)count * META_VOTERS_WANTED_MAX / hosts : count;
    return drive_bytes != 0 && (replicas + 1) * IDLE_LOG_BYTES > drive_bytes / 2;
}

const struct range_facts *range_plan_split(const struct range_layout *layout,
                                           enum range_split_reason *out_reason)
{
    const struct range_facts *largest = NULL;
    const struct range_facts *hottest = NULL;
    uint32_t splitting = 0;
    for (uint32_t i = 0; i < layout->range_count; i++) {
        const struct range_facts *range = &layout->ranges[i];
        /* A split that waits for an unavailable child must not hold up those of other ranges. */
        bool is_next_down = i + 1 < layout->range_count && layout->ranges[i + 1].leader == 0;
        splitting += range->is_splitting && range->leader != 0 && !is_next_down;
        if (!range->is_settled || range->is_splitting || range->is_indivisible ||
            range->hints.from_host != 0)
            continue;
        if (range->bytes > layout->settings.thresholds[RANGE_SPLIT_BYTES] &&
            (largest == NULL || range->bytes > largest->bytes))
            largest = range;
        if (range->is_hot && (hottest == NULL || range->operations > hottest->operations))
            hottest = range;
    }
    uint32_t for_reactors = range_count_max_of_single_host(layout->reactor_count);
    uint32_t count_max =
        layout->is_single_host ? for_reactors : range_count_max(layout->host_count);
    /* Both halves of a split count until they have dropped each other's rows. */
    if (layout->range_count >= count_max || splitting >= 2 * RANGE_SPLITS_MAX - 1 ||
        range_count_fills_drives(layout->range_count, layout->host_count, layout->drive_bytes))
        return NULL;
    if (layout->range_count >= RANGE_LOAD_SPLITS_PER_HOST * layout->host_count &&
        layout->range_count >= for_reactors)
        hottest = NULL;
    *out_reason = largest != NULL ? SPLIT_BY_SIZE : SPLIT_BY_LOAD;
    return largest != NULL ? largest : hottest;
}

/* --- voters --- */

/* Whether `to` shares a zone or rack with more of the remaining voters than `from` does. */
static bool narrows_spread(const struct range_layout *layout, const struct range_facts *range,
                           uint32_t from, uint32_t to)
{
    for (unsigned level = 0; level < 2; level++) {
        int added = 0;
        for (uint32_t i = 0; i < range->voter_count; i++) {
            uint32_t other = host_index(layout, range->voters[i]);
            if (other == from || other == NO_HOST)
                continue;
            uint8_t domain = layout->hosts[other].domains[level];
            added += domain == layout->hosts[to].domains[level];
            added -= domain == layout->hosts[from].domains[level];
        }
        if (added != 0)
            return added > 0;
    }
    return false;
}

/* Whether the hosts on trial would have a majority, which the range would lose with them. A voter
 * whose host has left the layout may be succeeded by one of them. */
static bool depends_on_trial(const struct range_layout *layout, const struct range_facts *range,
                             uint32_t from, uint32_t to)
{
    uint32_t on_trial = 1;
    for (uint32_t i = 0; i < range->voter_count; i++) {
        uint32_t other = host_index(layout, range->voters[i]);
        on_trial += other != from && (other == NO_HOST || layout->hosts[other].is_on_trial);
    }
    return layout->hosts[to].is_on_trial && on_trial > range->voter_count / 2;
}

/* The smallest range that can make this move; one that `from` leads only if there is no other. */
static struct range_facts *find_movable(struct range_layout *layout, uint32_t from, uint32_t to)
{
    uint64_t from_id = layout->hosts[from].id;
    struct range_facts *best = NULL;
    for (uint32_t i = 0; i < layout->range_count; i++) {
        struct range_facts *range = &layout->ranges[i];
        if (!takes_hints(range) || range->is_splitting || !has_voter(range, from_id) ||
            has_voter(range, layout->hosts[to].id) || narrows_spread(layout, range, from, to) ||
            depends_on_trial(layout, range, from, to))
            continue;
        bool leads = range->leader == from_id;
        if (best == NULL ||
            (leads != (best->leader == from_id) ? !leads : range->bytes < best->bytes))
            best = range;
    }
    return best;
}

/* Move one voter between the two hosts that differ most, of those between which one can move. */
static bool move_voter(struct range_layout *layout, uint32_t counts[NO_HOST + 1])
{
    struct range_facts *best = NULL;
    uint32_t best_from = 0;
    uint32_t best_to = 0;
    uint32_t best_gap = 1;
    for (uint32_t from = 0; from < layout->host_count; from++) {
        for (uint32_t to = 0; to < layout->host_count; to++) {
            if (counts[from] <= counts[to] + best_gap)
                continue;
            struct range_facts *range = find_movable(layout, from, to);
            if (range == NULL)
                continue;
            best = range;
            best_from = from;
            best_to = to;
            best_gap = counts[from] - counts[to];
        }
    }
    if (best == NULL)
        return false;
    best->hints.from_host = layout->hosts[best_from].id;
    best->hints.to_host = layout->hosts[best_to].id;
    counts[best_from]--;
    counts[best_to]++;
    return true;
}

/* Nothing moves while a host is down or a range replaces a voter, because repair comes first. The
 * voters of an unavailable range are not known, and count again when it returns. */
static void balance_voters(struct range_layout *layout)
{
    uint32_t counts[NO_HOST + 1] = {0};
    uint32_t moves = 0;
    for (uint32_t i = 0; i < layout->host_count; i++) {
        if (!layout->hosts[i].is_online)
            return;
    }
    for (uint32_t i = 0; i < layout->range_count; i++) {
        const struct range_facts *range = &layout->ranges[i];
        bool is_moving = range->hints.from_host != 0;
        if (range->leader == 0)
            continue;
        if (!range->is_settled && !is_moving && !range->is_splitting)
            return;
        moves += is_moving;
        for (uint32_t j = 0; j < range->voter_count; j++) {
            if (range->voters[j] != range->hints.from_host)
                counts[host_index(layout, range->voters[j])]++;
        }
        if (is_moving && !has_voter(range, range->hints.to_host))
            counts[host_index(layout, range->hints.to_host)]++;
    }
    while (!layout->is_paused && moves < RANGE_MOVES_MAX && move_voter(layout, counts))
        moves++;
}

/* --- leaders --- */

struct leader_tally {
    uint32_t counts[NO_HOST + 1];
    uint64_t loads[NO_HOST + 1];
    bool has_transfer; /* in progress */
};

static struct leader_tally tally_leaders(const struct range_layout *layout)
{
    struct leader_tally tally = {.has_transfer = false};
    for (uint32_t i = 0; i < layout->range_count; i++) {
        const struct range_facts *range = &layout->ranges[i];
        uint64_t hinted = range->hints.leader_host;
        uint32_t host = host_index(layout, hinted != 0 ? hinted : range->leader);
        tally.counts[host]++;
        tally.loads[host] += range->operations;
        tally.has_transfer |= hinted != 0;
    }
    return tally;
}

/* The index of a range's voter, if its host can lead. */
static uint32_t candidate_of(const struct range_layout *layout, const struct range_facts *range,
                             uint32_t voter)
{
    uint32_t host = host_index(layout, range->voters[voter]);
    return host != NO_HOST && layout->hosts[host].is_online ? host : NO_HOST;
}

/* Only a voter can lead, so a host with too many leaders may reach one with too few only through
 * others, each of which passes a leadership on. This searches breadth first for such a chain. */
static bool transfer_chain(struct range_layout *layout, struct leader_tally *tally, uint32_t source)
{
    struct range_facts *reached_by[META_HOSTS_MAX] = {0};
    uint32_t queue[META_HOSTS_MAX] = {source};
    uint32_t queued = 1;
    uint32_t target = source;
    for (uint32_t at = 0; at < queued && tally->counts[target] + 2 > tally->counts[source]; at++) {
        for (uint32_t i = 0; i < layout->range_count; i++) {
            struct range_facts *range = &layout->ranges[i];
            if (range->leader != layout->hosts[queue[at]].id || !takes_hints(range))
                continue;
            for (uint32_t j = 0; j < range->voter_count; j++) {
                uint32_t host = candidate_of(layout, range, j);
                if (host == NO_HOST || host == source || reached_by[host] != NULL)
                    continue;
                reached_by[host] = range;
                queue[queued++] = host;
                if (tally->counts[host] < tally->counts[target])
                    target = host;
            }
        }
    }
    if (tally->counts[target] + 2 > tally->counts[source])
        return false;
    for (uint32_t host = target; host != source;
         host = host_index(layout, reached_by[host]->leader))
        reached_by[host]->hints.leader_host = layout->hosts[host].id;
    tally->counts[source]--;
    tally->counts[target]++;
    tally->has_transfer = true;
    return true;
}

static bool transfer_by_count(struct range_layout *layout, struct leader_tally *tally)
{
    uint32_t least = UINT32_MAX;
    uint32_t most = 0;
    for (uint32_t i = 0; i < layout->host_count; i++) {
        if (layout->hosts[i].is_online && tally->counts[i] < least)
            least = tally->counts[i];
        if (tally->counts[i] > most)
            most = tally->counts[i];
    }
    for (uint32_t count = most; count >= 2 && count - 2 >= least; count--) {
        for (uint32_t i = 0; i < layout->host_count; i++) {
            if (tally->counts[i] == count && transfer_chain(layout, tally, i))
                return true;
        }
    }
    return false;
}

/* A leadership that leaves the busiest host, and perhaps one that it receives in return. */
struct trade {
    struct range_facts *given, *taken;
    uint32_t partner;
    uint64_t peak; /* the higher load of the two hosts afterwards */
};

static void consider(const struct leader_tally *tally, uint32_t busiest, struct trade trade,
                     struct trade *best)
{
    uint64_t taken = trade.taken != NULL ? trade.taken->operations : 0;
    uint64_t own = tally->loads[busiest] - trade.given->operations + taken;
    uint64_t other = tally->loads[trade.partner] + trade.given->operations - taken;
    trade.peak = own > other ? own : other;
    if (trade.peak < best->peak)
        *best = trade;
}

static void consider_giving(struct range_layout *layout, const struct leader_tally *tally,
                            uint32_t busiest, struct range_facts *given, struct trade *best)
{
    for (uint32_t i = 0; i < given->voter_count; i++) {
        struct trade trade = {.given = given, .partner = candidate_of(layout, given, i)};
        if (trade.partner == NO_HOST || trade.partner == busiest)
            continue;
        if (tally->counts[trade.partner] < tally->counts[busiest])
            consider(tally, busiest, trade, best);
        for (uint32_t j = 0; j < layout->range_count; j++) {
            trade.taken = &layout->ranges[j];
            if (trade.taken->leader == given->voters[i] && takes_hints(trade.taken) &&
                has_voter(trade.taken, given->leader))
                consider(tally, busiest, trade, best);
        }
    }
}

/* Relieve the busiest host without unbalancing the counts. */
static void transfer_by_load(struct range_layout *layout, const struct leader_tally *tally)
{
    uint32_t busiest = 0;
    for (uint32_t i = 1; i < layout->host_count; i++) {
        if (tally->loads[i] > tally->loads[busiest])
            busiest = i;
    }
    uint64_t load = tally->loads[busiest];
    uint64_t gain = load / LOAD_GAIN_SHARE > LOAD_GAIN_MIN ? load / LOAD_GAIN_SHARE : LOAD_GAIN_MIN;
    if (load <= gain)
        return;
    struct trade best = {.peak = load - gain};
    for (uint32_t i = 0; i < layout->range_count; i++) {
        struct range_facts *range = &layout->ranges[i];
        if (range->leader == layout->hosts[busiest].id && takes_hints(range))
            consider_giving(layout, tally, busiest, range, &best);
    }
    if (best.given != NULL)
        best.given->hints.leader_host = layout->hosts[best.partner].id;
    if (best.taken != NULL)
        best.taken->hints.leader_host = layout->hosts[busiest].id;
}

void range_plan_balance(struct range_layout *layout)
{
    assert(layout->host_count <= META_HOSTS_MAX);
    if (layout->host_count < RANGE_SPLIT_HOSTS_MIN)
        return;
    balance_voters(layout);
    struct leader_tally tally = tally_leaders(layout);
    for (unsigned i = 0; i < TRANSFER_CHAINS_MAX && transfer_by_count(layout, &tally); i++)
        ;
    if (!tally.has_transfer && layout->loads_are_steady)
        transfer_by_load(layout, &tally);
}
