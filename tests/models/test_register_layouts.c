/* Which hosts are the acceptors of the register (register.h), checked by enumerating layouts.
 *
 * A cluster neither starts nor serves without a majority of the acceptors. That cannot be avoided:
 * if a majority of the voters could serve alone, it could also serve behind a partition. The
 * acceptors must therefore keep their majority through every failure that docs/operate/clusters.md
 * and docs/operate/roles.md promise to tolerate. Let f be the number of storage hosts that may
 * fail.
 *
 *  1. Use the largest n of 7, 5 and 3 for which n storage hosts satisfy rules 2 and 3. Each has one
 *     acceptor. Hosts without a voter of the root group come first.
 *  2. n >= 2f + 1.
 *  3. If the cluster tolerates the loss of a zone, or else of a rack, none has more than
 *     (n - 1) / 2 acceptors.
 *  4. The acceptors must keep their majority after the loss of a bare majority of the voters, or
 *     the operator would have to override the register in the very case that it is for. Votes move,
 *     so this must hold for the n hosts of which fewest have the meta role, even if those all vote.
 *  5. If there is no such n, the cluster has no register.
 *
 * The model has all hosts online. During a long outage fewer acceptors are used if that tolerates
 * more further failures.
 *
 * Unless rule 3 interferes, there is a register from seven servers on, and with separate roles if
 * rule 2 allows. From nine servers on, and with separate roles, it survives the loss of all voters.
 * On up to six servers, no set of hosts both keeps the tolerance and satisfies rule 4. */
#include "model.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { ZONES_MAX = 5, ACCEPTORS_MAX = 7, SERVERS_MAX = 14 };

enum bug {
    BUG_NONE,
    BUG_ANY_STORAGE_HOSTS,    /* up to seven, hosts without a voter first, and no other rule */
    BUG_VOTERS_FIRST,         /* 1 */
    BUG_TOO_FEW,              /* 2 */
    BUG_ZONES_IGNORED,        /* 3 */
    BUG_LOST_WITH_VOTERS,     /* 4 */
    BUG_FOLLOWS_THE_VOTES,    /* 4 */
    BUG_FALLS_BACK_TO_VOTERS, /* 5 */
    BUG_COUNT,
};

struct zone {
    unsigned servers, meta_hosts, storage_hosts;
};

/* Sets of hosts. A cluster without labels has one zone. */
struct layout {
    uint64_t meta, storage, voters; /* a server is in the first two */
    uint64_t zones[ZONES_MAX];
    unsigned storage_tolerance;
};

/* --- what the manual promises --- */

static unsigned tolerance_of(unsigned hosts)
{
    return hosts >= 5 ? 2 : hosts >= 3 ? 1 : 0;
}

static bool tolerates_zone(const struct layout *layout)
{
    unsigned storage_zones = 0;
    for (unsigned i = 0; i < ZONES_MAX; i++) {
        storage_zones += (layout->zones[i] & layout->storage) != 0;
        if (!set_has_majority(~layout->zones[i], layout->voters))
            return false;
    }
    return storage_zones >= 3;
}

/* Meta hosts and storage hosts may fail at the same time. With fewer than three meta hosts, all but
 * the one with the voters may. */
static bool is_tolerated(const struct layout *layout, uint64_t failed)
{
    unsigned meta_tolerance = tolerance_of(set_size(layout->meta));
    bool has_metadata = meta_tolerance == 0 ? (failed & layout->voters) == 0
                                            : set_size(failed & layout->meta) <= meta_tolerance;
    if (has_metadata && set_size(failed & layout->storage) <= layout->storage_tolerance)
        return true;
    for (unsigned i = 0; i < ZONES_MAX; i++)
        if ((failed & ~layout->zones[i]) == 0)
            return tolerates_zone(layout);
    return false;
}

/* --- the placement --- */

