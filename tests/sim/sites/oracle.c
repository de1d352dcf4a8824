/* See oracle.h. */
#include "oracle.h"

#include "base/mem.h"
#include "clients.h"
#include "operator.h"
#include "run.h"
#include "s3_calls.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { SAMPLE_MS_MAX = 1000, COMPLETED_SAMPLES = 2 };

_Noreturn void oracle_fail(const struct sim_site *site, const struct version *version,
                           const char *violation)
{
    static const char *const kinds[] = {"create", "tags", "hold", "delete"};
    static const char *const outcomes[] = {"unknown", "acknowledged", "refused"};
    HISTORY_EACH_CHANGE(&site->run->history)
    {
        if (change->version == version)
            fprintf(stderr, "  %" PRIu64 "..%" PRIu64 " ms at %s: %s %u, %s\n", change->begun_ms,
                    change->ended_ms, site->run->sites[change->site].name, kinds[change->kind],
                    change->value, outcomes[change->outcome]);
    }
    run_fail(site->run, "%s site=%s key=key%u number=%u id=%s", violation, site->name, version->key,
             version->number, version->id);
}

/* --- what a site may show --- */

static bool may_be_deleted_at(struct sim_site *site, const struct version *version)
{
    unsigned sites = site->run->plan.has_deletions ? BOTH_SITES : 1U << site->number;
    return history_may_have(&site->run->history, version, CHANGE_DELETE, sites);
}

/* Limit a: a hold that the deleting site had not seen prevails. */
static bool may_be_revived(struct run *run, const struct version *version)
{
    for (unsigned site = 0; site < SITES; site++) {
        if (history_may_have(&run->history, version, CHANGE_DELETE, 1U << site) &&
            history_may_have(&run->history, version, CHANGE_HOLD, 1U << (1 - site)))
            return true;
    }
    return version->may_be_undone;
}

static bool may_return(struct sim_site *site, const struct version *version)
{
    /* A deletion that is not replicated leaves no tombstone. */
    return site->run->plan.has_deletions ? may_be_revived(site->run, version)
                                         : site_sends(site_peer(site));
}

bool oracle_may_differ(struct run *run, const struct version *version)
{
    return !run->plan.has_deletions &&
           history_may_have(&run->history, version, CHANGE_DELETE, BOTH_SITES);
}

bool oracle_is_gone(struct sim_site *site, const struct version *version, uint64_t at_ms)
{
    uint64_t gone_ms = version->gone_ms[site->number];
    return gone_ms != 0 && gone_ms < at_ms && !may_return(site, version);
}

/* Between sites, their clocks decide. Setting a hold to what it is takes no clock, so another
 * site's earlier request can prevail over it. */
bool oracle_precedes(const struct run *run, const struct change *earlier,
                     const struct change *later)
{
    uint64_t skew_ms =
        (uint64_t)llabs(run->sites[0].clock_offset_ms - run->sites[1].clock_offset_ms) +
        (run->plan.recovers ? 3 : 1) * (uint64_t)REPLICATION_TOLERANCE_MS;
    if (earlier->outcome != OUTCOME_ACKNOWLEDGED)
        return false;
    if (earlier->site == later->site)
        return earlier->ended_ms < later->begun_ms;
    return later->kind != CHANGE_HOLD && earlier->ended_ms + skew_ms < later->begun_ms;
}

/* Whether a request that may supersede `after` has given the field this value. */
static bool explains(struct run *run, const struct change *after, enum change_kind field,
                     unsigned value)
{
    bool is_creation = after->kind == CHANGE_CREATE;
    if (is_creation && value == (field == CHANGE_TAGS ? after->value : 0))
        return true;
    HISTORY_EACH_CHANGE(&run->history)
    {
        if (change->version == after->version && change->kind == field && change->value == value &&
            change->outcome != OUTCOME_REFUSED &&
            (is_creation || !oracle_precedes(run, change, after)))
            return true;
    }
    return false;
}

void oracle_check_sighting(struct sim_site *site, struct version *version,
                           const struct sighting *sighting)
{
    struct run *run = site->run;
    uint64_t *seen_ms = &version->seen_ms[site->number], *gone_ms = &version->gone_ms[site->number];
    if (!sighting->is_present) {
        if (*seen_ms == 0 || *seen_ms >= sighting->begun_ms)
            return;
        if (!may_be_deleted_at(site, version))
            oracle_fail(site, version, "P2: a version has vanished");
        *gone_ms = *gone_ms != 0 ? *gone_ms : run_now_ms(run);
        return;
    }
    if (version->creation->outcome == OUTCOME_REFUSED)
        oracle_fail(site, version, "P5: a refused write exists");
    if (!explains(run, version->creation, CHANGE_TAGS, sighting->tag) ||
        !explains(run, version->creation, CHANGE_HOLD, sighting->is_held))
        oracle_fail(site, version, "P5: no accepted request has set its tags or its hold");
    if (oracle_is_gone(site, version, sighting->begun_ms))
        oracle_fail(site, version, "P5: a deleted version has returned");
    *seen_ms = *seen_ms != 0 ? *seen_ms : run_now_ms(run);
}

