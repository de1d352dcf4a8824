/* The checks of hosts, drives, data and metadata; see problem_check.h. */
#include "problem_check.h"

#include "backup_runner.h"
#include "base/mem.h"
#include "cluster/cluster.h"
#include "cluster/sightings.h"
#include "meta/gateways.h"
#include "storaged/topology.h"
#include "storaged/write_state.h"

#include <inttypes.h>
#include <string.h>

void check_readiness(struct io *io, struct check *check)
{
    (void)io;
    check_report_if(check, !check->facts->process.is_ready);
}

/* --- redundancy --- */

/* Nothing is offline or missing: there is too little redundancy, or it is badly placed. */
static bool is_intact_below_target(const struct assessment *assessment)
{
    return assessment_state(assessment) == REDUNDANCY_BELOW_TARGET &&
           (assessment->shortfalls & (SHORTFALL_OFFLINE | SHORTFALL_MISSING)) == 0;
}

/* The advice is about the state that was found, so an unknown state gives it only once. */
static void report_state(struct check *check, const struct assessment *assessment,
                         enum redundancy_state wanted, const char *advice)
{
    enum redundancy_state state = assessment_state(assessment);
    if (state == wanted || wanted == REDUNDANCY_UNAVAILABLE)
        check->remedy = advice;
    if ((assessment->shortfalls & SHORTFALL_OFFLINE) != 0)
        check->follows &= ~(uint32_t)FAULT_KEYS;
    if (state == REDUNDANCY_UNKNOWN)
        check_report_unknown(check);
    else
        check_report_if(check, state == wanted);
}

void check_metadata_available(struct io *io, struct check *check)
{
    const struct node_health *health = &check->facts->health;
    struct meta_group_status status;
    meta_group_status(io, check->self->of.root, &status);
    enum meta_outage outage = health->parts.outage;
    if (outage == META_OUTAGE_CURRENT || outage == META_OUTAGE_HANGING ||
        (status.read_only && outage != META_OUTAGE_OUTDATED))
        check->stops = SERVICE_WRITES;
    report_state(check, &health->metadata, REDUNDANCY_UNAVAILABLE, metadata_advice(&health->parts));
}

void check_metadata_target(struct io *io, struct check *check)
{
    (void)io;
    const struct node_health *health = &check->facts->health;
    if (is_intact_below_target(&health->metadata))
        check->follows = 0;
    report_state(check, &health->metadata, REDUNDANCY_BELOW_TARGET,
                 metadata_advice(&health->parts));
}

void check_data_available(struct io *io, struct check *check)
{
    (void)io;
    const struct node_health *health = &check->facts->health;
    /* One damaged object, or a long check after a recovery, must not take a cluster out of a load
     * balancer. */
    if (!health->data.known || (health->data.shortfalls & SHORTFALL_OFFLINE) == 0)
        check->stops = 0;
    report_state(check, &health->data, REDUNDANCY_UNAVAILABLE, node_health_data_advice(health));
}

void check_data_target(struct io *io, struct check *check)
{
    (void)io;
    const struct node_health *health = &check->facts->health;
    /* Objects are written that way by a host that cannot reach all drives. */
    if (is_intact_below_target(&health->data))
        check->follows = FAULT_OUTAGE | FAULT_TIMEOUTS;
    report_state(check, &health->data, REDUNDANCY_BELOW_TARGET, node_health_data_advice(health));
    if (assessment_state(&health->data) == REDUNDANCY_OK && check->facts->degraded_blocks > 0)
        check_report(check, "some blocks lack shards");
}

