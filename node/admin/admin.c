/* See admin.h. */
#include "admin.h"

#include "admin_audit.h"
#include "admin_backup.h"
#include "admin_bucket_class.h"
#include "admin_holds.h"
#include "admin_json.h"
#include "admin_keys.h"
#include "admin_kms.h"
#include "admin_login.h"
#include "admin_lost_found.h"
#include "admin_profiles.h"
#include "admin_provision.h"
#include "admin_range_recovery.h"
#include "admin_ranges.h"
#include "admin_rebalance.h"
#include "admin_recovery.h"
#include "admin_removal.h"
#include "admin_rights.h"
#include "admin_targets.h"
#include "admin_usage.h"
#include "base/log.h"
#include "base/mem.h"
#include "target_status.h"

#include <stdio.h>
#include <string.h>

enum { METRICS_TEXT_BYTES_MAX = 4 << 20 };
#define HEALTH_METHODS "GET, HEAD, OPTIONS"

static void respond(struct io *io, struct exchange *exchange, unsigned status, struct slice body)
{
    exchange_header_text(exchange, "Content-Type", "text/plain; version=0.0.4; charset=utf-8");
    (void)exchange_respond(io, exchange, status, body); /* the client left: nobody to tell */
}

static void respond_text(struct io *io, struct exchange *exchange, unsigned status,
                         const char *text)
{
    respond(io, exchange, status, slice_of_text(text));
}

/* --- probes --- */

static void show_live(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    (void)admin; /* that it answers is the answer */
    respond_text(io, exchange, 200, "live\n");
}

/* A node that refuses new objects still serves reads and deletes: it is ready, and says so. */
static void show_ready(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    char writes[STORAGE_WRITES_TEXT_BYTES];
    if (admin->node == NULL || !node_ready(admin->node) ||
        (admin->s3 == NULL && !admin->serves_without_s3)) {
        const char *reason = admin->readiness.reason;
        if (reason[0] == '\0' && admin->provisioning != NULL)
            reason = admin->provisioning;
        AUTO_STRING text = mem_format("not ready\n%s%s", reason, reason[0] != '\0' ? "\n" : "");
        respond_text(io, exchange, 503, text);
    } else if (admin->s3 != NULL && !http_server_accepts(admin->s3)) {
        respond_text(io, exchange, 503,
                     "not ready\nconnection limit reached: new clients are queued\n");
    } else if (storage_writes(io, node_storage(admin->node), writes) == STORAGE_WRITES_WHOLE) {
        respond_text(io, exchange, 200, "ready\n");
    } else {
        AUTO_STRING text = mem_format("ready\n%s\n", writes);
        respond_text(io, exchange, 200, text);
    }
}

/* --- metrics and log --- */

static void show_metrics(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    AUTO_VALUE(bytes) text = {.max = METRICS_TEXT_BYTES_MAX};
    metrics_render(admin->metrics, &text);
    target_status_render_metrics(io, admin->node, &text);
    respond(io, exchange, 200, bytes_slice(&text));
}

static void show_log(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    (void)admin; /* the level is the process's */
    unsigned level = LOG_DEBUG;
    while (level > LOG_ERROR && !log_enabled((enum log_level)level))
        level--;
    admin_respond_json(io, exchange, 200,
                       json_pack("{s:s}", "level", log_level_text((enum log_level)level)));
}

static void set_log(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    static const char wanted[] = "?level=";
    struct slice query = slice_skip(exchange->head.target, slice_find(exchange->head.target, '?'));
    AUTO_STRING name = slice_to_text(slice_skip(query, strlen(wanted)));
    enum log_level level = LOG_INFO;
    if (!slice_starts_with(query, slice_of_text(wanted)) || !log_level_parse(name, &level)) {
        admin_respond_error(io, exchange, 400,
                            "cannot set the log level: expected error, warn, info or debug");
        return;
    }
    log_set_level(level);
    show_log(io, admin, exchange);
}

/* --- routes --- */

