/* What other protocols build on, through a protocol whose calls are C structs: credentials,
 * tickets, the token endpoint, inner requests and long bodies.
 *
 * sim_protocol [FIRST_SEED [SEEDS [STORY]]] */
#include "attributes.h"
#include "base/md5.h"
#include "base/mem.h"
#include "base/text.h"
#include "credentials.h"
#include "dispatch.h"
#include "gateway/login_limiter.h"
#include "gateway/revocations.h"
#include "gateway/traffic.h"
#include "inner_request.h"
#include "meta/key_options.h"
#include "meta/quota.h"
#include "multipart.h"
#include "multipart_complete.h"
#include "oauth.h"
#include "object_copy.h"
#include "object_find.h"
#include "object_put.h"
#include "protocol.h"
#include "s3/tagging.h"
#include "sim_story.h"
#include "ticket.h"
#include "upload_text.h"

#include <stdio.h>

enum { PART_BYTES = 100000, TEXT_BYTES = 8192, HOUR_S = 3600 };
#define POLICY(effect, action, resource, rest)                                                     \
    "{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"" effect "\",\"Action\":\"" action   \
    "\",\"Resource\":\"arn:aws:s3:::bucket/" resource "\"" rest "}]}"
#define ONLY_SMALL "{\"policy\":" POLICY("Allow", "s3:*", "small", "") "}"
#define BASIC_ANN "Basic YW5uLWtleTphK2IvYw==" /* ann-key:a+b/c */
#define FORM_ANN "client_secret=a%2Bb%2Fc&grant_type=client_credentials&client_id=ann-key"

/* --- the protocol --- */

struct call {
    const char *authorization, *ticket;
    const char *peer; /* NULL: loopback */
    bool tls;
    const char *form; /* not NULL: it goes to the token endpoint */
    struct slice body;
    bool is_chunked;
    struct inner_request request; /* "bucket" is filled in */
    inner_request_fn *run;        /* NULL: the S3 handler */
    /* Instead of the request. */
    enum s3_error (*script)(struct io *io, struct context *context, struct call *call);
    uint64_t skipped_bytes;
    uint64_t pause_at, pause_ms; /* of the body */

    struct body_source source;
    uint64_t read_bytes;
    enum s3_error error;
    unsigned status;
    char text[TEXT_BYTES]; /* the response, or a new ticket */
    struct object_stored stored;
};

static enum s3_error read_with_pause(struct io *io, void *state, uint8_t *dst, size_t bytes,
                                     size_t *out_bytes)
{
    struct call *call = state;
    if (call->pause_ms > 0 && call->read_bytes >= call->pause_at) {
        TRY(s3_error_from(io_sleep_ms(io, call->pause_ms), "pause"));
        call->pause_ms = 0;
    }
    TRY(call->source.read(io, call->source.state, dst, bytes, out_bytes));
    call->read_bytes += *out_bytes;
    return S3_OK;
}

static enum s3_error handle(struct io *io, struct context *context, void *state)
{
    struct call *call = state;
    TRY(credentials_check_header(io, context));
    if (call->ticket != NULL) {
        AUTO_VALUE(bytes) payload = {.max = TICKET_PAYLOAD_BYTES_MAX};
        TRY(ticket_redeem(io, context, "test", slice_of_text(call->ticket), &payload));
        assert(slice_equal_text(bytes_slice(&payload), "payload"));
    }
    if (call->script != NULL)
        return call->script(io, context, call);
    call->source = body_source_of_exchange(context->exchange);
    TRY(body_source_skip(io, &call->source, call->skipped_bytes));
    call->request.bucket = SLICE_LITERAL("bucket");
    call->request.body = (struct body_source){read_with_pause, call, call->source.bytes};
    return inner_request_run(io, context, &call->request,
                             call->run != NULL ? call->run : dispatch_handle, call);
}

static void respond_error(struct io *io, struct context *context, void *state, enum s3_error error)
{
    ((struct call *)state)->error = error;
    error_answer(io, context, error);
}

/* The assertion is the secret key backwards. */
static enum s3_error verify(struct io *io, struct context *context, const struct identity *key,
                            void *assertion)
{
    (void)context;
    TRY(s3_error_from(io_yield(io), "verification"));
    bool holds = strcmp(key->secret_key, "a+b/c") == 0 &&
                 slice_equal_text(*(struct slice *)assertion, "c/b+a");
    return holds ? S3_OK : S3_SIGNATURE_DOES_NOT_MATCH;
}

static enum s3_error grant(struct io *io, struct context *context,
                           const struct oauth_request *request, struct bytes *scope)
{
    (void)scope;
    struct slice assertion = oauth_parameter(request, "assertion");
    return credentials_check_proof(io, context, oauth_parameter(request, "key"),
                                   (struct context_proof){.auth_type = AUTH_TYPE_HEADER}, verify,
                                   &assertion);
}

static bool policy_of_scope(struct slice scope, struct slice *out_policy)
{
    *out_policy = SLICE_LITERAL(POLICY("Allow", "s3:GetObject", "*", ""));
    return slice_equal_text(scope, "read");
}

