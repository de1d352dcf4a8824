/* A drill promotes the standby without contact, uses it, and cancels the promotion. That must never
 * cost the primary its role or a write, and the standby must end equal to it (I479). The drill's
 * locks must stay in the state that is set aside (I469), and its grants must end with it (I471). A
 * cancellation may be refused only if the sites can have had contact, and the demoted site can then
 * go back.
 *
 * sim_site_cancel [--seeds N] [--base SEED] [--verbose] */
#include "base/mem.h"
#include "drill.h"
#include "points.h"
#include "run.h"
#include "s3_calls.h"
#include "survey.h"
#include "writers.h"

#include <jansson.h>

enum { EPISODES = 3, POLL_MS = 250, WORK_MS_MAX = 4000, RACE_MS_MAX = 1500, CANCEL_MS_MAX = 40 };
enum { CACHE_MS = 5000, WATCH_MS = 3000, WATCH_POLL_MS_MAX = 20 };

/* After the last episode; the simulated clock starts at midnight. */
enum { RETENTION_MS_MAX = 40 * 60000 };
#define PRIMARY_DATE "2026-01-01T00:30:00"
#define DRILL_DATE "2026-01-01T00:40:00"
#define RETENTION(date)                                                                            \
    "<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>" date "Z</RetainUntilDate></Retention>"

struct trial {
    struct drill drill;
    struct writers writers;
    struct ledger *ledger; /* of the primary */
    struct points points[SITES];
};

static struct sim_site *standby_of(const struct trial *trial)
{
    return site_peer(trial->drill.primary);
}

static void pass_time(struct io *io, struct run *run)
{
    run_sleep(io, POLL_MS + run_choose(run, WORK_MS_MAX));
}

/* A text of the site's status, for the caller to free. */
static char *status_text(struct io *io, struct sim_site *site, const char *field)
{
    json_auto_t *status = pair_insist_get(io, site, "/site");
    const char *text = json_string_value(json_object_get(status, field));
    return mem_format("%s", text != NULL ? text : "");
}

static void await_role(struct io *io, struct sim_site *site, bool is_primary)
{
    for (uint64_t until_ms = run_now_ms(site->run) + PATIENCE_MS;; run_sleep(io, POLL_MS)) {
        struct pair_status status = pair_status_of(io, site);
        if (status.is_settled && (is_primary ? status.is_primary : status.is_standby))
            return;
        if (run_now_ms(site->run) > until_ms)
            run_fail(site->run, "%s does not take its role: %s", site->name, status.problem);
    }
}

/* The first survey completes any rename that a crash has interrupted. */
static struct survey *survey_at_rest(struct io *io, struct sim_site *site)
{
    survey_free(survey_objects(io, site, NULL));
    return survey_versions(io, site);
}

/* --- faults --- */

static void crash(struct sim_site *site)
{
    if (run_choose(site->run, 2) == 0)
        site_crash(site);
    else
        host_crash(&site->hosts[run_choose(site->run, site->host_count)], false);
    site->run->totals[TOTAL_CRASHES]++;
}

static void crash_soon(struct io *io, void *site)
{
    run_sleep(io, run_choose(((struct sim_site *)site)->run, CANCEL_MS_MAX));
    crash(site);
}

/* --- locks and grants --- */

static unsigned status_of(struct io *io, struct sim_site *site, struct request request)
{
    AUTO_VALUE(response) response = {0};
    s3_insist(io, site, request, &response);
    return response.status;
}

/* Creates the object unless it exists. */
static void retain(struct io *io, struct sim_site *site, const char *path, const char *retention)
{
    AUTO_STRING target = mem_format("%s?retention", path);
    AUTO_VALUE(response) response = {0};
    if (status_of(io, site, (struct request){.method = "GET", .target = path}) != 200)
        (void)status_of(io, site,
                        (struct request){.method = "PUT", .target = path}); /* checked below */
    s3_send_document(io, site, target, retention, &response);
    if (response.status != 200)
        run_fail(site->run, "%s at %s gives %u", target, site->name, response.status);
}

