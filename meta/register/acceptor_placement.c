/* See acceptor_placement.h. */
#include "acceptor_placement.h"

#include <assert.h>

enum { ACCEPTORS_MIN = 3, RANK_COUNT = 8 };

uint32_t acceptor_layout_voter_hosts(const struct acceptor_layout *layout)
{
    uint32_t hosts = 0;
    for (uint32_t i = 0; i < layout->count; i++)
        hosts += layout->of[i].may_vote;
    return hosts >= 5 ? 5 : hosts >= 3 ? 3 : 1;
}

/* An acceptor is on one drive, so it is lost with that drive as it is with its host. */
static uint32_t tolerated_failures(const struct acceptor_layout *layout)
{
    uint32_t hosts = 0;
    for (uint32_t i = 0; i < layout->count; i++)
        hosts += layout->of[i].stores_data;
    uint32_t failures = hosts >= 5 ? 2 : 1;
    if (layout->parity_shards > failures)
        failures = layout->parity_shards;
    if (acceptor_layout_voter_hosts(layout) / 2 > failures)
        failures = acceptor_layout_voter_hosts(layout) / 2;
    return failures < REGISTER_ACCEPTORS_MAX / 2 ? failures : REGISTER_ACCEPTORS_MAX / 2;
}

/* Lower is better. Hosts without a voter are the ones that outlast a lost majority. An unavailable
 * acceptor may return, whereas an unavailable host cannot be given one. */
static unsigned rank_of(const struct acceptor_candidate *candidate)
{
    if (!candidate->is_available)
        return 4 + (candidate->is_acceptor ? 0 : 2) + (candidate->is_voter ? 1 : 0);
    return (candidate->is_voter ? 2 : 0) + (candidate->is_acceptor ? 0 : 1);
}

static unsigned rank_by_role(const struct acceptor_candidate *candidate)
{
    return candidate->may_vote ? 1 : 0;
}

static struct acceptor_set
take_storage_hosts(const struct acceptor_layout *layout, uint32_t count,
                   unsigned (*ranking)(const struct acceptor_candidate *))
{
    struct acceptor_set set = {0};
    uint8_t in_domain[UINT8_MAX + 1] = {0};
    uint32_t in_domain_max = layout->tolerates_domain ? count / 2 : count;
    for (unsigned rank = 0; rank < RANK_COUNT; rank++) {
        for (uint32_t i = 0; i < layout->count && set.count < count; i++) {
            const struct acceptor_candidate *candidate = &layout->of[i];
            if (!candidate->stores_data || ranking(candidate) != rank ||
                in_domain[candidate->domain] == in_domain_max)
                continue;
            in_domain[candidate->domain]++;
            set.of[set.count++].host = candidate->host;
        }
    }
    return set;
}

/* Any host with the meta role counts as a voter, so that the result stands when votes move. */
static bool can_survive_voters(const struct acceptor_layout *layout, uint32_t count)
{
    struct acceptor_set best = take_storage_hosts(layout, count, rank_by_role);
    uint32_t majority = acceptor_layout_voter_hosts(layout) / 2 + 1;
    uint32_t lost = 0;
    for (uint32_t i = 0; i < layout->count && lost < majority; i++)
        lost += layout->of[i].may_vote && acceptor_set_find_host(&best, layout->of[i].host) != NULL;
    return best.count == count && 2 * lost < count;
}

uint32_t acceptors_count(const struct acceptor_layout *layout)
{
    uint32_t count_min = 2 * tolerated_failures(layout) + 1;
    for (uint32_t count = REGISTER_ACCEPTORS_MAX; count >= count_min; count -= 2) {
        if (can_survive_voters(layout, count))
            return count;
    }
    return 0;
}

/* The number of available acceptors beyond a majority. */
static int margin_of(const struct acceptor_layout *layout, const struct acceptor_set *set)
{
    int available = 0;
    for (uint32_t i = 0; i < layout->count; i++)
        available +=
            layout->of[i].is_available && acceptor_set_find_host(set, layout->of[i].host) != NULL;
    return available - (int)(set->count / 2 + 1);
}

/* The votes move to the survivors of an outage, and the acceptors must then tolerate as much. */
struct acceptor_set acceptors_place(const struct acceptor_layout *layout)
{
    struct acceptor_set best = take_storage_hosts(layout, acceptors_count(layout), rank_of);
    assert(best.count == acceptors_count(layout)); /* I89: the ranking changes only who is chosen */
    uint32_t voter_hosts = acceptor_layout_voter_hosts(layout);
    for (uint32_t count = best.count; count > ACCEPTORS_MIN && count > voter_hosts; count -= 2) {
        struct acceptor_set set = take_storage_hosts(layout, count - 2, rank_of);
        if (set.count == count - 2 && margin_of(layout, &set) > margin_of(layout, &best))
            best = set;
    }
    return best;
}