static enum err serve(struct io *io, struct host *host, void *argument)
{
    static const struct protocol protocol = {"test", handle, respond_error};
    static const struct oauth_endpoint endpoint = {"test", "proof", grant, policy_of_scope};
    struct call *call = argument;
    struct memory_exchange memory;
    struct slice body = call->form != NULL ? slice_of_text(call->form) : call->body;
    AUTO_STRING length = mem_format("%zu", body.bytes);
    (void)io_set_deadline(io, 0); /* as on a connection */
    memory_exchange_init(&memory, "POST",
                         slice_of_text(call->form != NULL ? OAUTH_TOKEN_PATH : "/"), body,
                         TEXT_BYTES - 1);
    memory.exchange.peer = slice_of_text(call->peer != NULL ? call->peer : "127.0.0.1:1");
    memory.exchange.head.tls = call->tls;
    memory_exchange_header(&memory, "host", SLICE_LITERAL("sim"));
    memory_exchange_header(&memory, call->is_chunked ? "transfer-encoding" : "content-length",
                           slice_of_text(call->is_chunked ? "chunked" : length));
    if (call->authorization != NULL)
        memory_exchange_header(&memory, "authorization", slice_of_text(call->authorization));
    CHECK(host->world, memory_exchange_ready(&memory, NULL) == S3_OK);
    if (!oauth_serve(io, node_gateway(host->node), &memory.exchange, &endpoint))
        protocol_serve(io, node_gateway(host->node), &memory.exchange, &protocol, call);
    call->status = memory.exchange.status;
    if (memory.answer.bytes > 0)
        snprintf(call->text, sizeof call->text, "%.*s", SLICE_PRINT(bytes_slice(&memory.answer)));
    memory_exchange_deinit(&memory);
    return OK;
}

static enum s3_error perform(struct world *world, struct call *call)
{
    struct task task = {.host = &world->hosts[0], .run = serve, .argument = call};
    uint64_t until_ns = sim_now_ns(world->sim) + HOUR_S * SECOND_NS;
    task_begin(&task);
    while (!task.done && sim_now_ns(world->sim) < until_ns)
        pass_time(world, SECOND_NS / 100);
    CHECK(world, task.done);
    CHECK(world, gateway_body_bytes(node_gateway(world->hosts[0].node)) == 0);
    return call->error;
}
#define CALL(world, ...) perform((world), &(struct call){__VA_ARGS__})
#define GET(name) .request = {.method = "GET", .key = SLICE_LITERAL(name)}
#define PUT(name, ...) .request = {.method = "PUT", .key = SLICE_LITERAL(name), __VA_ARGS__}
#define ANN .authorization = BASIC_ANN
#define HEADER(name, value)                                                                        \
    .headers = &(struct s3_header){SLICE_LITERAL(name), slice_of_text(value)}, .header_count = 1

/* --- the operator --- */

static enum err store_key(struct io *io, struct host *host, void *options)
{
    struct meta_client *meta = node_meta_client(host->node);
    struct identity key = {
        .access_key = "ann-key", .secret_key = "a+b/c", .user = "ann", .id = 3, .user_id = 7};
    AUTO_VALUE(bytes) record = {.max = META_ACCESS_VALUE_BYTES_MAX};
    struct slice former;
    TRY(meta_access_put(io, meta, ACCESS_USER, SLICE_LITERAL("ann"),
                        SLICE_LITERAL("{\"policies\":[\"readwrite\"],\"id\":7}")));
    (void)meta_key_options_find(io, meta, &key, &record, &former); /* or there is none */
    TRY(meta_key_replace(io, meta, &key, *(struct slice *)options, bytes_slice(&record)));
    gateway_forget_access(node_gateway(host->node));
    return OK;
}

static void set_key(struct world *world, const char *options)
{
    struct slice text = slice_of_text(options);
    CHECK(world, on(&world->hosts[0], store_key, &text) == OK);
}

static void prepare(struct world *world)
{
    set_key(world, "");
}

static enum err revoke(struct io *io, struct host *host, void *bearer)
{
    struct slice token = slice_skip(slice_of_text(bearer), strlen("Bearer "));
    struct revocation revocation = {.session = slice_first(token, slice_find(token, '~'))};
    TRY(revocation_add(io, node_meta_client(host->node), &revocation));
    gateway_forget_access(node_gateway(host->node));
    return OK;
}

static enum err find_usage(struct io *io, struct host *host, void *report)
{
    struct bucket bucket;
    TRY(meta_bucket_find(io, node_meta_client(host->node), SLICE_LITERAL("bucket"), &bucket));
    return meta_bucket_usage_find(io, node_meta_client(host->node), &bucket, report);
}

static enum err set_quota(struct io *io, struct host *host, void *bytes)
{
    struct bucket bucket;
    TRY(meta_bucket_find(io, node_meta_client(host->node), SLICE_LITERAL("bucket"), &bucket));
    return meta_quota_put(io, node_meta_client(host->node),
                          &(struct quota_change){.bucket_id = bucket.id,
                                                 .sets_bytes = true,
                                                 .quota.bytes = *(uint64_t *)bytes});
}

