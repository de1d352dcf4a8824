/* Prepares the log's next segments ahead of the writes, as far as the drive's budget allows. */
#include "base/log.h"
#include "log_private.h"

#include <assert.h>
#include <inttypes.h>

enum {
    ELECTION_BYTES = 4 * LOG_BLOCK_BYTES, /* a vote, a no-op, and the parity that was promised */
    AMPLE_SEGMENTS = 16,
};
#define START_FILLED_BYTES META_LOG_SEGMENT_BYTES_FIRST
#define START_FILL_DELAY_NS (2 * IO_NS_PER_S)
#define PREPARE_RETRY_MS 1000
#define OPEN_RETRIES_MAX 5 /* of a start that has no place to write to */

uint64_t log_start_bytes(const struct log_file *file)
{
    return file->bytes / 16;
}

void log_grow_segments(struct meta_log *log, uint64_t wanted)
{
    const struct budget *budget = log->options.budget;
    for (uint64_t bytes = 2 * log->bytes_next; log->options.segment_bytes == 0 && bytes <= wanted;
         bytes *= 2) {
        if (bytes > log->options.segment_bytes_max || bytes > budget_sizes(budget).step_bytes ||
            2 * (2 + META_LOG_SPARES) * bytes > budget_available_bytes(budget, BUDGET_DATA))
            return;
        log->bytes_next = bytes;
    }
}

uint64_t log_first_bytes(const struct meta_log *log)
{
    return log->options.segment_bytes != 0 ? log->options.segment_bytes
                                           : META_LOG_SEGMENT_BYTES_FIRST;
}

static enum log_haste haste(const void *context)
{
    const struct meta_log *log = context;
    if (log->closing || log->failed)
        return LOG_NO_MORE;
    if (log->no_space) /* writes are refused until this one is ready */
        return LOG_AT_ONCE;
    /* Another one is ready, or will be before the one in use is full. */
    bool has_time = log->current != NULL &&
                    (log->spare_count > 0 || log->current->offset < log->current->bytes / 2);
    return has_time ? LOG_CALMLY : LOG_AT_ONCE;
}

/* Only a flush frees a segment, and only a compaction the space of that flush, so the log must
 * leave a step for each (I590). A single segment cannot be cut before there is another. */
static uint64_t margin_bytes(const struct meta_log *log)
{
    uint64_t files = (uint64_t)log->state.segment_count + log->spare_count;
    if (files <= 1 && log->spare_count == 0 && log->bytes_next == log_first_bytes(log))
        return 0;
    struct budget_sizes sizes = budget_sizes(log->options.budget);
    uint64_t bytes = sizes.cycle_bytes - sizes.step_bytes;
    /* On a large drive that others have filled, a few small segments make no difference. */
    uint64_t ample_bytes = AMPLE_SEGMENTS * log->bytes_next;
    return files <= META_LOG_SPARES && ample_bytes < bytes ? ample_bytes : bytes;
}

/* A follower that could not flush for a while has more than a step to write. */
static bool leaves_margin(const struct meta_log *log, uint64_t margin)
{
    uint64_t flush_bytes =
        log->options.flush_bytes != NULL ? log->options.flush_bytes(log->options.context) : 0;
    return log->options.budget->free_bytes >=
           log->bytes_next + (flush_bytes > margin ? flush_bytes : margin);
}

/* Asking first avoids a failing allocation, which holds all free space until it is undone. At a
 * start the segment must leave room for the store, which cannot open without space. */
static enum err make_spare(struct io *io, struct meta_log *log, bool at_start, uint64_t margin)
{
    assert(!log->preparing); /* all are made under the same name */
    assert(log->spare_count < META_LOG_SPARES);
    uint64_t bytes = log->bytes_next;
    if (margin > 0 && budget_poll(io, log->options.budget) == OK && !leaves_margin(log, margin))
        return FAIL(ERR_NO_SPACE, "a segment would leave too little for a flush");
    if (budget_acquire(io, log->options.budget, at_start ? BUDGET_RECLAMATION : BUDGET_DELETION,
                       at_start ? bytes + BUDGET_START_BYTES : bytes) == ERR_NO_SPACE)
        return ERR_NO_SPACE; /* after any other error, the allocation decides */
    struct log_file *file = NULL;
    struct log_making making = {
        .number = log->number_next,
        .bytes = bytes,
        .filled_bytes = at_start ? START_FILLED_BYTES : bytes,
        .haste = haste,
        .context = log,
    };
    log->preparing = true;
    enum err err = log_file_prepare(io, log->directory, log->options.id, &making, &file);
    log->preparing = false;
    TRY(err);
    log->no_space = false;
    log->number_next++;
    log->spares[log->spare_count++] = file;
    return OK;
}

