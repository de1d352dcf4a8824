/* See acceptor_placement.h. */
#include "acceptor_placement.h"

enum { ACCEPTORS_MIN = 3, RANK_COUNT = 8 };

/* An acceptor is on one drive, so it is lost with that drive as it is with its host. */
static uint32_t tolerated_failures(const struct acceptor_layout *layout)
{
    uint32_t hosts = 0;
    for (uint32_t i = 0; i < layout->count; i++)
        hosts += layout->of[i].stores_data;
    uint32_t failures = hosts >= 5 ? 2 : 1;
    if (layout->parity_shards > failures)
        failures = layout->parity_shards;
    if (layout->voter_count / 2 > failures)
        failures = layout->voter_count / 2;
    return failures < REGISTER_ACCEPTORS_MAX / 2 ? failures : REGISTER_ACCEPTORS_MAX / 2;
}

/* Lower is better. Hosts without a voter are the ones that outlast a lost majority. */
static unsigned rank_of(const struct acceptor_candidate *candidate)
{
    return (candidate->is_available ? 0 : 4) + (candidate->is_voter ? 2 : 0) +
           (candidate->is_acceptor ? 0 : 1);
}

static struct acceptor_set take_storage_hosts(const struct acceptor_layout *layout, uint32_t count)
{
    struct acceptor_set set = {0};
    uint8_t in_domain[UINT8_MAX + 1] = {0};
    uint32_t in_domain_max = layout->tolerates_domain ? count / 2 : count;
    for (unsigned rank = 0; rank < RANK_COUNT; rank++) {
        for (uint32_t i = 0; i < layout->count && set.count < count; i++) {
            const struct acceptor_candidate *candidate = &layout->of[i];
            if (!candidate->stores_data || rank_of(candidate) != rank ||
                in_domain[candidate->domain] == in_domain_max)
                continue;
            in_domain[candidate->domain]++;
            set.of[set.count++].host = candidate->host;
        }
    }
    return set;
}

static struct acceptor_set take_voters(const struct acceptor_layout *layout)
{
    struct acceptor_set set = {0};
    for (uint32_t i = 0; i < layout->count && set.count < REGISTER_ACCEPTORS_MAX; i++) {
        if (layout->of[i].is_voter)
            set.of[set.count++].host = layout->of[i].host;
    }
    return set.count >= ACCEPTORS_MIN ? set : (struct acceptor_set){0};
}

struct acceptor_set acceptors_place(const struct acceptor_layout *layout)
{
    uint32_t count_min = 2 * tolerated_failures(layout) + 1;
    for (uint32_t count = REGISTER_ACCEPTORS_MAX; count >= count_min; count -= 2) {
        struct acceptor_set set = take_storage_hosts(layout, count);
        if (set.count == count)
            return set;
    }
    return take_voters(layout);
}