static enum err set_policy(struct io *io, struct host *host, void *policy)
{
    struct requester requester = {.sim = host->world->sim, .node = host->node, .at_once = true};
    struct request request = {
        .method = "PUT", .target = "/bucket?policy", .body = *(struct slice *)policy};
    struct memory_exchange memory;
    unsigned status = 0;
    request_perform(io, &requester, &request, &memory, &status);
    memory_exchange_deinit(&memory);
    return status / 100 == 2 ? OK : ERR_INVALID;
}

/* --- callers --- */

static void get_bearer(struct world *world, const char *form, char out[TEXT_BYTES])
{
    static const char start[] = "{\"access_token\":\"";
    struct call call = {.form = form};
    CHECK(world, perform(world, &call) == S3_OK && call.status == 200);
    CHECK(world, strncmp(call.text, start, strlen(start)) == 0);
    CHECK(world, strstr(call.text, "\",\"token_type\":\"Bearer\",\"expires_in\":3600}") != NULL);
    const char *token = call.text + strlen(start);
    snprintf(out, TEXT_BYTES, "Bearer %.*s", (int)strcspn(token, "\""), token);
}

static enum s3_error issue(struct io *io, struct context *context, struct call *call)
{
    AUTO_VALUE(bytes) text = {.max = TICKET_BYTES_MAX};
    TRY(ticket_issue(io, context, call->body.bytes > 0 ? "other" : "test", SLICE_LITERAL("payload"),
                     io_wall_ms(io) + 2 * HOUR_S * UINT64_C(1000), &text));
    snprintf(call->text, sizeof call->text, "%.*s", SLICE_PRINT(bytes_slice(&text)));
    return S3_OK;
}

static void get_ticket(struct world *world, const char *authorization, char out[TEXT_BYTES])
{
    struct call call = {.authorization = authorization, .script = issue};
    CHECK(world, perform(world, &call) == S3_OK);
    CHECK(world, strpbrk(call.text, "+/=") == NULL);
    memcpy(out, call.text, TEXT_BYTES);
}

static void the_token_endpoint_follows_rfc_6749(struct world *world)
{
    static const struct {
        const char *form, *authorization, *peer;
        unsigned status;
        const char *word;
    } cases[] = {
        {FORM_ANN, NULL, "[::1]:1", 200, "access_token"},
        {"grant_type=client_credentials", BASIC_ANN, NULL, 200, "access_token"},
        {"grant_type=client_credentials", "basic YW5uLWtleTphJTJCYiUyRmM=", NULL, 200, "Bearer"},
        {"grant_type=proof&key=ann-key&assertion=c/b%2Ba", NULL, NULL, 200, "access_token"},
        {"grant_type=proof&key=ann-key&assertion=c", NULL, NULL, 400, "invalid_grant"},
        {"grant_type=proof&key=nobody&assertion=c/b%2Ba", NULL, NULL, 400, "invalid_grant"},
        {FORM_ANN "x", NULL, NULL, 401, "invalid_client"},
        {"grant_type=client_credentials&client_id=ann-key", NULL, NULL, 401, "invalid_client"},
        {"grant_type=client_credentials&client_id=nobody", NULL, NULL, 401, "invalid_client"},
        {"grant_type=client_credentials", "Basic *", NULL, 401, "invalid_client"},
        {FORM_ANN, BASIC_ANN, NULL, 400, "invalid_request"},
        {FORM_ANN "&client_id=ann-key", NULL, NULL, 400, "invalid_request"},
        {FORM_ANN "&scope=everything", NULL, NULL, 400, "invalid_scope"},
        {FORM_ANN, NULL, "192.0.2.1:1", 400, "not encrypted"},
        {"grant_type=password", NULL, NULL, 400, "unsupported_grant_type"},
        {"grant_type=%", NULL, NULL, 400, "invalid_request"},
        {"", NULL, NULL, 400, "invalid_request"},
    };
    prepare(world);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct call call = {
            .form = cases[i].form, .authorization = cases[i].authorization, .peer = cases[i].peer};
        CHECK(world, perform(world, &call) == S3_OK);
        CHECK(world, call.status == cases[i].status && strstr(call.text, cases[i].word) != NULL);
    }
    /* Wrong secrets are failed sign-ins, which lock the key out. */
    const char *guess = "grant_type=client_credentials&client_id=ann-key&client_secret=x";
    for (unsigned i = 0; i < LOGIN_KEY_FAILURES_MAX; i++)
        CHECK(world, CALL(world, .form = guess) == S3_OK);
    struct call locked_out = {.form = FORM_ANN};
    CHECK(world, perform(world, &locked_out) == S3_OK);
    CHECK(world, locked_out.status >= 400 && strstr(locked_out.text, "access_token") == NULL);
}

