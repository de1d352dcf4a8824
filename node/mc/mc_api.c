/* See mc_api.h. */
#include "mc_api.h"

#include "admin_json.h"
#include "base/mem.h"
#include "mc_call.h"
#include "mc_crypto.h"
#include "mc_ldap.h"
#include "mc_replication.h"
#include "mc_trace.h"
#include "minio_scrape.h"
#include "s3/admin_request.h"
#include "s3/sigv4.h"

#include <inttypes.h>
#include <openssl/crypto.h>
#include <stdatomic.h>

enum {
    BODY_BYTES_MAX = 32 << 10, /* a key with the largest policy */
    REQUESTS_MAX = 32,         /* that have a complete body; half of them are reserved for root */
};
#define COMMAND_TIMEOUT_NS (30 * IO_NS_PER_S)

struct mc_api {
    struct mc_api_options options;
    struct lane *lane; /* one thread, so one key derivation has its 64 MiB at a time */
    _Atomic uint32_t request_count;
    struct minio_scrape *scrape; /* NULL: off */
};

enum {
    ENCRYPTED_REQUEST = 1,
    ENCRYPTED_RESPONSE = 2,
    NO_CONTENT = 4,
    JSON_LINES = 8, /* the command returns an array, whose elements are sent one by one */
    TRACE = 16,     /* a stream, which has a limit of its own */
};

static const struct command {
    const char *method, *name;
    mc_command_fn *run;
    unsigned flags;
    const char *parameters[8]; /* of a change, which refuses any other */
} COMMANDS[] = {
    {"GET", "info", mc_show_server, 0, {0}},
    {"GET", "trace", NULL, TRACE, {0}},
    {"POST", "service", mc_restart, 0, {"action", "dry-run", "type"}},
    {"PUT", "set-bucket-quota", mc_set_quota, 0, {"bucket"}},
    {"GET", "get-bucket-quota", mc_show_quota, 0, {0}},
    {"PUT", "add-user", mc_add_user, ENCRYPTED_REQUEST, {"accessKey"}},
    {"DELETE", "remove-user", mc_remove_user, 0, {"accessKey"}},
    {"GET", "list-users", mc_list_users, ENCRYPTED_RESPONSE, {0}},
    {"GET", "user-info", mc_show_user, 0, {0}},
    {"PUT", "set-user-status", mc_set_user_status, 0, {"accessKey", "status"}},
    {"PUT", "update-group-members", mc_update_members, 0, {0}},
    {"GET", "groups", mc_list_groups, 0, {0}},
    {"GET", "group", mc_show_group, 0, {0}},
    {"PUT", "set-group-status", mc_set_group_status, 0, {"group", "status"}},
    {"PUT", "add-canned-policy", mc_add_policy, 0, {"name"}},
    {"DELETE", "remove-canned-policy", mc_remove_policy, 0, {"name"}},
    {"GET", "list-canned-policies", mc_list_policies, 0, {0}},
    {"GET", "info-canned-policy", mc_show_policy, 0, {0}},
    {"PUT",
     "set-user-or-group-policy",
     mc_set_policies,
     0,
     {"policyName", "userOrGroup", "isGroup"}},
    {"POST",
     "idp/builtin/policy/attach",
     mc_attach_policies,
     ENCRYPTED_REQUEST | ENCRYPTED_RESPONSE,
     {0}},
    {"POST",
     "idp/builtin/policy/detach",
     mc_detach_policies,
     ENCRYPTED_REQUEST | ENCRYPTED_RESPONSE,
     {0}},
    {"POST",
     "idp/ldap/policy/attach",
     mc_attach_ldap_policies,
     ENCRYPTED_REQUEST | ENCRYPTED_RESPONSE,
     {0}},
    {"POST",
     "idp/ldap/policy/detach",
     mc_detach_ldap_policies,
     ENCRYPTED_REQUEST | ENCRYPTED_RESPONSE,
     {0}},
    {"GET", "idp/builtin/policy-entities", mc_list_entities, ENCRYPTED_RESPONSE, {0}},
    {"GET", "idp/ldap/policy-entities", mc_list_ldap_entities, ENCRYPTED_RESPONSE, {0}},
    {"PUT", "add-service-account", mc_add_key, ENCRYPTED_REQUEST | ENCRYPTED_RESPONSE, {0}},
    {"POST",
     "update-service-account",
     mc_update_key,
     ENCRYPTED_REQUEST | NO_CONTENT,
     {"accessKey"}},
    {"DELETE", "delete-service-account", mc_remove_key, NO_CONTENT, {"accessKey"}},
    {"GET", "list-service-accounts", mc_list_keys, ENCRYPTED_RESPONSE, {0}},
    {"GET", "list-access-keys-bulk", mc_list_keys_of_users, ENCRYPTED_RESPONSE, {0}},
    {"GET", "info-service-account", mc_show_key, ENCRYPTED_RESPONSE, {0}},
    {"GET", "info-access-key", mc_show_key, ENCRYPTED_RESPONSE, {0}},
    {"PUT",
     "set-remote-target",
     mc_set_remote_target,
     ENCRYPTED_REQUEST,
     {"bucket", "update", "creds", "sync", "proxy", "healthcheck", "bandwidth", "path"}},
    {"GET", "list-remote-targets", mc_list_remote_targets, 0, {0}},
    {"DELETE", "remove-remote-target", mc_remove_remote_target, NO_CONTENT, {"bucket", "arn"}},
    {"GET", "replication/mrf", mc_list_replication_failures, JSON_LINES, {0}},
    {"POST",
     "replication/diff",
     mc_refuse_replication_diff,
     0,
     {"bucket", "arn", "prefix", "verbose"}},
};

