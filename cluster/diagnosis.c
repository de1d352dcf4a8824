/* See cluster/diagnosis.h. */
#include "cluster/diagnosis.h"

#include "base/mem.h"
#include "rpc/gateway_id.h"

#include <assert.h>

enum { AVOIDED_SHARE = 10 };

const char *link_health_name(enum link_health state)
{
    static const char *const names[] = {"ok", "slow", "lossy", "down", "mtu"};
    static_assert(sizeof names / sizeof names[0] == LINK_MTU + 1);
    return names[state];
}

bool symptoms_are_empty(const struct symptoms *symptoms)
{
    return !symptoms->is_slow && !symptoms->is_busy && symptoms->slow_replica[0] == '\0' &&
           symptoms->link_count == 0 && symptoms->slow_peer_count == 0;
}

void symptoms_walk(struct codec *codec, struct symptoms *symptoms)
{
    CODEC_FLAGS(codec, &symptoms->is_slow, &symptoms->is_busy);
    codec_text(codec, symptoms->slow_replica, sizeof symptoms->slow_replica);
    codec_count(codec, &symptoms->link_count, SYMPTOM_LINKS_MAX, sizeof(uint64_t) + 1);
    for (uint32_t i = 0; i < symptoms->link_count; i++) {
        codec_u64(codec, &symptoms->links[i].peer);
        CODEC_NUMBER(codec, symptoms->links[i].state, LINK_MTU);
    }
    codec_count(codec, &symptoms->slow_peer_count, SYMPTOM_PEERS_MAX, sizeof(uint64_t));
    for (uint32_t i = 0; i < symptoms->slow_peer_count; i++)
        codec_u64(codec, &symptoms->slow_peers[i]);
}

void diagnosis_free(struct diagnosis *diagnosis)
{
    mem_free(diagnosis);
}

const struct host_diagnosis *diagnosis_find(const struct diagnosis *diagnosis, uint64_t node_id)
{
    for (uint32_t i = 0; i < diagnosis->host_count; i++) {
        if (diagnosis->hosts[i].node_id == node_id)
            return &diagnosis->hosts[i];
    }
    return NULL;
}

const struct host_diagnosis *diagnosis_blame(const struct diagnosis *diagnosis,
                                             const struct link_diagnosis *link)
{
    for (unsigned i = 0; i < 2; i++) {
        if (diagnosis->hosts[link->ends[i]].network != LINK_OK)
            return &diagnosis->hosts[link->ends[i]];
    }
    return NULL;
}

void diagnosis_set_symptoms(struct diagnosis *diagnosis, uint64_t node_id,
                            const struct symptoms *symptoms)
{
    const struct host_diagnosis *host = diagnosis_find(diagnosis, node_id);
    if (host != NULL)
        diagnosis->hosts[host - diagnosis->hosts].symptoms = *symptoms;
    if (host != NULL || !node_id_is_gateway(node_id))
        return;
    uint32_t at = 0;
    while (at < diagnosis->gateway_count && diagnosis->gateways[at].node_id != node_id)
        at++;
    if (at == diagnosis->gateway_count && at < DIAGNOSIS_GATEWAYS_MAX && symptoms->link_count > 0)
        diagnosis->gateway_count++;
    if (at < diagnosis->gateway_count)
        diagnosis->gateways[at] = (struct gateway_diagnosis){node_id, *symptoms};
}

/* I530: a host that is not heard reports nothing about itself. Behind a proxy, which accepts
 * connections at once, a host that fills its own links would look slow too. */
static void mark_slow_hosts(struct diagnosis *diagnosis)
{
    for (uint32_t i = 0; i < diagnosis->host_count; i++) {
        const struct symptoms *symptoms = &diagnosis->hosts[i].symptoms;
        diagnosis->hosts[i].is_slow |= symptoms->is_slow;
        for (uint32_t j = 0; !symptoms->is_slow && j < symptoms->slow_peer_count; j++) {
            const struct host_diagnosis *peer = diagnosis_find(diagnosis, symptoms->slow_peers[j]);
            if (peer != NULL && !peer->symptoms.is_busy)
                diagnosis->hosts[peer - diagnosis->hosts].is_slow = true;
        }
    }
    diagnosis->are_all_slow = diagnosis->host_count > 0;
    for (uint32_t i = 0; i < diagnosis->host_count; i++)
        diagnosis->are_all_slow &= diagnosis->hosts[i].is_slow;
}

static void add_link(struct diagnosis *diagnosis, uint32_t from, struct link_symptom symptom)
{
    const struct host_diagnosis *peer = diagnosis_find(diagnosis, symptom.peer);
    if (peer == NULL || peer == &diagnosis->hosts[from] ||
        diagnosis->link_count == DIAGNOSIS_LINKS_MAX)
        return;
    if (symptom.state < LINK_DOWN && (peer->is_slow || diagnosis->hosts[from].is_slow))
        return;
    uint32_t to = (uint32_t)(peer - diagnosis->hosts);
    struct link_diagnosis link = {{from < to ? from : to, from < to ? to : from}, symptom.state};
    for (uint32_t i = 0; i < diagnosis->link_count; i++) {
        if (memcmp(diagnosis->links[i].ends, link.ends, sizeof link.ends) == 0)
            return;
    }
    diagnosis->links[diagnosis->link_count++] = link;
    diagnosis->hosts[from].bad_links++;
    diagnosis->hosts[to].bad_links++;
}