static void every_credential_has_the_limits_of_its_key(struct world *world)
{
    char bearer[TEXT_BYTES], reader[TEXT_BYTES], ticket[TEXT_BYTES], of_reader[TEXT_BYTES];
    prepare(world);
    get_bearer(world, FORM_ANN, bearer);
    get_ticket(world, BASIC_ANN, ticket);
    CHECK(world, CALL(world, GET("small")) == S3_ACCESS_DENIED);
    set_key(world, ONLY_SMALL);
    get_bearer(world, FORM_ANN "&scope=read", reader);
    get_ticket(world, reader, of_reader);
    const struct {
        const char *authorization, *ticket;
        bool writes;
    } callers[] = {{BASIC_ANN, NULL, true},
                   {bearer, NULL, true},
                   {NULL, ticket, true},
                   {reader, NULL, false},
                   {NULL, of_reader, false}};
    for (size_t i = 0; i < sizeof callers / sizeof callers[0]; i++) {
#define AS .authorization = callers[i].authorization, .ticket = callers[i].ticket
        set_key(world, ONLY_SMALL);
        CHECK(world, CALL(world, AS, GET("small")) == S3_OK);
        CHECK(world, CALL(world, AS, GET("large")) == S3_ACCESS_DENIED);
        CHECK(world,
              CALL(world, AS, PUT("small")) == (callers[i].writes ? S3_OK : S3_ACCESS_DENIED));
        CHECK(world, CALL(world, AS, GET("small"), .peer = "192.0.2.1:1") == S3_ACCESS_DENIED);
        CHECK(world, CALL(world, AS, GET("small"), .peer = "192.0.2.1:1", .tls = true) == S3_OK);
        set_key(world, "{\"disabled\":true}");
        CHECK(world, CALL(world, AS, GET("small")) == S3_INVALID_ACCESS_KEY_ID);
        set_key(world, "{\"expires\":\"2001-01-01T00:00:00.000Z\"}");
        CHECK(world, CALL(world, AS, GET("small")) == S3_INVALID_ACCESS_KEY_ID);
        set_key(world, "");
        CHECK(world, CALL(world, AS, GET("large")) == S3_OK);
#undef AS
    }
    CHECK(world, on(&world->hosts[0], revoke, reader) == OK);
    CHECK(world, CALL(world, .authorization = reader, GET("small")) == S3_INVALID_TOKEN);
    CHECK(world, CALL(world, .ticket = of_reader, GET("small")) == S3_INVALID_TOKEN);

    get_ticket(world, bearer, of_reader);
    pass_time(world, HOUR_S * SECOND_NS);
    CHECK(world, CALL(world, .authorization = bearer, GET("small")) == S3_EXPIRED_TOKEN);
    CHECK(world, CALL(world, .ticket = of_reader, GET("small")) == S3_EXPIRED_TOKEN);
    CHECK(world, CALL(world, ANN, .ticket = of_reader, GET("small")) == S3_OK);
    CHECK(world, CALL(world, .ticket = ticket, GET("small")) == S3_OK);
    pass_time(world, HOUR_S * SECOND_NS);
    CHECK(world, CALL(world, .ticket = ticket, GET("small")) == S3_EXPIRED_TOKEN);
}

static void altered_credentials_are_refused(struct world *world)
{
    char bearer[TEXT_BYTES], ticket[TEXT_BYTES], altered[TEXT_BYTES];
    prepare(world);
    get_bearer(world, FORM_ANN, bearer);
    get_ticket(world, BASIC_ANN, ticket);
    const char *const texts[] = {bearer, ticket, BASIC_ANN};
    for (unsigned i = 0; i < 300; i++) {
        const char *text = texts[i % 3];
        size_t at = sim_draw(world->sim, strlen(text) - 4); /* the end has padding bits */
        snprintf(altered, sizeof altered, "%s", text);
        altered[at] = (char)(i % 4 == 0 ? 0 : '!' + sim_draw(world->sim, '~' - '!' + 1));
        bool is_equivalent = strcasecmp(altered, text) == 0 || strchr("+/", altered[at]) != NULL;
        /* From a new address, or a lockout would refuse it whatever it is. */
        AUTO_STRING peer = mem_format("10.0.%u.%u:1", i / 256, i % 256);
        struct call call = {GET("small"), .peer = peer, .tls = true};
        *(text == ticket ? &call.ticket : &call.authorization) = altered;
        if (!is_equivalent || altered[at] == 0)
            CHECK(world, perform(world, &call) != S3_OK && call.status != 500);
    }
    /* What a presigned URL of the session reveals. */
    snprintf(altered, sizeof altered, "%.*s~%s", (int)strcspn(bearer, "~"), bearer,
             strrchr(bearer, '~'));
    CHECK(world,
          CALL(world, .authorization = altered, GET("small")) == S3_SIGNATURE_DOES_NOT_MATCH);
    struct call other = {ANN, .script = issue, .body = SLICE_LITERAL("another purpose")};
    CHECK(world, perform(world, &other) == S3_OK);
    CHECK(world, CALL(world, .ticket = other.text, GET("small")) == S3_INVALID_TOKEN);
    CHECK(world, CALL(world, .authorization = "Basic U0lNVUxBVE9SOnNpbXVsYXRvci1zZWNyZXQ=",
                      .ticket = ticket, GET("small")) == S3_ACCESS_DENIED); /* root */
}

