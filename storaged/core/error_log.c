/* See error_log.h. */
#include "error_log.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/text.h"
#include <assert.h>

enum { READ_WEIGHT = 16 }; /* the inverse of a read's share of the average */

struct error_log *error_log_new(struct metrics *metrics, const struct drive_id *drive)
{
    char id[2 * sizeof drive->bytes + 1];
    text_hex(slice_of(drive->bytes, sizeof drive->bytes), id);
    AUTO_STRING labels = mem_format("drive=\"%s\"", id);
    struct error_log *log = mem_new(struct error_log);
    pthread_mutex_init(&log->mutex, NULL);
    log->read_histogram = metrics_histogram(metrics, "shale_drive_read_seconds", labels,
                                            "Duration of reads of shards from the drive.");
    log->damaged_gauge = metrics_gauge(metrics, "shale_drive_damaged_shards", labels,
                                       "Shards found damaged in the drive's lifetime.");
    log->io_gauge = metrics_gauge(metrics, "shale_drive_io_errors", labels,
                                  "I/O errors in the drive's lifetime.");
    return log;
}

void error_log_free(struct error_log *log)
{
    if (log != NULL)
        pthread_mutex_destroy(&log->mutex);
    mem_free(log);
}

/* A sample that a race loses does no harm. */
void error_log_time_read(struct error_log *log, uint64_t ns)
{
    uint64_t mean_ns = atomic_load_explicit(&log->read_ns, memory_order_relaxed);
    mean_ns = mean_ns == 0 ? ns : mean_ns - mean_ns / READ_WEIGHT + ns / READ_WEIGHT;
    atomic_store_explicit(&log->read_ns, mean_ns, memory_order_relaxed);
    histogram_record_ns(log->read_histogram, ns);
}

/* A drive never has two records at one place. */
static uint64_t hash_of(const struct index_record *record)
{
    uint64_t place[] = {record->segment, record->offset};
    return hash64_of(slice_of(place, sizeof place));
}

/* With the mutex held. */
static bool was_counted(const struct error_log *log, uint64_t hash)
{
    for (unsigned i = 0; i < ERROR_LOG_RECORDS; i++) {
        if (log->counted[i] == hash)
            return true;
    }
    return false;
}

void error_log_add_suspect(struct error_log *log, const struct suspect *suspect)
{
    uint64_t hash = hash_of(&suspect->record);
    pthread_mutex_lock(&log->mutex);
    bool is_new = !was_counted(log, hash);
    for (uint32_t i = 0; is_new && i < log->suspect_count; i++)
        is_new = hash_of(&log->suspects[i].record) != hash;
    if (is_new && log->suspect_count < ERROR_LOG_SUSPECTS_MAX)
        log->suspects[log->suspect_count++] = *suspect;
    pthread_mutex_unlock(&log->mutex);
}

bool error_log_take_suspect(struct error_log *log, struct suspect *out_suspect)
{
    pthread_mutex_lock(&log->mutex);
    bool has_one = log->suspect_count > 0;
    if (has_one)
        *out_suspect = log->suspects[--log->suspect_count];
    pthread_mutex_unlock(&log->mutex);
    return has_one;
}

bool error_log_count(struct error_log *log, const struct index_record *record, enum err cause)
{
    uint64_t hash = hash_of(record);
    pthread_mutex_lock(&log->mutex);
    bool is_new = !was_counted(log, hash);
    if (is_new)
        log->counted[log->counted_next++ % ERROR_LOG_RECORDS] = hash;
    pthread_mutex_unlock(&log->mutex);
    if (is_new)
        error_log_add(log, (struct error_counts){.damaged_shards = cause != ERR_IO,
                                                 .io_errors = cause == ERR_IO});
    return is_new;
}

void error_log_add(struct error_log *log, struct error_counts counts)
{
    pthread_mutex_lock(&log->mutex);
    log->counts.damaged_shards += counts.damaged_shards;
    log->counts.io_errors += counts.io_errors;
    log->counts.acknowledged += counts.acknowledged;
    assert(log->counts.acknowledged <= log->counts.damaged_shards + log->counts.io_errors);
    gauge_set(log->damaged_gauge, (int64_t)log->counts.damaged_shards);
    gauge_set(log->io_gauge, (int64_t)log->counts.io_errors);
    pthread_mutex_unlock(&log->mutex);
}

struct error_counts error_log_counts(struct error_log *log)
{
    pthread_mutex_lock(&log->mutex);
    struct error_counts counts = log->counts;
    pthread_mutex_unlock(&log->mutex);
    return counts;
}
