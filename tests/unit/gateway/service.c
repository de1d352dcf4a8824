/* See service.h. */
#include "service.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "kv/memory.h"
#include "node/node.h"
#include "runtime/sim.h"
#include "s3/checksum.h"
#include "s3/date.h"
#include "s3/signer.h"

#include <malloc.h>

#define ACCESS_KEY "AKTEST"
/* Of simulated time. A node is never idle, so a test that hangs would run forever. */
#define RUN_NS_MAX (3600 * IO_NS_PER_S)
#define DRAIN_NS_MAX (100 * IO_NS_PER_MS)
#define READY_WALL_MS UINT64_C(1767225605000) /* 5 s after the simulator begins */

enum { HEADERS_MAX = 16, ANSWER_BYTES_MAX = 96 << 20 };

struct service {
    struct sim *sim;
    struct sim_machine *machine;
    struct kv_memory_world *stores;
    struct metrics *metrics;
    struct digest_methods *methods;
    struct node *node;
    uint64_t bucket_id;
    int64_t clock_offset_ms;
};

static bool is_set(void *flag)
{
    return *(bool *)flag;
}

static void run_until(struct service *service, bool *done)
{
    assert_true(sim_run(service->sim, is_set, done, sim_now_ns(service->sim) + RUN_NS_MAX));
}

struct job {
    fiber_fn *fn;
    void *argument;
    bool done;
};

static void run_job(struct io *io, void *argument)
{
    struct job *job = argument;
    job->fn(io, job->argument);
    job->done = true;
}

void service_run(struct service *service, fiber_fn *fn, void *argument)
{
    struct job job = {.fn = fn, .argument = argument};
    assert_int_equal(sim_spawn(service->machine, 0, run_job, &job), OK);
    run_until(service, &job.done);
}

void service_with_meta(struct service *service, fiber_fn *fn)
{
    service_run(service, fn, service_meta(service));
}

static void start(struct io *io, void *argument)
{
    static const char *const directory = "/data";
    struct service *service = argument;
    struct node_options options = {
        .directories = &directory,
        .directory_count = 1,
        .kv = kv_memory_provider(service->stores),
        .metrics = service->metrics,
        .root_user = ACCESS_KEY,
        .root_password = SERVICE_ROOT_SECRET,
        .body_budget_bytes = 8 << 20,
        .log_segment_bytes = 1 << 20,
    };
    assert_int_equal(node_start(io, &options, &service->node), OK);
    assert_true(io_wall_ms(io) < READY_WALL_MS);
    assert_int_equal(io_sleep_ms(io, READY_WALL_MS - io_wall_ms(io)), OK);
}

static void find_bucket(struct io *io, void *argument)
{
    struct service *service = argument;
    struct meta_client *meta = service_meta(service);
    struct bucket bucket;
    assert_int_equal(meta_bucket_find(io, meta, SLICE_LITERAL("bucket"), &bucket), OK);
    service->bucket_id = bucket.id;
}

struct service *service_new(void)
{
    log_set_level(LOG_ERROR); /* every start warns about the single drive */
    /* The next node reuses the memory of this one's disk, which saves most page faults. */
    (void)mallopt(M_TRIM_THRESHOLD, 256 << 20);
    (void)mallopt(M_MMAP_THRESHOLD, 32 << 20);
    struct service *service = mem_new(struct service);
    service->sim = sim_new(&(struct sim_options){.seed = 1});
    service->machine = sim_machine_new(service->sim, 1);
    service->stores = kv_memory_world_new();
    service->metrics = metrics_new();
    service->methods = digest_methods_new();
    service_run(service, start, service);
    service_add_bucket(service, "bucket");
    service_run(service, find_bucket, service);
    probes_begin(service_gateway(service), service->bucket_id);
    return service;
}

static void stop(struct io *io, void *node)
{
    node_stop(io, node);
}

static bool holds_no_body(void *service)
{
    return gateway_body_bytes(service_gateway(service)) == 0;
}