void check_writes_accepted(struct io *io, struct check *check)
{
    struct write_state writes = storage_write_state(io, check->self->of.storage);
    if (writes.state == STORAGE_WRITES_NO_SPACE || check->facts->health.parts.full_groups > 0) {
        check->remedy =
            writes.is_at_quota
                ? "a write found no space, so check the drive's quota; otherwise delete objects or "
                  "snapshots, or add drives"
                : "delete objects or snapshots, free space on the full drives or add drives";
        check->follows = FAULT_SPACE;
        check_report(check, "new objects are refused because too many drives are full");
    } else if (writes.is_refused) {
        check->follows = FAULT_OUTAGE;
        check->remedy = writes.remedy != NULL ? writes.remedy : "bring back or add drives or hosts";
        check_report(check, "new objects are refused because too few drives are online");
    }
}

void check_writes_profile(struct io *io, struct check *check)
{
    struct write_state writes = storage_write_state(io, check->self->of.storage);
    check_report_if(check, writes.state != STORAGE_WRITES_WHOLE && !writes.is_refused);
}

void check_layout(struct io *io, struct check *check)
{
    (void)io;
    char warning[STORAGE_POLICY_WARNING_BYTES];
    if (storage_policy_warning(check->self->of.storage, warning))
        check_report(check, "%s", warning);
}

/* --- hosts and drives --- */

void check_hosts(struct io *io, struct check *check)
{
    for (uint32_t i = 0; i < check->facts->host_count; i++) {
        const struct host_state *host = &check->facts->hosts[i];
        if (host->here || check_blames_link_to(check, host))
            continue;
        const char *failure = sightings_start_failure(io, check->self->of.cluster, host->address);
        check->is_in_doubt = failure != NULL; /* its drives may be those of another history */
        if (failure != NULL)
            check_report(check, "host %s is offline; its start failed: \"%s\"", host->address,
                         failure);
        else
            check_report_host(check, host->node_id);
    }
}

static void report_sightings(struct io *io, struct check *check, enum sighting_kind kind,
                             const char *deed)
{
    const struct cluster *cluster = check->self->of.cluster;
    const struct sighting *seen;
    for (uint32_t i = 0;
         cluster != NULL && (seen = sightings_next(io, cluster, kind, &i)) != NULL;) {
        bool has_reason = seen->reason[0] != '\0';
        check_report(check, "the machine at %s %s %s%s%s%s", seen->source, deed, seen->address,
                     has_reason ? ": \"" : "", seen->reason, has_reason ? "\"" : "");
    }
}

void check_replaced_hosts(struct io *io, struct check *check)
{
    report_sightings(io, check, SIGHTING_REPLACED, "was replaced, but tries to run as");
}

void check_refused_starts(struct io *io, struct check *check)
{
    report_sightings(io, check, SIGHTING_OUTSIDER, "has failed to start as");
}

/* With `address` NULL, all offline hosts. */
static uint32_t count_offline(const struct problem_facts *facts, const char *address)
{
    uint32_t count = 0;
    for (const struct host_state *host = facts->hosts; host < facts->hosts + facts->host_count;
         host++)
        count += !host->here && (address == NULL || strcmp(host->address, address) == 0);
    return count;
}

/* `states` has a bit for each enum drive_state. An offline host stands for its drives. */
static void report_drives(struct io *io, struct check *check, uint32_t states)
{
    const struct problem_facts *facts = check->facts;
    struct drive_status own[STORAGE_DRIVES_MAX];
    uint32_t count = storage_drives(io, check->self->of.storage, own, STORAGE_DRIVES_MAX);
    for (uint32_t i = 0; i < count; i++) {
        if ((states & 1u << own[i].state) != 0)
            check_report(check, "drive %s of this host is %s", own[i].directory,
                         drive_state_text(own[i].state));
    }
    for (uint32_t i = 0; i < facts->drive_count; i++) {
        const struct other_drive *drive = &facts->drives[i];
        if ((states & 1u << drive->state) != 0 && !drive->is_unreachable &&
            count_offline(facts, drive->host) == 0)
            check_report(check, "drive %s of host %s is %s", drive->directory, drive->host,
                         drive_state_text(drive->state));
    }
    check->covers_members = facts->drives != NULL;
}

