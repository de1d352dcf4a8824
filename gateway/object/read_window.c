/* See read_window.h. */
#include "read_window.h"

#include "base/compare.h"
#include "runtime/io.h"

enum { AVERAGE_WEIGHT = 4, MISSED_PIECES_MIN = 2, EARLY_PIECES = 12 };
#define SEEK_NS_MIN (8 * IO_NS_PER_MS)
/* The consumer can use up the window in this time. */
#define SUPPLY_NS_MAX (2 * IO_NS_PER_S)
/* The product of the window and the latency: 32 pieces up to 250 ms, and two at 4 s. Without a
 * link the queue is at the disks, where shorter runs would make it longer. */
#define BACKLOG_NS_MAX (8 * IO_NS_PER_S)
#define LOCAL_BACKLOG_NS_MAX (64 * IO_NS_PER_S)

void read_window_open_early(struct read_window *window, uint32_t stream_count)
{
    assert(stream_count > 0);
    window->piece_count = 1 + (EARLY_PIECES - 1) / stream_count;
    window->recent_stalls = 1;
}

void read_window_update(struct read_window *window, struct piece_times times)
{
    uint64_t former_ns = window->consume_ns == 0 ? times.consume_ns : window->consume_ns;
    window->consume_ns = (former_ns * (AVERAGE_WEIGHT - 1) + times.consume_ns) / AVERAGE_WEIGHT;
    window->recent_stalls = (uint8_t)(window->recent_stalls << 1 | (times.stall_ns > 0));

    uint64_t count = window->piece_count;
    uint64_t missed = times.stall_ns / (window->consume_ns + times.yield_ns + 1);
    /* Twice as many, because the window is refilled only when it is half empty. */
    if (times.stall_ns >= READ_STALL_NS_MIN && missed >= MISSED_PIECES_MIN)
        count += 2 * missed;
    /* A window that just hides the latency would leave a hard disk seeking most of the time. */
    if (window->is_local && times.stall_ns >= SEEK_NS_MIN + times.yield_ns)
        count = READ_WINDOW_PIECES_MAX;
    count = MIN(count, READ_WINDOW_PIECES_MAX);
    count = MIN(count, SUPPLY_NS_MAX / (window->consume_ns + 1));
    uint64_t backlog_ns = window->is_local ? LOCAL_BACKLOG_NS_MAX : BACKLOG_NS_MAX;
    count = MIN(count, backlog_ns / (times.fetch_ns + 1));
    window->piece_count = count > READ_WINDOW_PIECES_MIN ? (uint32_t)count : READ_WINDOW_PIECES_MIN;
}