void service_free(struct service *service)
{
    if (service == NULL)
        return;
    assert_int_equal(gateway_active(service_gateway(service)), 0);
    probes_end();
    /* A disk write of an abandoned block holds its buffer until it ends. */
    assert_true(
        sim_run(service->sim, holds_no_body, service, sim_now_ns(service->sim) + DRAIN_NS_MAX));
    service_run(service, stop, service->node);
    sim_stop(service->machine);
    digest_methods_free(service->methods);
    metrics_free(service->metrics);
    kv_memory_world_free(service->stores);
    sim_free(service->sim);
    mem_free(service);
}

struct gateway *service_gateway(struct service *service)
{
    return node_gateway(service->node);
}

struct meta_client *service_meta(struct service *service)
{
    return node_meta_client(service->node);
}

void service_advance_clock(struct service *service, uint32_t ms)
{
    service->clock_offset_ms += ms;
    sim_set_clock_offset(service->machine, service->clock_offset_ms);
}

uint64_t service_row_reads(const struct service *service)
{
    return kv_memory_totals(service->stores).reads;
}

uint64_t service_bucket_id(const struct service *service)
{
    return service->bucket_id;
}

void service_add_bucket(struct service *service, const char *name)
{
    char target[80];
    snprintf(target, sizeof target, "/%s", name);
    struct call call = {.method = "PUT", .target = target};
    assert_int_equal(service_status(service, &call), 200);
}

struct version_count {
    struct meta_client *meta;
    uint32_t total;
};

static void count_versions(struct io *io, void *argument)
{
    struct version_count *count = argument;
    struct slice none = SLICE_LITERAL("");
    AUTO(bucket_page) buckets = NULL;
    assert_int_equal(meta_bucket_list(io, count->meta, none, none, META_LIST_MAX, &buckets), OK);
    for (uint32_t i = 0; i < buckets->count; i++) {
        struct list_query query = {.bucket_id = buckets->buckets[i].id, .max = META_LIST_MAX};
        AUTO(list_page) page = NULL;
        assert_int_equal(meta_version_list(io, count->meta, &query, &page), OK);
        assert_false(page->truncated);
        count->total += page->count;
    }
}

uint32_t service_object_count(struct service *service)
{
    struct version_count count = {.meta = service_meta(service)};
    service_run(service, count_versions, &count);
    return count.total;
}

void service_fill_pattern(uint8_t *out, size_t bytes)
{
    /* The first byte of a row determines the rest. Copying is fast without optimization too. */
    enum { ROW_BYTES = 256 };
    const uint8_t *rows[UINT8_MAX + 1] = {0};
    for (size_t at = 0; at < bytes; at += ROW_BYTES) {
        size_t count = bytes - at < ROW_BYTES ? bytes - at : ROW_BYTES;
        const uint8_t **row = &rows[service_pattern(at)];
        if (*row != NULL) {
            memcpy(out + at, *row, count);
            continue;
        }
        *row = out + at;
        for (size_t i = at; i < at + count; i++)
            out[i] = service_pattern(i);
    }
}

/* --- requests --- */

struct running {
    struct service *service;
    const struct call *call;
    struct memory_exchange *memory;
    struct bytes body; /* empty: that of the call is sent unchanged */
    struct bytes authorization;
    char date[S3_DATE_BASIC_CHARS + 1];
    char sha256[65];
    char decoded[24];
    char length[24];
    bool done;
};

static const char *const mode_texts[] = {
    [S3_PAYLOAD_UNSIGNED] = "UNSIGNED-PAYLOAD",
    [S3_PAYLOAD_CHUNKS_SIGNED] = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
    [S3_PAYLOAD_CHUNKS_SIGNED_TRAILER] = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER",
    [S3_PAYLOAD_CHUNKS_UNSIGNED_TRAILER] = "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
};

static enum s3_payload_mode mode_of(const struct call *call)
{
    return call->mode == 0 ? S3_PAYLOAD_SIGNED : call->mode;
}

static const char *content_sha256(struct running *run)
{
    const struct call *call = run->call;
    if (call->content_sha256 != NULL)
        return call->content_sha256;
    if (mode_of(call) != S3_PAYLOAD_SIGNED)
        return mode_texts[mode_of(call)];
    uint8_t digest[DIGEST_SHA256_BYTES];
    digest_sha256(run->service->methods, call->body, digest);
    text_hex(slice_of(digest, sizeof digest), run->sha256);
    return run->sha256;
}

static void header(struct running *run, const char *name, const char *value)
{
    memory_exchange_header(run->memory, name, slice_of_text(value));
}

