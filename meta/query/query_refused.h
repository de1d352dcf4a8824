/* The block ids that the root refuses, which a recovered key range has to learn again. */
#pragma once
#include "entry.h"
#include "query.h"

struct refused_list_query {
    struct lease_found after; /* zeros, or the last span of the previous page */

    struct lease_found spans[LEASE_BATCH_MAX]; /* a span may cover many leases */
    uint32_t count;                            /* 0: there are no more */
};
extern const struct query_type refused_list_query;