static const struct route {
    const char *path;
    admin_route_fn *get, *post;
    bool is_open;    /* to everybody: who hears that we live learns nothing */
    bool needs_node; /* one that serves */
    bool is_private; /* reading it wants what changing wants */
} ROUTES[] = {
    {"/health/live", show_live, NULL, true, false, false},
    {"/health/ready", show_ready, NULL, true, false, false},
    {"/metrics", show_metrics, NULL, false, false, false},
    {"/metrics/buckets", admin_show_bucket_metrics, NULL, false, true, true},
    {"/log", show_log, set_log, false, true, false},
    {"/cluster", admin_show_cluster, NULL, false, true, false},
    {"/hosts/removals", admin_list_removals, NULL, false, true, false},
    {"/hosts/remove", NULL, admin_remove_hosts, false, true, false},
    {"/hosts/cancel-removal", NULL, admin_cancel_removal, false, true, false},
    {"/drives", admin_list_drives, NULL, false, true, false},
    {"/drives/drain", NULL, admin_drain, false, true, false},
    {"/drives/undrain", NULL, admin_undrain, false, true, false},
    {"/scrub", admin_show_scrub, admin_begin_scrub, false, true, false},
    {"/redundancy", admin_show_redundancy, admin_set_redundancy, false, true, false},
    {"/classes", admin_list_classes, admin_set_class, false, true, false},
    {"/rebalance", admin_show_rebalance, NULL, false, true, false},
    {"/rebalance/pause", NULL, admin_pause_rebalance, false, true, false},
    {"/rebalance/resume", NULL, admin_resume_rebalance, false, true, false},
    {"/rebalance/limit", NULL, admin_limit_rebalance, false, true, false},
    {"/ranges", admin_list_ranges, NULL, false, true, true},
    {"/ranges/split", NULL, admin_split_range, false, true, true},
    {"/ranges/settings", NULL, admin_set_range_threshold, false, true, true},
    {"/ranges/recover", NULL, admin_recover_range, false, true, false},
    {"/recovery", admin_show_recovery, NULL, false, true, false},
    {"/recovery/discard", NULL, admin_discard_lost_found, false, true, false},
    {"/recovery/accept", NULL, admin_accept_recovery, false, true, false},
    {"/holds/release", NULL, admin_release_holds, false, true, false},
    {"/backup", admin_show_backup, NULL, false, true, true},
    {"/backup/list", admin_list_backups, NULL, false, true, true},
    {"/backup/now", NULL, admin_request_backup, false, true, true},
    {"/backup/schedule", NULL, admin_schedule_backups, false, true, true},
    {"/backup/disable", NULL, admin_disable_backups, false, true, true},
    {"/kms", admin_show_kms, NULL, false, true, false},
    {"/kms/rewrap", NULL, admin_rewrap_kms, false, true, true},
    {"/kms/keys", admin_list_kms_keys, NULL, false, true, true},
    {"/kms/key", admin_show_kms_key, NULL, false, true, true},
    {"/kms/key/create", NULL, admin_create_kms_key, false, true, true},
    {"/kms/key/rotate", NULL, admin_rotate_kms_key, false, true, true},
    {"/kms/key/disable", NULL, admin_disable_kms_key, false, true, true},
    {"/kms/key/enable", NULL, admin_enable_kms_key, false, true, true},
    {"/where", admin_show_places, NULL, false, true, true},
    {"/affected", admin_list_affected, NULL, false, true, true},
    {"/buckets/usage", admin_list_usage, NULL, false, true, true},
    {"/buckets/quota", admin_show_quota, admin_set_quota, false, true, true},
    {"/buckets/class", admin_show_bucket_class, admin_set_bucket_class, false, true, true},
    {"/targets", admin_list_targets, NULL, false, true, true},
    {"/targets/show", admin_show_target, NULL, false, true, true},
    {"/targets/add", NULL, admin_add_target, false, true, true},
    {"/targets/update", NULL, admin_update_target, false, true, true},
    {"/targets/test", NULL, admin_test_target, false, true, true},
    {"/targets/purge", NULL, admin_purge_target, false, true, true},
    {"/targets/remove", NULL, admin_remove_target, false, true, true},
    {"/provision", NULL, admin_provision, false, true, true},
    {"/access", admin_list_access, NULL, false, true, true},
    {"/access/user", NULL, admin_set_user, false, true, true},
    {"/access/group", NULL, admin_set_group, false, true, true},
    {"/access/policy", admin_show_policy, admin_set_policy, false, true, true},
    {"/access/key", NULL, admin_make_key, false, true, true},
    {"/access/keys", admin_list_keys, NULL, false, true, true},
    {"/access/remove", NULL, admin_remove_access, false, true, true},
};
enum { ROUTE_COUNT = sizeof ROUTES / sizeof ROUTES[0] };

static const struct route *find_route(struct slice path)
{
    for (unsigned i = 0; i < ROUTE_COUNT; i++) {
        if (slice_equal_text(path, ROUTES[i].path))
            return &ROUTES[i];
    }
    return NULL;
}

static void refuse_path(struct io *io, struct exchange *exchange)
{
    AUTO_VALUE(bytes) text = {.max = 4096};
    for (unsigned i = 0; i < ROUTE_COUNT; i++)
        bytes_append_format(&text, "%s%s", i == 0 ? "" : ", ", ROUTES[i].path);
    bytes_append_text(&text, "\n");
    respond(io, exchange, 404, bytes_slice(&text));
}

static void refuse_method(struct io *io, struct exchange *exchange, const struct route *route)
{
    exchange_header_text(exchange, "Allow",
                         route->is_open        ? HEALTH_METHODS
                         : route->get == NULL  ? "POST"
                         : route->post == NULL ? "GET, HEAD"
                                               : "GET, HEAD, POST");
    admin_respond_error(io, exchange, 405, "method not allowed");
}