bool oracle_look(struct io *io, struct sim_site *site, struct version *version,
                 struct sighting *out_sighting)
{
    struct sighting sighting = {.begun_ms = run_now_ms(site->run)};
    AUTO_STRING target = version_target(version, "");
    AUTO_STRING tagging = version_target(version, "tagging&");
    AUTO_VALUE(response) response = {0};
    s3_send(io, site, (struct request){.method = "HEAD", .target = target}, &response);
    sighting.is_held =
        slice_equal_text(response_header(&response, "x-amz-object-lock-legal-hold"), "ON");
    sighting.is_completed =
        slice_equal_text(response_header(&response, "x-amz-replication-status"), "COMPLETED");
    if (response.status == 200) {
        s3_send(io, site, (struct request){.method = "GET", .target = tagging}, &response);
        sighting.tag = number_of(element_of(response_body(&response), "Value"));
    }
    sighting.is_present = response.status == (version->is_marker ? 405 : 200);
    if (!sighting.is_present && response.status != 404)
        return false;
    oracle_check_sighting(site, version, &sighting);
    *out_sighting = sighting;
    return true;
}

bool oracle_has_change(struct sim_site *site, const struct change *change,
                       const struct sighting *sighting)
{
    struct run *run = site->run;
    const struct version *version = change->version;
    if (change->kind == CHANGE_DELETE)
        return !sighting->is_present || !run->plan.has_deletions || may_be_revived(run, version);
    bool may_be_deleted = history_may_have(&run->history, version, CHANGE_DELETE, BOTH_SITES);
    /* A deletion takes the place of the pending changes, and it may be pending itself. */
    if (!sighting->is_present || (may_be_deleted && change->kind != CHANGE_CREATE))
        return may_be_deleted;
    return change->kind == CHANGE_CREATE ||
           explains(run, change, change->kind,
                    change->kind == CHANGE_TAGS ? sighting->tag : sighting->is_held);
}

/* --- claims of the source --- */

bool oracle_check_up_to(struct io *io, struct sim_site *site, uint64_t up_to_ms, const char *claim)
{
    struct run *run = site->run;
    unsigned phase = run->recovery_phase;
    HISTORY_EACH_CHANGE(&run->history)
    {
        if (change->site != site->number || change->outcome != OUTCOME_ACKNOWLEDGED ||
            change->ended_wall_ms >= up_to_ms || change->was_found)
            continue;
        struct sighting sighting;
        if (!oracle_look(io, site_peer(site), change->version, &sighting) ||
            phase != run->recovery_phase)
            return false;
        if (!oracle_has_change(site_peer(site), change, &sighting)) {
            AUTO_STRING violation = mem_format("%s, but the change of %" PRIu64 " ms is missing",
                                               claim, change->begun_ms);
            oracle_fail(site_peer(site), change->version, violation);
        }
        change->was_found = true;
        run->totals[TOTAL_BEFORE_TIME]++;
    }
    return true;
}

static void sample_time(struct io *io, struct sim_site *site)
{
    unsigned phase = site->run->recovery_phase;
    struct link_status status;
    if (phase % 2 == 0 && operator_status(io, site, &status) == OK &&
        phase == site->run->recovery_phase) /* a later sample tries again */
        (void)oracle_check_up_to(io, site, status.up_to_ms, "P4: the reported time has passed");
}

static void sample_completed(struct io *io, struct sim_site *site)
{
    struct run *run = site->run;
    unsigned phase = run->recovery_phase;
    struct version *version = client_draw_version(run);
    struct sighting source, target;
    if (version == NULL || phase % 2 == 1 || !oracle_look(io, site, version, &source) ||
        !source.is_completed || !oracle_look(io, site_peer(site), version, &target) ||
        phase != run->recovery_phase)
        return;
    HISTORY_EACH_CHANGE(&run->history)
    {
        if (change->version == version && change->site == site->number &&
            change->outcome == OUTCOME_ACKNOWLEDGED && change->ended_ms < source.begun_ms &&
            !oracle_has_change(site_peer(site), change, &target))
            oracle_fail(site_peer(site), version, "P4: a change of a COMPLETED version is missing");
    }
    run->totals[TOTAL_COMPLETED]++;
}

static void sampler_fiber(struct io *io, void *argument)
{
    struct sim_site *site = argument;
    while (!site->run->is_stopping) {
        sample_time(io, site);
        if (site->run->plan.is_pair)
            pair_sample(io, site);
        for (unsigned i = 0; i < COMPLETED_SAMPLES; i++)
            sample_completed(io, site);
        run_sleep(io, run_draw(site->run, SAMPLE_MS_MAX));
    }
}

void oracle_start_samplers(struct io *io, struct run *run)
{
    for (unsigned i = 0; i < SITES; i++) {
        if (site_sends(&run->sites[i]))
            run_start_worker(io, run, sampler_fiber, &run->sites[i]);
    }
}
