/* Adding up the bill, one page of lines at a time and in bounded memory. */
#pragma once
#include "bill_rows.h"
#include "meta/storage_class.h"

enum { BILL_PERIOD_DAYS_MAX = 500, BILL_LINES_MAX = 5000 };

struct bill_line {
    struct bill_key {
        struct account_id account;
        char bucket[META_BUCKET_NAME_BYTES_MAX + 1]; /* empty: the whole account */
        uint32_t day;                                /* 0: the whole period */
    } key;
    uint64_t counts[METER_COUNTERS];
    uint64_t stored_bytes[STORAGE_CLASS_COUNT]; /* the mean over its sampled days */
};

/* The caller sets the first group, and zeroes the rest. */
struct bill_report {
    struct bill_scope scope; /* at most BILL_PERIOD_DAYS_MAX days, up to today */
    uint32_t today;          /* is measured now, if that is cheap (bill_sample_now) */
    bool by_bucket, per_day;
    struct bill_key after; /* zero: from the start */

    struct bill_line *lines; /* by account, bucket and day */
    uint32_t count, capacity;
    bool is_truncated;
    bool is_sampled[BILL_PERIOD_DAYS_MAX]; /* from scope.from */
    uint64_t classes;                      /* a bit for each that a line of any page has */

    /* Private. */
    uint32_t sampled_count;
    struct bill_entry *live; /* today's samples */
    uint32_t live_count, live_capacity;
    struct bill_key last; /* if `is_truncated`, nothing beyond it is wanted */
    bool is_prepared, is_live, has_overflowed;
};
void bill_report_deinit(struct bill_report *report);

/* Replace the lines with the next BILL_LINES_MAX, and advance `after`.
 * ERR_LIMIT: a sum exceeds 63 bits. Other errors: meta/client.h. */
enum err bill_report_next(struct io *io, struct meta_client *meta, struct bill_report *report);
