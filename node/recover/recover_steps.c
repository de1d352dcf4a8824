/* The sequence of a recovery; see recover_session.h. */
#include "recover_session.h"

#include "base/mem.h"

#include <inttypes.h>
#include <openssl/crypto.h>

enum { PLAN_WAIT_S = 90, FAILED_ROUNDS_MAX = 3, RETRY_MS = 1000 };
#define DRIVES_WAIT_NS (60 * IO_NS_PER_S) /* for restarted hosts to see each other's drives */

static void make_plan(struct recover_session *session)
{
    struct recover_facts facts = {.hosts = session->hosts,
                                  .host_count = session->host_count,
                                  .backup = &session->backup,
                                  .directory = &session->directory};
    recover_plan_make(&facts, &session->plan);
}

/* Prefers the meta role. Returns host_count if there is none. */
static uint32_t find_serving_host(const struct recover_session *session)
{
    uint32_t found = session->host_count;
    for (uint32_t i = session->host_count; i-- > 0;) {
        const struct recover_response *host = &session->hosts[i];
        if (host->phase == HOST_SERVING && host->has_root_leader &&
            (host->has_meta_role || found == session->host_count))
            found = i;
    }
    return found;
}

static enum err ask_root(struct io *io, struct recover_session *session,
                         enum recover_operation operation, struct recover_response *response,
                         struct bytes *awaited)
{
    struct recover_request request = {.operation = operation};
    uint32_t host = find_serving_host(session);
    if (host < session->host_count && recover_call(io, session, host, &request, response) == OK)
        return OK;
    bytes_append_text(awaited, "the root, which has a majority of its voters, to serve");
    return ERR_WOULD_BLOCK;
}

/* --- planning --- */

/* Hosts merge their catalogs and report their ranges while they start. */
static enum err plan_with_directory(struct io *io, struct recover_session *session,
                                    struct bytes *awaited)
{
    TRY(recover_hosts_are_open(io, session, awaited));
    for (uint32_t i = 0; i < session->host_count; i++) {
        if (session->hosts[i].phase == HOST_WAITING && !session->hosts[i].is_new) {
            bytes_append_format(awaited, "%s to complete its start", session->addresses[i]);
            return ERR_WOULD_BLOCK;
        }
    }
    TRY(ask_root(io, session, RECOVER_FIND_DOWN, &session->directory, awaited));
    make_plan(session);
    return OK;
}

static enum err plan_first(struct io *io, struct recover_session *session, struct bytes *awaited)
{
    const struct recover_plan *plan = &session->plan;
    TRY(recover_hosts_are_open(io, session, awaited));
    make_plan(session);
    if (session->is_offline || plan->steps[0].action != ACTION_KEEP || plan->lacks_seal_key)
        return OK;
    enum err err = plan_with_directory(io, session, awaited);
    return err == ERR_WOULD_BLOCK && plan->fencing == FENCING_LACKS_ACCEPTORS ? OK : err;
}

struct verification {
    bool is_done[RECOVER_HOSTS_MAX];
    bool has_changed;
    enum err err;
};

static void verify_on_host(struct io *io, struct recover_session *session, uint32_t host,
                           void *context)
{
    struct verification *verification = context;
    struct recover_request request = {.operation = RECOVER_VERIFY};
    AUTO_VALUE(recover_response) response = {0};
    bool is_source = false;
    for (uint32_t i = 0; i < session->plan.step_count; i++) {
        const struct recover_step *step = &session->plan.steps[i];
        is_source |= step->action == ACTION_FROM_REPLICA && step->host == host &&
                     recover_takes_step(session->options, step);
    }
    if (!is_source || verification->is_done[host])
        return;
    verification->is_done[host] = true;
    if (recover_call(io, session, host, &request, &response) != OK)
        verification->err = REPORT(session->options, response.err,
                                   "cannot verify the replicas on %s: %s; repeat the command",
                                   session->addresses[host], response.problem);
    verification->has_changed |= response.source_count < session->hosts[host].source_count ||
                                 response.unusable_count > session->hosts[host].unusable_count;
}

/* Plan until all chosen replicas have been read in full. A stopped host's survey does that. */
static enum err plan_verified(struct io *io, struct recover_session *session, uint32_t seconds_max,
                              recover_condition_fn *plan)
{
    struct verification verification = {.has_changed = true};
    while (verification.has_changed && verification.err == OK) {
        TRY(recover_await(io, session, seconds_max, plan));
        verification.has_changed = false;
        if (!session->is_offline)
            recover_each_host(io, session, verify_on_host, &verification);
    }
    return verification.err;
}