static bool is_chunked(const struct call *call)
{
    return mode_of(call) != S3_PAYLOAD_SIGNED && mode_of(call) != S3_PAYLOAD_UNSIGNED;
}

static void add_headers(struct running *run)
{
    const struct call *call = run->call;
    header(run, "host", "shale.test:9000");
    header(run, "x-amz-date", run->date);
    header(run, "x-amz-content-sha256", content_sha256(run));
    for (int i = 0; call->headers[i] != NULL; i += 2)
        header(run, call->headers[i], call->headers[i + 1]);
    if (call->trailer != NULL)
        header(run, "x-amz-trailer", call->trailer);
    if (is_chunked(call) && !call->without_decoded_length) {
        snprintf(run->decoded, sizeof run->decoded, "%zu", call->body.bytes);
        header(run, "x-amz-decoded-content-length", run->decoded);
    }
}

static void encode_chunks(struct running *run, struct s3_chunk_signing *signing)
{
    const struct call *call = run->call;
    struct slice rest = call->body;
    size_t step = call->chunk_bytes == 0 ? rest.bytes : call->chunk_bytes;
    while (rest.bytes > 0) {
        s3_signer_chunk(signing, slice_first(rest, step), &run->body);
        rest = slice_skip(rest, step);
    }
    s3_signer_chunk(signing, rest, &run->body);
    struct s3_header trailer = {.name = slice_of_text(call->trailer),
                                .value = slice_of_text(call->trailer_value)};
    if (mode_of(call) == S3_PAYLOAD_CHUNKS_SIGNED)
        bytes_append_text(&run->body, "\r\n");
    else
        s3_signer_trailer(signing, &trailer, call->trailer == NULL ? 0 : 1, &run->body);
}

static void encode_body(struct running *run, struct s3_chunk_signing *signing)
{
    const struct call *call = run->call;
    bool is_signed = mode_of(call) != S3_PAYLOAD_CHUNKS_UNSIGNED_TRAILER;
    run->body.max = 2 * call->body.bytes + 65536;
    if (is_chunked(call))
        encode_chunks(run, is_signed ? signing : NULL);
    else if (call->flip_at > 0)
        bytes_append(&run->body, call->body);
    if (call->flip_at > 0)
        run->body.data[call->flip_at - 1] ^= 1;
    struct slice body = run->body.bytes > 0 ? bytes_slice(&run->body) : call->body;
    snprintf(run->length, sizeof run->length, "%zu", body.bytes);
    body.bytes -= call->cut_bytes;
    run->memory->body = body;
    if (call->client_leaves)
        run->memory->abort_at = body.bytes / 2;
    run->memory->client_gone = call->client_leaves && body.bytes == 0;
    run->memory->read_bytes_max = call->read_bytes_max;
    run->memory->read_delay_ns = call->read_delay_ns;
    run->memory->send_delay_ns = call->send_delay_ns;
}

static void serve(struct io *io, void *argument)
{
    struct running *run = argument;
    const struct call *call = run->call;
    if (call->start_delay_ms > 0)
        assert_int_equal(io_sleep_ms(io, call->start_delay_ms), OK);
    struct memory_exchange *memory = run->memory;
    struct s3_signer signer = {
        .access_key = SLICE_LITERAL(ACCESS_KEY),
        .secret = SLICE_LITERAL(SERVICE_ROOT_SECRET),
        .region = SLICE_LITERAL("us-east-1"),
        .now_ms = io_wall_ms(io),
    };
    s3_date_format_basic(signer.now_ms, run->date);
    memory_exchange_init(memory, call->method, slice_of_text(call->target), slice_of(NULL, 0),
                         ANSWER_BYTES_MAX);
    memory->exchange.started_ns = io_now_ns(io);
    memory->exchange.request_id = 7;
    memory->exchange.peer = slice_of_text(call->peer);
    add_headers(run);
    if (call->credentials != NULL) {
        signer.access_key = call->credentials->access_key;
        signer.secret = call->credentials->secret;
        if (call->credentials->token.bytes > 0)
            memory_exchange_header(memory, "x-amz-security-token", call->credentials->token);
    }
    struct s3_chunk_signing signing;
    run->authorization.max = 4096;
    if (!call->anonymous) {
        s3_signer_authorize(&signer, &memory->exchange.head, &run->authorization, &signing);
        memory_exchange_header(memory, "authorization", bytes_slice(&run->authorization));
    }
    encode_body(run, &signing);
    if (call->without_length)
        header(run, "transfer-encoding", "chunked");
    else
        header(run, "content-length", run->length);
    struct s3_failure failure = {0};
    assert_int_equal(memory_exchange_ready(memory, &failure), S3_OK);
    gateway_serve(io, service_gateway(run->service), &memory->exchange);
    run->done = true;
}

