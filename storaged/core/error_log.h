/* What has gone wrong on one drive of this host. It outlasts a reopening of the drive.
 *
 * A reader cannot tell damage from a record that the collector has just punched, and must not wait
 * for the metadata. It leaves a suspect here, on which repair/verdict.h decides (I454). */
#pragma once
#include "drive.h"

enum { ERROR_LOG_SUSPECTS_MAX = 256, ERROR_LOG_RECORDS = 1024 };

/* A record that failed verification while the index still named it. */
struct suspect {
    struct index_record record;
    uint64_t epoch; /* 0: its header is unreadable */
};

struct error_counts {
    uint64_t damaged_shards, io_errors;
    uint64_t acknowledged; /* their sum at the last acknowledgement */
};

struct error_log {
    _Atomic uint64_t read_ns; /* a moving average */
    struct histogram *read_histogram;
    struct gauge *damaged_gauge, *io_gauge;
    bool is_loaded; /* the counts include the stored ones; home reactor */

    pthread_mutex_t mutex; /* for the rest */
    struct error_counts counts;
    struct suspect suspects[ERROR_LOG_SUSPECTS_MAX];
    uint32_t suspect_count;
    uint64_t counted[ERROR_LOG_RECORDS]; /* hashes of recently counted records */
    uint32_t counted_next;
};

struct error_log *error_log_new(struct metrics *metrics, const struct drive_id *drive);
/* Accepts NULL. */
void error_log_free(struct error_log *log);

/* The following are safe from any reactor, and never wait. */

void error_log_time_read(struct error_log *log, uint64_t ns);

/* A full queue drops it. Repair reads the record again before it rewrites the shard. */
void error_log_add_suspect(struct error_log *log, const struct suspect *suspect);
bool error_log_take_suspect(struct error_log *log, struct suspect *out_suspect);

/* Count the record as an I/O error if `cause` is ERR_IO, and otherwise as damaged. False: it was
 * counted recently. */
bool error_log_count(struct error_log *log, const struct index_record *record, enum err cause);
void error_log_add(struct error_log *log, struct error_counts counts);
struct error_counts error_log_counts(struct error_log *log);

static inline uint64_t error_counts_unacknowledged(struct error_counts counts)
{
    return counts.damaged_shards + counts.io_errors - counts.acknowledged;
}
