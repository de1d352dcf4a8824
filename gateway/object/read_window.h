/* How many pieces a download keeps in flight. Pure.
 *
 * The window grows when the consumer has to wait for drives or other hosts. It stays small for data
 * in the page cache, which is fastest while its buffers stay in the processor's cache. It shrinks
 * for a slow consumer, and when pieces take so long that more of them would only queue. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

enum { READ_WINDOW_PIECES_MIN = 2, READ_WINDOW_PIECES_MAX = 32, READ_STALL_NS_MIN = 1000000 };

/* Zeros are the state before the first piece. */
struct read_window {
    bool is_local; /* all drives are on this host; set by the owner */
    uint32_t piece_count;
    uint8_t recent_stalls; /* a bit for each of the last eight pieces */
    uint64_t consume_ns;   /* moving average */
};

struct piece_times {
    uint64_t fetch_ns; /* from the request until its bytes were there */
    uint64_t yield_ns; /* the consumer waited while its reactor ran other fibers, */
    uint64_t stall_ns; /* and then for so much longer */
    uint64_t consume_ns;
};

/* The first piece has stalled for READ_STALL_NS_MIN. Nothing is known yet about the speed of the
 * source or the consumer, so the host's `stream_count` downloads share one window. */
void read_window_open_early(struct read_window *window, uint32_t stream_count);
/* After each piece has been consumed. */
void read_window_update(struct read_window *window, struct piece_times times);
