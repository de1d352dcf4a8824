/* Measuring what buckets store. The total is that of the exact counters, with snapshots. They do
 * not know classes, so a listing of the versions divides it. Errors: meta/client.h, and ERR_BUSY if
 * a size is unknown for now. */
#pragma once
#include "bill_rows.h"

/* Pass an entry of that day to `visit` for each class that the bucket has bytes of. It leaves the
 * metadata idle for as long as it reads. */
enum err bill_sample_bucket(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                            uint32_t day, bill_visit_fn *visit, void *context);

enum { BILL_LIVE_BUCKETS_MAX = ACCOUNT_BUCKETS_DEFAULT, BILL_LIVE_VERSIONS_MAX = 100000 };
/* The same without pauses for the buckets of the scope, on its last day. ERR_LIMIT: they exceed the
 * limits above. After an error, `visit` has not been called. */
enum err bill_sample_now(struct io *io, struct meta_client *meta, const struct bill_scope *scope,
                         bill_visit_fn *visit, void *context);