static void refuse(struct io *io, struct exchange *exchange, const char *why)
{
    char text[256];
    (void)snprintf(text, sizeof text, "%s\n", why); /* a long one may be cut */
    respond_text(io, exchange, 403, text);
}

static bool is_read(const struct exchange *exchange)
{
    return slice_equal_text(exchange->head.method, "GET") || exchange_is_head(exchange);
}

static bool accepts_method(const struct route *route, const struct exchange *exchange)
{
    if (is_read(exchange))
        return route->get != NULL;
    return slice_equal_text(exchange->head.method, "POST") && route->post != NULL;
}

/* Every POST is a change and is audited, also if the caller lacks the right to make it. */
static void run_for_caller(struct io *io, struct admin *admin, struct exchange *exchange,
                           const struct route *route, const struct admin_caller *caller)
{
    if (admin_authorize(io, admin->node, caller, exchange))
        (is_read(exchange) ? route->get : route->post)(io, admin, exchange);
    if (!is_read(exchange))
        admin_audit(caller, exchange);
}

static void run_route(struct io *io, struct admin *admin, struct exchange *exchange,
                      const struct route *route, bool reads)
{
    AUTO_VALUE(admin_caller) caller = {.principal = NULL};
    bool authenticates = !reads || route->is_private || admin->auth.requires_credentials;
    if (admin->node == NULL && (route->needs_node || authenticates)) {
        admin_respond_error(io, exchange, 503,
                            "this host is still starting; see its log for the current step");
        return;
    }
    if (!authenticates || admin_authenticate(io, &admin->auth, admin->node, exchange, &caller))
        run_for_caller(io, admin, exchange, route, &caller);
}

void admin_serve_caller(struct io *io, struct admin *admin, struct exchange *exchange,
                        const struct admin_caller *caller)
{
    struct slice target = exchange->head.target;
    const struct route *route = find_route(slice_first(target, slice_find(target, '?')));
    assert(admin->node != NULL);
    if (route == NULL || route->is_open)
        admin_respond_error(io, exchange, 404, "the admin API has no such route");
    else if (!accepts_method(route, exchange))
        refuse_method(io, exchange, route);
    else
        run_for_caller(io, admin, exchange, route, caller);
}

static void serve(struct io *io, void *context, struct exchange *exchange)
{
    struct admin *admin = context;
    struct slice target = exchange->head.target;
    const struct route *route = find_route(slice_first(target, slice_find(target, '?')));
    bool reads = is_read(exchange);
    /* HAProxy checks health with OPTIONS by default, so the status must be that of GET. */
    bool options = slice_equal_text(exchange->head.method, "OPTIONS");
    if (route != NULL && route->is_open && (reads || options)) {
        if (options)
            exchange_header_text(exchange, "Allow", HEALTH_METHODS);
        route->get(io, admin, exchange);
        return;
    }
    const char *why = admin_guard_refuses(&admin->guard, exchange);
    if (why != NULL)
        refuse(io, exchange, why);
    else if (route == NULL)
        refuse_path(io, exchange);
    else if (!accepts_method(route, exchange))
        refuse_method(io, exchange, route);
    else
        run_route(io, admin, exchange, route, reads);
}

/* --- running requests --- */

struct running_request {
    struct list_node node;
    struct fiber *fiber;
};

void admin_track(struct io *io, struct admin *admin, struct exchange *exchange,
                 http_handler_fn *handler, void *context)
{
    struct running_request request = {.fiber = io_self(io)};
    if (admin->releases_node && admin->node != NULL &&
        !slice_equal_text(exchange->head.target, "/health/live")) {
        respond_text(io, exchange, 503, "stopping\n");
        return;
    }
    list_push_back(&admin->running, &request.node);
    handler(io, context, exchange);
    list_remove(&admin->running, &request.node);
    signal_wake_all(io, &admin->request_ended);
}

void admin_serve(struct io *io, void *context, struct exchange *exchange)
{
    admin_track(io, context, exchange, serve, context);
}

enum err admin_init(struct io *io, struct admin *admin)
{
    list_init(&admin->running);
    signal_init(&admin->request_ended);
    admin->auth.limiter = admin_login_limiter_new(io);
    return lane_new(io, "admin", 1, &admin->auth.lane);
}

void admin_release_node(struct io *io, struct admin *admin)
{
    uint64_t deadline_ns = io_now_ns(io) + IO_NS_PER_S;
    admin->releases_node = true;
    while (!list_empty(&admin->running) &&
           signal_wait(io, &admin->request_ended, deadline_ns) == OK)
        ;
    LIST_EACH(struct running_request, request, &admin->running, node)
    {
        io_cancel(io, request->fiber);
    }
    while (!list_empty(&admin->running))
        (void)signal_wait(io, &admin->request_ended, UINT64_MAX); /* nothing cancels the caller */
    admin->node = NULL;
}

void admin_deinit(struct admin *admin)
{
    lane_free(admin->auth.lane);
    mem_free(admin->auth.limiter);
}