static void conditions_see_the_client(struct world *world)
{
    char ticket[TEXT_BYTES];
    prepare(world);
    get_ticket(world, BASIC_ANN, ticket);
    struct slice policy = SLICE_LITERAL(
        POLICY("Deny", "s3:GetObject", "*",
               ",\"Principal\":\"*\",\"Condition\":{\"StringEquals\":{\"s3:authType\":"
               "\"REST-QUERY-STRING\"},\"Bool\":{\"aws:SecureTransport\":\"true\"},"
               "\"IpAddress\":{\"aws:SourceIp\":\"192.0.2.0/24\"}}"));
    CHECK(world, on(&world->hosts[0], set_policy, &policy) == OK);
    CHECK(world, CALL(world, .ticket = ticket, GET("small"), .peer = "192.0.2.1:1", .tls = true) ==
                     S3_ACCESS_DENIED);
    CHECK(world, CALL(world, ANN, GET("small"), .peer = "192.0.2.1:1", .tls = true) == S3_OK);
    CHECK(world, CALL(world, .ticket = ticket, GET("small"), .tls = true) == S3_OK);
}

/* --- inner requests --- */

static enum s3_error store(struct io *io, struct context *context, void *argument)
{
    AUTO_VALUE(object_draft) draft = {.allows_any_size = true};
    TRY(object_draft_read(io, context, &draft));
    return object_put(io, context, &draft, NULL, &((struct call *)argument)->stored);
}

static enum s3_error store_after_others(struct io *io, struct context *context, void *call)
{
    struct inner_request other = {
        .method = "PUT", .bucket = SLICE_LITERAL("bucket"), .key = SLICE_LITERAL("aside")};
    TRY(inner_request_run_aside(io, context, &other, store, call));
    return store(io, context, call);
}

static enum s3_error make_many(struct io *io, struct context *context, struct call *call)
{
    struct slice text = SLICE_LITERAL("text");
    struct inner_request request = {.method = "PUT",
                                    .operation = S3_OP_PUT_OBJECT,
                                    .bucket = SLICE_LITERAL("bucket"),
                                    .key = SLICE_LITERAL("a b?%"),
                                    .body = body_source_of_slice(&text),
                                    .conditions.kind = CONDITION_ABSENT};
    TRY(inner_request_run(io, context, &request, NULL, NULL));
    TRY(inner_request_run(io, context, &request, store, call));
    request.body = (struct body_source){0};
    assert(inner_request_run(io, context, &request, store, call) == S3_PRECONDITION_FAILED);
    request.bucket = SLICE_LITERAL("missing");
    assert(inner_request_run(io, context, &request, store, call) == S3_NO_SUCH_BUCKET);
    request.bucket = SLICE_LITERAL("bucket/a");
    assert(inner_request_run(io, context, &request, store, call) == S3_INVALID_BUCKET_NAME);
    request.bucket = SLICE_LITERAL("bucket");
    request.key = slice_of(NULL, 0);
    request.conditions.kind = CONDITION_NONE; /* or CreateBucket would refuse that instead */
    assert(inner_request_run(io, context, &request, store, call) == S3_INVALID_REQUEST);
    request.key = SLICE_LITERAL("last");
    TRY(inner_request_run(io, context, &request, store_after_others, call));
    return context_respond_empty(io, context, 201);
}

static void note_request(struct io *io, void *lines, const struct gateway_request *request)
{
    (void)io;
    bytes_append_format(lines, "%s %s %s %.*s %u\n", request->protocol, request->access_key,
                        request->operation, SLICE_PRINT(request->key), request->status);
}

static void each_change_is_recorded_once(struct world *world)
{
    AUTO_VALUE(bytes) lines = {.max = TEXT_BYTES};
    prepare(world);
    struct gateway *gateway = node_gateway(world->hosts[0].node);
    uint64_t before = gateway_traffic(gateway).requests;
    gateway->options.finished = note_request;
    gateway->options.finished_context = &lines;
    CHECK(world, CALL(world, ANN, .script = make_many) == S3_OK);
    gateway->options.finished = NULL;
    CHECK(world, slice_equal_text(bytes_slice(&lines), "test ann-key PutObject a b?% 200\n"
                                                       "test ann-key PutObject a b?% 412\n"
                                                       "test ann-key PutObject a b?% 404\n"
                                                       "test ann-key PutObject aside 200\n"
                                                       "test ann-key PutObject last 201\n"));
    CHECK(world, gateway_traffic(gateway).requests == before + 5);
    struct call get = {ANN, GET("a b?%")};
    CHECK(world, perform(world, &get) == S3_OK && strcmp(get.text, "text") == 0);
    CHECK(world,
          CALL(world, ANN, PUT("x", HEADER("x-amz-meta-a", "b\r\nc: d"))) == S3_INVALID_ARGUMENT);
}

