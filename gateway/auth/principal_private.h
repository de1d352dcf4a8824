/* What the files of gateway/principal.h share. */
#pragma once
#include "context.h"
#include "gateway/forwarded.h"
#include "gateway/principal.h"
#include "s3/date.h"

enum { PRINCIPAL_HEADERS_MAX = 8 };

/* The context of a ListBuckets request that is authenticated and never run. */
struct principal {
    struct context context;
    struct exchange exchange;
    struct s3_header headers[PRINCIPAL_HEADERS_MAX];
    struct forwarded_claims claims;
    char peer[FORWARDED_PEER_BYTES];
    char date[S3_DATE_BASIC_CHARS + 1];
    struct bytes authorization;
    bool is_waiting; /* it impersonates a user whose former state allows nothing */
};

/* Not authenticated yet. It has the client, User-Agent and Referer of `origin`. */
struct principal *principal_new(struct gateway *gateway, const struct exchange *origin);