void service_exchange(struct service *service, const struct call *call,
                      struct memory_exchange *memory)
{
    struct running run = {.service = service, .call = call, .memory = memory};
    service_run(service, serve, &run);
    bytes_deinit(&run.body);
    bytes_deinit(&run.authorization);
    memory->exchange.head.header_count = 0; /* their texts are gone */
}

/* Bytes of all answers. */
static uint64_t run_crowd(struct service *service, const struct call *const *calls, uint32_t count,
                          unsigned *out_statuses)
{
    struct running *running = mem_alloc_array(count, sizeof *running);
    struct memory_exchange *memories = mem_alloc_array(count, sizeof *memories);
    for (uint32_t i = 0; i < count; i++) {
        running[i] = (struct running){.service = service, .call = calls[i], .memory = &memories[i]};
        assert_int_equal(sim_spawn(service->machine, 0, serve, &running[i]), OK);
    }
    for (uint32_t i = 0; i < count; i++)
        run_until(service, &running[i].done);
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        out_statuses[i] = memories[i].exchange.status;
        bytes += memories[i].answer_bytes;
        bytes_deinit(&running[i].body);
        bytes_deinit(&running[i].authorization);
        memory_exchange_deinit(&memories[i]);
    }
    mem_free(memories);
    mem_free(running);
    return bytes;
}

void service_exchange_all(struct service *service, const struct call *const *calls, uint32_t count,
                          unsigned *out_statuses)
{
    (void)run_crowd(service, calls, count, out_statuses);
}

uint64_t service_exchange_together(struct service *service, const struct call *call, uint32_t count)
{
    const struct call **calls = mem_alloc_array(count, sizeof *calls);
    unsigned *statuses = mem_alloc_array(count, sizeof *statuses);
    for (uint32_t i = 0; i < count; i++)
        calls[i] = call;
    uint64_t bytes = run_crowd(service, calls, count, statuses);
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(statuses[i], 200);
    mem_free(statuses);
    mem_free((void *)calls);
    return bytes;
}

unsigned service_status(struct service *service, const struct call *call)
{
    struct memory_exchange memory;
    service_exchange(service, call, &memory);
    unsigned status = memory.exchange.status;
    memory_exchange_deinit(&memory);
    return status;
}

const char *answer_code(struct memory_exchange *memory, char out[64])
{
    const char *begin = memory->answer.bytes == 0
                            ? NULL
                            : memmem(memory->answer.data, memory->answer.bytes, "<Code>", 6);
    out[0] = '\0';
    if (begin == NULL)
        return out;
    size_t bytes = strcspn(begin + 6, "<");
    assert_true(bytes < 64);
    memcpy(out, begin + 6, bytes);
    out[bytes] = '\0';
    return out;
}

/* --- responses as text --- */

static struct answer answer_of(struct memory_exchange *memory)
{
    assert_true(memory->exchange.responded);
    AUTO_VALUE(bytes) headers = {.max = 64 << 10};
    struct slice name;
    struct slice value;
    for (size_t at = 0; exchange_next_header(&memory->exchange, &at, &name, &value);)
        bytes_append_format(&headers, "%.*s: %.*s\n", SLICE_PRINT(name), SLICE_PRINT(value));
    return (struct answer){
        .status = memory->exchange.status,
        .body = mem_copy(memory->answer.data, memory->answer.bytes),
        .headers = slice_to_text(bytes_slice(&headers)),
        .body_bytes = memory->answer.bytes,
    };
}

