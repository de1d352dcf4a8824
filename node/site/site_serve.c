/* Responding to the other site; see site.h and site_peer.h. */
#include "site_control.h"

#include "base/secret_file.h"
#include "gateway/site_key.h"
#include "s3/xml.h"
#include "site_cuts.h"
#include "site_keys.h"
#include "site_progress.h"

enum { TIMEOUT_MS = 20000, MESSAGE_BYTES_MAX = 800, ERROR_BYTES_MAX = 8192 };

static enum err serve_hello(struct site_run *run, const json_t *request, json_t *response)
{
    struct site_view peer;
    struct site_report report;
    if (site_view_parse(json_object_get(request, "site"), &peer) != OK)
        return site_refuse(run, "the request is malformed");
    TRY(site_announce(run));
    TRY(site_run_react(run, &peer, false));
    TRY(site_report_load(run, &report));
    site_report_translate(&report, &run->own, &peer);
    site_set(response, "progress", site_report_json(&report));
    site_set(response, "has_unsent", json_boolean(site_flags(&run->record).has_unsent));
    TRY(site_find_uncopied_access(run));
    site_set(response, "site", site_view_json(&run->own));
    /* A standby has work if the primary is switching, or has handed over. */
    if (site_role(&run->record) == SITE_STANDBY && (peer.role == SITE_SWITCHING || peer.offer != 0))
        task_wake(run->io, &SITE_TASK, run->site);
    return OK;
}

static const struct operation {
    const char *name;
    site_operation_fn *serve;
    enum { FOR_ANY_CLUSTER, FOR_PEER, FOR_STANDBY } audience;
    /* Root can sign any. `site add` tries a key before it stores it. */
    enum { BY_KEY, BY_NEW_KEY, BY_ROOT } signer;
} OPERATIONS[] = {
    {"identify", site_serve_identify, FOR_ANY_CLUSTER, BY_NEW_KEY},
    {"pair", site_serve_pair, FOR_ANY_CLUSTER, BY_ROOT},
    {"keys", site_serve_keys, FOR_PEER, BY_ROOT},
    {"hello", serve_hello, FOR_PEER, BY_KEY},
    {"resend", site_serve_resend, FOR_PEER, BY_KEY},
    {"removal", site_serve_removal, FOR_STANDBY, BY_KEY},
    {"page", site_serve_page, FOR_STANDBY, BY_KEY},
    {"copied", site_serve_copied, FOR_STANDBY, BY_KEY},
    {"progress", site_serve_progress, FOR_STANDBY, BY_KEY},
    {"open", site_serve_open, FOR_STANDBY, BY_KEY},
    {"cut", site_serve_cut, FOR_STANDBY, BY_KEY},
    {"unsent", site_serve_progress, FOR_PEER, BY_KEY},
    {"link", site_serve_link, FOR_STANDBY, BY_KEY},
    {"adopt", site_serve_adopt, FOR_STANDBY, BY_KEY},
};

struct call {
    struct site *site;
    struct slice name;
    const json_t *request;
    json_t *response;
    uint64_t key_id; /* 0: root has signed */
};

static enum err check_signer(struct site_run *run, const struct operation *operation,
                             uint64_t key_id)
{
    if (key_id == 0 || (operation->signer == BY_NEW_KEY && site_key_is_new(run->io, key_id)))
        return OK;
    if (operation->signer == BY_ROOT)
        return site_refuse(run, "only the root credentials can pair sites");
    return key_id == run->record.key_id ? OK : site_refuse(run, SITE_KEY_REVOKED_TEXT);
}

static enum err check_audience(struct site_run *run, const struct operation *operation,
                               const json_t *request)
{
    const struct site_record *record = &run->record;
    if (operation->audience == FOR_ANY_CLUSTER)
        return OK;
    if (site_role(record) == SITE_NONE || site_role(record) == SITE_LEAVING ||
        record->pair_id != site_id(request, "pair") ||
        strcmp(record->peer_cluster, site_text(request, "cluster")) != 0)
        return site_refuse(run, "it is not paired with this site; repeat `shale admin site add` if "
                                "that was interrupted, or run `shale admin site remove`");
    if (operation->audience == FOR_STANDBY &&
        (!site_role_leads(site_role(record)) || run->own.is_recovered ||
         record->epoch != site_number(request, "epoch")))
        return site_refuse(run, "the other site is no longer the primary");
    return OK;
}

