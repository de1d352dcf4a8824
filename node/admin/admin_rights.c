/* See admin_rights.h. */
#include "admin_rights.h"

#include "admin_json.h"
#include "admin_keys.h"
#include "base/mem.h"
#include "s3/uri.h"

#include <openssl/crypto.h>

enum { PARAMETERS_MAX = 8 };
#define METADATA_TIMEOUT_NS (10 * IO_NS_PER_S)
#define ALL_ACTIONS ADMIN_ACTION_COUNT

/* A request needs the actions of all rules that match it. */
static const struct rule {
    const char *method, *path;
    const char *parameter, *value; /* that the request must have; NULL: any */
    enum admin_action action;
} RULES[] = {
    {"GET", "/metrics", NULL, NULL, ADMIN_PROMETHEUS},
    {"GET", "/metrics/buckets", NULL, NULL, ADMIN_PROMETHEUS},
    {"GET", "/log", NULL, NULL, ADMIN_SERVER_INFO},
    {"POST", "/log", NULL, NULL, ADMIN_CONFIG_UPDATE},
    {"GET", "/cluster", NULL, NULL, ADMIN_SERVER_INFO},
    {"GET", "/hosts/removals", NULL, NULL, ADMIN_SERVER_INFO},
    {"POST", "/hosts/remove", NULL, NULL, ADMIN_DECOMMISSION},
    {"POST", "/hosts/cancel-removal", NULL, NULL, ADMIN_DECOMMISSION},
    {"GET", "/drives", NULL, NULL, ADMIN_SERVER_INFO},
    {"POST", "/drives/drain", NULL, NULL, ADMIN_DECOMMISSION},
    {"POST", "/drives/undrain", NULL, NULL, ADMIN_DECOMMISSION},
    {"GET", "/scrub", NULL, NULL, ADMIN_SERVER_INFO},
    {"POST", "/scrub", NULL, NULL, ADMIN_HEAL},
    {"GET", "/redundancy", NULL, NULL, ADMIN_SERVER_INFO},
    {"POST", "/redundancy", NULL, NULL, ADMIN_CONFIG_UPDATE},
    {"GET", "/classes", NULL, NULL, ADMIN_SERVER_INFO},
    {"POST", "/classes", NULL, NULL, ADMIN_CONFIG_UPDATE},
    {"GET", "/rebalance", NULL, NULL, ADMIN_SERVER_INFO},
    {"POST", "/rebalance/pause", NULL, NULL, ADMIN_REBALANCE},
    {"POST", "/rebalance/resume", NULL, NULL, ADMIN_REBALANCE},
    {"POST", "/rebalance/limit", NULL, NULL, ADMIN_REBALANCE},
    {"GET", "/ranges", NULL, NULL, ADMIN_INSPECT_DATA}, /* the bounds are object keys */
    {"POST", "/ranges/split", NULL, NULL, ADMIN_REBALANCE},
    {"POST", "/ranges/settings", NULL, NULL, ADMIN_CONFIG_UPDATE},
    {"POST", "/ranges/recover", NULL, NULL, ADMIN_ACCEPT_RECOVERY},
    {"GET", "/recovery", NULL, NULL, ADMIN_SERVER_INFO},
    {"POST", "/holds/release", NULL, NULL, ADMIN_ACCEPT_RECOVERY},
    {"POST", "/recovery/discard", NULL, NULL, ADMIN_ACCEPT_RECOVERY},
    {"POST", "/recovery/accept", NULL, NULL, ADMIN_ACCEPT_RECOVERY},
    {"GET", "/backup", NULL, NULL, ADMIN_SERVER_INFO},
    {"GET", "/backup/list", NULL, NULL, ADMIN_SERVER_INFO},
    {"POST", "/backup/now", NULL, NULL, ADMIN_CONFIG_UPDATE},
    /* Whoever chooses the destination and the passphrase obtains every secret of the cluster. */
    {"POST", "/backup/schedule", NULL, NULL, ALL_ACTIONS},
    {"POST", "/backup/disable", NULL, NULL, ALL_ACTIONS},
    {"GET", "/kms", NULL, NULL, ADMIN_KMS_KEY_STATUS},
    {"GET", "/kms/keys", NULL, NULL, ADMIN_KMS_KEY_STATUS},
    {"GET", "/kms/key", NULL, NULL, ADMIN_KMS_KEY_STATUS},
    {"POST", "/kms/key/create", NULL, NULL, ADMIN_KMS_CREATE_KEY},
    {"POST", "/kms/key/rotate", NULL, NULL, ADMIN_KMS_MANAGE_KEY},
    {"POST", "/kms/key/disable", NULL, NULL, ADMIN_KMS_MANAGE_KEY},
    {"POST", "/kms/key/enable", NULL, NULL, ADMIN_KMS_MANAGE_KEY},
    {"POST", "/kms/rewrap", NULL, NULL, ADMIN_KMS_MANAGE_KEY},
    {"POST", "/provision", NULL, NULL, ALL_ACTIONS},
    {"GET", "/where", NULL, NULL, ADMIN_INSPECT_DATA},
    {"GET", "/affected", NULL, NULL, ADMIN_INSPECT_DATA},
    {"GET", "/buckets/usage", NULL, NULL, ADMIN_DATA_USAGE_INFO},
    {"GET", "/buckets/quota", NULL, NULL, ADMIN_GET_BUCKET_QUOTA},
    {"POST", "/buckets/quota", NULL, NULL, ADMIN_SET_BUCKET_QUOTA},
    {"GET", "/buckets/class", NULL, NULL, ADMIN_GET_BUCKET_CLASS},
    {"POST", "/buckets/class", NULL, NULL, ADMIN_SET_BUCKET_CLASS},
    {"GET", "/targets", NULL, NULL, ADMIN_LIST_TARGETS},
    {"GET", "/targets/show", NULL, NULL, ADMIN_LIST_TARGETS},
    {"POST", "/targets/add", NULL, NULL, ADMIN_SET_TARGET},
    {"POST", "/targets/update", NULL, NULL, ADMIN_SET_TARGET},
    {"POST", "/targets/test", NULL, NULL, ADMIN_SET_TARGET},
    {"POST", "/targets/purge", NULL, NULL, ADMIN_SET_TARGET},
    {"POST", "/targets/remove", NULL, NULL, ADMIN_SET_TARGET},
    {"GET", "/access", NULL, NULL, ADMIN_LIST_USERS},
    {"POST", "/access/user", NULL, NULL, ADMIN_CREATE_USER},
    {"POST", "/access/user", "policies", NULL, ADMIN_ATTACH_POLICY},
    {"POST", "/access/user", "attach", NULL, ADMIN_ATTACH_POLICY},
    {"POST", "/access/user", "detach", NULL, ADMIN_ATTACH_POLICY},
    {"POST", "/access/user", "join", NULL, ADMIN_ADD_USER_TO_GROUP},
    {"POST", "/access/user", "leave", NULL, ADMIN_REMOVE_USER_FROM_GROUP},
    {"POST", "/access/user", "groups", NULL, ADMIN_ADD_USER_TO_GROUP},
    {"POST", "/access/user", "groups", NULL, ADMIN_REMOVE_USER_FROM_GROUP},
    {"POST", "/access/user", "disabled", "true", ADMIN_DISABLE_USER},
    {"POST", "/access/user", "disabled", "false", ADMIN_ENABLE_USER},
    /* A subject, like a key, lets somebody act as the user. */
    {"POST", "/access/user", "subjects", NULL, ADMIN_CREATE_KEY},
    {"POST", "/access/group", NULL, NULL, ADMIN_ADD_USER_TO_GROUP},
    {"POST", "/access/group", "policies", NULL, ADMIN_ATTACH_POLICY},
    {"POST", "/access/group", "attach", NULL, ADMIN_ATTACH_POLICY},
    {"POST", "/access/group", "detach", NULL, ADMIN_ATTACH_POLICY},
    {"POST", "/access/group", "disabled", NULL, ADMIN_ATTACH_POLICY},
    {"GET", "/access/policy", NULL, NULL, ADMIN_GET_POLICY},
    {"POST", "/access/policy", NULL, NULL, ADMIN_CREATE_POLICY},
    {"POST", "/access/remove", "user", NULL, ADMIN_DELETE_USER},
    {"POST", "/access/remove", "group", NULL, ADMIN_REMOVE_USER_FROM_GROUP},
    {"POST", "/access/remove", "policy", NULL, ADMIN_DELETE_POLICY},
    /* Keys of other users. The actions on keys alone often mean the user's own. */
    {"GET", "/access/keys", NULL, NULL, ADMIN_LIST_USERS},
    {"POST", "/access/key", NULL, NULL, ADMIN_CREATE_KEY},
    {"POST", "/access/key", NULL, NULL, ADMIN_CREATE_USER},
    {"POST", "/access/remove", "key", NULL, ADMIN_REMOVE_KEY},
    {"POST", "/access/remove", "key", NULL, ADMIN_CREATE_USER},
};

