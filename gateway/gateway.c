/* See gateway/gateway.h: the way of every request. */
#include "gateway/gateway.h"

#include "access.h"
#include "access_cache.h"
#include "admission.h"
#include "base/mem.h"
#include "context_events.h"
#include "cross_origin.h"
#include "dispatch.h"
#include "frame_cache.h"
#include "gateway/expiry.h"
#include "gateway/login_limiter.h"
#include "gateway/permissions.h"
#include "gateway/replication_identity.h"
#include "gateway/source_counts.h"
#include "hash_pool.h"
#include "meta/range_outage.h"
#include "minio_names.h"
#include "operations.h"
#include "protocol.h"
#include "rate_check.h"
#include "replica_rights.h"
#include "request_metrics.h"
#include "request_record.h"
#include "runtime/sync.h"
#include "s3/body.h"
#include "s3/chunked.h"
#include "s3/policy.h"
#include "s3_control.h"
#include "web_identity.h"

#include <openssl/crypto.h>

enum {
    REQUESTS_MAX_DEFAULT = 2000,
    QUEUE_SHARE = 4, /* for each that runs, so many may wait */
    SMALL_MEMORY_SHARE = 4,
    WAITERS_MIN = 256, /* per flow, and two more for each MiB */
    FREE_BUFFER_SHARE = 8,
    FRAME_CACHE_SHARE = 64,
};
#define QUEUE_NS_MAX (10 * IO_NS_PER_S)
#define BODY_BUDGET_BYTES_DEFAULT ((size_t)256 << 20)

static void divide_memory(struct io *io, struct gateway *gateway)
{
    size_t bytes = gateway->options.body_budget_bytes;
    size_t small_bytes = bytes / SMALL_MEMORY_SHARE;
    /* Waiting requests keep their slots and connections, of which one flow must not take all. */
    uint32_t waiters_max = gateway->options.requests_max * io_reactor_count(io) / 2;
    if (waiters_max > WAITERS_MIN + (bytes >> 19))
        waiters_max = (uint32_t)(WAITERS_MIN + (bytes >> 19));
    gauge_set(admission_refusal_gauge(gateway->options.metrics), 0);
    gateway->pool = buf_pool_new_unlimited(bytes / FREE_BUFFER_SHARE);
    gateway->frame_cache = frame_cache_new(bytes / FRAME_CACHE_SHARE);
    gateway->small_memory = memory_queue_new(small_bytes, waiters_max, SMALL_FLOWS_PER_USER + 1);
    gateway->transfer_memory =
        memory_queue_new(bytes - small_bytes, waiters_max, TRANSFER_FLOWS_PER_USER + 1);
}

/* Half of the connections and request slots stay free for requests that wait for no limit. */
static struct rate_limiter *new_rate_limiter(struct io *io, const struct gateway_options *options)
{
    uint32_t count = options->requests_max * io_reactor_count(io);
    if (options->connections_max != 0 && options->connections_max < count)
        count = options->connections_max;
    return rate_limiter_new(&(struct rate_limiter_options){
        .waiters_max = count / 2, .look_up = rate_check_look_up, .context = options->meta});
}

struct gateway *gateway_new(struct io *io, const struct gateway_options *options)
{
    body_library_init();
    struct gateway *gateway = mem_new(struct gateway);
    gateway->options = *options;
    if (gateway->options.requests_max == 0)
        gateway->options.requests_max = REQUESTS_MAX_DEFAULT;
    if (gateway->options.body_budget_bytes == 0)
        gateway->options.body_budget_bytes = BODY_BUDGET_BYTES_DEFAULT;
    if (gateway->options.body_part_bytes == 0)
        gateway->options.body_part_bytes = S3_BODY_BYTES_MAX;
    assert(gateway->options.body_part_bytes > META_INLINE_BYTES_MAX); /* parts are never inline */
    if (gateway->options.day_ms == 0)
        gateway->options.day_ms = EXPIRY_DAY_MS;
    divide_memory(io, gateway);
    gateway->methods = digest_methods_new();
    gateway->requests = request_metrics_new(options->metrics);
    gateway->access = access_cache_new(io, gateway->options.access_cache_bytes);
    gateway->logins = login_limiter_new();
    gateway->rates = new_rate_limiter(io, &gateway->options);
    gateway->web_identity = web_identity_new(io, &gateway->options);
    gateway->reactor_count = io_reactor_count(io);
    gateway->reactors = mem_alloc_array(gateway->reactor_count, sizeof *gateway->reactors);
    gateway->hash_pools = mem_alloc_array(gateway->reactor_count, sizeof(struct hash_pool *));
    hash_pools_new(io, gateway->hash_pools);
    gateway->recovery_reads = recovery_reads_new(gateway->reactor_count);
    uint32_t requests_max = gateway->options.requests_max;
    for (unsigned i = 0; i < gateway->reactor_count; i++) {
        semaphore_init(&gateway->reactors[i].slots, requests_max, QUEUE_SHARE * requests_max);
        list_init(&gateway->reactors[i].replica_bodies);
        gateway->reactors[i].coder = frame_coder_new();
        gateway->reactors[i].forms = source_counts_new();
    }
    return gateway;
}

