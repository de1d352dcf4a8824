/* The sentences that tell people why replication fails. */
#pragma once
#include "gateway/remote.h"
#include "gateway/replication_target.h"

/* Printable ASCII, as the metadata stores it; empty: nothing is wrong. */
struct explanation {
    char text[REPLICATION_REASON_BYTES_MAX + 1];
    bool is_routine; /* status shows it, but it is neither logged nor counted */
};
struct explanation explanation_of(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Whether they differ only in numbers, such as the milliseconds that an attempt took. */
bool explanation_is_same(struct slice a, struct slice b);

/* Whether the last request of `remote` has failed for a cause that concerns only its object. */
bool explanation_is_of_item(const struct remote *remote);
/* Why that request has failed, with a remedy. */
struct explanation explanation_of_remote(const struct remote *remote,
                                         const struct replication_target *target);
/* Why the bucket that a heartbeat describes cannot take replicas; empty if it can. */
struct heartbeat;
struct explanation explanation_of_bucket(const struct heartbeat *heartbeat, const char *bucket);

/* Append to an `out_error` of gateway/replication_target.h, and return `err`. */
enum err replication_refuse(struct bytes *out_error, enum err err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
