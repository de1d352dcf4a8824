/* See spare_memory.h. */
#include "spare_memory.h"

#include "base/compare.h"
#include "base/mem.h"
#include "runtime/lane.h"
#include "runtime/task.h"

#include <malloc.h>
#include <time.h>

#define LOOK_NS (3 * IO_NS_PER_S)
/* Of processor time. malloc_trim locks out other threads for some milliseconds after a rush. */
#define BUSY_NS (LOOK_NS / 2)
#define WORK_NS (100 * IO_NS_PER_MS) /* so little leaves nothing worth a trim */

/* After work: what the pools free at the second look is the heap's to give back. */
enum { TRIMS_AFTER_WORK = 3 };
/* A busy process trims too, or its heap stays at the sum of the peaks of all threads: after so many
 * times the processor time that the last trim took. */
enum { BUSY_PAUSE_FACTOR = 200 };
/* The little that an idle process does adds up to work as well, but only at so many times the cost
 * of a trim, which grows with the heap. */
enum { IDLE_WORK_FACTOR = 30 };

enum { SMALL_BUDGET_BYTES_MAX = 1 << 30, BYTES_PER_HEAP = 128 << 20, HEAP_BLOCK_SHARE = 256 };

struct spare_memory {
    struct gateway *gateway;
    struct lane *lane;
    uint64_t trim_ns;            /* of processor time, the last one */
    uint64_t seen_ns, worked_ns; /* the processor time at the last look, and after the last work */
    uint64_t pause_until_ns;
    unsigned trims; /* that are owed */
};

/* Not through `io`, which knows no processor time; the simulator does not run this file. */
static uint64_t used_ns(clockid_t clock)
{
    struct timespec used = {0};
    (void)clock_gettime(clock, &used); /* Linux has it */
    return (uint64_t)used.tv_sec * IO_NS_PER_S + (uint64_t)used.tv_nsec;
}

static void trim_stacks(struct io *io, void *argument)
{
    (void)argument;
    io_trim(io);
}

static void trim_heap(struct lane *lane, void *argument)
{
    (void)lane;
    struct spare_memory *spare = argument;
    uint64_t begun_ns = used_ns(CLOCK_THREAD_CPUTIME_ID);
    gateway_trim(spare->gateway);
    (void)malloc_trim(0); /* whether there was any */
    spare->trim_ns = used_ns(CLOCK_THREAD_CPUTIME_ID) - begun_ns;
}

static enum err watch(struct io *io, struct task *task)
{
    struct spare_memory *spare = task->owner;
    uint64_t now_ns = used_ns(CLOCK_PROCESS_CPUTIME_ID);
    bool busy = now_ns - spare->seen_ns > BUSY_NS;
    bool has_worked = now_ns - spare->seen_ns >= WORK_NS ||
                      now_ns - spare->worked_ns >= MAX(WORK_NS, IDLE_WORK_FACTOR * spare->trim_ns);
    spare->seen_ns = now_ns;
    for (unsigned i = 0; i < io_reactor_count(io); i++)
        io_call(io, io_reactor(io, i), trim_stacks, NULL);
    if (has_worked) {
        spare->worked_ns = now_ns;
        spare->trims = TRIMS_AFTER_WORK;
    }
    if ((busy && io_now_ns(io) < spare->pause_until_ns) || spare->trims == 0)
        return OK;
    spare->trims--;
    TRY(lane_run(io, spare->lane, trim_heap, spare));
    /* A trim is no work, or it would call for the next one. */
    spare->seen_ns += spare->trim_ns;
    spare->worked_ns += spare->trim_ns;
    spare->pause_until_ns = io_now_ns(io) + BUSY_PAUSE_FACTOR * spare->trim_ns;
    return OK;
}

static const struct task_type TRIM_TASK =
    TASK("memory-trim", watch, LOOK_NS / IO_NS_PER_MS, .delay_ms = LOOK_NS / IO_NS_PER_MS);

/* By default glibc has eight heaps per processor of the machine, each of which keeps its own peak,
 * and it comes to put blocks of up to 32 MiB into them (mallopt(3)). */
void spare_memory_limit(uint64_t budget_bytes)
{
    if (budget_bytes > SMALL_BUDGET_BYTES_MAX)
        return;
    int block_bytes_max = (int)(budget_bytes / HEAP_BLOCK_SHARE);
    /* Another allocator may ignore these. */
    (void)mallopt(M_ARENA_MAX, (int)(budget_bytes / BYTES_PER_HEAP));
    (void)mallopt(M_MMAP_THRESHOLD, block_bytes_max);
    (void)mallopt(M_TRIM_THRESHOLD, 2 * block_bytes_max);
}

enum err spare_memory_start(struct io *io, struct gateway *gateway, struct spare_memory **out_spare)
{
    struct spare_memory *spare = mem_new(struct spare_memory);
    spare->gateway = gateway;
    spare->seen_ns = spare->worked_ns = used_ns(CLOCK_PROCESS_CPUTIME_ID);
    enum err result = lane_new(io, "memory", 1, &spare->lane);
    if (result == OK)
        result = task_start(io, &TRIM_TASK, spare, NULL);
    if (result == OK) {
        *out_spare = spare;
        return OK;
    }
    lane_free(spare->lane);
    mem_free(spare);
    return result;
}

void spare_memory_stop(struct io *io, struct spare_memory *spare)
{
    if (spare == NULL)
        return;
    task_stop(io, NULL, spare);
    lane_free(spare->lane);
    mem_free(spare);
}