static void check_no_locks(struct io *io, struct sim_site *site)
{
    AUTO_VALUE(response) response = {0};
    s3_insist(io, site, (struct request){.method = "GET", .target = "/vault?versions&prefix=junk"},
              &response);
    if (response.status != 200 || element_of(response_body(&response), "Key").data != NULL)
        run_fail(site->run, "I469: %s has a version of a cancelled drill", site->name);
    s3_insist(io, site, (struct request){.method = "GET", .target = "/vault/contract?retention"},
              &response);
    if (!slice_starts_with(element_of(response_body(&response), "RetainUntilDate"),
                           SLICE_LITERAL(PRIMARY_DATE)))
        run_fail(site->run, "I469: a cancelled drill has changed a retention at %s", site->name);
}

/* The newest state is that of the drill. */
static void check_locks_set_aside(struct io *io, struct sim_site *site)
{
    json_auto_t *answer = pair_insist_get(io, site, "/site/points");
    const json_t *aside = json_object_get(answer, "set_aside");
    const char *name = json_string_value(
        json_object_get(json_array_get(aside, json_array_size(aside) - 1), "name"));
    if (name == NULL)
        run_fail(site->run, "%s has not set its drill aside", site->name);
    AUTO_STRING discard = mem_format("/site/discard?accept_loss=true&point=%s", name);
    AUTO_STRING path = mem_format("/vault-%s-s3alias/junk", name);
    if (pair_post(io, site, discard, NULL) == 200 ||
        status_of(io, site, (struct request){.method = "GET", .target = path}) != 200)
        run_fail(site->run, "I29: %s gives up a retained version of a drill", site->name);
}

static void check_tester(struct io *io, struct sim_site *site, unsigned expected)
{
    unsigned status = status_of(
        io, site, (struct request){.method = "GET", .target = "/shared/0", .access_key = "tester"});
    if (status != expected)
        run_fail(site->run, "I471: the key of a drill gives %u at %s", status, site->name);
}

/* The other hosts of a cluster remember a user for that long. */
static void outlast_caches(struct io *io, const struct sim_site *site)
{
    if (site->host_count > 1)
        run_sleep(io, CACHE_MS);
}

/* --- a drill --- */

enum promotion { TO_NEWEST, TO_EARLIER, MERGING };

/* Nothing undoes a merge, so a promotion that may become final does not ask for one. */
static enum promotion promote(struct io *io, struct trial *trial, bool may_merge)
{
    struct sim_site *site = standby_of(trial);
    struct point point = {0};
    unsigned choice = run_choose(site->run, 6);
    bool returns = choice == 0 && points_draw(io, site, trial->ledger->begun_ms, &point);
    bool merges = choice == 1 && may_merge;
    AUTO_STRING target =
        mem_format("%s%s%s", merges ? PROMOTE_MERGING : "/site/promote?accept_loss=true",
                   returns ? "&to=" : "", point.time);
    pair_insist(io, site, target, NULL);
    site->run->totals[TOTAL_PROMOTIONS]++;
    return returns ? TO_EARLIER : merges ? MERGING : TO_NEWEST;
}

/* The tester gets a key, the readers lose their group's policy, and a bucket its own. */
static void change_settings(struct io *io, struct sim_site *site)
{
    AUTO_STRING key =
        mem_format("{\"access_key\":\"tester\",\"secret_key\":\"%s\"}", sim_secret_key);
    AUTO_VALUE(response) response = {0};
    pair_insist(io, site, "/access/user?name=tester&policies=readonly", NULL);
    (void)pair_post(io, site, "/access/key?user=tester", key);      /* an earlier drill may have */
    (void)pair_post(io, site, "/access/remove?user=reader0", NULL); /* likewise */
    pair_insist(io, site, "/access/group?name=staff&policies=writeonly", NULL);
    s3_insist(io, site, (struct request){.method = "DELETE", .target = "/shared?policy"},
              &response);
    if (run_choose(site->run, 3) == 0)
        s3_send_document(
            io, site, "/plain?versioning",
            "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
            &response);
    (void)pair_post(io, site, "/site/resume", NULL); /* an earlier drill's key may be waiting */
    outlast_caches(io, site);
    check_tester(io, site, 200);
}

