/* See request_metrics.h. */
#include "request_metrics.h"

#include "base/mem.h"

#include <assert.h>
#include <stdatomic.h>

enum {
#define X(name, code, status, message) +1
    ERROR_COUNT = 1 S3_ERROR_LIST(X), /* with S3_OK */
#undef X
};

struct operation_metrics {
    _Atomic(struct histogram *) seconds;
    _Atomic(struct counter *) answers[ERROR_COUNT];
};

struct request_metrics {
    struct metrics *metrics;
    struct gauge *active;
    struct counter *received_bytes;
    struct counter *sent_bytes;
    struct operation_metrics operations[S3_OP_END];
};

struct request_metrics *request_metrics_new(struct metrics *metrics)
{
    struct request_metrics *requests = mem_new(struct request_metrics);
    requests->metrics = metrics;
    requests->active =
        metrics_gauge(metrics, "shale_s3_requests_active", NULL, "S3 requests in progress.");
    requests->received_bytes = metrics_counter(metrics, "shale_s3_received_bytes_total", NULL,
                                               "Bytes of request bodies received.");
    requests->sent_bytes =
        metrics_counter(metrics, "shale_s3_sent_bytes_total", NULL, "Bytes of responses sent.");
    return requests;
}

void request_metrics_free(struct request_metrics *requests)
{
    mem_free(requests);
}

void request_metrics_begin(struct request_metrics *requests)
{
    gauge_add(requests->active, 1);
}

/* Two threads may both find a slot empty: registering twice gives the same metric. */
static struct histogram *seconds_of(struct request_metrics *requests, enum s3_operation operation)
{
    _Atomic(struct histogram *) *slot = &requests->operations[operation].seconds;
    struct histogram *histogram = atomic_load_explicit(slot, memory_order_acquire);
    if (histogram == NULL) {
        AUTO_STRING labels = mem_format("operation=\"%s\"", s3_operation_name(operation));
        histogram = metrics_histogram(
            requests->metrics, "shale_s3_request_seconds", labels,
            "Time from receiving the request headers to the end of the response.");
        atomic_store_explicit(slot, histogram, memory_order_release);
    }
    return histogram;
}

static struct counter *answers_of(struct request_metrics *requests, enum s3_operation operation,
                                  enum s3_error error)
{
    _Atomic(struct counter *) *slot = &requests->operations[operation].answers[error];
    struct counter *counter = atomic_load_explicit(slot, memory_order_acquire);
    if (counter == NULL) {
        AUTO_STRING labels =
            mem_format("operation=\"%s\",code=\"%s\"", s3_operation_name(operation),
                       error == S3_OK ? "OK" : s3_error_code(error));
        counter = metrics_counter(requests->metrics, "shale_s3_requests_total", labels,
                                  "S3 requests completed.");
        atomic_store_explicit(slot, counter, memory_order_release);
    }
    return counter;
}

void request_metrics_count(struct request_metrics *requests, const struct request_outcome *outcome)
{
    assert(outcome->operation < S3_OP_END);
    histogram_record_ns(seconds_of(requests, outcome->operation), outcome->ns);
    counter_add(answers_of(requests, outcome->operation, outcome->error), 1);
    counter_add(requests->received_bytes, outcome->received_bytes);
    counter_add(requests->sent_bytes, outcome->sent_bytes);
}

void request_metrics_end(struct request_metrics *requests, const struct request_outcome *outcome)
{
    gauge_add(requests->active, -1);
    request_metrics_count(requests, outcome);
}

static void add_operation(const struct operation_metrics *operation, bool has_latency,
                          struct traffic *traffic)
{
    const struct histogram *seconds =
        atomic_load_explicit(&operation->seconds, memory_order_acquire);
    if (seconds == NULL)
        return;
    if (has_latency)
        histogram_add_to(seconds, &traffic->latency);
    for (unsigned error = S3_OK; error < ERROR_COUNT; error++) {
        const struct counter *counter =
            atomic_load_explicit(&operation->answers[error], memory_order_acquire);
        uint64_t count = counter != NULL ? counter_value(counter) : 0;
        unsigned status = error == S3_OK ? 200 : s3_error_status((enum s3_error)error);
        traffic->requests += count;
        traffic->client_errors += status / 100 == 4 ? count : 0;
        traffic->server_errors += status / 100 == 5 ? count : 0;
    }
}

struct traffic request_metrics_sum(const struct request_metrics *requests)
{
    struct traffic traffic = {
        .received_bytes = counter_value(requests->received_bytes),
        .sent_bytes = counter_value(requests->sent_bytes),
    };
    for (unsigned i = 0; i < S3_OP_END; i++) {
        /* A listener's request lasts as long as its client wants. */
        bool has_latency = i != S3_OP_LISTEN_BUCKET && i != S3_OP_LISTEN_SERVICE;
        add_operation(&requests->operations[i], has_latency, &traffic);
    }
    return traffic;
}

struct traffic request_metrics_of(const struct request_metrics *requests,
                                  enum s3_operation operation)
{
    struct traffic traffic = {0};
    assert(operation < S3_OP_END);
    add_operation(&requests->operations[operation], false, &traffic);
    return traffic;
}