void gateway_free(struct gateway *gateway)
{
    if (gateway == NULL)
        return;
    for (unsigned i = 0; i < gateway->reactor_count; i++) {
        assert(gateway->reactors[i].active == 0);
        frame_coder_free(gateway->reactors[i].coder);
        hash_pool_unref(gateway->hash_pools[i]);
        source_counts_free(gateway->reactors[i].forms);
    }
    frame_cache_free(gateway->frame_cache);
    recovery_reads_free(gateway->recovery_reads);
    mem_free(gateway->hash_pools);
    mem_free(gateway->reactors);
    web_identity_free(gateway->web_identity);
    rate_limiter_free(gateway->rates);
    login_limiter_free(gateway->logins);
    access_cache_free(gateway->access);
    request_metrics_free(gateway->requests);
    digest_methods_free(gateway->methods);
    memory_queue_free(gateway->transfer_memory);
    memory_queue_free(gateway->small_memory);
    buf_pool_free(gateway->pool);
    mem_free(gateway);
}

uint32_t gateway_active(const struct gateway *gateway)
{
    uint32_t count = 0;
    for (unsigned i = 0; i < gateway->reactor_count; i++)
        count += gateway->reactors[i].active;
    return count;
}

struct traffic gateway_traffic(const struct gateway *gateway)
{
    return request_metrics_sum(gateway->requests);
}

struct traffic gateway_traffic_of(const struct gateway *gateway, enum s3_operation operation)
{
    return request_metrics_of(gateway->requests, operation);
}

size_t gateway_body_bytes(const struct gateway *gateway)
{
    return buf_pool_used_bytes(gateway->pool);
}

struct gateway_memory gateway_memory(const struct gateway *gateway)
{
    return (struct gateway_memory){
        .reserved_bytes = memory_queue_reserved_bytes(gateway->transfer_memory) +
                          memory_queue_reserved_bytes(gateway->small_memory),
        .waiting_count = memory_queue_waiting_count(gateway->transfer_memory) +
                         memory_queue_waiting_count(gateway->small_memory),
    };
}

void gateway_trim(struct gateway *gateway)
{
    buf_pool_trim(gateway->pool);
}

/* A preflight has no signature; a form has it in its body, and a token request over it. */
static enum s3_error admit(struct io *io, struct context *context)
{
    if (s3_request_method(context->request) == S3_OPTIONS)
        return S3_OK;
    cross_origin_prepare(io, context);
    cross_origin_headers(context);
    enum s3_operation operation = s3_request_operation(context->request);
    if (operation == S3_OP_POST_OBJECT || operation == S3_OP_SECURITY_TOKEN)
        return S3_OK;
    TRY(access_authenticate_or_site(io, context));
    return context->is_site ? replica_admit_site(io, context)
                            : minio_names_resolve_request(io, context);
}