/* Two parts of a few bytes, completed as call->request says. */
static enum s3_error complete_parts(struct io *io, struct context *context, void *parts)
{
    AUTO_VALUE(multipart_result) result = {0};
    return multipart_complete(io, context, &(struct body_complete_multipart){2, true, parts},
                              &result);
}

static enum s3_error create_upload(struct io *io, struct context *context, void *id)
{
    AUTO_VALUE(object_draft) draft = {0};
    TRY(object_draft_read(io, context, &draft));
    return multipart_create(io, context, &draft, id);
}

static enum s3_error put_part(struct io *io, struct context *context, void *etag)
{
    AUTO(upload) upload = NULL;
    struct object_stored stored;
    uint32_t number = 0;
    TRY(multipart_find(io, context, &upload));
    TRY(multipart_part_number(context, &number));
    TRY(multipart_put_part(io, context, upload, &(struct encryption){0}, number, &stored));
    *(struct etag *)etag = etag_of_object(&stored.etag);
    return S3_OK;
}

static enum s3_error upload_small_parts(struct io *io, struct context *context, struct call *call)
{
    struct s3_pair query[2] = {{.name = SLICE_LITERAL("uploads"), .value = SLICE_LITERAL("")}};
    struct inner_request request = {.method = "POST",
                                    .bucket = SLICE_LITERAL("bucket"),
                                    .key = call->request.key,
                                    .query = query,
                                    .query_count = 2};
    uint64_t id = 0;
    TRY(inner_request_run(io, context, &request, create_upload, &id));
    struct upload_text name = upload_text_of(id);
    struct etag etags[2];
    struct body_part parts[2];
    query[0] =
        (struct s3_pair){.name = SLICE_LITERAL("uploadId"), .value = slice_of_text(name.text)};
    request.method = "PUT";
    for (uint32_t i = 0; i < 2; i++) {
        struct slice text = SLICE_LITERAL("part");
        query[1] =
            (struct s3_pair){.name = SLICE_LITERAL("partNumber"), .value = slice_of(&"12"[i], 1)};
        request.body = body_source_of_slice(&text);
        TRY(inner_request_run(io, context, &request, put_part, &etags[i]));
        parts[i] = (struct body_part){.part_number = i + 1, .etag = etag_slice(&etags[i])};
    }
    request.method = "POST";
    request.query_count = 1;
    request.conditions = call->request.conditions;
    request.allows_small_parts = call->request.allows_small_parts;
    return inner_request_run(io, context, &request, complete_parts, parts);
}

static uint64_t put_anew(struct world *world)
{
    struct call call = {ANN, PUT("key"), .run = store};
    CHECK(world, perform(world, &call) == S3_OK);
    return call.stored.written.stamp;
}

static void copies_and_completions_have_conditions(struct world *world)
{
    prepare(world);
    CHECK(world, CALL(world, ANN, PUT("key"), .script = upload_small_parts) == S3_ENTITY_TOO_SMALL);
    for (unsigned i = 0; i < 2; i++) {
        uint64_t old = put_anew(world);
        const struct write_conditions conditions[] = {
            {.kind = CONDITION_ABSENT},
            {.kind = CONDITION_STAMP, .stamp = old},
            {.kind = CONDITION_STAMP, .stamp = put_anew(world)},
        };
        for (unsigned j = 0; j < 3; j++)
            CHECK(world, CALL(world, ANN, .script = i == 0 ? NULL : upload_small_parts,
                              PUT("key", HEADER("x-amz-copy-source", "bucket/large"),
                                  .conditions = conditions[j], .allows_small_parts = true)) ==
                             (j == 2 ? S3_OK : S3_PRECONDITION_FAILED));
    }
    struct call get = {ANN, GET("key")};
    CHECK(world, perform(world, &get) == S3_OK && strcmp(get.text, "partpart") == 0);
}

/* A change of the attributes or the tags of /bucket/key, which keeps its stamp. */
struct edit {
    bool is_of_tags;
    uint64_t delay_ns;
};

static enum err make_edit(struct io *io, struct host *host, void *argument)
{
    const struct edit *edit = argument;
    struct meta_client *meta = node_meta_client(host->node);
    struct slice key = SLICE_LITERAL("key");
    struct bucket bucket;
    AUTO_VALUE(bytes) value = {.max = META_TAGS_BYTES_MAX};
    TRY(meta_bucket_find(io, meta, SLICE_LITERAL("bucket"), &bucket));
    TRY(io_sleep_until(io, io_now_ns(io) + edit->delay_ns));
    if (edit->is_of_tags) {
        tags_encode(&value, &(struct tag){key, key}, 1);
        return meta_object_tag(io, meta, bucket.id, key, bytes_slice(&value));
    }
    CHECK(host->world, attributes_add(&value, "x-amz-meta-key", key) == S3_OK);
    return meta_object_attributes_put(io, meta, bucket.id, key, &(struct write_conditions){0},
                                      bytes_slice(&value));
}

static enum s3_error check_edit(struct io *io, struct context *context, void *argument)
{
    (void)argument;
    AUTO(object) object = NULL;
    TRY(context_find_object(io, context, false, &object));
    bool is_edited =
        object->tags.bytes > 0 || attributes_find(object->attributes, "x-amz-meta-key").bytes > 0;
    return is_edited ? S3_OK : S3_PRECONDITION_FAILED;
}

