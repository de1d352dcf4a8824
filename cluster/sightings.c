/* See cluster/sightings.h. */
#include "cluster/sightings.h"

#include "base/mem.h"
#include "cluster_core.h"
#include "runtime/deadline.h"

#include <stdio.h>

enum { REPORT_VERSION = 1, RECIPIENTS_MAX = 2 * CLUSTER_HOSTS_MAX };
#define REPORT_NS (2 * PROBE_NS)
/* A supervisor starts a refused host again and again, Kubernetes with pauses that double up to five
 * minutes. So a sighting lasts three times as long as the last pause, within these bounds. */
#define LASTS_NS_MIN (45 * IO_NS_PER_S)
#define LASTS_NS_MAX (360 * IO_NS_PER_S)

struct report {
    char address[HOST_ADDRESS_BYTES_MAX];
    char reason[START_FAILURE_BYTES];
};

static void walk_report(struct codec *codec, struct report *report)
{
    codec_version(codec, REPORT_VERSION);
    codec_text(codec, report->address, sizeof report->address);
    codec_text(codec, report->reason, sizeof report->reason);
}

/* --- the table --- */

static const struct member *member_at(const struct cluster *cluster, const char *address)
{
    for (uint32_t i = 0; i < cluster->members.count; i++) {
        if (strcmp(cluster->members.of[i].address, address) == 0)
            return &cluster->members.of[i];
    }
    return NULL;
}

/* In a large cluster, most members learn of a start only from the table. */
static bool has_run_since(struct io *io, const struct cluster *cluster, const struct member *member,
                          const struct sighting *sighting)
{
    struct rpc_peer *peer = connections_find(io, cluster->connections, member->node_id);
    struct rpc_peer_state state = {0};
    if (peer != NULL)
        rpc_peer_get_state(peer, &state);
    return member->life != sighting->member_life || state.heard_ns > sighting->expires_ns;
}

static bool is_current(struct io *io, const struct cluster *cluster,
                       const struct sighting *sighting)
{
    const struct member *member = member_at(cluster, sighting->address);
    bool is_recent = io_now_ns(io) < sighting->expires_ns;
    switch (sighting->kind) {
    case SIGHTING_MEMBER:
        return member != NULL && !has_run_since(io, cluster, member, sighting);
    case SIGHTING_OUTSIDER:
        return is_recent && (member != NULL ? member->life : 0) == sighting->member_life;
    case SIGHTING_REPLACED:
        return is_recent && (member == NULL || member->node_id != sighting->node_id);
    }
    return false;
}

const struct sighting *sightings_next(struct io *io, const struct cluster *cluster,
                                      enum sighting_kind kind, uint32_t *cursor)
{
    assert(io == cluster->home);
    while (*cursor < cluster->sighting_count) {
        const struct sighting *sighting = cluster->sightings[(*cursor)++];
        if (sighting->kind == kind && is_current(io, cluster, sighting))
            return sighting;
    }
    return NULL;
}

const char *sightings_start_failure(struct io *io, const struct cluster *cluster,
                                    const char *address)
{
    const struct sighting *sighting, *last = NULL;
    for (uint32_t i = 0; (sighting = sightings_next(io, cluster, SIGHTING_MEMBER, &i)) != NULL;) {
        if (strcmp(sighting->address, address) == 0 &&
            (last == NULL || sighting->seen_ns > last->seen_ns))
            last = sighting;
    }
    return last != NULL ? last->reason : NULL;
}

/* The entry of this machine, which may be new. A full table gives up the oldest. */
static struct sighting *entry_for(struct cluster *cluster, const char *address, const char *source)
{
    struct sighting *entry = NULL;
    for (uint32_t i = 0; i < cluster->sighting_count; i++) {
        struct sighting *other = cluster->sightings[i];
        if (strcmp(other->address, address) == 0 && strcmp(other->source, source) == 0)
            return other;
        if (entry == NULL || other->seen_ns < entry->seen_ns)
            entry = other;
    }
    if (cluster->sighting_count < CLUSTER_HOSTS_MAX)
        entry = cluster->sightings[cluster->sighting_count++] = mem_new(struct sighting);
    *entry = (struct sighting){0};
    (void)snprintf(entry->address, sizeof entry->address, "%s", address); /* it fits */
    (void)snprintf(entry->source, sizeof entry->source, "%s", source);    /* likewise */
    return entry;
}

static void renew(struct io *io, const struct cluster *cluster, struct sighting *sighting,
                  enum sighting_kind kind)
{
    const struct member *member = member_at(cluster, sighting->address);
    uint64_t now_ns = io_now_ns(io), pause_ns = now_ns - sighting->seen_ns;
    uint64_t lasts_ns = sighting->seen_ns != 0 && pause_ns < LASTS_NS_MAX ? 3 * pause_ns : 0;
    lasts_ns = lasts_ns < LASTS_NS_MIN ? LASTS_NS_MIN : lasts_ns;
    lasts_ns = lasts_ns > LASTS_NS_MAX ? LASTS_NS_MAX : lasts_ns;
    sighting->kind = kind;
    sighting->member_life = member != NULL ? member->life : 0;
    sighting->seen_ns = now_ns;
    if (sighting->expires_ns < now_ns + lasts_ns)
        sighting->expires_ns = now_ns + lasts_ns;
}

void sightings_note_replaced(struct io *io, struct cluster *cluster, uint64_t node_id,
                             const char *address, const char *source)
{
    struct sighting *sighting = entry_for(cluster, address, source);
    if (sighting->kind != SIGHTING_REPLACED)
        sighting->reason[0] = '\0';
    sighting->node_id = node_id;
    renew(io, cluster, sighting, SIGHTING_REPLACED);
}

