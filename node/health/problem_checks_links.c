/* The checks of links, slow hosts and slow replicas; see problem_check.h. */
#include "problem_check.h"

#include "cluster/cluster.h"
#include "link_text.h"
#include "meta/slow_replicas.h"

static const char *address_at(const struct check *check, uint32_t index)
{
    const char *address = check_address_of(check, check->facts->diagnosis->hosts[index].node_id);
    assert(address != NULL); /* both lists were made without a wait */
    return address;
}

static void report_links(struct check *check, enum link_health state)
{
    const struct diagnosis *diagnosis = check->facts->diagnosis;
    if (diagnosis == NULL)
        return;
    const struct members *members = cluster_members(check->self->of.cluster);
    for (uint32_t i = 0; i < diagnosis->host_count; i++) {
        if (diagnosis->hosts[i].network == state)
            check_report(check, "%s", link_text_of_host(members, &diagnosis->hosts[i]).text);
    }
    for (uint32_t i = 0; i < diagnosis->link_count; i++) {
        const struct link_diagnosis *link = &diagnosis->links[i];
        if (link->state != state || diagnosis_blame(diagnosis, link) != NULL)
            continue;
        uint64_t from = diagnosis->hosts[link->ends[0]].node_id;
        struct link_symptom to = {diagnosis->hosts[link->ends[1]].node_id, state};
        check_report(check, "%s", link_text_between(members, from, to).text);
    }
}

void check_down_links(struct io *io, struct check *check)
{
    (void)io;
    report_links(check, LINK_DOWN);
}

void check_mtu_links(struct io *io, struct check *check)
{
    (void)io;
    report_links(check, LINK_MTU);
}

void check_lossy_links(struct io *io, struct check *check)
{
    (void)io;
    report_links(check, LINK_LOSSY);
}

void check_slow_links(struct io *io, struct check *check)
{
    (void)io;
    report_links(check, LINK_SLOW);
}

/* Only a warning, because the members and their data are not affected. */
void check_gateway_links(struct io *io, struct check *check)
{
    (void)io;
    const struct diagnosis *diagnosis = check->facts->diagnosis;
    for (uint32_t i = 0; diagnosis != NULL && i < diagnosis->gateway_count; i++) {
        const struct members *members = cluster_members(check->self->of.cluster);
        const struct gateway_diagnosis *gateway = &diagnosis->gateways[i];
        for (uint32_t j = 0; j < gateway->symptoms.link_count; j++)
            check_report(
                check, "%s",
                link_text_between(members, gateway->node_id, gateway->symptoms.links[j]).text);
    }
}

void check_slow_hosts(struct io *io, struct check *check)
{
    (void)io;
    const struct diagnosis *diagnosis = check->facts->diagnosis;
    if (check->self->of.cluster == NULL)
        check_report_if(check, meta_group_keeps_stalling(check->self->of.root));
    if (diagnosis != NULL && diagnosis->are_all_slow) {
        check->remedy = "check their processor limits, their load and whether they swap";
        check_report(check, "all hosts run very slowly");
        return;
    }
    for (uint32_t i = 0; diagnosis != NULL && i < diagnosis->host_count; i++) {
        if (diagnosis->hosts[i].is_slow)
            check_report_host(check, diagnosis->hosts[i].node_id);
    }
}

void check_stalled_host(struct io *io, struct check *check)
{
    (void)io;
    check_report_if(check, check->facts->process.is_stalled);
}

void check_slow_replicas(struct io *io, struct check *check)
{
    (void)io;
    const struct diagnosis *diagnosis = check->facts->diagnosis;
    if (check->self->of.cluster == NULL) {
        struct slow_replica slow = meta_group_find_slow_replica(check->self->of.root);
        if (slow.directory[0] != '\0')
            check_report(check, "the drive with the metadata replica %s of this host is slow",
                         slow.directory);
    }
    for (uint32_t i = 0; diagnosis != NULL && i < diagnosis->host_count; i++) {
        const struct symptoms *symptoms = &diagnosis->hosts[i].symptoms;
        if (symptoms->slow_replica[0] != '\0' && !diagnosis->hosts[i].is_slow)
            check_report(check, "the drive with the metadata replica %s of host %s is slow",
                         symptoms->slow_replica, address_at(check, i));
    }
}

bool check_blames_link_to(const struct check *check, const struct host_state *host)
{
    enum link_health least = host->is_cut_off ? LINK_LOSSY : LINK_DOWN;
    uint64_t node_id = host->node_id;
    const struct diagnosis *diagnosis = check->facts->diagnosis;
    for (uint32_t i = 0; diagnosis != NULL && i < diagnosis->link_count; i++) {
        const struct link_diagnosis *link = &diagnosis->links[i];
        if (link->state >= least && (diagnosis->hosts[link->ends[0]].node_id == node_id ||
                                     diagnosis->hosts[link->ends[1]].node_id == node_id))
            return true;
    }
    return false;
}
