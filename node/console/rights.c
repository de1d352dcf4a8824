/* The console's view of authorization: the admin API, what the caller may do, and why. */
#include "admin_explain.h"
#include "admin_rights.h"
#include "base/mem.h"
#include "console_request.h"
#include "gateway/delegation.h"
#include "s3/name.h"
#include "s3/uri.h"

enum { QUESTIONS_MAX = 256 };

static bool is_federated(const struct console_request *request)
{
    return request->session.access_key.bytes == 0;
}

static void serve_admin(struct io *io, const struct console_request *request,
                        const struct admin_caller *caller)
{
    struct exchange *exchange = request->exchange;
    struct slice target = exchange->head.target;
    exchange->head.target = slice_skip(request->target, strlen("/admin"));
    admin_serve_caller(io, request->console->options.admin, exchange, caller);
    exchange->head.target = target;
}

void console_call_admin(struct io *io, struct console_request *request)
{
    struct admin_caller caller = {.principal = request->principal,
                                  .is_federated = is_federated(request)};
    assert(caller.principal != NULL); /* NULL would be an administrator */
    admin_caller_describe(&caller, request->exchange->peer,
                          is_federated(request) ? request->session.credentials.access_key
                                                : request->session.access_key);
    serve_admin(io, request, &caller);
}

bool console_serve_outage_status(struct io *io, const struct console_request *request)
{
    bool asks_for_status = slice_equal_text(request->exchange->head.method, "GET") &&
                           (slice_equal_text(request->target, "/admin/cluster") ||
                            slice_equal_text(request->target, "/admin/problems") ||
                            slice_equal_text(request->target, "/admin/drives") ||
                            slice_equal_text(request->target, "/admin/scrub"));
    if (!asks_for_status || !session_may_watch_outage(io, request))
        return false;
    serve_admin(io, request, &(struct admin_caller){.principal = NULL});
    return true;
}

/* --- what the caller may do --- */

/* The strings are borrowed from `object`. `out_user` may be NULL if no user is expected. */
static bool read_question(struct io *io, const struct console_request *request, json_t *object,
                          struct access_question *out_question, const char **out_user)
{
    const char *action = NULL;
    const char *bucket = NULL;
    const char *key = NULL;
    const char *prefix = NULL;
    if (!console_unpack(io, request, object,
                        out_user != NULL ? "{s:s, s?s, s?s, s?s, s?s}" : "{s:s, s?s, s?s, s?s}",
                        "action", &action, "bucket", &bucket, "key", &key, "prefix", &prefix,
                        "user", out_user))
        return false;
    *out_question = (struct access_question){
        .action = action,
        .bucket = slice_of_text(bucket),
        .key = slice_of_text(key),
        .prefix = slice_of_text(prefix),
    };
    return true;
}

static bool has_every_admin_action(struct io *io, const struct console_request *request,
                                   bool *out_has)
{
    *out_has = true;
    for (unsigned i = 0; i < ADMINISTRATOR_ACTION_COUNT && *out_has; i++) {
        AUTO_VALUE(access_decision) decision = {0};
        struct access_question question = {.action = s3_admin_action_name((enum admin_action)i)};
        if (!console_decide(io, request, request->principal, &question, &decision))
            return false;
        *out_has = decision.allowed;
    }
    return true;
}

/* Whether the routes with a `lasting_act` admit the caller's credentials. */
static bool may_grant_lasting_access(struct io *io, const struct console_request *request,
                                     bool *out_may)
{
    AUTO_VALUE(s3_failure) failure = {0};
    AUTO(delegation) delegation = NULL;
    enum s3_error error =
        delegation_new(io, request->principal, is_federated(request), &failure, &delegation);
    *out_may = error == S3_OK && delegation == NULL;
    return error == S3_OK || error == S3_ACCESS_DENIED || console_refuse_unavailable(io, request);
}

static bool answer(struct io *io, const struct console_request *request,
                   struct access_question question, bool *out_allowed)
{
    AUTO_VALUE(access_decision) decision = {0};
    struct bucket live;
    *out_allowed = false;
    if (strcmp(question.action, "admin:*") == 0)
        return has_every_admin_action(io, request, out_allowed);
    if (strcmp(question.action, "console:GrantLastingAccess") == 0)
        return may_grant_lasting_access(io, request, out_allowed);
    if (s3_bucket_is_alias(question.bucket) && !console_alias_offers(question.action))
        return true;
    if (!console_follow_alias(io, request, &question.bucket, &live) ||
        !console_decide(io, request, request->principal, &question, &decision))
        return false;
    *out_allowed = admin_action_is_for_own_keys(question.action)
                       ? admin_allows_own_keys(request->principal, &decision, is_federated(request))
                       : decision.allowed;
    return true;
}