static bool has_range(const struct recover_plan *plan, uint64_t group)
{
    for (uint32_t i = 0; i < plan->step_count; i++) {
        if (plan->steps[i].group == group)
            return true;
    }
    return false;
}

static enum err check_feasible(const struct recover_session *session)
{
    const struct recover_plan *plan = &session->plan;
    uint64_t only = session->options->only_range;
    if (only != 0 && !has_range(plan, only))
        return REPORT(session->options, ERR_NOT_FOUND,
                      "cannot recover range %" PRIu64 ": there is no such range; a recovered "
                      "one has a new number",
                      only);
    if (plan->steps[0].action == ACTION_NO_SOURCE)
        return REPORT(session->options, ERR_NOT_FOUND,
                      "cannot recover: no replica of the root was found; bring back a host "
                      "or drive that has one, or name a backup with --from");
    if (plan->steps[0].action != ACTION_KEEP && only > META_ROOT_GROUP)
        return REPORT(session->options, ERR_INVALID,
                      "cannot recover range %" PRIu64 ": the root is down too; omit --range", only);
    if (plan->lacks_seal_key && session->backup.source_count == 0 &&
        plan->steps[0].action == ACTION_KEEP)
        return REPORT(session->options, ERR_NOT_FOUND,
                      "cannot recover the seal key: no host has it; name a backup with "
                      "--from, or see the hosts' logs for how to give it up");
    return OK;
}

static enum err check_consent(const struct recover_session *session)
{
    const struct recover_options *options = session->options;
    if (recover_may_lose_changes(&session->plan, options) && !options->accepts_loss)
        return REPORT(session->options, ERR_PRECONDITION,
                      "cannot recover without --accept-loss: changes may be lost. If the "
                      "missing hosts or drives can be brought back, do that instead");
    if (session->plan.fencing == FENCING_LACKS_ACCEPTORS && !options->resets_register)
        return REPORT(session->options, ERR_PRECONDITION,
                      "cannot fence the missing hosts; start more of them, or make sure that "
                      "they are off and add --reset-register");
    return OK;
}

static enum err survey_and_plan(struct io *io, struct recover_session *session)
{
    const struct recover_options *options = session->options;
    struct recover_options all = {.only_range = options->only_range, .abandons = true};
    TRY(recover_find_hosts(io, session));
    TRY(plan_verified(io, session, PLAN_WAIT_S, plan_first));
    recover_report_hosts(session);
    if (options->backup_location != NULL || session->plan.lacks_seal_key ||
        session->plan.steps[0].action == ACTION_NO_SOURCE ||
        recover_may_lose_changes(&session->plan, &all)) {
        TRY(recover_find_backup(io, session));
        make_plan(session);
    }
    TRY(recover_combine_logs(io, session));
    recover_report_plan(session);
    session->printed = recover_plan_origins(&session->plan);
    session->printed_count = session->plan.step_count;
    return check_feasible(session);
}

/* --- the root --- */

static enum err order(struct io *io, struct recover_session *session, uint32_t host,
                      struct recover_request *request)
{
    AUTO_VALUE(recover_response) response = {0};
    request->token = session->hosts[host].token;
    enum err err = recover_call(io, session, host, request, &response);
    if (err != OK)
        return REPORT(session->options, err, "cannot continue on %s: %s; repeat the command",
                      session->addresses[host], response.problem);
    /* A host can be listed under two addresses. */
    for (uint32_t i = 0; i < session->host_count; i++) {
        if (session->hosts[i].token == request->token)
            session->hosts[i].token = response.token;
    }
    return OK;
}

static enum err claim_root(struct io *io, struct recover_session *session)
{
    struct recover_request request = {.operation = RECOVER_CLAIM};
    memcpy(request.claim, session->addresses[session->root_host], sizeof request.claim);
    for (uint32_t i = 0; i < session->host_count && !session->is_offline; i++) {
        if (session->is_expected[i])
            TRY(order(io, session, i, &request));
    }
    return OK;
}