struct request {
    struct mc_api *api;
    struct exchange *exchange;
    const struct command *command;
    struct principal *principal; /* on the reactor of the connection */
    struct mc_call call;
    struct bytes body, plaintext, response;
    struct mc_header header; /* of the message in work; the response has the request's suite */
    char secret[S3_SECRET_BYTES_MAX + 1];
};

static void erase(struct bytes *bytes)
{
    if (bytes->bytes > 0)
        OPENSSL_cleanse(bytes->data, bytes->bytes);
    bytes_deinit(bytes);
}

static void request_deinit(struct request *request)
{
    principal_free(request->principal);
    json_decref(request->call.query);
    erase(&request->body);
    erase(&request->plaintext);
    erase(&request->response);
    OPENSSL_cleanse(request->secret, sizeof request->secret);
}

enum err mc_api_new(struct io *io, const struct mc_api_options *options, struct mc_api **out_api)
{
    AUTO(mc_api) api = mem_new(struct mc_api);
    api->options = *options;
    if (!options->disabled)
        TRY(lane_new(io, "mc", 1, &api->lane));
    if (options->metrics != NULL && strcmp(options->metrics, "off") != 0)
        api->scrape = minio_scrape_new(strcmp(options->metrics, "public") == 0);
    *out_api = TAKE(api);
    return OK;
}

void mc_api_free(struct mc_api *api)
{
    if (api == NULL)
        return;
    lane_free(api->lane);
    minio_scrape_free(api->scrape);
    mem_free(api);
}

/* --- reading the request --- */

static bool find_command(struct request *request, struct slice path)
{
    struct slice prefix = SLICE_LITERAL("/minio/admin/v3/");
    bool has_prefix = slice_starts_with(path, prefix);
    for (size_t i = 0; has_prefix && i < sizeof COMMANDS / sizeof COMMANDS[0]; i++)
        if (slice_equal_text(request->exchange->head.method, COMMANDS[i].method) &&
            slice_equal_text(slice_skip(path, prefix.bytes), COMMANDS[i].name))
            request->command = &COMMANDS[i];
    if (request->api->options.disabled)
        mc_fail(&request->call, 403, "AccessDenied",
                "cannot run mc admin commands: the server was started with --no-mc-admin; use "
                "shale admin or the console");
    else if (slice_starts_with(path, SLICE_LITERAL("/minio/admin/v4/")))
        /* On this status, clients repeat the request with version 3. */
        mc_fail(&request->call, 426, "XMinioAdminVersionMismatch",
                "version 4 of the admin protocol is not supported by Shale; use version 3");
    else if (request->command == NULL)
        mc_fail(&request->call, 501, "NotImplemented",
                "this command is not supported by Shale, which has mc quota, mc replicate and mc "
                "admin info, trace, "
                "user, group, policy, accesskey and service restart; for other tasks, use shale "
                "admin or the console");
    return request->call.status == 0;
}

static bool accept_s3(struct request *request, enum s3_error error,
                      const struct s3_failure *failure)
{
    if (error != S3_OK)
        mc_fail(&request->call, s3_error_status(error), s3_error_code(error), "%.*s",
                SLICE_PRINT(s3_failure_message(failure, error)));
    return error == S3_OK;
}

static bool authenticate(struct io *io, struct request *request, struct principal **out_principal)
{
    AUTO_VALUE(s3_failure) failure = {0};
    struct gateway *gateway = node_gateway(request->api->options.admin->node);
    return accept_s3(
        request,
        principal_of_admin_request(io, gateway, request->exchange, &failure, out_principal),
        &failure);
}