struct check {
    struct node *node;
    const struct admin_caller *caller;
    const struct exchange *exchange;
    struct slice method, path;
    struct bytes arena;
    struct s3_pair pairs[PARAMETERS_MAX];
    uint32_t pair_count;
    const char *missing; /* the action that the caller lacks */
};

static void check_deinit(struct check *check)
{
    bytes_deinit(&check->arena);
}

/* The first of that name, as the routes read it; data is NULL if there is none. */
static struct slice parameter(const struct check *check, const char *name)
{
    for (uint32_t i = 0; i < check->pair_count; i++)
        if (slice_equal_text(check->pairs[i].name, name))
            return check->pairs[i].value;
    return slice_of(NULL, 0);
}

static bool is_route(const struct check *check, const char *method, const char *path)
{
    return slice_equal_text(check->method, method) && slice_equal_text(check->path, path);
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

static enum err require_all(struct io *io, struct check *check)
{
    for (unsigned action = 0; action < ADMIN_ACTION_COUNT; action++) {
        enum err err = require(io, check, (enum admin_action)action, false);
        if (err == ERR_PRECONDITION)
            check->missing = "admin:*";
        TRY(err);
    }
    return OK;
}

/* ERR_INVALID: no rule matches. */
static enum err apply_rules(struct io *io, struct check *check)
{
    enum err err = ERR_INVALID;
    for (size_t i = 0; i < sizeof RULES / sizeof RULES[0]; i++) {
        const struct rule *rule = &RULES[i];
        struct slice value =
            rule->parameter != NULL ? parameter(check, rule->parameter) : SLICE_LITERAL("");
        if (!is_route(check, rule->method, rule->path) || value.data == NULL ||
            (rule->value != NULL && !slice_equal_text(value, rule->value)))
            continue;
        TRY(rule->action == ALL_ACTIONS ? require_all(io, check)
                                        : require(io, check, rule->action, false));
        err = OK;
    }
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
    TRY(admin_keys_of(io, node_meta_client(check->node), user, &keys));
    size_t count = json_array_size(keys);
    json_decref(keys);
    return count < ADMIN_OWN_KEYS_MAX ? OK : ERR_LIMIT;
}

/* ERR_NOT_FOUND: the request is about something else. */
static enum err allow_own_keys(struct io *io, struct check *check)
{
    struct slice user = slice_of_text(principal_user(check->caller->principal));
    const struct s3_framing *framing = &check->exchange->framing;
    bool names_caller = slice_equal(parameter(check, "user"), user);
    if (check->pair_count != 1)
        return ERR_NOT_FOUND;
    if (is_route(check, "GET", "/access/keys") && names_caller)
        return require(io, check, ADMIN_LIST_KEYS, true);
    /* A body chooses the access key, which could be one that a bucket policy names. */
    if (is_route(check, "POST", "/access/key") && names_caller && !framing->chunked &&
        framing->content_length == 0) {
        TRY(require(io, check, ADMIN_CREATE_KEY, true));
        return check_key_count(io, check, user);
    }
    if (!is_route(check, "POST", "/access/remove"))
        return ERR_NOT_FOUND;
    TRY(check_owner(io, check, parameter(check, "key")));
    return require(io, check, ADMIN_REMOVE_KEY, true);
}

static enum err authorize(struct io *io, struct check *check)
{
    struct slice query = slice_skip(check->exchange->head.target, check->path.bytes + 1);
    if (s3_uri_split_query(query, &check->arena, check->pairs, PARAMETERS_MAX,
                           &check->pair_count) != S3_OK)
        return ERR_INVALID;
    enum err by_rules = apply_rules(io, check);
    if (by_rules != ERR_PRECONDITION)
        return by_rules;
    enum err as_owner = allow_own_keys(io, check);
    return as_owner == ERR_NOT_FOUND ? by_rules : as_owner;
}

bool admin_authorize(struct io *io, struct node *node, const struct admin_caller *caller,
                     struct exchange *exchange)
{
    if (caller->principal == NULL ||
        (principal_is_root(caller->principal) && !principal_is_limited(caller->principal)))
        return true;
    struct slice target = exchange->head.target;
    AUTO_VALUE(check)
    check = {
        .node = node,
        .caller = caller,
        .exchange = exchange,
        .method = exchange_is_head(exchange) ? SLICE_LITERAL("GET") : exchange->head.method,
        .path = slice_first(target, slice_find(target, '?')),
        .arena = {.max = S3_TARGET_BYTES_MAX},
    };
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + METADATA_TIMEOUT_NS);
    enum err err = authorize(io, &check);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    if (err == ERR_PRECONDITION) {
        AUTO_STRING message = mem_format("access denied: this requires %s", check.missing);
        admin_respond_error(io, exchange, 403, message);
    } else if (err == ERR_LIMIT) {
        AUTO_STRING message = mem_format(
            "cannot create the key: you have %d keys already; remove one", ADMIN_OWN_KEYS_MAX);
        admin_respond_error(io, exchange, 409, message);
    } else if (err == ERR_INVALID) {
        admin_respond_error(
            io, exchange, 400,
            "cannot authorize the request: its parameters are malformed or missing");
    } else if (err != OK) {
        admin_respond_error(io, exchange, 503,
                            "cannot authorize the request: the metadata is unavailable; retry when "
                            "the cluster has a quorum");
    }
    return err == OK;
}