static enum err has_restarted(struct io *io, struct recover_session *session, struct bytes *awaited)
{
    const struct recover_response *host = &session->hosts[session->root_host];
    const char *address = session->addresses[session->root_host];
    (void)io;
    if (host->phase < HOST_WAITING) {
        bytes_append_format(awaited, "%s to install the root and fence the old metadata", address);
        return ERR_WOULD_BLOCK;
    }
    if (host->problem[0] != '\0')
        return REPORT(session->options, ERR_IO, "cannot install the root on %s: %s", address,
                      host->problem);
    if (session->outcome.has_recovered_root && host->recovery_id == session->former_recovery_id)
        return REPORT(session->options, ERR_CLOSED,
                      "cannot install the root on %s: it was restarted meanwhile; repeat the "
                      "command",
                      address);
    return OK;
}

static enum root_source choose_root(struct recover_session *session)
{
    const struct recover_plan *plan = &session->plan;
    const struct recover_step *root = &plan->steps[0];
    if (root->action == ACTION_FROM_BACKUP) {
        session->root_host = session->backup_host;
        bool is_all = recover_plan_count(plan, ACTION_FROM_BACKUP) == plan->step_count;
        for (uint32_t i = 0; i < plan->step_count; i++)
            is_all &= plan->steps[i].chain.count == 0;
        return is_all && session->options->only_range == 0 ? ALL_FROM_BACKUP : ROOT_FROM_BACKUP;
    }
    session->root_host = root->source != NULL ? root->host : session->host_count;
    if (session->root_host == session->host_count)
        session->root_host = find_serving_host(session);
    for (uint32_t i = 0; session->root_host == session->host_count; i++) {
        if (session->hosts[i].phase >= HOST_WAITING) /* the plan has waited for one */
            session->root_host = i;
    }
    return root->action == ACTION_FROM_REPLICA ? ROOT_FROM_REPLICA : ROOT_UNCHANGED;
}

static enum err recover_root(struct io *io, struct recover_session *session)
{
    AUTO_VALUE(recover_request)
    request = {.operation = RECOVER_SEAL_KEY,
               .root = choose_root(session),
               .resets_register = session->plan.fencing == FENCING_LACKS_ACCEPTORS,
               .backup = session->access};
    if (session->plan.lacks_seal_key && session->backup.source_count > 0) {
        TRY(order(io, session, session->backup_host, &request));
        (void)REPORT(session->options, OK, "restored the seal key");
    }
    if (request.root == ROOT_UNCHANGED && !request.resets_register)
        return OK;
    session->former_recovery_id = session->hosts[session->root_host].recovery_id;
    if (request.root != ROOT_UNCHANGED) {
        TRY(recover_stage_tail(io, session, &session->plan.steps[0], session->root_host,
                               &request.staged_bytes));
        TRY(claim_root(io, session));
    }
    request.operation = RECOVER_INSTALL;
    TRY(order(io, session, session->root_host, &request));
    session->outcome.has_recovered_root = request.root != ROOT_UNCHANGED;
    if (request.root == ALL_FROM_BACKUP)
        session->outcome.recovered_ranges = session->plan.step_count - 1;
    if (!session->is_offline)
        TRY(recover_await(io, session, UINT32_MAX, has_restarted));
    recover_response_deinit(&session->directory); /* so that the ranges are planned again */
    return REPORT(session->options, OK, "%s on %s",
                  request.root == ROOT_UNCHANGED    ? "reset the register"
                  : request.root == ALL_FROM_BACKUP ? "restored the backup"
                                                    : "recovered the root",
                  session->addresses[session->root_host]);
}

/* --- the other ranges --- */

struct round {
    uint32_t ordered, recovered;
};

static uint32_t host_of_step(const struct recover_session *session, const struct recover_step *step)
{
    return step->action == ACTION_FROM_REPLICA  ? step->host
           : step->action == ACTION_FROM_BACKUP ? session->backup_host
                                                : find_serving_host(session);
}

static enum err collect_orders(struct io *io, struct recover_session *session, uint32_t host,
                               struct recover_request *request)
{
    request->orders = mem_alloc_array(session->plan.step_count, sizeof *request->orders);
    for (uint32_t i = 1; i < session->plan.step_count; i++) {
        const struct recover_step *step = &session->plan.steps[i];
        if (!step->is_entry || !recover_takes_step(session->options, step) ||
            host_of_step(session, step) != host)
            continue;
        request->orders[request->order_count++] = (struct range_order){
            .group = step->group,
            .kind = step->action == ACTION_FROM_REPLICA  ? RANGE_FROM_REPLICA
                    : step->action == ACTION_FROM_BACKUP ? RANGE_FROM_BACKUP
                                                         : RANGE_FROM_NOTHING,
            .source_group = step->source != NULL ? step->source->of.range.group : 0};
        if (step->action == ACTION_FROM_BACKUP)
            request->backup = session->access;
        TRY(recover_stage_tail(io, session, step, host, &request->staged_bytes));
    }
    return OK;
}

