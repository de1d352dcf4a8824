/* See admin_rights.h. */
#include "admin_rights.h"

#include "admin_json.h"
#include "admin_keys.h"
#include "admin_request.h"
#include "admin_scope.h"
#include "base/mem.h"
#include "runtime/deadline.h"

#include <openssl/crypto.h>

#define METADATA_TIMEOUT_NS (10 * IO_NS_PER_S)

struct check {
    struct node *node;
    const struct admin_caller *caller;
    const struct exchange *exchange;
    const struct admin_route *route;
    struct admin_query query;
    const char *missing; /* the action that the caller lacks */
};

static void check_deinit(struct check *check)
{
    admin_query_deinit(&check->query);
}

static struct slice parameter(const struct check *check, const char *name)
{
    return admin_query_text(&check->query, name);
}

static bool is_route(const struct check *check, const char *method, const char *path)
{
    return strcmp(check->route->method, method) == 0 && strcmp(check->route->path, path) == 0;
}

bool admin_action_is_for_own_keys(const char *action)
{
    return strcmp(action, s3_admin_action_name(ADMIN_LIST_KEYS)) == 0 ||
           strcmp(action, s3_admin_action_name(ADMIN_CREATE_KEY)) == 0 ||
           strcmp(action, s3_admin_action_name(ADMIN_REMOVE_KEY)) == 0;
}

bool admin_allows_own_keys(const struct principal *principal,
                           const struct access_decision *decision, bool is_temporary)
{
    bool needs_allow = is_temporary || principal_is_limited(principal);
    return decision->allowed || (!needs_allow && decision->reason != ACCESS_EXPLICIT_DENY);
}

/* ERR_PRECONDITION: the caller lacks the action. */
static enum err require(struct io *io, struct check *check, enum admin_action action,
                        bool on_own_keys)
{
    AUTO_VALUE(access_decision) decision = {0};
    struct access_question question = {.action = s3_admin_action_name(action)};
    if (principal_decide(io, check->caller->principal, &question, &decision) != S3_OK)
        return ERR_TIMEOUT;
    if (on_own_keys ? admin_allows_own_keys(check->caller->principal, &decision,
                                            check->caller->is_federated)
                    : decision.allowed)
        return OK;
    check->missing = question.action;
    return ERR_PRECONDITION;
}

/* ERR_INVALID: the request names nothing that could be allowed. */
static enum err require_actions(struct io *io, struct check *check)
{
    uint64_t needs = check->route->needs | admin_query_needs(&check->query, check->route);
    enum err err = needs == 0 ? ERR_INVALID : OK;
    unsigned count = needs == NEEDS_ALL ? ADMINISTRATOR_ACTION_COUNT : (unsigned)ADMIN_ACTION_COUNT;
    for (unsigned action = 0; action < count && err == OK; action++) {
        if ((needs >> action & 1) != 0)
            err = require(io, check, (enum admin_action)action, false);
    }
    if (needs == NEEDS_ALL)
        check->missing = "admin:*";
    return err;
}

/* --- the caller's own keys --- */

/* ERR_NOT_FOUND: the key does not exist or belongs to somebody else. */
static enum err check_owner(struct io *io, const struct check *check, struct slice access_key)
{
    struct identity *identity = OPENSSL_secure_zalloc(sizeof *identity);
    if (identity == NULL)
        return FAIL(ERR_BUSY, "the secure heap is full");
    enum err err =
        access_key.bytes == 0 || access_key.bytes >= sizeof identity->access_key
            ? ERR_NOT_FOUND
            : meta_identity_find(io, node_meta_client(check->node), access_key, identity);
    if (err == OK && strcmp(identity->user, principal_user(check->caller->principal)) != 0)
        err = ERR_NOT_FOUND;
    OPENSSL_secure_clear_free(identity, sizeof *identity);
    return err;
}

/* ERR_LIMIT: the user has too many. */
static enum err check_key_count(struct io *io, const struct check *check, struct slice user)
{
    json_t *keys = NULL;
    TRY(admin_keys_of(io, node_meta_client(check->node), &DEFAULT_ACCOUNT, user, &keys));
    size_t count = json_array_size(keys);
    json_decref(keys);
    return count < ADMIN_OWN_KEYS_MAX ? OK : ERR_LIMIT;
}

