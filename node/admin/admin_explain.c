/* See admin_explain.h. */
#include "admin_explain.h"

#include "base/mem.h"
#include "gateway/key_spelling.h"
#include "s3/name.h"

static const char *reason_text(enum access_reason reason)
{
    switch (reason) {
    case ACCESS_NO_ALLOW:
        break;
    case ACCESS_EXPLICIT_DENY:
        return "explicit_deny";
    case ACCESS_WAITING:
        return "waiting";
    case ACCESS_BY_ROOT:
        return "root";
    case ACCESS_BY_POLICY:
        return "policy";
    case ACCESS_BY_ACL:
        return "acl";
    }
    return "no_allow";
}

static struct admin_result explanation(bool allowed, const char *reason, json_t *policy,
                                       uint32_t number, const char *statement)
{
    return admin_ok(json_pack("{s:b, s:s, s:o?, s:o?, s:o?}", "allowed", allowed, "reason", reason,
                              "policy", policy, "statement_number",
                              number > 0 ? json_integer(number) : NULL, "statement",
                              statement != NULL ? json_loads(statement, 0, NULL) : NULL));
}

static json_t *describe_policy(const struct access_decision *decision, struct slice bucket)
{
    if (decision->in_bucket_policy)
        return json_pack("{s:s, s:s%, s:n}", "kind", "bucket", "name", (const char *)bucket.data,
                         bucket.bytes, "group");
    return json_pack("{s:s, s:s?, s:s?}", "kind", decision->group != NULL ? "group" : "user",
                     "name", decision->policy_name, "group", decision->group);
}

struct admin_result admin_refuse_question(const struct access_question *question,
                                          enum s3_error error)
{
    AUTO_STRING action = mem_format("evaluate %.100s", question->action);
    if (s3_error_status(error) >= 500)
        return admin_failure_of(action, ERR_TIMEOUT);
    return admin_failure(400, action, "%s",
                         error == S3_INVALID_ARGUMENT
                             ? "no request has this action, resource and version"
                         : error == S3_INVALID_BUCKET_NAME ? "the bucket name is not valid"
                                                           : "the key is not valid");
}

/* Policies apply to the key that the request would access (I405). */
static enum s3_error decide(struct io *io, const struct explain_request *request,
                            struct principal *subject, struct access_decision *out_decision)
{
    struct access_question question = request->question;
    AUTO_VALUE(bytes) spelling = {0};
    if (question.key.bytes > 0 && s3_bucket_name_valid(question.bucket)) {
        TRY(s3_key_check(question.key));
        enum err err = key_spelling_find(io, node_meta_client(request->node), question.bucket,
                                         question.key, &spelling);
        if (err != OK && err != ERR_NOT_FOUND)
            return S3_FAIL(S3_INTERNAL_ERROR, "key lookup");
    }
    if (spelling.bytes > 0)
        question.key = bytes_slice(&spelling);
    return principal_decide(io, subject, &question, out_decision);
}

/* The statement is shown only to a caller who could read its policy. */
static struct admin_result explain(struct io *io, const struct explain_request *request,
                                   struct principal *subject)
{
    const struct access_question *question = &request->question;
    AUTO_VALUE(access_decision) decision = {0};
    AUTO_VALUE(access_decision) reading = {.allowed = request->caller == NULL};
    enum s3_error error = decide(io, request, subject, &decision);
    bool has_statement = decision.statement_number > 0;
    struct access_question read = {.action = s3_admin_action_name(ADMIN_GET_POLICY)};
    if (decision.in_bucket_policy)
        read = (struct access_question){.action = "s3:GetBucketPolicy", .bucket = question->bucket};
    if (has_statement && request->caller != NULL)
        error = principal_decide(io, request->caller, &read, &reading);
    if (error != S3_OK)
        return admin_refuse_question(question, error);
    return explanation(decision.allowed, reason_text(decision.reason),
                       has_statement ? describe_policy(&decision, question->bucket) : NULL,
                       decision.statement_number, reading.allowed ? decision.statement : NULL);
}

static struct admin_result explain_absent_user(struct io *io, struct node *node, struct slice user)
{
    AUTO_VALUE(bytes) record = {.max = META_ACCESS_VALUE_BYTES_MAX};
    enum err err = user.bytes > META_ACCESS_NAME_BYTES_MAX
                       ? ERR_NOT_FOUND
                       : meta_access_find(io, node_meta_client(node), ACCESS_USER, user, &record);
    if (err == OK)
        return explanation(false, "user_disabled", NULL, 0, NULL);
    return err == ERR_NOT_FOUND ? admin_failure(404, "evaluate the request", "no such user")
                                : admin_failure_of("evaluate the request", err);
}

static enum s3_error find_subject(struct io *io, const struct explain_request *request,
                                  struct principal **out_subject)
{
    struct node *node = request->node;
    if (slice_equal_text(request->user, REQUEST_USER_ROOT)) {
        struct credentials root = {.access_key = slice_of_text(node_root_user(node)),
                                   .secret_key = slice_of_text(node_root_password(node))};
        return principal_authenticate(io, node_gateway(node), request->origin, &root, out_subject);
    }
    bool is_anonymous = slice_equal_text(request->user, REQUEST_USER_ANONYMOUS);
    return principal_impersonate(io, node_gateway(node), request->origin,
                                 is_anonymous ? SLICE_LITERAL("") : request->user, out_subject);
}

struct admin_result admin_explain_request(struct io *io, const struct explain_request *request)
{
    AUTO(principal) other = NULL;
    if (request->user.data == NULL) {
        assert(request->caller != NULL);
        return explain(io, request, request->caller);
    }
    enum s3_error error = find_subject(io, request, &other);
    if (error == S3_ACCESS_DENIED)
        return explain_absent_user(io, request->node, request->user);
    return error == S3_OK ? explain(io, request, other)
                          : admin_failure_of("evaluate the request", ERR_TIMEOUT);
}

struct admin_result admin_explain(struct io *io, const struct admin_call *call)
{
    AUTO_STRING action = slice_to_text(admin_query_text(call->query, "action"));
    struct exchange origin = *call->exchange;
    origin.peer = slice_of_text(call->caller->source); /* not that of a proxy */
    struct explain_request request = {
        .node = call->node,
        .origin = &origin,
        .caller = call->caller->principal,
        .user = admin_query_text(call->query, "user"),
        .question = {.action = action,
                     .bucket = admin_query_text(call->query, "bucket"),
                     .key = admin_query_text(call->query, "key"),
                     .prefix = admin_query_text(call->query, "prefix")},
    };
    if (s3_bucket_is_alias(request.question.bucket))
        return admin_failure(400, "evaluate a request to a snapshot",
                             "ask about its bucket, for this action and for s3:ReadSnapshot");
    if (request.caller != NULL && slice_equal_text(request.user, principal_user(request.caller)))
        request.user = slice_of(NULL, 0); /* with the limits of the caller's key */
    return admin_explain_request(io, &request);
}