/* A group that an interrupted restore has left can have a higher id than the one that it seeds,
 * which check_as_printed would then take for an older source. */
static void follow_source(struct recover_session *session, uint64_t source, uint64_t successor)
{
    for (uint32_t i = 0; successor < source && i < session->printed_count; i++) {
        if (session->printed[i].group == source)
            session->printed[i].group = successor;
    }
}

static void recover_on_host(struct io *io, struct recover_session *session, uint32_t host,
                            void *context)
{
    struct round *round = context;
    AUTO_VALUE(recover_request) request = {.operation = RECOVER_RANGES};
    AUTO_VALUE(recover_response) response = {0};
    const char *address = session->addresses[host];
    enum err err = collect_orders(io, session, host, &request);
    round->ordered += request.order_count;
    if (err != OK || request.order_count == 0)
        return;
    (void)recover_call(io, session, host, &request, &response); /* each order is reported */
    for (uint32_t i = response.order_count; i < request.order_count; i++) /* it was not begun */
        recover_report_failure(session, host, &request.orders[i], response.problem);
    for (uint32_t i = 0; i < response.order_count; i++) {
        const struct range_order *done = &response.orders[i];
        if (done->err != OK) {
            recover_report_failure(session, host, done, NULL);
            continue;
        }
        round->recovered++;
        follow_source(session, done->source_group, done->successor);
        (void)REPORT(session->options, OK, "range %" PRIu64 " continues as range %" PRIu64 " on %s",
                     done->group, done->successor, address);
    }
}

static enum err check_as_printed(const struct recover_session *session)
{
    const struct key_range *missed =
        recover_plan_find_setback(&session->plan, session->printed, session->printed_count);
    if (missed == NULL)
        return OK;
    return REPORT(session->options, ERR_STALE,
                  "cannot follow the plan: the replicas of range %" PRIu64 " have failed or "
                  "joined too late, so more may be lost; repeat the command with --dry-run",
                  missed->group);
}

/* A recovered range can reveal a split, and with it another range that is down. */
static enum err recover_ranges(struct io *io, struct recover_session *session)
{
    const struct recover_plan *plan = &session->plan;
    if (session->directory.source_count == 0)
        TRY(plan_verified(io, session, UINT32_MAX, plan_with_directory));
    for (uint32_t i = 0, failed = 0; i < META_RANGES_MAX && failed < FAILED_ROUNDS_MAX; i++) {
        struct round round = {0};
        TRY(check_as_printed(session));
        TRY(check_consent(session));
        TRY(recover_combine_logs(io, session));
        recover_each_host(io, session, recover_on_host, &round);
        if (round.ordered == 0)
            break;
        session->outcome.recovered_ranges += round.recovered;
        failed += round.recovered == 0;
        if (round.recovered == 0)
            TRY(io_sleep_ms(io, RETRY_MS));
        TRY(plan_verified(io, session, UINT32_MAX, plan_with_directory));
    }
    session->outcome.down_ranges = plan->step_count - recover_plan_count(plan, ACTION_KEEP);
    return OK;
}

/* A dry run knows only of the ranges that the plan leaves down. */
static enum err report_down_ranges(const struct recover_session *session)
{
    const struct recover_options *options = session->options;
    enum err result = OK;
    for (uint32_t i = 1; i < session->plan.step_count; i++) {
        const struct recover_step *step = &session->plan.steps[i];
        bool is_taken = recover_takes_step(options, step);
        if (step->action == ACTION_KEEP || (is_taken && options->dry_run) ||
            (options->only_range != 0 && options->only_range != step->group))
            continue;
        result =
            REPORT(options, ERR_NOT_LEADER, "cannot recover range %" PRIu64 ": %s", step->group,
                   is_taken ? "all attempts failed, for the reasons given above"
                            : "no replica or backup of it was found; start a host that has "
                              "one, name a backup with --from, or give it up with --abandon");
    }
    return result;
}

/* --- the check --- */

static bool lists_drive(const struct recover_response *response, const struct drive_id *drive)
{
    for (uint32_t i = 0; i < response->drive_count; i++) {
        if (drive_id_equal(&response->drives[i], drive))
            return true;
    }
    return false;
}