/* Returns the state that the tester's writes have left. */
static struct survey *write_at(struct io *io, struct sim_site *site, const struct survey *initial,
                               bool changes_versioning)
{
    AUTO(ledger) ledger = ledger_new(initial, io_wall_ms(io));
    struct writers *testers = mem_new(struct writers);
    testers->serial = (unsigned)run_now_ms(site->run) << 10; /* so that its bodies differ */
    testers->changes_versioning = changes_versioning;
    writers_start(io, testers, site, ledger);
    pass_time(io, site->run);
    writers_stop(io, testers);
    mem_free(testers);
    return survey_at_rest(io, site);
}

/* Repeats it until it has an outcome. False: it is refused. */
static bool cancel(struct io *io, struct sim_site *site)
{
    struct run *run = site->run;
    if (run_choose(run, 3) == 0)
        run_start_worker(io, run, crash_soon, site);
    unsigned status = pair_post(io, site, "/site/cancel", NULL);
    fiber_group_wait(io, &run->workers);
    drill_restart(io, site);
    if (status == 409)
        return false;
    for (uint64_t until_ms = run_now_ms(run) + PATIENCE_MS;; run_sleep(io, POLL_MS)) {
        unsigned again = pair_post(io, site, "/site/cancel", NULL);
        if (again == 409 && status == 200)
            run_fail(run, "%s refuses to repeat a cancellation", site->name);
        if (again == 200 || again == 409)
            return again == 200;
        if (run_now_ms(run) > until_ms)
            run_fail(run, "the cancellation keeps failing at %s", site->name);
    }
}

/* The primary's writers run, and the sites have no contact. A second drill must begin with a state
 * of the primary too, and with all that the standby had by `up_to_ms`. False: the cancellation was
 * refused. */
static bool run_drill(struct io *io, struct trial *trial, uint64_t up_to_ms, bool races)
{
    struct run *run = trial->drill.run;
    struct sim_site *site = standby_of(trial);
    AUTO(survey) promoted = NULL;
    AUTO(survey) tested = NULL;
    enum promotion promotion = promote(io, trial, !races);
    bool is_at_newest = promotion == TO_NEWEST, locks = false;
    writers_stop(io, &trial->writers);
    /* The writers could not go on from a mixed state. Some drills are cancelled at once. */
    if (promotion != MERGING && run_choose(run, 6) > 0) {
        await_role(io, site, true);
        promoted = survey_versions(io, site);
        if (is_at_newest)
            ledger_judge(run, trial->ledger, promoted, (struct moment_bounds){up_to_ms, UINT64_MAX},
                         "the promoted site");
        check_tester(io, site, 403);
        if (!races && run_choose(run, 2) == 0)
            change_settings(io, site);
        locks = !races && run_choose(run, 2) == 0;
        if (locks) {
            retain(io, site, "/vault/junk", RETENTION(DRILL_DATE));
            retain(io, site, "/vault/contract", RETENTION(DRILL_DATE));
        }
        tested = write_at(io, site, promoted, !races); /* going back would keep it */
    }
    if (races) {
        for (unsigned i = 0; i < SITES; i++)
            network_set_route(&run->sites[i], run_choose(run, ROUTE_STATES));
        run_sleep(io, run_choose(run, RACE_MS_MAX));
    }
    uint64_t begun_ms = io_wall_ms(io);
    if (!cancel(io, site))
        return false;
    run->totals[TOTAL_CANCELLED]++;
    await_role(io, site, false);
    if (!races && is_at_newest && tested != NULL && !survey_equal(tested, promoted))
        points_expect_set_aside(io, site, &trial->points[site->number], tested, begun_ms);
    if (locks)
        check_locks_set_aside(io, site);
    outlast_caches(io, site);
    check_tester(io, site, 403);
    return true;
}

/* --- afterwards --- */

/* Without an operator. */
static void await_quiet(struct io *io, struct trial *trial)
{
    struct run *run = trial->drill.run;
    uint64_t begun_ms = io_wall_ms(io);
    for (;; run_sleep(io, POLL_MS)) {
        struct pair_status status = pair_status_of(io, standby_of(trial));
        if (status.is_quiet && status.up_to_ms > begun_ms)
            return;
        if (io_wall_ms(io) > begun_ms + 4 * (uint64_t)PATIENCE_MS)
            run_fail(run, "the standby does not catch up after a drill: %s", status.problem);
    }
}