static uint64_t take_hosts(const struct layout *layout, uint64_t taken, uint64_t candidates,
                           unsigned count, unsigned per_zone_max)
{
    for (unsigned i = 0; i < ZONES_MAX; i++) {
        uint64_t zone = layout->zones[i];
        for (uint64_t rest = candidates & zone; rest != 0; rest &= rest - 1)
            if (set_size(taken) < count && set_size(taken & zone) < per_zone_max)
                taken |= set_of(set_first(rest));
    }
    return taken;
}

static uint64_t take_storage_hosts(const struct layout *layout, uint64_t first, unsigned count,
                                   unsigned per_zone_max)
{
    uint64_t taken = take_hosts(layout, 0, layout->storage & first, count, per_zone_max);
    return take_hosts(layout, taken, layout->storage & ~first, count, per_zone_max);
}

/* A majority of the acceptors survives the loss of as many of `exposed` as a bare majority of the
 * voters has. */
static bool survives(const struct layout *layout, uint64_t acceptors, uint64_t exposed)
{
    unsigned majority = set_size(layout->voters) / 2 + 1;
    unsigned shared = set_size(acceptors & exposed);
    return 2 * (shared < majority ? shared : majority) < set_size(acceptors);
}

static uint64_t place_acceptors(const struct layout *layout, enum bug bug)
{
    uint64_t first = bug == BUG_VOTERS_FIRST ? layout->voters : ~layout->voters;
    uint64_t exposed = bug == BUG_FOLLOWS_THE_VOTES ? layout->voters : layout->meta;
    if (bug == BUG_ANY_STORAGE_HOSTS)
        return take_storage_hosts(layout, first, ACCEPTORS_MAX, ACCEPTORS_MAX);
    bool is_spread = tolerates_zone(layout) && bug != BUG_ZONES_IGNORED;
    for (unsigned count = ACCEPTORS_MAX; count >= 3; count -= 2) {
        unsigned per_zone_max = is_spread ? count / 2 : count;
        uint64_t best = take_storage_hosts(layout, ~exposed, count, per_zone_max);
        if (set_size(best) == count &&
            (count > 2 * layout->storage_tolerance || bug == BUG_TOO_FEW) &&
            (survives(layout, best, exposed) || bug == BUG_LOST_WITH_VOTERS))
            return take_storage_hosts(layout, first, count, per_zone_max);
    }
    return bug == BUG_FALLS_BACK_TO_VOTERS && set_size(layout->voters) > 1 ? layout->voters : 0;
}

/* --- the properties --- */

/* No tolerated failure takes half of the acceptors. Any part of one is tolerated too, so it is
 * enough to try the smallest sets that would. */
static bool keeps_tolerance(const struct layout *layout, uint64_t acceptors)
{
    unsigned fatal = (set_size(acceptors) + 1) / 2;
    for (uint64_t failed = acceptors; failed != 0; failed = (failed - 1) & acceptors)
        if (set_size(failed) == fatal && is_tolerated(layout, failed))
            return false;
    return true;
}

/* A majority of the acceptors survives the loss of any bare majority of the voters. */
static bool fences_recovery(const struct layout *layout, uint64_t acceptors)
{
    return survives(layout, acceptors, layout->voters);
}

/* What the opening comment claims. */
static bool is_useful(const struct layout *layout, uint64_t acceptors)
{
    unsigned hosts = set_size(layout->storage);
    bool is_separate = (layout->meta & layout->storage) == 0;
    if (acceptors != 0 && !fences_recovery(layout, acceptors))
        return false;
    if (tolerates_zone(layout))
        return true;
    if ((hosts >= 7 && set_size(layout->storage & ~layout->voters) >= 4) ||
        (is_separate && hosts >= 3 && hosts > 2 * layout->storage_tolerance))
        return set_has_majority(~layout->voters, acceptors);
    return hosts < 7 || acceptors != 0;
}

/* --- the enumeration --- */