/* The report of one end suffices: the other may not be heard. */
static void list_links(struct diagnosis *diagnosis, enum link_health state)
{
    for (uint32_t i = 0; i < diagnosis->host_count; i++) {
        const struct symptoms *symptoms = &diagnosis->hosts[i].symptoms;
        for (uint32_t j = 0; j < symptoms->link_count; j++) {
            if (symptoms->links[j].state == state)
                add_link(diagnosis, i, symptoms->links[j]);
        }
    }
}

/* A host is to blame if it has at least twice as many bad links as each of their other ends. */
static enum link_health assess_network(const struct diagnosis *diagnosis, uint32_t host)
{
    enum link_health worst = LINK_OK;
    for (uint32_t i = 0; i < diagnosis->link_count; i++) {
        const struct link_diagnosis *link = &diagnosis->links[i];
        if (link->ends[0] != host && link->ends[1] != host)
            continue;
        uint32_t other = link->ends[link->ends[0] == host];
        if (2 * diagnosis->hosts[other].bad_links > diagnosis->hosts[host].bad_links)
            return LINK_OK;
        worst = link->state > worst ? link->state : worst;
    }
    return worst;
}

static void mark_broken_links(struct diagnosis *diagnosis)
{
    for (uint32_t i = 0; i < diagnosis->link_count && diagnosis->links[i].state >= LINK_DOWN; i++) {
        const struct host_diagnosis *blamed = diagnosis_blame(diagnosis, &diagnosis->links[i]);
        for (unsigned end = 0; end < 2; end++) {
            struct host_diagnosis *host = &diagnosis->hosts[diagnosis->links[i].ends[end]];
            host->has_broken_link |= blamed == NULL || blamed == host;
        }
    }
}

static void remove_explained_links(const struct diagnosis *diagnosis, struct symptoms *gateway)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < gateway->link_count; i++) {
        struct link_symptom link = gateway->links[i];
        const struct host_diagnosis *peer = diagnosis_find(diagnosis, link.peer);
        if (peer != NULL && link.state > peer->network &&
            (link.state >= LINK_DOWN || !peer->is_slow))
            gateway->links[kept++] = link;
    }
    gateway->link_count = kept;
}

/* Links that a host fills by itself work, and those that are down delay nobody. */
static bool delays_others(const struct host_diagnosis *host)
{
    bool is_degraded = host->network == LINK_SLOW || host->network == LINK_LOSSY;
    return host->is_slow || host->network == LINK_MTU || (is_degraded && !host->symptoms.is_busy);
}

void diagnose(struct diagnosis *diagnosis)
{
    assert(diagnosis->link_count == 0);
    mark_slow_hosts(diagnosis);
    for (enum link_health state = LINK_MTU; state != LINK_OK; state--)
        list_links(diagnosis, state);
    uint32_t delaying = 0;
    for (uint32_t i = 0; i < diagnosis->host_count; i++) {
        struct host_diagnosis *host = &diagnosis->hosts[i];
        host->network = assess_network(diagnosis, i);
        delaying += delays_others(host);
    }
    mark_broken_links(diagnosis);
    for (uint32_t i = 0; i < diagnosis->gateway_count; i++)
        remove_explained_links(diagnosis, &diagnosis->gateways[i].symptoms);
    bool are_few = delaying == 1 || delaying <= diagnosis->host_count / AVOIDED_SHARE;
    for (uint32_t i = 0; i < diagnosis->host_count; i++)
        diagnosis->hosts[i].is_avoided =
            are_few && !diagnosis->are_all_slow && delays_others(&diagnosis->hosts[i]);
}

uint32_t diagnosis_count_cut_off(const struct diagnosis *diagnosis, uint64_t viewer)
{
    bool is_unreachable[CLUSTER_HOSTS_MAX] = {false};
    uint32_t counts[CLUSTER_HOSTS_MAX] = {0}, most = 0, broken = 0;
    for (; broken < diagnosis->link_count && diagnosis->links[broken].state >= LINK_DOWN;
         broken++) {
        const uint32_t *ends = diagnosis->links[broken].ends;
        for (unsigned end = 0; end < 2; end++)
            is_unreachable[ends[!end]] |= diagnosis->hosts[ends[end]].node_id == viewer;
    }
    for (uint32_t i = 0; i < broken; i++) {
        const uint32_t *ends = diagnosis->links[i].ends;
        if (is_unreachable[ends[0]] || is_unreachable[ends[1]])
            continue;
        for (unsigned end = 0; end < 2; end++) {
            if (diagnosis->hosts[ends[end]].network == LINK_OK && ++counts[ends[end]] > most)
                most = counts[ends[end]];
        }
    }
    return most;
}