static enum s3_error copy_in_place(struct io *io, struct context *context, void *argument)
{
    AUTO_VALUE(object_draft) draft = {.allows_unchanged_copy = true};
    AUTO(object) source = NULL;
    return object_copy(io, context, &draft, &source, &((struct call *)argument)->stored);
}

static bool is_done(void *task)
{
    return ((const struct task *)task)->done;
}

/* In either order of the two, the object has the edit afterwards. */
static void a_copy_in_place_undoes_no_edit(struct world *world)
{
    prepare(world);
    for (unsigned i = 0; i < 16 * 4; i++) {
        struct edit edit = {.is_of_tags = i & 1, .delay_ns = i / 16 * SECOND_NS / 2000};
        struct s3_header headers[] = {
            {SLICE_LITERAL("x-amz-copy-source"),
             slice_of_text(i & 2 ? "bucket/key?versionId=null" : "bucket/key")},
            /* With this, the bytes are rewritten. */
            {SLICE_LITERAL("x-amz-server-side-encryption"), slice_of_text(i & 4 ? "AES256" : NULL)},
        };
        struct call put = {ANN, PUT("key"), .run = store};
        CHECK(world, perform(world, &put) == S3_OK);
        struct write_conditions conditions = {i & 8 ? CONDITION_ETAG : CONDITION_NONE,
                                              .etag = put.stored.etag};
        struct task task = {.host = &world->hosts[0], .run = make_edit, .argument = &edit};
        task_begin(&task);
        CHECK(world,
              CALL(world, ANN,
                   PUT("key", .headers = headers, .header_count = 2, .conditions = conditions),
                   .run = copy_in_place) == S3_OK);
        wait_until(world, is_done, &task);
        CHECK(world, task.err == OK);
        CHECK(world, CALL(world, ANN, GET("key"), .run = check_edit) == S3_OK);
    }
}

/* --- long bodies --- */

static struct buf *content_of(uint32_t bytes, uint64_t seed)
{
    struct buf *content = buf_new(bytes + 8);
    body_fill_dense(content->data, bytes, seed);
    return content;
}

/* S3 User Guide, "Checking object integrity": the MD5 of the MD5s of the parts. */
static bool is_multipart_etag(const struct object_etag *etag, struct slice body)
{
    struct md5 all, part;
    uint8_t value[MD5_BYTES];
    md5_init(&all);
    for (; body.bytes > 0; body = slice_skip(body, PART_BYTES)) {
        md5_init(&part);
        md5_update(&part, slice_first(body, PART_BYTES));
        md5_value(&part, value);
        md5_update(&all, slice_of(value, sizeof value));
    }
    md5_value(&all, value);
    return memcmp(value, etag->md5, sizeof value) == 0;
}

static void long_bodies_continue_in_parts(struct world *world)
{
    static const uint32_t sizes[] = {
        0, 10, PART_BYTES, PART_BYTES + 1, 2 * PART_BYTES, 3 * PART_BYTES + 777};
    static const char *const modes[] = {NULL, "AES256", "aws:kms"};
    struct host *host = &world->hosts[0];
    prepare(world);
    node_gateway(host->node)->options.body_part_bytes = PART_BYTES;
    for (unsigned i = 0; i < 6 * 2 * 3; i++) {
        uint32_t bytes = sizes[i % 6];
        AUTO(buf) content = content_of(bytes, i);
        struct slice body = buf_slice(content, 0, bytes);
        struct call call = {ANN, PUT("long", HEADER("x-amz-server-side-encryption", modes[i / 12])),
                            .run = store, .body = body, .is_chunked = i / 6 % 2 == 1};
        CHECK(world, perform(world, &call) == S3_OK && call.stored.bytes == bytes);
        CHECK(world, has(host, "/bucket/long", i, bytes));
        uint32_t parts = bytes > PART_BYTES ? (bytes + PART_BYTES - 1) / PART_BYTES : 0;
        CHECK(world, call.stored.etag.part_count == parts);
        CHECK(world, parts == 0 || i / 12 == 2 || is_multipart_etag(&call.stored.etag, body));
        node_gateway(host->node)->options.body_part_bytes = 1 << 20;
        struct call whole = {ANN, PUT("whole"), .run = store, .body = body};
        CHECK(world, perform(world, &whole) == S3_OK);
        CHECK(world, memcmp(whole.stored.checksum.value, call.stored.checksum.value,
                            whole.stored.checksum.bytes) == 0);
        node_gateway(host->node)->options.body_part_bytes = PART_BYTES;
    }
    struct call get = {ANN, GET("rest")};
    CHECK(world, CALL(world, ANN, PUT("rest"), .body = SLICE_LITERAL("skip rest"),
                      .skipped_bytes = 5) == S3_OK);
    CHECK(world, perform(world, &get) == S3_OK && strcmp(get.text, "rest") == 0);
    CHECK(world, CALL(world, ANN, PUT("rest"), .body = SLICE_LITERAL("skip"), .is_chunked = true,
                      .skipped_bytes = 5) == S3_INCOMPLETE_BODY);
}