/* An ignored parameter, such as a dry run or a misspelled one, would change what was not meant. */
static void check_parameter(struct request *request, const char *name)
{
    const struct command *command = request->command;
    bool is_known = false;
    for (size_t i = 0; i < sizeof command->parameters / sizeof command->parameters[0]; i++)
        is_known |= command->parameters[i] != NULL && strcmp(command->parameters[i], name) == 0;
    if (strcmp(command->method, "GET") != 0 &&
        (!is_known || json_object_get(request->call.query, name) != NULL))
        MC_REFUSE(&request->call, "cannot run %s: %s parameter '%.64s'", command->name,
                  is_known ? "repeated" : "unknown", name);
}

static bool read_query(struct request *request, struct slice text)
{
    AUTO_VALUE(bytes) arena = {.max = S3_TARGET_BYTES_MAX};
    struct s3_pair pairs[S3_QUERY_PAIRS_MAX];
    uint32_t count = 0;
    json_t *query = request->call.query = json_object();
    AUTO_VALUE(s3_failure) failure = {0};
    enum s3_error error = s3_uri_split_query(text, &arena, pairs, S3_QUERY_PAIRS_MAX, &count);
    if (error == S3_INVALID_ARGUMENT)
        error = S3_FAIL_SAY(&failure, error, "The query has more than %d parameters.",
                            S3_QUERY_PAIRS_MAX);
    if (!accept_s3(request, error, &failure))
        return false;
    for (uint32_t i = 0; i < count; i++) {
        AUTO_STRING name = slice_to_text(pairs[i].name);
        AUTO_STRING value = slice_to_text(pairs[i].value);
        check_parameter(request, name);
        if (json_object_get(query, name) == NULL)
            (void)json_object_set_new(query, name, json_array()); /* a failure shows below */
        if (strlen(name) + strlen(value) != pairs[i].name.bytes + pairs[i].value.bytes ||
            json_array_append_new(json_object_get(query, name), json_string(value)) != 0)
            MC_REFUSE(&request->call, "cannot parse the request: a parameter is not UTF-8 text");
    }
    return request->call.status == 0;
}

static bool read_body(struct io *io, struct request *request)
{
    enum err err = exchange_read_all(io, request->exchange, &request->body);
    if (err == ERR_LIMIT)
        mc_fail(&request->call, 413, "EntityTooLarge",
                "cannot read the request: its body exceeds %d bytes", BODY_BYTES_MAX);
    else if (err != OK)
        mc_fail(&request->call, 400, "IncompleteBody", "cannot read the request: it is incomplete");
    request->call.text = bytes_slice(&request->body);
    return err == OK &&
           accept_s3(request, principal_check_body(request->principal, request->call.text), NULL);
}

/* --- encryption --- */

struct cipher_job {
    const struct request *request;
    bool encrypts;
    struct slice in;
    struct bytes *out;
    enum err result;
};

static void run_cipher_job(struct lane *lane, void *argument)
{
    struct cipher_job *job = argument;
    const struct mc_header *header = &job->request->header;
    uint8_t key[MC_KEY_BYTES];
    assert(lane_is_current(lane));
    job->result = mc_derive_key(header, slice_of_text(job->request->secret), key);
    if (job->result == OK)
        job->result = (job->encrypts ? mc_encrypt : mc_decrypt)(header, key, job->in, job->out);
    OPENSSL_cleanse(key, sizeof key);
}

static bool run_cipher(struct io *io, struct request *request, struct cipher_job *job)
{
    enum err err = job->encrypts ? OK : mc_header_parse(job->in, &request->header);
    if (err == OK)
        err = lane_run(io, request->api->lane, run_cipher_job, job);
    if (err == OK)
        err = job->result;
    if (err == ERR_INVALID)
        MC_REFUSE(&request->call,
                  "cannot decrypt the request: it is not encrypted with the signer's secret key");
    else if (err != OK)
        mc_fail(&request->call, 503, "ServiceUnavailable", "cannot %s: %s",
                job->encrypts ? "encrypt the response" : "decrypt the request", err_text(err));
    return err == OK;
}

static bool decrypt_request(struct io *io, struct request *request)
{
    struct cipher_job job = {
        .request = request, .in = bytes_slice(&request->body), .out = &request->plaintext};
    bool done = run_cipher(io, request, &job);
    request->call.text = bytes_slice(&request->plaintext);
    return done;
}

static void encrypt_response(struct io *io, struct request *request)
{
    struct bytes plaintext = request->response;
    struct cipher_job job = {.request = request,
                             .encrypts = true,
                             .in = bytes_slice(&plaintext),
                             .out = &request->response};
    request->response = (struct bytes){.max = EXCHANGE_BODY_BYTES_MAX};
    io_random(io, request->header.salt, MC_SALT_BYTES);
    io_random(io, request->header.nonce, MC_NONCE_BYTES);
    (void)run_cipher(io, request, &job); /* the call has the failure */
    erase(&plaintext);
}

