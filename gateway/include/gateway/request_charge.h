/* What a finished request adds to the bill of its bucket (docs/reference/bill.md). */
#pragma once
#include "gateway/gateway.h"

enum request_kind { REQUEST_READ, REQUEST_WRITE, REQUEST_LISTING, REQUEST_KINDS };

struct request_charge {
    const struct bucket *bucket; /* NULL: the request is not charged */
    enum request_kind kind;
};

/* What the gateway passes to gateway_options.finished. */
struct charged_request {
    struct gateway_request request;
    struct request_charge charge;
    const char *owner; /* of the bucket, even if that is not charged; empty: unknown */
};

/* Only for the argument of gateway_options.finished. */
static inline const struct charged_request *
charged_request_of(const struct gateway_request *request)
{
    return (const struct charged_request *)request;
}