struct search {
    enum bug bug;
    unsigned layout_count;
    bool has_failed;
    struct layout failed;
    /* By whether the zone is tolerated: bit 1 if some choice of voters has a register, and bit 0 if
     * some has none. */
    unsigned outcomes[2];
};

static void check_layout(struct search *search, const struct layout *layout)
{
    uint64_t acceptors = place_acceptors(layout, search->bug);
    search->layout_count++;
    unsigned *outcomes = &search->outcomes[tolerates_zone(layout)];
    *outcomes |= acceptors != 0 ? 2 : 1;
    if (keeps_tolerance(layout, acceptors) && is_useful(layout, acceptors) && *outcomes != 3)
        return;
    search->has_failed = true;
    search->failed = *layout;
}

/* Every placement of the voters, except that hosts of one zone and role are interchangeable. */
static void place_voters(struct search *search, struct layout *layout, uint64_t candidates,
                         unsigned missing)
{
    if (missing == 0)
        check_layout(search, layout);
    if (missing == 0 || set_size(candidates) < missing || search->has_failed)
        return;
    uint64_t host = set_of(set_first(candidates));
    uint64_t alike = (layout->storage & host) != 0 ? layout->storage : ~layout->storage;
    for (unsigned i = 0; i < ZONES_MAX; i++)
        if ((layout->zones[i] & host) != 0)
            alike &= layout->zones[i];
    layout->voters |= host;
    place_voters(search, layout, candidates & ~host, missing - 1);
    layout->voters &= ~host;
    place_voters(search, layout, candidates & ~alike, missing);
}

static void check_voters(struct search *search, struct layout *layout)
{
    search->outcomes[0] = search->outcomes[1] = 0;
    place_voters(search, layout, layout->meta, 2 * tolerance_of(set_size(layout->meta)) + 1);
}

static uint64_t next_hosts(unsigned *host_count, unsigned count)
{
    *host_count += count;
    return set_of(*host_count) - set_of(*host_count - count);
}

static struct layout layout_of(const struct zone *zones, unsigned zone_count)
{
    struct layout layout = {0};
    unsigned host_count = 0;
    for (unsigned i = 0; i < zone_count; i++) {
        uint64_t servers = next_hosts(&host_count, zones[i].servers);
        uint64_t meta = servers | next_hosts(&host_count, zones[i].meta_hosts);
        uint64_t storage = servers | next_hosts(&host_count, zones[i].storage_hosts);
        layout.meta |= meta;
        layout.storage |= storage;
        layout.zones[i] = meta | storage;
    }
    /* Two hosts continue to serve reads without one of them. */
    unsigned storage_count = set_size(layout.storage);
    layout.storage_tolerance = storage_count == 2 ? 1 : tolerance_of(storage_count);
    return layout;
}

static void check_zones(struct search *search, const struct zone *zones, unsigned zone_count)
{
    struct layout layout = layout_of(zones, zone_count);
    if (layout.storage == 0)
        return;
    check_voters(search, &layout);
    /* With 1+2 or 2+2, the data of three or four hosts tolerates more than is promised. */
    if (set_size(layout.storage) >= 3 && layout.storage_tolerance < 2) {
        layout.storage_tolerance = 2;
        check_voters(search, &layout);
    }
}

/* Every division of up to `left` more servers into more zones, in descending size. */
static void check_servers(struct search *search, struct zone *zones, unsigned count, unsigned left)
{
    unsigned size_max =
        count > 0 && zones[count - 1].servers < left ? zones[count - 1].servers : left;
    for (unsigned size = 1; count < ZONES_MAX && size <= size_max; size++) {
        zones[count] = (struct zone){.servers = size};
        check_zones(search, zones, count + 1);
        check_servers(search, zones, count + 1, left - size);
    }
}

/* Numbers the zones that have fewer hosts of each kind than `end`. */
static struct zone zone_of(unsigned number, struct zone end)
{
    return (struct zone){.servers = number % end.servers,
                         .meta_hosts = number / end.servers % end.meta_hosts,
                         .storage_hosts = number / end.servers / end.meta_hosts};
}

