/* Asking the hosts what they have; see recover_session.h. */
#include "recover_session.h"

#include "base/mem.h"
#include "runtime/sync.h"

#include <stdio.h>

enum { POLL_MS = 250, SHORT_CALL_S = 30, AWAITED_BYTES_MAX = 2 * RECOVER_PROBLEM_BYTES };
#define LISTEN_NS (3 * IO_NS_PER_S)
#define PROGRESS_NS (10 * IO_NS_PER_S)

static uint64_t deadline_after(struct io *io, const struct recover_session *session,
                               uint32_t seconds_max)
{
    uint32_t seconds = session->options->timeout_s;
    if (seconds == 0)
        seconds = RECOVER_TIMEOUT_S;
    return io_now_ns(io) + (seconds < seconds_max ? seconds : seconds_max) * IO_NS_PER_S;
}

/* --- calls --- */

uint32_t recover_add_host(struct recover_session *session, const char *address)
{
    uint32_t at = 0;
    while (at < session->host_count && strcmp(session->addresses[at], address) != 0)
        at++;
    if (at == session->host_count && at < RECOVER_HOSTS_MAX)
        (void)snprintf(session->addresses[session->host_count++], HOST_ADDRESS_BYTES_MAX, "%s",
                       address); /* it fits */
    return at;
}

enum err recover_call(struct io *io, struct recover_session *session, uint32_t host,
                      struct recover_request *request, struct recover_response *response)
{
    enum recover_operation operation = request->operation;
    bool is_short = operation == RECOVER_SURVEY || operation == RECOVER_CLAIM ||
                    operation == RECOVER_FIND_DOWN || operation == RECOVER_RESULT;
    is_short &= !session->is_offline; /* that survey reads the stores */
    uint64_t deadline_ns = deadline_after(io, session, is_short ? SHORT_CALL_S : UINT32_MAX);
    assert(host < session->host_count);
    recover_response_deinit(response);
    uint64_t former_ns = io_set_deadline(io, deadline_ns);
    enum err err = session->call(io, session, host, request, response);
    (void)io_set_deadline(io, former_ns);
    if (err != OK)
        response->err = err;
    if (response->err != OK && response->problem[0] == '\0')
        (void)snprintf(response->problem, sizeof response->problem, "%s",
                       err_text(response->err)); /* it fits */
    return response->err;
}

struct host_loop {
    struct recover_session *session;
    recover_host_fn *fn;
    void *context;
    uint32_t next;
};

static void host_fiber(struct io *io, void *argument)
{
    struct host_loop *loop = argument;
    while (loop->next < loop->session->host_count)
        loop->fn(io, loop->session, loop->next++, loop->context);
}

void recover_each_host(struct io *io, struct recover_session *session, recover_host_fn *fn,
                       void *context)
{
    struct host_loop loop = {.session = session, .fn = fn, .context = context};
    struct fiber_group fibers;
    fiber_group_init(&fibers);
    for (uint32_t i = 1; i < session->host_count; i++)
        (void)fiber_group_spawn(io, &fibers, host_fiber, &loop); /* or this one does its share */
    host_fiber(io, &loop);
    fiber_group_wait(io, &fibers);
}

/* --- surveys --- */

static void survey_host(struct io *io, struct recover_session *session, uint32_t host,
                        void *context)
{
    struct recover_request request = {.operation = RECOVER_SURVEY,
                                      .wants_catalog = session->printed == NULL};
    struct recover_response *survey = &session->hosts[host];
    (void)context;
    /* A host has no handler while it takes the register over. */
    if (recover_call(io, session, host, &request, survey) == ERR_STARTING)
        survey->phase = HOST_OPENING;
    session->is_expected[host] |= survey->phase != HOST_UNREACHABLE;
    for (uint32_t i = 0; i < survey->member_count; i++)
        (void)recover_add_host(session, survey->members[i]); /* the loop reaches it too */
}

static void survey_hosts(struct io *io, struct recover_session *session)
{
    recover_plan_deinit(&session->plan);
    recover_each_host(io, session, survey_host, NULL);
}

enum err recover_await(struct io *io, struct recover_session *session, uint32_t seconds_max,
                       recover_condition_fn *condition)
{
    uint64_t deadline_ns = deadline_after(io, session, seconds_max);
    uint64_t progress_ns = io_now_ns(io) + PROGRESS_NS;
    for (;;) {
        AUTO_VALUE(bytes) awaited = {.max = AWAITED_BYTES_MAX};
        survey_hosts(io, session);
        enum err err = condition(io, session, &awaited);
        if (err != ERR_WOULD_BLOCK)
            return err;
        if (io_now_ns(io) >= deadline_ns)
            return REPORT(session->options, ERR_TIMEOUT,
                          "cannot continue: timed out waiting for %.*s; see the hosts' logs, "
                          "and repeat the command",
                          SLICE_PRINT(bytes_slice(&awaited)));
        if (io_now_ns(io) >= progress_ns) {
            (void)REPORT(session->options, OK, "waiting for %.*s",
                         SLICE_PRINT(bytes_slice(&awaited)));
            progress_ns = io_now_ns(io) + PROGRESS_NS;
        }
        TRY(io_sleep_ms(io, POLL_MS));
    }
}

enum err recover_find_hosts(struct io *io, struct recover_session *session)
{
    uint64_t until_ns = io_now_ns(io) + LISTEN_NS;
    uint32_t reached = 0;
    do {
        survey_hosts(io, session);
        reached = 0;
        for (uint32_t i = 0; i < session->host_count; i++)
            reached += session->hosts[i].phase != HOST_UNREACHABLE;
    } while (reached < session->host_count && io_now_ns(io) < until_ns &&
             io_sleep_ms(io, POLL_MS) == OK);
    if (reached > 0)
        return OK;
    recover_report_hosts(session);
    return REPORT(session->options, ERR_CLOSED,
                  "cannot reach any host; start all surviving hosts as usual, although they "
                  "will not become ready, and give their cluster addresses");
}

