/* See sim_request.h. */
#include "sim_request.h"

#include "base/hmac.h"
#include "base/mem.h"
#include "base/sha256.h"
#include "base/text.h"
#include "cluster/host_list.h"
#include "s3/date.h"
#include "s3/signer.h"
#include "sim_encryption.h"

#include <stdio.h>
#include <stdlib.h>

struct node_options sim_node_options(const char *const *directories, uint32_t count,
                                     struct kv_memory_world *stores, struct metrics *metrics)
{
    return (struct node_options){
        .directories = directories,
        .directory_count = count,
        .kv = kv_memory_provider(stores),
        .metrics = metrics,
        .root_user = sim_access_key,
        .root_password = sim_secret_key,
        .storage_segment_bytes = 16 << 20,
        .log_segment_bytes = 4 << 20,
        .drive_bytes_min = 1 << 20,
        .checks_mounts = count > 1,
    };
}

void sim_make_gateway(struct node_options *options, struct host_list *list, const char *name)
{
    options->roles = HOST_ROLE_GATEWAY;
    options->directory_count = 0;
    options->kv = NULL;
    list->own = HOST_OUTSIDE;
    snprintf(list->own_address, sizeof list->own_address, "%s:9000", name);
}

static void hash_payload(struct slice body, char out_hex[2 * SHA256_BYTES + 1])
{
    struct sha256 sha256;
    uint8_t value[SHA256_BYTES];
    sha256_init(&sha256);
    sha256_update(&sha256, body);
    sha256_value(&sha256, value);
    text_hex(slice_of(value, sizeof value), out_hex);
}

/* A POST to "/" of IAM or STS, which s3/signer.h does not sign. */
static void authorize_form(const struct s3_signer *signer, const struct request *request,
                           const char *date, struct bytes *out)
{
    static const char names[] = "host;x-amz-content-sha256;x-amz-date";
    char hex[2 * SHA256_BYTES + 1];
    hash_payload(request->body, hex);
    AUTO_STRING canonical =
        mem_format("POST\n/\n\nhost:sim\nx-amz-content-sha256:%s\nx-amz-date:%s\n\n%s\n%s", hex,
                   date, names, hex);
    AUTO_STRING scope = mem_format("%.8s/us-east-1/%s/aws4_request", date, request->service);
    hash_payload(slice_of_text(canonical), hex);
    AUTO_STRING text = mem_format("AWS4-HMAC-SHA256\n%s\n%s\n%s", date, scope, hex);
    AUTO_STRING secret = mem_format("AWS4%.*s", SLICE_PRINT(signer->secret));
    const char *const chain[] = {"us-east-1", request->service, "aws4_request", text};
    uint8_t key[SHA256_BYTES], next[SHA256_BYTES];
    hmac_sha256(slice_of_text(secret), slice_of(date, 8), key);
    for (size_t i = 0; i < sizeof chain / sizeof chain[0]; i++) {
        hmac_sha256(slice_of(key, sizeof key), slice_of_text(chain[i]), next);
        memcpy(key, next, sizeof key);
    }
    text_hex(slice_of(key, sizeof key), hex);
    bytes_append_format(out, "AWS4-HMAC-SHA256 Credential=%.*s/%s, SignedHeaders=%s, Signature=%s",
                        SLICE_PRINT(signer->access_key), scope, names, hex);
}