static bool answer_all(struct io *io, const struct console_request *request, json_t *questions,
                       json_t *answers)
{
    if (!json_is_array(questions) || json_array_size(questions) > QUESTIONS_MAX)
        return console_refuse(io, request, 400,
                              "cannot read the request: questions must be an array of at most %d",
                              QUESTIONS_MAX);
    AUTO_STRING read_only = NULL;
    if (!console_check_site(io, request, &read_only))
        return false;
    for (size_t i = 0; i < json_array_size(questions); i++) {
        struct access_question question;
        bool allowed = false;
        if (!read_question(io, request, json_array_get(questions, i), &question, NULL) ||
            !answer(io, request, question, &allowed))
            return false;
        allowed = allowed && (read_only == NULL || console_standby_offers(io, request, &question));
        (void)json_array_append_new(answers, json_boolean(allowed));
        if (io_yield(io) != OK) /* large policies take long, and this reactor also runs Raft */
            return console_refuse_unavailable(io, request);
    }
    return true;
}

void console_check_permissions(struct io *io, struct console_request *request)
{
    json_t *questions = NULL;
    json_t *answers = json_array();
    if (console_unpack(io, request, request->body, "{s:o}", "questions", &questions) &&
        answer_all(io, request, questions, answers))
        admin_respond_json(io, request->exchange, 200, json_pack("{s:O}", "allowed", answers));
    json_decref(answers);
}

static void add_prefix(void *list, struct slice prefix)
{
    (void)json_array_append_new(list, json_stringn((const char *)prefix.data, prefix.bytes));
}

void console_list_prefixes(struct io *io, struct console_request *request)
{
    struct slice query = console_query(request);
    struct slice name = SLICE_LITERAL("bucket=");
    /* A valid name needs no percent-encoding. */
    struct slice bucket =
        slice_skip(query, slice_starts_with(query, name) ? name.bytes : query.bytes);
    struct bucket live;
    if (!console_follow_alias(io, request, &bucket, &live))
        return;
    json_t *prefixes = json_array();
    enum s3_error error = bucket.bytes > 0 ? principal_list_prefixes(io, request->principal, bucket,
                                                                     add_prefix, prefixes)
                                           : S3_INVALID_BUCKET_NAME;
    if (error == S3_OK)
        admin_respond_json(io, request->exchange, 200, json_pack("{s:O}", "prefixes", prefixes));
    else if (s3_error_status(error) >= 500)
        (void)console_refuse_unavailable(io, request);
    else
        (void)console_refuse(io, request, 400, "cannot list the prefixes: specify ?bucket=NAME");
    json_decref(prefixes);
}

/* --- why --- */

static bool require_admin(struct io *io, const struct console_request *request,
                          enum admin_action action)
{
    return console_require(io, request,
                           &(struct access_question){.action = s3_admin_action_name(action)});
}

void console_explain(struct io *io, struct console_request *request)
{
    struct explain_request asked = {
        .node = request->node, .origin = request->exchange, .caller = request->principal};
    const char *user = NULL;
    if (!read_question(io, request, request->body, &asked.question, &user))
        return;
    bool is_anonymous =
        user == NULL || user[0] == '\0' || strcmp(user, REQUEST_USER_ANONYMOUS) == 0;
    AUTO_STRING stored =
        account_qualify(principal_account(request->principal), slice_of_text(user));
    if (user != NULL && (is_anonymous || strcmp(stored, principal_user(request->principal)) != 0))
        asked.user = slice_of_text(is_anonymous ? user : stored);
    /* A new bucket is decided by its name alone. */
    bool reads_bucket = strcmp(asked.question.action, "s3:CreateBucket") != 0;
    if (asked.user.data != NULL && reads_bucket &&
        !console_confine(io, request, asked.question.bucket))
        return;
    if (asked.user.data == NULL || (require_admin(io, request, ADMIN_LIST_USERS) &&
                                    require_admin(io, request, ADMIN_GET_POLICY)))
        admin_respond(io, request->exchange, admin_explain_request(io, &asked));
}