static void note_no_space(struct meta_log *log)
{
    if (!log->no_space)
        log_warn("log: no space for a new segment; only deletes are accepted directory=%s",
                 log->directory);
    log->no_space = true;
}

/* A start has other things to wait for than many zeros. */
static bool waits_for_start(const struct meta_log *log)
{
    const struct log_file *first = log->current != NULL ? log->current : log->spares[0];
    return first != NULL && first->unfilled && list_empty(&log->pending) && !log->closing &&
           !log->failed;
}

/* For one spare that lacks it. False: there is none. A failure costs the spare only its
 * protection, and is not repeated. */
static bool repeat_a_header(struct io *io, struct meta_log *log)
{
    for (uint32_t i = 0; log->wants_parity && i < log->spare_count; i++) {
        if (log->spares[i]->repeats_header)
            continue;
        struct log_file *file = log_file_ref(log->spares[i]);
        (void)io_set_deadline(io, io_now_ns(io) + IO_PATIENCE_NS);
        file->repeats_header = true;
        (void)log_file_repeat_header(io, log->options.id, file);
        log_file_unref(file);
        return true;
    }
    return false;
}

void log_filler_fiber(struct io *io, void *argument)
{
    struct meta_log *log = argument;
    uint64_t begin_ns = io_now_ns(io) + START_FILL_DELAY_NS;
    while (waits_for_start(log) && io_now_ns(io) < begin_ns)
        if (!repeat_a_header(io, log) && signal_wait(io, &log->to_fill, begin_ns) == ERR_CANCELED)
            return;
    while (!log->closing && !log->failed) {
        if (repeat_a_header(io, log))
            continue;
        if (log->spare_count == META_LOG_SPARES) {
            if (signal_wait(io, &log->to_fill, FOREVER_NS) == ERR_CANCELED)
                return;
            continue;
        }
        /* Zeros that were given up could land in a segment that is in use by then. */
        (void)io_set_deadline(io, io_now_ns(io) + IO_PATIENCE_NS);
        enum err err = make_spare(io, log, false, margin_bytes(log));
        if (log->closing)
            return;
        if (err == ERR_NO_SPACE && log->bytes_next > log_first_bytes(log)) {
            log->bytes_next = log_first_bytes(log);
            continue;
        }
        if (err == ERR_NO_SPACE || err == ERR_BUSY) {
            if (err == ERR_NO_SPACE)
                note_no_space(log);
            if (signal_wait(io, &log->to_fill, io_now_ns(io) + PREPARE_RETRY_MS * IO_NS_PER_MS) ==
                ERR_CANCELED)
                return;
            continue;
        }
        if (err != OK) {
            log_fail(log, err);
            return;
        }
        log_launch(log);
    }
}

enum err log_find_place(struct io *io, struct meta_log *log, struct log_file *last)
{
    if (log->spare_count > 0)
        return OK;
    enum err err = make_spare(io, log, true, margin_bytes(log));
    if (err != ERR_NO_SPACE)
        return err;
    /* A log that can be cut needs room only to elect a leader; replaying it then frees more. */
    if (last != NULL && (log->state.segment_count > 1 ? ELECTION_BYTES : log_start_bytes(last)) <=
                            log_file_free_bytes(last)) {
        TRY(log_file_clear_rest(io, last));
        log->current = log_file_ref(last);
        note_no_space(log);
        return OK;
    }
    err = make_spare(io, log, true, 0);
    if (err != ERR_NO_SPACE)
        return err;
    budget_note_denied(io, log->options.budget); /* releases the reserve under a quota too */
    for (unsigned i = 0; last != NULL && err == ERR_NO_SPACE && i < OPEN_RETRIES_MAX; i++) {
        TRY(io_sleep_ms(io, PREPARE_RETRY_MS));
        err = make_spare(io, log, true, 0);
    }
    if (err == ERR_NO_SPACE)
        log_error("log: out of space; free at least bytes=%" PRIu64
                  " on the drive and restart directory=%s",
                  log->bytes_next + BUDGET_START_BYTES, log->directory);
    return err;
}
