/* See request_record.h. */
#include "request_record.h"

#include "caller.h"
#include "gateway/permissions.h"
#include "gateway/request_trail.h"
#include "request_metrics.h"
#include "storaged/impaired_hosts.h"

static const char *user_of(const struct context *context)
{
    if (context->user[0] != '\0')
        return context->user;
    if (context->is_site)
        return REQUEST_USER_SITE;
    return context->access_key[0] != '\0' ? REQUEST_USER_ROOT : REQUEST_USER_ANONYMOUS;
}

/* --- the bill --- */

static enum request_kind kind_of(const struct context *context)
{
    enum s3_operation operation =
        context->request != NULL ? s3_request_operation(context->request) : S3_OP_NONE;
    if (operation == S3_OP_GET_OBJECT && context->inner == NULL)
        return REQUEST_READ;
    struct slice method = context->exchange->head.method;
    if (!slice_equal_text(method, "GET") && !slice_equal_text(method, "HEAD") &&
        !slice_equal_text(method, "OPTIONS"))
        return operation == S3_OP_SELECT_OBJECT_CONTENT ? REQUEST_READ : REQUEST_WRITE;
    bool lists = operation == S3_OP_LIST_OBJECTS || operation == S3_OP_LIST_OBJECTS_V2 ||
                 operation == S3_OP_LIST_OBJECT_VERSIONS ||
                 operation == S3_OP_LIST_MULTIPART_UPLOADS || operation == S3_OP_LIST_PARTS;
    return lists ? REQUEST_LISTING : REQUEST_READ;
}

/* Whether the outcome proves that the request was allowed. Many other errors can precede that. */
static bool was_allowed(const struct context *context, enum s3_error error, enum request_kind kind)
{
    const struct context_inner *inner = context->inner;
    /* A batch succeeds even if its parts are denied. */
    if (kind == REQUEST_WRITE && inner != NULL &&
        (inner->effect == INNER_READS || inner->error != S3_OK))
        return false;
    return context->exchange->status < 400 || error == S3_NO_SUCH_KEY ||
           error == S3_NO_SUCH_VERSION || error == S3_PRECONDITION_FAILED ||
           error == S3_INVALID_RANGE;
}

/* An exchange is charged once, to the last bucket that it has looked up. */
static struct request_charge charge_of(const struct context *context, enum s3_error error)
{
    const struct exchange *exchange = context->exchange;
    /* After a 307 the client repeats the request. */
    if (context->bucket.id == 0 || exchange->status >= 500 || exchange->status == 307)
        return (struct request_charge){0};
    enum request_kind kind = kind_of(context);
    bool is_charged =
        (exchange->responded && was_allowed(context, error, kind)) ||
        (caller_is_known(context) && account_owns(caller_account(context), &context->bucket));
    return (struct request_charge){is_charged ? &context->bucket : NULL, kind};
}

/* --- the record --- */

/* As in struct gateway_request. */
struct explanation {
    const char *cause, *waited_for;
    uint64_t waited_ns;
};

/* What only the request log uses. */
static void add_logged_parts(const struct context *context, struct gateway_request *told)
{
    told->trail = context->trail;
    told->session_expires_ms = context->session.expires_ms;
    if (context->permissions != NULL)
        told->claims = permissions_claims(context->permissions);
    if (context->exchange->responded && told->status == context->exchange->status)
        told->response = context->exchange;
}

