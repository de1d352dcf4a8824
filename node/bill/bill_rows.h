/* The stored usage of each account and day (docs/reference/bill.md): a chain of pages in the
 * settings of this site, which all hosts share. Its size therefore depends on the buckets alone,
 * and not on the hosts or their starts.
 *
 * A host adds to a page by compare-and-swap. The page keeps a token of each of its last writes,
 * from which a host learns whether one with an unknown outcome took effect, so nothing is added
 * twice. Everything here needs FEATURE_ACCOUNTS. Errors: meta/client.h. */
#pragma once
#include "gateway/account.h"
#include "meter.h"

/* Days are counted from 1970, in UTC. */
#define BILL_DAY_MS UINT64_C(86400000)
enum { BILL_DAY_MAX = (1 << 20) - 1 };
static inline uint32_t bill_day_of(uint64_t ms)
{
    return ms / BILL_DAY_MS < BILL_DAY_MAX ? (uint32_t)(ms / BILL_DAY_MS) : BILL_DAY_MAX;
}

struct bill_entry {
    struct account_id account; /* the default one has DEFAULT_ACCOUNT_NAME here */
    uint32_t day;
    char bucket[META_BUCKET_NAME_BYTES_MAX + 1];
    uint8_t storage_class;           /* of a sample */
    uint64_t values[METER_COUNTERS]; /* a sample has its bytes in the first */
};
/* Without values. */
struct bill_entry bill_entry_of(const char *owner, const char *bucket, uint32_t day);

/* --- writing --- */

/* Entries on their way into the metadata. Requests are added to those that are stored, while the
 * first sample of a bucket and class stays. Initialize only the kind. */
struct bill_batch {
    enum setting_kind kind;
    struct bill_item *items;
    uint32_t count, capacity;
    struct bill_chain *chains; /* once storing has begun */
    uint32_t chain_count, chain_capacity;
};
void bill_batch_deinit(struct bill_batch *batch);
/* The caller bounds their number. Not after bill_batch_store has failed. */
void bill_batch_add(struct bill_batch *batch, const struct bill_entry *entry);
/* Empties the batch. After an error, another call continues. */
enum err bill_batch_store(struct io *io, struct meta_client *meta, struct bill_batch *batch);

/* --- reading --- */

struct bill_scope {
    const char *account; /* its name; NULL: all */
    const char *number;  /* NULL: every account that has had the name */
    const char *bucket;  /* NULL: all */
    uint32_t from, to;   /* days, both included */
};
bool bill_scope_has(const struct bill_scope *scope, const struct bill_entry *entry);

typedef void bill_visit_fn(void *context, const struct bill_entry *entry);
/* In no order. The requests of a bucket and day can come in several parts. */
enum err bill_rows_read(struct io *io, struct meta_client *meta, enum setting_kind kind,
                        const struct bill_scope *scope, bill_visit_fn *visit, void *context);
/* Delete the pages up to that day. */
enum err bill_rows_delete(struct io *io, struct meta_client *meta, enum setting_kind kind,
                          uint32_t last_day);
