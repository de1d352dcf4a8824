/* See pair.h. */
#include "pair.h"

#include "base/log.h"
#include "base/mem.h"
#include "oracle.h"
#include "run.h"
#include "s3/date.h"
#include "s3_calls.h"
#include "sim_admin_call.h"

#include <stdio.h>

enum { POLL_MS = 250, WRITABLE_MS_MAX = 2000 };

/* --- the admin API --- */

struct admin_request {
    const char *method, *target, *body;
    struct admin_response response;
};

static enum err serve(struct io *io, struct host *host, void *argument)
{
    struct admin_request *request = argument;
    request->response = admin_call_with_body(io, host->node, host->metrics, request->method,
                                             request->target, request->body);
    return OK;
}

static struct admin_response ask(struct io *io, struct sim_site *site, const char *method,
                                 const char *target, const char *body)
{
    struct admin_request request = {method, target, body, {0}};
    if (host_call(io, site_ready_host(site), serve, &request) != OK)
        request.response.status = 0;
    return request.response;
}

json_t *pair_get(struct io *io, struct sim_site *site, const char *target)
{
    AUTO_VALUE(admin_response) response = ask(io, site, "GET", target, NULL);
    return response.status == 200 ? json_incref(response.body) : NULL;
}

json_t *pair_insist_get(struct io *io, struct sim_site *site, const char *target)
{
    for (uint64_t until_ms = run_now_ms(site->run) + PATIENCE_MS;; run_sleep(io, POLL_MS)) {
        AUTO_VALUE(admin_response) response = ask(io, site, "GET", target, NULL);
        if (response.status == 200 || response.status == 409)
            return response.status == 200 ? json_incref(response.body) : NULL;
        if (run_now_ms(site->run) > until_ms)
            run_fail(site->run, "GET %s keeps failing at %s", target, site->name);
    }
}

unsigned pair_post(struct io *io, struct sim_site *site, const char *target, const char *body)
{
    log_info("operator: POST %s at %s", target, site->name);
    AUTO_VALUE(admin_response) response = ask(io, site, "POST", target, body);
    return response.status;
}

void pair_insist(struct io *io, struct sim_site *site, const char *target, const char *body)
{
    uint64_t until_ms = run_now_ms(site->run) + PATIENCE_MS;
    while (pair_post(io, site, target, body) != 200) {
        if (run_now_ms(site->run) > until_ms)
            run_fail(site->run, "POST %s keeps failing at %s", target, site->name);
        run_sleep(io, POLL_MS);
    }
}

struct pair_status pair_status_of(struct io *io, struct sim_site *site)
{
    AUTO_VALUE(admin_response) response = ask(io, site, "GET", "/site", NULL);
    struct pair_status status = {0};
    if (response.status != 200)
        return status;
    const json_t *body = response.body;
    struct slice role = slice_of_text(json_string_value(json_object_get(body, "role")));
    const char *time = json_string_value(json_object_get(body, "replicated_up_to"));
    const char *problem = json_string_value(json_array_get(json_object_get(body, "problems"), 0));
    if (time != NULL && !s3_date_parse_extended(slice_of_text(time), &status.up_to_ms))
        run_fail(site->run, "the status has the time %s", time);
    snprintf(status.problem, sizeof status.problem, "%s", problem != NULL ? problem : "");
    status.backlog =
        (uint64_t)json_integer_value(json_object_get(json_object_get(body, "backlog"), "versions"));
    status.unsent = (uint64_t)json_integer_value(json_object_get(body, "unsent_by_standby"));
    status.is_primary = slice_equal_text(role, "primary");
    status.is_standby = slice_equal_text(role, "standby");
    status.is_settled = json_is_true(json_object_get(body, "settled"));
    status.is_quiet = status.is_settled && time != NULL &&
                      json_integer_value(json_object_get(body, "problem_count")) == 0 &&
                      !json_is_true(json_object_get(body, "handing_over"));
    return status;
}

/* --- a working pair --- */

static struct sim_site *primary_of(struct run *run)
{
    return &run->sites[run->pair.primary];
}

void pair_add(struct io *io, struct run *run)
{
    AUTO_STRING body =
        mem_format("{\"url\":\"https://%s\",\"own_url\":\"https://%s\","
                   "\"access_key\":\"%s\",\"secret_key\":\"%s\"}",
                   run->sites[1].name, run->sites[0].name, sim_access_key, sim_secret_key);
    pair_insist(io, &run->sites[0], "/site/add", body);
    run->pair.read_only_ms[1] = run_now_ms(run);
}

/* From the moment at which the new primary says so, it has everything. */
static void end_switch(struct io *io, struct sim_site *site, uint64_t seen_ms)
{
    struct run *run = site->run;
    run->pair.read_only_ms[site_peer(site)->number] = seen_ms;
    if (!oracle_check_up_to(io, site_peer(site), UINT64_MAX, "P6: the switch has ended") ||
        !run->pair.is_switching)
        return;
    run->pair.is_switching = false;
    run->pair.former_primary = NULL;
    run->pair.primary = site->number;
    run->totals[TOTAL_SWITCHES]++;
}

