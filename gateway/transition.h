/* Performs a lifecycle transition: copies the blocks of one version to another storage class and
 * commits the exchange (meta/relocate.h). */
#pragma once
#include "gateway/expiry.h"
#include "meta/class_names.h"

struct range_task;

/* What lasts from one transition to the next. Set the first two; the rest starts as zero. */
struct transitioner {
    const struct expiry_options *options;
    const struct range_task *task; /* whose turn it is */
    struct class_names names;
    uint64_t unpaid_bytes; /* copied, and not yet waited for under the rate limit */
};

/* Move the version that `reason` names. Waits while data movement is paused. After an error the
 * version is unchanged, except for ERR_OUTCOME_UNKNOWN, and the copies are freed.
 * Errors of meta_relocate, block_read and block_writer_open; ERR_NOT_LEADER: another host has taken
 * over. */
enum err transition_run(struct io *io, struct transitioner *transitioner,
                        const struct bucket *bucket, const struct expire_request *reason,
                        uint8_t from_class, uint8_t to_class);