static enum err run_operation(struct site_run *run, const void *argument)
{
    const struct call *call = argument;
    for (size_t i = 0; i < sizeof OPERATIONS / sizeof OPERATIONS[0]; i++) {
        if (!slice_equal_text(call->name, OPERATIONS[i].name))
            continue;
        TRY(check_signer(run, &OPERATIONS[i], call->key_id));
        TRY(check_audience(run, &OPERATIONS[i], call->request));
        return OPERATIONS[i].serve(run, call->request, call->response);
    }
    return site_refuse(run, "the other site does not know this operation; upgrade it");
}

static void call_at_home(struct io *io, void *argument)
{
    struct call *call = argument;
    AUTO_STRING cause = NULL;
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + TIMEOUT_MS * IO_NS_PER_MS);
    enum err err = site_command(io, call->site, run_operation, call, &cause);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    if (err != OK) {
        (void)json_object_clear(call->response); /* it is an object */
        site_set(call->response, cause != NULL ? "refusal" : "failure",
                 site_message_json(cause != NULL ? cause : err_text(err), MESSAGE_BYTES_MAX));
    }
    site_set_number(call->response, "protocol", SITE_PROTOCOL);
}

static enum s3_error admit(struct io *io, struct site *site, struct exchange *exchange,
                           struct s3_failure *failure, json_t **out_request, uint64_t *out_key_id)
{
    AUTO(principal) principal = NULL;
    AUTO_VALUE(bytes) body = {.max = SITE_REQUEST_BYTES_MAX};
    TRY(principal_of_site_request(io, site->options.gateway, exchange, failure, &principal,
                                  out_key_id));
    if (*out_key_id == 0 && (!principal_is_root(principal) || principal_is_limited(principal) ||
                             principal_is_session(principal)))
        return S3_FAIL_SAY(failure, S3_ACCESS_DENIED, "only the root credentials can pair sites");
    if (exchange_read_all(io, exchange, &body) != OK || body.bytes == 0)
        return S3_FAIL_SAY(failure, S3_INVALID_REQUEST, "the body is missing or too long");
    TRY(principal_check_body(principal, bytes_slice(&body)));
    *out_request = json_loadb((const char *)body.data, body.bytes, 0, NULL);
    explicit_bzero(body.data, body.bytes);
    return json_is_object(*out_request)
               ? S3_OK
               : S3_FAIL_SAY(failure, S3_INVALID_REQUEST, "the body is not a JSON object");
}

static void refuse(struct io *io, struct exchange *exchange, enum s3_error error,
                   const struct s3_failure *failure)
{
    AUTO_VALUE(bytes) document = {.max = ERROR_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "Error", false);
    xml_element_text(&xml, "Code", s3_error_code(error));
    xml_element(&xml, "Message",
                slice_first(s3_failure_message(failure, error), MESSAGE_BYTES_MAX));
    xml_finish(&xml);
    exchange_header_text(exchange, "Content-Type", "application/xml");
    (void)exchange_respond(io, exchange, s3_error_status(error),
                           bytes_slice(&document)); /* the client left */
}

/* With a virtual host, the path could be an object's, but its signature would have a region. */
static bool is_site_request(const struct s3_head *head)
{
    if (!slice_starts_with(head->target, SLICE_LITERAL(SITE_PATH)) ||
        !slice_equal_text(head->method, "POST"))
        return false;
    const struct s3_header *header = s3_head_find(head, "authorization");
    struct slice scope = SLICE_LITERAL("//s3/aws4_request");
    return header != NULL && header->value.bytes > 0 &&
           memmem(header->value.data, header->value.bytes, scope.data, scope.bytes) != NULL;
}

bool site_serve(struct io *io, struct site *site, struct exchange *exchange)
{
    if (site == NULL || !is_site_request(&exchange->head))
        return false;
    AUTO_VALUE(s3_failure) failure = {0};
    json_auto_t *request = NULL;
    json_auto_t *response = json_object();
    io_set_request(io, exchange->request_id);
    uint64_t key_id = 0;
    enum s3_error error = admit(io, site, exchange, &failure, &request, &key_id);
    if (error != S3_OK) {
        refuse(io, exchange, error, &failure);
        return true;
    }
    struct call call = {site, slice_skip(exchange->head.target, strlen(SITE_PATH)), request,
                        response, key_id};
    io_call(io, io_reactor(io, 0), call_at_home, &call);
    char *text = json_dumps(response, JSON_COMPACT);
    exchange_header_text(exchange, "Content-Type", "application/json");
    exchange_header_text(exchange, "Cache-Control", "no-store");
    (void)exchange_respond(io, exchange, 200, slice_of_text(text)); /* the client left */
    secret_free(text);
    return true;
}
