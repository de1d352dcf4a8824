/* The routes of the admin API: one row for each method and path. The dispatcher (admin.c)
 * authenticates, authorizes and checks the parameters from the row before it calls the handler.
 * Every default is the restrictive one: a route is private, takes no parameter and no body, and is
 * refused to everybody but administrators unless it names its actions. */
#pragma once
#include "admin.h"
#include "s3/policy_admin.h"

#include <stdio.h>

/* Sets of actions. */
#define NEEDS(action) (UINT64_C(1) << ADMIN_##action)
#define NEEDS_ALL UINT64_MAX
static_assert(ADMIN_ACTION_COUNT < 64, "a set of actions has one bit for each");

enum parameter_type {
    PARAMETER_TEXT,   /* not empty */
    PARAMETER_LIST,   /* any text, also an empty one */
    PARAMETER_SWITCH, /* true or false */
    PARAMETER_NUMBER, /* from `min` to `max`, or one of `words` */
    PARAMETER_WORD,   /* one of `words` */
};

enum parameter_presence {
    PARAMETER_OPTIONAL,
    PARAMETER_REQUIRED,
    PARAMETER_ALTERNATIVE, /* a request has exactly one of the route's alternatives */
};

struct admin_parameter {
    const char *name; /* requests can interchange '-' and '_' */
    enum parameter_type type;
    enum parameter_presence presence;
    const char *const *words; /* up to a NULL */
    uint64_t min, max;
    uint64_t needs;          /* further actions, unless it is a switch that is false */
    uint64_t needs_if_false; /* the same for a switch that is false */
    bool names_record;       /* a user, group or policy; see admin_scope.h */
};

enum route_access {
    ROUTE_PRIVATE,
    /* Needs no credentials without --admin-require-credentials, unless a parameter needs an action.
     * It must name no object, bucket, user, key or secret. */
    ROUTE_PUBLIC,
    ROUTE_PROBE, /* never needs credentials, and accepts any Host and Origin */
};

struct admin_route {
    const char *method; /* "GET", which includes HEAD, or "POST" for every change */
    const char *path;
    admin_handler_fn *handle; /* a row has either this or `run` */
    admin_route_fn *run;
    const char *lasting_act; /* what it does, if delegated credentials must not (I143) */
    uint64_t needs;
    enum route_access access;
    admin_handler_fn *run_anonymous; /* replaces `handle` for a caller who is not authenticated */
    const struct admin_parameter *parameters; /* up to one without a name */
    const char *const *fields; /* of a JSON body, up to a NULL; see admin_parse_fields */
    bool takes_document;       /* a body that the handler validates as a whole */
    bool ignores_query;        /* for reads only: scrapers and probes add their own parameters */
    bool serves_while_starting;
    bool for_teams;     /* see admin_scope.h */
    bool needs_primary; /* it changes what a standby site copies */
    uint32_t timeout_s; /* of the handler; 0: it sets its own deadlines */
};

/* Ends with a row without a path. The rows of a path are adjacent. */
extern const struct admin_route ADMIN_ROUTES[];

/* The row for the method and path of the request, or NULL. */
const struct admin_route *admin_route_find(const struct exchange *exchange);
/* The set of actions that only routes with `needs_primary` name, and that are therefore of no use
 * on a read-only site. NEEDS_ALL names none. */
uint64_t admin_routes_primary_actions(void);
/* Print the table as JSON, for the manual and the tests. The format is internal to the build. */
void admin_routes_print(FILE *out);