struct answer service_call(struct service *service, const char *method, const char *target,
                           const char *const *headers, struct slice body)
{
    struct call call = {.method = method, .target = target, .body = body};
    char names[HEADERS_MAX][64] = {0};
    for (unsigned i = 0; headers != NULL && headers[i] != NULL; i++) {
        assert_true(i < HEADERS_MAX);
        const char *colon = strchr(headers[i], ':');
        assert_in_range(colon - headers[i], 1, sizeof names[i] - 1);
        call.headers[2 * i] = memcpy(names[i], headers[i], (size_t)(colon - headers[i]));
        call.headers[2 * i + 1] = colon + 1 + strspn(colon + 1, " ");
    }
    struct memory_exchange memory;
    service_exchange(service, &call, &memory);
    struct answer answer = answer_of(&memory);
    memory_exchange_deinit(&memory);
    return answer;
}

void service_get_together(struct service *service, const char *target,
                          const struct service_credentials *credentials, uint32_t count,
                          unsigned *out_statuses)
{
    struct call *gets = mem_alloc_array(count, sizeof *gets);
    const struct call **calls = mem_alloc_array(count, sizeof *calls);
    for (uint32_t i = 0; i < count; i++) {
        gets[i] = (struct call){.method = "GET", .target = target, .credentials = &credentials[i]};
        calls[i] = &gets[i];
    }
    service_exchange_all(service, calls, count, out_statuses);
    mem_free((void *)calls);
    mem_free(gets);
}

void answer_deinit(struct answer *answer)
{
    mem_free(answer->body);
    mem_free(answer->headers);
}

struct answer service_expect(struct service *service, unsigned status, const char *method,
                             const char *target, const char *body)
{
    struct answer answer = service_call(service, method, target, NULL, slice_of_text(body));
    if (answer.status != status)
        print_message("%s %s: %s\n", method, target, answer.body);
    assert_int_equal(answer.status, status);
    return answer;
}

struct answer service_put(struct service *service, const char *target, char fill, size_t bytes)
{
    uint8_t *data = mem_alloc(bytes);
    memset(data, fill, bytes);
    struct answer answer = service_call(service, "PUT", target, NULL, slice_of(data, bytes));
    mem_free(data);
    if (answer.status != 200)
        print_message("PUT %s: %s\n", target, answer.body);
    assert_int_equal(answer.status, 200);
    return answer;
}

const char *answer_next(const struct answer *answer, const char *element, size_t *from,
                        char out[2048])
{
    char open[64];
    char close[64];
    snprintf(open, sizeof open, "<%s>", element);
    snprintf(close, sizeof close, "</%s>", element);
    out[0] = '\0';
    const char *begin = strstr(answer->body + *from, open);
    if (begin == NULL)
        return out;
    begin += strlen(open);
    const char *end = strstr(begin, close);
    assert_non_null(end);
    assert_true(end - begin < 2048);
    memcpy(out, begin, (size_t)(end - begin));
    out[end - begin] = '\0';
    *from = (size_t)(end - answer->body);
    return out;
}

const char *answer_element(const struct answer *answer, const char *element, char out[2048])
{
    size_t from = 0;
    return answer_next(answer, element, &from, out);
}

const char *answer_all(const struct answer *answer, const char *element, char out[2048])
{
    char one[2048];
    size_t used = 0;
    out[0] = '\0';
    for (size_t from = 0;;) {
        size_t before = from;
        answer_next(answer, element, &from, one);
        if (from == before)
            return out;
        int written = snprintf(out + used, 2048 - used, "%s%s", used == 0 ? "" : " ", one);
        used += (size_t)written;
        assert_true(used < 2048);
    }
}

const char *answer_header(const struct answer *answer, const char *name, char out[2048])
{
    char label[80];
    snprintf(label, sizeof label, "%s: ", name);
    out[0] = '\0';
    const char *begin = strcasestr(answer->headers, label);
    if (begin == NULL)
        return out;
    begin += strlen(label);
    size_t bytes = strcspn(begin, "\n");
    assert_true(bytes < 2048);
    memcpy(out, begin, bytes);
    out[bytes] = '\0';
    return out;
}

void service_refuses(struct service *service, unsigned status, const char *code, const char *method,
                     const char *target, const char *body)
{
    char text[2048];
    struct answer answer = service_expect(service, status, method, target, body);
    assert_string_equal(answer_element(&answer, "Code", text), code);
    answer_deinit(&answer);
}
