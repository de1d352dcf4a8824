/* See admin.h. */
#include "admin.h"

#include "admin_audit.h"
#include "admin_call.h"
#include "admin_delegation.h"
#include "admin_json.h"
#include "admin_request.h"
#include "admin_rights.h"
#include "admin_scope.h"
#include "base/mem.h"
#include "runtime/deadline.h"

#include <string.h>

#define HEALTH_METHODS "GET, HEAD, OPTIONS"

/* --- dispatching --- */

/* 405 with the methods of the path, or 404 with all paths, by which `shale admin` recognizes a
 * host of an earlier release. */
static void refuse_route(struct io *io, struct exchange *exchange, bool lists_paths)
{
    struct slice path = slice_first(exchange->head.target, slice_find(exchange->head.target, '?'));
    AUTO_VALUE(bytes) methods = {.max = 64};
    AUTO_VALUE(bytes) paths = {.max = 4096};
    for (const struct admin_route *route = ADMIN_ROUTES; route->path != NULL; route++) {
        if (route == ADMIN_ROUTES || strcmp(route->path, route[-1].path) != 0)
            bytes_append_format(&paths, "%s%s", route == ADMIN_ROUTES ? "" : ", ", route->path);
        if (slice_equal_text(path, route->path))
            bytes_append_format(&methods, "%s%s", methods.bytes > 0 ? ", " : "",
                                route->access == ROUTE_PROBE ? HEALTH_METHODS
                                : admin_route_changes(route) ? route->method
                                                             : "GET, HEAD");
    }
    bytes_append_text(&paths, "\n");
    if (methods.bytes > 0) {
        exchange_header(exchange, "Allow", bytes_slice(&methods));
        admin_respond_error(io, exchange, 405, "method not allowed");
    } else if (lists_paths) {
        admin_respond_plain(io, exchange, 404, bytes_slice(&paths));
    } else {
        admin_respond_error(io, exchange, 404, "the admin API has no such route");
    }
}

static void call_handler(struct io *io, const struct admin *admin, struct exchange *exchange,
                         const struct admin_route *route, admin_handler_fn *handler,
                         const struct admin_caller *caller)
{
    AUTO_VALUE(admin_query) query = admin_query_for(exchange, caller);
    struct admin_call call = {
        .admin = admin,
        .node = admin->node,
        .meta = admin->node != NULL ? node_meta_client(admin->node) : NULL,
        .route = route,
        .query = &query,
        .caller = caller,
        .exchange = exchange,
    };
    admin_respond(io, exchange, handler(io, &call));
}

static void run_handler(struct io *io, struct admin *admin, struct exchange *exchange,
                        const struct admin_route *route, admin_handler_fn *handler,
                        const struct admin_caller *caller)
{
    if (!admin_request_check(io, route, exchange))
        return;
    SCOPED_DETACHED_DEADLINE(io, route->timeout_s != 0
                                     ? io_now_ns(io) + route->timeout_s * IO_NS_PER_S
                                     : io_deadline(io));
    if (route->needs_primary && !admin_check_site_open(io, admin, exchange))
        return;
    if (handler != NULL)
        call_handler(io, admin, exchange, route, handler, caller);
    else
        route->run(io, admin, exchange);
}

/* A change is audited, also if it is refused. */
static void run_for_caller(struct io *io, struct admin *admin, struct exchange *exchange,
                           const struct admin_route *route, const struct admin_caller *caller)
{
    if (admin_authorize(io, admin->node, caller, exchange) &&
        admin_check_scope(io, admin->node, caller, exchange) &&
        admin_check_delegation(io, caller, exchange))
        run_handler(io, admin, exchange, route, route->handle, caller);
    if (admin_route_changes(route))
        admin_audit(admin->node, caller, exchange);
}

/* The token is checked without the metadata, because alerts matter most when that is down. */
static bool is_scrape(const struct admin_auth *auth, const struct exchange *exchange,
                      const struct admin_route *route)
{
    return route->needs == NEEDS(PROMETHEUS) && auth->metrics_token != NULL &&
           admin_guard_has_token(exchange, auth->metrics_token);
}

static void run_route(struct io *io, struct admin *admin, struct exchange *exchange,
                      const struct admin_route *route)
{
    AUTO_VALUE(admin_caller) caller = {.principal = NULL};
    AUTO_VALUE(admin_query) query = admin_query_of(exchange);
    bool is_protected = route->access == ROUTE_PRIVATE ||
                        (route->access == ROUTE_PUBLIC && admin->auth.requires_credentials);
    bool authenticates = admin_query_needs(&query, route) != 0 ||
                         (is_protected && !is_scrape(&admin->auth, exchange, route));
    if (admin->node == NULL && (authenticates || !route->serves_while_starting)) {
        admin_respond_error(io, exchange, 503,
                            "this host is still starting; see its log for the current step");
    } else if (!authenticates) {
        bool is_anonymous = route->run_anonymous != NULL &&
                            !admin_is_local_administrator(&admin->auth, exchange, &caller);
        run_handler(io, admin, exchange, route, is_anonymous ? route->run_anonymous : route->handle,
                    &caller);
    } else if (admin_authenticate(io, &admin->auth, admin->node, exchange, &caller)) {
        run_for_caller(io, admin, exchange, route, &caller);
    }
}

void admin_serve_caller(struct io *io, struct admin *admin, struct exchange *exchange,
                        const struct admin_caller *caller)
{
    const struct admin_route *route = admin_route_find(exchange);
    assert(admin->node != NULL);
    if (route == NULL)
        refuse_route(io, exchange, false);
    else if (route->access == ROUTE_PROBE)
        admin_respond_error(io, exchange, 404, "the admin API has no such route");
    else
        run_for_caller(io, admin, exchange, route, caller);
}

static void serve(struct io *io, void *context, struct exchange *exchange)
{
    struct admin *admin = context;
    const struct admin_route *route = admin_route_find(exchange);
    bool is_probe = route != NULL && route->access == ROUTE_PROBE;
    const char *refusal = is_probe ? NULL : admin_guard_refuses(&admin->guard, exchange);
    if (is_probe && slice_equal_text(exchange->head.method, "OPTIONS"))
        exchange_header_text(exchange, "Allow", HEALTH_METHODS);
    if (refusal != NULL) {
        AUTO_STRING text = mem_format("%s\n", refusal);
        admin_respond_text(io, exchange, 403, text);
    } else if (route == NULL) {
        refuse_route(io, exchange, true);
    } else {
        run_route(io, admin, exchange, route);
    }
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
        admin_respond_text(io, exchange, 503, "stopping\n");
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

void admin_init(struct admin *admin)
{
    list_init(&admin->running);
    signal_init(&admin->request_ended);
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