/* A host is unreachable while it installs the root. To choose another one meanwhile would start two
 * independent recoveries (I129). */
static const char *find_absent_claimant(struct recover_session *session, const char *claim)
{
    uint32_t host = claim[0] != '\0' ? recover_add_host(session, claim) : RECOVER_HOSTS_MAX;
    return host < RECOVER_HOSTS_MAX && session->hosts[host].phase == HOST_UNREACHABLE ? claim
                                                                                      : NULL;
}

enum err recover_hosts_are_open(struct io *io, struct recover_session *session,
                                struct bytes *awaited)
{
    const struct recover_response *first = NULL;
    (void)io;
    for (uint32_t i = 0; i < session->host_count && awaited->bytes == 0; i++) {
        const struct recover_response *host = &session->hosts[i];
        const char *address = session->addresses[i];
        if (host->phase == HOST_UNREACHABLE && !session->is_expected[i])
            continue;
        if (first == NULL)
            first = host;
        if (host->err == ERR_STARTING)
            bytes_append_format(awaited, "%s, which is fencing the old metadata", address);
        else if (host->phase < HOST_WAITING)
            bytes_append_format(awaited, "%s to join the cluster and open its drives", address);
        else if (memcmp(host->cluster_id, first->cluster_id, sizeof host->cluster_id) != 0)
            return REPORT(session->options, ERR_MISMATCH,
                          "cannot recover: %s and %s belong to different clusters",
                          session->addresses[first - session->hosts], address);
        else if (host->recovery_id != first->recovery_id)
            bytes_append_format(awaited, "%s and %s to join the same recovery",
                                session->addresses[first - session->hosts], address);
        else if (!host->has_root_leader && find_absent_claimant(session, host->claim) != NULL)
            bytes_append_format(awaited,
                                "%s, on which a recovery has begun (if it is gone for good, "
                                "restart the other hosts)",
                                host->claim);
    }
    if (first == NULL)
        bytes_append_text(awaited, "any host");
    return awaited->bytes == 0 ? OK : ERR_WOULD_BLOCK;
}

/* --- the backup --- */

/* That of the newest catalog, or NULL. */
static const char *find_scheduled_location(const struct recover_session *session)
{
    struct meta_position newest = {0};
    const char *location = "";
    for (uint32_t i = 0; i < session->host_count; i++) {
        const struct recover_response *host = &session->hosts[i];
        if (meta_position_before(newest, host->catalog)) {
            newest = host->catalog;
            location = host->backup_location;
        }
    }
    return location[0] != '\0' ? location : NULL;
}

/* A restored root takes the catalog and the register from the drives of its host. */
static bool restores_better(const struct recover_session *session, const struct recover_response *a,
                            const struct recover_response *b)
{
    if (a->is_new != b->is_new)
        return b->is_new;
    bool has_root = session->directory.source_count > 0;
    bool has_same_catalog = memcmp(&a->catalog, &b->catalog, sizeof a->catalog) == 0;
    return has_root || has_same_catalog ? a->has_meta_role && !b->has_meta_role
                                        : meta_position_before(b->catalog, a->catalog);
}

/* Returns host_count if none is left. */
static uint32_t choose_reader(const struct recover_session *session, const bool *has_tried)
{
    uint32_t best = session->host_count;
    for (uint32_t i = 0; i < session->host_count; i++) {
        if (!has_tried[i] && session->hosts[i].phase >= HOST_WAITING &&
            (best == session->host_count ||
             restores_better(session, &session->hosts[i], &session->hosts[best])))
            best = i;
    }
    return best;
}

/* A directory may be mounted on one host only. */
static enum err read_backup(struct io *io, struct recover_session *session)
{
    AUTO_VALUE(recover_request)
    request = {.operation = RECOVER_READ_BACKUP, .backup = session->access};
    bool has_tried[RECOVER_HOSTS_MAX] = {false};
    enum err err = ERR_NOT_FOUND;
    uint32_t host = choose_reader(session, has_tried);
    while (host < session->host_count && err != OK && err != ERR_MISMATCH && err != ERR_CORRUPT) {
        session->backup_host = host;
        has_tried[host] = true;
        err = recover_call(io, session, host, &request, &session->backup);
        host = choose_reader(session, has_tried);
    }
    if (err != OK)
        return REPORT(session->options, err,
                      "%s: %s\nName another source with --from, or do without backups with "
                      "--no-backup.",
                      session->addresses[session->backup_host], session->backup.problem);
    memcpy(session->access.destination.location, session->backup.backup_location,
           BACKUP_LOCATION_BYTES);
    return REPORT(session->options, OK, "backup: verified %s on %s",
                  session->backup.backup_location, session->addresses[session->backup_host]);
}

enum err recover_find_backup(struct io *io, struct recover_session *session)
{
    const struct recover_options *options = session->options;
    const char *location = options->backup_location != NULL ? options->backup_location
                                                            : find_scheduled_location(session);
    if (options->ignores_backups)
        return OK;
    if (location == NULL)
        return REPORT(session->options, OK,
                      "backup: the drives name no schedule; if there are backups, give their "
                      "location with --from");
    if (options->find_backup_access == NULL ||
        !options->find_backup_access(options->context, location, &session->access))
        return REPORT(session->options, ERR_PRECONDITION,
                      "cannot compare the replicas with the backups in %s, which may be "
                      "newer; set their secrets, or do without them with --no-backup",
                      location);
    return read_backup(io, session);
}