/* The line can fail at any step of the copy that removes the key. */
static void watch_tester(struct io *io, struct sim_site *site)
{
    struct run *run = site->run;
    for (uint64_t until_ms = run_now_ms(run) + WATCH_MS; run_now_ms(run) < until_ms;
         run_sleep(io, 1 + run_draw(run, WATCH_POLL_MS_MAX)))
        check_tester(io, site, 403);
}

static void check_traces(struct io *io, struct trial *trial, uint32_t allowed)
{
    struct run *run = trial->drill.run;
    for (struct sim_site *site = run->sites; site < run->sites + SITES; site++) {
        if (readers_survey(io, site, &trial->drill.readers) != allowed)
            run_fail(run, "a drill has changed who can read at %s", site->name);
        check_tester(io, site, 403);
        check_no_locks(io, site);
    }
}

/* With the command that the status of the demoted site names. */
static void go_back(struct io *io, struct trial *trial)
{
    struct sim_site *site = trial->drill.primary;
    network_set_routes(site->run, ROUTE_OPEN);
    await_role(io, site, false);
    pass_time(io, site->run);
    AUTO_STRING name = status_text(io, site, "former_state");
    AUTO_STRING target = mem_format("/site/promote?accept_loss=true&to=%s", name);
    pair_insist(io, site, target, NULL);
    await_role(io, site, true);
    site->run->totals[TOTAL_TOO_LATE]++;
    /* The points since the demotion have the writes of the drill. */
    points_deinit(&trial->points[site->number]);
    trial->points[site->number].judged_ms = io_wall_ms(io);
}

static void settle(struct io *io, struct trial *trial, const char *event)
{
    struct run *run = trial->drill.run;
    writers_stop(io, &trial->writers);
    survey_free(survey_at_rest(io, trial->drill.primary));
    drill_settle(io, &trial->drill, event);
    AUTO(survey) primary = survey_versions(io, trial->drill.primary);
    AUTO(survey) standby = survey_versions(io, standby_of(trial));
    AUTO_STRING subject = mem_format("%s, the primary", event);
    AUTO_STRING violation = mem_format("%s, the standby differs", event);
    ledger_judge(run, trial->ledger, primary, FINAL_STATE, subject);
    survey_expect(run, standby, primary, violation);
    writers_check_holds(io, &trial->writers, trial->drill.primary);
    points_check(io, standby_of(trial), &trial->points[standby_of(trial)->number], trial->ledger);
    ledger_free(trial->ledger);
    trial->ledger = ledger_new(primary, io_wall_ms(io));
}

/* --- episodes; each begins with a settled pair --- */

static void start_writers(struct io *io, struct trial *trial)
{
    writers_start(io, &trial->writers, trial->drill.primary, trial->ledger);
    pass_time(io, trial->drill.run);
}

static void episode(struct io *io, struct trial *trial)
{
    struct run *run = trial->drill.run;
    struct sim_site *primary = trial->drill.primary;
    AUTO_STRING since = status_text(io, primary, "since");
    bool races = run_choose(run, 3) == 0;
    run->network.bytes_per_ms = 10 * run_choose(run, 4);
    network_set_routes(run, run_choose(run, 3) == 0 ? ROUTE_LOSSY : ROUTE_OPEN);
    start_writers(io, trial);
    network_set_routes(run, ROUTE_DOWN);
    if (!races) /* a delayed greeting is a contact */
        network_drain(io, run);
    uint64_t up_to_ms = pair_status_of(io, standby_of(trial)).up_to_ms;
    while (!races && run_choose(run, 3) == 0) {
        if (!run_drill(io, trial, up_to_ms, false))
            run_fail(run, "a cancellation is refused without any contact");
        start_writers(io, trial);
    }
    if (!run_drill(io, trial, up_to_ms, races)) {
        if (!races)
            run_fail(run, "a cancellation is refused without any contact");
        go_back(io, trial);
        settle(io, trial, "after going back");
        return;
    }
    if (run_choose(run, 2) == 0)
        readers_change(io, primary, &trial->drill.readers);
    uint32_t allowed = readers_survey(io, primary, &trial->drill.readers);
    start_writers(io, trial);
    network_set_routes(run, run_choose(run, 2) == 0 ? ROUTE_LOSSY : ROUTE_OPEN);
    watch_tester(io, standby_of(trial));
    pass_time(io, run);
    if (run_choose(run, 3) == 0) {
        struct sim_site *site = &run->sites[run_choose(run, SITES)];
        crash(site);
        drill_restart(io, site);
    }
    run->network.bytes_per_ms = 0;
    network_set_routes(run, ROUTE_OPEN);
    pass_time(io, run);
    writers_stop(io, &trial->writers);
    survey_free(survey_at_rest(io, primary));
    await_quiet(io, trial);
    AUTO_STRING still = status_text(io, primary, "since");
    if (strcmp(since, still) != 0)
        run_fail(run, "I479: a cancelled drill has changed the role of %s", primary->name);
    check_traces(io, trial, allowed);
    settle(io, trial, "after a drill");
}