static void a_long_body_that_fails_leaves_nothing(struct world *world)
{
    struct host *host = &world->hosts[0];
    AUTO(buf) content = content_of(10 * PART_BYTES, 5);
    struct slice body = buf_slice(content, 0, 10 * PART_BYTES);
    prepare(world);
    node_gateway(host->node)->options.body_part_bytes = PART_BYTES;
    CHECK(world, CALL(world, ANN, PUT("large", HEADER("content-md5", "1B2M2Y8AsgTpgAmY7PhCfg==")),
                      .run = store, .body = body) == S3_BAD_DIGEST);
    CHECK(world, CALL(world, ANN, PUT("large", .conditions.kind = CONDITION_ABSENT), .run = store,
                      .body = body) == S3_PRECONDITION_FAILED);
    CHECK(world, on(host, set_quota, &(uint64_t){LARGE + 3 * PART_BYTES}) == OK);
    struct call call = {ANN, PUT("large"), .run = store, .body = body, .is_chunked = true};
    CHECK(world, perform(world, &call) == S3_QUOTA_EXCEEDED);
    CHECK(world, call.read_bytes <= 5 * PART_BYTES);
    struct bucket_report report;
    CHECK(world, on(host, find_usage, &report) == OK);
    CHECK(world, report.usage.uploads == 0 && report.usage.upload_bytes == 0);
    CHECK(world, has(host, "/bucket/large", 2, LARGE));

    struct md5 md5;
    uint8_t value[MD5_BYTES];
    AUTO_VALUE(bytes) text = {.max = 32};
    md5_init(&md5);
    md5_update(&md5, body);
    md5_value(&md5, value);
    text_base64(&text, slice_of(value, sizeof value));
    bytes_append_byte(&text, 0);
    CHECK(world, on(host, set_quota, &(uint64_t){0}) == OK);
    CHECK(world, CALL(world, ANN, PUT("large", HEADER("content-md5", (const char *)text.data)),
                      .run = store, .body = body) == S3_OK);
    CHECK(world, has(host, "/bucket/large", 5, 10 * PART_BYTES));
}

static enum err read_across_blocks(struct io *io, struct host *host, void *content)
{
    AUTO_STRING range = mem_format("bytes=%u-", BLOCK_BYTES_MAX - LARGE);
    struct requester requester = {.sim = host->world->sim, .node = host->node, .at_once = true};
    struct request request = {
        .method = "GET", .target = "/bucket/paused", .headers = {{"range", range}}};
    struct memory_exchange memory;
    unsigned status = 0;
    request_perform(io, &requester, &request, &memory, &status);
    bool is_equal = slice_equal(bytes_slice(&memory.answer),
                                slice_skip(*(struct slice *)content, BLOCK_BYTES_MAX - LARGE));
    memory_exchange_deinit(&memory);
    return status == 206 && is_equal ? OK : ERR_MISMATCH;
}

static void allow_full_blocks(struct host *host, struct node_options *options)
{
    (void)host;
    options->storage_segment_bytes = 0;
}

/* One block is staged and another is open, for longer than an intent lasts without renewal. */
static void a_write_survives_a_pause(struct world *usual)
{
    struct world *world = &(struct world){.seed = usual->seed,
                                          .story = usual->story,
                                          .host_count = 3,
                                          .drive_count = 1,
                                          .configure = allow_full_blocks};
    world_begin(world, world->host_count);
    uint32_t bytes = BLOCK_BYTES_MAX + (4 << 20);
    AUTO_VALUE(bytes) content = {.max = bytes + 8};
    body_fill_dense(bytes_extend(&content, bytes + 8), bytes, 9);
    struct slice body = slice_of(content.data, bytes);
    prepare(world);
    CHECK(world, CALL(world, ANN, PUT("paused"), .body = body, .is_chunked = true,
                      .pause_at = BLOCK_BYTES_MAX + (2 << 20), .pause_ms = 17 * 60000) == S3_OK);
    CHECK(world, count_reclaimed(world) == 0);
    CHECK(world, on(&world->hosts[1], read_across_blocks, &body) == OK);
    world_end(world, NULL, NULL);
    world_deinit(world);
}

static const struct story stories[] = {
    STORY(the_token_endpoint_follows_rfc_6749, 1, 1),
    STORY(every_credential_has_the_limits_of_its_key, 1, 1),
    STORY(altered_credentials_are_refused, 1, 1),
    STORY(conditions_see_the_client, 1, 1),
    STORY(each_change_is_recorded_once, 1, 1),
    STORY(copies_and_completions_have_conditions, 1, 1),
    STORY(a_copy_in_place_undoes_no_edit, 1, 1),
    STORY(long_bodies_continue_in_parts, 1, 1),
    STORY(a_long_body_that_fails_leaves_nothing, 1, 1),
    STORY(a_write_survives_a_pause, 1, 1),
};

int main(int argc, char **argv)
{
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