/* ERR_NOT_FOUND: the request is about something else. */
static enum err allow_own_keys(struct io *io, struct check *check)
{
    struct slice user = slice_of_text(principal_user(check->caller->principal));
    bool names_caller = user.bytes > 0 && slice_equal(parameter(check, "user"), user);
    if (is_route(check, "GET", "/access/explain") && names_caller)
        return OK;
    /* Its handler checks the body. As in MinIO, a change needs an Allow. */
    if (is_route(check, "POST", "/access/key") && names_caller && check->query.count == 2 &&
        admin_query_switch(&check->query, "existing")) {
        TRY(require(io, check, ADMIN_UPDATE_KEY, false));
        return require(io, check, ADMIN_CREATE_KEY, true);
    }
    if (check->query.count != 1)
        return ERR_NOT_FOUND;
    if (is_route(check, "GET", "/access/keys") && names_caller)
        return require(io, check, ADMIN_LIST_KEYS, true);
    if (is_route(check, "POST", "/access/key") && names_caller) { /* its handler checks the body */
        TRY(require(io, check, ADMIN_CREATE_KEY, true));
        return check_key_count(io, check, user);
    }
    if (!is_route(check, "POST", "/access/remove"))
        return ERR_NOT_FOUND;
    TRY(check_owner(io, check, parameter(check, "key")));
    return require(io, check, ADMIN_REMOVE_KEY, true);
}

static enum err authorize(struct io *io, struct check *check, bool admits_owner)
{
    enum err by_rules = require_actions(io, check);
    if (by_rules != ERR_PRECONDITION || !admits_owner)
        return by_rules;
    enum err as_owner = allow_own_keys(io, check);
    return as_owner == ERR_NOT_FOUND ? by_rules : as_owner;
}

static bool has_every_right(const struct admin_caller *caller)
{
    return caller->principal == NULL ||
           (principal_is_root(caller->principal) && !principal_is_limited(caller->principal));
}

enum err admin_has_actions(struct io *io, const struct admin_caller *caller,
                           const struct exchange *exchange, bool *out_has)
{
    SCOPED_TIMEOUT(io, METADATA_TIMEOUT_NS);
    AUTO_VALUE(check)
    check = {.caller = caller,
             .route = admin_route_find(exchange),
             .query = admin_query_for(exchange, caller)};
    enum err err = has_every_right(caller) ? OK : require_actions(io, &check);
    TRY(err == ERR_PRECONDITION ? OK : err);
    *out_has = err == OK;
    return OK;
}

static bool admit(struct io *io, struct node *node, const struct admin_caller *caller,
                  struct exchange *exchange, bool admits_owner)
{
    if (has_every_right(caller))
        return true;
    AUTO_VALUE(check)
    check = {
        .node = node,
        .caller = caller,
        .exchange = exchange,
        .route = admin_route_find(exchange),
        .query = admin_query_for(exchange, caller),
    };
    assert(check.route != NULL);
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + METADATA_TIMEOUT_NS);
    enum err err = authorize(io, &check, admits_owner);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    if (err == ERR_PRECONDITION) {
        AUTO_STRING message = mem_format("access denied: this requires %s", check.missing);
        admin_respond_error(io, exchange, 403, message);
    } else if (err == ERR_LIMIT) {
        AUTO_STRING message = mem_format(
            "cannot create the key: you have %d keys already; remove one", ADMIN_OWN_KEYS_MAX);
        admin_respond_error(io, exchange, 409, message);
    } else if (err == ERR_INVALID) {
        if (admin_request_check(io, check.route, exchange))
            admin_respond_error(io, exchange, 403, "access denied: this requires an administrator");
    } else if (err != OK) {
        admin_respond_error(io, exchange, 503,
                            "cannot authorize the request: the metadata is unavailable; retry when "
                            "the cluster has a quorum");
    }
    return err == OK;
}

bool admin_authorize(struct io *io, struct node *node, const struct admin_caller *caller,
                     struct exchange *exchange)
{
    return admit(io, node, caller, exchange, true);
}

bool admin_authorize_by_actions(struct io *io, struct node *node, const struct admin_caller *caller,
                                struct exchange *exchange)
{
    return admit(io, node, caller, exchange, false);
}
