/* Totals of the S3 requests that this host has finished since it started. */
#pragma once
#include "gateway/gateway.h"
#include "runtime/histogram.h"
#include "s3/operation.h"

struct traffic {
    uint64_t requests;
    uint64_t client_errors, server_errors; /* status 4xx and 5xx */
    uint64_t received_bytes, sent_bytes;
    struct histogram_snapshot latency;
};

/* Sums the metrics of all operations. From any thread. */
struct traffic gateway_traffic(const struct gateway *gateway);
/* The requests and errors of one operation. */
struct traffic gateway_traffic_of(const struct gateway *gateway, enum s3_operation operation);