/* The address of a surviving host whose drives the check has not had, or NULL. */
static const char *find_unchecked_host(const struct recover_session *session,
                                       const struct recover_response *result)
{
    for (uint32_t i = 0; i < session->host_count; i++) {
        const struct recover_response *host = &session->hosts[i];
        bool is_checked = host->phase >= HOST_WAITING;
        for (uint32_t j = 0; j < host->drive_count; j++)
            is_checked &= lists_drive(result, &host->drives[j]);
        if (session->is_expected[i] && !is_checked && !host->is_new)
            return session->addresses[i];
    }
    return NULL;
}

/* Lost-and-found waits for all ranges. */
static enum err has_result(struct io *io, struct recover_session *session, struct bytes *awaited)
{
    AUTO_VALUE(recover_response) response = {0};
    const struct recover_result *result = &response.result;
    TRY(ask_root(io, session, RECOVER_RESULT, &response, awaited));
    bool has_all_ranges = session->outcome.down_ranges == 0;
    const char *unchecked =
        result->unreadable + result->unknown > 0 ? find_unchecked_host(session, &response) : NULL;
    if (unchecked != NULL && session->drives_due_ns == 0)
        session->drives_due_ns = io_now_ns(io) + DRIVES_WAIT_NS;
    if (unchecked != NULL && io_now_ns(io) < session->drives_due_ns)
        bytes_append_format(awaited, "the drives of %s to be online", unchecked);
    else if (!result->is_checked || (has_all_ranges && result->unknown_ranges > 0))
        bytes_append_format(awaited, "the check of all objects (%" PRIu64 " so far)",
                            result->checked);
    else if (has_all_ranges && !result->is_rescued)
        bytes_append_format(awaited, "the search for unreferenced objects (%" PRIu64 " so far)",
                            result->rescued);
    if (awaited->bytes > 0)
        return ERR_WOULD_BLOCK;
    if (unchecked != NULL)
        (void)REPORT(session->options, OK,
                     "warning: the objects were checked without some drives of %s; see its log",
                     unchecked);
    session->outcome.unreadable = result->unreadable;
    session->outcome.unknown = result->unknown;
    session->outcome.rescued = result->rescued;
    recover_report_result(session, result);
    return OK;
}

/* Only a running root can replace the group of a key range. */
static enum err report_next_steps(const struct recover_session *session)
{
    const struct recover_plan *plan = &session->plan;
    AUTO_VALUE(bytes) ranges = {.max = plan->step_count * sizeof " 18446744073709551615"};
    for (uint32_t i = 1; i < plan->step_count && session->outcome.recovered_ranges == 0; i++) {
        const struct recover_step *step = &plan->steps[i];
        if (step->action == ACTION_FROM_REPLICA)
            bytes_append_format(&ranges, " %" PRIu64, step->group);
        else if (step->action != ACTION_KEEP)
            (void)REPORT(session->options, OK,
                         "warning: range %" PRIu64 " was not recovered; return all ranges to a "
                         "backup with `shale meta set-aside` and `shale meta restore`, or see "
                         "`shale admin ranges recover` and `abandon`",
                         step->group);
    }
    if (ranges.bytes == 0)
        return REPORT(session->options, OK,
                      "done: start the server, and run `shale admin recovery`");
    return REPORT(session->options, OK,
                  "next: start the server, run `shale admin ranges recover --accept-loss%.*s`, "
                  "and then `shale admin recovery`",
                  SLICE_PRINT(bytes_slice(&ranges)));
}

static enum err run(struct io *io, struct recover_session *session)
{
    TRY(survey_and_plan(io, session));
    if (session->options->dry_run)
        (void)REPORT(session->options, OK, "dry run, nothing was changed");
    TRY(check_consent(session));
    if (session->options->dry_run)
        return session->is_offline ? OK : report_down_ranges(session);
    TRY(recover_root(io, session));
    if (session->is_offline)
        return report_next_steps(session);
    TRY(recover_ranges(io, session));
    TRY(report_down_ranges(session));
    return recover_await(io, session, UINT32_MAX, has_result);
}

enum err recover_session_run(struct io *io, struct recover_session *session)
{
    enum err err = run(io, session);
    recover_plan_deinit(&session->plan);
    mem_free(TAKE(session->printed));
    recover_response_deinit(&session->backup);
    recover_response_deinit(&session->directory);
    for (uint32_t i = 0; i < session->host_count; i++)
        recover_response_deinit(&session->hosts[i]);
    OPENSSL_cleanse(&session->access, sizeof session->access);
    return err;
}