/* The standby must be as good a primary as before. */
static void switch_sites(struct io *io, struct trial *trial)
{
    pair_insist(io, trial->drill.primary, "/site/switch", NULL);
    trial->drill.primary = standby_of(trial);
    await_role(io, trial->drill.primary, true);
    trial->drill.run->totals[TOTAL_SWITCHES]++;
    start_writers(io, trial);
    settle(io, trial, "after a switch");
}

/* --- seeds --- */

static void begin_pair(struct io *io, struct trial *trial)
{
    struct run *run = trial->drill.run;
    for (unsigned i = 0; i < SITES; i++)
        drill_restart(io, &run->sites[i]);
    writers_create_buckets(io, trial->drill.primary);
    readers_begin(io, trial->drill.primary, &trial->drill.readers);
    (void)status_of(io, trial->drill.primary,
                    (struct request){.method = "PUT",
                                     .target = "/vault",
                                     .headers = {{"x-amz-bucket-object-lock-enabled",
                                                  "true"}}}); /* the next call needs it */
    retain(io, trial->drill.primary, "/vault/contract", RETENTION(PRIMARY_DATE));
    AUTO(survey) empty = survey_versions(io, trial->drill.primary);
    trial->ledger = ledger_new(empty, io_wall_ms(io));
    start_writers(io, trial);
    pair_add(io, run);
    settle(io, trial, "after the first copy");
    for (unsigned i = 0; i < SITES; i++)
        writers_try_split(io, &run->sites[i]);
}

static void script_fiber(struct io *io, void *argument)
{
    struct run *run = argument;
    struct trial *trial = mem_new(struct trial);
    trial->drill = (struct drill){.run = run, .primary = &run->sites[0]};
    (void)io_set_deadline(io, UINT64_MAX);
    begin_pair(io, trial);
    for (unsigned i = 0; i < EPISODES; i++) {
        episode(io, trial);
        if (run_choose(run, 3) == 0)
            switch_sites(io, trial);
    }
    for (unsigned i = 0; i < SITES; i++) {
        site_stop_hosts(io, &run->sites[i]);
        points_deinit(&trial->points[i]);
    }
    network_drain(io, run);
    while (run_now_ms(run) <= RETENTION_MS_MAX) /* the ending discards and deletes everything */
        run_sleep(io, PATIENCE_MS);
    ledger_free(trial->ledger);
    mem_free(trial);
    run->has_ended = true;
}

static void choose_plan(struct run *run)
{
    run->plan = (struct plan){.is_pair = true, .packs = run_choose(run, 2) == 0};
    run->network.keeps_duplicates = false;
    for (unsigned i = 0; i < SITES; i++)
        run->sites[i] = (struct sim_site){
            .run = run, .number = i, .host_count = run->seed % 4 == i ? SITE_HOSTS_MAX : 1};
    run->totals[TOTAL_PAIRS]++;
}

static void run_seed(struct seed_options options, uint64_t *totals)
{
    run_play(options, totals, choose_plan, script_fiber);
}

int main(int argc, char **argv)
{
    struct seeds_program program = {.name = "sim_site_cancel",
                                    .total_names = TOTAL_NAMES,
                                    .total_count = TOTAL_COUNT,
                                    .run_seed = run_seed};
    return seeds_main(&program, argc, argv);
}
