/* The parameters of an admin request, and their check against the route. */
#pragma once
#include "admin_routes.h"
#include "s3/uri.h"

#include <jansson.h>

enum { ADMIN_PARAMETERS_MAX = 16 };

struct admin_query {
    struct bytes arena;
    struct s3_pair pairs[ADMIN_PARAMETERS_MAX];
    char *qualified[ADMIN_PARAMETERS_MAX]; /* owns the values that admin_scope.h has replaced */
    uint32_t count;
    bool is_malformed; /* then it has no pairs */
};

/* Decode the query. In a handler it has passed admin_request_check. */
struct admin_query admin_query_of(const struct exchange *exchange);
void admin_query_deinit(struct admin_query *query);
/* The value, whose data is NULL if the parameter is absent. It lives as long as the query. */
struct slice admin_query_text(const struct admin_query *query, const char *name);
/* Whether the switch is given and true. */
bool admin_query_switch(const struct admin_query *query, const char *name);
/* 0 if the parameter is absent or one of its words. */
uint64_t admin_query_number(const struct admin_query *query, const char *name);
/* The actions that the parameters add to those of the route. */
uint64_t admin_query_needs(const struct admin_query *query, const struct admin_route *route);

/* Whether the route changes something, and is therefore audited. */
bool admin_route_changes(const struct admin_route *route);
/* Whether the query fits the route, and a change has no body unless the route takes one. Otherwise
 * it has responded with 400, naming the parameter. */
bool admin_request_check(struct io *io, const struct admin_route *route, struct exchange *exchange);
/* Parse the body of a request as a JSON object that has only fields of its route, each once. The
 * caller releases it. NULL: the request is to be refused with 400, and the caller frees *out_cause.
 */
json_t *admin_parse_fields(const struct admin_route *route, struct slice body, char **out_cause);
