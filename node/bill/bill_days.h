/* The days of the bill. Once a day has ended, one host closes it: it samples all buckets, marks the
 * day as sampled, and deletes the oldest days. Samples of a day without that mark are not used.
 * Every step can be repeated, also by two hosts at once. Errors: meta/client.h. */
#pragma once
#include "bill_rows.h"

enum {
    BILL_DAYS_KEPT = 400, /* before today; no 13 months have more */
    /* A clock that is far ahead must not delete the whole bill. */
    BILL_DAYS_DELETED_MAX = 3,
};

/* The bill begins today, unless it has begun already. */
enum err bill_begin(struct io *io, struct meta_client *meta, uint32_t today);

/* Close the day before `today`, if the bill had begun. A call after an error continues.
 * ERR_NOT_FOUND: the bill has not begun at all. */
enum err bill_close_day(struct io *io, struct meta_client *meta, uint32_t today);

/* Set out_is_sampled[DAY - from] for the sampled days up to `to`. */
enum err bill_find_sampled(struct io *io, struct meta_client *meta, uint32_t from, uint32_t to,
                           bool *out_is_sampled);
