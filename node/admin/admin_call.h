/* What the handler of an admin route receives and returns. The dispatcher (admin.c) has authorized
 * the caller and checked the query against the route, and it sends the result. */
#pragma once
#include "admin_request.h"

struct admin_call {
    const struct admin *admin;
    struct node *node; /* this and `meta` can be NULL only with `serves_while_starting` */
    struct meta_client *meta;
    const struct admin_route *route;
    const struct admin_query *query;
    const struct admin_caller *caller;
    struct exchange *exchange; /* to read the request; a handler does not respond */
};

struct admin_result {
    unsigned status;
    json_t *body; /* owned */
};

/* Of a handler that has sent a stream, or text, itself. */
#define ADMIN_RESPONDED ((struct admin_result){0})
/* Status 200. Takes `body`. */
struct admin_result admin_ok(json_t *body) __attribute__((warn_unused_result));
/* {"error": message} */
struct admin_result admin_error(unsigned status, const char *message)
    __attribute__((warn_unused_result));
/* The error "cannot ACTION: " and the formatted cause. */
struct admin_result admin_failure(unsigned status, const char *action, const char *format, ...)
    __attribute__((format(printf, 3, 4), warn_unused_result));
/* The same for an error that means nothing specific to the route: 409 during an upgrade, or 503. */
struct admin_result admin_failure_of(const char *action, enum err err)
    __attribute__((warn_unused_result));
struct access_editor;
/* The result of a change by that editor. `body` is borrowed; NULL is an empty object. */
struct admin_result admin_edited(const struct access_editor *editor, enum err err, json_t *body)
    __attribute__((warn_unused_result));
/* For the dispatcher and for streams. Takes `result`. */
void admin_respond(struct io *io, struct exchange *exchange, struct admin_result result);
/* For the dispatcher and for routes with plain text. */
void admin_respond_plain(struct io *io, struct exchange *exchange, unsigned status,
                         struct slice body);
void admin_respond_text(struct io *io, struct exchange *exchange, unsigned status,
                        const char *text);