static enum s3_error handle_s3(struct io *io, struct context *context, void *state)
{
    (void)state;
    const struct gateway_options *options = &context->gateway->options;
    if (s3_control_is_requested(&context->exchange->head))
        return s3_control_serve(io, context);
    enum s3_error error = s3_request_new(&context->exchange->head, &options->s3, &context->failure,
                                         &context->request);
    if (error != S3_OK)
        return cross_origin_refuse_unparsed(io, context, error);
    /* Before the bucket is looked up, so that the object's lookup can share its read point. */
    if (dispatch_find(s3_request_operation(context->request))->run == op_get_object)
        context_guard_begin(io, context);
    TRY(admit(io, context));
    TRY(dispatch_admit(io, context));
    return dispatch_handle(io, context, NULL);
}

static void respond_s3_error(struct io *io, struct context *context, void *state,
                             enum s3_error error)
{
    (void)state;
    error_answer(io, context, error);
}

static enum s3_error handle(struct io *io, struct context *context, const struct protocol *protocol,
                            void *state)
{
    const struct gateway_options *options = &context->gateway->options;
    if (options->ready != NULL && !options->ready(options->ready_context))
        return S3_FAIL(S3_SERVICE_UNAVAILABLE, "not ready");
    return protocol->handle(io, context, state);
}

static void context_deinit(struct context *context)
{
    memory_reservation_deinit(&context->documents);
    permissions_unref(context->permissions);
    s3_policy_unref(context->session_policy);
    cors_grant_deinit(&context->cors);
    bytes_deinit(&context->cors_rules);
}

/* The default message of SlowDown would blame the client. */
static void explain_unavailable_range(struct context *context)
{
    if (context->request == NULL || context->bucket.id == 0 || context->failure.message.bytes > 0)
        return;
    struct slice key = s3_request_key(context->request);
    if (key.bytes > 0 &&
        meta_key_is_unavailable(context->gateway->options.meta, context->bucket.id, key))
        (void)S3_FAIL_SAY(&context->failure, S3_SLOW_DOWN,
                          "The key range of this object is unavailable; retry when a majority of "
                          "its replicas is online."); /* the caller has the code */
}

void protocol_serve(struct io *io, struct gateway *gateway, struct exchange *exchange,
                    const struct protocol *protocol, void *state)
{
    struct gateway_reactor *reactor = &gateway->reactors[io_reactor_index(io)];
    struct rate_usage rates = {.limiter = gateway->rates, .exchange = exchange};
    struct context context = {
        .gateway = gateway,
        .exchange = exchange,
        .protocol = protocol->name,
        .rates = &rates,
    };
    fiber_group_init(&context.fibers);
    rates.lookups = &context.fibers;
    exchange->times_response = gateway->options.lists_changes;
    io_set_request(io, exchange->request_id);
    request_metrics_begin(gateway->requests);
    reactor->active++;
    uint64_t begun_ns = io_now_ns(io);
    enum err taken = semaphore_take(io, &reactor->slots, 1, begun_ns + QUEUE_NS_MAX);
    request_note_wait(io_now_ns(io) - begun_ns, "a request slot", NULL);
    enum s3_error error =
        taken == OK ? handle(io, &context, protocol, state) : s3_error_from(taken, "request slot");
    context_guard_end(io, &context); /* before an error is sent to a client that may be slow */
    bool has_slot = taken == OK;
    if (has_slot && access_is_failed_login(error)) {
        semaphore_give(io, &reactor->slots, 1); /* valid requests must not wait for the delay */
        has_slot = false;
        error = access_throttle(io, &context, error);
    }
    if (error == S3_SLOW_DOWN && !context_explain_full_queue(&context))
        explain_unavailable_range(&context);
    if (error != S3_OK)
        protocol->respond_error(io, &context, state, error);
    request_record_exchange(io, &context, error);
    context_end_request(io, &context);
    fiber_group_wait(io, &context.fibers);
    context_deinit(&context);
    rate_usage_deinit(&rates);
    if (has_slot)
        semaphore_give(io, &reactor->slots, 1);
    reactor->active--;
}

void gateway_serve(struct io *io, struct gateway *gateway, struct exchange *exchange)
{
    static const struct protocol s3 = {.handle = handle_s3, .respond_error = respond_s3_error};
    protocol_serve(io, gateway, exchange, &s3, NULL);
}

struct login_limiter *gateway_login_limiter(const struct gateway *gateway)
{
    return gateway->logins;
}

void gateway_forget_access(struct gateway *gateway)
{
    access_cache_forget(gateway->access);
}