static void tell(struct io *io, struct context *context, const struct request_outcome *outcome,
                 unsigned status, struct explanation explanation, struct request_charge charge)
{
    const struct gateway_options *options = &context->gateway->options;
    if (options->finished == NULL)
        return;
    const struct exchange *exchange = context->exchange;
    const struct s3_header *agent = s3_head_find(&exchange->head, "User-Agent");
    /* The key inside a bearer token is random, and nothing would tie it to a user. */
    bool shows_parent = context->protocol != NULL && context->long_term_key[0] != '\0';
    struct gateway_request told = {
        .id = exchange->request_id,
        .protocol = context->protocol,
        .operation =
            context->action != NULL ? context->action : s3_operation_name(outcome->operation),
        .bucket = slice_of_text(context->bucket.name),
        .source_key = bytes_slice(&context->source_key),
        .source = exchange->peer,
        .agent = agent == NULL ? slice_of(NULL, 0) : agent->value,
        .access_key = shows_parent ? context->long_term_key : context->access_key,
        .head = &exchange->head,
        .user = user_of(context),
        .is_authenticated = context->is_site || caller_is_known(context),
        .parent_key = context->session.kind != SESSION_NONE ? context->long_term_key : NULL,
        .session = context->session.name,
        .subject = context->session.subject,
        .changes = context->changes,
        .change = bytes_slice(&context->change),
        .bucket_exists = context->bucket.id != 0 ||
                         (outcome->operation == S3_OP_CREATE_BUCKET && outcome->error == S3_OK),
        .owner = context->bucket.owner,
        .charge = charge,
        .status = status,
        .error = outcome->error == S3_OK ? NULL : s3_error_code(outcome->error),
        .received_bytes = outcome->received_bytes,
        .sent_bytes = outcome->sent_bytes,
        .ns = outcome->ns,
        .cause = explanation.cause,
        .waited_for = explanation.waited_for,
        .waited_ns = explanation.waited_ns,
    };
    if (context->request != NULL && context->action == NULL) {
        told.bucket = s3_request_bucket(context->request);
        told.key = s3_request_key(context->request);
    }
    if (outcome->operation == S3_OP_DELETE_OBJECTS) { /* the prefix of a recursive deletion */
        told.key = told.source_key;
        told.source_key = slice_of(NULL, 0);
    }
    if (options->lists_changes)
        add_logged_parts(context, &told);
    options->finished(io, options->finished_context, &told);
    object_changes_truncate(&context->changes, 0); /* the exchange may have a record of its own */
    request_trail_free(TAKE(context->trail));
}

void request_record_inner(struct io *io, struct context *context)
{
    const struct context_inner *inner = context->inner;
    if (inner == NULL || inner->effect != INNER_CHANGES)
        return;
    struct request_outcome outcome = {
        .operation = s3_request_operation(context->request),
        .error = inner->error,
        .ns = io_now_ns(io) - inner->started_ns,
    };
    request_metrics_count(context->gateway->requests, &outcome);
    tell(io, context, &outcome, inner->error == S3_OK ? 200 : s3_error_status(inner->error),
         (struct explanation){0}, (struct request_charge){0});
}

static void tell_with_notes(struct io *io, struct context *context,
                            const struct request_outcome *outcome)
{
    if (outcome->error != S3_OK && s3_error_status(outcome->error) == 503)
        storage_note_network_fault(context->gateway->options.storage);
    struct request_notes notes = request_notes_get();
    struct failure_text cause = failure_explain(&notes, outcome->error);
    request_notes_drop();
    failure_log_add(&context->gateway->reactors[io_reactor_index(io)].failures, io_now_ns(io),
                    &notes, outcome->error);
    tell(io, context, outcome, context->exchange->status,
         (struct explanation){cause.text, notes.waited_for.text, notes.waited_ns},
         charge_of(context, outcome->error));
}

void request_record_exchange(struct io *io, struct context *context, enum s3_error error)
{
    const struct exchange *exchange = context->exchange;
    const struct context_inner *inner = context->inner;
    struct request_outcome outcome = {
        .operation = context->request == NULL ? S3_OP_NONE : s3_request_operation(context->request),
        .error = error,
        .ns = io_now_ns(io) - exchange->started_ns,
        .received_bytes = exchange->body_bytes_read,
        .sent_bytes = exchange->body_bytes_sent,
    };
    if (inner != NULL && inner->effect != INNER_READS &&
        (inner->effect == INNER_CHECKS || inner->error != error)) {
        request_record_inner(io, context);
        outcome.operation = S3_OP_NONE; /* no such change has had this outcome */
    }
    request_metrics_end(context->gateway->requests, &outcome);
    if (outcome.ns >= REQUEST_WAIT_NS_MIN || (error != S3_OK && s3_error_status(error) >= 500))
        tell_with_notes(io, context, &outcome);
    else
        tell(io, context, &outcome, exchange->status, (struct explanation){0},
             charge_of(context, error));
}