/* Each site displays the time by its own clock, which a standby reads on one of its hosts. */
static uint64_t by_primary_clock(const struct sim_site *site, const struct pair_status *status)
{
    if (!status->is_standby || status->up_to_ms == 0)
        return status->up_to_ms;
    return status->up_to_ms + (uint64_t)(site_peer(site)->clock_offset_ms - site->clock_offset_ms) -
           CLOCK_ERROR_MS_MAX;
}

void pair_sample(struct io *io, struct sim_site *site)
{
    struct run *run = site->run;
    unsigned phase = run->recovery_phase;
    bool is_successor = run->pair.is_switching && run->pair.primary != site->number;
    struct pair_status status = pair_status_of(io, site);
    if (is_successor && status.is_primary && run->pair.is_switching)
        end_switch(io, site, run_now_ms(run));
    else if (phase % 2 == 0 && phase == run->recovery_phase) /* a later sample tries again */
        (void)oracle_check_up_to(io, status.is_standby ? site_peer(site) : site,
                                 by_primary_clock(site, &status),
                                 "P4: the time of the pair has passed");
}

void pair_begin_switch(struct io *io, struct run *run)
{
    struct pair *pair = &run->pair;
    if (pair->is_switching || !pair_status_of(io, primary_of(run)).is_primary)
        return;
    uint64_t *read_only_ms = &pair->read_only_ms[1 - pair->primary];
    uint64_t former_ms = *read_only_ms;
    *read_only_ms = 0;
    unsigned status = pair_post(io, primary_of(run), "/site/switch", NULL);
    if (status == 409)
        *read_only_ms = former_ms;
    else
        pair->is_switching = true; /* or the outcome is unknown; pair_settle repeats it */
}

void pair_settle(struct io *io, struct run *run)
{
    for (uint64_t until_ms = run_now_ms(run) + 4 * (uint64_t)PATIENCE_MS;; run_sleep(io, POLL_MS)) {
        struct sim_site *site = primary_of(run);
        bool was_switching = run->pair.is_switching;
        struct pair_status first = pair_status_of(io, site),
                           second = pair_status_of(io, site_peer(site));
        if (!was_switching && first.is_primary && first.is_quiet && second.is_standby &&
            second.is_quiet) {
            run->pair.read_only_ms[site_peer(site)->number] = run_now_ms(run);
            run->pair.former_primary = NULL;
            return;
        }
        if (run_now_ms(run) > until_ms)
            run_fail(run, "P2: the pair does not settle: %s: %s; %s: %s", site->name, first.problem,
                     site_peer(site)->name, second.problem);
        if (was_switching && first.is_primary) /* the next turn shows its effect */
            (void)pair_post(io, site, "/site/switch", NULL);
        if (was_switching)
            pair_sample(io, site_peer(site));
    }
}

/* --- without the peer --- */

/* With a request that changes nothing, so that the history needs no room. */
static void wait_until_writable(struct io *io, struct sim_site *site, const char *command)
{
    struct request request = {.method = "DELETE", .target = "/" BUCKET "/none?versionId=null"};
    AUTO_VALUE(response) response = {0};
    for (uint64_t until_ms = run_now_ms(site->run) + WRITABLE_MS_MAX;; run_sleep(io, POLL_MS)) {
        s3_send(io, site, request, &response);
        if (response.status == 204 && pair_status_of(io, site).is_settled)
            return;
        if (run_now_ms(site->run) > until_ms)
            run_fail(site->run, "P6: %s refuses writes after site %s", site->name, command);
    }
}

void pair_lose_primary(struct io *io, struct run *run)
{
    struct sim_site *lost = primary_of(run), *standby = site_peer(lost);
    network_set_route(lost, ROUTE_LOSSY);
    run_sleep(io, run_choose(run, 5000));
    for (unsigned i = 0; i < SITES; i++)
        network_set_route(&run->sites[i], run_choose(run, 2) == 0 ? ROUTE_HUNG : ROUTE_DOWN);
    run_sleep(io, run_choose(run, 8000));
    site_crash(lost);
    struct pair_status status = pair_status_of(io, standby);
    run->pair.read_only_ms[standby->number] = 0;
    if (status.up_to_ms == 0 || pair_post(io, standby, PROMOTE_MERGING, NULL) != 200)
        run_fail(run, "P6: %s has no time, or cannot be promoted with the peer dead",
                 standby->name);
    run->pair.primary = standby->number;
    run->pair.promotion_count++;
    if (!oracle_check_up_to(io, lost, by_primary_clock(standby, &status),
                            "P6: the standby has been promoted"))
        run_fail(run, "P6: %s does not serve after its promotion", standby->name);
    run->pair.former_primary = lost;
    history_void_unsent(lost);
    renames_void_unsent(io, lost, by_primary_clock(standby, &status));
    wait_until_writable(io, standby, "promote");
    site_start_hosts(lost);
    run_sleep(io, run_choose(run, 8000));
    run->totals[TOTAL_PROMOTIONS]++;
}

void pair_after_recovery(struct io *io, struct sim_site *site)
{
    if (site == primary_of(site->run))
        pair_insist(io, site, "/site/promote?accept_loss=true", NULL);
}

void pair_remove(struct io *io, struct sim_site *site)
{
    site->run->pair.read_only_ms[site->number] = 0;
    if (pair_post(io, site, "/site/remove", NULL) != 200)
        run_fail(site->run, "P6: %s cannot end the pair with the peer dead", site->name);
    wait_until_writable(io, site, "remove");
}