void sightings_free(struct cluster *cluster)
{
    while (cluster->sighting_count > 0)
        mem_free(cluster->sightings[--cluster->sighting_count]);
}

/* --- receiving a report --- */

/* The text ends up on terminals. */
static void make_printable(char *text)
{
    for (; *text != '\0'; text++) {
        if ((uint8_t)*text < ' ' || (uint8_t)*text > '~')
            *text = '?';
    }
}

/* The reporter no longer listens, so whatever responds for the member is another process. */
static bool is_member_down(struct io *io, struct cluster *cluster, const char *address)
{
    const struct member *member = member_at(cluster, address);
    uint64_t inquiry_id; /* in place of a claimant's life, so that no earlier result is used */
    io_random(io, &inquiry_id, sizeof inquiry_id);
    return member != NULL && member->node_id != cluster->hello.node_id &&
           incumbent_await(io, cluster, member, inquiry_id | 1) != ERR_EXISTS;
}

enum err sightings_take_report(struct io *io, struct cluster *cluster,
                               const struct rpc_arrival *arrival, struct bytes *out_response)
{
    struct report report = {0};
    char address[HOST_ADDRESS_BYTES_MAX];
    struct codec codec = codec_reader(arrival->head);
    walk_report(&codec, &report);
    TRY(codec_finish(&codec, "report of a failed start"));
    TRY(host_address_parse(slice_of_text(report.address), address));
    make_printable(report.reason);
    bool is_member = is_member_down(io, cluster, address);
    struct sighting *sighting = entry_for(cluster, address, arrival->peer->address);
    bool is_replaced = sighting->kind == SIGHTING_REPLACED && is_current(io, cluster, sighting);
    memcpy(sighting->reason, report.reason, sizeof sighting->reason);
    renew(io, cluster, sighting,
          is_replaced ? SIGHTING_REPLACED
          : is_member ? SIGHTING_MEMBER
                      : SIGHTING_OUTSIDER);
    codec = codec_writer(out_response);
    members_walk(&codec, &cluster->members);
    return OK;
}

/* --- sending it --- */

struct recipient {
    struct delivery *delivery;
    char address[HOST_ADDRESS_BYTES_MAX];
};

struct delivery {
    struct cluster *cluster;
    struct report report;
    struct host_list list;
    struct members named; /* in the last response */
    uint32_t count;
    struct recipient recipients[RECIPIENTS_MAX];
};

static void add_recipient(struct delivery *delivery, const char address[HOST_ADDRESS_BYTES_MAX])
{
    for (uint32_t i = 0; i < delivery->count; i++) {
        if (strcmp(delivery->recipients[i].address, address) == 0)
            return;
    }
    if (delivery->count == RECIPIENTS_MAX)
        return;
    delivery->recipients[delivery->count].delivery = delivery;
    memcpy(delivery->recipients[delivery->count++].address, address, HOST_ADDRESS_BYTES_MAX);
}

static void deliver_fiber(struct io *io, void *argument)
{
    const struct recipient *recipient = argument;
    struct delivery *delivery = recipient->delivery;
    AUTO_VALUE(bytes) head = {.max = RPC_HEAD_BYTES_MAX};
    AUTO_VALUE(rpc_answer) answer = {0};
    struct codec codec = codec_writer(&head);
    walk_report(&codec, &delivery->report);
    struct rpc_request request = {.kind = KIND_FAILED_START, .head = bytes_slice(&head)};
    struct probe probe;
    enum err err = probe_open(io, delivery->cluster, recipient->address, &probe);
    if (err == OK)
        err = WITH_DETACHED_TIMEOUT(io, REPORT_NS, rpc_call(io, probe.peer, &request, &answer));
    probe_close(io, delivery->cluster, &probe);
    if (err != OK)
        return;
    codec = codec_reader(bytes_slice(&answer.head));
    members_walk(&codec, &delivery->named);
    if (codec_finish(&codec, "cluster members") != OK)
        return;
    for (uint32_t i = 0; i < delivery->named.count; i++)
        add_recipient(delivery, delivery->named.of[i].address);
}

static void deliver(struct io *io, struct delivery *delivery)
{
    for (uint32_t i = 0; i < delivery->list.count; i++)
        add_recipient(delivery, delivery->list.hosts[i]);
    struct fiber_group group;
    fiber_group_init(&group);
    for (uint32_t round = 0, i = 0; round < 2; round++) {
        for (; i < delivery->count; i++) /* a host that is left out shows no reason */
            (void)fiber_group_spawn(io, &group, deliver_fiber, &delivery->recipients[i]);
        fiber_group_wait(io, &group);
    }
}

void sightings_report_failed_start(struct io *io, const struct cluster_options *options,
                                   const char *reason)
{
    struct delivery *delivery = mem_new(struct delivery);
    struct report *report = &delivery->report;
    memcpy(report->address, options->list->own_address, sizeof report->address);
    (void)snprintf(report->reason, sizeof report->reason, "%s", reason); /* it may be cut off */
    delivery->list = *options->list;
    delivery->list.own = HOST_OUTSIDE;
    /* As a gateway, it neither listens nor keeps anything. */
    struct cluster_options caller = {.list = &delivery->list,
                                     .secret = options->secret,
                                     .plain = options->plain,
                                     .metrics = options->metrics,
                                     .joins_only = true,
                                     .gateway = true};
    if (cluster_open(io, &caller, &delivery->cluster) == OK)
        deliver(io, delivery);
    cluster_free(io, delivery->cluster);
    mem_free(delivery);
}
