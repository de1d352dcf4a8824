/* What the routes of the console's API share. The table of routes is in console.c. */
#pragma once
#include "admin_json.h"
#include "console.h"
#include "gateway/external_identity.h"
#include "gateway/principal.h"
#include "ticket.h"

struct console {
    struct console_options options;
    struct proxy_filter *filter;
    struct assets *assets;
    struct oidc_provider *oidc[ISSUERS_MAX]; /* NULL: that provider has no client */
    uint64_t next_warning_ns;                /* limits the log of failed sign-ins */
    uint64_t failed_count;                   /* since the last warning */
    uint32_t archive_count;                  /* that are being sent */
};

/* The content of a session ticket. */
struct console_session {
    uint64_t expires_ms;
    struct credentials credentials; /* temporary */
    struct slice access_key;        /* that signed in; empty for an external identity */
    struct slice fingerprint;       /* of that key's secret; see session_fingerprint */
    struct slice subject;           /* of an external identity, else empty */
    bool had_server_info;           /* allowed admin:ServerInfo at sign-in; set by session_grant */
};

struct console_request {
    struct console *console;
    struct exchange *exchange;
    struct node *node;
    struct slice target;            /* below /console/api, with its leading slash and its query */
    struct ticket_key key;          /* of all tickets */
    json_t *body;                   /* of routes that take JSON: an object without null members */
    struct slice form_token;        /* a session's ticket in `body`, in place of Authorization */
    struct bytes ticket;            /* what `session` points into */
    struct console_session session; /* this and `principal`: of routes that need a session */
    struct principal *principal;
};

/* Responds exactly once. */
typedef void console_route_fn(struct io *io, struct console_request *request);

/* --- console_request.c --- */

/* Respond with {"error": ...}. Returns false, so that a check can end with it. */
bool console_refuse(struct io *io, const struct console_request *request, unsigned status,
                    const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Respond with 503. Returns false. */
bool console_refuse_unavailable(struct io *io, const struct console_request *request);
/* Read the JSON object of the request into `body`, or respond and return false. */
bool console_read_body(struct io *io, struct console_request *request, size_t bytes_max);
/* The same for a form with the encoding text/plain, whose only field `json` holds the object. */
bool console_read_form(struct io *io, struct console_request *request);
/* json_unpack that refuses unknown members; or respond with 400 and return false. */
bool console_unpack(struct io *io, const struct console_request *request, json_t *object,
                    const char *format, ...);
/* The raw query of the request, without its question mark. */
struct slice console_query(const struct console_request *request);
/* The value of the request's header; data is NULL if there is none. */
struct slice console_header(const struct exchange *exchange, const char *name);
/* A JSON string, or null if `text` is empty. */
json_t *console_text_or_null(struct slice text);
/* Decide a question, or respond with 400 or 503 and return false. */
bool console_decide(struct io *io, const struct console_request *request,
                    struct principal *principal, const struct access_question *question,
                    struct access_decision *out_decision);
/* Whether the caller is allowed; otherwise it has responded. */
bool console_require(struct io *io, const struct console_request *request,
                     const struct access_question *question);

/* --- session.c --- */

enum { SESSION_FINGERPRINT_BYTES = TICKET_MAC_BYTES };
#define CONSOLE_SESSION_MS (UINT64_C(12) * 3600 * 1000)

console_route_fn console_show_info, console_login, console_logout, console_show_session;
/* Fill `session` and `principal` from the bearer ticket, or respond and return false. */
bool session_authenticate(struct io *io, struct console_request *request);
/* Without a quorum no session can be verified, just when its owner needs the cluster's status. True
 * if there is none, and the request has an unexpired ticket that could read the status at sign-in.
 * Never with --admin-require-credentials; without that flag, the admin listener shows the status to
 * everybody anyway. Does not respond. */
bool session_may_watch_outage(struct io *io, const struct console_request *request);
/* Log a failed sign-in, at most one per second. `cause` is printable. */
void session_warn_failed(struct io *io, const struct console_request *request, const char *cause);
/* The description of a new session of `user` (empty: root), with its ticket. */
json_t *session_grant(struct io *io, const struct console_request *request,
                      const struct console_session *session, const char *user);
/* Identifies a secret key, and reveals nothing about it to somebody without the ticket key. */
void session_fingerprint(const struct console_request *request, struct slice secret,
                         uint8_t out[SESSION_FINGERPRINT_BYTES]);
/* The longest life of a share link that this session creates now. */
uint64_t session_link_seconds_max(struct io *io, const struct console_session *session);

/* --- s3_route.c, links.c --- */

console_route_fn console_relay_s3, console_create_link, console_follow_link,
    console_find_public_url;

/* --- bucket_marks.c --- */

console_route_fn console_mark_buckets;

/* --- archive.c --- */

console_route_fn console_send_archive;

/* --- rights.c --- */

/* Serve a request for the cluster's status under session_may_watch_outage. False: the request is
 * something else, and has no response yet. */
bool console_serve_outage_status(struct io *io, const struct console_request *request);
console_route_fn console_call_admin, console_check_permissions, console_list_prefixes,
    console_explain;

/* --- insight.c --- */

console_route_fn console_show_traffic, console_preview_lifecycle;

/* --- snapshots.c --- */

console_route_fn console_show_snapshot;
/* If *name is the alias of a snapshot, replace it with the name of its bucket, which is kept in
 * `storage`. Responds and returns false if there is none, or the caller may not read snapshots. */
bool console_follow_alias(struct io *io, const struct console_request *request, struct slice *name,
                          struct bucket *storage);
/* Whether the console uses the action on an alias. */
bool console_alias_offers(const char *action);

/* --- standby.c --- */

console_route_fn console_show_standby;
/* If the site is read-only, set *out_cause to why, for the caller to free. Responds and returns
 * false if that is unknown. */
bool console_check_site(struct io *io, const struct console_request *request, char **out_cause);
/* Whether a read-only site would accept what the console does with this permission. */
bool console_standby_offers(struct io *io, const struct console_request *request,
                            const struct access_question *question);

/* --- usage.c --- */

console_route_fn console_show_usage;

/* --- external_login.c --- */

/* Respond with a session for each user that the verified identity can act as, or with a refusal. */
void console_respond_sessions(struct io *io, const struct console_request *request,
                              const struct external_identity *identity);

/* --- ldap_login.c --- */

console_route_fn console_login_ldap;

/* --- oidc_login.c --- */

console_route_fn console_start_oidc, console_finish_oidc;

/* Before an admin action is applied to a bucket, whose name can be empty: a team has those only for
 * its own. Otherwise it has responded. */
bool console_confine(struct io *io, const struct console_request *request, struct slice bucket);
