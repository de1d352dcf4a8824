/* What log.c and log_spares.c share. */
#pragma once
#include "log.h"
#include "log_files.h"
#include "runtime/sync.h"

#define FOREVER_NS UINT64_MAX

struct meta_log {
    struct meta_log_options options;
    char *directory;
    struct io *io;
    struct log_state state;
    struct log_file *current; /* NULL: the next batch begins a segment */
    struct log_file *spares[META_LOG_SPARES];
    uint32_t spare_count;
    uint32_t deleting_count;          /* of segments that have been cut */
    uint64_t number_next, bytes_next; /* of the next spare */
    uint64_t current_since_ns;
    struct list pending; /* struct pending */
    uint64_t pending_bytes;
    struct list flights;  /* struct flight, by sequence, until durable in order */
    struct list starting; /* those no writer took yet */
    uint64_t ticket_last;
    uint64_t ticket_durable;
    uint64_t sequence_durable;
    bool failed;
    bool closing;
    bool wants_parity;        /* meta_log_set_parity */
    bool rolls;               /* the next batch begins a segment */
    bool preparing;           /* a spare is being made, and has its space already */
    bool no_space;            /* no further segment could be made */
    uint32_t bad_block_count; /* that the start found */
    uint32_t starved;         /* writes that wait for space */
    struct signal to_write;
    struct signal to_fill;
    struct signal progress;
    struct fiber_group fibers;
    struct counter *writes_total, *bytes_total;
    struct histogram *write_seconds;
    struct gauge *segments;
};

/* --- log.c --- */

/* Stop the log for good, and wake whoever waits for it. */
void log_fail(struct meta_log *log, enum err err);
/* Hand the waiting records to the writers, as far as a segment has room for them. */
void log_launch(struct meta_log *log);

/* --- log_spares.c --- */

/* The size of a segment before any growth. */
uint64_t log_first_bytes(const struct meta_log *log);
/* What a segment must have left for a start to go on in it: for a vote, a no-op and sessions. Twice
 * that is kept back from urgent writes. */
uint64_t log_start_bytes(const struct log_file *file);
/* Make later segments larger, up to `wanted`. They must not be what fills the drive. */
void log_grow_segments(struct meta_log *log, uint64_t wanted);
/* Something to write into. Without space for a segment that is the rest of the last one, so that a
 * full disk can be started on and deleted from; why this is safe:
 * docs/internals/formats/log.md#continuing-a-segment. */
enum err log_find_place(struct io *io, struct meta_log *log, struct log_file *last);
/* Keeps META_LOG_SPARES segments ready until the log, its argument, closes or fails. */
void log_filler_fiber(struct io *io, void *argument);