/* --- running it --- */

static void append_response(struct request *request, const json_t *response)
{
    bool has_lines = (request->command->flags & JSON_LINES) != 0;
    for (size_t i = 0; i < (has_lines ? json_array_size(response) : 1); i++) {
        AUTO_STRING text = json_dumps(has_lines ? json_array_get(response, i) : response,
                                      JSON_COMPACT | JSON_ENCODE_ANY);
        bytes_append(&request->response, slice_of_text(text));
        if (has_lines)
            bytes_append_byte(&request->response, '\n');
    }
}

/* On reactor 0, which owns the admin API. A principal cannot change reactors, so the request is
 * authenticated again. */
static void run_command(struct io *io, void *argument)
{
    struct request *request = argument;
    struct mc_call *call = &request->call;
    AUTO_VALUE(admin_caller) caller = {.principal = NULL};
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + COMMAND_TIMEOUT_NS);
    if (authenticate(io, request, &caller.principal)) {
        admin_caller_describe(&caller, request->exchange->peer,
                              slice_of_text(principal_access_key(caller.principal)));
        /* Like a federated user, a session must not obtain a key that outlives it. */
        caller.is_federated = principal_is_session(caller.principal);
        call->io = io;
        call->caller = &caller;
        json_auto_t *response = request->command->run(call);
        call->caller = NULL;
        append_response(request, response);
        if (request->response.overflow)
            mc_fail(call, 500, "InternalError", "cannot send the response: it is too large");
    }
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
}

static void run_admitted(struct io *io, struct request *request)
{
    unsigned flags = request->command->flags;
    if (!accept_s3(request, principal_find_secret(io, request->principal, request->secret), NULL) ||
        ((flags & ENCRYPTED_REQUEST) != 0 && !decrypt_request(io, request)))
        return;
    io_call(io, io_reactor(io, 0), run_command, request);
    if (request->call.status == 0 && (flags & ENCRYPTED_RESPONSE) != 0)
        encrypt_response(io, request);
}

static void admit(struct io *io, struct request *request)
{
    const struct principal *principal = request->principal;
    bool is_root = principal_is_root(principal) && !principal_is_limited(principal);
    if (atomic_fetch_add(&request->api->request_count, 1) < REQUESTS_MAX / (is_root ? 1 : 2))
        run_admitted(io, request);
    else
        mc_fail(&request->call, 503, "SlowDown",
                "cannot run the command: too many admin requests are in progress; try again");
    atomic_fetch_sub(&request->api->request_count, 1);
}

static void respond(struct io *io, const struct request *request)
{
    const struct mc_call *call = &request->call;
    struct exchange *exchange = request->exchange;
    if (call->status != 0) {
        AUTO_STRING id = mem_format("%016" PRIx64, exchange->request_id);
        admin_respond_json(io, exchange, call->status,
                           json_pack("{s:s, s:o, s:s}", "Code", call->code, "Message",
                                     admin_json_text(call->message), "RequestId", id));
        return;
    }
    unsigned flags = request->command->flags;
    exchange_header_text(exchange, "Content-Type",
                         (flags & ENCRYPTED_RESPONSE) != 0 ? "application/octet-stream"
                                                           : "application/json");
    exchange_header_text(exchange, "Cache-Control", "no-store");
    (void)exchange_respond(io, exchange, (flags & NO_CONTENT) != 0 ? 204 : 200,
                           bytes_slice(&request->response)); /* the client left */
}

bool mc_api_serve(struct io *io, struct mc_api *api, struct exchange *exchange)
{
    if (api->scrape != NULL &&
        minio_scrape_serve(io, api->scrape, api->options.admin->node, exchange))
        return true;
    if (!s3_is_admin_request(&exchange->head))
        return false;
    struct slice target = exchange->head.target;
    struct slice path = slice_first(target, slice_find(target, '?'));
    AUTO_VALUE(request)
    request = {
        .api = api,
        .exchange = exchange,
        .call = {.exchange = exchange,
                 .admin = api->options.admin,
                 .version = api->options.version},
        .body = {.max = BODY_BYTES_MAX},
        .plaintext = {.max = BODY_BYTES_MAX},
        .response = {.max = EXCHANGE_BODY_BYTES_MAX},
    };
    io_set_request(io, exchange->request_id);
    if (find_command(&request, path) && authenticate(io, &request, &request.principal) &&
        read_query(&request, slice_skip(target, path.bytes + 1)) && read_body(io, &request)) {
        if ((request.command->flags & TRACE) != 0)
            mc_trace(io, &request.call, exchange, request.principal);
        else
            admit(io, &request);
    }
    if (!exchange->responded)
        respond(io, &request);
    return true;
}