static void check_roles(struct search *search)
{
    struct zone end = {.servers = 9, .meta_hosts = 7, .storage_hosts = 13};
    for (unsigned i = 0; i < end.servers * end.meta_hosts * end.storage_hosts; i++)
        check_zones(search, (struct zone[]){zone_of(i, end)}, 1);
    end = (struct zone){.servers = 2, .meta_hosts = 3, .storage_hosts = 5};
    for (unsigned a = 0; a < end.servers * end.meta_hosts * end.storage_hosts; a++)
        for (unsigned b = 0; b <= a; b++)
            for (unsigned c = 0; c <= b; c++)
                check_zones(search,
                            (struct zone[]){zone_of(a, end), zone_of(b, end), zone_of(c, end)}, 3);
}

static struct search search_layouts(enum bug bug)
{
    struct search search = {.bug = bug};
    struct zone zones[ZONES_MAX];
    check_servers(&search, zones, 0, SERVERS_MAX);
    check_roles(&search);
    return search;
}

/* --- the tests --- */

static void the_acceptors_survive_every_promised_failure(void **unused)
{
    (void)unused;
    struct search search = search_layouts(BUG_NONE);
    const struct layout *failed = &search.failed;
    if (search.has_failed)
        fail_msg("meta=%#" PRIx64 " storage=%#" PRIx64 " voters=%#" PRIx64 " zones=%#" PRIx64
                 ",%#" PRIx64 ",...",
                 failed->meta, failed->storage, failed->voters, failed->zones[0], failed->zones[1]);
    print_message("layouts=%u\n", search.layout_count);
    assert_true(search.layout_count > 0);
}

static void each_deliberate_bug_is_caught(void **unused)
{
    (void)unused;
    for (enum bug bug = BUG_NONE + 1; bug < BUG_COUNT; bug++)
        if (!search_layouts(bug).has_failed)
            fail_msg("bug %d is not caught", (int)bug);
}

static void storage_hosts_alone_would_reduce_the_tolerance(void **unused)
{
    (void)unused;
    static const struct {
        struct zone zones[3];
        uint64_t voters;
    } cases[] = {
        {{{.servers = 2}}, 0x1},
        {{{.servers = 2}, {.servers = 1}, {.servers = 1}}, 0xd},
        {{{.servers = 3}, {.servers = 2}, {.servers = 1}}, 0x3b},
        {{{.servers = 4}, {.servers = 2}, {.servers = 1}}, 0x73},
        {{{.meta_hosts = 3, .storage_hosts = 2}}, 0x7},
    };
    for (unsigned i = 0; i < COUNT_OF(cases); i++) {
        struct layout layout = layout_of(cases[i].zones, 3);
        layout.voters = cases[i].voters;
        assert_false(keeps_tolerance(&layout, place_acceptors(&layout, BUG_ANY_STORAGE_HOSTS)));
        assert_true(keeps_tolerance(&layout, place_acceptors(&layout, BUG_NONE)));
    }
}

static void no_placement_on_up_to_six_servers_fences_every_recovery(void **unused)
{
    (void)unused;
    for (unsigned servers = 1; servers <= 6; servers++) {
        struct layout layout = layout_of(&(struct zone){.servers = servers}, 1);
        layout.voters = set_of(2 * tolerance_of(servers) + 1) - 1;
        for (uint64_t acceptors = 1; acceptors < set_of(servers); acceptors++)
            assert_false(keeps_tolerance(&layout, acceptors) &&
                         fences_recovery(&layout, acceptors));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_acceptors_survive_every_promised_failure),
        cmocka_unit_test(each_deliberate_bug_is_caught),
        cmocka_unit_test(storage_hosts_alone_would_reduce_the_tolerance),
        cmocka_unit_test(no_placement_on_up_to_six_servers_fences_every_recovery),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