void request_perform(struct io *io, const struct requester *requester,
                     const struct request *request, struct memory_exchange *memory,
                     unsigned *out_status)
{
    uint64_t now_ms = io_wall_ms(io);
    char date[S3_DATE_BASIC_CHARS + 1];
    char length[24];
    s3_date_format_basic(now_ms, date);
    snprintf(length, sizeof length, "%zu", request->body.bytes);
    memory_exchange_init(memory, request->method, slice_of_text(request->target), request->body,
                         REQUEST_ANSWER_BYTES_MAX);
    if (!requester->at_once) {
        memory->read_bytes_max = 1 + sim_draw(requester->sim, 200000);
        bool slow = sim_draw(requester->sim, 3) == 0;
        memory->read_delay_ns = slow ? sim_draw(requester->sim, 2000000) : 0;
        /* Megabytes in reads of a few bytes would outlast the life of the node. */
        const uint64_t body_ns_max = (requester->is_timed ? 1 : 300) * IO_NS_PER_S;
        uint64_t reads = request->body.bytes / memory->read_bytes_max + 1;
        if (memory->read_delay_ns > body_ns_max / reads)
            memory->read_delay_ns = body_ns_max / reads;
    }
    memory->send_delay_ns = requester->send_delay_ns;
    memory_exchange_header(memory, "host", SLICE_LITERAL("sim"));
    memory_exchange_header(memory, "x-amz-date", slice_of_text(date));
    char payload[2 * SHA256_BYTES + 1] = "UNSIGNED-PAYLOAD";
    if (requester->signs_body)
        hash_payload(request->body, payload);
    memory_exchange_header(memory, "x-amz-content-sha256", slice_of_text(payload));
    if (request->is_stream)
        memory_exchange_header(memory, "transfer-encoding", SLICE_LITERAL("chunked"));
    else if (request->body.bytes > 0 || strcmp(request->method, "PUT") == 0)
        memory_exchange_header(memory, "content-length", slice_of_text(length));
    for (size_t i = 0; i < sizeof request->headers / sizeof request->headers[0]; i++)
        if (request->headers[i].value != NULL)
            memory_exchange_header(memory, request->headers[i].name,
                                   slice_of_text(request->headers[i].value));
    if (requester->encrypts)
        sim_encryption_add_headers(memory, request->method, request->target);
    const char *access_key = request->access_key != NULL ? request->access_key : sim_access_key;
    const char *secret_key = request->secret_key != NULL ? request->secret_key : sim_secret_key;
    struct s3_signer signer = {.access_key = slice_of_text(access_key),
                               .secret = slice_of_text(secret_key),
                               .region = SLICE_LITERAL("us-east-1"),
                               .now_ms = now_ms};
    AUTO_VALUE(bytes) authorization = {.max = 4096};
    if (request->service != NULL)
        authorize_form(&signer, request, date, &authorization);
    else
        s3_signer_authorize(&signer, &memory->exchange.head, &authorization, NULL);
    memory_exchange_header(memory, "authorization", bytes_slice(&authorization));
    AUTO_VALUE(s3_failure) failure = {0};
    if (memory_exchange_ready(memory, &failure) != S3_OK) {
        fprintf(stderr, "sim: head refused target=%s\n", request->target);
        abort();
    }
    memory->exchange.request_id = sim_draw(requester->sim, UINT64_MAX);
    memory->exchange.started_ns = io_now_ns(io);
    gateway_serve(io, node_gateway(requester->node), &memory->exchange);
    *out_status = memory->exchange.responded ? memory->exchange.status : 0;
    if (requester->encrypts)
        sim_encryption_check_response(memory, request->method, request->target);
    if (requester->verbose) {
        struct slice said = slice_first(bytes_slice(&memory->answer), *out_status >= 400 ? 300 : 0);
        fprintf(stderr, "%llu %s %s %zu -> %u %.*s\n",
                (unsigned long long)sim_now_ns(requester->sim), request->method, request->target,
                request->body.bytes, *out_status, SLICE_PRINT(said));
    }
    if (request->out_version != NULL)
        snprintf(request->out_version, REQUEST_VERSION_BYTES, "%.*s",
                 SLICE_PRINT(memory_exchange_answer_header(memory, "x-amz-version-id")));
    for (uint32_t i = 0; i < memory->exchange.head.header_count; i++)
        memory->headers[i] = (struct s3_header){0}; /* they pointed into this frame */
    if (*out_status == 0 || *out_status >= 500)
        (void)io_sleep_ms(io, 20); /* a fenced node answers at once; canceled: the end comes */
}

uint64_t write_of_response(const struct memory_exchange *memory)
{
    uint64_t number = 0;
    struct slice text = memory_exchange_answer_header(memory, WRITE_HEADER);
    return text_parse_u64(text, UINT64_MAX, &number) == OK ? number : 0;
}