void check_failed_drives(struct io *io, struct check *check)
{
    report_drives(io, check,
                  ~(1u << DRIVE_STATE_OK | 1u << DRIVE_STATE_DRAINING | 1u << DRIVE_STATE_FULL));
    const struct problem_facts *facts = check->facts;
    bool is_unknown = facts->silent_hosts > count_offline(facts, NULL);
    for (uint32_t i = 0; i < facts->drive_count; i++)
        is_unknown |=
            facts->drives[i].is_unreachable && count_offline(facts, facts->drives[i].host) == 0;
    if (is_unknown)
        check_report_unknown(check);
}

void check_full_drives(struct io *io, struct check *check)
{
    report_drives(io, check, 1u << DRIVE_STATE_FULL);
}

void check_gateways(struct io *io, struct check *check)
{
    const struct storage *storage = check->self->of.storage;
    bool serves = host_roles_include(storage_host_roles(storage, 0), HOST_ROLE_GATEWAY);
    for (uint32_t i = 0; !serves && i < check->facts->host_count; i++) {
        const struct host_state *host = &check->facts->hosts[i];
        serves = host->here &&
                 host_roles_include(storage_host_roles(storage, host->node_id), HOST_ROLE_GATEWAY);
    }
    AUTO(gateway_list) gateways = NULL;
    if (!serves && meta_gateways_list(io, check->self->of.meta, &gateways) != OK) {
        check_report_unknown(check);
        return;
    }
    for (uint32_t i = 0; !serves && i < gateways->count; i++)
        serves = !gateways->of[i].expired;
    check_report_if(check, !serves);
}

void check_clocks(struct io *io, struct check *check)
{
    (void)io;
    check_report_if(check, check->facts->process.sees_wrong_clock);
}

/* Hosts that differ work together, but some of their traffic is not encrypted. */
void check_transports(struct io *io, struct check *check)
{
    (void)io;
    if (check->self->of.cluster == NULL)
        return;
    const struct members *members = cluster_members(check->self->of.cluster);
    const char *plain = NULL, *secure = NULL;
    uint32_t plain_count = 0;
    for (uint32_t i = 0; i < members->count; i++) {
        bool is_plain = !host_key_is_set(members->of[i].key);
        plain_count += is_plain;
        *(is_plain ? &plain : &secure) = members->of[i].address;
    }
    if (plain != NULL && secure != NULL)
        check_report(check,
                     "--cluster-plain is set on %" PRIu32 " of %" PRIu32
                     " hosts, for example on %s but not on %s",
                     plain_count, members->count, plain, secure);
}

/* --- replicas and recoveries --- */

void check_dispute(struct io *io, struct check *check)
{
    (void)io;
    check_report_if(check, meta_group_is_disputed(check->self->of.root));
}

void check_recovery_conflict(struct io *io, struct check *check)
{
    (void)io;
    check_report_if(check, check->facts->process.has_recovery_conflict);
}

void check_objector(struct io *io, struct check *check)
{
    struct cluster *cluster = check->self->of.cluster;
    check_report_if(check, cluster != NULL && cluster_find_objector(io, cluster) != 0);
}

void check_recovery_hold(struct io *io, struct check *check)
{
    (void)io;
    check_report_if(check, check->facts->process.has_recovery_hold);
}

void check_held_space(struct io *io, struct check *check)
{
    (void)io;
    struct backup_runner *runner = health_services(check->self).backup;
    struct replica_holds holds = backup_runner_replica_holds(runner);
    const char *address = check_address_of(check, holds.host);
    if (holds.bytes > 0)
        check_report(check, "%" PRIu64 " bytes are held for a lagging metadata replica%s%s%s",
                     holds.bytes, address != NULL ? " on " : "", address != NULL ? address : "",
                     backup_runner_defers_rewrites(runner)
                         ? ", and repacking and transitions wait for space"
                         : "");
}
